// The limits on one reply, and on the names that a node keeps for its clients, follow the memory limit.
import { afterEach, describe, expect, test } from 'vitest';
import { GiB, MiB } from '../../../src/base/limits.ts';
import { replyBytesOf, waitingLimitsOf } from '../../../src/base/memory-needs.ts';
import { tooManyWaitError } from '../../../src/commands/errors.ts';
import { packedLoadBytes } from '../../../src/store/keyspace/large-values.ts';
import { ManualNode, type ManualSocket, resp } from '../manual-node.ts';

afterEach(() => void (ManualNode.serverOptions = {}));

/** Returns a leader that can spare 16 MiB for a script, and 32 MiB for a reply. */
function smallNode(): ManualNode {
  ManualNode.serverOptions = { heapBytes: 4 * GiB, machineBytes: 128 * MiB };
  const node = ManualNode.leader('--memory-limit', '128mb', '--maxmemory-clients', '1gb');
  node.clock.pass(200);
  node.commitAll();
  return node;
}

function ask(node: ManualNode, client: ManualSocket, ...commands: (readonly string[])[]): string {
  client.sendBytes(...commands.map(resp));
  node.commitAll();
  return client.take();
}

const names = (count: number, prefix = 'k'): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const times = (count: number, text: string): string[] => Array.from({ length: count }, () => text);

describe('a reply', () => {
  test('may take half of what the data leave free', () => {
    expect(replyBytesOf(0, GiB, 'node', 0)).toBe(Infinity);
    expect(replyBytesOf(512 * MiB, 0, 'node', 0)).toBe(173 * MiB);
    expect(replyBytesOf(512 * MiB, 156 * MiB, 'node', 0)).toBe(87 * MiB);
    expect(replyBytesOf(128 * MiB, 0, 'node', 0)).toBe(32 * MiB);
  });

  test('may always have the largest string', () => {
    expect(replyBytesOf(2 * GiB, 1500 * MiB, 'node', packedLoadBytes(512 * MiB))).toBeGreaterThan(513 * MiB);
  });

  test('is an error if it is longer, and the connection goes on', () => {
    const node = smallNode();
    const client = node.connect();
    ask(node, client, ['SET', 'big', 'x'.repeat(MiB)]);
    expect(ask(node, client, ['MGET', ...times(3000, 'big')], ['PING'])).toBe(
      `-ERR a reply is longer than ${32 * MiB} bytes; ask for less at a time, try again when other replies have left, or give the node more memory\r\n+PONG\r\n`,
    );
  });

  test('is not charged for the replies before it', () => {
    const node = smallNode();
    const client = node.connect();
    ask(node, client, ['SET', 'big', 'x'.repeat(MiB)]);
    expect(ask(node, client, ['MGET', ...times(10, 'big')], ['MGET', ...times(30, 'big')]).length).toBeGreaterThan(
      40 * MiB,
    );
  });
});

describe('blocked clients', () => {
  const REFUSED = `-${tooManyWaitError({ keys: 100_000, bytes: 8 * MiB })}\r\n`;
  const xread = (keys: readonly string[]): string[] => [
    ...['XREAD', 'BLOCK', '0', 'STREAMS'],
    ...keys,
    ...times(keys.length, '$'),
  ];
  const blpop = (keys: readonly string[]): string[] => ['BLPOP', ...keys, '0'];

  test('have limits that follow the spare memory', () => {
    expect(waitingLimitsOf(GiB)).toEqual({ keys: 1_000_000, bytes: 64 * MiB });
    expect(waitingLimitsOf(208 * MiB)).toEqual({ keys: 243_419, bytes: 13 * MiB });
  });

  test.each([blpop, xread])('cannot send one command with more keys to the log ($name)', (command) => {
    const node = smallNode();
    const client = node.connect();
    client.sendBytes(resp(command(names(100_001))));
    expect(client.take()).toBe('-ERR a blocking command may wait for 100000 keys at most\r\n');
    expect(node.proposals).toEqual([]);
  });

  test.each([blpop, xread])('share the limit, also if they arrive together ($name)', (command) => {
    const node = smallNode();
    const [first, second] = [node.connect(), node.connect()];
    for (const client of [first, second]) client.sendBytes(resp(command(names(60_000))));
    node.commitAll();
    expect([first.take(), second.take()]).toEqual(['', REFUSED]);
    first.destroy();
    node.clock.pass(50);
    node.commitAll();
    expect(ask(node, second, command(names(60_000)))).toBe('');
  });

  test('leave a command that finds an element alone', () => {
    const node = smallNode();
    const client = node.connect();
    ask(node, node.connect(), blpop(names(100_000)));
    expect(ask(node, client, ['RPUSH', 'q', 'a'], blpop(['q']))).toBe(':1\r\n*2\r\n$1\r\nq\r\n$1\r\na\r\n');
    expect(ask(node, client, blpop(['q']))).toBe(REFUSED);
  });
});

test.each(['WATCH', 'SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE'])('%s refuses more names than fit', (command) => {
  const node = smallNode();
  const client = node.connect();
  expect(ask(node, client, [command, ...names(40_000)])).not.toMatch(/^-/);
  expect(ask(node, client, [command, ...names(40_000, 'other')])).toMatch(
    /^-ERR the watched keys and subscriptions of a connection may take 32 MiB/,
  );
  expect(client.closing).toBe(false);
});

test('tracked keys take a sixteenth of the memory at most', () => {
  const node = smallNode();
  const client = node.connect();
  ask(node, client, ['HELLO', '3'], ['CLIENT', 'TRACKING', 'ON']);
  const keys = names(1000, 'k'.repeat(10_000));
  expect(ask(node, client, ['MGET', ...keys])).toContain(`invalidate\r\n*1\r\n$10001\r\n${keys[0]}\r\n`);
});
