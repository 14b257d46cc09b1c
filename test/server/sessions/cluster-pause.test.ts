// CLIENT PAUSE for all members: its way through the log, the writes that it catches on their way, and its end.
import { describe, expect, onTestFinished, test } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { beginNewCluster } from '../../../src/snapshots/restore/restore.ts';
import { bytesOf, MEMCACHED_PORT, WITH_PORT } from '../../features/memcached/cache-node.ts';
import { reloaded } from '../../features/slots/manual-shards.ts';
import { ManualNode, type ManualSocket, resp } from '../manual-node.ts';

const YEAR_MS = 365 * 86_400_000;

/** Commits a record of another member's own. */
function logElsewhere(node: ManualNode, command: readonly string[]): void {
  const [builder, bytes] = [new RecordBuilder(0, 0), resp(command)];
  builder.begin(RecordKind.command, 2, 0, { node: 3, boot: 1 }, 0, 1);
  builder.put(bytes, 0, bytes.length);
  builder.end();
  node.commitOther(makeEntry(EntryKind.commands, MACHINE_VERSION, 1, node.clock.wallMs(), builder.take()));
}

const orderElsewhere = (node: ManualNode, ...order: string[]): void =>
  logElsewhere(node, ['HOLDFAST', 'PAUSE', ...order]);

/** Plays the rest of the cluster, until the node asks for nothing more. */
function settle(node: ManualNode): void {
  for (let round = 0; round < 8; round++) {
    node.commitAll();
    for (const forward of node.forwards) node.commitForward(forward);
    if (node.outbox.some(({ type }) => type === 'read-index')) node.answerRead();
    node.clock.pass(5);
  }
}

function ask(node: ManualNode, socket: ManualSocket, ...commands: string[]): string {
  socket.send(...commands);
  settle(node);
  return socket.take();
}

const askOnce = (node: ManualNode, ...commands: string[]): string => ask(node, node.connect(), ...commands);

describe('the order', () => {
  test('is answered once it is committed, also on a follower, and is part of the state', () => {
    const node = ManualNode.follower();
    const control = node.connect();
    control.send('CLIENT PAUSE 60000 WRITE');
    node.answerRead();
    node.clock.pass(20);
    expect([control.take(), node.forwards.length]).toEqual(['', 1]);
    settle(node);
    expect(control.take()).toBe('+OK\r\n');
    expect(reloaded(node.machine).digest()).toEqual(node.machine.digest());
    expect(reloaded(node.machine).pause.present).toMatchObject({ mode: 'write' });
  });

  test('is not inherited by a restore', () => {
    const node = ManualNode.leader();
    askOnce(node, `CLIENT PAUSE ${YEAR_MS} WRITE`);
    const restored = reloaded(node.machine);
    beginNewCluster(restored);
    expect(restored.pause.present).toBeUndefined();
  });

  test.each([
    ['NODE', [], 'CLIENT PAUSE 60000 WRITE NODE'],
    ['admin-scope node', ['--admin-scope', 'node'], 'CLIENT PAUSE 60000 WRITE'],
  ])('concerns one node with %s', (_, directives, command) => {
    const node = ManualNode.leader(...directives);
    const { appliedIndex } = node.machine;
    const client = node.connect();
    expect([askOnce(node, command), ask(node, client, 'SET k 1')]).toEqual(['+OK\r\n', '']);
    expect([node.machine.appliedIndex, node.machine.pause.present]).toEqual([appliedIndex, undefined]);
    expect([askOnce(node, 'CLIENT UNPAUSE'), client.take()]).toEqual(['+OK\r\n', '+OK\r\n']);
  });

  test('is refused until the upgrade is finished, and pauses nobody', () => {
    ManualNode.othersVersion = MACHINE_VERSION_FLOOR;
    onTestFinished(() => void (ManualNode.othersVersion = MACHINE_VERSION));
    const node = ManualNode.leader();
    expect(askOnce(node, 'CLIENT PAUSE 60000 WRITE', 'SET k 1')).toMatch(/^-ERR .*machine version.*add NODE.*\r\n\+OK/);
    expect(askOnce(node, 'CLIENT PAUSE 60000 WRITE NODE', 'CLIENT UNPAUSE', 'SET k 1')).toBe('+OK\r\n'.repeat(3));
  });

  test('needs only the right to CLIENT PAUSE, and no client can log it by itself', () => {
    const node = ManualNode.leader();
    expect(askOnce(node, 'ACL SETUSER op on >x +client|pause', 'HOLDFAST PAUSE write 1000')).toMatch(/^\+OK\r\n-ERR /);
    expect(askOnce(node, 'AUTH op x', 'CLIENT PAUSE 1000 WRITE', 'CLIENT UNPAUSE')).toMatch(/^(\+OK\r\n){2}-NOPERM/);
  });

  test('begins behind its transaction, whose reply waits for it, as do the next commands', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.send('MULTI', 'INCR n', 'CLIENT PAUSE 60000 WRITE', 'INCR n', 'EXEC', 'INCR n');
    node.commitOne(node.proposals[0]!);
    expect(client.take()).not.toContain(':2');
    settle(node);
    expect([client.take(), askOnce(node, 'GET n')]).toEqual([expect.stringMatching(/\+OK\r\n:2\r\n$/), '$1\r\n2\r\n']);
  });
});

