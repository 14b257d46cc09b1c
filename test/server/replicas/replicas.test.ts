// SYNC and PSYNC on a connection: what is sent in which order, what a replica may ask, and when it is closed.
// test/replicas has the data.
import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Dump } from '../../../src/server/replicas/dump.ts';
import { ManualNode, resp, type ManualSocket } from '../manual-node.ts';

const wire = (...commands: string[]): string =>
  commands
    .map((command) => command.split(' '))
    .map((args) => `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join('')}`)
    .join('');

function write(node: ManualNode, ...commands: string[]): void {
  node.connect().send(...commands);
  node.commitAll();
}

/** A client that does not say what it can take. */
function connectReplica(node: ManualNode): ManualSocket {
  const replica = node.connect();
  replica.send('SYNC');
  node.clock.pass(100);
  const [, length, file] = /^\$(\d+)\r\n(REDIS0010[^]*)$/.exec(replica.take())!;
  expect(file).toHaveLength(Number(length));
  return replica;
}

test('without REPLCONF the length of the file is said first; then comes what is written', () => {
  const node = ManualNode.leader();
  write(node, 'SET a 1');
  const replica = connectReplica(node);
  write(node, 'SET b 2', 'SET a 3 EX 100', 'GET a', 'DEL nosuch', 'SPOP nosuch');
  expect(replica.take()).toMatch(
    /^\*2\r\n\$6\r\nSELECT\r\n\$1\r\n0\r\n\*3\r\n\$3\r\nSET\r\n\$1\r\nb\r\n\$1\r\n2\r\n\*5\r\n\$3\r\nSET\r\n\$1\r\na\r\n\$1\r\n3\r\n\$4\r\nPXAT\r\n\$13\r\n\d{13}\r\n$/,
  );
  write(node, 'SELECT 2', 'MULTI', 'LPUSH l 1 2', 'SADD s x', 'EXEC', 'MULTI', 'SADD s y', 'EXEC');
  expect(replica.take()).toBe(wire('SELECT 2', 'MULTI', 'LPUSH l 1 2', 'SADD s x', 'EXEC', 'SADD s y'));
});

test('a replica that takes an EOF delimiter has nothing behind it before it has acknowledged the file', () => {
  const node = ManualNode.leader();
  const replica = node.connect();
  replica.send('REPLCONF listening-port 6380', 'REPLCONF capa eof capa psync2', 'PSYNC ? -1');
  node.clock.pass(100);
  const [, id, eofDelimiter] =
    /^\+OK\r\n\+OK\r\n\+FULLRESYNC ([0-9a-f]+) 2\r\n\$EOF:([0-9a-f]{40})\r\nREDIS0010[^]*\2$/.exec(replica.take())!;
  expect([id, eofDelimiter]).toEqual([node.server.options.runId, expect.anything()]);
  write(node, 'SET a 1');
  expect(replica.take()).toBe('');
  replica.send('REPLCONF ACK 0');
  expect(replica.take()).toBe(wire('SELECT 0', 'SET a 1'));
  expect(node.server.replicas.heldBytes(node.server.sessions.get(1)!)).toBe(0);
});

test('small commands that wait for the acknowledgement of the file are held in few blocks, and arrive in order', () => {
  const node = ManualNode.leader();
  const replica = node.connect();
  replica.send('REPLCONF capa eof', 'SYNC');
  node.clock.pass(100);
  replica.take();
  const commands = Array.from({ length: 1000 }, (_, i) => `SET k ${i}`);
  write(node, ...commands);
  const pushes = vi.spyOn(node.server.sessions.get(1)!.order, 'push');
  replica.send('REPLCONF ACK 0');
  expect(replica.take()).toBe(wire('SELECT 0', ...commands));
  expect(pushes).toHaveBeenCalledTimes(2);
});

test('a replica is shown as one in CLIENT LIST, may not read, and is told that the node is there', () => {
  const node = ManualNode.leader('--repl-ping-replica-period', '5', '--repl-timeout', '20', '--admin-scope', 'node');
  const replica = connectReplica(node);
  const other = node.connect();
  other.send('CLIENT LIST TYPE replica');
  expect(other.take()).toContain(' flags=S ');
  replica.send('GET a');
  expect(replica.take()).toBe("-ERR Replica can't interact with the keyspace\r\n");
  node.clock.pass(5000);
  expect(replica.take()).toBe(wire('PING'));
  replica.send('REPLCONF ACK 14');
  node.clock.pass(19_000);
  expect(replica.closing).toBe(false);
  node.clock.pass(2000);
  expect(replica.closing).toBe(true);
});

test('a replica that does not read is closed by the limit of its class', () => {
  const node = ManualNode.leader('--client-output-buffer-limit', 'replica', '1mb', '0', '0');
  const replica = node.connect();
  replica.send('REPLCONF capa eof', 'SYNC');
  node.clock.pass(100);
  for (let i = 0; i < 12; i++) write(node, `SET k${i} ${'x'.repeat(100_000)}`);
  expect(replica.closing).toBe(true);
  expect(node.server.replicas.stream.size).toBe(0);
});

test('a file whose length is sent first counts once toward the limit', () => {
  const node = ManualNode.leader('--client-output-buffer-limit', 'replica', '8mb', '0', '0');
  for (let i = 0; i < 60; i++) write(node, `SET k${i} ${randomBytes(75_000).toString('base64')}`);
  expect(connectReplica(node).closing).toBe(false);
});

