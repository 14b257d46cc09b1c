// Blocking commands: who is served, in which order, and what becomes of those who wait when a client, a leader, a node
// or the log goes.
import { describe, expect, test } from 'vitest';
import { WAITING_LIMITS_MAX } from '../../src/base/memory-needs.ts';
import { Errors, tooManyWaitError } from '../../src/commands/errors.ts';
import { RecordBuilder, RecordKind } from '../../src/engine/machine/record-codec.ts';
import { BOOT, clientId, ManualNode, resp, type ManualSocket } from './manual-node.ts';

const OK = '+OK\r\n';
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
const array = (...args: string[]): string => `*${args.length}\r\n${args.map(bulk).join('')}`;
const TIMEOUT = '*-1\r\n';

function commitAll(node: ManualNode): void {
  while (node.commitAll().length > 0);
}

function send(node: ManualNode, client: ManualSocket, ...commands: string[]): string {
  client.send(...commands);
  commitAll(node);
  return client.take();
}

function waiting(node: ManualNode, ...commands: string[]): ManualSocket[] {
  return commands.map((command) => {
    const client = node.connect();
    expect(send(node, client, command)).toBe('');
    return client;
  });
}

describe('served', () => {
  test('in the order in which they came, one element each, before the next command', () => {
    const node = ManualNode.leader();
    const [first, second, third] = waiting(node, 'BLPOP a 0', 'BRPOP b a 0', 'BLMPOP 0 2 c a LEFT COUNT 9');
    const writer = node.connect();
    expect(send(node, writer, 'RPUSH a 1 2 3 4', 'LLEN a')).toBe(':4\r\n:0\r\n');
    expect(first!.take()).toBe(array('a', '1'));
    expect(second!.take()).toBe(array('a', '4'));
    expect(third!.take()).toBe(`*2\r\n${bulk('a')}${array('2', '3')}`);
    expect(node.machine.waiters.size).toBe(0);
  });

  test('after the whole transaction, by what it leaves', () => {
    const node = ManualNode.leader();
    const [client] = waiting(node, 'BLPOP b a 0');
    const writer = node.connect();
    send(node, writer, 'MULTI', 'LPUSH a 1', 'DEL a', 'EXEC');
    expect(client!.take()).toBe('');
    send(node, writer, 'MULTI', 'LPUSH a 1', 'LPUSH b 2', 'LPUSH a 3', 'EXEC');
    expect(client!.take()).toBe(array('a', '3'));
  });

  test('not by an expired key, which stays until a command meets it', () => {
    const node = ManualNode.leader('--enable-debug-command', 'yes', '--reply-forms', 'redis-8');
    const [client] = waiting(node, 'BLPOP a 0');
    const writer = node.connect();
    send(node, writer, 'DEBUG SET-ACTIVE-EXPIRE 0', 'SELECT 1', 'RPUSH a old', 'PEXPIRE a 1');
    node.clock.pass(5);
    send(node, writer, 'SWAPDB 0 1', 'SELECT 0');
    expect(node.machine.keyspace.database(0).size).toBe(1);
    send(node, writer, 'RPUSH a new');
    expect(client!.take()).toBe(array('a', 'new'));
  });

  test('by what another who waited has moved on', () => {
    const node = ManualNode.leader();
    const [last, mover] = waiting(node, 'BLPOP c 0', 'BLMOVE b c LEFT RIGHT 0', 'BRPOPLPUSH a b 0');
    send(node, node.connect(), 'RPUSH a job');
    expect(last!.take()).toBe(array('c', 'job'));
    expect(mover!.take()).toBe(bulk('job'));
  });

  test.each([
    'RENAME from a',
    'COPY from a',
    'SWAPDB 0 1',
    'SELECT 1; MOVE a 0',
    'SORT from ALPHA STORE a',
    'LMOVE from a LEFT LEFT',
  ])('by %s', (bring) => {
    const node = ManualNode.leader();
    const [client] = waiting(node, 'BLPOP a 0');
    send(node, node.connect(), 'RPUSH from x', 'SELECT 1', 'RPUSH a x', 'SELECT 0', ...bring.split('; '));
    expect(client!.take()).toBe(array('a', 'x'));
  });

  test('for as long as there is something, and nobody is asked in vain', () => {
    const node = ManualNode.leader();
    const clients = waiting(node, ...Array.from({ length: 50 }, () => 'BLPOP a a 0'));
    const before = node.machine.commandsApplied;
    send(node, node.connect(), 'RPUSH a 1 2', 'SET a string', 'DEL a');
    expect(clients.map((client) => client.take() !== '').filter(Boolean)).toHaveLength(2);
    // Three of the writer's, and two that were served.
    expect(node.machine.commandsApplied - before).toBe(5);
  });

  test('only by a value of the type that the command takes', () => {
    const node = ManualNode.leader();
    const [list, zset] = waiting(node, 'BLPOP a 0', 'BZPOPMIN a 0');
    const writer = node.connect();
    send(node, writer, 'SET a string', 'DEL a', 'ZADD a 2 member 3 other');
    expect(list!.take()).toBe('');
    expect(zset!.take()).toBe(`*3\r\n${bulk('a')}${bulk('member')}${bulk('2')}`);
    expect(send(node, writer, 'DEL a', 'RPUSH a 1')).toBe(':1\r\n:1\r\n');
    expect(list!.take()).toBe(array('a', '1'));
  });

  test('at once where there is something; in a transaction nobody waits', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    expect(send(node, client, 'RPUSH a 1', 'BLPOP a 0')).toBe(`:1\r\n${array('a', '1')}`);
    expect(send(node, client, 'MULTI', 'BLPOP a 0', 'BLMOVE a b LEFT LEFT 0', 'BZPOPMAX a 0', 'EXEC')).toBe(
      `${OK}${'+QUEUED\r\n'.repeat(3)}*3\r\n${TIMEOUT}$-1\r\n${TIMEOUT}`,
    );
  });
});

