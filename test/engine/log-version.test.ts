import { expect, test, vi } from 'vitest';
import { EntryKind, entryMachineVersion, makeEntry } from '../../src/base/entry.ts';
import type { MemberVersion } from '../../src/base/interfaces/link.ts';
import { MACHINE_VERSION_FLOOR as FLOOR } from '../../src/base/machine-version.ts';
import { noEvents } from '../../src/commands/effects/events.ts';
import { wholeKeys } from '../../src/commands/effects/propagation.ts';
import { family, ONE_KEY } from '../../src/commands/spec.ts';
import { CommandTable } from '../../src/commands/table.ts';
import { digestText, MACHINE_VERSION } from '../../src/engine/machine/machine.ts';
import { COMMAND_VERSIONS, lacksCommand } from '../../src/old/arrivals.ts';
import { ManualNode } from '../server/manual-node.ts';

/** Came with the newest version: writes the version that apply has told it. */
const NEWER = family({ group: 'string' })('newer', {
  arity: 2,
  flags: ['write'],
  grows: 'carried',
  propagates: wholeKeys,
  events: noEvents,
  keys: ONE_KEY,
  since: '7.0.0',
  summary: 'For this test',
  handler: ({ old, reply }) => reply.integer(old.version),
});

// The newest version need not have a command of its own.
(COMMAND_VERSIONS as Map<string, number>).set('newer', MACHINE_VERSION);
vi.spyOn(CommandTable.prototype, 'isLater').mockImplementation((spec, old) => lacksCommand(old, spec.name, true));

const running = (two: number, three: number): { type: 'versions'; others: MemberVersion[] } => ({
  type: 'versions',
  others: [
    { id: 2, name: 'n2', machineVersion: two },
    { id: 3, name: 'n3', machineVersion: three },
  ],
});

/** A leader whose peers ran that when it began the cluster. */
function leaderAmong(two: number, three: number): ManualNode {
  ManualNode.moreCommands = [NEWER];
  const node = new ManualNode();
  ManualNode.moreCommands = [];
  node.deliver(running(two, three));
  node.state('leader', 1, 1);
  node.noop();
  node.commitAll();
  return node;
}

const INFO = 'INFO raft';
const versionLines = (info: string): string[] =>
  info.split('\r\n').filter((line) => line.startsWith('machine_version'));

test('a cluster of new builds begins at the newest version', () => {
  const node = leaderAmong(MACHINE_VERSION, MACHINE_VERSION);
  expect(node.machine.version).toBe(MACHINE_VERSION);
  const client = node.connect();
  client.send('INFO writelatency');
  expect(client.take(), 'nobody waited for the entry that began the cluster').toContain('write_total:entries=0,');
  client.send('NEWER x');
  expect(node.commitAll()).toEqual([1]);
  expect(client.take()).toBe(`:${MACHINE_VERSION}\r\n`);
});

test.each([MACHINE_VERSION, FLOOR])(
  'a new cluster waits a moment for a member, and then begins with those of version %i',
  (version) => {
    const node = leaderAmong(version, 0);
    expect(node.machine.bootstrapped).toBe(false);
    node.clock.pass(1000);
    expect(node.proposals).toEqual([]);
    node.clock.pass(1100);
    node.commitAll();
    expect(node.machine.bootstrapped).toBe(true);
    expect(node.machine.version).toBe(version);
  },
);

test('an older build among the members keeps the log at its version: what needs a newer one is refused, with its name', () => {
  const node = leaderAmong(MACHINE_VERSION, FLOOR);
  const client = node.connect();
  client.send('NEWER x');
  expect(client.take()).toBe(
    `-ERR 'newer' needs machine version ${MACHINE_VERSION} and the cluster is at ${FLOOR} until every member runs it: node n3 runs version ${FLOOR} and has to be upgraded\r\n`,
  );
  client.send('MULTI');
  client.send('NEWER x');
  client.send('EXEC');
  expect(client.take()).toMatch(/^\+OK\r\n-ERR 'newer' needs .*n3.*\r\n-EXECABORT .*\r\n$/);
  client.send('SET a 1');
  expect(entryMachineVersion(node.proposals[0]!.entry)).toBe(FLOOR);
  node.commitAll();
  client.take();
  client.send(INFO);
  expect(versionLines(client.take())).toEqual([
    `machine_version:${FLOOR}`,
    `machine_version_max:${MACHINE_VERSION}`,
    'machine_version_waits_for:n3',
    'machine_version_held_by:',
  ]);
  node.deliver(running(0, FLOOR));
  client.send('NEWER x');
  expect(client.take()).toContain(`node n2 cannot be reached, node n3 runs version ${FLOOR}`);
});

