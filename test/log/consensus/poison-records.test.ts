import { describe, expect, test } from 'vitest';
import { isReply } from '../../../src/base/refusals/frozen-replies.ts';
import {
  engineBase,
  fatalIndex,
  PoisonRecords,
  ROUNDS_A_TERM,
  RecordStatus,
} from '../../../src/log/consensus/poison-records.ts';
import { Group, type Member } from './poison-group.ts';

const FATAL = { index: 50, record: 1 };
const HOUR_MS = 3_600_000;

/** The first two members end at the record; the others have not come there. */
function ended(count = 3): Group {
  const group = new Group(count);
  for (const member of group.members) member.applies(40);
  for (const member of group.members.slice(0, 2)) member.endsAt(FATAL);
  return group;
}

describe('a record that ended processes', () => {
  test('[all-have-promised] is refused once it ended two members, and the others promised to wait', () => {
    const group = ended();
    group.commits = false;
    group.talk();
    expect(group.refused).toEqual(['50 1']);
    // Until that is committed, nobody applies anything from the entry on.
    expect(group.members.map(({ poison }) => poison.deliverTo)).toEqual([49, 49, 49]);
    expect(group.member(3).marks.promises).toMatchObject([FATAL]);
    group.commit = 101;
    group.talk();
    expect(group.members.map(({ poison }) => poison.deliverTo)).toEqual([Infinity, Infinity, Infinity]);
    expect(group.members.flatMap(({ marks }) => [...marks.promises, marks.ended])).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  });

  test('alone, a node tries it twice', () => {
    const group = new Group(1);
    const [member] = group.members;
    member!.endsAt(FATAL);
    group.talk();
    expect([group.refused, member!.poison.deliverTo]).toEqual([[], Infinity]);
    member!.endsAt(FATAL);
    group.talk();
    expect(group.refused).toEqual(['50 1']);
  });

  test('stays if a member has applied it, and the others try again; a member that it ends once more needs a snapshot', () => {
    const group = ended();
    group.member(3).applies(50, 2);
    group.talk();
    expect(group.refused).toEqual([]);
    expect(group.members.map(({ poison }) => poison.deliverTo)).toEqual([Infinity, Infinity, Infinity]);
    group.member(2).endsAt(FATAL);
    group.talk();
    expect([
      group.refused,
      group.member(2).poison.deliverTo,
      PoisonRecords.needsSnapshot(group.member(2).marks),
    ]).toEqual([[], 49, true]);
  });

  test('a member that it ends while replaying its log tries again', () => {
    const group = new Group(3);
    for (const member of group.members) member.applies(60);
    group.member(2).start();
    group.member(2).endsAt(FATAL);
    expect(group.member(2).poison.deliverTo).toBe(49);
    group.talk();
    expect([group.refused, group.member(2).poison.deliverTo]).toEqual([[], Infinity]);
  });

  test('a member that passed it by a snapshot starts from one again, also after another record has ended it', () => {
    const group = ended();
    const member = group.member(2);
    group.member(3).applies(60);
    group.talk();
    member.endsAt(FATAL);
    expect([fatalIndex(member.marks), fatalIndex(group.member(3).marks)]).toEqual([50, 0]);
    const startsAfter = (base: number, lastIndex: number): number =>
      engineBase(member.marks, { base: { index: base, term: 1, timeMs: 0 }, lastIndex, term: () => 1 }).index;
    expect(startsAfter(0, 100)).toBe(50);
    member.poison.restored(55);
    member.applies(56);
    member.endsAt({ index: 58, record: 0 });
    expect([startsAfter(0, 100), startsAfter(0, 50), startsAfter(53, 100), startsAfter(0, 0)]).toEqual([50, 50, 53, 0]);
    expect(fatalIndex(member.marks)).toBe(50);
  });

  test('a snapshot counts as a way past it only if it contains the entry, and the retry has failed', () => {
    const member = ended().member(2);
    const skippedAfter = (index: number): number => {
      member.poison.restored(index);
      return member.marks.skippedIndex;
    };
    member.marks.retry();
    expect([PoisonRecords.needsSnapshot(member.marks), skippedAfter(50)]).toEqual([false, 0]);
    member.endsAt(FATAL);
    expect([skippedAfter(49), skippedAfter(50)]).toEqual([0, 50]);
  });

  test('a log that begins after it is replayed from its own base, with the time of that base', () => {
    const base = { index: 53, term: 1, timeMs: 1053 };
    expect(engineBase(ended().member(2).marks, { base, lastIndex: 100, term: () => 1 })).toEqual(base);
  });

  test('a second record of a retried entry is tried again too', () => {
    const group = ended();
    group.member(3).applies(60);
    group.talk();
    group.member(2).endsAt({ index: 50, record: 4 });
    group.talk();
    expect(group.member(2).poison.deliverTo).toBe(Infinity);
  });

  test.each([1, 2])('a later one is refused while member %i waits for a snapshot', (id) => {
    const group = new Group(3);
    const stuck = group.member(id);
    const others = group.members.filter((member) => member !== stuck);
    for (const member of others) member.applies(60);
    stuck.endsAt(FATAL);
    group.talk();
    stuck.endsAt(FATAL);
    for (const member of others) member.endsAt({ index: 60, record: 0 });
    group.talk(3000);
    expect([group.refused, stuck.poison.deliverTo]).toEqual([['60 0'], 49]);
  });

  test('a record that ended one member only is left to the others, who have not come there', () => {
    const group = new Group(3);
    group.member(2).endsAt(FATAL);
    group.talk();
    expect([group.refused, group.member(1).poison.deliverTo, group.member(3).poison.deliverTo]).toEqual([
      [],
      Infinity,
      Infinity,
    ]);
  });

  test('two records in one entry are both refused', () => {
    const group = ended();
    group.talk();
    for (const member of group.members.slice(0, 2)) member.endsAt({ index: 50, record: 4 });
    group.talk();
    expect(group.refused).toEqual(['50 1', '50 4']);
  });

  test('a member that has stopped before an earlier record is heard while a later one is decided on', () => {
    const group = ended();
    group.member(3).start();
    group.talk(300);
    group.member(3).endsAt({ index: 45, record: 0 });
    group.member(1).applies(46);
    group.talk();
    expect(group.member(3).poison.deliverTo).toBeGreaterThan(45);
  });

  test('an earlier record of its entry that a client knows of is not refused in its place', () => {
    const group = new Group(3);
    group.member(1).applies(50, 3);
    group.member(1).endsAt({ index: 50, record: 3 });
    group.member(2).endsAt(FATAL);
    group.talk();
    expect(group.refused).toEqual([]);
    expect([group.member(1).poison.deliverTo, group.member(2).poison.deliverTo]).toEqual([49, Infinity]);
  });
});

