// Data below the floor of the machine version open, but are neither served nor written to until a leader has raised them.
import { describe, expect, test, vi } from 'vitest';
import { entryMachineVersion } from '../../src/base/entry.ts';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR as FLOOR } from '../../src/base/machine-version.ts';
import { hasRedis8Forms } from '../../src/base/replicated-settings.ts';
import { entryOfNobody } from '../../src/engine/batches.ts';
import { RecordBuilder, RecordKind } from '../../src/engine/machine/record-codec.ts';
import { whyNotReady } from '../../src/server/info/metrics-source.ts';
import type { ManualNode } from '../server/manual-node.ts';
import { elect, followerOfOldLog } from '../server/old-node.ts';
import { put } from '../snapshots/twins.ts';

const followerAt = (version: number, ...directives: string[]): ManualNode =>
  followerOfOldLog(version, [['SET', 'k', 'old']], ...directives);

function ask(node: ManualNode, command: string): string {
  const client = node.connect();
  client.send(command);
  return client.take();
}

const proposedVersions = (node: ManualNode): number[] => node.proposals.map(({ entry }) => entryMachineVersion(entry));

const meet = (node: ManualNode, two: number, three: number, holdsVersion: boolean): void =>
  node.deliver({
    type: 'versions',
    others: [
      { id: 2, name: 'n2', machineVersion: two, holdsVersion },
      { id: 3, name: 'n3', machineVersion: three },
    ],
  });

describe.each([1, 8, 12, FLOOR - 1])('a log of version %i', (version) => {
  test.each([
    ['a member holds the version', MACHINE_VERSION, true, FLOOR],
    ['a member is missing', 0, false, FLOOR],
    ['a member runs the previous release', FLOOR, false, FLOOR],
    ['all run this release', MACHINE_VERSION, false, MACHINE_VERSION],
  ])('is raised at once, and served only then, when %s', (_, three, holds, wanted) => {
    const node = followerAt(version);
    meet(node, MACHINE_VERSION, three, holds);
    elect(node);
    expect(proposedVersions(node)).toEqual([wanted]);
    for (const command of ['GET k', 'SET k new']) expect(ask(node, command)).toMatch(/^-LOADING /);
    node.commitAll();
    expect([node.machine.version, ask(node, 'GET k')]).toEqual([wanted, '$3\r\nold\r\n']);
  });
});

test("a raised log keeps its reply forms and its admin scope, whatever the leader's configuration says", () => {
  const node = followerAt(8, '--reply-forms', 'redis-8', '--admin-scope', 'cluster', '--set-max-listpack-entries', '7');
  elect(node);
  node.commitAll();
  expect(hasRedis8Forms(node.machine.settings)).toBe(false);
  expect(ask(node, 'CONFIG GET admin-scope')).toContain('\r\nnode\r\n');
  expect(node.machine.settings['set-max-listpack-entries']).toBe(7);
});

test('a log without classes of notifications gains those of the configuration, the newest too', () => {
  const node = followerAt(1, '--notify-keyspace-events', 'KhoS');
  elect(node);
  node.commitAll();
  expect(ask(node, 'CONFIG GET notify-keyspace-events')).toContain('\r\nhoKS\r\n');
});

test('writes that a peer forwards meanwhile are logged behind the raise', () => {
  const node = followerAt(12);
  node.state('leader', 1, 2);
  const builder = new RecordBuilder(0, 256);
  builder.begin(RecordKind.command, 2, 0, { node: 2, boot: 1 }, 1, 1);
  put(builder, ['SET', 'k', 'new']);
  builder.end();
  node.deliver({ type: 'forwarded', from: 2, id: 1, term: 2, count: 1, records: builder.take() });
  node.clock.pass(100);
  expect(node.proposals).toEqual([]);
  node.noop();
  node.commitOne(node.proposals[0]!);
  node.clock.pass(1);
  expect(proposedVersions(node)).toEqual([FLOOR]);
  node.commitAll();
  expect(ask(node, 'GET k')).toBe('$3\r\nnew\r\n');
});

test('a new leader of an old log ends the waits of ended processes before it takes a write', () => {
  const node = followerAt(8);
  const wait = (builder: RecordBuilder): void => {
    builder.begin(RecordKind.command, 2, 0, { node: 3, boot: 9 }, 1, 1);
    put(builder, ['BLPOP', 'jobs', 0]);
  };
  node.commitOther(entryOfNobody(RecordKind.command, wait, 8, node.clock.wallMs()));
  expect(node.machine.waiters.size).toBe(1);
  elect(node);
  node.commitOne(node.proposals[0]!);
  const client = node.connect();
  client.send('RPUSH jobs first');
  node.commitAll();
  node.commitAll();
  expect([client.take(), ask(node, 'LLEN jobs')]).toEqual([':1\r\n', ':1\r\n']);
});

describe('under a leader of the previous release that holds an old version', () => {
  const ADVICE = /machine version 12, .* The leader n2 runs release 0\.\d+: finish .* holdfast upgrade --finish/;

  test('a node serves no data, and says what to do wherever an operator looks', () => {
    const node = followerAt(12);
    const logged = vi.spyOn(node.server.log, 'error');
    node.clock.pass(300);
    for (const command of ['GET k', 'SET k new', 'DBSIZE', 'EVAL "return 1" 0', 'PUBLISH news x', 'ACL SETUSER u on'])
      expect(ask(node, command), command).toMatch(new RegExp(`^-LOADING .*${ADVICE.source}`));
    expect(ask(node, 'INFO raft')).toMatch(new RegExp(`waiting_reason:.*${ADVICE.source}`));
    expect(whyNotReady(node.server)).toMatch(ADVICE);
    node.clock.pass(60_000);
    expect([node.proposals, node.forwards]).toEqual([[], []]);
    expect(logged.mock.calls.filter((call) => ADVICE.test(JSON.stringify(call)))).toHaveLength(1);
  });

  test('a node that still replays its log gives no such advice, since the raise may follow', () => {
    const node = followerAt(12);
    node.cell.commit += 1000;
    node.clock.pass(6000);
    expect(whyNotReady(node.server)).toBe('the data are being loaded');
  });

  test('an operator can log in, and ask for the members', () => {
    const node = followerAt(12, '--requirepass', 'secret');
    const client = node.connect();
    client.send('AUTH secret');
    node.answerRead();
    client.send('HOLDFAST MEMBERS');
    node.answerStatus(true);
    expect(client.take()).toMatch(/^\+OK\r\n\*3\r\n/);
  });

  test('the node serves once that leader has raised the log', () => {
    const node = followerAt(12);
    const logged = vi.spyOn(node.server.log, 'info');
    node.clock.pass(200);
    node.commitOther(entryOfNobody(RecordKind.setting, (builder) => builder.uint32(0), FLOOR, node.clock.wallMs()));
    node.connect().send('SET k new');
    expect(node.forwards).toHaveLength(1);
    node.clock.pass(200);
    expect(logged).toHaveBeenCalledWith({ from: 12, to: FLOOR }, expect.stringContaining('has risen'));
  });
});
