// Clients of the fault `overload`, which send as fast as TCP lets them. The chaos process also carries the nodes'
// heartbeats, so these clients cost it little: each repeats bytes that were encoded once, and parses only errors.
import net from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { errorText } from '../../base/errors.ts';
import { KiB, MiB } from '../../base/limits.ts';
import { RespClient } from '../../client/resp-client.ts';
import { commandFrame } from '../../resp/frame.ts';
import type { Member } from './client.ts';

export const CLIENT_NAME = 'chaos-overload';
const [SMALL, LARGE, GROWN, COPIED] = ['overload:small', 'overload:large', 'overload:grown', 'overload:copied'];
export const OVERLOAD_KEYS: readonly string[] = [SMALL, LARGE, GROWN, COPIED];
/** Write that makes the value which the readers ask for. */
export const PREPARATION: readonly string[] = ['SETRANGE', LARGE, String(MiB - 1), 'v'];

/** Length of the bytes that a client repeats. */
const BATCH_BYTES = 16 * KiB;
/** Time that a slow reader waits after each piece of its replies. */
const SLOW_READ_MS = 100;
const STORM_CONNECTIONS = 100;
const STORM_EVERY_MS = 1000;
const STORM_MS_MAX = 30_000;
const MINUS = 0x2d;
/** Refusals that follow from the nodes' directives. */
const EXPECTED_ERRORS = /^-(OOM|READONLY|MOVED) /;

interface Habit {
  readonly name: string;
  /** Connections to each node. */
  readonly count: number;
  /** Commands to repeat. Only an error among their replies may contain a minus sign. */
  readonly commands: readonly (readonly string[])[];
  readonly isSlow?: boolean;
}

const HABITS: readonly Habit[] = [
  { name: 'pipelines small writes', count: 50, commands: [['SET', SMALL, 'v'.repeat(32)]] },
  {
    name: 'pipelines growing writes',
    count: 1,
    commands: [
      ['SETBIT', GROWN, String(8 * MiB - 1), '1'],
      ['COPY', GROWN, COPIED, 'REPLACE'],
      ['DEL', GROWN],
    ],
  },
  { name: 'pipelines large reads', count: 1, commands: [['GET', LARGE]] },
  {
    name: 'pipelines large reads between writes',
    count: 1,
    commands: [
      ['GET', LARGE],
      ['SET', SMALL, 'v'],
    ],
  },
  { name: 'reads slowly', count: 2, commands: [['GET', LARGE]], isSlow: true },
];

function batchOf({ commands }: Habit): Buffer {
  const once = Buffer.concat(commands.map((command) => commandFrame(command)));
  return Buffer.alloc(once.length * Math.ceil(BATCH_BYTES / once.length), once);
}

export class EagerClients {
  /** Wrongs that clients have suffered, each kind once. */
  readonly complaints = new Set<string>();
  readonly #sockets: net.Socket[] = [];
  /** Complaints of the clients that have had no answer to their commands yet. */
  readonly #unanswered = new Map<net.Socket, string>();
  readonly #storms: Promise<unknown>;
  #isOver = false;

  /** Starts the clients. `nameOf` names a member by its place. */
  constructor(members: readonly Member[], nameOf: (node: number) => string) {
    for (const habit of HABITS) {
      const batch = batchOf(habit);
      for (const [node, member] of members.entries())
        for (let i = 0; i < habit.count; i++)
          this.#start(member, habit, batch, `a client of ${nameOf(node)} that ${habit.name}`);
    }
    this.#storms = Promise.all(members.map((member, node) => this.#keepConnecting(member, nameOf(node))));
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    for (const complaint of this.#unanswered.values()) this.complaints.add(complaint);
    // After an ordinary close, the node would still run the megabytes that the kernel has buffered.
    for (const socket of this.#sockets) socket[socket.connecting || socket.destroyed ? 'destroy' : 'resetAndDestroy']();
    await this.#storms;
  }

  #start({ host, port }: Member, { isSlow = false }: Habit, batch: Buffer, who: string): void {
    const socket = net.connect({ host, port });
    this.#sockets.push(socket);
    this.#unanswered.set(socket, `${who} got no answer`);
    const send = (): void => {
      if (!this.#isOver) socket.write(batch, (error) => void (error ?? setImmediate(send)));
    };
    const lost = (reason: string): void => {
      this.#unanswered.delete(socket);
      // A node may close a client whose unread replies keep others waiting.
      if (!this.#isOver && !isSlow) this.complaints.add(`${who} was disconnected${reason}`);
    };
    socket.on('error', (error) => lost(`: ${errorText(error)}`)).on('end', () => lost(''));
    socket.write(commandFrame(['CLIENT', 'SETNAME', CLIENT_NAME]), send);
    /** Beginning of an error whose end has not arrived. */
    let error: string | undefined;
    socket.on('data', (chunk: Buffer) => {
      if (socket.bytesRead > '+OK\r\n'.length) this.#unanswered.delete(socket);
      for (let at = 0; (at = error === undefined ? chunk.indexOf(MINUS, at) : at) >= 0; error = undefined) {
        const end = chunk.indexOf('\n', at);
        error = `${error ?? ''}${chunk.toString('latin1', at, end < 0 ? chunk.length : end)}`;
        if (end < 0) break;
        if (!EXPECTED_ERRORS.test(error)) this.complaints.add(`${who} got ${error.trimEnd()}`);
        at = end;
      }
      if (!isSlow) return;
      socket.pause();
      setTimeout(() => socket.resume(), SLOW_READ_MS);
    });
  }

  /** Connects many clients at once, again and again. Each asks for INFO, as ioredis does. */
  async #keepConnecting(member: Member, name: string): Promise<void> {
    const connect = (): Promise<unknown> =>
      RespClient.during({ ...member, password: '' }, STORM_MS_MAX, (client) => client.ask('INFO')).catch(
        (thrown: unknown) => this.complaints.add(`a new client of ${name} failed: ${errorText(thrown)}`),
      );
    while (!this.#isOver)
      await Promise.all([pause(STORM_EVERY_MS), ...Array.from({ length: STORM_CONNECTIONS }, connect)]);
  }
}
