import { connect, createServer, type Socket } from 'node:net';
import { describe, expect, test, vi } from 'vitest';
import { OperationalError } from '../../../src/base/errors.ts';
import { INFLIGHT_BYTES_MAX, MiB } from '../../../src/base/limits.ts';
import type { PeerAddress } from '../../../src/base/interfaces/transport.ts';
import { Prng } from '../../../src/base/prng.ts';
import { ObserverConnection } from '../../../src/log/peers/observer-connection.ts';
import { encodeMessage } from '../../../src/log/peers/peer-frame.ts';
import { PeerWire } from '../../../src/log/peers/peer-wire.ts';
import { clusterSecretWarning, PENDING_MAX, timingsFor } from '../../../src/log/peers/tcp-peers.ts';
import { collectGarbage } from '../../lib/garbage.ts';
import { freshSeed } from '../../lib/seeds.ts';
import {
  addressBook,
  bothUp,
  closers,
  freePort,
  getsThrough,
  incarnationOf,
  listen,
  Node,
  pair,
  SECRET,
  TIMINGS,
  until,
} from './peer-node.ts';

function rawClient(port: number): { socket: Socket; bytes: () => Buffer; closed: () => boolean } {
  const socket = connect(port, '127.0.0.1');
  closers.push(() => socket.destroy());
  let bytes = Buffer.alloc(0);
  let closed = false;
  socket.on('data', (chunk: Buffer) => (bytes = Buffer.concat([bytes, chunk])));
  socket.on('error', () => {});
  socket.on('close', () => (closed = true));
  return { socket, bytes: () => bytes, closed: () => closed };
}

