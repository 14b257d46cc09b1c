// `reliable-pops auto`, the default: the pops of queue libraries are kept, and those of semaphores and stocks are not.
import { describe, expect, onTestFinished, test } from 'vitest';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { ManualNode } from '../manual-node.ts';
import { beginHold, move, passOn, stuckWorker, until } from './handovers.ts';
import { TAKE_DUE } from './scripts.ts';
import { Worker } from './workers.ts';

const SEPARATOR = '\x06\x16';
const SIDEKIQ_JOB = '{"class":"Mail","jid":"0a1b"}';

/** Returns the BRPOP of a Celery worker with these queues. */
const celery = (queues: string[], separator = SEPARATOR): string =>
  `BRPOP ${['', 3, 6, 9].flatMap((priority) => queues.map((queue) => queue + (priority && separator + priority))).join(' ')} 1`;

/** Pops the only element of the key, and resets the connection. Returns whether the element is back. */
function returns(node: ManualNode, key: string, pop: string, element = 'job'): boolean {
  const [worker, other] = [new Worker(node), new Worker(node)];
  other.ask('DEL', key);
  if (/^(EVAL|B?Z)/.test(pop)) other.ask('ZADD', key, 1, element);
  else other.ask('LPUSH', key, element);
  const reply = pop === 'EVAL' ? worker.ask('EVAL', TAKE_DUE, 1, key, 2) : worker.ask(pop.replace('KEY', key));
  expect([reply].flat(3)).toContain(element);
  worker.reset();
  return other.ask('EXISTS', key) === 1;
}

test.each([
  ['Sidekiq', 'queue:default', 'BRPOP queue:high KEY 2'],
  ['Sidekiq in a namespace', 'shop:queue:default', 'BRPOP KEY 2'],
  ["Sidekiq's scheduled jobs", 'schedule', 'EVAL'],
  ["Sidekiq's retries", 'retry', 'EVAL'],
  ['Celery', 'celery', celery(['celery'])],
  ['Celery with queues of its own', 'mail', celery(['video', 'mail'])],
  ['Celery with a priority', `mail${SEPARATOR}6`, celery(['mail'])],
  ['Celery with a key prefix', 'shop_celery', celery(['shop_celery'])],
  ['Celery with a colon as its separator', 'mail:3', celery(['video', 'mail'], ':')],
  ['Celery without priorities', 'mail', 'BRPOP mail celery 1'],
  ['kombu without a wait', 'celery', 'rpop KEY'],
  ['kombu without a wait, with a priority', `mail${SEPARATOR}3`, 'RPOP KEY'],
  ['RQ', 'rq:queue:low', 'BLPOP rq:queue:high KEY 405'],
  ['RQ in burst mode', 'rq:queue:default', 'LPOP KEY'],
  ['RQ with a key prefix', 'shop/rq:queue:default', 'BLPOP KEY 405'],
  ['RQ with a hash tag', '{rq}:queue:default', 'LPOP KEY'],
])('a job of %s returns', (_, key, pop) => {
  expect(returns(ManualNode.leader(), key, pop)).toBe(true);
});

test.each([
  ['coupon:queue:1', 'LPOP KEY'],
  ['coupon:queue:1', 'RPOP KEY'],
  ['coupon:queue:1', 'ZPOPMIN KEY'],
  ['coupon:queue:1', 'EVAL'],
  ['queue:tokens', 'BLPOP KEY 1'],
  ['queue:tokens', 'BLMPOP 1 1 KEY RIGHT'],
  ['SEMAPHORE:queue:AVAILABLE', 'BLPOP KEY 0'],
  ['lock-signal:celery', 'BLPOP KEY 1'],
  ['celery-slots', 'BRPOP KEY 1'],
  [`celery${SEPARATOR}wake`, 'BLPOP KEY 1'],
  ['pool', 'BRPOP KEY queue:default 1'],
  ['pool:9', 'BRPOP pool:8 KEY 1'],
  ['marq:queue:1', 'LPOP KEY'],
  ['schedule', 'ZPOPMIN KEY'],
  ['doctor:schedule', 'EVAL'],
])('an element of %j never returns after %s', (key, pop) => {
  expect(returns(ManualNode.leader(), key, pop)).toBe(false);
});

