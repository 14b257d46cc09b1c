// A worker of RQ with one queue moves its job to another list, and RQ gives up a job that stays there.
import { expect, onTestFinished, test } from 'vitest';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { ManualNode } from '../manual-node.ts';
import { beginHold, move, passOn, stuckWorker, until } from './handovers.ts';
import { pass, Worker } from './workers.ts';

const QUEUE = 'rq:queue:mail';
const INTERMEDIATE = `${QUEUE}:intermediate`;
const BLMOVE = `BLMOVE ${QUEUE} ${INTERMEDIATE} LEFT RIGHT 405`;

function rq(...directives: string[]) {
  const node = ManualNode.leader(...directives); // at most 2: a name and a value
  const [worker, other] = [new Worker(node), new Worker(node)];
  const lists = (keys = [QUEUE, INTERMEDIATE]) => keys.map((key) => other.ask('LRANGE', key, 0, -1));
  return { node, worker, other, lists };
}

test.each([BLMOVE, `LMOVE ${QUEUE} ${INTERMEDIATE} LEFT RIGHT`])('a job returns to its place after %s', (take) => {
  const { worker, other, lists } = rq();
  other.ask('RPUSH', INTERMEDIATE, 'earlier');
  other.ask('RPUSH', QUEUE, 'a', 'b');
  expect(worker.ask(take)).toBe('a');
  expect(lists()).toEqual([['b'], ['earlier', 'a']]);
  worker.reset();
  expect(lists()).toEqual([['a', 'b'], ['earlier']]);
});

test.each(['RPOPLPUSH KEYS', 'BRPOPLPUSH KEYS 1'])('a job returns to the tail after %s', (take) => {
  const { worker, other, lists } = rq();
  other.ask('RPUSH', QUEUE, 'a', 'b');
  expect(worker.ask(take.replace('KEYS', `${QUEUE} ${INTERMEDIATE}`))).toBe('b');
  worker.reset();
  expect(lists()).toEqual([['a', 'b'], []]);
});

test('a job that returns goes to the next waiting worker', () => {
  const { node, worker, other, lists } = rq();
  const next = new Worker(node);
  for (const each of [worker, next]) each.send(BLMOVE);
  node.commitAll();
  other.ask('RPUSH', QUEUE, 'a');
  expect([worker.reply(), next.hasReply]).toEqual(['a', false]);
  worker.reset();
  expect([next.reply(), lists()]).toEqual(['a', [[], ['a']]]);
});

test('a job returns if its worker has left just before it came', () => {
  const { node, worker, other, lists } = rq();
  worker.send(BLMOVE);
  node.commitAll();
  other.send(`RPUSH ${QUEUE} a`);
  node.server.ended(worker.socket);
  pass(node, 2000);
  expect([other.reply(), worker.hasReply, lists()]).toEqual([1, false, [['a'], []]]);
});

test('a job stays out once its reply is confirmed', () => {
  const { node, worker, other, lists } = rq();
  other.ask('RPUSH', QUEUE, 'a');
  worker.ask(BLMOVE);
  pass(node, 3000);
  worker.reset();
  expect([node.machine.keptPops.size, lists()]).toEqual([0, [[], ['a']]]);
});

test('a job stays out that its worker has registered through another connection', () => {
  const { node, worker, other, lists } = rq();
  other.ask('RPUSH', QUEUE, 'a');
  worker.ask(BLMOVE);
  other.ask('LREM', INTERMEDIATE, 1, 'a');
  worker.reset();
  const { size, lostElements, returnedElements } = node.machine.keptPops;
  expect([size, lostElements, returnedElements, lists()]).toEqual([0, 0, 0, [[], []]]);
});

test.each([
  ['auto', QUEUE, `${QUEUE}:mine`],
  ['auto', QUEUE, 'rq:queue:post:intermediate'],
  ['auto', 'jobs', 'jobs:intermediate'],
  ['*', QUEUE, `${QUEUE}:mine`],
  ['none', QUEUE, INTERMEDIATE],
])('the value %s leaves a move from %s to %s alone', (value, from, to) => {
  const { worker, other, lists } = rq('--reliable-pops', value);
  other.ask('RPUSH', from, 'a');
  worker.ask('BLMOVE', from, to, 'LEFT', 'RIGHT', 1);
  worker.reset();
  expect(lists([from, to])).toEqual([[], ['a']]);
});

test("a job stays in the other list if its queue's name has got another type", () => {
  const { worker, other, lists } = rq();
  other.ask('RPUSH', QUEUE, 'a');
  worker.ask(BLMOVE);
  other.ask('SET', QUEUE, 'text');
  worker.reset();
  expect(lists([INTERMEDIATE])).toEqual([['a']]);
});

test.each([
  [MACHINE_VERSION, [['a'], []]],
  [MACHINE_VERSION_FLOOR, [[], ['a']]],
])('a pattern at machine version %i leaves the lists as %j', (version, expected) => {
  ManualNode.othersVersion = version;
  onTestFinished(() => void (ManualNode.othersVersion = MACHINE_VERSION));
  const { worker, other, lists } = rq('--reliable-pops', 'jobs');
  other.ask('RPUSH jobs a');
  worker.ask('BLMOVE jobs jobs:intermediate LEFT RIGHT 1');
  worker.reset();
  expect(lists(['jobs', 'jobs:intermediate'])).toEqual(expected);
});

test('a snapshot knows that the kept job was moved', () => {
  const { node, worker, other } = rq();
  other.ask('RPUSH', QUEUE, 'a');
  worker.ask(BLMOVE);
  const copy = restored(snapshotOf(node.machine));
  expect([copy.digest(), Array.from(copy.keptPops, ({ isMove }) => isMove)]).toEqual([node.machine.digest(), [true]]);
});

test('a move of slots holds back new workers until the kept job has returned', async () => {
  const handover = move();
  const [client, late] = [new Worker(handover.giver), new Worker(handover.giver)];
  const keys = ['rq:queue:{b}', 'rq:queue:{b}:intermediate'];
  const take = `BLMOVE ${keys.join(' ')} LEFT RIGHT 1`;
  client.ask('CONFIG SET reliable-pops auto');
  client.ask('RPUSH rq:queue:{b} a b c');
  const stuck = stuckWorker(handover.giver, take);
  await beginHold(handover);
  late.send(take);
  expect(client.ask('LMOVE rq:queue:{b} {b}:other RIGHT LEFT')).toBe('c');
  await passOn(handover, 200);
  expect(late.hasReply).toBe(false);
  stuck.reset();
  await until(handover, () => handover.isDone);
  expect(keys.map((key) => handover.askTaker(`LRANGE ${key} 0 -1`))).toEqual([['a', 'b'], []]);
});
