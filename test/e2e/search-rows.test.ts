// Shards give the rows that one cluster with the same documents gives, and a restart changes none.
import { expect, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { slotOfKey, startShards } from './lib/shards.ts';

const CREATE =
  'FT.CREATE i LANGUAGE german SCHEMA t TEXT tag TAG n NUMERIC id NUMERIC v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2';
const REDUCERS = ['SUM 1 @n', 'AVG 1 @n', 'STDDEV 1 @n', 'QUANTILE 2 @n 0.5', 'MAX 1 @id', 'COUNT_DISTINCT 1 @t'];
const COMMANDS = [
  `FT.AGGREGATE i * GROUPBY 1 @tag REDUCE ${REDUCERS.join(' REDUCE ')}`,
  'FT.AGGREGATE i * GROUPBY 1 @tag REDUCE TOLIST 1 @id REDUCE FIRST_VALUE 1 @n',
  'FT.AGGREGATE i Kindes LOAD * FILTER @n>1 SORTBY 4 @tag DESC @id ASC LIMIT 3 9',
  'FT.AGGREGATE i * LOAD 2 @__key @none LIMIT 5 5',
  'FT.TAGVALS i tag',
  'FT.SEARCH i Kindes SORTBY n HIGHLIGHT',
  // Other scorers use each shard's own statistics.
  'FT.HYBRID i SEARCH Kindes SCORER DISMAX VSIM @v A',
];

async function answersOf(node: TestNode): Promise<unknown[]> {
  const answers: unknown[] = [];
  for (const command of COMMANDS) {
    const reply = (await node.ask(...command.split(' '))) as unknown[];
    expect(reply.length, command).toBeGreaterThan(3);
    answers.push(reply.filter((_, i) => reply[i - 1] !== 'execution_time'));
  }
  return answers;
}

test('groups, sorted rows, tags, highlights and fused results are those of one cluster', async () => {
  const [shards, cluster] = await Promise.all([startShards({ nodes: [1, 1] }), startCluster({ nodes: 1 })]);
  const [whole, first, second] = [cluster.node(0), shards.shard(0).node(0), shards.shard(1).node(0)];
  for (const node of [whole, first]) await node.ask(...CREATE.split(' '));
  for (let n = 0; n < 60; n++) {
    const fields = [
      't',
      'Kindern '.repeat(n % 4),
      'tag',
      `t${n % 7}`,
      'n',
      n / 10,
      'id',
      String(2n ** 62n + BigInt(n)),
    ];
    for (const node of [whole, slotOfKey(`d${n}`) < 8192 ? first : second])
      await node.ask('HSET', `d${n}`, 'v', String.fromCharCode(40 + n), ...fields);
  }
  const expected = await answersOf(whole);
  await whole.kill9();
  whole.start();
  await whole.waitReady();
  for (const node of [first, second, whole]) expect(await answersOf(node)).toEqual(expected);
});
