// Simulates the network between the nodes, without root: each node is reached through a TCP proxy in this process,
// which holds bytes back, delays them or breaks connections. A connection's first message names the node that dials
// (src/log/peers/peer-handshake.ts).
import net from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import type { Prng } from '../../base/prng.ts';

export const HOST = '127.0.0.1';
/** Address at which a proxy can have the port of its node. Linux has it, and macOS only as an alias. */
export const SECOND_HOST = '127.0.0.2';
/** Place of the dialer's raft id in its first message, a u32. */
const DIALER_AT = 14;
const STALL_MS_MAX = 2000;
/** Bytes that pass at once on a narrow road. */
const NARROW_CHUNK_BYTES = 4096;
/** Stands for the nodes of another cluster, in place of a node's number. */
export const OUTSIDE = -1;

/** Fault between two nodes. */
export interface Trouble {
  /** Holds all bytes until the fault is over: a network sends again what was lost. */
  readonly isCut?: boolean;
  readonly delayMs?: number;
  /** Bandwidth of each connection. */
  readonly bytesPerSecond?: number;
  /** Chance of each chunk to stall or to break its connection. */
  readonly loss?: { readonly chance: number; readonly random: Prng };
}

export function hasSecondHost(): Promise<boolean> {
  return new Promise((resolve) => {
    const server = net.createServer().once('error', () => resolve(false));
    server.listen(0, SECOND_HOST, () => server.close(() => resolve(true)));
  });
}

class Road {
  #trouble: Trouble = {};
  #waiting: (() => void)[] = [];

  set trouble(trouble: Trouble) {
    this.#trouble = trouble;
    for (const goOn of this.#waiting.splice(0)) goOn();
  }

  async open(): Promise<void> {
    while (this.#trouble.isCut === true) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  get chunkBytesMax(): number {
    return this.#trouble.bytesPerSecond === undefined ? Infinity : NARROW_CHUNK_BYTES;
  }

  /** Waits until a chunk may pass. False: its connection breaks. */
  async pass(bytes: number): Promise<boolean> {
    await this.open();
    const { bytesPerSecond, delayMs, loss } = this.#trouble;
    if (delayMs !== undefined) await pause(delayMs);
    if (bytesPerSecond !== undefined) await pause((1000 * bytes) / bytesPerSecond);
    if (loss === undefined || !loss.random.chance(loss.chance)) return true;
    if (loss.random.chance(0.5)) return false;
    await pause(loss.random.below(STALL_MS_MAX));
    return true;
  }
}

export class Network {
  readonly host: string;
  readonly #servers: net.Server[] = [];
  readonly #sockets = new Set<net.Socket>();
  /** Ways by sender and receiver. */
  readonly #roads = new Map<string, Road>();
  /** Node of each raft id. */
  readonly #nodeOf = new Map<number, number>();

  /** `host`: the address of the proxies. */
  constructor(host = HOST) {
    this.host = host;
  }

  /** Ids are never reused: a node that returns as a new member has another one. */
  identify(node: number, raftId: number): void {
    this.#nodeOf.set(raftId, node);
  }

  /** Opens a proxy to this node and returns its port. */
  lead(node: number, port: number): Promise<number> {
    return this.#listen((socket) => this.#connect(socket, node, port));
  }

  /** Opens a proxy to this node's client port, for another cluster, and returns its port. */
  leadFromOutside(node: number, port: number): Promise<number> {
    return this.#listen((socket) => this.#join(socket, OUTSIDE, node, port), this.host === HOST ? 0 : port);
  }

  async #listen(serve: (socket: net.Socket) => Promise<void>, port = 0): Promise<number> {
    const server = net.createServer({ allowHalfOpen: true, noDelay: true }, (socket) => void serve(this.#keep(socket)));
    this.#servers.push(server);
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen(port, this.host, resolve);
    });
    return (server.address() as net.AddressInfo).port;
  }

  trouble(from: number, to: number, trouble: Trouble): void {
    this.#road(from, to).trouble = trouble;
  }

  heal(): void {
    for (const road of this.#roads.values()) road.trouble = {};
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #road(from: number, to: number): Road {
    const key = `${from} ${to}`;
    const road = this.#roads.get(key) ?? new Road();
    this.#roads.set(key, road);
    return road;
  }

  #keep(socket: net.Socket): net.Socket {
    this.#sockets.add(socket);
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.#sockets.delete(socket));
    return socket;
  }

  async #connect(dialer: net.Socket, to: number, port: number): Promise<void> {
    const hello = await new Promise<Buffer | null>((resolve) =>
      dialer.once('readable', () => resolve(dialer.read() as Buffer | null)),
    );
    // The connection ended at once.
    if (hello === null || hello.length < DIALER_AT + 4) return void dialer.destroy();
    const from = this.#nodeOf.get(hello.readUInt32LE(DIALER_AT)) ?? to;
    dialer.unshift(hello);
    await this.#join(dialer, from, to, port);
  }

  async #join(dialer: net.Socket, from: number, to: number, port: number): Promise<void> {
    const [there, back] = [this.#road(from, to), this.#road(to, from)];
    await Promise.all([there.open(), back.open()]);
    const node = this.#keep(net.connect({ host: HOST, port, noDelay: true, allowHalfOpen: true }));
    await Promise.all([carry(dialer, node, there), carry(node, dialer, back)]);
  }
}

async function carry(from: net.Socket, to: net.Socket, road: Road): Promise<void> {
  try {
    for await (const chunk of from as AsyncIterable<Buffer>) {
      for (let at = 0; at < chunk.length;) {
        const part = chunk.subarray(at, at + road.chunkBytesMax);
        if (!(await road.pass(part.length))) throw new Error('the connection is lost');
        await new Promise<void>((resolve) => to.write(part, () => resolve()));
        at += part.length;
      }
    }
    await road.open();
    to.end();
  } catch {
    // The end of a connection waits like its bytes.
    await road.open();
    to.resetAndDestroy();
  }
}
