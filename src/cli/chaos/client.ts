// Client of the cluster under test: sends one command at a time to a node until that one fails, then to another.
// With shards it keeps one node of each, and follows MOVED to the shard that the error names. With a standby
// it looks for the primary.
import { setTimeout as pause } from 'node:timers/promises';
import { errorText } from '../../base/errors.ts';
import type { Prng } from '../../base/prng.ts';
import { isReply } from '../../base/refusals/frozen-replies.ts';
import { errorOf, RespClient, textOf } from '../../client/resp-client.ts';
import type { StandbyReport } from '../../features/standby/machine/state.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import { commandClassOf } from './command-class.ts';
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
const AWAY = /^(CLUSTERDOWN|LOADING|MISCONF|READONLY) /;
const MOVED = /^MOVED \d+ .*:(\d+)$/;
const REDIRECTS_MAX = 5;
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
  call(...args: readonly (string | number)[]): Promise<Outcome | undefined>;
  /** Runs the calls on one connection and leaves no MULTI or WATCH on it. Undefined: the run has ended. */
  onOneConnection<Result>(calls: (caller: Pick<Caller, 'id' | 'call'>) => Promise<Result>): Promise<Result | undefined>;
}

export interface Member {
  readonly host: string;
  readonly port: number;
  /** False if a replica answers with old data by design: then clients look for the master. */
  readonly takesReplicas?: boolean;
  /** Place of its shard, if there are shards. */
  readonly shard?: number;
  /** True if its cluster may be a standby, or become one at any time. */
  readonly mayBeStandby?: boolean;
}

interface Connection {
  readonly client: RespClient;
  readonly node: number;
  /** Epoch in which the node's cluster was the primary when the connection began; undefined without a standby. */
  readonly epoch: number | undefined;
}

export class ChaosClient implements Caller {
  readonly id: number;
  readonly #members: readonly Member[];
  readonly #random: Prng;
  readonly #isOver: () => boolean;
  /** Connections by shard, and the shard that gets the next command. */
  readonly #connections = new Map<number, Connection>();
  #shard = 0;

  constructor(id: number, members: readonly Member[], random: Prng, isOver: () => boolean) {
    this.id = id;
    this.#members = members;
    this.#random = random;
    this.#isOver = isOver;
  }

  async call(...args: readonly (string | number)[]): Promise<Outcome | undefined> {
    for (let redirects = 0; ; redirects++) {
      const connection = await this.#connected();
      if (connection === undefined) return undefined;
      const shard = this.#shard;
      const outcome = await this.#ask(connection, args);
      if (this.#shard === shard || redirects === REDIRECTS_MAX) return outcome;
    }
  }

  async onOneConnection<Result>(
    calls: (caller: Pick<Caller, 'id' | 'call'>) => Promise<Result>,
  ): Promise<Result | undefined> {
    const connection = await this.#connected();
    if (connection === undefined) return undefined;
    let isWhole = true;
    const call = async (...args: readonly (string | number)[]): Promise<Outcome> => {
      const outcome = await this.#ask(connection, args);
      isWhole &&= outcome.kind === 'answered';
      return outcome;
    };
    const result = await calls({ id: this.id, call });
    // Otherwise keys may still be watched, or commands queued.
    if (!isWhole) this.#drop(connection);
    return result;
  }

  async #ask(connection: Connection, args: readonly (string | number)[]): Promise<Outcome> {
    const calledMs = performance.now();
    const ended = (kind: Outcome['kind'], reply: Answer | undefined, error: string | undefined): Outcome => ({
      calledMs,
      returnedMs: performance.now(),
      node: connection.node,
      kind,
      reply,
      error,
    });
    try {
      const reply = await connection.client.sendNow(args);
      const error = errorOf(reply);
      if (error === undefined) {
        const answered = ended('answered', answerOf(reply), undefined);
        if (!(await mayBeStale(connection, String(args[0])))) return answered;
        this.#drop(connection);
        // A script may have written just before the switchover.
        return ended(args[0] === 'EVAL' ? 'unknown' : 'refused', undefined, 'the cluster has become a standby');
      }
      // Another node may already serve.
      if (AWAY.test(error)) this.#drop(connection);
      const named = Number(MOVED.exec(error)?.[1]);
      this.#shard = this.#members.find(({ port }) => port === named)?.shard ?? this.#shard;
      // An EXEC whose node could not judge its WATCH never takes effect either.
      const isRefused = REFUSALS.test(error) || isReply(error, ['watch-unjudged']);
      return ended(isRefused ? 'refused' : UNKNOWN.test(error) ? 'unknown' : 'wrong', undefined, error);
    } catch (thrown) {
      return ended('unknown', undefined, errorText(thrown));
    }
  }

  async #connected(): Promise<Connection | undefined> {
    const known = this.#connections.get(this.#shard);
    // Otherwise all would gather on the node that was never down.
    const isMoving = this.#random.chance(MOVE_CHANCE);
    if (known?.client.closed === false && !isMoving) return known;
    if (known !== undefined) this.#drop(known);
    while (!this.#isOver()) {
      const nodes = this.#members.flatMap(({ shard = 0 }, node) => (shard === this.#shard ? [node] : []));
      const node = this.#random.pick(nodes);
      try {
        const member = this.#members[node]!;
        const client = await RespClient.connect({ ...member, password: '' }, CONNECT_MS_MAX);
        client.limitSilence(SILENCE_MS_MAX);
        if (member.takesReplicas === false) await insistOnMaster(client);
        const epoch = member.mayBeStandby === true ? await insistOnPrimary(client) : undefined;
        const connection = { client, node, epoch };
        this.#connections.set(this.#shard, connection);
        return connection;
      } catch {
        // The run causes such faults: try another node.
        await pause(RETRY_MS);
      }
    }
    return undefined;
  }

  #drop({ client, node }: Connection): void {
    client.close();
    this.#connections.delete(this.#members[node]!.shard ?? 0);
  }

  close(): void {
    for (const connection of this.#connections.values()) this.#drop(connection);
  }
}

/** Returns the epoch of the node's cluster; undefined if that is no primary. */
async function primaryEpoch(client: RespClient): Promise<number | undefined> {
  const { state } = JSON.parse(await client.askText('HOLDFAST', 'FOLLOWING')) as StandbyReport;
  return state.role.kind === 'primary' ? state.epoch : undefined;
}

async function insistOnPrimary(client: RespClient): Promise<number> {
  let epoch: number | undefined;
  try {
    epoch = await primaryEpoch(client);
  } finally {
    if (epoch === undefined) client.close();
  }
  if (epoch === undefined) throw new Error('this is a standby');
  return epoch;
}

/**
 * Returns whether the answer just given may be a standby's, which is behind by design. Writes are never excused: a
 * standby must refuse them.
 */
async function mayBeStale({ client, epoch }: Connection, name: string): Promise<boolean> {
  if (epoch === undefined || (name !== 'EVAL' && commandClassOf(name) !== 'read')) return false;
  return (await primaryEpoch(client)) !== epoch;
}

async function insistOnMaster(connection: RespClient): Promise<void> {
  const role = await connection.ask('ROLE');
  if (role.kind === 'array' && textOf(role.items[0]!) === 'master') return;
  connection.close();
  throw new Error('this is a replica');
}
