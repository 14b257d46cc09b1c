// Two correct sliding-window rate limiters on a sorted set of admitted operations (score: time), and a model that
// checks them by the admitted operations' own times.
//
// A client reads its clock before its transaction gets its place in the log, possibly seconds before during a failover.
// So the usual recipe (remove entries older than now − window, count, add) admits too many: a later operation can
// overtake an earlier one and remove the entries of its window. The correct recipes are:
// - `guarded`: WATCH, then read. The time is never below the newest in the set, and EXEC fails on any change in
//   between. So times rise in log order, and a removed entry is in no later window.
// - `lenient`: entries are removed only when older than the window plus a slack that exceeds any delay. The count is
//   ZCOUNT from now − window on. A client over the limit removes its own entry (`ZREM`, retried until it succeeds).
import type { Arg } from './clients.ts';
import type { Driver } from './drivers.ts';

export interface Window {
  readonly key: string;
  readonly limit: number;
  readonly windowMs: number;
}

/** over: denied, and its entry must still be removed. */
export type Verdict = 'admitted' | 'denied' | 'over' | 'conflict';

export interface Decision {
  readonly verdict: Verdict;
  readonly atMs: number;
}

/** Called just before the transaction is sent. Until then a lost connection changes nothing. */
export type Sending = (atMs: number) => void;

export async function guarded(
  driver: Driver,
  { key, limit, windowMs }: Window,
  id: string,
  sending: Sending,
): Promise<Decision> {
  await driver.watch(key);
  const [newest] = await driver.zRange(key, -1, -1);
  const atMs = Math.max(Date.now(), newest?.[1] ?? 0);
  if ((await driver.zCount(key, String(atMs - windowMs), '+inf')) >= limit) {
    await driver.unwatch();
    return { verdict: 'denied', atMs };
  }
  sending(atMs);
  const replies = await driver.multi([
    ['ZREMRANGEBYSCORE', key, '-inf', `(${atMs - windowMs}`],
    ['ZCARD', key],
    ['ZADD', key, atMs, id],
    ['PEXPIRE', key, 2 * windowMs],
  ]);
  if (replies === null) return { verdict: 'conflict', atMs };
  const [, card, added, expires] = replies.map(Number);
  if (card === undefined || card >= limit || added !== 1 || expires !== 1)
    throw new Error(`${key}: WATCH let ${JSON.stringify(replies)} through`);
  return { verdict: 'admitted', atMs };
}

/** Longer than any run of the test, which takes a missing entry for a lost write. */
const SLACK_MS = 3_600_000;

export async function lenient(
  driver: Driver,
  { key, limit, windowMs }: Window,
  id: string,
  sending: Sending,
): Promise<Decision> {
  const atMs = Date.now();
  sending(atMs);
  const commands: readonly (readonly Arg[])[] = [
    ['ZREMRANGEBYSCORE', key, '-inf', `(${atMs - windowMs - SLACK_MS}`],
    ['ZCOUNT', key, atMs - windowMs, '+inf'],
    ['ZADD', key, atMs, id],
    ['PEXPIRE', key, windowMs + SLACK_MS],
  ];
  const replies = await driver.multi(commands);
  const [, count, added] = (replies ?? []).map(Number);
  if (count === undefined || added !== 1) throw new Error(`${key}: ${id} was answered ${JSON.stringify(replies)}`);
  return { verdict: count < limit ? 'admitted' : 'over', atMs };
}

/** Returns the highest count in any window, both ends included. */
export function mostInWindow(timesMs: readonly number[], windowMs: number): number {
  const sorted = [...timesMs].sort((a, b) => a - b);
  let most = 0;
  let from = 0;
  for (const [i, time] of sorted.entries()) {
    while (time - (sorted[from] ?? time) > windowMs) from++;
    most = Math.max(most, i - from + 1);
  }
  return most;
}
