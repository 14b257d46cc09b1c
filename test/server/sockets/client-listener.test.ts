import { execFileSync, spawn } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect, createServer, Socket, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { Worker } from 'node:worker_threads';
import { afterAll, afterEach, describe, expect, test, vi } from 'vitest';
import type {
  ClientEvents,
  ClientListener,
  ClientListenerOptions,
  ClientSocket,
} from '../../../src/base/interfaces/client-listener.ts';
import { NodeClock } from '../../../src/platform/node-clock.ts';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import type { TlsIdentity } from '../../../src/platform/tls-acceptor.ts';
import { defaultValues } from '../../../src/server/config/directives.ts';
import { createClientListener, type ListenerWays } from '../../../src/server/sockets/client-listener.ts';
import type { IoThreadData } from '../../../src/server/sockets/io-frames.ts';
import { liveBytes } from '../../lib/garbage.ts';
import { has, needs } from '../../lib/needs.ts';
import { tempDir } from '../../lib/temp-dir.ts';
import { ThrowawayCa } from '../../lib/throwaway-ca.ts';
import { importInWorker } from '../../lib/native-sources.ts';

/** Notes every event, checks their order, and by default echoes. */
class Recorder implements ClientEvents {
  readonly open = new Map<ClientSocket, string[]>();
  readonly closedWith: (Error | undefined)[] = [];
  readonly received = new Map<ClientSocket, number>();
  readonly troubles: string[] = [];
  budgetBytes = Infinity;
  connectedCount = 0;
  drains = 0;
  onData: (socket: ClientSocket, chunk: Uint8Array) => void = (socket, chunk) =>
    socket.write([chunk.slice()], () => undefined);
  onEnded: (socket: ClientSocket) => void = (socket) => socket.end();
  onConnected: (socket: ClientSocket) => void = () => undefined;

  connected(socket: ClientSocket): void {
    expect(this.open.has(socket)).toBe(false);
    this.open.set(socket, []);
    this.received.set(socket, 0);
    this.connectedCount++;
    this.onConnected(socket);
  }
  data(socket: ClientSocket, chunk: Uint8Array): void {
    expect(this.open.has(socket) && !socket.closing && chunk.length > 0).toBe(true);
    this.received.set(socket, this.received.get(socket)! + chunk.length);
    this.onData(socket, chunk);
  }
  ended(socket: ClientSocket): void {
    expect(this.open.has(socket)).toBe(true);
    this.onEnded(socket);
  }
  drained(socket: ClientSocket): void {
    expect(this.open.has(socket)).toBe(true);
    this.drains++;
  }
  closed(socket: ClientSocket, error: Error | undefined): void {
    expect(this.open.delete(socket)).toBe(true);
    expect(socket.closing).toBe(true);
    this.closedWith.push(error);
  }
  trouble(text: string): void {
    this.troubles.push(text);
  }
}

