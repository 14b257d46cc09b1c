// Carries PUBLISH to the other shards. The node of the publishing client sends batches to one node of each shard, which
// publishes them in its shard.
//
// What must hold:
// - A shard gets a node's publications in order and at most once: one batch is on its way at a time.
// - The order also holds when the link moves to another node. For that a batch ends with the argument "NUMBER SENDER",
//   by which nodes drop it if it comes too late or twice (relay-order.ts).
// - A shard answers once its nodes have delivered the batch. A batch without an answer is sent again for BATCH_MS_MAX,
//   so a failover loses none.
// - A shard learns of dropped batches by an empty batch, and closes its subscribers.
// - At most QUEUE_BYTES_MAX wait for one shard, beside the newest publication.
import { errorText, OperationalError } from '../../../base/errors.ts';
import { begun, type Job } from '../../../base/job.ts';
import { MiB } from '../../../base/limits.ts';
import type { ServerHost } from '../../../server/host.ts';
import { sleep, Task, type TaskHost } from '../../../server/links/jobs.ts';
import type { Relayed } from '../../../server/pubsub/messages.ts';
import type { OtherShards } from './other-shards.ts';
import { bulkTextOf } from './replies.ts';

type Host = TaskHost & Pick<ServerHost, 'engine' | 'monotonicMs' | 'pubsub'>;
type Others = Pick<OtherShards, 'answerWith' | 'ask' | 'knownNames' | 'name'>;

const QUEUE_BYTES_MAX = 64 * MiB;
const BATCH_BYTES = MiB;
/** Memory of a waiting publication without its channel and message. */
const PUBLICATION_BYTES = 256;
/** Age at which a batch is dropped, if its shard does not answer. */
const BATCH_MS_MAX = 10_000;
const RETRY_MS = 250;
/** End of a sender's name. Release 0.17 takes a batch twice without it. */
const SENDER_END = '/gapless';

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
    if (relayed === undefined) throw new OperationalError('PEER', 'a batch of publications needs its number');
    if (engine.loading || engine.gracefulStop.refusesWrites)
      throw new OperationalError('PEER', 'this node starts or stops, and may not reach the other members');
    pubsub.relay(args.slice(0, -1), relayed);
    yield* begun<void>((done) => pubsub.whenRelayed(() => done()));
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

  #isKnown(shard: string): boolean {
    return [...this.#others.knownNames].includes(shard);
  }

  *#sendAll(shard: string, queue: Queue): Job {
    while (queue.hasLoss || queue.batches.length > 0) {
      const batch = queue.hasLoss ? LOSS : next(queue)!;
      const number = (this.#numbers.get(shard) ?? 0) + 1;
      this.#numbers.set(shard, number);
      queue.hasLoss = false;
      if (batch !== LOSS || this.#isKnown(shard)) yield* this.#insist(shard, queue, batch, number);
    }
    this.#queues.delete(shard);
  }

  *#insist(shard: string, queue: Queue, batch: Batch, number: number): Job {
    while (!(yield* this.#send(shard, batch, number))) {
      const nowMs = this.#server.monotonicMs();
      while ((queue.batches[0]?.dueMs ?? Infinity) < nowMs) this.#drop(queue, next(queue)!);
      if (batch.dueMs < nowMs || !this.#isKnown(shard)) return this.#drop(queue, batch);
      yield* sleep(this.#server, RETRY_MS);
    }
  }

  /** Returns whether the shard has answered that it has the batch. */
  *#send(shard: string, { args }: Batch, number: number): Job<boolean> {
    const { node, boot } = this.#server.engine.origin;
    const last = `${number} ${this.#others.name}/${node}/${boot}${SENDER_END}`;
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
