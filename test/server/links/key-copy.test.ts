// Pages of a copy, applied as steps by another node while the first takes random writes.
import { expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { DatasetDigest } from '../../../src/commands/server/debug-digest.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { KeyCopy } from '../../../src/server/links/key-copy.ts';
import { logStep } from '../../../src/server/links/steps.ts';
import { KeyInParts } from '../../../src/server/replicas/key-in-parts.ts';
import { WRITES } from '../../snapshots/any-command.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';

const IMPORTED = ['HOLDFAST', 'IMPORTED'];
const makes = Object.entries(WRITES).filter(
  ([name]) => !/^(holdfast|acl|b[lrz].*(pop|move)|xread|flush|swap|function)/.test(name),
);

function run(node: ManualNode, client: ManualSocket, args: ReadonlyArray<string | number | Uint8Array>): string {
  client.sendBytes(commandFrame(args));
  while (node.commitAll().length > 0);
  return client.take();
}

function step(node: ManualNode, guard: readonly string[], commands: Uint8Array): string | undefined {
  let outcome: string | undefined = 'not settled';
  logStep(node.engine, guard, commands, (error) => (outcome = error));
  node.clock.endTurn();
  node.commitAll();
  return outcome;
}

test('a copy ends with the same data, whatever is written meanwhile', () => {
  const random = new Prng(7);
  const [source, target] = [ManualNode.leader(), ManualNode.leader()];
  const client = source.connect();
  const write = (): void => {
    const { timeMs, appliedIndex } = source.machine;
    run(source, client, random.pick(makes)[1]({ random, timeMs, appliedIndex }));
  };
  for (let i = 0; i < 500; i++) write();
  // Large values come last, so they fill the first pages while the other keys wait.
  for (let i = 0; i < 20; i++) run(source, client, ['SET', `large${i}`, 'x'.repeat(300_000)]);
  const copy = new KeyCopy(source.server);
  for (let pages = 0; pages < 30 || !copy.isWhole; pages++) {
    for (let i = 0; i < 40 && pages < 30; i++) write();
    const page = copy.take();
    expect(step(target, IMPORTED, page), `page ${pages}`).toBeUndefined();
  }
  expect(copy.isLost).toBe(false);
  const { keyspace } = source.machine;
  expect(target.machine.keyspace.database(0).size).toBeGreaterThan(10);
  expect(new DatasetDigest(target.machine.keyspace).all()).toBe(new DatasetDigest(keyspace).all());
});

/** Returns a source in the middle of a copy, which has just begun the large list `a`. */
function copyingList() {
  const source = ManualNode.leader();
  const client = source.connect();
  const write = (line: string): string => run(source, client, line.split(' '));
  write('SET last 1');
  for (let i = 0; i < 20; i++) write(`RPUSH a ${'x'.repeat(100_000)} ${i}`);
  const copy = new KeyCopy(source.server);
  return { source, write, copy, first: copy.take() };
}

test.each([
  ['RENAME a b', 'LSET b 1 changed', 'RENAME b a', 'RPOP a'],
  ['COPY a b', 'LPOP b', 'LMOVE a b LEFT RIGHT', 'DEL a'],
  ['MULTI', 'RPUSH a before', 'RENAME a b', 'LPOP b', 'RPUSH a new', 'EXEC'],
  ['COPY a b', 'DEL b', 'RPUSH b small'],
])('a large key that a command creates during a copy is cut later, a part at a time: %s, %s', (...lines) => {
  const { source, write, copy, first } = copyingList();
  const target = ManualNode.leader();
  expect(step(target, IMPORTED, first)).toBeUndefined();
  const cuts = vi.spyOn(KeyInParts.prototype, 'next');
  onTestFinished(() => cuts.mockRestore());
  lines.forEach(write);
  expect([cuts.mock.calls.length, source.machine.keyspace.pins.count > 0]).toEqual([0, true]);
  while (!copy.isWhole) expect(step(target, IMPORTED, copy.take())).toBeUndefined();
  // The list has eight parts, and travels at least twice.
  expect(cuts.mock.calls.length).toBeGreaterThan(14);
  const { keyspace } = source.machine;
  expect(new DatasetDigest(target.machine.keyspace).all()).toBe(new DatasetDigest(keyspace).all());
  expect([copy.isLost, keyspace.pins.count]).toEqual([false, 0]);
});

test('a large key that an undone transaction has created is not sent, and its pin ends', () => {
  const { source, write, copy, first } = copyingList();
  const target = ManualNode.leader();
  const { keyspace } = source.machine;
  const pins = keyspace.pins.count;
  ['MULTI', 'RPUSH a x', 'COPY a b', 'LPOP b', 'RENAME a c', 'SET last 2', 'INCR c'].forEach(write);
  expect([write('HOLDFAST ATOMIC EXEC'), keyspace.pins.count]).toEqual([expect.stringMatching(/^-WRONGTYPE/), pins]);
  write('RPUSH a kept');
  expect(step(target, IMPORTED, first)).toBeUndefined();
  while (!copy.isWhole) expect(step(target, IMPORTED, copy.take())).toBeUndefined();
  expect(new DatasetDigest(target.machine.keyspace).all()).toBe(new DatasetDigest(keyspace).all());
  expect([copy.isLost, keyspace.pins.count]).toEqual([false, 0]);
});

test('a copy is given up, and its pins end, if a large key is renamed faster than it can be sent', () => {
  const { source, write, copy } = copyingList();
  for (let i = 0; i < 100; i++) ['RENAME a b', 'RENAME b a'].forEach(write);
  expect([copy.isLost, source.machine.keyspace.pins.count]).toEqual([true, 0]);
});

test("a copy has the flags and stale state of memcached's items", () => {
  const [source, target] = [ManualNode.leader(), ManualNode.leader()];
  const write = (line: string): string => run(source, source.connect(), line.split(' '));
  write('MEMCACHED STORE early 1 F7 T100');
  const copy = new KeyCopy(source.server);
  expect(step(target, IMPORTED, copy.take())).toBeUndefined();
  write('MEMCACHED REMOVE early I');
  for (const line of ['MEMCACHED STORE late 1 F8', 'MEMCACHED COUNT late MI', 'COPY late copy', 'INCR late'])
    write(line);
  expect(step(target, IMPORTED, copy.take())).toBeUndefined();
  const itemOf = (key: string): string => {
    const [state, flags, , seconds] = run(target, target.connect(), ['MEMCACHED', 'READ', key]).match(/(?<=:)-?\d+/g)!;
    return `state ${state}, flags ${flags}, seconds ${seconds}`;
  };
  expect(['early', 'copy', 'late'].map(itemOf)).toEqual([
    'state 1, flags 7, seconds 100',
    'state 0, flags 8, seconds -1',
    'state 0, flags 0, seconds -1',
  ]);
});

test('a step ends at its first error, and malformed commands are not logged', () => {
  const node = ManualNode.leader();
  const commands = (...lines: string[]): Uint8Array =>
    Buffer.concat(lines.map((line) => commandFrame(line.split(' '))));
  expect(step(node, ['LSET', 'missing', '0', 'x'], commands('SET a 1'))).toBe('ERR no such key');
  expect(step(node, IMPORTED, commands('SET b x', 'INCR b', 'SET c 1'))).toMatch(/not an integer/);
  expect(step(node, IMPORTED, commands('SET d 1').subarray(0, -3))).toMatch(/malformed/);
  expect(run(node, node.connect(), ['KEYS', '*'])).toBe('*1\r\n$1\r\nb\r\n');
});
