// A follower's side of a decision on a poison record: its answers, its promises and its own tries. The test plays the
// leader, n1.
import { beforeEach, describe, expect, test } from 'vitest';
import type { LogPlace } from '../../../src/base/log-place.ts';
import { RecordStatus, ROUNDS_A_TERM } from '../../../src/log/consensus/poison-records.ts';
import { encodeRefusal } from '../../../src/log/consensus/poison-refusals.ts';
import { Group, POLL_MS, type Member } from './poison-group.ts';

const EARLIER = { index: 45, record: 0 };
const FATAL = { index: 50, record: 1 };
const LATER = { index: 55, record: 0 };
const ROUND = ROUNDS_A_TERM + 5;
/** Longer than the pauses before the first tries. */
const PAUSES_MS = 12_000;

let group: Group;
let member: Member;
beforeEach(() => {
  group = new Group(3);
  member = group.member(2);
  member.applies(40);
});

/** Returns the name of the status with which the member answers. */
function ask(place: LogPlace, promises: boolean, round = ROUND): string | undefined {
  member.poison.receive(1, { what: 'ask', ...place, promises, round });
  const answer = group.sent.pop()?.message;
  return Object.entries(RecordStatus).find(([, status]) => answer?.what === 'status' && answer.status === status)?.[0];
}

const goOn = (place: LogPlace, round = ROUND, from = 1): void =>
  member.poison.receive(from, { what: 'goOn', ...place, retries: false, round });

/** Leaves the member waiting for a snapshot: the record ends it again after a retry. */
function getStuckAt(place: LogPlace): void {
  member.endsAt(place);
  member.marks.retry();
  member.endsAt(place);
}

function proposeRefusal(place: LogPlace): void {
  group.commits = false;
  group.propose(encodeRefusal(place, 0));
}

describe('[all-have-promised] a member that is asked to wait', () => {
  test.each<[string, string, () => void]>([
    ['applied', 'it has applied the record', () => member.applies(50, 2)],
    [
      'applied',
      'an earlier process has applied the record',
      () => {
        member.applies(60);
        member.start();
      },
    ],
    [
      'applied',
      'the record has ended it only in a replay',
      () => {
        member.applies(60);
        member.start();
        member.endsAt(FATAL);
      },
    ],
    [
      'applied',
      'it has applied the record, and is stuck at a later one',
      () => {
        member.applies(LATER.index);
        getStuckAt(LATER);
      },
    ],
    ['applying', 'its engine has the entry', () => (member.delivered = FATAL.index)],
    ['coming', 'a reboot has lost its marks', () => member.reboots()],
    [
      'coming',
      'it may have answered the record before a reboot, and a later one has ended it since',
      () => {
        member.reboots();
        member.marks.noteReadIndex(FATAL.index);
        member.endsAt(LATER);
      },
    ],
    [
      'coming',
      'its file has no room for another promise',
      () => [61, 62, 63, 64].forEach((index) => ask({ index, record: 0 }, true)),
    ],
    ['refused', 'the record is refused already', () => void group.propose(encodeRefusal(FATAL, 0))],
  ])('answers "%s", and promises nothing, if %s', (status, _if, prepare) => {
    prepare();
    expect(ask(FATAL, true)).toBe(status);
    expect(member.marks.promises.map(({ index }) => index)).not.toContain(FATAL.index);
  });

  test('promises if its engine has only the entries before', () => {
    member.delivered = FATAL.index - 1;
    expect(ask(FATAL, true)).toBe('waits');
  });
});

test('a question that asks for no promise binds nobody, and is answered "waits" only for a promised entry', () => {
  expect([ask(FATAL, false), member.poison.deliverTo]).toEqual(['coming', Infinity]);
  ask(FATAL, true);
  expect([ask(FATAL, false), ask(EARLIER, false)]).toEqual(['waits', 'coming']);
  member.endsAt(EARLIER);
  expect([ask(EARLIER, false), member.marks.promises]).toEqual(['ended', [{ ...FATAL, round: ROUND }]]);
});