describe('a member that waits for a snapshot at an earlier record of the entry', () => {
  const LATER = { index: FATAL.index, record: 4 };

  /** The other two members have applied the record at which this one is stuck. */
  function stuckAtFatal(id: number): { group: Group; others: Member[] } {
    const group = new Group(3);
    const others = group.members.filter((member) => member.id !== id);
    for (const member of others) member.applies(LATER.index, LATER.record);
    group.member(id).endsAt(FATAL);
    group.talk();
    group.member(id).endsAt(FATAL);
    expect(PoisonRecords.needsSnapshot(group.member(id).marks)).toBe(true);
    return { group, others };
  }

  test.each([1, 3])('does not hold up the refusal of a later record: member %i', (id) => {
    const { group, others } = stuckAtFatal(id);
    for (const member of others) member.endsAt(LATER);
    group.talk(3000);
    expect(group.refused).toEqual(['50 4']);
  });

  test.each([1, 3])('does not count as a second crash at the later record: member %i', (id) => {
    const { group, others } = stuckAtFatal(id);
    others[0]!.endsAt(LATER);
    others[1]!.start();
    group.talk(3000);
    expect(group.refused).toEqual([]);
    expect(others[1]!.poison.deliverTo).toBe(Infinity);
  });

  test('does not keep the leader at the later record by its doubt alone', () => {
    const { group } = stuckAtFatal(3);
    const { poison } = group.member(1);
    group.member(3).reboots();
    group.member(2).endsAt(LATER);
    group.talk(2000);
    expect(poison.state.at).toEqual(LATER);
    group.member(2).isAway = true;
    group.talk(3000);
    expect(poison.refuseByOperator(LATER)).toMatch(/no member is held/);
  });
});

