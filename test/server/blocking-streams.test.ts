// XREADGROUP and XREAD with BLOCK: the first waits in the log, on every node alike, the second on its own node.
import { describe, expect, test, vi } from 'vitest';
import { Errors } from '../../src/commands/errors.ts';
import { restored, snapshotOf } from '../snapshots/twins.ts';
import { clientId, ManualNode, type ManualSocket } from './manual-node.ts';

const OK = '+OK\r\n';
const TIMEOUT = '*-1\r\n';
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
const entry = (id: string, ...texts: string[]): string =>
  `*2\r\n${bulk(id)}*${texts.length}\r\n${texts.map(bulk).join('')}`;
/** The entries of one stream, as XREAD and XREADGROUP reply them. */
const entries = (key: string, ...given: string[]): string =>
  `*1\r\n*2\r\n${bulk(key)}*${given.length}\r\n${given.join('')}`;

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

const group = (consumer: string, rest = ''): string =>
  `XREADGROUP GROUP g ${consumer} ${rest} BLOCK 0 STREAMS x >`.replace('  ', ' ');

describe('XREADGROUP', () => {
  const withOldForms = () => ManualNode.leader('--reply-forms', 'redis-7');

  function withGroup(node = ManualNode.leader()): ManualNode {
    send(node, node.connect(), 'XGROUP CREATE x g $ MKSTREAM');
    return node;
  }

  test('without BLOCK a pipeline of them is one log entry', () => {
    const node = withGroup();
    const client = node.connect();
    client.send(
      ...Array.from({ length: 20 }, (_, i) => [
        `XADD x ${i + 1}-0 f v`,
        'XREADGROUP GROUP g c COUNT 1 STREAMS x >',
      ]).flat(),
    );
    expect(node.commitAll()).toEqual([40]);
    expect(client.take()).toContain(entries('x', entry('20-0', 'f', 'v')));
  });

  test('each entry goes to one consumer, who waited first; all that has come goes to one', () => {
    const node = withGroup();
    const [a, b, c] = waiting(node, group('a'), group('b'), group('c'));
    const writer = node.connect();
    expect(send(node, writer, 'XADD x 1-1 f v', 'XPENDING x g')).toBe(
      `${bulk('1-1')}*4\r\n:1\r\n${bulk('1-1')}${bulk('1-1')}*1\r\n*2\r\n${bulk('a')}${bulk('1')}`,
    );
    expect(a!.take()).toBe(entries('x', entry('1-1', 'f', 'v')));
    send(node, writer, 'MULTI', 'XADD x 2-1 f v', 'XADD x 3-1 f w', 'EXEC');
    expect(b!.take()).toBe(entries('x', entry('2-1', 'f', 'v'), entry('3-1', 'f', 'w')));
    expect(c!.take()).toBe('');
    expect(node.machine.waiters.size).toBe(1);
  });

  test('asks one consumer of each group, however many wait', () => {
    const node = withGroup();
    const other = node.connect();
    send(node, other, 'XGROUP CREATE x h $');
    const clients = waiting(
      node,
      ...Array.from({ length: 40 }, (_, i) => group(`c${i}`)),
      'XREADGROUP GROUP h c BLOCK 0 STREAMS x >',
    );
    const before = node.machine.commandsApplied;
    send(node, other, 'XADD x 1-1 f v');
    expect(clients.filter((client) => client.take() !== '')).toHaveLength(2);
    // The writer's, two that were served, and one of those left, after each time that the stream has changed.
    expect(node.machine.commandsApplied - before).toBe(5);
  });

  const NO_GROUP = "NOGROUP No such key 'x' or consumer group 'g' in XREADGROUP with GROUP option";
  const GROUP_GONE = 'NOGROUP the consumer group this client was blocked on no longer exists';

  test.each([
    ['XGROUP DESTROY x g', [GROUP_GONE, NO_GROUP]],
    ['SET x string', [Errors.wrongType, Errors.wrongType]],
    ...['DEL x', 'RENAME x y', 'FLUSHALL', 'FLUSHDB', 'SWAPDB 0 1', 'PEXPIREAT x 1'].map(
      (command): [string, string[]] => [command, [NO_GROUP, NO_GROUP]],
    ),
  ])('%s ends the wait: in the old forms, and in the new', (command, errors) => {
    const nodes = [withOldForms(), ManualNode.leader()];
    const replies = nodes.map((node) => {
      const [client] = waiting(withGroup(node), group('a'));
      send(node, node.connect(), command);
      expect(node.machine.waiters.size).toBe(0);
      return client!.take();
    });
    expect(replies).toEqual(errors.map((error) => `-${error}\r\n`));
  });

  test.each([group('a'), 'XREAD BLOCK 0 STREAMS x $'])(
    '%s gets 1000 entries in the old forms, and all in the new',
    (read) => {
      const counts = [withOldForms(), ManualNode.leader()].map((node) => {
        const [client] = waiting(withGroup(node), read);
        send(node, node.connect(), 'MULTI', ...Array.from({ length: 1001 }, () => 'XADD x * f v'), 'EXEC');
        return client!.take().split(bulk('f')).length - 1;
      });
      expect(counts).toEqual([1000, 1001]);
    },
  );

  test('a timeout, CLIENT UNBLOCK and what a transaction says', () => {
    const node = withGroup();
    const [late, asked] = waiting(node, 'XREADGROUP GROUP g a BLOCK 100 STREAMS x >', group('b'));
    node.clock.pass(200);
    commitAll(node);
    expect(late!.take()).toBe(TIMEOUT);
    expect(send(node, node.connect(), `CLIENT UNBLOCK ${clientId(3)} ERROR`)).toBe(':1\r\n');
    expect(asked!.take()).toBe(`-${Errors.unblocked}\r\n`);
    expect(send(node, late!, 'MULTI', group('a'), 'EXEC')).toBe(`${OK}+QUEUED\r\n*1\r\n${TIMEOUT}`);
  });
});