test('a replica that leaves before it has loaded the values of a module is logged, with what it needs', () => {
  const node = ManualNode.leader();
  write(node, 'BF.ADD a x', 'BF.ADD b x', 'SET c 1');
  const warn = vi.spyOn(node.server.log, 'warn');
  onTestFinished(() => warn.mockRestore());
  connectReplica(node);
  node.server.replicas.left(node.server.sessions.get(2)!);
  expect(warn.mock.calls).toEqual([
    [
      expect.objectContaining({ filters: 2 }),
      'a replica disconnected during a full sync that has Bloom filters: these need Redis 8 with RedisBloom',
    ],
  ]);
});

test('REPLCONF rdb-only: the file, and the end', () => {
  const node = ManualNode.leader();
  write(node, 'SET a 1');
  const tool = node.connect();
  tool.send('REPLCONF rdb-only 1', 'SYNC');
  node.clock.pass(100);
  expect(tool.take()).toMatch(/^\+OK\r\n\$\d+\r\nREDIS0010/);
  expect(tool.closing).toBe(true);
});

test('a replica is sent what SPOP has taken, however much that is', () => {
  const node = ManualNode.leader();
  const members = Array.from({ length: 130_001 }, (_, i) => String(i));
  node.connect().sendBytes(resp(['SADD', 's', ...members]));
  node.commitAll();
  const replica = connectReplica(node);
  write(node, 'SPOP s 130000');
  const reported = replica.take();
  expect(reported.match(/\$4\r\nSREM\r\n/g)).toHaveLength(130);
  expect(reported.endsWith('\r\nEXEC\r\n')).toBe(true);
  expect(node.threw).toEqual([]);
});

test('the effects of a record are not gathered for a replica beyond its limit', () => {
  const node = ManualNode.leader('--client-output-buffer-limit', 'replica', '3mb', '0', '0');
  const replica = connectReplica(node);
  const { stream } = node.server.replicas;
  const writer = node.connect();
  writer.sendBytes(
    resp([
      'EVAL',
      'local x = ("x"):rep(1000000) for i = 1, 20 do redis.call("SET", i, x) if i == 10 then redis.call("SET", "seen", 1) end end return 1',
      '0',
    ]),
  );
  const sizes: number[] = [];
  const listener = node.machine.listener!;
  const ran = listener.ran.bind(listener);
  listener.ran = (context, cause) => (ran(context, cause), void sizes.push(stream.size));
  node.commitAll();
  expect(writer.take()).toBe(':1\r\n');
  expect(sizes).toEqual([1, 1, 1, ...Array.from({ length: 19 }, () => 0)]);
  expect(replica.closing).toBe(true);
});

/**
 * Replicates as a redis-server does; `count` is its offset then: what FULLRESYNC said, and the bytes behind the dump.
 */
function connectStockReplica(node: ManualNode): { readonly socket: ManualSocket; readonly count: () => number } {
  const socket = node.connect();
  socket.send('REPLCONF capa eof', 'PSYNC ? -1');
  node.clock.pass(100);
  let offset = Number(/FULLRESYNC \S+ (\d+)/.exec(socket.take())![1]);
  return { socket, count: () => (offset += socket.take().length) };
}

function masterOffset(node: ManualNode): number {
  const client = node.connect();
  client.send('INFO replication');
  return Number(/master_repl_offset:(\d+)/.exec(client.take())![1]);
}

test('master_repl_offset is what replicas count, whenever each began, and never goes back', () => {
  const node = ManualNode.leader('--repl-ping-replica-period', '5');
  write(node, 'SET a 1', 'SELECT 1', 'SET b 2');
  const first = connectStockReplica(node);
  const before = masterOffset(node);
  first.socket.send('REPLCONF ACK 0');
  write(node, 'SET a 2', 'SPOP nosuch', 'RPUSH l 1 2');
  expect(masterOffset(node)).toBeGreaterThan(before);
  expect(first.count()).toBe(masterOffset(node));
  // All sizes of what one was told and the others were not.
  for (let bytes = 1; bytes < 130; bytes += 3) {
    const next = connectStockReplica(node);
    write(node, `SET a ${'x'.repeat(bytes)}`, 'SELECT 2', 'SET c 1');
    next.socket.send('REPLCONF ACK 0');
    write(node, 'SET a 3');
    expect([first.count(), next.count()]).toEqual([masterOffset(node), masterOffset(node)]);
    next.socket.destroy();
    node.clock.endTurn();
  }
  node.clock.pass(5000);
  expect(first.count()).toBe(masterOffset(node));
  const last = masterOffset(node);
  first.socket.destroy();
  node.clock.endTurn();
  write(node, 'SET a 4');
  expect(masterOffset(node)).toBeGreaterThan(last);
});

test('a replica counts from the offset that it was told, though entries are committed at that moment', () => {
  const node = ManualNode.leader();
  write(node, 'SET a 1');
  const load = node.cell.load.bind(node.cell);
  node.cell.load = () => {
    load();
    node.cell.commit++;
  };
  const replica = connectStockReplica(node);
  node.cell.load = load;
  replica.socket.send('REPLCONF ACK 0');
  write(node, 'SET a 2');
  expect(replica.count()).toBe(masterOffset(node));
});

test.each([1, 3])('%i dumps leave half of the time to commands, although their slices overrun', (count) => {
  const STEP_MS = 20;
  const node = ManualNode.leader();
  write(node, `SETRANGE large ${20 << 20} x`);
  const steps = vi.spyOn(Dump.prototype, 'writeSome').mockImplementation(() => void (node.clock.nowMs += STEP_MS));
  onTestFinished(() => steps.mockRestore());
  for (let i = 0; i < count; i++) node.connect().send('SYNC');
  node.clock.pass(1000);
  steps.mockClear();
  const sinceMs = node.clock.nowMs;
  node.clock.pass(5000);
  const share = (steps.mock.calls.length * STEP_MS) / (node.clock.nowMs - sinceMs);
  expect(share).toBeGreaterThan(0.4);
  expect(share).toBeLessThan(0.52);
});
