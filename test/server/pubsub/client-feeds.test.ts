// Publish and subscribe on one node under the test's thumb, the others played by it: who hears what, when, and behind
// which replies.
import { afterEach, describe, expect, test } from 'vitest';
import type { EngineMessage } from '../../../src/base/interfaces/link.ts';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import {
  decodePubSubMessage,
  encodeBatch,
  encodeCount,
  encodeCounted,
  encodePublications,
  encodeReport,
  type Publication,
  type PubSubMessage,
} from '../../../src/server/pubsub/messages.ts';
import { ManualNode, type ManualSocket, resp } from '../manual-node.ts';

const message = (channel: string, text: string): string =>
  Buffer.from(resp(['message', channel, text])).toString('latin1');
const push = (...args: string[]): string => Buffer.from(resp(args)).toString('latin1').replace('*', '>');

function subscriber(node: ManualNode, ...commands: string[]): ManualSocket {
  const client = node.connect();
  client.send(...commands);
  client.take();
  return client;
}

/** What the node has said to the engines of others since the last look. */
function said(node: ManualNode): { to: number; message: PubSubMessage | undefined }[] {
  const isSaid = (message: EngineMessage): message is Extract<EngineMessage, { type: 'to-engine' }> =>
    message.type === 'to-engine';
  const all = node.outbox.filter(isSaid);
  for (const each of all) node.outbox.splice(node.outbox.indexOf(each), 1);
  return all.map(({ to, payload }) => ({ to, message: decodePubSubMessage(payload) }));
}

const publication = (index: number, text: string): Publication => ({
  index,
  kind: 'channel',
  channel: Buffer.from('c'),
  message: Buffer.from(text),
});

/** Returns the nodes that have been sent publications since the last call. */
const withPublications = (node: ManualNode): number[] =>
  said(node).flatMap(({ to, message: each }) =>
    each?.type === 'publications' && each.publications.length > 0 ? to : [],
  );

function receive(
  node: ManualNode,
  first: number,
  publications: Publication[],
  { boot = 1, floor = 1, from = 2 } = {},
): void {
  node.deliver({
    type: 'from-engine',
    from,
    payload: encodePublications(boot, floor, first, encodeBatch(publications), {
      acknowledged: floor - 1,
      answered: 0,
    }),
  });
}

describe('clients of one node', () => {
  test('channels, patterns and shard channels; the publisher hears how many there were', () => {
    const node = ManualNode.leader();
    const a = subscriber(node, 'SUBSCRIBE news.a', 'PSUBSCRIBE news.*');
    const b = subscriber(node, 'HELLO 3', 'SSUBSCRIBE news.a', 'PSUBSCRIBE n?ws.[a-c]');
    const client = node.connect();
    client.send('PUBLISH news.a hi', 'SPUBLISH news.a ho', 'PUBLISH other x');
    expect(client.take()).toBe(':3\r\n:1\r\n:0\r\n');
    expect(a.take()).toBe(
      message('news.a', 'hi') + Buffer.from(resp(['pmessage', 'news.*', 'news.a', 'hi'])).toString(),
    );
    expect(b.take()).toBe(push('pmessage', 'n?ws.[a-c]', 'news.a', 'hi') + push('smessage', 'news.a', 'ho'));
  });

  test('in RESP2 a connection that listens may do little else; in RESP3 all', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.send('SUBSCRIBE c', 'GET k', 'PING', 'PING hi', 'CLIENT ID', 'UNSUBSCRIBE', 'PING');
    expect(client.take()).toBe(
      '*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n' +
        "-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context\r\n" +
        '*2\r\n$4\r\npong\r\n$0\r\n\r\n*2\r\n$4\r\npong\r\n$2\r\nhi\r\n' +
        "-ERR Can't execute 'client|id': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context\r\n" +
        '*3\r\n$11\r\nunsubscribe\r\n$1\r\nc\r\n:0\r\n+PONG\r\n',
    );
    client.send('HELLO 3', 'SUBSCRIBE c', 'PING', 'GET k');
    expect(client.take().endsWith('>3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n+PONG\r\n_\r\n')).toBe(true);
    client.send('RESET', 'GET k');
    expect(client.take()).toBe('+RESET\r\n$-1\r\n');
    expect(node.server.pubsub.local.clients).toBe(0);
  });

  test('a client that leaves is told nothing more', () => {
    const node = ManualNode.leader();
    const client = subscriber(node, 'SUBSCRIBE c', 'PSUBSCRIBE *', 'SSUBSCRIBE c');
    client.destroy();
    node.clock.endTurn();
    expect(
      node.server.pubsub.local.count({ kind: 'channel' }).size +
        node.server.pubsub.local.size('pattern') +
        node.server.pubsub.local.size('shard'),
    ).toBe(0);
  });

  test('a client that does not read is closed at its output limit, and nobody else feels it', () => {
    const node = ManualNode.leader();
    node.server.options.config.apply(
      node.server.options.config.check([['client-output-buffer-limit', 'pubsub 100000 0 0']]) as never,
    );
    const [slow, quick, normal] = [subscriber(node, 'SUBSCRIBE c'), subscriber(node, 'SUBSCRIBE c'), node.connect()];
    slow.reads = false;
    for (let i = 0; i < 30; i++) normal.send(`PUBLISH c ${'x'.repeat(10_000)}`);
    expect([slow.closing, quick.closing]).toEqual([true, false]);
    expect(quick.take()).toBe(message('c', 'x'.repeat(10_000)).repeat(30));
    expect(normal.take().startsWith(':2\r\n:2\r\n')).toBe(true);
    expect(normal.closing).toBe(false);
  });
});