describe('XREADGROUP with CLAIM', () => {
  const claimed = (id: string): RegExp => new RegExp(`^\\*1\r\n\\*2\r\n\\$1\r\nx\r\n\\*1\r\n\\*4\r\n\\$3\r\n${id}\r\n`);

  /** Returns a leader on which the entry 1-1 has just been delivered. */
  function withPending(): ManualNode {
    const node = ManualNode.leader();
    send(node, node.connect(), 'XADD x 1-1 f v', 'XGROUP CREATE x g 0', group('first'));
    return node;
  }

  function pass(node: ManualNode, ms: number): void {
    for (let left = ms; left > 0; left -= 100) {
      node.clock.pass(100);
      commitAll(node);
    }
  }

  test('is served by a record once an entry has become idle, and the next client once it is idle again', () => {
    const node = withPending();
    const [plain, patient, a, b] = waiting(
      node,
      group('p'),
      group('q', 'CLAIM 9000'),
      group('a', 'CLAIM 500'),
      group('b', 'CLAIM 500'),
    );
    const applied = node.machine.commandsApplied;
    pass(node, 400);
    expect([a!.take(), node.machine.commandsApplied]).toEqual(['', applied]);
    pass(node, 200);
    expect(a!.take()).toBe(entries('x', `*4${entry('1-1', 'f', 'v').slice(2)}:500\r\n:1\r\n`));
    expect(b!.take()).toBe('');
    pass(node, 600);
    expect(b!.take()).toMatch(claimed('1-1'));
    expect([plain!.take(), patient!.take(), node.machine.waiters.size]).toEqual(['', '', 2]);
  });

  test('learns of entries that become pending while it waits, also behind a client like it that leaves', () => {
    const node = withPending();
    const other = node.connect();
    send(node, other, 'XACK x g 1-1');
    const [, leaving, late] = waiting(node, group('p'), group('a', 'CLAIM 500'), group('b', 'CLAIM 500'));
    send(node, other, 'XADD x 2-1 f v');
    expect(send(node, other, `CLIENT UNBLOCK ${clientId(leaving!.id)}`)).toBe(':1\r\n');
    pass(node, 700);
    expect(late!.take()).toMatch(claimed('2-1'));
  });

  test.each(['XNACK x g FAIL IDS 1 1-1', 'XCLAIM x g other 0 1-1 IDLE 5000'])('is served at once by %s', (command) => {
    const node = withPending();
    const [plain, client] = waiting(node, group('p'), group('a', 'CLAIM 5000'));
    send(node, node.connect(), command);
    expect(client!.take()).toMatch(claimed('1-1'));
    expect(plain!.take()).toBe('');
  });

  test.each(['XACK x g 1-1', 'XDEL x 1-1'])('waits on after %s, and is not run again and again', (command) => {
    const node = withPending();
    const [client] = waiting(node, group('a', 'CLAIM 200'));
    send(node, node.connect(), command);
    pass(node, 400);
    const applied = node.machine.commandsApplied;
    pass(node, 1000);
    expect([client!.take(), node.machine.commandsApplied]).toEqual(['', applied]);
  });

  test('is served after a snapshot has taken over', () => {
    const node = withPending();
    const [client] = waiting(node, group('a', 'CLAIM 500'));
    const { waiters } = node.machine;
    const kept = [...restored(snapshotOf(node.machine)).waiters];
    waiters.clear();
    for (const waiter of kept) waiters.add(waiter);
    pass(node, 300);
    expect(client!.take()).toBe('');
    pass(node, 400);
    expect(client!.take()).toMatch(claimed('1-1'));
  });
});

