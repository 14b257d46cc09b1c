// Moves values of every type and boundary size between Holdfast and real servers, by every way in and out, and reads them
// in full at their target. Redis 8.8.0 and Valkey 9.1.0 have short backlens in their listpacks, Redis 7.0 has long ones.
import fs from 'node:fs';
import path from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { REDIS_8, VALKEY_9, whyMissing } from '../../scripts/newer-servers.mjs';
import { Prng } from '../../src/base/prng.ts';
import { Oracle, oracleMissing } from '../commands/oracle.ts';
import { freshSeed } from '../lib/seeds.ts';
import { ONLY_TIER } from '../lib/tiers.ts';
import { AMBIGUOUS_LENGTHS, boundaryValues, type Command, WIDE_LISTPACKS } from './lib/boundary-values.ts';
import { startCluster, tempDir } from './lib/cluster.ts';
import { expectSameContents } from './lib/managed-source.ts';
import { runHoldfast } from './lib/node-process.ts';
import { cutOver, ended, type HasPort, startExport, startImport } from './lib/redis-cluster.ts';
import { ErrorReply, RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

/** CI takes only the first server, and the settings under which every type has ambiguous entries. */
const IS_LONG_RUN = ONLY_TIER === undefined;
const SERVERS = [
  { name: 'Redis 8.8.0', program: REDIS_8.program, missing: whyMissing(REDIS_8) },
  { name: 'Valkey 9.1.0', program: VALKEY_9.program, missing: whyMissing(VALKEY_9) },
  { name: 'Redis 7.0', program: 'redis-server', missing: oracleMissing },
].slice(0, IS_LONG_RUN ? undefined : 1);
const LONG_LENGTHS = IS_LONG_RUN ? [-1, 0, 1].map((more) => AMBIGUOUS_LENGTHS[1] + more) : [];
const SETTINGS = [
  { settings: 'wide listpacks', values: WIDE_LISTPACKS },
  ...(IS_LONG_RUN ? [{ settings: 'default settings', values: [] }] : []),
];
const AMBIGUOUS_STREAMS = ['mixed', ...AMBIGUOUS_LENGTHS].map((name) => `stream:${name}`);

interface Server extends HasPort {
  readonly client: RespClient;
  readonly dir: string;
}

async function run({ client }: Server, commands: readonly Command[]): Promise<void> {
  await Promise.all(commands.map((command) => client.ask(...command)));
}

const keysOf = async ({ client }: Server): Promise<string[]> => (await client.ask('KEYS', '*')) as string[];

/** Returns a RESTORE for each key, with the server's DUMP. */
async function restoresOf(server: Server, suffix = ''): Promise<Command[]> {
  const restoreOf = async (key: string): Promise<Command> => {
    const [payload, deadlineMs] = await Promise.all(
      ['DUMP', 'PEXPIRETIME'].map((name) => server.client.ask(name, key)),
    );
    return ['RESTORE', key + suffix, Math.max(0, deadlineMs as number), payload as string, 'ABSTTL'];
  };
  return Promise.all((await keysOf(server)).map(restoreOf));
}

describe.for(SERVERS.flatMap((server) => SETTINGS.map((each) => ({ ...server, ...each }))))(
  '$name with $settings',
  ({ name, program, missing, values }) => {
    const seed = Number(process.env['SEED'] ?? freshSeed());
    const commands = (): Command[] => boundaryValues(new Prng(seed), LONG_LENGTHS);
    const expectSame = (one: HasPort, other: HasPort, way: string): Promise<void> =>
      expectSameContents([one], [other], `${way}, with seed ${seed}`);

    async function startServer(dir = tempDir()): Promise<Server> {
      // Redis 7.0 has no listpacks of sets.
      const known = values.filter(([setting]) => program !== 'redis-server' || !setting.startsWith('set-'));
      const options = known.flatMap(([setting, value]) => [`--${setting}`, String(value)]);
      const server = await Oracle.startOf(program, '--dir', dir, '--repl-diskless-sync-delay', '0', ...options);
      onTestFinished(() => server.stop());
      return { port: server.port, dir, client: await RespClient.connect(server.port) };
    }

    async function startNode(): Promise<Server> {
      const store = tempDir();
      const settings = values.flatMap(([setting, value]) => [`--${setting}`, String(value)]);
      const cluster = await startCluster({ nodes: 1, directives: ['--object-store', store, ...settings] });
      return { port: cluster.node(0).port, dir: store, client: await cluster.node(0).connect() };
    }

    test('in: by a dump, an append-only file, live, by SCAN and by RESTORE', async ({ skip }) => {
      skip(missing !== undefined, missing);
      const [source, node] = await Promise.all([startServer(), startNode()]);
      const expectImported = async (way: string): Promise<void> => {
        await expectSame(source, node, way);
        await node.client.ask('FLUSHALL');
      };
      const importFile = async (file: string): Promise<void> => {
        const { exit, output } = await runHoldfast([
          'import',
          path.join(source.dir, file),
          '--to',
          `127.0.0.1:${node.port}`,
        ]);
        expect(exit.code, output).toBe(0);
        await expectImported(file);
      };
      await run(source, commands());
      if (name !== 'Redis 7.0')
        await source.client.ask('HPEXPIREAT', `hash:${AMBIGUOUS_LENGTHS[0]}`, 4_000_000_000_000, 'FIELDS', 1, 'first');
      const [restores, again] = [await restoresOf(source), await restoresOf(source, ':again')];
      await run(node, restores);
      await expectImported('by RESTORE');
      await source.client.ask('SAVE');
      await importFile('dump.rdb');
      await ended(startImport(source, node, '--scan', '--cut-over', '--mib-per-second', '1000'), 0);
      await expectImported('by SCAN');

      // The values come once in a dump, and once more as the payloads of commands.
      await source.client.ask('CONFIG', 'SET', 'appendonly', 'yes', 'appendfsync', 'always');
      await until('the rewrite', async () => {
        const info = (await source.client.ask('INFO', 'persistence')) as string;
        return info.includes('aof_rewrite_in_progress:0') && info.includes('aof_rewrite_scheduled:0');
      });
      await source.client.ask('CONFIG', 'SET', 'auto-aof-rewrite-percentage', 0);
      const live = startImport(source, node);
      await live.says(/keys were copied/);
      await run(source, again);
      await cutOver(live);
      await expectImported('live');
      await importFile('appendonlydir');
    });

    test('out: by both exports, to a replica, by DUMP, by MIGRATE and in a file', async ({ skip }) => {
      skip(missing !== undefined, missing);
      const [target, node] = await Promise.all([startServer(), startNode()]);
      const expectExported = async (way: string): Promise<void> => {
        await expectSame(node, target, way);
        await Promise.all([target.client.ask('FLUSHALL'), node.client.ask('HOLDFAST', 'WRITABLE')]);
      };
      await run(node, commands());
      for (const way of [[], ['--as-client']]) {
        const report = await ended(startExport(node, target, '--cut-over', ...way), 0);
        expect(report).not.toContain('differed');
        await expectExported(`by export ${way.join()}`);
      }

      // Only a Redis from 8.8 on takes the payload of an ambiguous stream. The others say so, and lose nothing.
      const restores = await restoresOf(node);
      const replies = await Promise.all(restores.map((command) => target.client.send(...command)));
      const refused = restores.filter((_, i) => replies[i] instanceof ErrorReply).map(([, key]) => key as string);
      const ambiguous = (await keysOf(node)).filter((key) => AMBIGUOUS_STREAMS.includes(key));
      expect(refused.toSorted()).toEqual(program === REDIS_8.program ? [] : ambiguous.toSorted());
      const addAgain = (keys: readonly string[]): Promise<void> =>
        run(
          target,
          commands().filter((command) => keys.some((key) => command.includes(key))),
        );
      await addAgain(refused);
      await expectExported('by DUMP');

      // MIGRATE asks for the target's release, so Redis 7.0 gets those streams too.
      const moved = await node.client.send(
        'MIGRATE',
        '127.0.0.1',
        target.port,
        '',
        0,
        60_000,
        'COPY',
        'KEYS',
        ...(await keysOf(node)),
      );
      expect(moved instanceof ErrorReply, JSON.stringify(moved)).toBe(program === VALKEY_9.program);
      if (moved instanceof ErrorReply) await addAgain(ambiguous);
      // MIGRATE sends TTLs, so the deadlines are later by the time that they took.
      await run(
        target,
        commands().filter(([command]) => command === 'PEXPIREAT'),
      );
      await expectExported('by MIGRATE');

      // A replica gets the values once in its full sync, and once more as the payloads of commands.
      await target.client.ask('REPLICAOF', '127.0.0.1', node.port);
      await expectSame(node, target, 'by a full sync');
      await run(node, await restoresOf(node, ':again'));
      await expectSame(node, target, 'by replication');
      expect(await target.client.ask('INFO', 'stats')).toContain('unexpected_error_replies:0');
      for (const key of ambiguous) expect(await streamFacts(target, key)).toEqual(await streamFacts(node, key));

      const dir = tempDir();
      await until('a snapshot', async () => (await node.client.send('SAVE')) === 'OK');
      const file = await runHoldfast([
        'snapshot',
        'export',
        '--object-store',
        node.dir,
        '--out',
        path.join(dir, 'dump.rdb'),
      ]);
      expect(file.output).toMatch(
        new RegExp(`warning: do not load .* key "stream:.* and ${2 * ambiguous.length - 1} more`),
      );
      expect(fs.readdirSync(dir)).toEqual(['dump.rdb']);
      const loaded = await startServer(dir);
      if (name !== 'Redis 7.0')
        for (const server of [node, loaded])
          await server.client.ask('DEL', ...ambiguous.flatMap((key) => [key, `${key}:again`]));
      await expectSame(node, loaded, 'in a file');
    });
  },
);

test('a long ambiguous stream reaches a replica of Redis 8.8.0 within a small output limit, also after a RESTORE', async ({
  skip,
}) => {
  skip(whyMissing(REDIS_8) !== undefined, whyMissing(REDIS_8));
  const limit = ['--client-output-buffer-limit', 'replica', '12mb', '0', '0'];
  const node = (await startCluster({ nodes: 1, directives: limit })).node(0);
  const client = await node.connect();
  // As commands, the entries take twice the limit.
  const key = 'k'.repeat(1000);
  await client.ask('XADD', key, '1-1', 'f', 'x'.repeat(AMBIGUOUS_LENGTHS[0]));
  await client.ask('EVAL', "for i = 2, 25000 do redis.call('XADD', KEYS[1], i .. '-1', 'f', i) end", 1, key);
  const replica = await Oracle.startOf(REDIS_8.program, '--dir', tempDir(), '--replicaof', `127.0.0.1 ${node.port}`);
  onTestFinished(() => replica.stop());
  await expectSameContents([node], [replica]);
  expect(node.output.match(/starting a full sync/g)).toHaveLength(1);
  await client.ask('RESTORE', 'copy', 0, (await client.ask('DUMP', key)) as string);
  await expectSameContents([node], [replica]);
  expect(node.output.match(/starting a full sync/g)).toHaveLength(2);
});

/** Returns the numbers of a stream that its entries and groups do not show. */
async function streamFacts({ client }: Server, key: string): Promise<unknown[]> {
  const info = (await client.ask('XINFO', 'STREAM', key)) as unknown[];
  const names = ['length', 'last-generated-id', 'max-deleted-entry-id', 'entries-added', 'recorded-first-entry-id'];
  return names.map((name) => info[info.indexOf(name) + 1]);
}
