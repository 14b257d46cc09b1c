// Documents and indexes on real nodes: across shards while slots move, and out to a server without the modules.
import { expect, onTestFinished, test } from 'vitest';
import { Oracle, oracleMissing } from '../commands/oracle.ts';
import { startCluster } from './lib/cluster.ts';
import { HoldfastProcess, runHoldfast } from './lib/node-process.ts';
import { during } from './lib/pair-features.ts';
import { ErrorReply } from './lib/resp.ts';
import { slotOfKey, startShards } from './lib/shards.ts';

const VECTOR = ['VECTOR', 'FLAT', 6, 'TYPE', 'FLOAT32', 'DIM', 1, 'DISTANCE_METRIC', 'L2'];
const CREATE = ['FT.CREATE', 'i', 'ON', 'JSON', 'SCHEMA', '$.n', 'AS', 'n', 'NUMERIC', '$.v', 'AS', 'v', ...VECTOR];

test('a search on any shard has the documents of all, once each, while slots move', async () => {
  const shards = await startShards({ nodes: [1, 1] });
  const nodes = [shards.shard(0).node(0), shards.shard(1).node(0)] as const;
  const keys = Array.from({ length: 200 }, (_, n) => `doc:${n}`);
  for (const [n, key] of keys.entries())
    await nodes[slotOfKey(key) < 8192 ? 0 : 1].ask('JSON.SET', key, '$', JSON.stringify({ n, v: [n] }));
  await nodes[1].ask(...CREATE);
  const all = ['FT.SEARCH', 'i', '*', 'NOCONTENT', 'SORTBY', 'n', 'LIMIT', 0, 1000];
  expect(await nodes[1].ask(...all)).toEqual([200, ...keys]);
  const zero = ['PARAMS', 2, 'q', '\0\0\0\0', 'DIALECT', 2];
  expect(
    await nodes[0].ask('FT.SEARCH', 'i', '@n:[50 inf]=>[KNN 4 @v $q]', 'RETURN', 1, 'n', 'LIMIT', 2, 5, ...zero),
  ).toEqual([4, 'doc:52', ['n', '52'], 'doc:53', ['n', '53']]);

  const move = runHoldfast([
    'shards',
    'move',
    '--slots',
    '0-4000',
    '--into',
    's2',
    '--to',
    `127.0.0.1:${nodes[0].port}`,
  ]);
  await during(
    move.then(({ exit, output }) => expect(exit.code, output).toBe(0)),
    async () => {
      const reply = await nodes[0].withClient((client) => client.send(...all));
      if (!(reply instanceof ErrorReply && reply.code === 'TRYAGAIN')) expect(reply).toEqual([200, ...keys]);
    },
  );
  for (const node of nodes) expect(await node.ask(...all)).toEqual([200, ...keys]);

  await nodes[0].ask('FT.DROPINDEX', 'i', 'DD');
  for (const node of nodes) expect(await node.ask('DBSIZE')).toBe(0);
  await expect.poll(() => nodes[1].ask('FT._LIST')).toEqual([]);
  await nodes[0].ask(...CREATE);
  await nodes[1].kill9();
  expect(await nodes[0].withClient((client) => client.send(...all))).toMatchObject({ code: 'TRYAGAIN' });
});

test.skipIf(oracleMissing !== undefined)('an export leaves out the documents if it is told to', async () => {
  const node = (await startCluster({ nodes: 1 })).node(0);
  const target = await Oracle.start('--dir', node.dir);
  onTestFinished(() => target.stop());
  const write = async (...commands: string[]): Promise<void> => {
    for (const command of commands) await node.ask(...command.split(' '));
  };
  await write(CREATE.join(' '), 'JSON.MSET a $ 1 b $ 2 c $ 3', 'MSET kept 1 replaced 2 gone 3');
  const from = ['--from', `127.0.0.1:${node.port}`, '--skip-type', 'ReJSON-RL'];
  const run = new HoldfastProcess(['export', `redis://127.0.0.1:${target.port}`, ...from]);
  onTestFinished(() => run.kill('SIGKILL'));
  await run.says(/all data are copied/);
  await write('RENAME a replaced', 'DEL b gone', 'SET c text', 'JSON.SET d $ 4');
  run.kill('SIGUSR2');
  expect((await run.exited).code, run.output).toBe(0);
  expect(run.output).toMatch(/indexes are not exported[^]*has all data but 2 keys of skipped types/);
  expect(await target.wire([['DBSIZE'], ['EXISTS', 'kept', 'c']])).toEqual([':2\r\n', ':2\r\n']);
});

test('a change of an index is answered once the reachable shards have it', async () => {
  const shards = await startShards({ nodes: [1, 1, 1] });
  const nodes = [0, 1, 2].map((place) => shards.shard(place).node(0));
  const lists = (): Promise<unknown[]> => Promise.all(nodes.map((node) => node.ask('FT._LIST')));
  for (const node of nodes) {
    await node.ask(...CREATE);
    expect(await lists()).toEqual([['i'], ['i'], ['i']]);
    const replies = await node.withClient((client) =>
      client.pipeline([['MULTI'], ['FT.DROPINDEX', 'i'], ['EXEC'], ['PING']]),
    );
    expect(replies).toEqual(['OK', 'QUEUED', ['OK'], 'PONG']);
    expect(await lists()).toEqual([[], [], []]);
  }
  await nodes.pop()!.kill9();
  expect(await nodes[0]!.ask(...CREATE)).toBe('OK');
  expect(await lists()).toEqual([['i'], ['i']]);
});
