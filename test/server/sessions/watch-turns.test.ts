// Clients whose transactions compete for a key take turns at WATCH, and nobody waits for long.
import { expect, test } from 'vitest';
import { TURN_MS, WAIT_TICKS_MAX } from '../../../src/server/sessions/watch-turns.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';

const OK = '+OK\r\n';

/** Returns a leader at whose key k a transaction has lost. One client has the turn, and two wait. */
function contended() {
  const node = ManualNode.leader();
  const [holder, second, third] = [node.connect(), node.connect(), node.connect()];
  const increment = (client: ManualSocket): string => {
    client.send('MULTI', 'INCR k', 'EXEC');
    node.commitAll();
    return client.take().split('+QUEUED\r\n')[1]!;
  };
  for (const client of [holder, second]) client.send('WATCH k');
  expect([holder.take(), second.take()]).toEqual([OK, OK]);
  expect([increment(holder), increment(second)]).toEqual(['*1\r\n:1\r\n', '*-1\r\n']);
  for (const client of [holder, second, third]) client.send('WATCH k');
  expect([holder.take(), second.take(), third.take()]).toEqual([OK, '', '']);
  return { node, holder, second, third, increment };
}

test('each waiting client wins in its turn, in the order of arrival', () => {
  const { holder, second, third, increment } = contended();
  second.send('GET k');
  expect(increment(holder)).toBe('*1\r\n:2\r\n');
  expect([second.take(), third.take()]).toEqual([`${OK}$1\r\n2\r\n`, '']);
  expect(increment(second)).toBe('*1\r\n:3\r\n');
  expect(third.take()).toBe(OK);
  expect(increment(third)).toBe('*1\r\n:4\r\n');
});

test('a turn does not protect its holder from a plain write', () => {
  const { node, holder, second, increment } = contended();
  node.connect().send('SET k 10');
  node.commitAll();
  expect(increment(holder)).toBe('*-1\r\n');
  expect(increment(second)).toBe('*1\r\n:11\r\n');
});

test.each(['UNWATCH', 'MULTI; DISCARD', 'MULTI; GET k; EXEC', 'RESET'])(
  '%s by the holder lets all go on',
  (commands) => {
    const { holder, second, third } = contended();
    holder.send(...commands.split('; ')); // at most 3: the cases above
    expect([second.take(), third.take()]).toEqual([OK, OK]);
  },
);

test('a holder that hangs up lets all go on', () => {
  const { node, holder, second, third } = contended();
  holder.destroy();
  node.clock.endTurn();
  expect([second.take(), third.take()]).toEqual([OK, OK]);
});

test('a holder that thinks for long lets all go on', () => {
  const { node, second, third } = contended();
  node.clock.pass(2 * TURN_MS);
  expect([second.take(), third.take()]).toEqual([OK, OK]);
});

test('a queue that moves ends all the same once a client has waited for long', () => {
  const { node } = contended();
  const clients = Array.from({ length: 20 }, () => node.connect());
  for (const client of clients) client.send('WATCH k');
  for (let tick = 0; tick < WAIT_TICKS_MAX; tick++) {
    expect(clients.at(-1)!.take()).toBe('');
    node.connect().send('INCR k');
    node.commitAll();
    node.clock.pass(TURN_MS);
  }
  expect(clients.at(-1)!.take()).toBe(OK);
});

test('a client that hung up while it waited gets no turn', () => {
  const { holder, second, third, increment } = contended();
  second.destroy();
  increment(holder);
  expect(third.take()).toBe(OK);
});

test.each(['WATCH other', 'WATCH k other', 'SELECT 1; WATCH k'])('%s does not wait', (text) => {
  const client = contended().node.connect();
  for (const command of text.split('; ')) {
    client.send(command);
    expect(client.take()).toBe(OK);
  }
});