describe('pushes and replies', () => {
  test('a pattern that would take too long costs its subscriber the connection', () => {
    const node = ManualNode.leader();
    const [slow, other] = [node.connect(), subscriber(node, 'PSUBSCRIBE *a')];
    // Its letters are looked at again for each place in the channel's name, of which there are as many.
    slow.sendBytes(resp(['PSUBSCRIBE', `*${'a'.repeat(30_000)}b`]));
    const publisher = node.connect();
    publisher.sendBytes(resp(['PUBLISH', 'a'.repeat(10_000), 'x']));
    expect([slow.closing, publisher.take()]).toEqual([false, ':1\r\n']);
    publisher.sendBytes(resp(['PUBLISH', 'a'.repeat(60_000), 'x']));
    expect([slow.closing, other.closing, publisher.take(), node.server.pubsub.local.size('pattern')]).toEqual([
      true,
      false,
      ':1\r\n',
      1,
    ]);
  });

  test('PUBLISH comes behind what its connection wrote, without stalling what follows', () => {
    const node = ManualNode.leader();
    const listener = subscriber(node, 'SUBSCRIBE c');
    const client = node.connect();
    client.send(...Array.from({ length: 50 }, (_, i) => [`SET k ${i}`, `PUBLISH c ${i}`]).flat());
    expect(listener.take()).toBe('');
    expect(node.commitAll()).toEqual([50]);
    expect(client.take()).toBe('+OK\r\n:1\r\n'.repeat(50));
    expect(listener.take()).toBe(Array.from({ length: 50 }, (_, i) => message('c', String(i))).join(''));
  });

  test('a push leaves behind the replies that were known before it', () => {
    const node = ManualNode.leader();
    const client = subscriber(node, 'HELLO 3', 'SUBSCRIBE c');
    client.send('SET k v', 'ECHO known', 'GET k');
    node.connect().send('PUBLISH c hi');
    expect(client.take()).toBe('');
    node.commitAll();
    expect(client.take()).toBe(`+OK\r\n$5\r\nknown\r\n${push('message', 'c', 'hi')}$1\r\nv\r\n`);
  });

  test('and never within one: a client that publishes to itself in EXEC', () => {
    const node = ManualNode.leader();
    const client = subscriber(node, 'HELLO 3', 'SUBSCRIBE c');
    client.send('MULTI', 'SET k v', 'PUBLISH c hi', 'INCR n', 'EXEC', 'PUBLISH c ho');
    node.commitAll();
    expect(client.take()).toBe(
      `+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n+OK\r\n:1\r\n:1\r\n${push('message', 'c', 'hi')}:1\r\n${push('message', 'c', 'ho')}`,
    );
  });

  test('a follower tells its clients of a PUBLISH in EXEC or in a script when it applies it', () => {
    const node = ManualNode.follower();
    const listener = subscriber(node, 'SUBSCRIBE c');
    const client = node.connect();
    client.send('MULTI', 'PUBLISH c hi', 'EXEC');
    expect(listener.take()).toBe('');
    node.commitForward(node.forwards[0]!);
    expect(listener.take()).toBe(message('c', 'hi'));
    expect(client.take()).toBe('+OK\r\n+QUEUED\r\n*1\r\n:1\r\n');
    // A script goes on with what it is answered, so that is the same on every node.
    client.sendBytes(
      resp(['EVAL', 'return {redis.call("PUBLISH", "c", "ho"), redis.call("SPUBLISH", "c", "ho")}', '0']),
    );
    node.commitForward(node.forwards[0]!);
    expect(listener.take()).toBe(message('c', 'ho'));
    expect(client.take()).toBe('*2\r\n:1\r\n:1\r\n');
    expect(said(node)).toEqual([]);
  });
});

