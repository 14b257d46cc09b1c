// When the look-ups of a process go to the system's resolver.
import { beforeEach, expect, test } from 'vitest';
import { LookupQueue, SLOW_FAILURE_MS } from '../../../src/platform/names/lookup-queue.ts';
import { NAMES_MAX, type Answer } from '../../../src/platform/names/query.ts';
import { StepClock } from '../../engine/step-clock.ts';
import { found, GONE, HeldResolver, NO_ANSWER, query } from './held-resolver.ts';

let system: HeldResolver;
let clock: StepClock;
let queue: LookupQueue;
beforeEach(() => {
  system = new HeldResolver();
  clock = new StepClock();
  queue = new LookupQueue(system.resolve, clock);
});

function ask(...names: string[]): void {
  for (const name of names) void queue.resolve(query(name));
}

async function endAfter(ms: number, answer: Answer, ...names: string[]): Promise<void> {
  ask(...names);
  clock.pass(ms);
  for (const name of names) await system.end(name, answer);
}

test('callers of one name share a look-up, and a later caller begins another', async () => {
  const answers = Promise.all([queue.resolve(query('a')), queue.resolve(query('a'))]);
  expect(await system.running()).toEqual(['a']);
  await system.end('a', found('127.0.0.1'));
  expect(await answers).toEqual([found('127.0.0.1'), found('127.0.0.1')]);
  ask('a');
  expect(await system.running()).toEqual(['a']);
});

test('names that failed slowly take turns in one place, and hold up no other name', async () => {
  await endAfter(SLOW_FAILURE_MS, NO_ANSWER, 'a', 'b');
  await endAfter(SLOW_FAILURE_MS, GONE, 'c');
  ask('a', 'b', 'c', 'b', 'good');
  expect((await system.running()).sort()).toEqual(['a', 'good']);
  await system.end('good', found('127.0.0.1'));
  for (const [ended, next] of ['ab', 'bc', 'ca', 'ab']) {
    clock.pass(SLOW_FAILURE_MS);
    await system.end(ended!, NO_ANSWER);
    ask(ended!);
    expect(await system.running()).toEqual([next]);
  }
});

test('a name that is slow for the first time takes the place of the slow ones as soon as that is free', async () => {
  await endAfter(SLOW_FAILURE_MS, NO_ANSWER, 'dead');
  ask('dead', 'dying');
  await system.running();
  await endAfter(SLOW_FAILURE_MS, NO_ANSWER, 'dead');
  ask('dead');
  expect(await system.running()).toEqual(['dying']);
  await system.end('dying', NO_ANSWER);
  ask('dying');
  expect(await system.running()).toEqual(['dead']);
});

test.each([
  ['resolves again', SLOW_FAILURE_MS, found('127.0.0.1')],
  ['now fails quickly', SLOW_FAILURE_MS - 1, GONE],
])('a name that %s no longer waits for the slow ones', async (_, tookMs, answer) => {
  await endAfter(SLOW_FAILURE_MS, NO_ANSWER, 'dead', 'back');
  ask('back');
  await system.running();
  await endAfter(tookMs, answer, 'back');
  ask('dead', 'back');
  expect((await system.running()).sort()).toEqual(['back', 'dead']);
});

test('a name is refused while too many others wait', async () => {
  for (let i = 0; i < NAMES_MAX; i++) ask(`n${i}`);
  expect(await queue.resolve(query('late'))).toMatchObject({ failure: { code: 'EAI_AGAIN' } });
  await system.end('n0', GONE);
  ask('late');
  expect(await system.running()).toContain('late');
});
