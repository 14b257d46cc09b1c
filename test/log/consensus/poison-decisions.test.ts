// The leader's side of a decision on a poison record, with answers that are missing, late or unfavourable. n1 leads.
import { beforeEach, describe, expect, test } from 'vitest';
import type { LogPlace } from '../../../src/base/log-place.ts';
import { RecordStatus, ROUNDS_A_TERM } from '../../../src/log/consensus/poison-records.ts';
import { encodeRefusal } from '../../../src/log/consensus/poison-refusals.ts';
import { Group, POLL_MS, type Member } from './poison-group.ts';

const EARLIER = { index: 45, record: 0 };
const FATAL = { index: 50, record: 1 };

let group: Group;
let leader: Member;
beforeEach(() => {
  group = new Group(3);
  leader = group.member(1);
});

const crash = (place: LogPlace, ...ids: number[]): void => ids.forEach((id) => group.member(id).endsAt(place));

function lastQuestion() {
  const message = group.sent.findLast((sent) => sent.message.what === 'ask')?.message;
  return message?.what === 'ask' ? message : expect.fail('the leader has asked nothing');
}

type Status = keyof typeof RecordStatus;

function answer(from: number, status: Status, fields: { round?: number; record?: number } = {}): void {
  const { index, record, round } = lastQuestion();
  leader.poison.receive(from, { what: 'status', index, record, round, status: RecordStatus[status], ...fields });
}

/** Has n2 and n3 answer the leader's last question, and the leader look at the answers. undefined: no answer. */
function answers(second: Status | undefined, third: Status | undefined, round = lastQuestion().round): void {
  if (second !== undefined) answer(2, second, { round });
  if (third !== undefined) answer(3, third, { round });
  leader.runsAlone(POLL_MS);
}

/** Crashes the leader, has n2 report the same, and returns the round in which the leader then asks for promises. */
function askForPromises(): number {
  leader.endsAt(FATAL);
  leader.runsAlone(POLL_MS);
  answers('ended', 'coming');
  expect(lastQuestion()).toMatchObject({ ...FATAL, promises: true });
  return lastQuestion().round;
}

/** Leaves a member with a promise of term 1, whose leader has not decided. */
function leavePromise(id: number, place: LogPlace): void {
  group.member(id).poison.receive(1, { what: 'ask', ...place, promises: true, round: ROUNDS_A_TERM });
  group.sent.length = 0;
  group.term = 2;
}

describe('[all-have-promised] a record that has ended the leader and n2', () => {
  test('is refused once both others have promised, and the leader has promised too', () => {
    group.commits = false;
    askForPromises();
    answers('ended', 'waits');
    expect([group.refused, leader.marks.promises]).toMatchObject([['50 1'], [FATAL]]);
  });

  test.each([undefined, 'coming', 'applying', 'applied', 'endedLater'] as const)(
    'is not refused if the answer of n3 is %s',
    (status) => {
      askForPromises();
      answers('ended', status);
      expect(group.refused).toEqual([]);
    },
  );

  test('is not refused by answers to a question that asked for no promise', () => {
    leader.endsAt(FATAL);
    leader.runsAlone(POLL_MS);
    const { round } = lastQuestion();
    for (let i = 0; i < 2; i++) answers('ended', 'ended', round);
    expect(group.refused).toEqual([]);
  });

  test('is not refused if n2 no longer reports its crash; the promises then end', () => {
    askForPromises();
    answers('waits', 'waits');
    expect([group.refused, leader.marks.promises]).toEqual([[], []]);
  });

  test.each(['ended', 'waits'] as const)('is not refused by late answers (%s) of a round that has ended', (status) => {
    const round = askForPromises();
    group.member(3).isAway = true;
    leader.runsAlone(POLL_MS);
    expect(group.sent.at(-1)?.message).toMatchObject({ what: 'goOn', round });
    group.member(3).isAway = false;
    for (let i = 0; i < 3; i++) answers('ended', status, round);
    expect(group.refused).toEqual([]);
  });

  test('is not refused by answers that the leader got in an earlier term', () => {
    const round = askForPromises();
    group.term = 3;
    answers('ended', 'waits', round);
    expect(group.refused).toEqual([]);
    // The members ignore a question whose round is of another term.
    expect(lastQuestion().round).toBeGreaterThanOrEqual(3 * ROUNDS_A_TERM);
  });

  test('is refused although an older answer arrives after the promise', () => {
    const round = askForPromises();
    answer(3, 'waits');
    answer(3, 'coming', { round: round - 1 });
    answers('ended', undefined);
    expect(group.refused).toEqual(['50 1']);
  });

  test('is not refused if n2 has crashed at an earlier record of the entry, and has yet to hear of its refusal', () => {
    group.propose(encodeRefusal({ ...FATAL, record: 0 }, 0));
    askForPromises();
    answer(2, 'ended', { record: 0 });
    answers(undefined, 'waits');
    expect(group.refused).toEqual(['50 0']);
  });

  test('is refused although a member has left before its entry', () => {
    group.lostMemberAt = FATAL.index - 1;
    crash(FATAL, 1, 2);
    group.talk();
    expect(group.refused).toEqual(['50 1']);
  });
});

