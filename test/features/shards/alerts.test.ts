// The alerts that a node derives from the reports of all shards.
import { expect, test } from 'vitest';
import { MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { gatherShardAlerts } from '../../../src/features/shards/server/alerts.ts';
import { ownReport } from '../../../src/features/shards/server/own-report.ts';
import { ManualNode } from '../../server/manual-node.ts';

const members = (health = 'online'): object[] => [
  { id: 1, name: 'n1', health: 'online' },
  { id: 2, name: 'n2', health },
];
/** Returns reports of two shards, with these changes. */
const reports = (a: object, b: object): object[] => [
  { name: 'a', leader: 1, members: members(), slots: [[0, 8191]], ...a },
  { name: 'b', leader: 1, machineVersion: MACHINE_VERSION_FLOOR, members: members(), slots: [[8192, 16383]], ...b },
];

/** The last answer is given to all further questions. */
function alertsOf(...answers: object[][]): string[] | undefined {
  let texts: string[] | undefined;
  gatherShardAlerts(
    { describe: (done) => done(JSON.stringify(answers.length > 1 ? answers.shift() : answers[0])) },
    (alerts) => (texts = alerts.map(({ severity, text }) => `${severity} ${text}`)),
  );
  return texts;
}

test.for([
  ['all is well', {}, {}, []],
  ['another shard is lost', {}, { leader: 0 }, ['critical Shard b has no leader that answers']],
  [
    'another shard is below the floor',
    {},
    { machineVersion: 12 },
    [
      expect.stringMatching(
        /^critical Another shard is refused, since shard b has machine version 12, .* --finish of release 0\.\d+$/,
      ),
    ],
  ],
  ['its member is down', {}, { members: members('fail') }, ['warning In shard b, n2 does not answer']],
  ['its member is sick', {}, { members: [{ name: 'n1', isSick: true }] }, ['warning In shard b, n1 is sick']],
  ['an own member is down, which has an alert of its own', { members: members('fail') }, {}, []],
  [
    'slots are closed',
    { closed: [[0, 9]], waiting: 'why' },
    {},
    ['critical Shard a keeps 10 of its slots closed: why'],
  ],
  ['a slot has no shard', { slots: [[1, 8191]] }, {}, ['critical No shard has the slots 0']],
  ['slots have two', { slots: [[0, 8193]] }, {}, ['critical Several shards have the slots 8192-8193']],
  ['moving slots are in both reports', { slots: [[0, 8193]], moves: [{ to: 'b', slots: [[8192, 8193]] }] }, {}, []],
  [
    'the node belongs to a copy',
    { standing: 'copy' },
    {},
    ["critical This cluster of shard a is a restored copy that has not taken its shard's place"],
  ],
  ['its shard was removed', { standing: 'removed', slots: [] }, {}, ['critical This cluster of shard a was removed']],
] as const)('on shard a, when %s', ([, a, b, alerts]) => {
  expect(alertsOf(reports(a, b))).toEqual(alerts);
});

test('a slot whose move ends between the reports of its two shards raises no alert', () => {
  const moved = { slots: [[1, 8191]] };
  const slots = [
    [0, 0],
    [8192, 16383],
  ];
  expect(alertsOf(reports(moved, {}), reports(moved, { slots }))).toEqual([]);
});

test.each([
  ['snapshot-retention', '0'],
  ['backup-encryption', 'yes'],
  ['object-store', '/other'],
  ['cluster-name', 'other'],
  ['maxmemory', '9000000'],
])('shards that differ in %s raise an alert, unless one is silent or of the previous release', (name, value) => {
  const reportOf = (...directives: string[]): object => {
    const { server } = ManualNode.leader('--object-store', '/backup', ...directives);
    return { directives: ownReport(server, [], '', undefined).directives };
  };
  const [usual, odd] = [reportOf(), reportOf(`--${name}`, value)];
  expect(alertsOf(reports(usual, odd))).toEqual([`warning The shards do not agree on ${name}: a against b`]);
  expect(alertsOf(reports(usual, odd), reports(odd, odd))).toEqual([]);
  expect(alertsOf(reports(odd, {}))).toEqual([]);
  expect(alertsOf(reports(usual, { ...odd, leader: 0 }))).toHaveLength(1);
});
