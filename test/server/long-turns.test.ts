// A turn of the event loop in which thousands of sockets are ready starves no apply, and looks like no long read.
import { expect, test } from 'vitest';
import { HANDSHAKE_COMMANDS } from '../../src/server/sessions/session-input.ts';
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

/** Returns a node without time for new input, on which each reading of the clock takes a while. */
function crowdedNode(regulars: number) {
  const node = ManualNode.leader();
  const { clock } = node;
  const known = Array.from({ length: regulars }, () => node.connect());
  for (const client of known) client.send(...Array<string>(HANDSHAKE_COMMANDS).fill('PING'));
  for (const client of known) client.take();
  const newcomers = Array.from({ length: SOCKETS }, () => node.connect());
  clock.holdsTurns = true;
  clock.monotonicMs = () => (clock.nowMs += 0.125);
  node.server.inputScheduler.isOver = () => true;
  return { clock, known, newcomers };
}

test('a short request of a client in use goes before the handshakes of thousands', () => {
  const { clock, known, newcomers } = crowdedNode(1);
  for (const client of [...newcomers, ...known]) client.send('PING');
  clock.oneTurn();
  expect([known[0]!.received, newcomers.at(-1)!.received]).toEqual(['+PONG\r\n', '']);
});

test('short requests of thousands leave time for other input', () => {
  const { clock, known, newcomers } = crowdedNode(SOCKETS);
  for (const client of [...known, ...newcomers]) client.send('PING');
  clock.oneTurn();
  expect([newcomers[0]!.received, known.at(-1)!.received]).toEqual(['+PONG\r\n', '']);
  clock.holdsTurns = false;
  clock.endTurn();
  expect(new Set([...known, ...newcomers].map(({ received }) => received))).toEqual(new Set(['+PONG\r\n']));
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

test('[busy-is-not-sick] a retry that runs nothing is no sign of life, so an endless loop of retries is a hang', () => {
  const node = ManualNode.leader();
  node.server.checks.add({ gateName: 'toy', stalls: () => true });
  node.connect().send('GET a');
  const before = node.served;
  node.server.gates.wake('toy');
  node.server.flush();
  expect(node.served).toBe(before);
});
