// What the console's page makes of the shards' reports.
import { expect, test } from 'vitest';

type Facts = {
  servedSlots: (reports: object[]) => number;
  stateOfShard: (report: object) => { word: string };
};
const file = '../../../console/shard-facts.js';
const { servedSlots, stateOfShard } = (await import(file)) as Facts;

const members = (health = 'online'): object[] => [
  { id: 1, name: 'n1', health: 'online' },
  { id: 2, name: 'n2', health },
];

test.for([
  ['all is well', {}, 16384, 'serving'],
  ['it is lost', { leader: 0 }, 8192, 'no leader'],
  ['its member is down', { members: members('fail') }, 16384, 'degraded'],
  ['slots are closed', { closed: [[0, 9]], waiting: 'shard c does not answer' }, 16374, 'closed'],
  ['a slot has no shard', { slots: [[1, 8191]] }, 16383, 'serving'],
  ['slots have two', { slots: [[0, 8193]] }, 16384, 'serving'],
  ['the node belongs to a copy', { standing: 'copy' }, 8192, 'copy'],
] as const)('on shard a, when %s', ([, changes, served, word]) => {
  const a = { name: 'a', leader: 1, members: members(), slots: [[0, 8191]], ...changes };
  const b = { name: 'b', leader: 1, members: members(), slots: [[8192, 16383]] };
  expect([servedSlots([a, b]), stateOfShard(a).word]).toEqual([served, word]);
});
