// Client of the cluster under test: sends one command at a time to a node until that one fails, then to another.
import { setTimeout as pause } from 'node:timers/promises';
import { errorText } from '../../base/errors.ts';
import type { Prng } from '../../base/prng.ts';
import { errorOf, RespClient, textOf } from '../../node/resp-client.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import type { Answer } from './models.ts';

/** Silence after which a command's outcome is unknown. */
const SILENCE_MS_MAX = 15_000;
const CONNECT_MS_MAX = 1000;
/** Pause between attempts to connect, to spare a cluster that is down. */
const RETRY_MS = 50;
/** Chance to change to another connection before a command. */
const MOVE_CHANCE = 0.02;
/** Errors which promise that the command never takes effect. */
const REFUSALS = /^(EXECABORT|CLUSTERDOWN|MISCONF|LOADING|READONLY|MOVED|OOM|BUSY|UNBLOCKED) /;
/** Errors of a node that can't serve now. */
const AWAY = /^(CLUSTERDOWN|LOADING|READONLY) /;
const UNKNOWN = /^UNCERTAIN /;

export interface Outcome {
  readonly calledMs: number;
  readonly returnedMs: number;
  readonly node: number;
  /** `wrong`: an error that no client should ever get. */
  readonly kind: 'answered' | 'refused' | 'unknown' | 'wrong';
  readonly reply: Answer | undefined;
  /** Reason why there is no reply. */
  readonly error: string | undefined;
}

function answerOf(value: RespValue): Answer {
  switch (value.kind) {
    case 'integer':
      return Number(value.value);
    case 'null':
      return null;
    case 'array':
      return value.items.map(answerOf);
    default:
      return textOf(value);
  }
}

/** Client as workloads see it. */
export interface Caller {
  readonly id: number;
  /** Undefined: the run ended before a node took the command. */
  call(...words: readonly (string | number)[]): Promise<Outcome | undefined>;
  /** Runs the steps on one connection and leaves no MULTI or WATCH on it. Undefined: the run has ended. */
  onOneConnection<Result>(steps: (caller: Pick<Caller, 'id' | 'call'>) => Promise<Result>): Promise<Result | undefined>;
}

export interface Member {
  readonly host: string;
  readonly port: number;
  /** False if a replica answers with old data by design: then clients look for the master. */
  readonly takesReplicas?: boolean;
}

export class ChaosClient implements Caller {
  readonly id: number;
  readonly #members: readonly Member[];
  readonly #random: Prng;
  readonly #isOver: () => boolean;
  #connection: RespClient | undefined;
  #node = 0;

  constructor(id: number, members: readonly Member[], random: Prng, isOver: () => boolean) {
    this.id = id;
    this.#members = members;
    this.#random = random;
    this.#isOver = isOver;
  }

  async call(...words: readonly (string | number)[]): Promise<Outcome | undefined> {
    const connection = await this.#connected();
    return connection === undefined ? undefined : this.#ask(connection, words);
  }

  async onOneConnection<Result>(
    steps: (caller: Pick<Caller, 'id' | 'call'>) => Promise<Result>,
  ): Promise<Result | undefined> {
    const connection = await this.#connected();
    if (connection === undefined) return undefined;
    let isWhole = true;
    const call = async (...words: readonly (string | number)[]): Promise<Outcome> => {
      const outcome = await this.#ask(connection, words);
      isWhole &&= outcome.kind === 'answered';
      return outcome;
    };
    const result = await steps({ id: this.id, call });
    // Otherwise keys may still be watched, or commands queued.
    if (!isWhole) this.close();
    return result;
  }

  async #ask(connection: RespClient, words: readonly (string | number)[]): Promise<Outcome> {
    const calledMs = performance.now();
    const ended = (kind: Outcome['kind'], reply: Answer | undefined, error: string | undefined): Outcome => ({
      calledMs,
      returnedMs: performance.now(),
      node: this.#node,
      kind,
      reply,
      error,
    });
    try {
      const sent = connection.send(words);
      connection.flush();
      const reply = await sent;
      const error = errorOf(reply);
      if (error === undefined) return ended('answered', answerOf(reply), undefined);
      // Another node may already serve.
      if (AWAY.test(error)) this.close();
      return ended(REFUSALS.test(error) ? 'refused' : UNKNOWN.test(error) ? 'unknown' : 'wrong', undefined, error);
    } catch (thrown) {
      return ended('unknown', undefined, errorText(thrown));
    }
  }

  async #connected(): Promise<RespClient | undefined> {
    // Otherwise all would gather on the node that was never down.
    if (this.#random.chance(MOVE_CHANCE)) this.close();
    while (this.#connection === undefined || this.#connection.closed) {
      if (this.#isOver()) return undefined;
      this.#node = this.#random.below(this.#members.length);
      try {
        const member = this.#members[this.#node]!;
        const connection = await RespClient.connect({ ...member, password: '' }, CONNECT_MS_MAX);
        connection.limitSilence(SILENCE_MS_MAX);
        if (member.takesReplicas === false) await insistOnMaster(connection);
        this.#connection = connection;
      } catch {
        // The run causes such faults: try another node.
        await pause(RETRY_MS);
      }
    }
    return this.#connection;
  }

  close(): void {
    this.#connection?.close();
    this.#connection = undefined;
  }
}

async function insistOnMaster(connection: RespClient): Promise<void> {
  const role = await connection.ask('ROLE');
  if (role.kind === 'array' && textOf(role.items[0]!) === 'master') return;
  connection.close();
  throw new Error('this is a replica');
}
