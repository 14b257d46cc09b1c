// Asks for changes from before a node's buffer, and keeps the last few pages for the consumers that read them.
import { MiB } from '../../../base/limits.ts';
import { isBefore, type LogPlace } from '../../../base/log-place.ts';
import type { Replayer, ReplayFailure } from '../../../server/replayer.ts';
import { type ChangesStart, startText } from '../machine/command.ts';
import { type Page, restOf } from './change-buffer.ts';

export interface OlderRequest {
  readonly start: ChangesStart;
  /** Last entry that the node has applied. Later ones may not be committed, or may still be refused. */
  readonly untilIndex: number;
  /** First entry in the node's log. */
  readonly firstIndex: number;
  /** Size of the node's data. */
  readonly dataBytes: number;
}

export type OlderAnswer =
  | { readonly kind: 'page'; readonly page: Page }
  /** `oldest`: undefined if nothing is left. */
  | { readonly kind: 'gone'; readonly oldest: LogPlace | undefined }
  | ReplayFailure;

export type OlderSource = Replayer<OlderRequest, OlderAnswer>;

const PAGES_BYTES_MAX = 8 * MiB;
const FETCHES_MAX = 16;
/** Time for which an answer waits for consumers that ask again. */
const ANSWER_MS = 2000;

interface Fetch {
  answer: OlderAnswer | undefined;
  answeredMs: number;
}

export class OlderChanges {
  readonly #source: OlderSource | undefined;
  readonly #nowMs: () => number;
  readonly #answered: () => void;
  /** Fetches by their start. Consumers with the same start share one. */
  readonly #fetches = new Map<string, Fetch>();
  /** Newest first. */
  #pages: Page[] = [];

  constructor(source: OlderSource | undefined, nowMs: () => number, answered: () => void) {
    this.#source = source;
    this.#nowMs = nowMs;
    this.#answered = answered;
  }

  /** Returns undefined if the answer is not there yet: `answered` says when to ask again. */
  find(request: OlderRequest): OlderAnswer | undefined {
    const { start } = request;
    if (this.#source === undefined) return { kind: 'gone', oldest: undefined };
    if (!('timeMs' in start)) {
      const page = this.#pages.find(({ from, to }) => !isBefore(start, from) && isBefore(start, to));
      if (page !== undefined) return { kind: 'page', page: restOf(page, start) };
    }
    const name = startText(start, '');
    const known = this.#fetches.get(name);
    if (known !== undefined) return known.answer;
    if (!this.#makeRoom()) return undefined;
    const fetch: Fetch = { answer: undefined, answeredMs: Infinity };
    this.#fetches.set(name, fetch);
    this.#source(request, (answer) => {
      fetch.answer = answer;
      fetch.answeredMs = this.#nowMs();
      if (answer.kind === 'page') this.#keep(answer.page);
      this.#answered();
    });
    return undefined;
  }

  /** Forgets old answers, so that a failed fetch is tried again. */
  cron(nowMs: number): void {
    for (const [name, { answeredMs }] of this.#fetches) if (nowMs - answeredMs > ANSWER_MS) this.#fetches.delete(name);
  }

  clear(): void {
    this.#pages = [];
  }

  #makeRoom(): boolean {
    for (const [name, { answer }] of this.#fetches)
      if (this.#fetches.size >= FETCHES_MAX && answer !== undefined) this.#fetches.delete(name);
    return this.#fetches.size < FETCHES_MAX;
  }

  #keep(page: Page): void {
    let bytes = 0;
    const others = this.#pages.slice(0, FETCHES_MAX).filter((each) => (bytes += each.bytes.length) <= PAGES_BYTES_MAX);
    this.#pages = [page, ...others];
  }
}
