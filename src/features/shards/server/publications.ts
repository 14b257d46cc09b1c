// Carries PUBLISH to the other shards. The node of the publishing client sends batches to one node of each shard, which
// publishes them in its shard.
//
// What must hold:
// - A shard gets a node's publications in order and at most once: one batch is on its way at a time, and none is sent
//   again. So publications are lost while a shard can't be reached, as they are in Redis Cluster.
// - The order also holds when the link moves to another node. For that a batch ends with the word "NUMBER SENDER", by
//   which nodes drop it if it comes too late (relay-order.ts). Older releases neither send nor read that odd word.
// - At most QUEUE_BYTES_MAX wait for one shard, beside the newest publication.
import { errorText } from '../../../base/errors.ts';
import type { Job } from '../../../base/job.ts';
import { MiB } from '../../../base/limits.ts';
import type { ServerHost } from '../../../server/host.ts';
import { Task, type TaskHost } from '../../../server/links/jobs.ts';
import type { Relayed } from '../../../server/pubsub/messages.ts';
import type { OtherShards } from './other-shards.ts';
import { bulkTextOf } from './replies.ts';

type Host = TaskHost & Pick<ServerHost, 'engine' | 'pubsub'>;
type Others = Pick<OtherShards, 'answerWith' | 'ask' | 'knownNames' | 'name'>;

const QUEUE_BYTES_MAX = 64 * MiB;
const BATCH_BYTES = MiB;
/** Memory of a waiting publication without its channel and message. */
const PUBLICATION_BYTES = 256;

interface Batch {
  /** Channels and messages in turn. */
  readonly words: Uint8Array[];
  bytes: number;
}

interface Queue {
  readonly batches: Batch[];
  bytes: number;
}

export class ShardPublications {
  readonly #server: Host;
  readonly #others: Others;
  /** Queues of the shards to which something is being sent. */
  readonly #queues = new Map<string, Queue>();
  /** Publications that a shard may not have got. */
  #unsent = 0;
  #batchesSent = 0;

  constructor(server: Host, others: Others) {
    this.#server = server;
    this.#others = others;
    others.answerWith('publish', (words) => {
      const relayed = words.length % 2 === 1 ? relayedOf(words.at(-1)!) : undefined;
      for (let i = 0; i + 1 < words.length; i += 2) server.pubsub.publish('channel', words[i]!, words[i + 1]!, relayed);
      return '';
    });
  }

  /** Publications between shards that this node could not send, or has got too late. */
  get lost(): number {
    return this.#unsent + this.#server.pubsub.relayOrder.overtaken;
  }

  add(channel: Uint8Array, message: Uint8Array): void {
    const bytes = channel.length + message.length + PUBLICATION_BYTES;
    for (const shard of this.#others.knownNames) {
      const running = this.#queues.get(shard);
      const queue = running ?? { batches: [], bytes: 0 };
      while (queue.bytes > QUEUE_BYTES_MAX) this.#unsent += next(queue)!.words.length / 2;
      if ((queue.batches.at(-1)?.bytes ?? Infinity) >= BATCH_BYTES) queue.batches.push({ words: [], bytes: 0 });
      const batch = queue.batches.at(-1)!;
      batch.words.push(channel, message);
      batch.bytes += bytes;
      queue.bytes += bytes;
      if (running !== undefined) continue;
      this.#queues.set(shard, queue);
      new Task(this.#server, this.#send(shard, queue));
    }
  }

  *#send(shard: string, queue: Queue): Job {
    const { node, boot } = this.#server.engine.origin;
    for (let batch = next(queue); batch !== undefined; batch = next(queue)) {
      const last = `${++this.#batchesSent} ${this.#others.name}/${node}/${boot}`;
      try {
        bulkTextOf(yield* this.#others.ask(shard, ['HOLDFAST', 'SHARDASK', 'publish', ...batch.words, last]), shard);
      } catch (thrown) {
        this.#unsent += batch.words.length / 2;
        this.#server.log.debug({ shard, error: errorText(thrown) }, 'publications for another shard were dropped');
      }
    }
    this.#queues.delete(shard);
  }
}

function relayedOf(word: Buffer): Relayed | undefined {
  const [, batch, sender] = /^(\d{1,15}) (\S{1,200})$/.exec(word.toString('latin1')) ?? [];
  return sender === undefined ? undefined : { sender, batch: Number(batch) };
}

function next(queue: Queue): Batch | undefined {
  const batch = queue.batches.shift();
  queue.bytes -= batch?.bytes ?? 0;
  return batch;
}