/** A way to `port` that can be made to swallow everything, as a cable that was pulled. */
async function proxy(port: number): Promise<{ port: number; recorded: Buffer[]; freeze(): void; thaw(): void }> {
  const recorded: Buffer[] = [];
  const sockets = new Set<Socket>();
  let frozen = false;
  const server = createServer((front) => {
    const back = connect(port, '127.0.0.1');
    for (const [one, other] of [
      [front, back],
      [back, front],
    ] as const) {
      sockets.add(one);
      one.on('error', () => {});
      one.on('data', (chunk: Buffer) => {
        if (one === front) recorded.push(chunk);
        other.write(chunk);
      });
      one.on('close', () => {
        sockets.delete(one);
        if (!frozen) other.destroy();
      });
      if (frozen) one.pause();
    }
  });
  closers.push(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return {
    port: await listen(server),
    recorded,
    freeze: () => {
      frozen = true;
      for (const socket of sockets) socket.pause();
    },
    thaw: () => {
      frozen = false;
      for (const socket of sockets) socket.destroy();
    },
  };
}

describe('two nodes', () => {
  test('connect and exchange messages, with and without body', async () => {
    const [a, b] = await pair();
    await bothUp(a, b);
    const parts = [Buffer.from('entry one'), Buffer.alloc(300_000, 'e'), new Uint8Array(0)];
    a.send(2, 'append', parts);
    a.send(2, 'beat');
    b.send(1, 'answer');
    await until(() => b.received.length === 2 && a.received.length === 1, 'all arrive');
    const append = b.received.find(({ head }) => head === 'append');
    expect(append?.from).toBe(1);
    expect(append?.body.map((part) => Buffer.from(part).toString('latin1'))).toEqual(
      parts.map((part) => Buffer.from(part).toString('latin1')),
    );
    expect(a.received).toEqual([{ from: 2, head: 'answer', body: [] }]);
    expect(a.up.get(2)).toEqual({ nodeId: 2, incarnation: incarnationOf(2), rejoining: false, machineVersion: 3 });
    await until(() => a.transport.queuedBytes(2) === 0, 'the queue is empty');
    a.send(3, 'to nobody');
    a.send(1, 'to itself');
  });

  test('a message without body overtakes 64 MiB on their way', async () => {
    const [a, b] = await pair();
    await bothUp(a, b);
    const part = Buffer.alloc(64 * MiB, 'x');
    part.write('end', part.length - 3);
    a.send(2, 'bulk', [part]);
    expect(a.transport.queuedBytes(2)).toBeGreaterThan(32 * MiB);
    a.send(2, 'beat 1');
    await new Promise((resolve) => setTimeout(resolve, 1));
    a.send(2, 'beat 2');
    await until(() => b.received.length === 3, 'all arrive');
    expect(b.heads()).toEqual(['beat 1', 'beat 2', 'bulk']);
    expect(Buffer.compare(b.received[2]?.body[0] ?? Buffer.alloc(0), part)).toBe(0);
    expect(a.transport.queuedBytes(2)).toBe(0);
  });

  test('corked messages share one write, and keep their order', async () => {
    const [a, b] = await pair();
    await bothUp(a, b);
    const write = vi.spyOn(PeerWire.prototype, 'write');
    closers.push(() => write.mockRestore());
    a.transport.cork();
    a.send(2, 'index');
    a.send(2, 'commit');
    expect(write).not.toHaveBeenCalled();
    a.send(2, 'append', [Buffer.from('entry')]);
    a.send(2, 'beat');
    a.transport.uncork();
    a.send(2, 'later');
    expect(write.mock.calls.map(([frames]) => frames.length)).toEqual([2, 1, 1, 1]);
    await until(() => b.received.length === 5, 'all arrive');
    expect(b.heads()).toEqual(['index', 'commit', 'append', 'beat', 'later']);
  });

  test('corked messages arrive if they exceed a record, and if the transport closes', async () => {
    const [a, b] = await pair();
    await bothUp(a, b);
    const heads = Array.from({ length: 400 }, (_, i) => `${i}`.padEnd(3000));
    a.transport.cork();
    for (const head of heads) a.send(2, head);
    a.transport.uncork();
    await until(() => b.received.length === heads.length, 'all arrive');
    a.transport.cork();
    a.send(2, 'goodbye');
    a.transport.close();
    await until(() => b.received.length > heads.length, 'the last one arrives');
    expect(b.heads()).toEqual([...heads, 'goodbye']);
  });

  test('messages with bodies keep their order among themselves', async () => {
    const seed = freshSeed();
    const prng = new Prng(seed);
    const [a, b] = await pair();
    await bothUp(a, b);
    const sizes = Array.from({ length: 200 }, () => prng.below(prng.pick([100, 10_000, 300_000])));
    for (const [i, size] of sizes.entries()) {
      if (a.transport.queuedBytes(2) > INFLIGHT_BYTES_MAX)
        await until(() => a.transport.queuedBytes(2) === 0, 'the queue drains');
      const head = Buffer.from(`${i}`);
      a.transport.send(2, head, [Buffer.alloc(size, i)]);
      head.fill('!');
    }
    await until(() => b.received.length === sizes.length, `all arrive (seed ${seed})`);
    expect(b.heads()).toEqual(sizes.map((_, i) => `${i}`));
    for (const [i, { body }] of b.received.entries()) {
      expect(body[0]?.length, `seed ${seed}`).toBe(sizes[i]);
      expect(
        body[0]?.every((byte) => byte === i % 256),
        `seed ${seed}, message ${i}`,
      ).toBe(true);
    }
  });

  test('connect again after one of them restarts, as the same or another incarnation', async () => {
    const [a, b, book] = await pair();
    await bothUp(a, b);
    b.transport.close();
    await until(() => !a.up.has(2), 'the loss is noticed');
    const again = await new Node(2, book).start();
    await bothUp(a, again);
    await getsThrough(a, again, 2, 'hello again');
    again.transport.close();
    const other = await new Node(2, book, { incarnation: incarnationOf(2, 9), rejoining: true }).start();
    await until(() => a.up.get(2)?.incarnation === incarnationOf(2, 9) && other.up.has(1), 'the new incarnation is up');
    expect(a.up.get(2)?.rejoining).toBe(true);
    await getsThrough(other, a, 1, 'from the new one');
  });

  test('learn of a changed rejoining flag', async () => {
    const [a, b] = await pair({}, { rejoining: true });
    await bothUp(a, b);
    expect(a.up.get(2)?.rejoining).toBe(true);
    b.transport.setRejoining(false);
    await until(() => a.up.get(2)?.rejoining === false && b.up.has(1), 'the flag arrives');
    expect(a.asked.at(-1)?.rejoining).toBe(false);
    await getsThrough(b, a, 1, 'after');
  });

  test('a long election timeout makes a node more patient with its peers, and never less', () => {
    expect([500, 1000, 10_000].map((ms) => timingsFor(ms).patience)).toEqual([1, 1, 10]);
  });

  test('a peer that has gone silent is taken for gone, and found again', { tags: 'timed' }, async () => {
    const book = await addressBook(2);
    const b = await new Node(2, book).start();
    const way = await proxy((book.get(2) as PeerAddress).port);
    const a = await new Node(1, new Map(book).set(2, { name: 'n2', host: '127.0.0.1', port: way.port })).start();
    await until(() => a.up.has(2), 'it connects');
    await new Promise((resolve) => setTimeout(resolve, 2 * TIMINGS.idleTimeoutMs));
    expect(a.up.has(2), 'an idle connection stays').toBe(true);
    expect(a.log.join('\n')).not.toMatch('nothing received');
    way.freeze();
    const frozenMs = performance.now();
    await until(() => !a.up.has(2), 'the silence is noticed');
    expect(performance.now() - frozenMs).toBeLessThan(5 * TIMINGS.idleTimeoutMs);
    way.thaw();
    await until(() => a.up.has(2), 'it connects again');
    await getsThrough(a, b, 2, 'found');
  });

  test('a queue that does not drain is bounded, and heartbeats still go beside it', async () => {
    const book = await addressBook(2);
    const b = await new Node(2, book).start();
    const way = await proxy((book.get(2) as PeerAddress).port);
    const timings = { ...TIMINGS, idleTimeoutMs: 60_000 };
    const a = await new Node(1, new Map(book).set(2, { name: 'n2', host: '127.0.0.1', port: way.port }), {
      timings,
    }).start();
    await until(() => a.up.has(2), 'it connects');
    way.freeze();
    const part = Buffer.alloc(1 * MiB);
    for (let i = 0; i < 500; i++) a.send(2, 'bulk', [part]);
    const queued = a.transport.queuedBytes(2);
    expect(queued).toBeGreaterThan(INFLIGHT_BYTES_MAX);
    expect(queued).toBeLessThan(2 * INFLIGHT_BYTES_MAX + 4 * MiB);
    a.send(2, 'beat');
    expect(a.transport.queuedBytes(2)).toBeGreaterThan(queued);
    for (let i = 0; i < 2000; i++) a.send(2, 'h'.repeat(60_000));
    expect(a.transport.queuedBytes(2)).toBeLessThan(4 * INFLIGHT_BYTES_MAX + 8 * MiB);
    way.thaw();
    await until(() => !a.up.has(2) || a.transport.queuedBytes(2) === 0, 'the old queue goes');
    await until(() => a.up.has(2), 'it connects again');
    await getsThrough(a, b, 2, 'on');
  });

  test('a queue of small messages is bounded by their objects, and takes more once it has drained', async () => {
    const timings = { ...TIMINGS, idleTimeoutMs: 60_000 };
    const [a, b] = await pair({ timings }, { timings });
    await bothUp(a, b);
    // The receiver is on this thread and reads nothing meanwhile, so this leaves some 2 MiB of the queue.
    while (a.transport.queuedBytes(2) < 2 * INFLIGHT_BYTES_MAX - 2 * MiB) a.send(2, 'bulk', [Buffer.alloc(MiB / 2)]);
    const body = [new Uint8Array(100)];
    for (let i = 0; i < 20_000; i++) a.send(2, 'small', body);
    await until(() => a.transport.queuedBytes(2) === 0, 'the queue drains');
    a.send(2, 'last', body);
    await until(() => b.heads().includes('last'), 'a later message arrives');
    const count = b.heads().filter((head) => head === 'small').length;
    expect(count).toBeGreaterThan(1000);
    expect(count).toBeLessThan(8000);
  });

  test('a queue that never gets empty does not keep the bodies that have left', async () => {
    const [a, b] = await pair(
      { timings: { ...TIMINGS, idleTimeoutMs: 60_000 } },
      { timings: { ...TIMINGS, idleTimeoutMs: 60_000 } },
    );
    await bothUp(a, b);
    const send = (): WeakRef<Uint8Array> => {
      const body = new Uint8Array(MiB);
      a.send(2, 'bulk', [body]);
      return new WeakRef(body);
    };
    // The kernel's buffers take some of these at once, so the last is the one that has waited in the queue.
    const last = Array.from({ length: 24 }, send).at(-1)!;
    a.send(2, 'long', [new Uint8Array(64 * MiB)]);
    let seen: unknown;
    b.message = (_from, _head, body) => {
      if (b.received.push({ from: 1, head: '', body }) !== 24) return;
      collectGarbage();
      seen = { isQueued: a.transport.queuedBytes(2) > 0, isKept: last.deref() !== undefined };
    };
    await until(() => seen !== undefined, 'they arrive');
    expect(seen).toEqual({ isQueued: true, isKept: false });
  });

  test('a message over the limits is dropped with a log line', async () => {
    const [a, b] = await pair();
    await bothUp(a, b);
    a.send(2, 'h'.repeat(65_537));
    a.send(2, 'next');
    await until(() => b.received.length === 1, 'the next arrives');
    expect(b.heads()).toEqual(['next']);
    expect(a.log.join('\n')).toMatch(/message to peer dropped .*65537/);
  });
});

describe('a caller that does not belong', () => {
  test('a wrong secret is refused in the log of both, rarely, and nobody is asked', async () => {
    const [a, b] = await pair({}, { secrets: ['some other secret of a cluster'] });
    const complaints = (node: Node): string[] => node.log.filter((line) => line.includes('cluster-secret differs'));
    await until(() => complaints(a).length > 0 && complaints(b).length > 0, 'both complain');
    await new Promise((resolve) => setTimeout(resolve, 500));
    for (const node of [a, b]) {
      expect(complaints(node).length).toBeLessThanOrEqual(2);
      expect(node.asked).toEqual([]);
      expect(node.up.size).toBe(0);
    }
  });

  test('another cluster’s node is refused with a text that names both', async () => {
    const [a, b] = await pair({}, { clusterId: 'c2' });
    await until(() => a.refusals.length > 0 && b.refusals.length > 0, 'both are told');
    expect(a.refusals[0]).toEqual([
      2,
      expect.stringMatching(/node 2 \(n2\) belongs to cluster c2, node 1 to cluster c1/),
    ]);
    expect(b.refusals[0]).toEqual([
      1,
      expect.stringMatching(/node 1 \(n1\) belongs to cluster c1, node 2 to cluster c2/),
    ]);
    expect(a.asked).toEqual([]);
  });

  test('a node that is not in the book is heard, if the receiver admits it, and answered once its address is known', async () => {
    const book = await addressBook(3);
    const a = await new Node(1, new Map([...book].filter(([id]) => id !== 3))).start();
    a.admission = (peer) => (peer.nodeId === 3 ? { code: 'wrong-node', text: 'unknown here' } : undefined);
    const c = await new Node(3, book).start();
    await until(() => c.refusals.length > 0, 'it is told');
    expect(c.refusals[0]).toEqual([1, 'unknown here']);
    expect(a.received).toEqual([]);
    a.admission = () => undefined;
    await getsThrough(c, a, 1, 'hello');
    expect(a.up.has(3)).toBe(false);
    a.transport.setPeers(book);
    await getsThrough(a, c, 3, 'and back');
  });

  test('a peer that is no longer in the book is left, one whose address changes is met there', async () => {
    const [a, b, book] = await pair();
    await bothUp(a, b);
    const port = await freePort();
    a.transport.setPeers(new Map([[1, book.get(1) as PeerAddress]]));
    expect(a.up.has(2)).toBe(false);
    a.send(2, 'nowhere');
    const other = await new Node(2, new Map(book).set(2, { name: 'n2', host: '127.0.0.1', port })).start();
    a.transport.setPeers(new Map(book).set(2, { name: 'n2', host: '127.0.0.1', port }));
    await getsThrough(a, other, 2, 'there');
    expect(b.heads()).toEqual([]);
  });

  test('an address that leads to another node is named', async () => {
    const book = await addressBook(3);
    await new Node(2, book).start();
    const a = await new Node(1, new Map(book).set(3, { ...(book.get(2) as PeerAddress), name: 'n3' })).start();
    await until(() => a.refusals.length > 0, 'it is told');
    expect(a.refusals[0]).toEqual([3, expect.stringMatching(/meant to reach node 3, but this is node 2 \(n2\)/)]);
    await until(() => a.up.has(2), 'the right address still connects');
  });

  test('an incarnation that one side does not admit: neither direction opens, the other is told', async () => {
    const book = await addressBook(2);
    const a = new Node(1, book);
    a.admission = (peer) =>
      peer.incarnation === incarnationOf(2)
        ? undefined
        : { code: 'other-directory', text: 'node 2 has another data directory' };
    await a.start();
    const b = await new Node(2, book, { incarnation: incarnationOf(2, 9) }).start();
    // Once as the dialing side (b dialed a), once as the accepting side (a dialed b): the second comes from a's own
    // admit.
    await until(() => b.refusals.length >= 2, 'b is told on both ways');
    expect(b.refusals.every(([from, text]) => from === 1 && text === 'node 2 has another data directory')).toBe(true);
    expect(a.log.filter((line) => line.startsWith('peer refused')).length).toBeGreaterThan(0);
    expect(a.log.filter((line) => line.startsWith('connection refused on the peer port')).length).toBeGreaterThan(0);
    b.send(1, 'x');
    a.send(2, 'x');
    await new Promise((resolve) => setTimeout(resolve, 100));
    expect([a.up.size, b.up.size, a.received.length, b.received.length]).toEqual([0, 0, 0, 0]);
  });
});

describe('the peer port', () => {
  test('outlives garbage of every sort, and good peers do not notice', async () => {
    const seed = freshSeed();
    const prng = new Prng(seed);
    const [a, b, book] = await pair();
    await bothUp(a, b);
    const { port } = book.get(1) as PeerAddress;
    const clients: ReturnType<typeof rawClient>[] = [];
    for (let i = 0; i < 150; i++) {
      const client = rawClient(port);
      clients.push(client);
      const bytes = Buffer.alloc(1 + prng.below(prng.pick([8, 300, 5000])));
      for (let at = 0; at < bytes.length; at++) bytes[at] = prng.uint32();
      // Garbage; a hello of impossible length; the beginning of one that never comes; nothing but the end.
      if (i % 5 === 1) bytes.fill(0xff, 0, Math.min(4, bytes.length));
      if (i % 5 === 2) client.socket.write(Buffer.from('54000100484f4c4450454552', 'hex'));
      else if (i % 5 === 3) client.socket.end();
      else client.socket.write(bytes);
      if (i % 5 === 4) client.socket.on('connect', () => client.socket.resetAndDestroy());
      a.send(2, `a${i}`);
      b.send(1, `b${i}`);
    }
    await until(() => clients.every((client) => client.closed()), `all are closed (seed ${seed})`);
    expect(
      clients.reduce((sum, client) => sum + client.bytes().length, 0),
      'nothing is said to them',
    ).toBe(0);
    await until(() => a.received.length === 150 && b.received.length === 150, 'every message arrives');
    expect(a.transport.pendingConnections).toBe(0);
    expect([a.up.has(2), b.up.has(1)]).toEqual([true, true]);
  });

  test('ends a handshake that is fed a byte now and then', { tags: 'timed' }, async () => {
    const [a, b, book] = await pair();
    await bothUp(a, b);
    const client = rawClient((book.get(1) as PeerAddress).port);
    const startMs = performance.now();
    const feed = setInterval(() => client.socket.write(Buffer.of(1)), 200);
    client.socket.write(Buffer.from('54000100', 'hex'));
    await until(() => client.closed(), 'it is closed');
    clearInterval(feed);
    expect(performance.now() - startMs).toBeGreaterThan(TIMINGS.handshakeTimeoutMs - 50);
    expect(performance.now() - startMs).toBeLessThan(6 * TIMINGS.handshakeTimeoutMs);
  });

  test('holds no more than its number of unknown connections, and lets peers in beside them', async () => {
    const timings = { ...TIMINGS, handshakeTimeoutMs: 20_000 };
    const book = await addressBook(2);
    const a = await new Node(1, book, { timings }).start();
    const clients: ReturnType<typeof rawClient>[] = [];
    let most = 0;
    for (let i = 0; i < 500; i++) {
      clients.push(rawClient((book.get(1) as PeerAddress).port));
      if (i % 10 === 0) await new Promise((resolve) => setImmediate(resolve));
      most = Math.max(most, a.transport.pendingConnections);
    }
    await until(
      () => clients.filter((client) => client.closed()).length === 500 - PENDING_MAX,
      'the oldest are dropped',
    );
    expect(most).toBeLessThanOrEqual(PENDING_MAX);
    expect(a.transport.pendingConnections).toBe(PENDING_MAX);
    const b = await new Node(2, book).start();
    await getsThrough(a, b, 2, 'out');
    await getsThrough(b, a, 1, 'in');
    for (const client of clients) client.socket.destroy();
    await until(() => a.transport.pendingConnections === 0, 'the dropped are forgotten');
    expect(a.log.length).toBeLessThan(50);
  });

  test('a recorded conversation played again gets nowhere', async () => {
    const book = await addressBook(2);
    const b = await new Node(2, book).start();
    const way = await proxy((book.get(2) as PeerAddress).port);
    const a = await new Node(1, new Map(book).set(2, { name: 'n2', host: '127.0.0.1', port: way.port })).start();
    await bothUp(a, b);
    a.send(2, 'secret order');
    await until(() => b.received.length > 0, 'the order arrives');
    const messages = b.received.length;
    const asked = b.asked.length;
    const client = rawClient((book.get(2) as PeerAddress).port);
    client.socket.write(Buffer.concat(way.recorded));
    await until(() => client.closed(), 'it is closed');
    expect(b.received.length).toBe(messages);
    expect(b.asked.length).toBe(asked);
    expect(a.up.has(2)).toBe(true);
  });

  test('invalid bytes from an admitted peer end that connection only, with a line that names peer and fault', async () => {
    const book = await addressBook(3);
    const b = await new Node(2, book).start();
    const c = await new Node(3, book).start();
    let spoil: Socket | undefined;
    const server = createServer((front) => {
      const back = connect((book.get(2) as PeerAddress).port, '127.0.0.1');
      spoil = back;
      front
        .on('error', () => {})
        .on('close', () => back.destroy())
        .on('data', (chunk) => back.write(chunk));
      back
        .on('error', () => {})
        .on('close', () => front.destroy())
        .on('data', (chunk) => front.write(chunk));
      closers.push(() => front.destroy());
    });
    closers.push(() => server.close());
    const a = await new Node(
      1,
      new Map(book).set(2, { name: 'n2', host: '127.0.0.1', port: await listen(server) }),
    ).start();
    await until(() => a.up.has(2) && c.up.has(2) && b.up.has(3), 'all connect');
    await getsThrough(a, b, 2, 'before');
    const losses = c.log.length;
    // Right in itself, and not sealed by the peer.
    spoil?.write(encodeMessage(Buffer.from('forged')));
    await until(
      () => b.log.some((line) => /peer sent invalid bytes.*"nodeId":1,"fault":"a record claims/.test(line)),
      'it is logged',
    );
    await getsThrough(a, b, 2, 'after');
    expect(b.heads()).not.toContain('forged');
    expect(c.log.length).toBe(losses);
    expect(c.up.has(2)).toBe(true);
  });

  test('gives an error with a code if it is taken', async () => {
    const book = await addressBook(2);
    await new Node(1, book).start();
    await expect(new Node(1, book).transport.listen()).rejects.toMatchObject({
      name: 'OperationalError',
      code: 'LISTEN',
    });
  });

  test('is not opened to others without a secret', async () => {
    expect(clusterSecretWarning('', '127.0.0.1')).toMatch('no cluster-secret');
    expect(clusterSecretWarning('', '::1')).toMatch('no cluster-secret');
    expect(() => clusterSecretWarning('', '0.0.0.0')).toThrow(OperationalError);
    expect(() => clusterSecretWarning('', '127.0.0.1.example.org')).toThrow(OperationalError);
    expect(clusterSecretWarning('short', '0.0.0.0')).toMatch('shorter');
    expect(clusterSecretWarning(SECRET, '0.0.0.0')).toBeUndefined();
    const [a, b] = await pair({ secrets: [''] }, { secrets: [''] });
    expect(a.transport.warning).toMatch('no cluster-secret');
    await bothUp(a, b);
  });
});

test('close ends everything and calls nobody any more', async () => {
  const [a, b] = await pair();
  await bothUp(a, b);
  b.send(1, 'last words');
  b.transport.close();
  await until(() => a.heads().includes('last words') && !a.up.has(2), 'the last words arrive');
  a.send(2, 'into the void');
  a.transport.close();
  const asked = a.asked.length;
  await new Promise((resolve) => setTimeout(resolve, 200));
  expect(a.asked.length).toBe(asked);
  expect(b.up.has(1)).toBe(true);
});

describe('encryption without TLS', () => {
  test.each([
    [SECRET, false],
    ['', true],
  ])('with the secret "%s", heads and bodies can be read on their way: %s', async (secret, isReadable) => {
    const book = await addressBook(2);
    const b = await new Node(2, book, { secrets: [secret] }).start();
    const way = await proxy(book.get(2)!.port);
    const throughProxy = new Map(book).set(2, { name: 'n2', host: '127.0.0.1', port: way.port });
    const a = await new Node(1, throughProxy, { secrets: [secret] }).start();
    await bothUp(a, b);
    await getsThrough(a, b, 2, 'a private head');
    await until(() => {
      if (a.transport.queuedBytes(2) === 0) a.send(2, 'bulk', [Buffer.alloc(20_000, 'a private body')]);
      return b.heads().includes('bulk');
    }, 'the body arrives');
    const recorded = Buffer.concat(way.recorded);
    expect([recorded.includes('a private head'), recorded.includes('a private body')]).toEqual([
      isReadable,
      isReadable,
    ]);
    expect([...a.transport.unencryptedPeers(), ...b.transport.unencryptedPeers()]).toEqual([]);
  });

  test('a node with a secret names the members and observers that are connected without it', async () => {
    const [a, b, book] = await pair({ secrets: [SECRET, ''] }, { secrets: [''] });
    const ignore = (): undefined => undefined;
    a.transport.observe({ admit: ignore, fetch: ignore, chunk: ignore, gone: ignore });
    const observe = (secret: string): ObserverConnection => {
      const options = { name: 'observer', secrets: [secret] as const, clusterId: '' };
      const timings = { handshakeTimeoutMs: 60_000, idleTimeoutMs: 600_000 };
      const observer = new ObserverConnection(book.get(1)!, { ...options, timings });
      closers.push(() => observer.end({ kind: 'lost', text: 'the test is over' }));
      return observer;
    };
    await Promise.all([observe('').opened, observe(SECRET).opened]);
    await bothUp(a, b);
    expect(a.transport.unencryptedPeers()).toEqual(['n2', 'snapshotter@127.0.0.1']);
  });
});
