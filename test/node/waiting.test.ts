// A member's account of why it waits or does not vote: the words, when they are logged, and when it has caught up.
import { describe, expect, test } from 'vitest';
import type { MemberState } from '../../src/base/interfaces/link.ts';
import { CatchUp, LAG_MS_MAX } from '../../src/node/catch-up.ts';
import { logWaiting } from '../../src/node/waiting-log.ts';
import { whyNoMajority, whyNoVote } from '../../src/server/info/waiting.ts';
import { StepClock } from '../engine/step-clock.ts';
import { silentLogger } from '../snapshots/log-model.ts';

const membersOf = (...states: Array<Partial<MemberState>>): MemberState[] =>
  states.map((state, i) => ({
    id: i + 1,
    name: `n${i + 1}`,
    host: 'h',
    peerPort: 1,
    clientPort: 2,
    role: 'voter',
    incarnation: '',
    match: -1,
    rejoining: false,
    connected: true,
    ready: true,
    hasData: true,
    silentMs: 0,
    ...state,
  }));
const away = { connected: false };
const rejoining = { rejoining: true };

describe('the reason', () => {
  test('counts only voters that are connected and not rejoining', () => {
    expect(whyNoMajority(membersOf({}, {}, away))).toBeUndefined();
    expect(whyNoMajority(membersOf({}, { ...away, role: 'learner' }))).toBeUndefined();
    expect(whyNoMajority(membersOf({}, away, rejoining, { role: 'learner' }))).toMatch(
      /^no majority: 1 of 3 voters can vote, and 2 must\. Missing: n2 \(not connected\), n3 \(rejoining\)\. Start/,
    );
  });

  test('sends the operator to a restore if the intact members can never be a majority', () => {
    expect(whyNoMajority(membersOf(rejoining, rejoining, away, { hasData: false }))).toMatch(
      /must come from restore-from-survivor or holdfast restore --from-node with the directory of n3, or from a backup$/,
    );
  });

  test("keeps a peer's words from breaking a reply or a field of INFO", () => {
    const text = whyNoMajority(membersOf({}, { ...away, absence: 'a=b\r\n+OK' }));
    expect(text).toContain('n2 (a b  +OK)');
  });

  test('says why a member does not vote', () => {
    expect(
      membersOf({}, rejoining, { role: 'learner' }, { role: 'leaving' }, { isVoteBlocked: true }).map(whyNoVote),
    ).toEqual([
      undefined,
      expect.stringContaining('rejoining'),
      expect.stringContaining('learner'),
      expect.stringContaining('removed'),
      expect.stringContaining('restarted'),
    ]);
  });
});

test('the log has a lasting reason once, then seldom, and its end', () => {
  const clock = new StepClock();
  const lines: string[] = [];
  const note = (fields: object): void => void lines.push('reason' in fields ? String(fields.reason) : 'over');
  let reason: string | undefined = 'short';
  logWaiting(clock, { ...silentLogger, warn: note, info: note }, () => reason);
  const during = (seconds: number, now: string | undefined): string[] => {
    reason = now;
    clock.pass(seconds * 1000);
    return lines.splice(0);
  };
  expect([...during(3, 'short'), ...during(10, undefined)]).toEqual([]);
  expect(during(10, 'a')).toEqual(['a']);
  expect(during(10, 'b')).toEqual([]);
  expect(during(500, 'b')).toEqual(['b']);
  expect(during(500, 'b')).toEqual(['b']);
  expect(during(10, undefined)).toEqual(['over']);
});

test('a member has caught up while it has what the leader had committed a moment ago', () => {
  const clock = new StepClock();
  let committed = -1;
  let reached = 10;
  const catchUp = new CatchUp({ clock, electionMs: 500, ask: () => ({ index: committed }), reached: () => reached });
  expect(catchUp.whyBehind).toMatch(/not confirmed/);
  committed = 20;
  clock.pass(1000);
  expect(catchUp.whyBehind).toBe('this member is catching up: it has 10 of 20 entries');
  reached = 20;
  committed = 30;
  clock.pass(LAG_MS_MAX / 2);
  expect(catchUp.whyBehind).toBeUndefined();
  clock.pass(LAG_MS_MAX);
  expect(catchUp.whyBehind).toMatch(/20 of 30/);
});

test('with a long election timeout, a slow answer of the leader counts', () => {
  const clock = new StepClock();
  const first = { index: -1 };
  const questions = [first];
  const ask = (): { index: number } => questions.pop() ?? { index: -1 };
  const catchUp = new CatchUp({ clock, electionMs: 10_000, ask, reached: () => 10 });
  clock.pass(2 * LAG_MS_MAX);
  first.index = 10;
  expect(catchUp.whyBehind).toBeUndefined();
});