describe('changes of keys', () => {
  const received = (socket: ManualSocket): string[] =>
    Array.from(
      socket.take().matchAll(/__keyevent@0__:(.*)\r\n\$\d+\r\n(.*)\r\n/g),
      ([, event, key]) => `${event} ${key}`,
    );

  test('are told by each node when it applies them, the setting being the same on all', () => {
    const node = ManualNode.follower();
    const listener = subscriber(node, 'PSUBSCRIBE __key*');
    node.connect().send('CONFIG SET notify-keyspace-events Eg$', 'SET k v', 'DEL k');
    node.answerRead();
    expect(received(listener)).toEqual([]);
    while (node.forwards.length > 0) node.commitForward(node.forwards[0]!);
    expect(received(listener)).toEqual(['set k', 'del k']);
    expect(said(node).filter(({ message: each }) => each?.type === 'publications')).toEqual([]);
  });

  test('and keys that a read has found missing on all nodes, since only one knows', () => {
    const node = ManualNode.leader('--notify-keyspace-events', 'Em');
    said(node);
    node.connect().send('GET k');
    expect(said(node)).toMatchObject([
      { to: 2, message: { publications: [{ channel: Buffer.from('__keyevent@0__:keymiss') }] } },
      { to: 3 },
    ]);
  });

  test('but no miss when a flush wakes a read that waits for a missing stream', () => {
    const node = ManualNode.leader('--notify-keyspace-events', 'Em');
    node.connect().send('XREAD BLOCK 0 STREAMS s $');
    const listener = subscriber(node, 'PSUBSCRIBE __key*');
    node.connect().send('FLUSHDB');
    node.commitAll();
    expect(received(listener)).toEqual([]);
  });

  test('with those that are evicted', () => {
    const node = ManualNode.leader(
      '--notify-keyspace-events',
      'Ee',
      '--maxmemory',
      '100000',
      '--maxmemory-policy',
      'allkeys-random',
    );
    const listener = subscriber(node, 'PSUBSCRIBE __key*');
    node.connect().sendBytes(...Array.from({ length: 1000 }, (_, i) => resp(['SET', `k${i}`, 'x'.repeat(200)])));
    for (let idle = 0; idle < 3;) idle = node.commitAll().length === 0 ? idle + 1 : 0;
    const { size } = node.machine.keyspace.database(0);
    expect(received(listener)).toHaveLength(1000 - size);
    expect(size).toBeLessThan(1000);
  });
});