test("a script's member returns to a schedule in a namespace if it is a job of Sidekiq", () => {
  expect(returns(ManualNode.leader(), 'shop:schedule', 'EVAL', SIDEKIQ_JOB)).toBe(true);
});

test('a job returns that has woken a waiting worker', () => {
  const node = ManualNode.leader();
  const [worker, producer] = [new Worker(node), new Worker(node)];
  worker.send(celery(['mail']));
  node.commitAll();
  producer.ask('LPUSH mail job');
  expect(worker.reply()).toEqual(['mail', 'job']);
  worker.reset();
  expect(producer.ask('LRANGE mail 0 -1')).toEqual(['job']);
});

const covered = (node: ManualNode): string[] =>
  ['queue:a', 'jobs', 'auto', 'none'].filter((key) => returns(node, key, 'BRPOP KEY 1'));

test.each([
  ['auto job?', ['queue:a', 'jobs']],
  ['job?', ['jobs']],
  ['none', []],
])('the value %s covers %j', (value, keys) => {
  expect(covered(ManualNode.leader('--reliable-pops', ...value.split(' ')))).toEqual(keys); // at most 2: the value's parts
});

describe('a cluster of the previous release', () => {
  function older(...directives: string[]): ManualNode {
    ManualNode.othersVersion = MACHINE_VERSION_FLOOR;
    onTestFinished(() => void (ManualNode.othersVersion = MACHINE_VERSION));
    return ManualNode.leader(...directives); // at most 2: a name and a value
  }

  function finishUpgrade(node: ManualNode): void {
    node.othersRun(MACHINE_VERSION);
    node.commitAll();
    expect(node.machine.version).toBe(MACHINE_VERSION);
  }

  test('gets auto with the end of its upgrade, and says what is in force', () => {
    const node = older();
    const client = new Worker(node);
    const state = (): unknown[] => [client.ask('CONFIG GET reliable-pops'), covered(node)];
    expect(client.ask('CONFIG SET reliable-pops auto')).toEqual({ error: expect.stringMatching(/upgrade/) as string });
    // Tools set again all that CONFIG GET has returned.
    expect(client.ask('CONFIG', 'SET', 'reliable-pops', '')).toBe('OK');
    expect(state()).toEqual([['reliable-pops', ''], []]);
    const backup = snapshotOf(node.machine);
    finishUpgrade(node);
    expect(state()).toEqual([['reliable-pops', 'auto'], ['queue:a']]);
    expect(restored(backup).settings['reliable-pops']).toBe(node.machine.settings['reliable-pops']);
  });

  test.each([
    ['none', []],
    ['', []],
    ['job?', ['jobs']],
  ])('keeps the value %j that it is given', (value, keys) => {
    const node = older('--reliable-pops', 'queue:*');
    expect(new Worker(node).ask('CONFIG', 'SET', 'reliable-pops', value)).toBe('OK');
    finishUpgrade(node);
    expect(covered(node)).toEqual(keys);
  });
});

test('a move of slots holds back the covered pops of a key, and no others', async () => {
  const handover = move();
  const { giver } = handover;
  const [client, waiting, late] = [new Worker(giver), new Worker(giver), new Worker(giver)];
  client.ask('CONFIG SET reliable-pops auto');
  client.ask('LPUSH queue:{b} a b c');
  waiting.send(celery(['{b}']));
  const stuck = stuckWorker(giver, 'BRPOP queue:{b} 1');
  await beginHold(handover);
  late.send('BRPOP queue:{b} 1');
  expect([client.ask('LPOP queue:{b}'), client.ask('LPUSH {b} job')]).toEqual(['c', 1]);
  await passOn(handover, 200);
  expect([waiting.hasReply, late.hasReply]).toEqual([false, false]);
  stuck.reset();
  await until(handover, () => handover.isDone);
  expect(['queue:{b}', '{b}'].map((key) => handover.askTaker(`LRANGE ${key} 0 -1`))).toEqual([['b', 'a'], ['job']]);
});