describe('a client that waits', () => {
  test('runs nothing else meanwhile, and has it all done afterwards', () => {
    const node = ManualNode.leader();
    const [client] = waiting(node, 'BLPOP a 0');
    expect(send(node, client!, 'SET b 1', 'PING')).toBe('');
    const other = node.connect();
    expect(send(node, other, 'EXISTS b', 'RPUSH a 1')).toBe(':0\r\n:1\r\n');
    commitAll(node);
    expect(client!.take()).toBe(`${array('a', '1')}${OK}+PONG\r\n`);
  });

  test('has a timeout', () => {
    const node = ManualNode.leader();
    const [client] = waiting(node, 'BLPOP a 1.5');
    node.clock.pass(1400);
    commitAll(node);
    expect(client!.take()).toBe('');
    node.clock.pass(200);
    commitAll(node);
    expect(client!.take()).toBe(TIMEOUT);
    expect(node.machine.waiters.size).toBe(0);
    expect(send(node, client!, 'PING')).toBe('+PONG\r\n');
  });

  test.each(['1e300', '9223372036854775807', 'inf'])('asks for %s seconds and is refused', (seconds) => {
    const node = ManualNode.leader();
    expect(send(node, node.connect(), `BLPOP a ${seconds}`)).toBe('-ERR timeout is out of range\r\n');
  });

  test('is disconnected if its timeout cannot be logged, and what it had waited for goes to nobody', () => {
    const node = ManualNode.leader();
    const [client] = waiting(node, 'BLPOP a 1');
    node.state('follower', 0, 2);
    node.clock.pass(5000);
    expect([client!.take(), client!.closing]).toEqual(['', true]);
    node.state('leader', 1, 3);
    node.noop();
    commitAll(node);
    expect(node.machine.waiters.size).toBe(0);
  });

  test('can be unblocked, as by a timeout or with an error', () => {
    const node = ManualNode.leader();
    const [a, b] = waiting(node, 'BLPOP a 0', 'BLPOP a 0');
    const other = node.connect();
    expect(
      send(
        node,
        other,
        `CLIENT UNBLOCK ${clientId(1)}`,
        `CLIENT UNBLOCK ${clientId(2)} ERROR`,
        `CLIENT UNBLOCK ${clientId(2)}`,
        'CLIENT UNBLOCK 99',
      ),
    ).toBe(':1\r\n:1\r\n:0\r\n:0\r\n');
    expect(a!.take()).toBe(TIMEOUT);
    expect(b!.take()).toBe(`-${Errors.unblocked}\r\n`);
  });

  test.each([
    ['leader', 'BLPOP a 0', 1],
    ['leader', 'XREAD BLOCK 0 STREAMS s $', 1],
    ['leader', 'BLPOP full 0', 0],
    ['follower', 'BLPOP a 0', 1],
  ] as const)('can be unblocked while its command is on its way (%s, %s: %i)', (role, command, answer) => {
    const node = ManualNode.leader();
    send(node, node.connect(), 'RPUSH full x');
    if (role === 'follower') node.state('follower', 2, 2);
    const [client, other] = [node.connect(), node.connect()];
    client.send(command);
    other.send(`CLIENT UNBLOCK ${clientId(2)}`, 'PING');
    if (role === 'follower') node.answerRead();
    if (command.startsWith('BLPOP')) expect(other.take()).toBe('');
    const commit = (): void => {
      commitAll(node);
      for (const forward of node.forwards) node.commitForward(forward);
    };
    commit();
    commit();
    expect(other.take()).toBe(`:${answer}\r\n+PONG\r\n`);
    expect(client.take()).toBe(answer === 0 ? array('full', 'x') : TIMEOUT);
  });

  test.each([
    ['before', ':0\r\n', array('a', 'x')],
    ['behind', ':1\r\n', TIMEOUT],
  ])('counts as unblocked only if no push has served it (the push is %s the UNBLOCK)', (place, answer, reply) => {
    const node = ManualNode.leader();
    const [client] = waiting(node, 'BLPOP a 0');
    const [operator, pusher] = [node.connect(), node.connect()];
    if (place === 'before') pusher.send('RPUSH a x');
    operator.send(`CLIENT UNBLOCK ${clientId(1)}`);
    if (place === 'behind') pusher.send('RPUSH a x');
    expect(operator.take()).toBe('');
    commitAll(node);
    expect([operator.take(), client!.take()]).toEqual([answer, reply]);
  });

  test('does not count as unblocked if the end of its wait cannot be logged', () => {
    const node = ManualNode.leader();
    const [client] = waiting(node, 'BLPOP a 0');
    const operator = node.connect();
    node.state('follower', 2, 0);
    operator.send(`CLIENT UNBLOCK ${clientId(1)}`);
    node.clock.pass(10_000);
    expect([operator.take(), client!.closing]).toEqual([`-${Errors.uncertain}\r\n`, true]);
  });

  test('a read that blocks behind a write is answered before a later protocol error', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.sendBytes(resp(['SET', 'a', '1']), resp('XREAD BLOCK 100 STREAMS s $'.split(' ')), Buffer.from('*x\r\n'));
    commitAll(node);
    expect(client.take()).toBe(OK);
    node.clock.pass(200);
    expect([client.take(), client.closing]).toEqual([
      `${TIMEOUT}-ERR Protocol error: invalid multibulk length\r\n`,
      true,
    ]);
  });

  test('waits a millisecond where it asks for less', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.send('BLPOP a 0.000000000000000000001');
    node.clock.pass(5);
    commitAll(node);
    node.clock.pass(5);
    commitAll(node);
    expect(client.take()).toBe(TIMEOUT);
  });

  test.each(['closes', 'sends no more'])('loses its place when it %s', (how) => {
    const node = ManualNode.leader();
    const [gone, next] = waiting(node, 'BLPOP a 0', 'BLPOP a 0');
    if (how === 'closes') gone!.destroy();
    else node.server.ended(gone!);
    node.clock.endTurn();
    commitAll(node);
    expect(node.machine.waiters.size).toBe(1);
    send(node, node.connect(), 'RPUSH a 1');
    expect(next!.take()).toBe(array('a', '1'));
  });

  test.each(['closes', 'sends no more'])('and %s before its command is applied takes nothing', (how) => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.send('BLPOP a 0');
    if (how === 'closes') client.destroy();
    else node.server.ended(client);
    node.clock.endTurn();
    commitAll(node);
    expect(node.machine.waiters.size).toBe(0);
  });

  test('takes nothing after CLIENT KILL in the same breath', () => {
    const node = ManualNode.leader();
    waiting(node, 'BLPOP a 0');
    expect(send(node, node.connect(), `CLIENT KILL ID ${clientId(1)}`, 'RPUSH a job', 'LLEN a')).toBe(
      ':1\r\n:1\r\n:1\r\n',
    );
  });

  test('with its replies off hears nothing of what it was given', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    expect(send(node, client, 'CLIENT REPLY SKIP', 'BLPOP a 0', 'PING')).toBe('');
    send(node, node.connect(), 'RPUSH a 1');
    expect(client.take()).toBe('+PONG\r\n');
  });

  test('does not wait when its command is applied after the node has given up on it', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.send('BLPOP a 0');
    node.server.fail(1, 1, Errors.uncertain);
    node.server.flush();
    commitAll(node);
    expect([client.take(), client.closing]).toEqual(['', true]);
    node.clock.pass(50);
    commitAll(node);
    expect(node.machine.waiters.size).toBe(0);
  });

  test('is not idle, as `timeout` takes it', () => {
    const node = ManualNode.leader();
    expect(send(node, node.connect(), 'CONFIG SET timeout 5')).toBe(OK);
    const [client] = waiting(node, 'BLPOP a 0');
    node.clock.pass(10_000);
    send(node, node.connect(), 'RPUSH a 1');
    node.clock.pass(1000);
    expect(client!.take()).toBe(array('a', '1'));
    expect(send(node, client!, 'PING')).toBe('+PONG\r\n');
  });

  test('is refused where too many keys are waited for', () => {
    const node = ManualNode.leader();
    const keys = Array.from({ length: 400_000 }, (_, i) => `k${i}`).join(' ');
    const [first] = waiting(node, `BLPOP ${keys} 0`, `BLPOP ${keys} 0`);
    expect(send(node, node.connect(), `BLPOP ${keys} 0`)).toBe(`-${tooManyWaitError(WAITING_LIMITS_MAX)}\r\n`);
    first!.destroy();
    node.clock.pass(50);
    commitAll(node);
    waiting(node, `BLPOP ${keys} 0`);
  });

  test('goes on waiting when the leader changes', () => {
    const node = ManualNode.leader();
    const [client] = waiting(node, 'BLPOP a 0');
    node.state('follower', 2, 2);
    node.noop();
    node.clock.pass(10_000);
    expect(client!.take()).toBe('');
    node.connect().send('RPUSH a 1');
    node.commitForward(node.forwards[0]!);
    expect(client!.take()).toBe(array('a', '1'));
  });
});

