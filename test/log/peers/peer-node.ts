// Nodes that have nothing but a transport, on this machine, for tests of what connects them.
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { afterEach, expect } from 'vitest';
import type { Logger } from '../../../src/base/interfaces/logger.ts';
import type { PeerAddress, PeerIdentity, TransportEvents } from '../../../src/base/interfaces/transport.ts';
import type { HandshakeRefusal } from '../../../src/base/refusals/handshake.ts';
import { FrameDecoder } from '../../../src/log/peers/peer-frame.ts';
import { ANY_MEMBER, Handshake } from '../../../src/log/peers/peer-handshake.ts';
import { PeerWire } from '../../../src/log/peers/peer-wire.ts';
import { TcpPeers, type TcpPeersOptions } from '../../../src/log/peers/tcp-peers.ts';
import { NodeEntropy } from '../../../src/platform/node-entropy.ts';

export const SECRET = 'a long enough secret of the cluster';
export const TIMINGS = { idleTimeoutMs: 600, handshakeTimeoutMs: 500, backoffMinMs: 10, backoffMaxMs: 80 };

export const closers: (() => void)[] = [];
afterEach(() => {
  for (const close of closers.splice(0)) close();
});

export async function until(condition: () => boolean, what: string, timeoutMs = 60_000): Promise<void> {
  const endMs = performance.now() + timeoutMs;
  while (!condition()) {
    if (performance.now() > endMs) expect.fail(`${what}: not within ${timeoutMs} ms`);
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
}

export async function listen(server: Server, port = 0): Promise<number> {
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  return (server.address() as AddressInfo).port;
}

export async function freePort(): Promise<number> {
  const server = createServer();
  const port = await listen(server);
  await new Promise((resolve) => server.close(resolve));
  return port;
}

export const incarnationOf = (nodeId: number, life = 0): string => `${life}${nodeId}`.repeat(16);

export class Node implements TransportEvents {
  readonly transport: TcpPeers;
  readonly asked: PeerIdentity[] = [];
  readonly up = new Map<number, PeerIdentity>();
  readonly received: { from: number; head: string; body: readonly Uint8Array[] }[] = [];
  readonly refusals: [number, string][] = [];
  readonly log: string[] = [];
  admission: (peer: PeerIdentity) => HandshakeRefusal | undefined = () => undefined;

  constructor(nodeId: number, book: ReadonlyMap<number, PeerAddress>, overrides: Partial<TcpPeersOptions> = {}) {
    const write = (fields: object, message: string): void => void this.log.push(`${message} ${JSON.stringify(fields)}`);
    const logger: Logger = { debug: write, info: write, warn: write, error: write };
    this.transport = new TcpPeers({
      nodeId,
      name: `n${nodeId}`,
      clusterId: 'c1',
      incarnation: incarnationOf(nodeId),
      rejoining: false,
      machineVersion: 3,
      secrets: [SECRET],
      peers: book,
      listenPort: book.get(nodeId)?.port ?? 0,
      timings: TIMINGS,
      entropy: new NodeEntropy(),
      logger,
      ...overrides,
    });
    closers.push(() => this.transport.close());
  }

  async start(): Promise<this> {
    await this.transport.listen();
    this.transport.start(this);
    return this;
  }

  admit(peer: PeerIdentity): HandshakeRefusal | undefined {
    this.asked.push(peer);
    return this.admission(peer);
  }

  connected(peer: PeerIdentity): void {
    this.up.set(peer.nodeId, peer);
  }

  disconnected(nodeId: number): void {
    expect(this.up.delete(nodeId), 'connected before disconnected').toBe(true);
  }

  message(from: number, head: Uint8Array, body: readonly Uint8Array[]): void {
    this.received.push({ from, head: Buffer.from(head).toString('latin1'), body });
  }

  refused(nodeId: number, { text }: HandshakeRefusal): void {
    this.refusals.push([nodeId, text]);
  }

  send(to: number, head: string, body: readonly Uint8Array[] = []): void {
    this.transport.send(to, Buffer.from(head, 'latin1'), body);
  }

  heads(): string[] {
    return this.received.map(({ head }) => head);
  }
}

export async function addressBook(size: number): Promise<Map<number, PeerAddress>> {
  const book = new Map<number, PeerAddress>();
  for (let id = 1; id <= size; id++) book.set(id, { name: `n${id}`, host: '127.0.0.1', port: await freePort() });
  return book;
}

export async function pair(
  first: Partial<TcpPeersOptions> = {},
  second: Partial<TcpPeersOptions> = {},
): Promise<[Node, Node, Map<number, PeerAddress>]> {
  const book = await addressBook(2);
  return [await new Node(1, book, first).start(), await new Node(2, book, second).start(), book];
}

/**
 * Waits for both ends of both connections. The dialing end is up one message earlier, and if this process stalls
 * before the accepting end has read that message, its handshake times out and what was sent meanwhile is lost.
 */
export const bothUp = (a: Node, b: Node): Promise<void> =>
  until(
    () => a.up.has(2) && b.up.has(1) && a.transport.pendingConnections + b.transport.pendingConnections === 0,
    'both connect',
  );

/** Sends until one arrives: connections that are just changing may lose a few. */
export async function getsThrough(from: Node, to: Node, toId: number, head: string): Promise<void> {
  await until(() => {
    from.send(toId, head);
    return to.heads().includes(head);
  }, `${head} arrives`);
}

export interface RawObserver {
  readonly socket: Socket;
  /** Sends any bytes in a valid record. */
  readonly send: (frames: Uint8Array) => void;
  readonly closed: () => boolean;
}

/** Connects as an observer whose frames the test makes. Resolves once the handshake is done or refused. */
export async function rawObserver(port: number, nodeId = 0): Promise<RawObserver> {
  const socket = connect(port, '127.0.0.1');
  closers.push(() => socket.destroy());
  const ignore = (): undefined => undefined;
  socket.on('error', ignore);
  const self = { nodeId, name: 'raw', clusterId: '', incarnation: '0'.repeat(32), rejoining: false, machineVersion: 1 };
  const options = { self: { ...self, observer: true }, secrets: [SECRET] as const, admit: ignore };
  const handshake = new Handshake(options, ANY_MEMBER, (bytes) => void socket.write(bytes));
  let wire: PeerWire | undefined;
  socket.on('data', (chunk: Buffer) => {
    const outcome = wire === undefined ? handshake.push(chunk) : undefined;
    if (outcome?.kind === 'open')
      wire = new PeerWire(socket, new FrameDecoder({ message: ignore, ping: ignore, pong: ignore }), outcome.keys);
  });
  await until(() => wire !== undefined || socket.closed, 'the handshake');
  return { socket, send: (frames) => void wire!.write([frames]), closed: () => socket.closed };
}