async function until(condition: () => boolean, what: string, deadlineMs = 60_000): Promise<void> {
  const started = performance.now();
  while (!condition()) {
    if (performance.now() - started > deadlineMs) throw new Error(`not within ${deadlineMs} ms: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
}

async function readAll(socket: Socket): Promise<string> {
  const parts: Buffer[] = [];
  socket.on('data', (part: Buffer) => parts.push(part));
  await once(socket, 'end');
  return Buffer.concat(parts).toString('latin1');
}

/** Connects as often as it is told, and ends once each has connected; prints how long the last one took, ms. */
const BURST = `
  const net = require('node:net');
  const [port, count] = process.argv.slice(1).map(Number);
  const began = performance.now();
  let left = count;
  for (let i = 0; i < count; i++) net.connect(port, '127.0.0.1', () => { if (--left === 0) { console.log(Math.round(performance.now() - began)); process.exit(0); } });
`;

test('a burst of 2,000 connections is waited for by the system while the node is busy, and none is dropped', async (context) => {
  needs(context, 'procfs');
  const burst = 2000;
  if (Number(readFileSync('/proc/sys/net/core/somaxconn', 'utf8')) <= burst)
    context.skip('net.core.somaxconn allows fewer');
  const events = new Recorder();
  const listener = createClientListener(
    { bind: ['127.0.0.1'], port: 0, backlog: defaultValues()['tcp-backlog'], keepAliveSeconds: 300 },
    events,
  );
  await listener.listen();
  try {
    // This thread stands still meanwhile: what finds no room is tried again by the client's system, and never gets in.
    const ms = Number(
      execFileSync(process.execPath, ['-e', BURST, String(listener.port), String(burst)], {
        encoding: 'utf8',
        timeout: 20_000,
      }),
    );
    expect(ms).toBeGreaterThan(0);
    await until(() => events.connectedCount === burst, 'all to be accepted');
  } finally {
    await listener.close();
  }
});

test.each([true, false])('a single turn accepts all connections that wait; by handles: %s', async (takesHandles) => {
  const burst = 100;
  const clock = new NodeClock();
  clock.monotonicMs = () => 0;
  const events = new Recorder();
  const listener = createClientListener({ bind: ['127.0.0.1'], port: 0, backlog: burst, keepAliveSeconds: 0 }, events, {
    takesHandles,
    accepted: () => clock.extendTurn(),
  });
  await listener.listen();
  try {
    execFileSync(process.execPath, ['-e', BURST, String(listener.port), String(burst)], { timeout: 60_000 });
    while (events.connectedCount === 0) await new Promise<void>((resolve) => clock.endOfTurn(resolve));
    expect(events.connectedCount).toBe(burst);
  } finally {
    await listener.close();
  }
});

test('the TCP port closes and opens again, even if it was taken meanwhile; connections and the unix socket stay', async () => {
  const events = new Recorder();
  const unixSocket = join(tempDir(), 's');
  const listener = createClientListener(
    { bind: ['127.0.0.1'], port: 0, unixSocket, backlog: 511, keepAliveSeconds: 0 },
    events,
  );
  await listener.listen();
  const port = listener.port!;
  const clients = [connect(port, '127.0.0.1')];
  const squatter = createServer();
  try {
    await until(() => events.connectedCount === 1, 'a connection');
    listener.setPortsOpen(false);
    clients.push(connect(unixSocket));
    await until(() => events.connectedCount === 2, 'a connection to the unix socket');
    await once(squatter.listen(port, '127.0.0.1'), 'listening');
    listener.setPortsOpen(true);
    await until(() => events.troubles.some((text) => text.includes('EADDRINUSE')), 'a report of the taken port');
    squatter.close();
    await vi.waitFor(() => once(clients[clients.push(connect(port, '127.0.0.1')) - 1]!, 'connect'), 60_000);
    await until(() => events.open.size === 3, 'a connection to the reopened port');
  } finally {
    squatter.close();
    for (const client of clients) client.destroy();
    await listener.close();
  }
});

test('an idle client is probed after tcp-keepalive', async (context) => {
  needs(context, 'ss');
  const events = new Recorder();
  const listener = createClientListener({ bind: ['127.0.0.1'], port: 0, backlog: 511, keepAliveSeconds: 300 }, events);
  await listener.listen();
  const client = connect(listener.port!, '127.0.0.1');
  try {
    await until(() => events.connectedCount === 1, 'a connection');
    const sockets = execFileSync('ss', ['-tnoH', 'state', 'established', `sport = :${listener.port}`], {
      encoding: 'utf8',
    });
    expect(sockets).toMatch(/timer:\(keepalive,(4min\d+|5min|299)sec/);
  } finally {
    client.destroy();
    await listener.close();
  }
});

test('an idle connection is probed three times, a third of tcp-keepalive apart', async () => {
  const setKeepAlive = vi.spyOn(Socket.prototype, 'setKeepAlive');
  const events = new Recorder();
  const listener = createClientListener({ bind: ['127.0.0.1'], port: 0, backlog: 511, keepAliveSeconds: 300 }, events);
  await listener.listen();
  const client = connect(listener.port!, '127.0.0.1');
  try {
    await until(() => events.connectedCount === 1, 'a connection');
    // Releases of Node that know only the first two pass over the others.
    expect(setKeepAlive.mock.calls).toEqual([[true, 300_000, 100_000, 3]]);
  } finally {
    setKeepAlive.mockRestore();
    client.destroy();
    await listener.close();
  }
});

const IO_THREAD = `${importInWorker('src/server/sockets/io-thread.ts')}.then(({ IoThread }) => new IoThread(require('node:worker_threads').workerData))`;
const ioThreads = { count: 2, start: (data: IoThreadData) => new Worker(IO_THREAD, { eval: true, workerData: data }) };

/**
 * So many clients come at once, with so many descriptors free, to a listener whose only I/O thread looks at them a
 * little later.
 */
async function crowd(
  clients: number,
  free: number,
  then: (listener: ClientListener, events: Recorder) => Promise<void>,
): Promise<void> {
  // The lowest there are, so that the listener's own, which it gives back, are above the limit.
  const spare = Array.from({ length: 20 + free }, () => openSync('/dev/null', 'r'));
  const sleeps =
    "require('node:worker_threads').parentPort.on('message', (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms));";
  let thread: Worker | undefined;
  const start = (data: IoThreadData): Worker =>
    (thread = new Worker(`${sleeps}${IO_THREAD}`, { eval: true, workerData: data }));
  const events = new Recorder();
  const listener = createClientListener({ bind: ['127.0.0.1'], port: 0, backlog: 511, keepAliveSeconds: 300 }, events, {
    ioThreads: { count: 1, start },
  });
  await listener.listen();
  const dials = `for (let i = 0; i < ${clients}; i++) require('net').connect(${listener.port}, '127.0.0.1').on('error', () => {})`;
  const child = spawn(
    process.execPath,
    [
      '-e',
      `process.stdin.once('data', () => { ${dials} }); process.stdin.on('end', () => process.exit(0)); console.log('ready')`,
    ],
    { stdio: ['pipe', 'pipe', 'inherit'] },
  );
  await once(child.stdout, 'data');
  const limit = (...wanted: string[]): string =>
    execFileSync('prlimit', ['--pid', String(process.pid), ...wanted], { encoding: 'utf8' }).trim();
  const before = limit('--nofile', '--noheadings', '--output', 'SOFT');
  try {
    limit(`--nofile=${spare.at(-1)! + 1}:`);
    for (const descriptor of spare.splice(20)) closeSync(descriptor);
    thread!.postMessage(300);
    child.stdin.write('go');
    while (listener.connections < clients) await new Promise((resolve) => setImmediate(resolve));
    await then(listener, events);
  } finally {
    for (const descriptor of spare) closeSync(descriptor);
    limit(`--nofile=${before}:`);
    child.stdin.end();
    await listener.close();
  }
}

test('a connection for which an I/O thread finds no descriptor does not hold up the end', async (context) => {
  needs(context, 'prlimit');
  await crowd(1, 1, async (listener, events) => {
    await listener.close();
    expect([events.connectedCount, events.troubles.join()]).toEqual([
      0,
      expect.stringContaining('out of file descriptors'),
    ]);
  });
});

test('many that come at once need few descriptors more than they keep', async (context) => {
  needs(context, 'prlimit');
  await crowd(60, 80, async (_listener, events) => {
    await until(() => events.connectedCount === 60 || events.troubles.length > 0, 'all to be taken up');
    expect([events.connectedCount, events.troubles]).toEqual([60, []]);
  });
});

const ca = new ThrowawayCa();
afterAll(() => ca.dispose());
const pair = ca.sign('server');
const identity: TlsIdentity = {
  options: { cert: readFileSync(pair.cert), key: readFileSync(pair.key) },
  asksClients: 'no',
  certificate: new X509Certificate(readFileSync(pair.cert)),
  expiresMs: Infinity,
};

test('with I/O threads both ports serve, and both are counted and closed', async () => {
  const events = new Recorder();
  const listener = createClientListener({ bind: ['127.0.0.1'], port: 0, backlog: 511, keepAliveSeconds: 300 }, events, {
    ioThreads,
    tls: { port: 0, identity: () => identity },
  });
  await listener.listen();
  const clients = [
    connect(listener.port!, '127.0.0.1'),
    connectTls({ port: listener.tlsPort!, host: '127.0.0.1', ca: readFileSync(ca.cert) }),
  ];
  try {
    for (const client of clients) {
      client.write('x');
      expect(String((await once(client, 'data'))[0])).toBe('x');
    }
    expect([...events.open.keys()].map(({ isTls }) => isTls)).toEqual([false, true]);
    expect(listener.connections).toBe(2);
  } finally {
    await listener.close();
    for (const client of clients) client.destroy();
  }
  expect([listener.connections, events.open.size]).toEqual([0, 0]);
});

test('I/O threads without a folder for their socket say what to do', async () => {
  vi.stubEnv('TMPDIR', '/nowhere');
  try {
    const listener = createClientListener(
      { bind: ['127.0.0.1'], port: 0, backlog: 511, keepAliveSeconds: 300 },
      new Recorder(),
      { ioThreads },
    );
    await expect(listener.listen()).rejects.toMatchObject({
      code: 'LISTEN',
      message: expect.stringContaining('Set TMPDIR') as string,
    });
  } finally {
    vi.unstubAllEnvs();
  }
});

describe.each<[string, ListenerWays]>([
  ['shared read buffer', {}],
  ['buffers of their own', { takesHandles: false }],
  ['I/O threads', { ioThreads }],
  ['TLS', { tls: { port: 0, identity: () => identity } }],
])('client listener, %s', (_, ways) => {
  let listener: ClientListener | undefined;
  const clients: Socket[] = [];
  const directories: string[] = [];
  const oldLimits: string[] = [];

  async function start(events: ClientEvents, options: Partial<ClientListenerOptions> = {}): Promise<ClientListener> {
    const { port = 0, ...others } = options;
    const isTcp = !('port' in options) || options.port !== undefined;
    const tls = ways.tls === undefined ? {} : { tls: { ...ways.tls, port } };
    listener = createClientListener(
      {
        bind: ['127.0.0.1'],
        port: isTcp && ways.tls === undefined ? port : undefined,
        backlog: 511,
        keepAliveSeconds: 300,
        ...others,
      },
      events,
      { ...ways, ...tls },
    );
    await listener.listen();
    return listener;
  }

  const portOf = (of: ClientListener | undefined): number => (ways.tls === undefined ? of!.port! : of!.tlsPort!);

  async function dial({
    host = '127.0.0.1',
    ...options
  }: { allowHalfOpen?: boolean; host?: string } = {}): Promise<Socket> {
    const plain = connect({ port: portOf(listener), host, ...options });
    const client =
      ways.tls === undefined
        ? plain
        : connectTls({ socket: plain, ca: readFileSync(ca.cert), servername: 'localhost', ...options });
    if (client !== plain) client.resetAndDestroy = () => (plain.resetAndDestroy(), client);
    client.on('error', () => undefined);
    clients.push(client);
    await once(client, client === plain ? 'connect' : 'secureConnect');
    return client;
  }

  /** A listener that leaves what comes alone, and one connection to it: both its ends. */
  async function connected(): Promise<{ events: Recorder; client: Socket; socket: ClientSocket }> {
    const events = new Recorder();
    events.onData = () => undefined;
    await start(events);
    const client = await dial();
    await until(() => events.open.size === 1, 'connected');
    const [socket] = events.open.keys();
    return { events, client, socket: socket! };
  }

  function directory(): string {
    const path = mkdtempSync(join(tmpdir(), 'holdfast-listener-'));
    directories.push(path);
    return path;
  }

  afterEach(async () => {
    for (const limit of oldLimits.splice(0))
      execFileSync('prlimit', ['--pid', String(process.pid), `--nofile=${limit}:`]);
    for (const client of clients.splice(0)) client.destroy();
    await listener?.close();
    listener = undefined;
    for (const path of directories.splice(0)) removeWhole(path);
  });

  test('echoes, and tells who is there', async () => {
    const events = new Recorder();
    await start(events);
    const client = await dial();
    client.write('PING');
    const [reply] = (await once(client, 'data')) as [Buffer];
    expect(reply.toString()).toBe('PING');
    const [socket] = events.open.keys();
    expect(socket).toMatchObject({ id: 1, isUnix: false, isLoopback: true, closing: false });
    expect(socket!.remoteAddr).toBe(`127.0.0.1:${(client.address() as AddressInfo).port}`);
    expect(socket!.localAddr).toBe(`127.0.0.1:${portOf(listener)}`);
    if (has('Linux')) expect(socket!.fd).toBeGreaterThan(2);
    client.destroy();
    await until(() => events.open.size === 0, 'closed');
  });

  test('many connections at once: no byte of one reaches another', async () => {
    const events = new Recorder();
    await start(events);
    const text = (i: number): string => `${i};`.repeat(20_000);
    const replies = await Promise.all(
      Array.from({ length: 50 }, async (_, i) => {
        const client = await dial({ allowHalfOpen: true });
        const reply = readAll(client);
        client.end(text(i));
        return reply;
      }),
    );
    replies.forEach((reply, i) => expect(reply === text(i), `client ${i}`).toBe(true));
    await until(() => events.open.size === 0, 'all closed');
    expect(events.closedWith.every((error) => error === undefined)).toBe(true);
  });

  test('a client that has ended still gets its reply', async () => {
    const events = new Recorder();
    const calls: string[] = [];
    events.onData = (socket) => {
      calls.push('data');
      setTimeout(() => {
        socket.write([Buffer.from('+OK\r\n')], () => calls.push('done'));
        socket.end();
      }, 20);
    };
    events.onEnded = () => calls.push('ended');
    await start(events);
    const client = await dial({ allowHalfOpen: true });
    client.end('SET a 1\r\n');
    expect(await readAll(client)).toBe('+OK\r\n');
    await until(() => events.open.size === 0, 'closed');
    expect(calls).toEqual(['data', 'ended', 'done']);
    expect(events.closedWith).toEqual([undefined]);
  });

  test('a lingering end loses no reply to a client that goes on sending, and still closes', async () => {
    const events = new Recorder();
    events.onData = (socket) => {
      socket.write([Buffer.from('+OK\r\n')], () => undefined);
      socket.end(true);
    };
    await start(events);
    const client = await dial({ allowHalfOpen: true });
    client.write(Buffer.alloc(1_000_000));
    expect(await readAll(client)).toBe('+OK\r\n');
    await until(() => events.open.size === 0, 'closed although the client has not');
    expect(events.closedWith).toEqual([undefined]);
    client.destroy();
  });

  test('end sends everything first, and does not wait for the client to close', async () => {
    const events = new Recorder();
    const big = Buffer.alloc(3_000_000, 'x');
    events.onData = (socket) => {
      socket.write([Buffer.from('head'), big, Buffer.from('tail')], () => undefined);
      socket.end();
      expect(socket.closing).toBe(true);
      socket.end();
    };
    await start(events);
    const client = await dial({ allowHalfOpen: true });
    client.write('go');
    const reply = await readAll(client);
    expect(reply.length).toBe(3_000_008);
    expect(reply.startsWith('headx') && reply.endsWith('xtail')).toBe(true);
    await until(() => events.open.size === 0, 'closed although the client has not');
  });

  test('several small buffers arrive in order', async () => {
    const events = new Recorder();
    let done = 0;
    events.onData = (socket) => {
      for (let i = 0; i < 100; i++) {
        const buffers = Array.from({ length: 1 + (i % 5) }, (_, k) => Buffer.from(`${i}.${k} `));
        socket.write(buffers, () => {
          expect(done++).toBe(i);
        });
        expect(done).toBe(0);
      }
      socket.end();
    };
    await start(events);
    const client = await dial({ allowHalfOpen: true });
    client.write('go');
    let expected = '';
    for (let i = 0; i < 100; i++) for (let k = 0; k <= i % 5; k++) expected += `${i}.${k} `;
    expect(await readAll(client)).toBe(expected);
    expect(done).toBe(100);
  });

  test('short writes and others arrive in order, also where the client is slow; a buffer is free at once', async () => {
    const { events, client, socket } = await connected();
    let read = '';
    client.on('data', (part: Buffer) => (read += part.toString('latin1')));
    const buffer = Buffer.alloc(70_000);
    let expected = '';
    let done = 0;
    let others = 0;
    let highest = 0;
    for (let i = 0; i < 3000; i++) {
      if (i === 300) client.pause();
      if (i === 2000) client.resume();
      const end = i % 7 === 0 ? 66_000 : 1 + ((i * 37) % 3000);
      buffer.fill(0x30 + (i % 70), 0, end);
      expected += buffer.toString('latin1', 0, end);
      if (i % 5 === 0) {
        others++;
        socket.write([Buffer.from(buffer.subarray(0, 1)), Buffer.from(buffer.subarray(1, end))], () => done++);
      } else socket.writeShort(buffer, end);
      buffer.fill(0x21, 0, end);
      highest = Math.max(highest, socket.bufferedBytes);
      if (i % 50 === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    await until(() => read.length === expected.length && done === others, 'all read');
    expect(read === expected).toBe(true);
    expect(highest).toBeGreaterThan(1_000_000);
    await until(() => socket.bufferedBytes === 0 && events.drains > 0, 'drained');
    socket.writeShort(buffer, 0);
    socket.writeShort(Buffer.from('once more'), 9);
    await until(() => read.length === expected.length + 9, 'the last');
  });

  test('short writes to a connection that is gone go nowhere, least of all to the one that has its descriptor now', async () => {
    const ways: ((socket: ClientSocket, client: Socket) => void)[] = [
      (socket) => socket.destroy(),
      (_socket, client) => client.resetAndDestroy(),
      (_socket, client) => client.destroy(),
      (socket) => socket.end(),
    ];
    const text = Buffer.from('for the dead');
    for (const way of ways) {
      const { events, client, socket } = await connected();
      way(socket, client);
      await until(() => {
        if (events.open.size > 0) socket.writeShort(text, text.length);
        return events.open.size === 0;
      }, 'closed');
      const next = await dial();
      await until(() => events.open.size === 1, 'the next one connected');
      let received = '';
      next.on('data', (part: Buffer) => (received += part.toString()));
      const [other] = events.open.keys();
      socket.writeShort(text, text.length);
      other!.writeShort(Buffer.from('for the living'), 14);
      await until(() => received.length >= 14, 'received');
      expect(received).toBe('for the living');
      await listener!.close();
    }
  });

  test('a client that does not read: bytes pile up, are counted, and drain when it does', async () => {
    const events = new Recorder();
    let done = 0;
    events.onData = () => undefined;
    await start(events);
    const client = await dial();
    client.pause();
    client.write('x');
    await until(() => events.received.size === 1 && [...events.received.values()][0] === 1, 'received');
    const [socket] = events.open.keys();
    const chunk = Buffer.alloc(1_000_000, 'y');
    for (let i = 0; i < 40; i++) socket!.write([chunk], () => done++);
    await new Promise((resolve) => setTimeout(resolve, 50));
    expect(socket!.bufferedBytes).toBeGreaterThan(10_000_000);
    expect(done).toBeLessThan(40);
    expect(events.drains).toBe(0);
    let read = 0;
    client.on('data', (part: Buffer) => (read += part.length));
    client.resume();
    await until(() => read === 40_000_000 && done === 40, 'all read');
    await until(() => events.drains > 0, 'drained');
    expect(socket!.bufferedBytes).toBe(0);
  });

  test('small messages for a client that does not read take about their length, and all arrive before the end', async () => {
    const { client, socket } = await connected();
    client.pause();
    // More than the kernel takes.
    const filler = Buffer.alloc(20_000_000, 'y');
    socket.write([filler], () => undefined);
    const messageOf = (number: number): string => String(number).padStart(40);
    const count = 50_000;
    const before = liveBytes();
    for (let i = 0; i < count; i++) socket.writeShort(Buffer.from(messageOf(i)), 40);
    expect(liveBytes() - before).toBeLessThan(3 * 40 * count);
    expect(socket.bufferedBytes).toBeGreaterThanOrEqual(40 * count);
    socket.end();
    const read = readAll(client);
    client.resume();
    const expected = Array.from({ length: count }, (_, i) => messageOf(i)).join('');
    expect((await read).slice(filler.length) === expected).toBe(true);
  });

  test('pause holds the client back, resume goes on, nothing is lost', async () => {
    const events = new Recorder();
    let seen = 0;
    events.onData = (socket, chunk) => {
      seen += chunk.length;
      socket.pause();
    };
    await start(events);
    const client = await dial();
    let taken = false;
    client.write(Buffer.alloc(20_000_000, 'z'), () => (taken = true));
    await until(() => seen > 0, 'first chunk');
    await new Promise((resolve) => setTimeout(resolve, 50));
    const [socket] = events.open.keys();
    const before = seen;
    // What a thread has read by the time that it hears of it comes all the same.
    expect(before).toBeLessThanOrEqual(ways.ioThreads === undefined ? 65536 : 1_000_000);
    expect(taken).toBe(false);
    events.onData = (_socket, chunk) => void (seen += chunk.length);
    socket!.resume();
    await until(() => seen === 20_000_000, 'the rest');
  });

  test('many eager clients that are paused at once have been read only a little, and then go on', async (context) => {
    if (ways.takesHandles === false) context.skip('Node.js chooses the length of these reads');
    const [count, sentBytes] = [40, 300_000];
    const events = new Recorder();
    events.budgetBytes = 1024 * 1024;
    events.onData = (socket) => socket.pause();
    await start(events);
    for (let i = 0; i < count; i++) await dial();
    await until(() => events.open.size === count, 'all to be accepted');
    for (const client of clients) client.write(Buffer.alloc(sentBytes));
    await until(() => events.received.values().every((bytes) => bytes > 0), 'a read of each');
    const total = (): number => events.received.values().reduce((sum, bytes) => sum + bytes);
    // The first connections were few when they came. TLS delivers a record of 16 KiB.
    expect(total()).toBeLessThan(events.budgetBytes * (ways.tls === undefined ? 0.5 : 0.7));
    events.onData = () => undefined;
    for (const socket of events.open.keys()) socket.resume();
    await until(() => total() === count * sentBytes, 'the rest');
  });

  test('idle connections do not shorten the reads of a bulk load', async () => {
    const events = new Recorder();
    events.budgetBytes = 2 * 1024 * 1024;
    let longest = 0;
    events.onData = (_socket, chunk) => void (longest = Math.max(longest, chunk.length));
    await start(events);
    for (let i = 0; i < 80; i++) await dial();
    clients.at(-1)!.write(Buffer.alloc(4_000_000));
    await until(() => events.received.values().some((bytes) => bytes === 4_000_000), 'the load');
    expect(longest).toBeGreaterThanOrEqual(16_384);
  });

  test('every done is called, whatever becomes of the connection', async () => {
    const ways: ((socket: ClientSocket, client: Socket) => void)[] = [
      (socket) => socket.destroy(),
      (_socket, client) => client.resetAndDestroy(),
      (_socket, client) => client.destroy(),
      (socket) => socket.end(),
      (socket, client) => {
        socket.end();
        client.destroy();
      },
    ];
    for (const way of ways) {
      const { events, client, socket } = await connected();
      client.pause();
      const done = Array.from({ length: 12 }, () => 0);
      const chunk = Buffer.alloc(1_000_000);
      for (let i = 0; i < 8; i++) socket.write(i % 2 === 0 ? [chunk] : [chunk, chunk], () => done[i]!++);
      way(socket, client);
      socket.write([chunk], () => done[8]!++);
      socket.write([chunk, chunk], () => done[9]!++);
      socket.write([], () => done[10]!++);
      expect(done.every((count) => count === 0)).toBe(true);
      client.resume();
      await until(() => events.open.size === 0, 'closed');
      socket.write([chunk], () => done[11]!++);
      await until(() => done.every((count) => count > 0), `all done: ${done.join()}`);
      socket.pause();
      socket.resume();
      socket.end();
      socket.destroy();
      await new Promise((resolve) => setTimeout(resolve, 10));
      expect(done.every((count) => count === 1)).toBe(true);
      await listener!.close();
      expect(listener!.connections).toBe(0);
    }
  });

  test('a reset is reported with its error', async () => {
    const events = new Recorder();
    await start(events);
    const client = await dial();
    await until(() => events.open.size === 1, 'connected');
    client.resetAndDestroy();
    await until(() => events.open.size === 0, 'closed');
    expect(events.closedWith[0]).toMatchObject({ code: 'ECONNRESET' });
  });

  test('destroy from inside connected and data', async () => {
    const events = new Recorder();
    events.onConnected = (socket) => {
      if (socket.id === 1) socket.destroy();
      if (socket.id === 2) {
        socket.write([Buffer.from('-ERR max number of clients reached\r\n')], () => undefined);
        socket.end();
      }
    };
    events.onData = (socket) => socket.destroy();
    await start(events);
    const first = await dial();
    first.write('data that nobody gets');
    await until(() => events.closedWith.length === 1, 'first closed');
    const second = await dial({ allowHalfOpen: true });
    expect(await readAll(second)).toBe('-ERR max number of clients reached\r\n');
    const third = await dial();
    third.write('x');
    await until(() => events.closedWith.length === 3, 'third closed');
    expect([...events.received.values()]).toEqual([0, 0, 1]);
  });

  // A handshake of TLS costs both ends 10 ms of CPU.
  const waves = 10;
  const each = ways.tls === undefined ? 200 : 20;
  test(`${waves * each} connections, opened and dropped in every way`, async () => {
    const events = new Recorder();
    await start(events);
    for (let wave = 0; wave < waves; wave++) {
      const wanted = (wave + 1) * each;
      const dialled = await Promise.all(Array.from({ length: each }, () => dial()));
      dialled.forEach((client, i) => client.write(Buffer.alloc(i * 10 + 1)));
      await until(() => events.connectedCount === wanted, `${wanted} accepted`);
      dialled.forEach((client, i) => {
        if (i % 4 === 0) client.destroy();
        else if (i % 4 === 1) client.end();
        else if (i % 4 === 2) client.resetAndDestroy();
      });
      const sockets = [...events.open.keys()];
      sockets.forEach((socket, i) => {
        if (i % 3 === 0) socket.destroy();
        else if (i % 3 === 1) socket.end();
      });
      for (const client of dialled) client.destroy();
      await until(() => events.open.size === 0, 'all gone');
    }
    expect(events.connectedCount).toBe(waves * each);
    expect(events.closedWith.length).toBe(waves * each);
    expect(listener!.connections).toBe(0);
    const client = await dial();
    client.write('still there');
    expect(String((await once(client, 'data'))[0])).toBe('still there');
  });

  test('unix socket: replaces a stale one, sets its mode', async () => {
    const path = join(directory(), 'holdfast.sock');
    writeFileSync(path, 'stale');
    const events = new Recorder();
    await start(events, { port: undefined, unixSocket: path, unixSocketPermissions: 0o700 });
    expect(listener!.port).toBeUndefined();
    expect(statSync(path).mode & 0o777).toBe(0o700);
    const client = connect(path);
    clients.push(client);
    client.write('hello');
    expect(String((await once(client, 'data'))[0])).toBe('hello');
    const [socket] = events.open.keys();
    expect(socket).toMatchObject({ isUnix: true, isLoopback: true, remoteAddr: `${path}:0` });
  });

  test('several addresses, optional ones left out', async (context) => {
    needs(context, 'loopback range');
    const events = new Recorder();
    await start(events, { bind: ['127.0.0.1', '127.0.0.2', '-192.0.2.1'] });
    expect(events.troubles.join()).toContain('192.0.2.1');
    const client = await dial({ host: '127.0.0.2' });
    client.write('x');
    await once(client, 'data');
    expect([...events.open.keys()][0]!.localAddr).toBe(`127.0.0.2:${portOf(listener)}`);
  });

  test('an address that cannot be bound: none is', async (context) => {
    needs(context, 'loopback range');
    const events = new Recorder();
    await expect(start(events, { bind: ['127.0.0.1', '192.0.2.1'] })).rejects.toMatchObject({
      code: 'LISTEN',
      message: /192\.0\.2\.1/,
    });
    const taken = createServer();
    await new Promise<void>((resolve) => taken.listen(0, '127.0.0.2', () => resolve()));
    const port = (taken.address() as AddressInfo).port;
    await expect(start(events, { bind: ['127.0.0.1', '-127.0.0.2'], port })).rejects.toThrow(`127.0.0.2 port ${port}`);
    await new Promise<void>((resolve) => taken.close(() => resolve()));
    // Everything was given back.
    await start(events, { bind: ['127.0.0.1', '127.0.0.2'], port });
    await expect(start(events, { bind: ['-192.0.2.1'] })).rejects.toThrow('none of the addresses');
  });

  test('stopAccepting leaves connections; another listener takes over, ids go on', async () => {
    const events = new Recorder();
    let id = 0;
    const first = await start(events, { nextId: () => ++id });
    const before = await dial();
    await until(() => events.open.size === 1, 'connected');
    const port = portOf(first);
    await first.stopAccepting();
    const second = await start(events, { port, nextId: () => ++id });
    const after = await dial();
    for (const client of [before, after]) {
      client.write('x');
      expect(String((await once(client, 'data'))[0])).toBe('x');
    }
    expect([...events.open.keys()].map((socket) => socket.id)).toEqual([1, 2]);
    expect([first.connections, second.connections]).toEqual([1, 1]);
    await first.close();
    expect([first.connections, second.connections]).toEqual([0, 1]);
  });

  // Over TLS this is the acceptor's, tls-acceptor.test.ts.
  test.runIf(ways.tls === undefined)('a full file table is survived', async (context) => {
    needs(context, 'prlimit', 'procfs');
    const events = new Recorder();
    const open = readdirSync('/proc/self/fd').length;
    const soft = execFileSync(
      'prlimit',
      ['--pid', String(process.pid), '--nofile', '--noheadings', '--output', 'SOFT'],
      { encoding: 'utf8' },
    ).trim();
    oldLimits.push(soft);
    execFileSync('prlimit', [
      '--pid',
      String(process.pid),
      `--nofile=${open + (ways.ioThreads === undefined ? 20 : 60)}:`,
    ]);
    await start(events);
    const script =
      `const net = require('net'); for (let i = 0; i < 60; i++) { const s = net.connect(${portOf(listener)}, '127.0.0.1');` +
      `s.on('error', () => {}); s.on('connect', () => s.write('x')); } process.stdin.on('data', () => process.exit(0)); setInterval(() => {}, 1000);`;
    const child = spawn(process.execPath, ['-e', script], { stdio: ['pipe', 'ignore', 'inherit'] });
    await until(() => events.connectedCount >= 5, 'some accepted');
    await new Promise((resolve) => setTimeout(resolve, 300));
    expect(events.connectedCount).toBeLessThan(60);
    // Starting prlimit needs descriptors too.
    await until(() => {
      // On a busy machine clients are still arriving.
      for (const socket of events.open.keys()) socket.destroy();
      return events.open.size === 0;
    }, 'made room');
    for (const limit of oldLimits.splice(0))
      execFileSync('prlimit', ['--pid', String(process.pid), `--nofile=${limit}:`]);
    expect(events.troubles.join()).toContain('out of file descriptors');
    child.stdin.write('x');
    await once(child, 'exit');
    await until(() => events.open.size === 0, 'all gone');
    const client = await dial();
    client.write('again');
    expect(String((await once(client, 'data'))[0])).toBe('again');
  });
});
