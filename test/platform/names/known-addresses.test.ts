// When a name's last good addresses stand in for the resolver's answer.
import { beforeEach, expect, test } from 'vitest';
import { KnownAddresses, PATIENCE_MS } from '../../../src/platform/names/known-addresses.ts';
import { NAMES_MAX, type Answer } from '../../../src/platform/names/query.ts';
import { StepClock } from '../../engine/step-clock.ts';
import { found, GONE, HeldResolver, NO_ANSWER, query } from './held-resolver.ts';

const A = query('a');
const [OLD, NEW] = [found('127.0.0.1'), found('127.0.0.2')];

let resolver: HeldResolver;
let clock: StepClock;
let known: KnownAddresses;
beforeEach(() => {
  resolver = new HeldResolver();
  clock = new StepClock();
  known = new KnownAddresses(resolver.resolve, clock);
});

/** Returns what a dial gets if the resolver gives this answer after so long. */
async function dial(answer: Answer, afterMs = 0): Promise<Answer> {
  const result = known.currentOrLast(A);
  clock.pass(afterMs);
  await resolver.end('a', answer);
  return result;
}

test('the next dial gets a changed address if the resolver answers in time', async () => {
  await dial(OLD);
  expect(await dial(NEW, PATIENCE_MS - 1)).toEqual(NEW);
  expect(clock.timers).toEqual([]);
});

test('dials get the last good address while one look-up is late, and later dials get its answer', async () => {
  await dial(OLD);
  const first = known.currentOrLast(A);
  clock.pass(PATIENCE_MS);
  expect([await first, await known.currentOrLast(A)]).toEqual([OLD, OLD]);
  expect(await resolver.running()).toEqual(['a']);
  await resolver.end('a', NEW);
  expect(await dial(NO_ANSWER, PATIENCE_MS)).toEqual(NEW);
});

test('a name that always resolves slowly is waited for only once', async () => {
  expect(await dial(OLD, 20_000)).toEqual(OLD);
  const second = known.currentOrLast(A);
  clock.pass(PATIENCE_MS);
  expect(await second).toEqual(OLD);
});

test('the last good address outlasts an outage of the resolver, and is marked as stale meanwhile', async () => {
  expect(await dial(NO_ANSWER)).toEqual(NO_ANSWER);
  await dial(OLD);
  expect([await dial(NO_ANSWER), await dial(NO_ANSWER), known.isStale(A)]).toEqual([OLD, OLD, true]);
  expect([await dial(NEW), known.isStale(A)]).toEqual([NEW, false]);
});

test('the address of a name that is gone is forgotten', async () => {
  await dial(OLD);
  expect(await dial(GONE)).toEqual(GONE);
  expect(await dial(NO_ANSWER, PATIENCE_MS)).toEqual(NO_ANSWER);
});

test('a caller that needs the current address never gets the last one', async () => {
  await dial(OLD);
  const current = known.current(A);
  expect(await dial(NO_ANSWER, PATIENCE_MS)).toEqual(OLD);
  expect(await current).toEqual(NO_ANSWER);
});

test('the name that was answered longest ago is forgotten when there are too many', async () => {
  let answer = OLD;
  const many = new KnownAddresses(() => Promise.resolve(answer), clock);
  for (let i = 0; i <= NAMES_MAX; i++) await many.current(query(`n${i}`));
  answer = NO_ANSWER;
  expect([await many.currentOrLast(query('n0')), await many.currentOrLast(query('n1'))]).toEqual([NO_ANSWER, OLD]);
});
