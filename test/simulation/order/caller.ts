// Connection of a client of this folder. Matches replies with commands, and reports both to the history checker.
import type { Prng } from '../../../src/base/prng.ts';
import type { Operation, SessionHistory } from '../checkers/history.ts';
import type { Plain } from '../checkers/model.ts';
import { Line } from '../line.ts';
import type { Life } from '../node.ts';
import type { Simulator } from '../simulator.ts';
import { Violation } from '../trace.ts';
import { encodeCommand } from '../workload.ts';

/** Surroundings that the clients share. */
export interface Clients {
  readonly sim: Simulator;
  readonly prng: Prng;
  readonly count: (name: string) => void;
}

/** Command as the history sees it: `commands` is the command itself, or those that an EXEC runs. */
export interface Request {
  readonly kind: Operation['kind'];
  readonly commands: readonly (readonly string[])[];
}

export const read = (...args: string[]): Request => ({ kind: 'read', commands: [args] });
export const write = (...args: string[]): Request => ({ kind: 'write', commands: [args] });
export const other = (...args: string[]): Request => ({ kind: 'other', commands: [args] });

export const transaction = (kind: 'exec' | 'read-exec', ...commands: string[][]): Request[] => [
  other('MULTI'),
  ...commands.map((args) => other(...args)),
  { kind, commands },
];

export const textOf = ({ kind, commands }: Request): string =>
  encodeCommand(kind === 'exec' || kind === 'read-exec' ? ['EXEC'] : commands[0]!);

export const isError = (reply: Plain | undefined): boolean => typeof reply === 'string' && reply.startsWith('-');

const PUSHES = ['message', 'pmessage', 'smessage', 'invalidate'];
/** Share of the picks that may fall on a node of any role. */
const ANY_ROLE_SHARE = 0.2;

/** Picks a node that serves, mostly one in this role. */
export function pickLife({ sim, prng }: Clients, role: 'leader' | 'follower'): Life | undefined {
  const all = sim.nodes.flatMap(({ life }) => (life?.serves === true ? life : []));
  const fitting = all.filter(({ cell }) => cell.current.selfIsLeader === (role === 'leader'));
  const lives = fitting.length === 0 || prng.chance(ANY_ROLE_SHARE) ? all : fitting;
  return lives.length === 0 ? undefined : prng.pick(lives);
}

export class Caller {
  readonly line: Line;
  /** Number of the node's session, and its history. Both are known once the greeting is answered. */
  id = 0;
  session!: SessionHistory;
  /** True once the node has answered a PING, and so knows its users. */
  isReady = false;
  /** Operations without a reply, in order. */
  readonly waiting: Operation[] = [];
  /** Payloads of messages, and invalidated keys; null invalidates all keys. */
  readonly heard: Plain[] = [];
  readonly #sim: Simulator;
  readonly #onReply: (operation: Operation | undefined) => void;
  #isClosed = false;

  /** `onReply` gets no operation for the greeting and for a push. */
  constructor(life: Life, onReply: (operation: Operation | undefined) => void) {
    this.#sim = life.node.sim;
    this.#onReply = onReply;
    this.line = new Line(life, (reply) => this.#received(reply));
    this.line.open((id) => {
      this.id = id;
      this.session = this.#sim.history.newSession(`${life.node.id}:${life.boot}:${id}`, 'linearizable');
      return encodeCommand(['PING']);
    });
  }

  get name(): string {
    return `client ${this.id} of node ${this.line.life.node.id}`;
  }

  /** Tells the history of a command whose last byte is sent now. */
  invoke({ kind, commands }: Request): Operation {
    const { history, scheduler } = this.#sim;
    const operation = history.invoke(
      this.session,
      kind,
      commands,
      commands.map(encodeCommand).join(''),
      scheduler.nowMs,
    );
    this.#sim.trace(`${this.name} → #${operation.id} ${commands.join(';').slice(0, 120)}`);
    this.waiting.push(operation);
    return operation;
  }

  /** Sends the commands in one chunk. */
  send(...requests: readonly Request[]): Operation[] {
    this.line.send(requests.map(textOf).join(''));
    return requests.map((request) => this.invoke(request));
  }

  close(): void {
    if (this.waiting.splice(0).length > 0) this.#sim.history.abandon(this.session);
    this.#isClosed = true;
    this.line.close();
  }

  #received(reply: Plain): void {
    if (this.#isClosed) return;
    if (!this.isReady) {
      this.isReady = !isError(reply);
      return this.isReady ? this.#onReply(undefined) : this.close();
    }
    const text = JSON.stringify(reply).slice(0, 80);
    if (Array.isArray(reply) && PUSHES.includes(String(reply[0]))) {
      this.#sim.trace(`${this.name} hears ${text}`);
      this.heard.push(...[reply.at(-1)!].flat(1));
      return this.#onReply(undefined);
    }
    const operation = this.waiting.shift();
    if (operation === undefined) throw new Violation('protocol', `${this.name} got ${text}, which it did not ask for`);
    this.#sim.trace(`${this.name} ← #${operation.id} ${text}`);
    this.#sim.history.complete(operation, reply, this.#sim.scheduler.nowMs);
    this.#onReply(operation);
  }
}
