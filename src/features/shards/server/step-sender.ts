// Sends the steps of moves to other shards. A step with data gets a connection of its own, so that it delays no report.
//
// What must hold: no time limit includes a transfer. The sender cannot see one, since the system takes megabytes at
// once, so it asks the receiver how much has arrived, and gives up only when that stands still.
import { OperationalError } from '../../../base/errors.ts';
import type { Clock, Timer } from '../../../base/interfaces/clock.ts';
import type { Job } from '../../../base/job.ts';
import { KiB, MiB } from '../../../base/limits.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';
import type { Connection, Arg } from '../../../server/links/connection.ts';
import { Task, type TaskHost } from '../../../server/links/jobs.ts';
import type { ShardId } from '../machine/lines.ts';
import type { OtherShards } from './other-shards.ts';
import { askNow, bulkTextOf } from './replies.ts';

/** Largest command on the shared connection. */
const SHARED_BYTES_MAX = 8 * KiB;
/** Interval between questions about a step that is not answered yet. */
const POLL_MS = 1000;
/** Ticks without progress after which a step has failed. They are counted, so a stall of this process is no failure. */
const STILL_CHECKS_MAX = 4;
/** Ticks that the receiver gets besides, for each of these bytes that it must log and apply. */
const BYTES_PER_CHECK = 2 * MiB;
/** Time after which an unused connection is closed. */
const IDLE_MS = 2000;

interface Channel {
  readonly connection: Connection;
  /** Id of the connection at the receiver. */
  readonly id: string;
}

export class StepSender {
  readonly #server: TaskHost;
  readonly #others: Pick<OtherShards, 'ask' | 'connect'>;
  readonly #clock: Clock;
  /** Connections between two steps, by shard. */
  readonly #idle = new Map<string, { readonly channel: Channel; readonly timer: Timer }>();

  constructor(server: TaskHost, others: Pick<OtherShards, 'ask' | 'connect'>) {
    this.#server = server;
    this.#others = others;
    this.#clock = server.options.clock;
  }

  *send(shard: string | ShardId, args: readonly Arg[]): Job<RespValue> {
    const bytes = args.reduce((sum: number, arg) => sum + (typeof arg === 'number' ? 0 : arg.length), 0);
    // Only questions go to a certain cluster, and they are short.
    if (bytes <= SHARED_BYTES_MAX || typeof shard !== 'string') return yield* this.#others.ask(shard, args);
    const channel = this.#takeIdle(shard) ?? (yield* this.#open(shard));
    const watch = this.#watch(shard, channel, STILL_CHECKS_MAX + Math.floor(bytes / BYTES_PER_CHECK));
    try {
      const reply = yield* askNow(channel.connection, args);
      // After an error another member may lead.
      if (reply.kind === 'error') channel.connection.close();
      else this.#keepIdle(shard, channel);
      return reply;
    } finally {
      watch.cancel();
    }
  }

  *#open(shard: string): Job<Channel> {
    const connection = yield* this.#others.connect(shard);
    try {
      connection.limitSilence(STILL_CHECKS_MAX * POLL_MS);
      const line = bulkTextOf(yield* askNow(connection, ['CLIENT', 'INFO']), `shard ${shard}`);
      connection.limitSilence(0);
      return { connection, id: line.slice('id='.length, line.indexOf(' ')) };
    } catch (thrown) {
      connection.close();
      throw thrown;
    }
  }

  #takeIdle(shard: string): Channel | undefined {
    const idle = this.#idle.get(shard);
    this.#idle.delete(shard);
    idle?.timer.cancel();
    return idle?.channel.connection.closed === false ? idle.channel : undefined;
  }

  #keepIdle(shard: string, channel: Channel): void {
    const close = (): void => this.#takeIdle(shard)?.connection.close();
    close();
    this.#idle.set(shard, { channel, timer: this.#clock.after(IDLE_MS, close) });
  }

  /** Closes the connection once the receiver has got no byte of it for this many ticks. */
  #watch(shard: string, channel: Channel, stillChecksMax: number): Timer {
    let [arrivedBytes, stillChecks, isAsking] = [0, 0, false];
    function* note(question: Job<number | undefined>): Job {
      const bytes = (yield* question) ?? arrivedBytes;
      if (bytes !== arrivedBytes) [arrivedBytes, stillChecks] = [bytes, 0];
      isAsking = false;
    }
    const check = (): void => {
      if (++stillChecks >= stillChecksMax) return channel.connection.close();
      if (!isAsking) new Task(this.#server, note(this.#arrivedBytes(shard, channel)));
      isAsking = true;
      timer = this.#clock.after(POLL_MS, check);
    };
    let timer = this.#clock.after(POLL_MS, check);
    return { cancel: () => timer.cancel() };
  }

  /** Returns the bytes of the unfinished command at the receiver; undefined if its leader does not tell them. */
  *#arrivedBytes(shard: string, { id }: Channel): Job<number | undefined> {
    try {
      const line = bulkTextOf(yield* this.#others.ask(shard, ['CLIENT', 'LIST', 'ID', id]), `shard ${shard}`);
      return line === '' ? undefined : Number(/ qbuf=(\d+)/.exec(line)?.[1] ?? 0);
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      // The step fails by itself if this lasts, and that is reported.
      return undefined;
    }
  }
}