describe.each([
  { index: FATAL.index, record: 4 },
  { index: FATAL.index + 5, record: 0 },
])('a leader that alone has come to entry $index, record $record', (later) => {
  /** Only the leader has applied the fatal record. These members wait for a snapshot of it; any other one is slow. */
  function aheadOf(stuck: readonly number[]): Group {
    const group = new Group(3);
    group.member(1).applies(later.index, later.record);
    for (let crashes = 0; crashes < 2; crashes++) {
      for (const id of stuck) group.member(id).endsAt(FATAL);
      group.talk();
    }
    return group;
  }

  function crashLeader(group: Group): void {
    group.member(1).endsAt(later);
    group.talk(3000);
  }

  test('refuses it after two crashes if all others wait for a snapshot', () => {
    const group = aheadOf([2, 3]);
    crashLeader(group);
    expect(group.refused).toEqual([]);
    crashLeader(group);
    expect(group.refused).toEqual([`${later.index} ${later.record}`]);
  });

  test('leaves it to a member that can still try it', () => {
    const group = aheadOf([2]);
    crashLeader(group);
    crashLeader(group);
    expect(group.refused).toEqual([]);
  });

  test('leaves it to the operator if a waiting member has rebooted', () => {
    const group = aheadOf([2, 3]);
    group.member(3).reboots();
    crashLeader(group);
    crashLeader(group);
    expect(group.refused).toEqual([]);
    expect(group.member(1).poison.state.reason).toMatch(/may have been told/);
  });
});

test('a step of a move of slots is refused neither by the members nor by an operator', () => {
  const group = ended();
  group.isHandover = true;
  group.talk();
  const { poison } = group.member(1);
  expect(poison.refuseByOperator(FATAL)).toBeUndefined();
  group.talk();
  expect([group.refused, poison.state.reason]).toEqual([[], 'a step of a move of slots is never refused']);
});

describe('a member whose computer has rebooted', () => {
  test.each([50, undefined])('may have answered an entry that its log has lost; read index %s', (readIndex) => {
    const group = ended();
    group.readIndex = readIndex;
    group.member(3).applies(51);
    group.member(3).reboots(49);
    group.talk();
    expect([group.refused, group.member(3).marks.promises]).toEqual([[], []]);
    group.member(3).endsAt(FATAL);
    group.talk();
    expect(group.refused).toEqual([]);
    expect(group.member(1).poison.state.reason).toMatch(/may have been told/);
  });

  const EARLIER = { index: 45, record: 0 };

  /** Member 3 waits for a snapshot of an earlier record, reboots, and then the fatal record ends these members. */
  function behindEarlierRecord(ending: readonly number[]): Group {
    const group = new Group(3);
    for (const member of group.members.slice(0, 2)) member.applies(46);
    group.member(3).endsAt(EARLIER);
    group.talk();
    group.member(3).endsAt(EARLIER);
    group.member(3).reboots(46);
    expect(PoisonRecords.needsSnapshot(group.member(3).marks)).toBe(true);
    for (const id of ending) group.member(id).endsAt(FATAL);
    group.talk(2000);
    return group;
  }

  test('does not keep the leader at a later record by its doubt alone', () => {
    const group = behindEarlierRecord([2]);
    const { poison } = group.member(1);
    expect(poison.state.at).toEqual(FATAL);
    group.member(2).isAway = true;
    group.talk(3000);
    expect(poison.state.at).not.toEqual(FATAL);
    expect(poison.refuseByOperator(FATAL)).toMatch(/no member is held/);
  });

  test('leaves a later record to the operator while it waits for a snapshot', () => {
    const group = behindEarlierRecord([1, 2]);
    const { poison } = group.member(1);
    // The reason is steady, and no promise keeps the others from trying again.
    for (let i = 0; i < 4; i++) {
      group.talk(250);
      expect(poison.state).toEqual({ at: FATAL, reason: 'a client may have been told that it was applied' });
      expect(group.members.flatMap(({ marks }) => marks.promises)).toEqual([]);
    }
    expect(poison.refuseByOperator(FATAL)).toBeUndefined();
    group.talk();
    expect(group.refused).toEqual(['50 1']);
  });

  test('asks until it gets a read index, and takes part in refusing a later entry', () => {
    const group = new Group(3);
    group.readIndex = undefined;
    for (const member of group.members) member.reboots(45);
    group.talk();
    group.readIndex = 49;
    group.talk();
    group.readIndex = 100;
    for (const member of group.members.slice(0, 2)) member.endsAt(FATAL);
    group.talk();
    expect(group.refused).toEqual(['50 1']);
  });
});

