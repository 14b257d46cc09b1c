// Publishes on one channel through any node, and listens on nodes of all shards.
//
// Rules:
// - No subscriber gets a message twice, nor behind a later one that was published on the same connection.
// - While the shards stay the same, no subscriber that stays connected misses a message between two that it gets.
// - Once the faults stop, the messages of one connection reach a node of every shard, all of them and in order. The
//   other nodes may still miss some, since a cluster's own network goes on losing messages.
import { commandFrame } from '../../../src/resp/frame.ts';
import { plain, ReplyParser } from '../../../src/resp/reply-parser.ts';
import { Caller, RETRY_MS, type Routine, type World } from '../clusters/caller.ts';
import { Connection } from '../clusters/connection.ts';
import type { Life } from '../node.ts';
import type { Scheduler } from '../scheduler.ts';
import { Violation } from '../trace.ts';
import { SimSocket, type SocketPeer } from '../workload.ts';
import { servingNodes } from './agreement.ts';

const CHANNEL = 'news';
/** Time for which the last messages may be on their way, before others are sent in their place. */
const ROUND_MS = 200;

export class Subscriber implements SocketPeer {
  readonly scheduler: Scheduler;
  /** Messages in the order of their arrival. */
  readonly heard = new Set<string>();
  /** Number of the last message from each connection. */
  readonly #latest = new Map<string, number>();
  readonly #parser = new ReplyParser();
  readonly #life: Life;
  readonly #mayMiss: boolean;
  readonly #socket: SimSocket;

  /** `mayMiss`: shards come and go, and a node sends nothing to one that it does not list. */
  constructor(life: Life, mayMiss = true) {
    const { scheduler, workload } = life.node.sim;
    this.scheduler = scheduler;
    this.#life = life;
    this.#mayMiss = mayMiss;
    this.#socket = new SimSocket(workload.nextSocketId(), this, life);
    life.engineThread.post(0, () => life.server.connected(this.#socket));
    this.#subscribe(1);
  }

  #subscribe(delayMs: number): void {
    this.#life.engineThread.post(delayMs, () => {
      if (!this.#socket.closing)
        this.#life.server.data(this.#socket, new Uint8Array(commandFrame(['SUBSCRIBE', CHANNEL])));
    });
  }

  delayMs(): number {
    return 0;
  }

  received(_socket: SimSocket, bytes: Uint8Array): void {
    this.#parser.feed(bytes);
    for (let push = this.#parser.next(); push !== undefined; push = this.#parser.next()) {
      // A node refuses until it knows its users.
      if (push.kind === 'error') return this.#subscribe(5 * RETRY_MS);
      const [kind, , message = ''] = plain(push) as string[];
      if (kind !== 'message') continue;
      if (this.heard.has(message)) throw new Violation('publications', `a subscriber gets ${message} twice`);
      this.heard.add(message);
      const [connection = '', number] = message.split(':');
      if (Number(number) < (this.#latest.get(connection) ?? 0))
        throw new Violation('publications', `a subscriber gets ${message} behind a later message`);
      if (!this.#mayMiss && Number(number) > (this.#latest.get(connection) ?? Infinity) + 1)
        throw new Violation('publications', `a subscriber gets ${message} behind a gap`);
      this.#latest.set(connection, Number(number));
    }
  }

  lost(): void {}

  close(): void {
    this.#socket.destroy();
  }
}

export class Publisher extends Caller<World> {
  protected clusterOf(): string {
    return this.prng.pick([...this.world.clusters.keys()]);
  }

  protected refused(): void {}

  *publish(gapMs: number): Routine {
    while (!this.world.isCalm) {
      const [name, connection] = [this.value(), this.#connectAnywhere()];
      for (let number = 1; connection?.isOpen === true && !this.world.isCalm && !this.prng.chance(0.03);) {
        yield (resume) =>
          connection.ask([['PUBLISH', CHANNEL, `${name}:${number}`]], (replies) => {
            if (typeof replies?.[0] === 'number') number++;
            resume(replies);
          });
        yield* this.sleep(this.prng.unit() * 2 * gapMs);
      }
      connection?.close();
      yield* this.sleep(RETRY_MS);
    }
  }

  #connectAnywhere(): Connection | undefined {
    return Connection.to(this.world.clusters.get(this.clusterOf())!, this.prng, 0);
  }

  /** Publishes until each shard has heard one whole round. The first may still meet a connection that is dead. */
  *reachEveryShard(): Routine {
    for (let isHeard = false; !isHeard;) {
      const shards = Array.from(this.world.clusters.values(), (cluster) =>
        servingNodes(cluster).flatMap(({ life }) => (life === undefined ? [] : new Subscriber(life))),
      );
      yield* this.sleep(5);
      const [name, connection] = [this.value(), this.#connectAnywhere()];
      const messages = [1, 2, 3].map((number) => `${name}:${number}`);
      for (const message of messages)
        if (connection?.isOpen === true) yield (resume) => connection.ask([['PUBLISH', CHANNEL, message]], resume);
      connection?.close();
      const hasAll = ({ heard }: Subscriber): boolean =>
        [...heard].filter((message) => messages.includes(message)).join() === messages.join();
      for (const untilMs = this.nowMs + ROUND_MS; !isHeard && this.nowMs < untilMs; yield* this.sleep(10))
        isHeard = shards.every((subscribers) => subscribers.some(hasAll));
      for (const subscriber of shards.flat()) subscriber.close();
    }
  }
}