describe('a transaction that reads behind its pause', () => {
  const offsetIn = (text: string): string => /master_repl_offset:(\d+)/.exec(text)![1]!;

  test.each(['WRITE', 'ALL', 'WRITE NODE'])('sees the last write and the final offset, with %s', (form) => {
    const node = ManualNode.leader('--read-consistency', 'lease');
    const [tool, writer] = [node.connect(), node.connect()];
    askOnce(node, 'SET n 1', 'INFO replication');
    writer.send('INCR n');
    const replies = ask(node, tool, 'MULTI', `CLIENT PAUSE 60000 ${form}`, 'GET n', 'INFO replication', 'EXEC');
    expect([writer.take(), replies]).toEqual([':2\r\n', expect.stringContaining('*3\r\n+OK\r\n$1\r\n2\r\n')]);
    expect(offsetIn(replies)).toBe(offsetIn(node.server.info(undefined, ['replication'])));
    expect(ask(node, writer, 'INCR n')).toBe('');
    expect([ask(node, tool, 'CLIENT UNPAUSE'), writer.take()]).toEqual(['+OK\r\n', ':3\r\n']);
    ask(node, tool, 'MULTI', `CLIENT PAUSE 60000 ${form}`, 'EXEC');
    expect(ask(node, writer, 'INCR n')).toBe('');
  });

  test("waits for its connection's earlier writes, also on a follower", () => {
    const node = ManualNode.follower();
    const replies = askOnce(node, 'INCR n', 'MULTI', 'CLIENT PAUSE 60000 WRITE', 'INFO raft', 'EXEC', 'PING');
    expect(replies).toMatch(/^:1\r\n[^]*cluster_pause:write[^]*\+PONG\r\n$/);
  });

  test.each([
    ['writes', ['MULTI', 'SET k 1']],
    ['watches', ['WATCH k', 'MULTI']],
    ['ends a pause', ['MULTI', 'CLIENT UNPAUSE']],
  ])('is refused if it also %s', (_, first) => {
    const node = ManualNode.leader();
    const replies = askOnce(node, ...first, 'CLIENT PAUSE 60000 WRITE', 'INFO replication', 'EXEC', 'INCR k');
    expect(replies).toMatch(/-EXECABORT .*CLIENT PAUSE.*\r\n:1\r\n$/);
  });

  test('pauses nobody if it is aborted, its pause is invalid, or its user has lost the right', () => {
    const node = ManualNode.leader();
    const op = node.connect();
    expect(askOnce(node, 'MULTI', 'CLIENT PAUSE 60000', 'DBSIZE', 'NOSUCH', 'EXEC')).toContain('previous errors');
    expect(askOnce(node, 'MULTI', 'CLIENT PAUSE 60000 x', 'DBSIZE', 'EXEC')).toContain('*2\r\n-ERR CLIENT PAUSE mode');
    ask(node, op, 'ACL SETUSER op on >x +@all', 'AUTH op x', 'MULTI', 'CLIENT PAUSE 60000', 'DBSIZE');
    askOnce(node, 'ACL SETUSER op -client|pause');
    expect([ask(node, op, 'EXEC'), node.machine.pause.present]).toEqual([expect.stringContaining('NOPERM'), undefined]);
  });

  test('gets the refusal of its pause in the place of OK', () => {
    ManualNode.othersVersion = MACHINE_VERSION_FLOOR;
    onTestFinished(() => void (ManualNode.othersVersion = MACHINE_VERSION));
    const replies = askOnce(ManualNode.leader(), 'MULTI', 'CLIENT PAUSE 60000 WRITE', 'DBSIZE', 'EXEC');
    expect(replies).toMatch(/\*2\r\n-ERR .*add NODE.*\r\n:0\r\n$/);
  });
});