describe('[all-have-promised] an operator decides', () => {
  test.each<[string, RegExp, (group: Group) => void]>([
    ['a member can’t be asked', /n3 cannot be asked/, (group) => (group.member(3).isAway = true)],
    [
      'a member is still rejoining',
      /has lost its data/,
      (group) => Object.assign(group.member(3), { isAway: true, isRejoining: true }),
    ],
    ['a connected member is still rejoining', /has lost its data/, (group) => (group.member(3).isRejoining = true)],
    ['a member has left that may have applied it', /has left the cluster/, (group) => (group.lostMemberAt = 60)],
    [
      'a client may know of it',
      /may have been told/,
      (group) => {
        group.member(2).marks.retry();
        group.member(2).applies(51);
        group.member(2).endsAt(FATAL);
        group.member(2).endsAt(FATAL);
        group.member(2).marks.retry();
        group.member(2).endsAt(FATAL);
      },
    ],
    [
      'a member applied it at a later try, and lost power before it forgot the crash',
      /may have been told/,
      (group) => {
        group.member(2).applies(51);
        group.member(2).reboots();
      },
    ],
  ])('if %s', (_what, reason, prepare) => {
    const group = ended();
    prepare(group);
    group.talk();
    const { poison } = group.member(1);
    expect([group.refused, poison.state.at]).toEqual([[], FATAL]);
    expect(poison.state.reason).toMatch(reason);
    expect(poison.refuseByOperator({ index: 50, record: 2 })).toMatch(/no member is held/);
    expect(poison.refuseByOperator(FATAL)).toBeUndefined();
    group.talk();
    expect(group.refused).toEqual(['50 1']);
  });

  test.each<[string, (group: Group) => void]>([
    ['the operator does', (group) => void group.member(1).poison.refuseByOperator({ index: 50, record: 4 })],
    ['the hour has passed', (group) => group.clock.pass(HOUR_MS)],
  ])('after three refusals in an hour, until %s', (_what, end) => {
    const group = ended();
    group.clock.pass(HOUR_MS);
    for (const record of [1, 2, 3, 4]) {
      for (const member of group.members.slice(0, 2)) member.endsAt({ index: 50, record });
      group.talk();
    }
    expect(group.refused).toEqual(['50 1', '50 2', '50 3']);
    expect(group.member(1).poison.state.reason).toMatch(/within an hour/);
    expect(isReply(group.member(1).poison.state.reason, ['too-many-refusals'])).toBe(true);
    end(group);
    group.talk();
    expect(group.refused).toHaveLength(4);
  });
});

