// Divides the log between the members by the number of their waiting writers. Each node bounds only its own clients'
// writes, so with equal bounds one writer on the leader would get as much as a thousand on a follower.
//
// What must hold:
// - The member with the most waiting writers has its whole bound, and so has every member while none of them has any.
// - A member that is slow by its own fault takes no more than a part of the others' bounds, and a silent one nothing.
import type { ServerHost } from '../host.ts';
import { COUNT, NOTHING, type Topic } from '../peer-topics.ts';

type Host = Pick<ServerHost, 'monotonicMs' | 'questions'>;

const WAITING_WRITERS: Topic<number, null> = { name: 'waiting-writers', question: COUNT, answer: NOTHING };

/** Time between two reports of a member, and the time for which a report counts. */
export const REPORT_MS = 200;
export const REPORT_LIFE_MS = 1000;
export const SHARE_MIN = 1 / 8;

export class WriterShares {
  readonly #server: Host;
  readonly #reports = new Map<number, { readonly writers: number; readonly atMs: number }>();
  /** Most writers that have waited at once since the last report. Writers that wait for a stuck log do not count. */
  #writers = 0;
  #reportedMs = -Infinity;
  /** Part of its bounds that this node may use. */
  own = 1;

  constructor(server: Host) {
    this.#server = server;
    server.questions.answerWith(WAITING_WRITERS, (writers, from) => {
      this.#reports.set(from, { writers, atMs: server.monotonicMs() });
      return null;
    });
  }

  /** Notes the number of writers that wait at a moment when writes have been settled. */
  waiting(writers: number): void {
    if (writers > this.#writers) this.#writers = writers;
  }

  cron(nowMs: number): void {
    if (nowMs - this.#reportedMs < REPORT_MS) return;
    this.#reportedMs = nowMs;
    let most = this.#writers;
    for (const [member, { writers, atMs }] of this.#reports) {
      if (nowMs - atMs > REPORT_LIFE_MS) this.#reports.delete(member);
      else most = Math.max(most, writers);
    }
    this.own = most === 0 ? 1 : Math.max(Math.max(this.#writers, 1) / most, SHARE_MIN);
    if (this.#writers > 0) this.#server.questions.tell(WAITING_WRITERS, this.#writers);
    this.#writers = 0;
  }
}
