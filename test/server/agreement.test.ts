// The leader's verdict on the members' digests, and what a verdict means for the member that applies it.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { ENTRY_HEADER_BYTES } from '../../src/base/entry.ts';
import { MACHINE_VERSION } from '../../src/base/machine-version.ts';
import { divergenceAfter, verdictOf } from '../../src/engine/machine/checkpoints.ts';
import { PayloadReader, RecordKind, RecordView } from '../../src/engine/machine/record-codec.ts';
import { DIGEST_PATIENCE_MS, DISSENT_PATIENCE_MS } from '../../src/server/agreement/digest-poll.ts';
import { type Ballot, type Participant, tally } from '../../src/server/agreement/tally.ts';
import { infoSource } from '../../src/server/info/info-source.ts';
import { ManualNode } from './manual-node.ts';

const digestOf = (letter: string) => ({ low: letter.charCodeAt(0), high: 7 });
const STATUS_BY_SIGN = { '': 'serves', '?': 'doubted', '!': 'contradicted', '-': 'abstains' } as const;

/** A letter is a digest, and a sign behind it the status of the member's data. */
const ballotOf = (notation: string): Ballot => ({
  digest: digestOf(notation),
  dataStatus: STATUS_BY_SIGN[notation.slice(1) as keyof typeof STATUS_BY_SIGN],
});

function participantOf(text: string): Participant {
  const [notation = '', role] = text.split('/');
  const isSilent = ['down', 'awaited', 'silent'].includes(notation);
  return {
    isVoter: role !== 'learner',
    hasData: role !== 'witness',
    isConnected: notation !== 'down',
    isAwaited: notation === 'awaited',
    ballot: isSilent ? undefined : ballotOf(notation),
  };
}

test.each([
  ['a', 'majority a'],
  ['a a awaited', 'majority a'],
  ['a a b', 'majority a at once'],
  ['a b b', 'majority b at once'],
  ['a a b-', 'majority a'],
  ['a a a!', 'majority a at once'],
  ['a? b? b?', 'majority b at once'],
  ['a b/learner', 'majority a at once'],
  ['a a down down/learner', 'majority a'],
  ['a awaited down', 'none'],
  ['a b awaited', 'none'],
  ['a down down', 'none'],
  ['a silent down', 'unopposed a'],
  ['a b- down', 'unopposed a'],
  ['a down silent/witness', 'unopposed a'],
  ['a a/learner silent down', 'unopposed a'],
  ['a b silent/witness', 'disputed a at once'],
  ['a b? silent/witness', 'disputed a'],
  ['a b silent', 'disputed a at once'],
  ['a a b b silent', 'disputed a at once'],
  ['a b down', 'undecided a at once'],
  ['a b c', 'undecided a at once'],
  ['a b c-', 'undecided a at once'],
  ['a b? b?', 'majority b at once'],
  ['a b! b!', 'disputed a'],
  ['a down down/witness', 'none'],
  ['a b down/witness', 'disputed a at once'],
  ['a b? silent/witness down/learner', 'disputed a'],
  ['a? b? down', 'none'],
  ['a? down silent/witness', 'none'],
  ['a! a! a!', 'none'],
])('the leader and the others have %s: %s', (members, expected) => {
  const [own = '', ...others] = members.split(' ');
  const result = tally(ballotOf(own), others.map(participantOf));
  const text =
    result && `${result.basis} ${String.fromCharCode(result.digest.low)}${result.isUrgent ? ' at once' : ''}`;
  expect(text ?? 'none').toBe(expected);
});

test.each([
  ['majority a', undefined],
  ['majority b', 'outvoted 1'],
  ['unopposed b', 'disputed 1'],
  ['leader b', 'contradicted 1'],
  ['disputed a', undefined],
  ['disputed b', 'disputed 1'],
  ['undecided a', 'undecided 1'],
  ['disputed b, disputed b', 'disputed 1'],
  ['leader b, undecided b', 'contradicted 1'],
  ['undecided a, majority a', undefined],
  ['leader b, leader a', undefined],
  ['disputed b, majority b', 'outvoted 2'],
  ['majority b, majority a', 'outvoted 1'],
])('a member with digest a applies %s: %s', (verdicts, expected) => {
  let divergence: ReturnType<typeof divergenceAfter>;
  for (const [i, verdict] of verdicts.split(', ').entries()) {
    const [basis, letter] = verdict.split(' ') as ['majority', string];
    divergence = divergenceAfter(divergence, digestOf('a'), { index: i + 1, digest: digestOf(letter), basis });
  }
  expect(divergence && `${divergence.kind} ${divergence.index}`).toBe(expected);
});