/** A client of another node, or of this one before it started again, waits. */
function strangerWaits(node: ManualNode, origin: { node: number; boot: number }): void {
  const builder = new RecordBuilder(0, 1000);
  builder.begin(RecordKind.command, 2, 0, origin, 5, 1);
  const command = resp(['BLPOP', 'a', '0']);
  builder.put(command, 0, command.length);
  builder.end();
  node.deliver({
    type: 'forwarded',
    from: 2,
    id: 1,
    term: 1,
    count: 1,
    records: builder.bytes.slice(0, builder.length),
  });
  commitAll(node);
}

describe('waits that have lost their client end', () => {
  test('waits of this node before it started again, before its first write', () => {
    const node = ManualNode.leader();
    strangerWaits(node, { node: 1, boot: BOOT - 1 });
    expect(send(node, node.connect(), 'RPUSH a job', 'LLEN a')).toBe(':1\r\n:1\r\n');
  });

  test.each([
    [true, 1],
    [false, 0],
  ])('waits of a member that is connected (%s): %i left', (connected, left) => {
    const node = ManualNode.leader();
    strangerWaits(node, { node: 2, boot: 3 });
    for (let i = 0; i < 4; i++) {
      node.clock.pass(1000);
      node.answerStatus(connected);
      commitAll(node);
    }
    expect(node.machine.waiters.size).toBe(left);
  });

  test('but not those through a member that has come back since the last status', () => {
    const node = ManualNode.leader();
    node.clock.pass(1000);
    node.answerStatus(false);
    strangerWaits(node, { node: 2, boot: 3 });
    node.clock.pass(200);
    node.answerStatus(true);
    commitAll(node);
    expect(node.machine.waiters.size).toBe(1);
  });

  test('the wait of a client that has sent another command', () => {
    const node = ManualNode.leader();
    const [client] = waiting(node, 'BLPOP a 0');
    // Its node answers it without the log.
    node.server.blocked.answered(1);
    node.server.fail(1, 1, 'ERR given up');
    expect(send(node, client!, 'SET b 1')).toBe(`-ERR given up\r\n${OK}`);
    expect(node.machine.waiters.size).toBe(0);
  });
});

test('a client whose wait is over in the machine that has taken over is disconnected', () => {
  const node = ManualNode.leader();
  const [client] = waiting(node, 'BLPOP a 0');
  node.machine.waiters.clear();
  node.server.stateChanged();
  expect([client!.take(), client!.closing]).toEqual(['', true]);
});
