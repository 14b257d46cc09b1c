// What the console's page makes of the shards' reports.
import { expect, test } from 'vitest';

type Facts = {
  shardAlarms: (reports: object[], own: string, before?: object[]) => { kind: string; text: string }[];
  servedSlots: (reports: object[]) => number;
};
const file = '../../../console/shard-facts.js';
const { shardAlarms, servedSlots } = (await import(file)) as Facts;

const members = (health = 'online'): object[] => [
  { id: 1, name: 'n1', health: 'online' },
  { id: 2, name: 'n2', health },
];
/** Returns reports of two shards, with these changes. */
const reports = (a: object, b: object): object[] => [
  { name: 'a', leader: 1, members: members(), slots: [[0, 8191]], ...a },
  { name: 'b', leader: 1, members: members(), slots: [[8192, 16383]], ...b },
];

test.for([
  ['all is well', {}, {}, 16384, []],
  ['another shard is lost', {}, { leader: 0 }, 8192, ['bad Shard b has no leader that answers']],
  ['its member is down', {}, { members: members('fail') }, 16384, ['warn In shard b, n2 does not answer']],
  ['an own member is down, which the node reports itself', { members: members('fail') }, {}, 16384, []],
  [
    'slots are closed',
    { closed: [[0, 9]], waiting: 'shard c does not answer' },
    {},
    16374,
    ['bad Shard a keeps 10 slots closed: shard c does not answer'],
  ],
  ['a slot has no shard', { slots: [[1, 8191]] }, {}, 16383, ['bad No shard has the slots 0']],
  ['slots have two', { slots: [[0, 8193]] }, {}, 16384, ['bad Several shards have the slots 8192–8193']],
  [
    'moving slots are in both reports',
    { slots: [[0, 8193]], moves: [{ to: 'b', slots: [[8192, 8193]] }] },
    {},
    16384,
    [],
  ],
  [
    'the node belongs to a copy',
    { standing: 'copy' },
    {},
    8192,
    ["bad This cluster of shard a is a restored copy that has not taken its shard's place"],
  ],
  [
    'its shard was removed',
    { standing: 'removed', slots: [] },
    { slots: [[0, 16383]] },
    16384,
    ['bad This cluster of shard a was removed'],
  ],
] as const)('on shard a, when %s', ([, a, b, served, alarms]) => {
  expect(shardAlarms(reports(a, b), 'a').map(({ kind, text }) => `${kind} ${text}`)).toEqual(alarms);
  expect(servedSlots(reports(a, b))).toBe(served);
});

test('a slot whose move ends between the reports of its two shards raises no alarm', () => {
  const moving = reports({ moves: [{ to: 'b', slots: [[0, 0]] }] }, {});
  expect(shardAlarms(reports({ slots: [[1, 8191]] }, {}), 'a', moving)).toEqual([]);
});
