// `holdfast import redis://…`: a live server moves in while it is written to, and no write is lost.
// Tier: all
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { REDIS_8, VALKEY_9 } from '../../scripts/newer-servers.mjs';
import { Prng } from '../../src/base/prng.ts';
import { DIGEST_AS_REDIS_7, Oracle, oracleMissing } from '../commands/oracle.ts';
import { freshSeed } from '../lib/seeds.ts';
import { WRITES } from '../snapshots/any-command.ts';
import { anyWrites, settledWrites } from './lib/any-writes.ts';
import { type Cluster, startCluster } from './lib/cluster.ts';
import { HoldfastProcess, runHoldfast } from './lib/node-process.ts';
import { DATA_SCRIPT } from './lib/same-data.ts';
import { until, within } from './lib/until.ts';

const OTHERS = [REDIS_8.program, VALKEY_9.program];

async function startSource(program: string, ...options: string[]): Promise<Oracle> {
  const source = await Oracle.startOf(program, '--repl-diskless-sync-delay', '0', ...options);
  onTestFinished(() => source.stop());
  return source;
}

function startImport(source: { readonly port: number }, cluster: Cluster, ...more: string[]): HoldfastProcess {
  const run = new HoldfastProcess([
    'import',
    `redis://127.0.0.1:${source.port}`,
    '--to',
    `127.0.0.1:${cluster.node(0).port}`,
    ...more,
  ]);
  onTestFinished(() => run.kill('SIGKILL'));
  return run;
}

async function expectEnd(run: HoldfastProcess, code: number, why = ''): Promise<void> {
  expect(await within(() => `${why} its end:\n${run.output}`, 60_000, run.exited), `${why}\n${run.output}`).toEqual({
    code,
    signal: null,
  });
}

/** Writes of all kinds, the same for a seed. */
async function write(source: Oracle, random: Prng, rounds: number): Promise<void> {
  const some = (): (string | number)[][] => settledWrites({ random, timeMs: Date.now(), appliedIndex: 1 });
  for (let round = 0; round < rounds; round++) await source.wire(Array.from({ length: 30 }, some).flat());
}

/** Counts until its connection ends; what was answered counts. */
function count(client: Oracle, key: string): () => number {
  let answered = 0;
  void (async () => {
    for (;;) {
      await client.one('INCR', key);
      answered++;
    }
  })();
  return () => answered;
}

async function expectSame(source: Oracle, cluster: Cluster, why: string): Promise<void> {
  await source.one('CLIENT', 'UNPAUSE');
  try {
    await until(`${why}: the same data`, async () =>
      (await source.one('DEBUG', 'DIGEST')).includes(String(await cluster.node(0).ask('DEBUG', 'DIGEST'))),
    );
  } catch (thrown) {
    throw new Error(`${String(thrown)}\n${(await differences(source, cluster)).join('\n')}`);
  }
}

/** The keys whose values differ, with their types in both. */
async function differences(source: Oracle, cluster: Cluster): Promise<string[]> {
  const client = await cluster.node(0).connect();
  const found: string[] = [];
  for (let db = 0; db < 16; db++) {
    await Promise.all([source.one('SELECT', db), client.ask('SELECT', db)]);
    const theirs = (await source.one('KEYS', '*')).split('\r\n').filter((_, i) => i > 0 && i % 2 === 0);
    for (const key of new Set([...theirs, ...((await client.ask('KEYS', '*')) as string[])])) {
      const [there, here] = [
        await source.one('DEBUG', 'DIGEST-VALUE', key),
        (await client.ask('DEBUG', 'DIGEST-VALUE', key)) as string,
      ];
      if (!there.includes(here))
        found.push(
          `${db} ${JSON.stringify(key)}: ${await source.one('TYPE', key)} ${(await client.ask('TYPE', key)) as string}`,
        );
    }
  }
  return found;
}

