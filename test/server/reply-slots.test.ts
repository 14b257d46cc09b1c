// Replies leave in the order of their commands, and yet a command does not wait for those before it unless its outcome
// depends on them.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { freshSeed } from '../lib/seeds.ts';
import { ManualNode, resp } from './manual-node.ts';

const OK = '+OK\r\n';
const QUEUED = '+QUEUED\r\n';

/** Commits what is proposed, and what clients go on with thereupon. */
function commitAll(node: ManualNode): void {
  while (node.commitAll().length > 0);
}

describe('commands that do not wait for the replies before them', () => {
  test('a hundred pipelined transactions are one log entry', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.send(...Array.from({ length: 100 }, (_, i) => ['MULTI', `SET k${i} v`, 'EXEC']).flat());
    expect(node.commitAll().length).toBeLessThanOrEqual(4);
    expect(client.take()).toBe(`${OK}${QUEUED}*1\r\n${OK}`.repeat(100));
  });

  test('SELECT, MULTI, PING and refusals between writes', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.send('SET a 1', 'SELECT 1', 'SET a 2', 'PING', 'NOSUCH', 'SET a', 'SELECT 0', 'INCR a');
    expect(client.take()).toBe('');
    expect(node.commitAll()).toEqual([3]);
    expect(client.take()).toMatch(
      /^\+OK\r\n\+OK\r\n\+OK\r\n\+PONG\r\n-ERR unknown command .*\r\n-ERR wrong number .*\r\n\+OK\r\n:2\r\n$/,
    );
  });

  test('HELLO: each reply is in the protocol of when its command was read', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.send(
      'HSET h f v',
      'SET a 1',
      'HGETALL h',
      'HELLO 3',
      'HGETALL h',
      'SET a 2 GET',
      'GET none',
      'HELLO 2',
      'GET none',
    );
    node.commitAll();
    const replies = client.take();
    expect(replies).toContain('*2\r\n$1\r\nf\r\n$1\r\nv\r\n%7\r\n');
    expect(replies).toContain('%1\r\n$1\r\nf\r\n$1\r\nv\r\n$1\r\n1\r\n_\r\n*14\r\n');
    expect(replies.endsWith('*0\r\n$-1\r\n')).toBe(true);
  });
});

describe('commands that wait', () => {
  test('EXEC for the versions that its WATCH takes, and MULTI before it does not', () => {
    const node = ManualNode.leader();
    const [client, other] = [node.connect(), node.connect()];
    client.send('SET a 1', 'WATCH a', 'MULTI', 'SET a 2', 'EXEC');
    commitAll(node);
    expect(client.take()).toBe(`${OK}${OK}${OK}${QUEUED}*1\r\n${OK}`);
    client.send('WATCH a');
    other.send('SET a 3');
    node.commitAll();
    client.send('SET b 1', 'MULTI', 'SET a 4', 'EXEC', 'GET a');
    commitAll(node);
    expect(client.take()).toBe(`${OK}${OK}${OK}${QUEUED}*-1\r\n$1\r\n3\r\n`);
  });

  test('an UNWATCH behind a WATCH that is not answered ends it', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    client.send('WATCH a', 'UNWATCH', 'MULTI', 'SET a 1', 'EXEC');
    expect(node.forwards).toEqual([]);
    node.answerRead();
    node.commitForward(node.forwards[0]!);
    expect(client.take()).toBe(`${OK}${OK}${OK}${QUEUED}*1\r\n${OK}`);
  });

  test('a WATCH that fails aborts the transaction that was sent with it', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    client.send('WATCH a', 'MULTI', 'SET a 1', 'EXEC');
    node.clock.pass(5000);
    expect(client.take()).toMatch(/^-CLUSTERDOWN .*\r\n\+OK\r\n\+QUEUED\r\n-EXECABORT .*\r\n$/);
    expect(node.forwards).toEqual([]);
  });

  test('INFO and the like for the writes before them', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.send('SET a 1', 'HOLDFAST INDEX');
    node.commitAll();
    expect(client.take()).toBe(`${OK}:${node.machine.appliedIndex}\r\n`);
  });
});

test('more replies than a client may have waiting are not taken on', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  const ping = resp(['PING', 'x'.repeat(100_000)]);
  client.sendBytes(resp(['SET', 'a', '1']), ...Array.from({ length: 100 }, () => ping));
  expect(client.paused).toBe(true);
  node.commitAll();
  expect(client.take().length).toBeGreaterThan(10_000_000);
  expect(client.paused).toBe(false);
});

/** Commands whose replies depend on those before them on the connection, in any order. */
function stream(random: Prng): string[] {
  const key = (): string => `k${random.below(3)}`;
  const makers = [
    () => `SET ${key()} ${random.below(100)}`,
    () => `SET ${key()} ${random.below(100)}`,
    () => `INCR ${key()}`,
    () => `GET ${key()}`,
    () => `HSET ${key()} f v`,
    () => `HGETALL ${key()}`,
    () => `DEL ${key()}`,
    () => 'MULTI',
    () => 'MULTI',
    () => 'EXEC',
    () => 'EXEC',
    () => 'DISCARD',
    () => `WATCH ${key()}`,
    () => 'UNWATCH',
    () => `SELECT ${random.below(3)}`,
    () => `HELLO ${random.pick([2, 3])}`,
    () => 'PING',
    () => 'NOSUCH',
    () => 'GET',
    () => 'SELECT x',
    () => `SET ${key()} v EX 0`,
    () => `CLIENT REPLY ${random.pick(['ON', 'ON', 'OFF', 'SKIP'])}`,
    () => 'CLIENT GETNAME',
    () => `CLIENT SETNAME n${random.below(5)}`,
    () => 'DBSIZE',
    () => 'READONLY',
    () => 'READWRITE',
    () => 'RESET',
  ];
  return Array.from({ length: 60 }, () => random.pick(makers)());
}

test('a transaction that only reads, and waits for a write, stays in its database when a SELECT follows', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  client.send('SET k v', 'MULTI', 'GET k', 'EXEC', 'SELECT 1', 'GET k');
  node.commitAll();
  expect(client.take()).toBe('+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n$1\r\nv\r\n+OK\r\n$-1\r\n');
});

test('a pipeline gives the replies that its commands give one at a time', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const node = ManualNode.leader();
  const run = (parts: string[][]): string => {
    const client = node.connect();
    for (const part of [['FLUSHALL'], ...parts]) {
      client.send(...part);
      commitAll(node);
    }
    client.destroy();
    node.clock.endTurn();
    return client.take().replace(/(id|proto)\r\n:\d+/g, '$1');
  };
  for (let i = 0; i < 25; i++) {
    const commands = stream(random);
    const at = random.below(commands.length);
    const oneByOne = run(commands.map((command) => [command]));
    expect(run([commands]), `seed ${seed}, stream ${i}: ${commands.join('; ')}`).toBe(oneByOne);
    expect(run([commands.slice(0, at), commands.slice(at)]), `seed ${seed}, stream ${i}, cut at ${at}`).toBe(oneByOne);
  }
});
