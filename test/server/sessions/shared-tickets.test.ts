// Pipelines that mix reads and writes on a follower: which reads share a ticket, and which writes share an entry.
import { describe, expect, test } from 'vitest';
import { Errors } from '../../../src/commands/errors.ts';
import { ManualNode, type ManualSocket, resp } from '../manual-node.ts';

const OK = '+OK\r\n';
const NIL = '$-1\r\n';
const bulk = (text: string | number): string => `$${String(text).length}\r\n${text}\r\n`;
const rounds = (node: ManualNode): number => node.outbox.filter(({ type }) => type === 'read-index').length;

function follower(): { node: ManualNode; client: ManualSocket } {
  const node = ManualNode.follower();
  return { node, client: node.connect() };
}

/** Commits what is forwarded, and what is forwarded thereupon. Returns the record counts. */
function commitForwards(node: ManualNode): number[] {
  const counts: number[] = [];
  for (node.clock.pass(1); node.forwards.length > 0; node.clock.pass(1)) {
    counts.push(node.forwards[0]!.count);
    node.commitForward(node.forwards[0]!);
  }
  return counts;
}

describe('reads that arrive together', () => {
  test('need one round, and each sees exactly the writes before it', () => {
    const { node, client } = follower();
    const pairs = Array.from({ length: 300 }, (_, i) => i + 1);
    client.send(...pairs.flatMap(() => ['INCR n', 'GET n']));
    node.answerRead();
    expect(commitForwards(node)).toEqual([1, 299]);
    expect(rounds(node)).toBe(0);
    expect(client.take()).toBe(pairs.map((n) => `:${n}\r\n${bulk(n)}`).join(''));
  });

  test('share it with WATCH and with a transaction that only reads', () => {
    const { node, client } = follower();
    client.send('GET n', 'INCR n', 'WATCH n', 'MULTI', 'GET n', 'EXEC', 'GET n');
    node.answerRead();
    commitForwards(node);
    expect(client.take()).toBe(`${NIL}:1\r\n${OK}${OK}+QUEUED\r\n*1\r\n${bulk(1)}${bulk(1)}`);
  });
});

describe('a read takes a new ticket', () => {
  test('if its last byte arrives after the round has begun', () => {
    const { node, client } = follower();
    const get = resp(['GET', 'n']);
    client.sendBytes(get, get.subarray(0, -1));
    client.sendBytes(get.subarray(-1));
    node.answerRead();
    expect(client.take()).toBe(NIL);
    node.answerRead();
    expect(client.take()).toBe(NIL);
  });

  test('if it arrives while an earlier command stalls, and runs in one go with reads that need none', () => {
    const { node, client } = follower();
    client.send('GET n', 'HOLDFAST INDEX', 'GET n');
    client.send('GET n');
    node.answerRead();
    expect(client.take()).toMatch(/^\$-1\r\n:\d+\r\n\$-1\r\n$/);
    node.answerRead();
    expect(client.take()).toBe(NIL);
  });

  test('after the ticket has failed', () => {
    const { node, client } = follower();
    client.send('GET n', 'HOLDFAST INDEX', 'GET n');
    node.clock.pass(2100);
    expect(client.take()).toMatch(/^-CLUSTERDOWN [^\n]*\n:\d+\r\n$/);
    while (rounds(node) > 0) node.answerRead();
    expect(client.take()).toBe(NIL);
  });

  test('after a write has failed', () => {
    const { node, client } = follower();
    client.send('GET n', 'INCR n', 'HOLDFAST INDEX', 'GET n');
    node.answerRead();
    node.server.fail([...node.server.sessions.keys()][0]!, 1, Errors.uncertain);
    node.server.flush();
    node.clock.endTurn();
    expect(client.take()).toMatch(/^\$-1\r\n-UNCERTAIN [^\n]*\n:\d+\r\n$/);
    node.answerRead();
    expect(client.take()).toBe(NIL);
  });

  test('after the read level has risen', () => {
    const { node, client } = follower();
    client.send('READONLY', 'INCR n', 'GET n', 'READWRITE', 'GET n');
    commitForwards(node);
    expect(client.take()).toBe(`${OK}:1\r\n${bulk(1)}${OK}`);
    node.answerRead();
    expect(client.take()).toBe(bulk(1));
  });

  test.each(['BLPOP list 0', 'XREAD BLOCK 0 STREAMS stream $'])('after %s', (blocking) => {
    const { node, client } = follower();
    client.send('GET n', blocking, 'GET n');
    node.answerRead();
    commitForwards(node);
    node.connect().send('RPUSH list x', 'XADD stream * f x');
    commitForwards(node);
    expect(client.take()).toMatch(/\r\nx\r\n$/);
    node.answerRead();
    expect(client.take()).toBe(NIL);
  });

  test('after CLIENT PAUSE has held it up', () => {
    const { node, client } = follower();
    client.send('GET n', 'CLIENT PAUSE 100 NODE', 'GET n');
    node.answerRead();
    node.clock.pass(200);
    expect(client.take()).toBe(NIL + OK);
    node.answerRead();
    expect(client.take()).toBe(NIL);
  });
});

describe('TIME and INFO between writes', () => {
  test('let the writes share an entry, and INFO counts only those before it', () => {
    const { node, client } = follower();
    client.send('SET a 1', 'INFO', 'SET b 1', 'TIME', 'SET c 1', 'INFO', 'SET d 1');
    expect(commitForwards(node)).toEqual([4]);
    expect(client.take().match(/\+OK|db0:keys=\d|^\*2/gm)).toEqual(
      ['db0:keys=1', '*2', 'db0:keys=3'].flatMap((reply) => ['+OK', reply]).concat('+OK'),
    );
  });

  test("INFO's indexes and its count of changes include the writes before it", () => {
    const { node, client } = follower();
    const index = node.machine.appliedIndex + 1;
    client.send('SET a 1', 'SET b 1', 'INFO', 'SET c 1');
    expect(commitForwards(node)).toEqual([3]);
    expect(client.take().match(/^(rdb_changes_since_last_save|slave_repl_offset|raft_applied_index):\d+/gm)).toEqual([
      'rdb_changes_since_last_save:2',
      `slave_repl_offset:${index}`,
      `raft_applied_index:${index}`,
    ]);
  });

  test('TIME rises, and is not after the log time of a later write, however long the commit takes', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    const sentMs = node.clock.wallMs();
    client.send('SET a 1', 'TIME', 'SET b 1', 'TIME', 'XADD s * f v');
    node.clock.pass(40);
    node.commitAll();
    const replies = client.take();
    const [first, second] = Array.from(
      replies.matchAll(/\*2\r\n\$\d+\r\n(\d+)\r\n\$\d+\r\n(\d+)/g),
      ([, seconds, us]) => Number(seconds) * 1e6 + Number(us),
    );
    expect(first).toBeGreaterThanOrEqual(sentMs * 1000);
    expect(second).toBeGreaterThan(first!);
    expect(Math.floor(second! / 1000)).toBeLessThanOrEqual(Number(/(\d+)-0/.exec(replies)![1]));
  });

  test('MONITOR shows them in their place, with their database', () => {
    const node = ManualNode.leader();
    const monitor = node.connect();
    monitor.send('MONITOR');
    node.connect().send('SET a 1', 'TIME', 'SELECT 1', 'SET b 1');
    node.commitAll();
    const shown = Array.from(monitor.take().matchAll(/\[(\d) \S+ "(SET|TIME)/g), ([, db, name]) => `${db} ${name}`);
    expect(shown).toEqual(['0 SET', '0 TIME', '1 SET']);
  });
});
