// Carries PUBLISH to the other shards. The node of the publishing client sends batches to one node of each shard, which
// publishes them in its shard.
//
// What must hold:
// - A shard gets a node's publications in order and at most once: one batch is on its way at a time.
// - The order also holds when the link moves to another node. For that a batch ends with the argument "NUMBER SENDER",
//   by which nodes drop it if it comes too late or twice (relay-order.ts). Older releases neither send nor read that
//   argument.
// - From QUEUES_MACHINE_VERSION on, a shard answers once its nodes have delivered the batch. A batch without an answer
//   is sent again for BATCH_MS_MAX, so a failover loses none. Before that version nodes would deliver it twice.
// - A shard learns of dropped batches, and closes its subscribers: by an empty batch, or before that version by the
//   number that such a batch would have had.
// - At most QUEUE_BYTES_MAX wait for one shard, beside the newest publication.
import { errorText, OperationalError } from '../../../base/errors.ts';
import { begun, type Job } from '../../../base/job.ts';
import { MiB } from '../../../base/limits.ts';
import { QUEUES_MACHINE_VERSION } from '../../../base/machine-version.ts';
import type { ServerHost } from '../../../server/host.ts';
import { sleep, Task, type TaskHost } from '../../../server/links/jobs.ts';
import type { Relayed } from '../../../server/pubsub/messages.ts';
import { GAPLESS_SENDER } from '../../../server/pubsub/relay-order.ts';
import type { OtherShards } from './other-shards.ts';
import { bulkTextOf } from './replies.ts';
import type { ShardReport } from './report.ts';

type Host = TaskHost & Pick<ServerHost, 'engine' | 'monotonicMs' | 'pubsub'>;
type Others = Pick<OtherShards, 'answerWith' | 'ask' | 'knownNames' | 'name'> & {
  report(shard: string): Pick<ShardReport, 'machineVersion'> | undefined;
};

const QUEUE_BYTES_MAX = 64 * MiB;
const BATCH_BYTES = MiB;
/** Memory of a waiting publication without its channel and message. */
const PUBLICATION_BYTES = 256;
/** Age at which a batch is dropped, if its shard does not answer. */
const BATCH_MS_MAX = 10_000;
const RETRY_MS = 250;

interface Batch {
  /** Channels and messages in turn. */
  readonly args: Uint8Array[];
  bytes: number;
  readonly dueMs: number;
}

/** Notice of dropped batches, which is sent until the shard has it. */
const LOSS: Batch = { args: [], bytes: 0, dueMs: Infinity };

interface Queue {
  readonly batches: Batch[];
  bytes: number;
  /** True if batches before these were dropped, and the shard must be told. */
  hasLoss: boolean;
}

export class ShardPublications {
  readonly #server: Host;
  readonly #others: Others;
  /** Queues of the shards to which something is being sent. */
  readonly #queues = new Map<string, Queue>();
  /** Number of the newest batch for each shard. */
  readonly #numbers = new Map<string, number>();
  /** Publications that a shard may not have got. */
  #unsent = 0;

  constructor(server: Host, others: Others) {
    this.#server = server;
    this.#others = others;
    others.answerWith('publish', (args) => this.#receive(args));
  }

  /** Publications between shards that this node could not send, or has got too late. */
  get lost(): number {
    return this.#unsent + this.#server.pubsub.relayOrder.overtaken;
  }

  *#receive(args: readonly Buffer[]): Job<string> {
    const { engine, pubsub } = this.#server;
    const relayed = args.length % 2 === 1 ? relayedOf(args.at(-1)!) : undefined;
    const pairs = args.slice(0, args.length - (args.length % 2));
    const isGapless = relayed?.sender.endsWith(GAPLESS_SENDER) === true;
    if (isGapless && (engine.loading || engine.gracefulStop.refusesWrites))
      throw new OperationalError('PEER', 'this node starts or stops, and may not reach the other members');
    const isRepeatable = isGapless && engine.machine.version >= QUEUES_MACHINE_VERSION;
    if (pairs.length > 0 || isRepeatable) pubsub.relay(pairs, relayed);
    if (isRepeatable) yield* begun<void>((done) => pubsub.whenRelayed(() => done()));
    return '';
  }

  add(channel: Uint8Array, message: Uint8Array): void {
    const bytes = channel.length + message.length + PUBLICATION_BYTES;
    for (const shard of this.#others.knownNames) {
      const running = this.#queues.get(shard);
      const queue = running ?? { batches: [], bytes: 0, hasLoss: false };
      while (queue.bytes > QUEUE_BYTES_MAX) this.#drop(queue, next(queue)!);
      if ((queue.batches.at(-1)?.bytes ?? Infinity) >= BATCH_BYTES)
        queue.batches.push({ args: [], bytes: 0, dueMs: this.#server.monotonicMs() + BATCH_MS_MAX });
      const batch = queue.batches.at(-1)!;
      batch.args.push(channel, message);
      batch.bytes += bytes;
      queue.bytes += bytes;
      if (running !== undefined) continue;
      this.#queues.set(shard, queue);
      new Task(this.#server, this.#sendAll(shard, queue));
    }
  }

  #drop(queue: Queue, batch: Batch): void {
    this.#unsent += batch.args.length / 2;
    queue.hasLoss = true;
  }

  #takesRepeats(shard: string): boolean {
    return (this.#others.report(shard)?.machineVersion ?? 0) >= QUEUES_MACHINE_VERSION;
  }

  *#sendAll(shard: string, queue: Queue): Job {
    while (queue.hasLoss || queue.batches.length > 0) {
      const batch = queue.hasLoss ? LOSS : next(queue)!;
      const number = (this.#numbers.get(shard) ?? 0) + 1;
      this.#numbers.set(shard, number);
      queue.hasLoss = false;
      if (batch !== LOSS || this.#takesRepeats(shard)) yield* this.#insist(shard, queue, batch, number);
    }
    this.#queues.delete(shard);
  }

  *#insist(shard: string, queue: Queue, batch: Batch, number: number): Job {
    while (!(yield* this.#send(shard, batch, number))) {
      const nowMs = this.#server.monotonicMs();
      while ((queue.batches[0]?.dueMs ?? Infinity) < nowMs) this.#drop(queue, next(queue)!);
      if (batch.dueMs < nowMs || !this.#takesRepeats(shard)) return this.#drop(queue, batch);
      yield* sleep(this.#server, RETRY_MS);
    }
  }

  /** Returns whether the shard has answered that it has the batch. */
  *#send(shard: string, { args }: Batch, number: number): Job<boolean> {
    const { node, boot } = this.#server.engine.origin;
    const last = `${number} ${this.#others.name}/${node}/${boot}${GAPLESS_SENDER}`;
    try {
      bulkTextOf(yield* this.#others.ask(shard, ['HOLDFAST', 'SHARDASK', 'publish', ...args, last]), shard);
      return true;
    } catch (thrown) {
      this.#server.log.debug({ shard, error: errorText(thrown) }, 'publications did not reach another shard');
      return false;
    }
  }
}

function relayedOf(arg: Buffer): Relayed | undefined {
  const [, batch, sender] = /^(\d{1,15}) (\S{1,200})$/.exec(arg.toString('latin1')) ?? [];
  return sender === undefined ? undefined : { sender, batch: Number(batch) };
}

function next(queue: Queue): Batch | undefined {
  const batch = queue.batches.shift();
  queue.bytes -= batch?.bytes ?? 0;
  return batch;
}