describe('a leader', () => {
  function askForCheckpoint({ machine, server }: ManualNode): void {
    const checkpointBehind = machine.appliedIndex;
    server.snapshots.report(JSON.stringify({ name: 's', state: 'following', fault: '', checkpointBehind }));
  }

  /** Returns a leader that has applied one checkpoint, and whose snapshotter waits for the next. */
  function leaderAfterCheckpoint(reportOf: ManualNode['reportOf']): ManualNode {
    const node = ManualNode.leader();
    node.reportOf = reportOf;
    askForCheckpoint(node);
    node.clock.pass(200);
    node.commitAll();
    askForCheckpoint(node);
    return node;
  }

  /** Returns the proposed checkpoints, each with the index in its first field. */
  const proposed = (node: ManualNode) =>
    node.proposals.map(({ entry }) => {
      const record = new RecordView();
      record.read(entry, ENTRY_HEADER_BYTES, entry.length);
      expect(record.kind).toBe(RecordKind.checkpoint);
      return { ...verdictOf(record), previous: new PayloadReader(entry, record.payload, record.end).uint53() };
    });

  test('waits a while for silent members, and then confirms its own digest', () => {
    const node = leaderAfterCheckpoint(() => '');
    node.clock.pass(DIGEST_PATIENCE_MS - 500);
    expect(proposed(node)).toEqual([]);
    node.clock.pass(1000);
    expect(proposed(node)).toMatchObject([{ basis: 'unopposed', previous: node.machine.lastCheckpointIndex }]);
  });

  test('confirms nothing while the members differ', () => {
    const node = leaderAfterCheckpoint((member, [, index]) => [member, index, member, 0, 'serves']);
    node.clock.pass(500);
    expect(proposed(node)).toMatchObject([{ basis: 'undecided', previous: 0 }]);
  });

  test('keeps its data after an undecided verdict, although the next leader has not yet said that it dropped out', () => {
    const node = leaderAfterCheckpoint((member, [, index]) => [member, index, member, 0, 'serves']);
    node.clock.pass(500);
    node.commitAll();
    node.state('follower', 2, 2);
    node.answerStatus(true);
    const operator = node.connect();
    operator.send('HOLDFAST DIVERGENCE REJOIN');
    node.clock.pass(200);
    expect(operator.take()).toMatch(/^-ERR no leader serves/);
    expect(node.outbox).not.toContainEqual({ type: 'unload' });
  });

  test('beside a witness confirms nothing while the member that differs restarts', () => {
    const node = leaderAfterCheckpoint((member, [, index]) => [member, index, 1, 2, 'doubted']);
    const meet = (machineVersion: number): void =>
      node.deliver({
        type: 'versions',
        others: [
          { id: 2, name: 'n2', machineVersion },
          { id: 3, name: 'n3', machineVersion: MACHINE_VERSION, hasData: false },
        ],
      });
    meet(MACHINE_VERSION);
    node.clock.pass(500);
    expect(proposed(node)).toMatchObject([{ basis: 'disputed', previous: 0 }]);
    const warn = vi.spyOn(node.server.log, 'warn');
    onTestFinished(() => warn.mockRestore());
    meet(0);
    node.commitAll();
    askForCheckpoint(node);
    node.clock.pass(DISSENT_PATIENCE_MS - 1000);
    expect([proposed(node), warn.mock.calls]).toEqual([[], []]);
    node.clock.pass(2000);
    expect(proposed(node)).toMatchObject([{ basis: 'unopposed' }]);
    expect(warn.mock.calls).toEqual([[{ member: 'n2' }, expect.stringContaining('has stayed away')]]);
  });

  test('logs the digest of others that outvote it, closes its clients, and gives its data up', () => {
    const node = leaderAfterCheckpoint((member, [, index]) => [member, index, 1, 2, 'serves']);
    const client = node.connect();
    node.clock.pass(500);
    expect(proposed(node)).toMatchObject([{ basis: 'majority', digest: { low: 1, high: 2 } }]);
    node.commitAll();
    expect(client.closing).toBe(true);
    const late = node.connect();
    late.send('GET a');
    node.clock.pass(200);
    expect(late.take()).toMatch(/^-LOADING this node's data differed at entry \d+/);
    expect(node.outbox).toEqual(expect.arrayContaining([{ type: 'out', isOut: true }, { type: 'unload' }]));
    node.deliver({ type: 'unloaded' });
    node.clock.pass(200);
    expect(node.restores).toMatchObject([{ index: node.machine.appliedIndex }]);
  });

  test('names only itself as outvoted after a tie, and the last checkpoint at which a majority agreed', () => {
    const node = leaderAfterCheckpoint((member, [, ...own]) => [member, ...own]);
    const next = (reportOf: ManualNode['reportOf']): number => {
      const index = node.machine.lastCheckpointIndex;
      node.reportOf = reportOf;
      askForCheckpoint(node);
      node.clock.pass(DIGEST_PATIENCE_MS + 1500);
      node.commitAll();
      return index;
    };
    const agreedIndex = next((member, [, ...own]) => [member, ...own]);
    next(() => '');
    next((member, [, index]) => (member === 2 ? [member, index, 1, 2, 'doubted'] : ''));
    const index = next((member, [, at]) => [member, at, 1, 2, 'serves', member === 2, false]);
    expect(infoSource(node.server).raft).toMatchObject({
      divergedAfter: agreedIndex,
      divergedAt: index,
      diverged: ['n1', 'n2'],
      outvoted: ['n1'],
    });
  });

  test("counts as loading with the others' data, until it has applied what was committed meanwhile", () => {
    const node = leaderAfterCheckpoint((member, [, index]) => [member, index, 1, 2, 'serves']);
    node.clock.pass(500);
    node.reportOf = (member, [, ...own]) => [member, ...own];
    node.commitAll();
    node.clock.pass(200);
    node.deliver({ type: 'unloaded' });
    node.clock.pass(200);
    const sound = leaderAfterCheckpoint((member, [, ...own]) => [member, ...own]);
    sound.clock.pass(500);
    sound.commitAll();
    const index = sound.machine.appliedIndex;
    node.restores[0]!.done(sound.machine);
    node.cell.commit = index + 1;
    node.install(index);
    expect([node.engine.isOut, node.engine.loading]).toEqual([false, true]);
    askForCheckpoint(node);
    node.clock.pass(DIGEST_PATIENCE_MS + 1500);
    node.commitAll();
    expect(node.engine.loading).toBe(false);
  });
});
