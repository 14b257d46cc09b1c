// Common settings in pairs, under random writes through three nodes, one of which is killed meanwhile: all stay up and
// end with the same data.
// Tier: all
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { freshSeed } from '../lib/seeds.ts';
import { ThrowawayCa } from '../lib/throwaway-ca.ts';
import { anyWrites } from './lib/any-writes.ts';
import { Cluster } from './lib/cluster.ts';
import { ErrorReply, type RespClient } from './lib/resp.ts';

const SECONDS = Number(process.env['PAIRS_SECONDS'] ?? 0);
const SEED = Number(process.env['PAIRS_SEED'] ?? freshSeed());
const ROUNDS = 60;
const KILL_ROUND = 30;
const POLICIES = [
  'noeviction',
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random',
  'volatile-lru',
  'volatile-lfu',
  'volatile-random',
  'volatile-ttl',
];

const ca = new ThrowawayCa();
afterAll(() => ca.dispose());

interface Setting {
  readonly directives?: () => readonly string[];
  /** What a client that does nothing else says first; it then listens. */
  readonly listener?: readonly (readonly (string | number)[])[];
}

const keyFile = (): string => {
  const file = path.join(ca.dir, 'keys');
  fs.writeFileSync(file, `k1 ${randomBytes(32).toString('hex')}\n`);
  return file;
};

const tlsFiles = (): string[] => {
  const { cert, key } = ca.sign('node');
  return ['--tls-cluster', 'yes', '--tls-cert-file', cert, '--tls-key-file', key, '--tls-ca-cert-file', ca.cert];
};

const SETTINGS: ReadonlyMap<string, Setting> = new Map<string, Setting>([
  ...POLICIES.map(
    (policy) =>
      [`maxmemory with ${policy}`, { directives: () => ['--maxmemory', '3mb', '--maxmemory-policy', policy] }] as const,
  ),
  ['io-threads', { directives: () => ['--io-threads', '2'] }],
  ['min-replicas-to-write', { directives: () => ['--min-replicas-to-write', '1'] }],
  ['notifications', { directives: () => ['--notify-keyspace-events', 'KEA'], listener: [['PSUBSCRIBE', '*']] }],
  ['TLS', { directives: tlsFiles }],
  ['cluster mode', { directives: () => ['--cluster-enabled', 'yes'] }],
  ['encryption', { directives: () => ['--disk-encryption', 'yes', '--object-store-key-file', keyFile()] }],
  [
    'tracking',
    {
      listener: [
        ['HELLO', 3],
        ['CLIENT', 'TRACKING', 'ON', 'BCAST'],
      ],
    },
  ],
  ['MONITOR', { listener: [['MONITOR']] }],
]);

/** Two settings; of the policies, which are one setting, at most one. */
function drawPair(random: Prng): [string, string] {
  const policy = `maxmemory with ${random.pick(POLICIES)}`;
  const names = [policy, policy, ...[...SETTINGS.keys()].filter((name) => !name.startsWith('maxmemory'))];
  const first = random.pick(names);
  return [first, random.pick(names.filter((name) => name !== first))];
}

/** Some thirty commands; with new keys among them, so that memory fills. */
function batch(random: Prng): (string | number)[][] {
  const commands = Array.from({ length: 15 }, () => anyWrites({ random, timeMs: Date.now(), appliedIndex: 1 })).flat();
  for (let i = 0; i < 10; i++)
    commands.push([
      'SET',
      `many${random.below(5000)}`,
      'x'.repeat(random.below(4000)),
      ...random.pick([[], ['EX', 1000]]),
    ]);
  commands.push([
    'EVAL',
    "redis.call('SET', KEYS[1], ARGV[1], 'EX', 1000) return redis.call('APPEND', KEYS[1], 'x')",
    1,
    `many${random.below(5000)}`,
    'y'.repeat(2000),
  ]);
  return commands;
}

async function run(cluster: Cluster, pair: readonly Setting[], random: Prng): Promise<void> {
  await cluster.initAndStart();
  for (const { listener } of pair) {
    if (listener === undefined) continue;
    for (const node of cluster.nodes) {
      const client = await node.connect();
      for (const args of listener) void client.send(...args).catch(() => undefined);
    }
  }
  const clients: RespClient[] = await Promise.all(cluster.nodes.map((node) => node.connect()));
  const killed = random.below(clients.length);
  for (let round = 0; round < ROUNDS; round++) {
    if (round === KILL_ROUND) {
      const node = cluster.node(killed);
      await node.kill9();
      node.start();
      await node.waitReady();
      clients[killed] = await node.connect();
    }
    const replies = await Promise.all(
      cluster.nodes.map(async (node, place) => {
        const commands = batch(random);
        return clients[place]!.pipeline(commands).catch(async (thrown: unknown) => {
          // After a failover of five seconds, a node closes the connections that it has refused.
          if (!node.alive || !node.output.includes('this node cannot serve')) throw thrown;
          clients[place] = await node.connect();
          return [];
        });
      }),
    );
    const internal = replies
      .flat()
      .filter((reply) => reply instanceof ErrorReply && reply.text.includes('internal error'));
    expect(internal).toEqual([]);
  }
  await cluster.sameDigest();
}

test(
  'two settings together, random writes and a crash: all nodes hold the same data',
  async () => {
    const endMs = performance.now() + SECONDS * 1000;
    let seed = SEED;
    do {
      const random = new Prng(seed);
      const names = drawPair(random);
      const pair = names.map((name) => SETTINGS.get(name)!);
      const cluster = await Cluster.make({
        directives: ['--enable-debug-command', 'yes', ...pair.flatMap(({ directives }) => directives?.() ?? [])],
      });
      console.log(`PAIRS_SEED=${seed}: ${names.join(' and ')}`);
      try {
        await run(cluster, pair, random);
      } catch (thrown) {
        throw new Error(`PAIRS_SEED=${seed}, ${names.join(' and ')}: ${String(thrown)}\n${cluster.logs()}`, {
          cause: thrown,
        });
      } finally {
        await cluster.dispose();
      }
      seed++;
    } while (performance.now() < endMs);
  },
  SECONDS * 1000 + 300_000,
);