describe('[promise-on-disk] a promise', () => {
  test('outlives its process, and another record that ends that', () => {
    const group = ended();
    group.commits = false;
    group.talk();
    group.member(2).endsAt({ index: 45, record: 0 });
    expect(group.member(2).marks.promises).toMatchObject([FATAL]);
    group.member(2).marks.forgetEnded();
    for (const member of group.members) member.start();
    expect(group.members.slice(1).map(({ poison }) => poison.deliverTo)).toEqual([49, 49]);
  });

  test('does not hide from a repeated question that a client may know of the record', () => {
    const group = new Group(3);
    const member = group.member(2);
    member.applies(50, 3);
    member.endsAt({ index: 50, record: 3 });
    member.reboots();
    const question = { what: 'ask', ...FATAL, promises: true, round: ROUNDS_A_TERM } as const;
    for (let i = 0; i < 2; i++) member.poison.receive(1, question);
    const answer = { message: { status: RecordStatus.endedLater } };
    expect(group.sent).toMatchObject([answer, answer]);
  });

  test('ends neither by an earlier leader’s word, nor by an earlier question’s', () => {
    const group = ended();
    group.commits = false;
    group.talk();
    const [{ round } = { round: 0 }] = group.member(3).marks.promises;
    const goesOn = (): boolean => group.member(3).marks.promises.length === 0;
    const word = { what: 'goOn', ...FATAL, retries: false } as const;
    group.member(3).poison.receive(1, { ...word, round: round - 1 });
    expect(goesOn()).toBe(false);
    group.term = 2;
    group.leader = 2;
    for (const from of [1, 2]) group.member(3).poison.receive(from, { ...word, round });
    expect(goesOn()).toBe(false);
  });

  test('an answer to an earlier question counts for nothing', () => {
    const group = ended();
    group.member(3).isAway = true;
    group.talk();
    group.member(3).isAway = false;
    group.member(1).poison.receive(3, { what: 'status', ...FATAL, status: 4, round: 1 });
    group.clock.pass(300);
    group.member(1).poison.tick();
    expect(group.refused).toEqual([]);
  });
});

test('[refusal-settled] a refusal that the log loses again refuses nothing', () => {
  const group = ended();
  group.commits = false;
  group.talk();
  const { refusals, poison } = group.member(3);
  const [entry] = group.log;
  void refusals.appended([{ ...entry!, kind: 1 }], 0);
  group.commit = 200;
  expect([refusals.all, refusals.has(50)]).toEqual([[], false]);
  // Its promise still holds, until the next leader decides.
  expect(poison.deliverTo).toBe(49);
});

describe('[witness-not-asked] beside a witness', () => {
  test('the members with data refuse a record, even while that member is away', () => {
    const group = new Group(3, [3]);
    group.member(3).isAway = true;
    for (const member of group.members.slice(0, 2)) member.endsAt(FATAL);
    group.talk();
    expect(group.refused).toEqual(['50 1']);
  });

  test('the witness does not stand in for a member with data that is down', () => {
    const group = new Group(3, [3]);
    group.member(2).isAway = true;
    group.member(1).endsAt(FATAL);
    group.talk();
    expect([group.refused, group.member(1).poison.state.reason]).toEqual([[], 'n2 cannot be asked']);
  });

  test('the only member with data tries a record twice', () => {
    const group = new Group(2, [2]);
    group.member(1).endsAt(FATAL);
    group.talk();
    expect(group.refused).toEqual([]);
    group.member(1).endsAt(FATAL);
    group.talk();
    expect(group.refused).toEqual(['50 1']);
  });
});