test.skipIf(oracleMissing !== undefined)(
  'a redis-server moves in under writes, while the leader is killed',
  async () => {
    const seed = Number(process.env['SEED'] ?? freshSeed());
    const random = new Prng(seed);
    const [source, cluster] = await Promise.all([
      startSource('redis-server'),
      startCluster({ directives: DIGEST_AS_REDIS_7 }),
    ]);
    await write(source, random, 50);
    const run = startImport(source, cluster);
    await write(source, random, 20);
    await run.says(/replicating from/, { timeoutMs: 100_000 });
    await write(source, random, 50);
    await (await cluster.leader()).kill9();
    await source.one('SWAPDB', 0, 1);
    await write(source, random, 100);
    if (!cluster.node(0).alive) cluster.node(0).start();
    const writer = await source.connect();
    await writer.one('DEL', 'counter');
    const counted = count(writer, 'counter');
    await until('some writes', () => counted() > 100);
    run.kill('SIGUSR2');
    await expectEnd(run, 0, `seed ${seed}`);
    const answered = counted();
    expect(answered).toBeGreaterThan(0);
    await cluster.waitReady();
    expect(Number(await cluster.node(0).ask('GET', 'counter'))).toBe(answered);
    writer.close();
    await expectSame(source, cluster, `seed ${seed}`);
  },
);

test.each([1, 3])(
  'a Holdfast cluster of %i moves into another while clients write through every node, and no acknowledged write is lost',
  async (nodes) => {
    const [source, target] = await Promise.all([startCluster({ nodes }), startCluster({ nodes: 1 })]);
    await source.node(0).ask('SET', 'brief', 'x', 'PX', 500);
    const run = startImport(source.node(nodes - 1), target);
    const answered = source.nodes.map(() => 0);
    const writers = source.nodes.map(async (node, place) => {
      const client = await node.connect();
      const push = async (): Promise<void> => {
        await client.ask('RPUSH', `list${place}`, 'x'.repeat(200));
        answered[place]!++;
      };
      // The last ones wait during the cut-over, and are then refused.
      for (;;) {
        const results = await Promise.allSettled(Array.from({ length: 20 }, push));
        const refused = results.find((result) => result.status === 'rejected');
        if (refused !== undefined) return String(refused.reason);
      }
    });
    await run.says(/replicating from/);
    await until('writes through every node', () => answered.every((count) => count > 500));
    run.kill('SIGUSR2');
    await expectEnd(run, 0);
    for (const refusal of await Promise.all(writers)) expect(refusal).toContain('READONLY');
    const there = await Promise.all(answered.map((_, place) => target.node(0).ask('LLEN', `list${place}`)));
    expect(there).toEqual(answered);
  },
);

/** Newer commands on keys that the random writes leave alone, so that every effect lasts. Each server takes its own. */
const NEWER_WRITES = `DEL n1 n2
  XADD n1 MAXLEN ~ 3 LIMIT 9 * a 1
  XTRIM n1 KEEPREF MAXLEN 2
  XCFGSET n1 IDMP-DURATION 60
  XADD n1 IDMP p i * b 1
  XADD n1 IDMP p i * b 1
  XADD n1 IDMPAUTO p * c 1
  XGROUP CREATE n2 g 0 MKSTREAM
  ${Array.from({ length: 8 }, (_, i) => `XADD n2 ${i + 1}-0 f v`).join('\n')}
  XREADGROUP GROUP g alice COUNT 6 STREAMS n2 >
  XREADGROUP GROUP g bob COUNT 3 CLAIM 0 STREAMS n2 >
  XNACK n2 g FAIL IDS 1 6-0
  XACKDEL n2 g ACKED IDS 1 5-0
  XDELEX n2 DELREF IDS 1 4-0
  XACK n2 g 2-0
  XTRIM n2 ACKED MAXLEN ~ 0 LIMIT 9
  XADD n2 DELREF MINID 2 9-0 f v
  SET if 1
  SET if get IFEQ 1
  SET if 3 IFEQ get GET
  SET if 4 IFDNE 0000000000000000 KEEPTTL
  MSETEX 2 m1 1 m2 2 EX 1000
  MSETEX 2 m1 5 m2 6 XX KEEPTTL
  SET gone 1
  DELEX gone IFEQ 1
  DELIFEQ gone 1
  INCREX m1 BYINT 9 UBOUND 7 SATURATE
  ${['DIFF', 'DIFF1', 'ANDOR', 'ONE'].map((operation) => `BITOP ${operation} bits${operation} m1 m2 if`).join('\n')}
  GEOADD towns 1 1 inside 9 9 outside
  GEOSEARCHSTORE found towns BYPOLYGON 3 0 0 5 0 0 5
  ZUNIONSTORE counted 2 towns towns AGGREGATE COUNT`.split(/\n */);