describe('[all-have-promised] the operator', () => {
  /** The leader alone has crashed, n2 is away, and the operator has the record refused. */
  function overrule(): void {
    group.member(2).isAway = true;
    leader.endsAt(FATAL);
    leader.runsAlone(POLL_MS);
    expect(leader.poison.refuseByOperator(FATAL)).toBeUndefined();
    leader.runsAlone(POLL_MS);
  }

  test.each([
    [undefined, []],
    ['coming', []],
    ['applying', []],
    ['applied', []],
    ['waits', ['50 1']],
  ] as const)('still needs the promise of a member that can be asked: %s', (status, refused) => {
    overrule();
    answers(undefined, status);
    expect(group.refused).toEqual(refused);
  });

  test('decides on one record only', () => {
    overrule();
    answers(undefined, 'waits');
    crash({ ...FATAL, record: 2 }, 3);
    group.talk(2000);
    expect([group.refused, leader.poison.state.reason]).toEqual([['50 1'], 'n2 cannot be asked']);
  });

  test('can refuse a record that has ended only a follower whose computer has rebooted since', () => {
    crash(FATAL, 2);
    group.member(2).reboots();
    group.talk();
    expect(group.member(2).poison.refuseByOperator(FATAL)).toMatch(/not the leader/);
    expect(leader.poison.refuseByOperator(FATAL)).toBeUndefined();
    group.talk(2000);
    expect(group.refused).toEqual(['50 1']);
  });
});

describe('[decides-after-commit] a new leader', () => {
  test('refuses nothing before an entry of its term is committed', () => {
    group.committedInTerm = false;
    crash(FATAL, 1, 2);
    group.talk();
    expect(group.refused).toEqual([]);
    group.committedInTerm = true;
    group.talk();
    expect(group.refused).toEqual(['50 1']);
  });

  test('ends no promise before an entry of its term is committed', () => {
    leavePromise(3, FATAL);
    group.committedInTerm = false;
    group.talk();
    expect(group.member(3).poison.deliverTo).toBe(49);
    group.committedInTerm = true;
    group.talk();
    expect(group.member(3).poison.deliverTo).toBe(Infinity);
  });

  test('has all wait, and ends no promise, while a refusal in its log is not settled', () => {
    group.commits = false;
    group.propose(encodeRefusal(FATAL, 0));
    group.member(2).isAway = true;
    group.talk();
    expect(group.member(3).marks.promises).toMatchObject([FATAL]);
    expect(leader.poison.state).toEqual({ at: FATAL, reason: 'the log has to commit an entry first' });
  });
});

describe('no member stays stopped for good', () => {
  test('a promise that an earlier leader has left ends, although a later record is undecided', () => {
    leavePromise(3, EARLIER);
    crash(FATAL, 2);
    group.talk();
    expect(group.member(3).poison.deliverTo).toBe(Infinity);
  });

  test('a promise that an earlier leader has left ends, although a member cannot be asked', () => {
    leavePromise(3, FATAL);
    group.member(2).isAway = true;
    group.talk(4000);
    expect([group.member(3).poison.deliverTo, leader.poison.state.at]).toEqual([Infinity, undefined]);
  });

  test('a promise for one record of an entry does not get that one refused in place of the fatal one', () => {
    leavePromise(3, { ...FATAL, record: 0 });
    crash(FATAL, 1, 2);
    group.talk(2000);
    expect(group.refused).toEqual(['50 1']);
  });

  test('a member that has yet to hear of a refusal does not hold up the next one', () => {
    group.propose(encodeRefusal(EARLIER, 0));
    leader.poison.receive(3, { what: 'status', ...EARLIER, status: RecordStatus.ended, round: 0 });
    crash(FATAL, 1, 2);
    group.talk();
    expect(group.refused).toEqual(['45 0', '50 1']);
  });

  describe('a member that has missed the decision to apply a record', () => {
    beforeEach(() => {
      leader.applies(46);
      crash(EARLIER, 3);
      group.loses = ({ message }) => message.what === 'goOn';
      group.talk();
      expect(group.member(3).poison.deliverTo).toBe(44);
    });

    test.each([
      ['nothing else is undecided', [], 1],
      ['a later record is undecided', [2], 1],
      ['a later record is undecided, and the leader was elected again', [2], 3],
    ])('hears it again while %s', (_what, crashing, term) => {
      crash(FATAL, ...crashing);
      group.talk();
      group.term = term;
      group.loses = () => false;
      group.talk();
      expect(group.member(3).poison.deliverTo).toBe(Infinity);
    });
  });
});
