// Holds back the reply to a change of definitions, such as a new index, until the other shards have taken it. Cluster
// clients send their next command to any shard. A shard that cannot be reached is not waited for: it catches up by
// itself. An error waits too, since a client that is told that its index exists will use it.
import type { Job } from '../../../base/job.ts';
import type { CommandContext } from '../../../commands/context.ts';
import type { ServerHost } from '../../../server/host.ts';
import { allResults, failureOf, sleep, Task } from '../../../server/links/jobs.ts';
import type { ApplyObserver } from '../../../server/service.ts';
import type { CommonItems, ItemSources } from './common-items.ts';

/** Longest wait, which is below the timeouts of common clients. */
const WAIT_MS_MAX = 2000;
const POLL_MS = 25;

/** Replies that wait for the same questions. */
interface Wait {
  readonly releases: Array<() => void>;
  readonly untilMs: number;
}

export class SharedDefinitions implements ApplyObserver {
  readonly #server: ServerHost;
  readonly #others: ItemSources;
  readonly #items: CommonItems;
  /** Replies whose changes came too late for the questions that are under way. */
  #next: Wait | undefined;
  #running: Wait | undefined;

  constructor(server: ServerHost, others: ItemSources, items: CommonItems) {
    this.#server = server;
    this.#others = others;
    this.#items = items;
  }

  ran({ command, sessionId }: CommandContext): void {
    if (command?.sharedWhen === undefined || command.group !== 'search') return;
    const release = this.#server.sessions.get(sessionId)?.order.holdUnsent();
    if (release === undefined) return;
    (this.#next ??= { releases: [], untilMs: this.#server.monotonicMs() + WAIT_MS_MAX }).releases.push(release);
  }

  recordEnded(): void {
    // Questions are asked outside apply, by `advance`.
  }

  advance(): void {
    if (this.#running !== undefined && this.#server.monotonicMs() >= this.#running.untilMs) this.#end(this.#running);
    const wait = this.#next;
    if (wait === undefined || this.#running !== undefined) return;
    [this.#running, this.#next] = [wait, undefined];
    new Task(this.#server, this.#untilAllHave(wait));
  }

  *#untilAllHave(wait: Wait): Job {
    const server = this.#server;
    yield* allResults(
      server,
      this.#others.reports.map(({ name }) => failureOf(server, this.#untilItHas(name, wait))),
    );
    this.#end(wait);
  }

  *#untilItHas(shard: string, wait: Wait): Job {
    const { definitions } = this.#items;
    while (this.#running === wait && this.#others.isLed(shard) && (yield* this.#items.lacks(shard, definitions)))
      yield* sleep(this.#server, POLL_MS);
  }

  #end(wait: Wait): void {
    if (this.#running !== wait) return;
    this.#running = undefined;
    for (const release of wait.releases) release();
  }
}