/** What Redis 7.0 does not have. */
async function writeNewer(source: Oracle, random: Prng): Promise<void> {
  const makes = ['hexpire', 'hgetdel', 'hgetex', 'hpersist', 'hpexpireat', 'hset', 'hsetex', 'hsetnx'].map(
    (name) => WRITES[name]!,
  );
  const fields = Array.from({ length: 300 }, () => random.pick(makes)({ random, timeMs: Date.now(), appliedIndex: 1 }));
  await source.wire([...fields, ...NEWER_WRITES.map((line) => line.split(' '))]);
}

test.for(OTHERS)('%s moves in under writes', async (program, context) => {
  if (!fs.existsSync(program)) return context.skip(`${program} is not installed`);
  // The seed is fixed because these servers withhold a few changes from every replica (docs/migration.md).
  const seed = Number(process.env['SEED'] ?? 1);
  const random = new Prng(seed);
  const [source, cluster] = await Promise.all([startSource(program), startCluster({ nodes: 1 })]);
  await write(source, random, 30);
  await writeNewer(source, random);
  const run = startImport(source, cluster);
  await write(source, random, 20);
  await run.says(/replicating from/);
  await source.one('SWAPDB', 0, 1);
  await write(source, random, 50);
  await writeNewer(source, random);
  run.kill('SIGUSR2');
  await expectEnd(run, 0, `seed ${seed}`);
  await source.one('CLIENT', 'UNPAUSE');
  const client = await cluster.node(0).connect();
  for (let db = 0; db < 3; db++) {
    await Promise.all([source.one('SELECT', db), client.send('SELECT', db)]);
    await until(`seed ${seed}, database ${db}: the same data`, async () => {
      const [there, here] = await Promise.all([
        source.one('EVAL', DATA_SCRIPT, 0),
        client.send('EVAL', DATA_SCRIPT, 0) as Promise<string>,
      ]);
      const [ours, theirs] = [here.split('; '), there.slice(there.indexOf('\n') + 1, -2).split('; ')];
      const differing = [ours.filter((line) => !theirs.includes(line)), theirs.filter((line) => !ours.includes(line))];
      if (differing.flat().length > 0) throw new Error(`here ${differing.join('\nthere ')}`);
      return true;
    });
  }
});

test.skipIf(oracleMissing !== undefined)(
  'an import that was killed goes on where it was; --flush begins again',
  async () => {
    const [source, cluster] = await Promise.all([startSource('redis-server'), startCluster({ nodes: 1 })]);
    const length = (): Promise<unknown> => cluster.node(0).ask('LLEN', 'events');
    await source.one('RPUSH', 'events', 1, 2, 3);
    const first = startImport(source, cluster);
    await first.says(/replicating from/);
    await source.wire([
      ['XADD', 'stream', 'MAXLEN', '~', 5, 'LIMIT', 10, '*', 'f', 'v'],
      ['DEL', 'stream'],
      ['RPUSH', 'events', 4],
    ]);
    await until('what was written since to be there', async () => (await length()) === 4);
    first.kill('SIGKILL');
    await first.exited;
    await source.one('RPUSH', 'events', 5, 6);

    const second = startImport(source, cluster, '--cut-over');
    await expectEnd(second, 0);
    expect(second.output).toMatch(/^resuming the import/);
    expect(await length()).toBe(6);

    await source.one('CLIENT', 'UNPAUSE');
    const refused = startImport(source, cluster, '--cut-over');
    await expectEnd(refused, 1);
    expect(refused.output).toMatch(/is not empty \(1 keys in database 0\)/);
    const anew = startImport(source, cluster, '--cut-over', '--flush');
    await expectEnd(anew, 0);
    expect(anew.output).toMatch(/^1 keys were copied/);
    expect(await length()).toBe(6);
  },
);