test('the leader raises the version once every member is there and runs it; it never falls again', () => {
  const node = leaderAmong(MACHINE_VERSION, FLOOR);
  const before = digestText(node.machine.digest());
  node.deliver(running(MACHINE_VERSION, 0));
  expect(node.proposals).toEqual([]);
  node.deliver(running(MACHINE_VERSION, MACHINE_VERSION));
  expect(node.proposals.map(({ entry }) => entryMachineVersion(entry))).toEqual([MACHINE_VERSION]);
  // Another round of news does not have it proposed twice.
  node.deliver(running(MACHINE_VERSION, MACHINE_VERSION));
  node.clock.pass(200);
  expect(node.proposals).toHaveLength(1);
  node.commitAll();
  expect(node.machine.version).toBe(MACHINE_VERSION);
  expect(digestText(node.machine.digest())).not.toBe(before);
  node.deliver(running(FLOOR, FLOOR));
  const client = node.connect();
  client.send('NEWER x');
  expect(entryMachineVersion(node.proposals[0]!.entry)).toBe(MACHINE_VERSION);
  node.commitAll();
  expect(client.take()).toBe(`:${MACHINE_VERSION}\r\n`);
  client.send(INFO);
  expect(versionLines(client.take())).toEqual([
    `machine_version:${MACHINE_VERSION}`,
    `machine_version_max:${MACHINE_VERSION}`,
    'machine_version_waits_for:',
    'machine_version_held_by:',
  ]);
});

test('a raise that the log refused is proposed again', () => {
  const node = leaderAmong(FLOOR, FLOOR);
  node.deliver(running(MACHINE_VERSION, MACHINE_VERSION));
  const [raise] = node.proposals;
  node.outbox.splice(0);
  node.deliver({ type: 'refused', id: raise!.id, reason: 'transferring' });
  node.clock.pass(100);
  expect(node.proposals.map(({ entry }) => entryMachineVersion(entry))).toEqual([MACHINE_VERSION]);
});

test('a follower raises nothing, and learns of the version from the log', () => {
  const node = leaderAmong(FLOOR, FLOOR);
  node.state('follower', 2, 2);
  node.noop();
  node.deliver(running(MACHINE_VERSION, MACHINE_VERSION));
  node.clock.pass(200);
  expect(node.proposals).toEqual([]);
  const client = node.connect();
  client.send('NEWER x');
  expect(client.take()).toContain('about to be raised');
});

const holding = (two: number, three: number): ReturnType<typeof running> => {
  const { type, others } = running(two, three);
  return { type, others: others.map((other) => ({ ...other, holdsVersion: other.name === 'n3' })) };
};

/** A leader whose peers have just been upgraded, one of them with machine-version-hold. */
function heldLeader(): ManualNode {
  const node = leaderAmong(MACHINE_VERSION - 1, MACHINE_VERSION - 1);
  node.deliver(holding(MACHINE_VERSION, MACHINE_VERSION));
  return node;
}

test('a hold on one member keeps the version, and says so, until the upgrade is finished', () => {
  const node = heldLeader();
  node.clock.pass(5000);
  node.commitAll();
  const client = node.connect();
  client.send(INFO);
  expect(versionLines(client.take())).toEqual([
    `machine_version:${MACHINE_VERSION - 1}`,
    `machine_version_max:${MACHINE_VERSION}`,
    'machine_version_waits_for:',
    'machine_version_held_by:n3',
  ]);
  client.send('NEWER x');
  expect(client.take()).toMatch(/^-ERR 'newer' needs machine version .* run holdfast upgrade --finish\r\n$/);

  client.send('HOLDFAST FINISHUPGRADE');
  expect(client.take(), 'the answer waits for the commit').toBe('');
  node.commitAll();
  expect([client.take(), node.machine.version]).toEqual(['+OK\r\n', MACHINE_VERSION]);
  client.send('HOLDFAST FINISHUPGRADE');
  expect([client.take(), node.proposals]).toEqual(['+OK\r\n', []]);
  client.send(INFO);
  expect(versionLines(client.take())).toContain('machine_version_held_by:');
});

test('an upgrade is not finished while a member is missing, and that order does not linger', () => {
  const node = heldLeader();
  node.deliver(holding(0, MACHINE_VERSION));
  const client = node.connect();
  client.send('HOLDFAST FINISHUPGRADE');
  expect(client.take()).toBe('-ERR node n2 cannot be reached\r\n');
  node.deliver(holding(MACHINE_VERSION, MACHINE_VERSION));
  expect(node.proposals).toEqual([]);
});

test('the order to finish ends with the leadership', () => {
  const node = heldLeader();
  const client = node.connect();
  client.send('HOLDFAST FINISHUPGRADE');
  node.state('follower', 2, 2);
  expect(client.take()).toMatch(/^-ERR the leader has changed, .* try again\r\n$/);
});

test('no hold keeps a new cluster from the newest version, even if a member was late', () => {
  const node = leaderAmong(MACHINE_VERSION, 0);
  node.clock.pass(2100);
  node.commitAll();
  node.deliver(holding(MACHINE_VERSION, MACHINE_VERSION));
  node.commitAll();
  expect(node.machine.version).toBe(MACHINE_VERSION);
});

test('a build that meets an entry of a later machine version names the release that it needs', () => {
  const { machine } = leaderAmong(MACHINE_VERSION, MACHINE_VERSION);
  const entry = makeEntry(EntryKind.commands, MACHINE_VERSION + 1, 0, 0, new Uint8Array());
  expect(() => machine.begin(entry, machine.appliedIndex + 1, 1, 0)).toThrow(
    expect.objectContaining({
      name: 'OperationalError',
      message: expect.stringContaining(`install release 0.${MACHINE_VERSION + 1} or later`) as string,
    }),
  );
});
