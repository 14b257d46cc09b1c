// A turn of the event loop in which thousands of sockets are ready starves no apply, and looks like no long read.
import { expect, test } from 'vitest';
import { ManualNode } from './manual-node.ts';

const WRITES = 50;
const SOCKETS = 2000;

test('apply goes on between the sockets of one turn', () => {
  const node = ManualNode.leader();
  const { clock } = node;
  const writer = node.connect();
  const others = Array.from({ length: SOCKETS }, () => node.connect());
  writer.send(...Array.from({ length: WRITES }, () => 'INCR n'));
  clock.pass(1);
  clock.holdsTurns = true;
  clock.monotonicMs = () => clock.nowMs++;
  node.commitOne(node.proposals[0]!);
  expect(writer.received).not.toContain(`:${WRITES}\r\n`);
  for (const other of others) other.send('PING');
  expect(writer.received).toBe(Array.from({ length: WRITES }, (_, i) => `:${i + 1}\r\n`).join(''));
});

test('a client is served while thousands are postponed, and those keep their order', () => {
  const node = ManualNode.leader();
  const { clock } = node;
  const crowd = Array.from({ length: SOCKETS }, () => node.connect());
  const late = node.connect();
  const answered = (): boolean[] => crowd.map(({ received }) => received !== '');
  clock.holdsTurns = true;
  clock.monotonicMs = () => (clock.nowMs += 0.125);
  for (const client of crowd) client.send('PING');
  clock.oneTurn();
  late.send('PING');
  clock.oneTurn();
  expect(late.received).toBe('+PONG\r\n');
  expect(answered().indexOf(false)).toBeGreaterThan(0);
  expect(answered().indexOf(false)).toBe(answered().lastIndexOf(true) + 1);
  clock.holdsTurns = false;
  clock.endTurn();
  expect(answered()).not.toContain(false);
});

test('[busy-is-not-sick] consensus learns of each connection and each read, but not of the parts of a transaction', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  const servedFor = (...commands: string[]): number => {
    const before = node.served;
    client.send(...commands);
    return node.served - before;
  };
  const reads = Array.from({ length: 100 }, () => 'GET a');
  expect(servedFor(...reads)).toBeGreaterThanOrEqual(reads.length);
  client.send('MULTI', ...reads);
  expect(servedFor('EXEC')).toBeLessThan(reads.length / 10);
  expect(servedFor('SET a 1')).toBeGreaterThan(0);
});