describe('XREAD', () => {
  test('with + waits for an entry of an empty stream, and gets the last one', () => {
    const node = ManualNode.leader();
    const writer = node.connect();
    send(node, writer, 'XADD x MAXLEN 0 1-1 f v');
    const [client] = waiting(node, 'XREAD BLOCK 0 STREAMS x +');
    send(node, writer, 'XGROUP CREATE x g 0');
    expect(client!.take()).toBe('');
    send(node, writer, 'MULTI', 'XADD x 2-1 f v', 'XADD x 3-1 f w', 'EXEC');
    expect(client!.take()).toBe(entries('x', entry('3-1', 'f', 'w')));
  });

  test('waits on its own node, without a word in the log, for what comes after it was asked', () => {
    const node = ManualNode.leader();
    const writer = node.connect();
    send(node, writer, 'XADD x 1-1 f old');
    const index = node.machine.appliedIndex;
    const [client, other] = waiting(node, 'XREAD BLOCK 0 STREAMS x y $ 0', 'XREAD BLOCK 0 STREAMS y $');
    expect([node.machine.appliedIndex, node.machine.waiters.size]).toEqual([index, 0]);
    expect(send(node, writer, 'XADD x 2-1 f new')).toBe(bulk('2-1'));
    expect(client!.take()).toBe(entries('x', entry('2-1', 'f', 'new')));
    expect(other!.take()).toBe('');
    send(node, writer, 'XADD y 1-1 f v');
    expect(other!.take()).toBe(entries('y', entry('1-1', 'f', 'v')));
    expect(send(node, client!, 'PING')).toBe('+PONG\r\n');
  });

  test('gets the entries of all streams that grew together, which its next read from $ would miss', () => {
    const node = ManualNode.leader();
    const [client] = waiting(node, 'XREAD BLOCK 0 STREAMS x idle y $ $ $');
    send(node, node.connect(), 'MULTI', 'XADD y 1-1 f b', 'XADD x 2-1 f a', 'EXEC');
    const streams = [entries('x', entry('2-1', 'f', 'a')), entries('y', entry('1-1', 'f', 'b'))];
    expect(client!.take()).toBe(`*2\r\n${streams.map((one) => one.slice('*1\r\n'.length)).join('')}`);
  });

  test('a command behind it waits for its answer, in order', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    expect(send(node, client, 'SET a 1', 'XREAD BLOCK 0 STREAMS x $', 'SET a 2', 'PING')).toBe(OK);
    const writer = node.connect();
    expect(send(node, writer, 'GET a', 'XADD x 1-1 f v')).toBe(`${bulk('1')}${bulk('1-1')}`);
    commitAll(node);
    expect(client.take()).toBe(`${entries('x', entry('1-1', 'f', 'v'))}${OK}+PONG\r\n`);
    expect(send(node, writer, 'GET a')).toBe(bulk('2'));
  });

  test('is not woken by what a transaction takes back, nor by another type', () => {
    const node = ManualNode.leader();
    const [client] = waiting(node, 'XREAD BLOCK 0 STREAMS x $');
    const writer = node.connect();
    send(
      node,
      writer,
      'MULTI',
      'XADD x 5-1 f v',
      'DEL x',
      'EXEC',
      'LPUSH x a',
      'DEL x',
      'XGROUP CREATE x g $ MKSTREAM',
      'XADD x MAXLEN 0 0-1 f v',
    );
    expect(client!.take()).toBe('');
    send(node, writer, 'XADD x 1-1 f v');
    expect(client!.take()).toBe(entries('x', entry('1-1', 'f', 'v')));
  });

  test.each(['RENAME y x', 'COPY y x', 'SWAPDB 0 1'])('is woken by %s', (bring) => {
    const node = ManualNode.leader();
    const writer = node.connect();
    send(node, writer, 'XADD y 1-1 f v', 'SELECT 1', 'XADD x 1-1 f v', 'SELECT 0');
    const [client] = waiting(node, 'XREAD BLOCK 0 STREAMS x 0');
    send(node, writer, bring);
    expect(client!.take()).toBe(entries('x', entry('1-1', 'f', 'v')));
  });

  test('ends with its timeout, CLIENT UNBLOCK, its connection and its node', () => {
    const node = ManualNode.leader();
    const [late, asked, timed, gone, closed] = waiting(
      node,
      'XREAD BLOCK 100 STREAMS x $',
      ...Array.from({ length: 4 }, () => 'XREAD BLOCK 0 STREAMS x $'),
    );
    node.clock.pass(50);
    expect(late!.take()).toBe('');
    node.clock.pass(100);
    expect(late!.take()).toBe(TIMEOUT);
    const other = node.connect();
    expect(
      send(
        node,
        other,
        `CLIENT UNBLOCK ${clientId(2)} ERROR`,
        `CLIENT UNBLOCK ${clientId(3)}`,
        `CLIENT UNBLOCK ${clientId(3)}`,
      ),
    ).toBe(':1\r\n:1\r\n:0\r\n');
    expect([asked!.take(), timed!.take()]).toEqual([`-${Errors.unblocked}\r\n`, TIMEOUT]);
    node.server.ended(gone!);
    closed!.destroy();
    node.clock.endTurn();
    expect(node.server.blocked.size).toBe(0);
  });

  test('is not idle, as `timeout` takes it, and goes on waiting without a leader', () => {
    const node = ManualNode.leader();
    expect(send(node, node.connect(), 'CONFIG SET timeout 5')).toBe(OK);
    const [client] = waiting(node, 'XREAD BLOCK 0 STREAMS x $');
    node.state('follower', 0, 2);
    node.clock.pass(10_000);
    node.state('leader', 1, 3);
    node.noop();
    send(node, node.connect(), 'XADD x 1-1 f v');
    expect(client!.take()).toBe(entries('x', entry('1-1', 'f', 'v')));
  });

  test('looks again when another state has taken over', () => {
    const node = ManualNode.leader();
    const [client, other] = waiting(node, 'XREAD BLOCK 0 STREAMS x $', 'XREAD BLOCK 0 STREAMS y $');
    const ahead = ManualNode.leader();
    send(ahead, ahead.connect(), 'SET a 1', 'XADD x 1-1 f v');
    send(ahead, ahead.connect(), 'SET a 2');
    node.machine.adopt(ahead.machine);
    node.server.stateChanged();
    expect(client!.take()).toBe(entries('x', entry('1-1', 'f', 'v')));
    // Its next changes are heard of, too.
    const db = node.machine.keyspace.database(0);
    db.copyTo(db.find(Buffer.from('x'), 0, 1), db, Buffer.from('y'), 0, 1);
    node.server.flush();
    expect(other!.take()).toBe(entries('y', entry('1-1', 'f', 'v')));
  });

  test('the waiters of a machine that was taken over hear of no more changes', () => {
    const [node, ahead] = [ManualNode.leader(), ManualNode.leader()];
    waiting(ahead, 'BLPOP list 0');
    const listen = vi.spyOn(ahead.machine.keyspace, 'listen');
    node.machine.adopt(ahead.machine);
    expect(listen.mock.calls.some(([listener, isOn]) => listener === ahead.machine.waiters && !isOn)).toBe(true);
  });

  test('in a transaction nobody waits', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    expect(
      send(
        node,
        client,
        'MULTI',
        'XREAD BLOCK 0 STREAMS x $',
        'EXEC',
        'MULTI',
        'XREAD BLOCK 0 STREAMS x $',
        'SET a 1',
        'EXEC',
      ),
    ).toBe(`${OK}+QUEUED\r\n*1\r\n${TIMEOUT}${OK}+QUEUED\r\n+QUEUED\r\n*2\r\n${TIMEOUT}${OK}`);
  });
});