describe('writes that stand behind the pause in the log', () => {
  const PIPELINE = ['RPUSH l a', 'LLEN l', 'SCRIPT FLUSH', 'MULTI', 'RPUSH l b', 'EXEC', 'RPUSH l c', 'BLPOP l 0'];
  const REPLIES = ':1\r\n:1\r\n+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:2\r\n:3\r\n*2\r\n$1\r\nl\r\n$1\r\na\r\n';

  function caught(...commands: string[]): { node: ManualNode; client: ManualSocket } {
    const node = ManualNode.follower();
    const client = node.connect();
    client.send(...commands);
    if (node.outbox.some(({ type }) => type === 'read-index')) node.answerRead();
    orderElsewhere(node, 'write', String(YEAR_MS));
    settle(node);
    return { node, client };
  }

  test('wait, count as blocked, and run in order once any member ends it', () => {
    const { node, client } = caught(...PIPELINE);
    expect([client.take(), askOnce(node, 'EXISTS l')]).toEqual(['', ':0\r\n']);
    expect(askOnce(node, 'INFO clients')).toContain('blocked_clients:1');
    expect(askOnce(node, 'SCRIPT FLUSH')).toBe('+OK\r\n');
    orderElsewhere(node, 'END');
    settle(node);
    expect(client.take()).toBe(REPLIES);
  });

  test('outlast the patience for a write, and a new leader', () => {
    const { node, client } = caught('INCR n');
    for (let i = 0; i < 600; i++) settle(node);
    node.state('leader', 1, 3);
    node.noop();
    for (let i = 0; i < 200; i++) settle(node);
    expect([client.take(), askOnce(node, 'CLIENT UNPAUSE'), client.take()]).toEqual(['', '+OK\r\n', ':1\r\n']);
  });

  test('are not overtaken if the pause ends between two of them', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    client.send('RPUSH l a');
    client.send('RPUSH l b');
    const [first, second] = node.forwards;
    orderElsewhere(node, 'write', '60000');
    node.commitForward(first!);
    orderElsewhere(node, 'END');
    client.send('RPUSH l c');
    node.commitForward(second!);
    settle(node);
    expect(client.take()).toBe(':1\r\n:2\r\n:3\r\n');
    expect(ask(node, client, 'LRANGE l 0 -1').match(/[abc]/g)).toEqual(['a', 'b', 'c']);
  });

  test('keep their id, and a WATCH sees what happened before the pause ended', () => {
    const node = ManualNode.follower();
    const [once, watcher, other] = [node.connect(), node.connect(), node.connect()];
    const id = `${node.clock.wallMs()}-a`;
    ask(node, watcher, 'WATCH w');
    other.send('SET w 1');
    once.send(`HOLDFAST ONCE ${id} INCR n`);
    watcher.send('MULTI', 'SET w 2', 'EXEC');
    orderElsewhere(node, 'write', '60000');
    settle(node);
    expect([once.take(), other.take(), watcher.take()]).toEqual(['', '', '+OK\r\n+QUEUED\r\n']);
    askOnce(node, 'CLIENT UNPAUSE');
    expect([once.take(), other.take(), watcher.take()]).toEqual([':1\r\n', '+OK\r\n', '*-1\r\n']);
    expect(ask(node, once, `HOLDFAST ONCE ${id} INCR n`)).toBe(':1\r\n');
  });

  test("include those of memcached's clients", () => {
    const node = ManualNode.follower(...WITH_PORT);
    const [early, late] = [node.connect(MEMCACHED_PORT), node.connect(MEMCACHED_PORT)];
    early.sendBytes(bytesOf('set n 0 0 1\r\n1\r\nincr n 1\r\n'));
    orderElsewhere(node, 'write', '60000');
    settle(node);
    late.sendBytes(bytesOf('get n\r\nset k 0 0 1\r\nx\r\n'));
    settle(node);
    expect([early.take(), late.take(), node.server.pause.held.isIdle]).toEqual(['', 'END\r\n', false]);
    askOnce(node, 'CLIENT UNPAUSE');
    expect([early.take(), late.take()]).toEqual(['STORED\r\n2\r\n', 'STORED\r\n']);
  });

  test('are dropped with their client', () => {
    const { node, client } = caught('INCR n');
    node.server.ended(client);
    expect(askOnce(node, 'CLIENT UNPAUSE', 'INCR n')).toBe('+OK\r\n:1\r\n');
  });

  test('do not delay a stop, which closes their connection', () => {
    const { node, client } = caught('INCR n');
    node.engine.gracefulStop.begin();
    node.clock.pass(300);
    expect([client.take(), client.closing]).toEqual(['', true]);
  });
});