describe('other nodes', () => {
  test('hear a publication with the index that its sender had, until they acknowledge it', () => {
    const node = ManualNode.leader();
    node.othersDeliver = false;
    const report = encodeReport({ boot: 7, received: 2, after: 0, delivered: 2, counts: [] });
    said(node);
    const client = node.connect();
    client.send('SET k v', 'PUBLISH c one', 'SPUBLISH c two');
    node.commitAll();
    const index = node.machine.appliedIndex;
    const publications = [publication(index, 'one'), { ...publication(index, 'two'), kind: 'shard' as const }];
    const expected = {
      type: 'publications',
      boot: 7,
      floor: 1,
      first: 1,
      publications,
      progress: { acknowledged: 0, answered: 0 },
    };
    expect(said(node)).toEqual([2, 3].map((to) => ({ to, message: expected })));
    node.deliver({ type: 'from-engine', from: 2, payload: report });
    node.clock.pass(1000);
    expect(withPublications(node)).toEqual([3]);
    node.deliver({ type: 'from-engine', from: 3, payload: report });
    node.clock.pass(1000);
    expect(said(node)).toEqual([]);
  });

  test('a node that comes back gets what it missed; one that was down for long does not', () => {
    const node = ManualNode.leader();
    node.othersDeliver = false;
    const there = (...ids: number[]): void =>
      node.deliver({
        type: 'versions',
        others: [2, 3].map((id) => ({ id, name: `n${id}`, machineVersion: ids.includes(id) ? MACHINE_VERSION : 0 })),
      });
    there(2);
    node.clock.pass(12_000);
    said(node);
    const client = node.connect();
    client.send('PUBLISH c one');
    expect(withPublications(node)).toEqual([2]);
    node.clock.pass(200);
    there();
    there(2, 3);
    expect(withPublications(node)).toEqual([2]);
    there(3);
    node.clock.pass(12_000);
    there(2, 3);
    expect(withPublications(node)).toEqual([]);
  });

  test('their publications are heard once, in order, when this node has applied what their senders had', () => {
    const node = ManualNode.leader();
    const listener = subscriber(node, 'SUBSCRIBE c');
    const { appliedIndex } = node.machine;
    receive(node, 2, [publication(appliedIndex, 'b')]);
    expect(listener.take()).toBe('');
    receive(node, 1, [publication(appliedIndex, 'a')]);
    receive(node, 1, [publication(appliedIndex, 'a')]);
    receive(node, 1, [
      publication(appliedIndex, 'a'),
      publication(appliedIndex, 'b'),
      publication(appliedIndex + 1, 'c'),
    ]);
    expect(listener.take()).toBe(message('c', 'a') + message('c', 'b'));
    node.connect().send('SET k v');
    node.commitAll();
    expect(listener.take()).toBe(message('c', 'c'));
    const received = said(node).flatMap(({ message: each }) => (each?.type === 'report' ? [each.received] : []));
    expect(received).toEqual([1, 1, 3, 3]);
  });

  test('a sender that has started anew counts anew, and late messages of its earlier boot are heard once', () => {
    const node = ManualNode.leader();
    const listener = subscriber(node, 'SUBSCRIBE c');
    receive(node, 5, [publication(0, 'a')], { floor: 5, boot: 2 });
    receive(node, 1, [publication(0, 'b')]);
    receive(node, 5, [publication(0, 'a'), publication(0, 'c')], { floor: 5, boot: 2 });
    receive(node, 1, [publication(0, 'b')]);
    expect(listener.take()).toBe(message('c', 'a') + message('c', 'b') + message('c', 'c'));
  });

  test('PUBSUB asks all nodes, and does not wait for ever', () => {
    const node = ManualNode.leader();
    subscriber(node, 'SUBSCRIBE c d', 'PSUBSCRIBE p*');
    said(node);
    const client = node.connect();
    client.send('PUBSUB NUMSUB c e');
    expect(client.take()).toBe('');
    const [question] = said(node);
    if (question?.message?.type !== 'count') throw new Error('nobody is asked');
    const { id } = question.message;
    node.deliver({
      type: 'from-engine',
      from: 2,
      payload: encodeCounted(
        id,
        new Map([
          ['c', 2],
          ['e', 5],
        ]),
      ),
    });
    node.deliver({ type: 'from-engine', from: 2, payload: encodeCounted(id, new Map([['c', 2]])) });
    expect(client.take()).toBe('');
    node.deliver({ type: 'from-engine', from: 3, payload: encodeCounted(id, new Map([['e', 1]])) });
    expect(client.take()).toBe('*4\r\n$1\r\nc\r\n:3\r\n$1\r\ne\r\n:6\r\n');
    client.send('PUBSUB NUMPAT', 'PUBSUB CHANNELS ?');
    node.clock.pass(5000);
    expect(client.take()).toBe('-TRYAGAIN members n2, n3 do not answer\r\n'.repeat(2));
    node.deliver({ type: 'from-engine', from: 2, payload: encodeCount(9, { kind: 'channel', glob: '[d-e]' }) });
    expect(said(node).at(-1)).toEqual({ to: 2, message: { type: 'counted', id: 9, counts: new Map([['d', 1]]) } });
  });

  test('PING in a script has nothing to do with subscriptions', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.sendBytes(
      resp(['EVAL', 'return redis.call("PING")', '0']),
      resp(['EVAL_RO', 'return redis.call("PING", "x")', '0']),
    );
    node.commitAll();
    expect(client.take()).toBe('+PONG\r\n$1\r\nx\r\n');
  });

  test('a message that cannot be read is ignored', () => {
    const node = ManualNode.leader();
    for (const payload of [
      Buffer.from('x'),
      Buffer.alloc(0),
      Buffer.from([0x91, 0xc1]),
      encodePublications(1, 1, 1, { bytes: Buffer.from('x'), runs: [] }, { acknowledged: 0, answered: 0 }),
    ])
      node.deliver({ type: 'from-engine', from: 2, payload });
    expect(said(node).filter(({ message: each }) => each?.type === 'report')).toEqual([]);
  });
});

describe('while a node applies what was committed before it started', () => {
  afterEach(() => (ManualNode.replayTo = 0));

  test('subscribers are not notified of it', () => {
    const node = ManualNode.leader('--notify-keyspace-events', 'KEA');
    const client = subscriber(node, 'SUBSCRIBE c __keyspace@0__:k');
    const other = ManualNode.follower();
    other.connect().send('MULTI', 'SET k 1', 'PUBLISH c hi', 'EXEC');
    const { records, count } = other.forwards[0]!;
    // As a client of node 2 would have sent it.
    records[8] = 2;
    const apply = (id: number): void => {
      node.deliver({ type: 'forwarded', from: 2, id, term: 1, count, records: records.slice() });
      node.commitAll();
    };
    ManualNode.replayTo = 100;
    apply(1);
    expect(client.take()).toBe('');
    ManualNode.replayTo = 0;
    apply(2);
    expect(client.take()).toBe(message('__keyspace@0__:k', 'set') + message('c', 'hi'));
  });

  test('PUBLISH is refused: it would reach no other node', () => {
    const node = ManualNode.leader();
    ManualNode.replayTo = 100;
    const client = node.connect();
    client.send('PUBLISH c hi', 'SPUBLISH c hi');
    expect(client.take()).toMatch(/^-LOADING [^\n]*\n-LOADING [^\n]*\n$/);
  });
});