test.skipIf(oracleMissing !== undefined)(
  'a command that Holdfast does not have ends an import, by its name; --flush gets behind it, and --skip-unsupported leaves it out',
  async () => {
    const [source, cluster] = await Promise.all([
      startSource('redis-server', '--rename-command', 'INCR', 'VADD'),
      startCluster({ nodes: 1 }),
    ]);
    const first = startImport(source, cluster);
    await first.says(/replicating from/);
    expect(await source.one('VADD', 'vectors')).toBe(':1\r\n');
    await expectEnd(first, 1);
    expect(first.output).toMatch(/answered VADD vectors with: ERR unknown command/);
    const again = startImport(source, cluster);
    await expectEnd(again, 1);
    expect(again.output).toMatch(/^resuming the import[^]*answered VADD vectors with: ERR unknown command/);

    const anew = startImport(source, cluster, '--flush', '--skip-unsupported');
    await anew.says(/^1 keys were copied/);
    await source.wire([
      ['VADD', 'vectors'],
      ['SET', 'last', 1],
    ]);
    await until('what follows the command', async () => (await cluster.node(0).ask('GET', 'last')) === '1');
    anew.kill('SIGUSR2');
    await expectEnd(anew, 0);
    expect(anew.output).toMatch(
      /skipped from now on: VADD, which Holdfast does not support\n[^]*are here, except for what was skipped/,
    );
    expect(await cluster.node(0).ask('GET', 'vectors')).toBe('1');
  },
);

test('an older server is refused, with what to do instead', async () => {
  const info = '# Server\r\nredis_version:6.2.14\r\n';
  const server = net.createServer((socket) => socket.on('data', () => socket.write(`$${info.length}\r\n${info}\r\n`)));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const { port } = server.address() as net.AddressInfo;
  const { exit, output } = await runHoldfast(['import', `redis://127.0.0.1:${port}`, '--to', '127.0.0.1:1']);
  expect(exit.code).toBe(1);
  expect(output).toMatch(
    /is redis-server 6\.2\.14, and only redis-server 7 and 8 and Valkey up to 9 can be imported live; import a dump instead/,
  );
});

test.skipIf(oracleMissing !== undefined)(
  'holdfast export: a redis-server receives all, and what is written until the cut over',
  async () => {
    const [target, cluster] = await Promise.all([
      startSource('redis-server', '--dir', os.tmpdir(), '--dbfilename', `export-${process.pid}.rdb`),
      startCluster({ directives: DIGEST_AS_REDIS_7 }),
    ]);
    const random = new Prng(7);
    const client = await cluster.node(1).connect();
    const write = async (rounds: number): Promise<void> => {
      for (let round = 0; round < rounds; round++)
        await Promise.all(
          anyWrites({ random, timeMs: Date.now(), appliedIndex: 1 }).map((args) => client.send(...args)),
        );
    };
    await write(200);
    const run = new HoldfastProcess([
      'export',
      `redis://127.0.0.1:${target.port}`,
      '--from',
      `127.0.0.1:${cluster.node(0).port}`,
    ]);
    onTestFinished(() => run.kill('SIGKILL'));
    await write(50);
    await run.says(/all data are copied/);
    await write(50);
    run.kill('SIGUSR2');
    await expectEnd(run, 0);
    expect(await target.one('INFO', 'replication')).toContain('role:master');
    await until('the same data', async () =>
      (await target.one('DEBUG', 'DIGEST')).includes(String(await cluster.node(2).ask('DEBUG', 'DIGEST'))),
    );
    const restarted = cluster.node(1);
    await restarted.kill9();
    restarted.start();
    await cluster.waitReady();
    for (const node of new Set([restarted, ...cluster.nodes]))
      await expect(node.ask('SET', 'late', 1)).rejects.toThrow(/READONLY .*HOLDFAST WRITABLE/);
    const status = await runHoldfast(['status', '--to', `127.0.0.1:${restarted.port}`]);
    expect(status.output).toContain(`cut over to 127.0.0.1:${target.port}`);
    expect([await restarted.ask('HOLDFAST', 'WRITABLE'), await restarted.ask('SET', 'late', 1)]).toEqual(['OK', 'OK']);
  },
);