describe('a pause', () => {
  test('ends by log time, although nothing else is logged', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    askOnce(node, 'CLIENT PAUSE 1000 WRITE', 'CLIENT PAUSE 10 WRITE');
    client.send('INCR n');
    node.clock.pass(800);
    settle(node);
    expect(client.take()).toBe('');
    node.clock.pass(300);
    settle(node);
    expect([client.take(), node.machine.pause.present]).toEqual([':1\r\n', undefined]);
  });

  test('shows in INFO, whatever its length', () => {
    const node = ManualNode.leader();
    expect(askOnce(node, `CLIENT PAUSE ${2n ** 62n} WRITE`, 'INFO raft')).toMatch(
      /cluster_pause:write\r\ncluster_pause_left_ms:\d{16}\r\nnode_pause:none/,
    );
    expect(reloaded(node.machine).digest()).toEqual(node.machine.digest());
  });

  test('lets keys expire, and waits time out', () => {
    const node = ManualNode.leader();
    const worker = node.connect();
    ask(node, worker, 'SET k 1 PX 200', 'BLPOP l 0.2');
    askOnce(node, 'CLIENT PAUSE 60000 WRITE');
    node.clock.pass(300);
    expect([askOnce(node, 'GET k', 'DBSIZE'), worker.take()]).toEqual(['$-1\r\n:0\r\n', '*-1\r\n']);
  });

  test('keeps an element that returns from blocked clients, until it has run out', () => {
    const node = ManualNode.leader();
    const worker = node.connect();
    ask(node, worker, 'BLMOVE jobs taken LEFT LEFT 0');
    askOnce(node, 'CLIENT PAUSE 1000 WRITE');
    logElsewhere(node, ['LPUSH', 'jobs', 'x']);
    expect([askOnce(node, 'LLEN jobs'), worker.take()]).toEqual([':1\r\n', '']);
    node.clock.pass(1100);
    expect([askOnce(node, 'PING'), worker.take()]).toEqual(['+PONG\r\n', '$1\r\nx\r\n']);
  });

  test('stalls reads with ALL, and lets an operator log in and end it', () => {
    const node = ManualNode.leader('--requirepass', 'x');
    const reader = node.connect();
    ask(node, reader, 'AUTH x');
    orderElsewhere(node, 'all', String(YEAR_MS));
    expect(ask(node, reader, 'GET k')).toBe('');
    expect(askOnce(node, 'AUTH x', 'HOLDFAST STATUS', 'CLIENT UNPAUSE')).toMatch(/^\+OK\r\n\*[^]*\+OK\r\n$/);
    expect(reader.take()).toBe('$-1\r\n');
  });

  test('is no idleness for the directive timeout', () => {
    const node = ManualNode.leader('--timeout', '1');
    const client = node.connect();
    ask(node, client, 'CLIENT PAUSE 60000 WRITE', 'INCR n');
    node.clock.pass(3000);
    expect([askOnce(node, 'CLIENT UNPAUSE'), client.take()]).toEqual(['+OK\r\n', ':1\r\n']);
  });
});
