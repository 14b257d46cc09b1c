// Makes a request run once. A browser or a proxy sends a request again if the connection breaks in place of its answer,
// so the page gives each request that may change something an id.
//
// What must hold: a login exists in one process, so no repetition can run anywhere but here.
import type { HttpAnswer } from '../../base/interfaces/http.ts';
import { KiB } from '../../base/limits.ts';

export const REQUEST_ID_CHARS_MAX = 64;
/** Ids that one login remembers. A user's action makes one or two, and a repetition follows within minutes. */
export const REQUEST_IDS_MAX = 1000;
export const ANSWERS_KEPT_MAX = 16;
export const KEPT_ANSWER_BYTES_MAX = 64 * KiB;

export class RecentAnswers {
  /** Ids of the requests that have begun, oldest first. */
  readonly #ids = new Set<string>();
  /** Answers to the newest of those requests. */
  readonly #answers = new Map<string, Promise<HttpAnswer>>();

  /** Runs a new request, or repeats an answer. Returns undefined if the request has run, but its answer is not kept. */
  once(id: string, run: () => Promise<HttpAnswer>): Promise<HttpAnswer> | undefined {
    if (this.#ids.has(id)) return this.#answers.get(id);
    const answer = run().then((result) => {
      if (result.body.length > KEPT_ANSWER_BYTES_MAX) this.#answers.delete(id);
      return result;
    });
    dropOldest(this.#ids.add(id), REQUEST_IDS_MAX);
    dropOldest(this.#answers.set(id, answer), ANSWERS_KEPT_MAX);
    return answer;
  }
}

function dropOldest(byId: Set<string> | Map<string, unknown>, most: number): void {
  const [oldest] = byId.keys();
  if (byId.size > most && oldest !== undefined) byId.delete(oldest);
}