describe('[stopped-delivers-nothing] a member stops before the entry', () => {
  test('in the moment of its promise', () => {
    expect(member.poison.isStopped).toBe(false);
    ask(FATAL, true);
    expect([member.poison.isStopped, member.poison.deliverTo]).toEqual([true, 49]);
  });

  test('from the start of the process after its crash, and shows the place in its status', () => {
    member.endsAt(FATAL);
    expect(member.poison.deliverTo).toBe(49);
    member.runsAlone(POLL_MS);
    expect(member.poison.state.at).toMatchObject(FATAL);
  });

  test('with the lowest index among its promises and crashes', () => {
    member.endsAt(FATAL);
    ask(LATER, true);
    expect(member.poison.deliverTo).toBe(49);
    ask(EARLIER, true);
    expect(member.poison.deliverTo).toBe(44);
  });

  test('after one more crash at a retried record, even if no other member is left', () => {
    member = new Group(1).member(1);
    getStuckAt(FATAL);
    expect(member.poison.deliverTo).toBe(49);
  });

  test('[refusal-settled] named by a refusal in its log, without any promise, until the refusal is committed', () => {
    proposeRefusal(FATAL);
    expect(member.poison.deliverTo).toBe(49);
    member.runsAlone(POLL_MS);
    group.commit++;
    member.runsAlone(POLL_MS);
    expect([member.poison.deliverTo, member.releases]).toEqual([Infinity, 1]);
  });
});

describe('[promise-on-disk] a promise', () => {
  beforeEach(() => void ask(FATAL, true));

  test('survives a power loss right after the answer', () => {
    member.reboots();
    expect(member.poison.deliverTo).toBe(49);
  });

  test.each([ROUND, ROUND + 1])('ends at once with the decision of round %i', (round) => {
    goOn(FATAL, round);
    expect([member.poison.deliverTo, member.releases]).toEqual([Infinity, 1]);
  });

  test.each<[string, () => void]>([
    ['a decision on another entry', () => [EARLIER, LATER].forEach((place) => goOn(place))],
    ['a decision from a member that does not lead', () => goOn(FATAL, ROUND, 3)],
    [
      'a late decision, once it was renewed in a later round',
      () => {
        ask(FATAL, true, ROUND + 1);
        goOn(FATAL);
      },
    ],
    ['the refusal of another record', () => void group.propose(encodeRefusal({ ...FATAL, record: 0 }, 0))],
    ['a refusal that is not committed', () => proposeRefusal(FATAL)],
    ['a change of the leader', () => void Object.assign(group, { term: 2, leader: 3 })],
  ])('does not end with %s', (_what, happen) => {
    happen();
    member.runsAlone(PAUSES_MS);
    expect([member.poison.deliverTo, member.marks.promises]).toMatchObject([49, [FATAL]]);
  });

  test('ends once a snapshot has taken the member past the record', () => {
    member.applies(60);
    member.runsAlone(2 * POLL_MS);
    expect([member.poison.deliverTo, member.poison.state.at]).toEqual([Infinity, undefined]);
  });
});

describe('[retry-unbound] a member that gets no decision on the record that ended it', () => {
  /** Returns the member's status after it has replayed its log, and has had time to try. */
  function afterPauses(): string | undefined {
    member.applies(FATAL.index);
    member.runsAlone(PAUSES_MS);
    return ask(FATAL, false);
  }

  beforeEach(() => member.endsAt(FATAL));

  test.each<[string, () => void]>([
    ['the entry is the last committed one', () => (group.commit = FATAL.index)],
    ['it has promised to wait before a later entry', () => void ask(LATER, true)],
  ])('tries it and says so, also if %s', (_if, prepare) => {
    prepare();
    expect(afterPauses()).toBe('applying');
  });

  test.each<[string, () => void]>([
    ['it has promised to wait', () => void ask(FATAL, true)],
    [
      'one of two promises binds it',
      () => {
        ask(LATER, true);
        ask(FATAL, true);
      },
    ],
    ['a refusal in its log is not settled', () => proposeRefusal(LATER)],
    ['it does not know that the entry is committed', () => (group.commit = FATAL.index - 1)],
    ['it needs a snapshot', () => getStuckAt(FATAL)],
  ])('does not try while %s', (_if, prepare) => {
    prepare();
    expect([afterPauses(), member.poison.deliverTo]).toEqual(['ended', 49]);
  });

  test('begins its pause anew when its promise ends', () => {
    member.applies(FATAL.index);
    member.runsAlone(POLL_MS);
    ask(FATAL, true);
    member.runsAlone(PAUSES_MS);
    goOn(FATAL);
    member.runsAlone(4 * POLL_MS);
    expect(member.poison.deliverTo).toBe(49);
  });
});