describe('a node that nobody can help', () => {
  const POLL_MS = 500;

  /** Two members with data, of which the second is away, and a witness. The first was killed at the record. */
  function alone(): { readonly group: Group; readonly member: Member } {
    const group = new Group(3, [3]);
    group.member(2).isAway = true;
    const member = group.member(1);
    kill(member);
    return { group, member };
  }

  /** Ends the process at the record, and lets the next one replay its log up to that entry. */
  function kill(member: Member): void {
    member.endsAt(FATAL);
    member.applies(FATAL.index);
  }

  const tries = ({ poison }: Member): boolean => poison.deliverTo >= FATAL.index;

  test('tries again, with pauses that double up to five minutes, and keeps its time limit', () => {
    const { group, member } = alone();
    for (const seconds of [5, 10, 20, 40, 80, 160, 300, 300]) {
      group.talk(seconds * 1000 - POLL_MS);
      expect([tries(member), member.poison.state.reason]).toEqual([false, 'n2 cannot be asked']);
      group.talk(2 * POLL_MS);
      expect([tries(member), member.marks.retriedIndex]).toEqual([true, 0]);
      kill(member);
    }
    expect(group.refused).toEqual([]);
  });

  test('forgets the record once it is past it', () => {
    const { group, member } = alone();
    group.talk(6000);
    member.applies(FATAL.index + 1);
    group.talk();
    expect([member.marks.ended, member.poison.state.at, member.poison.deliverTo]).toEqual([
      undefined,
      undefined,
      Infinity,
    ]);
  });

  test('begins its pause only when it has a leader, and has replayed its log', () => {
    const { group, member } = alone();
    member.start();
    group.talk(60_000);
    member.applies(FATAL.index);
    group.leader = 0;
    group.talk(60_000);
    group.leader = 1;
    group.talk(5000 - POLL_MS);
    expect(tries(member)).toBe(false);
    group.talk(2 * POLL_MS);
    expect(tries(member)).toBe(true);
  });

  test('does not try in the moment after the operator has decided', () => {
    const group = new Group(3);
    group.member(3).isAway = true;
    const member = group.member(1);
    kill(member);
    group.talk(5000 - POLL_MS / 2);
    expect(member.poison.refuseByOperator(FATAL)).toBeUndefined();
    group.talk();
    expect(group.refused).toEqual(['50 1']);
  });

  test('can be overruled by the operator between two tries', () => {
    const { group, member } = alone();
    group.talk(6000);
    kill(member);
    group.talk();
    expect(member.poison.refuseByOperator(FATAL)).toBeUndefined();
    group.talk();
    expect(group.refused).toEqual(['50 1']);
  });

  test('[retry-unbound] has nothing refused while it tries', () => {
    const group = new Group(3);
    group.member(3).isAway = true;
    for (const member of group.members) member.endsAt(FATAL);
    group.member(2).applies(FATAL.index);
    group.talk(6000);
    expect(group.members.map(tries)).toEqual([false, true, false]);
    group.member(3).isAway = false;
    group.talk(3000);
    expect(group.refused).toEqual([]);
    kill(group.member(2));
    group.talk();
    expect(group.refused).toEqual(['50 1']);
  });

  test('[retry-unbound] does not try while it has promised to wait', () => {
    const group = new Group(3);
    const member = group.member(2);
    for (const each of group.members.slice(0, 2)) kill(each);
    while (member.marks.promises.length === 0) group.talk(50);
    // The leader is cut off from it, and may have refused the record.
    member.runsAlone(600_000);
    expect(tries(member)).toBe(false);
    expect(group.sent.at(-1)).toMatchObject({ from: 2, message: { status: RecordStatus.ended } });
  });

  test.each([1, 2])('is released from its promise by the leader of term %i if the refusal fails', (term) => {
    const group = new Group(3);
    const killed = group.members.slice(0, 2);
    for (const member of killed) kill(member);
    while (group.member(2).marks.promises.length === 0) group.talk(50);
    group.member(3).isAway = true;
    group.term = term;
    group.talk(7000);
    expect([group.refused, killed.map(tries)]).toEqual([[], [true, true]]);
  });

  test('tries a step of a move of slots, which is never refused', () => {
    const group = new Group(3);
    group.isHandover = true;
    for (const member of group.members) kill(member);
    group.talk(7000);
    expect([group.refused, group.members.map(tries)]).toEqual([[], [true, true, true]]);
  });

  test.each([
    ['beside a witness', 3],
    ['on its own', 1],
  ])('never waits for a snapshot of a record that only it has applied: %s', (_how, count) => {
    const group = new Group(count, [3]);
    for (const other of group.members.slice(1)) other.isAway = true;
    const member = group.member(1);
    member.applies(60);
    for (let kills = 0; kills < 4; kills++) {
      member.start();
      kill(member);
      group.talk(41_000);
      expect([tries(member), PoisonRecords.needsSnapshot(member.marks)]).toEqual([true, false]);
    }
  });
});
