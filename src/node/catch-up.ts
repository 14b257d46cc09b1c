// Finds out whether a member has caught up. A follower's own commit index ends with its log, so it cannot tell: the
// member asks the leader for a read index now and then, as a linearizable read does.
//
// What must hold: a member counts as caught up only if it has all that was committed LAG_MS_MAX ago, or more where
// election timeouts say that the members are slow.
import type { Clock } from '../base/interfaces/clock.ts';

export const LAG_MS_MAX = 5000;
const LAG_ELECTIONS = 5;
/** Questions within that time, while the member is behind and once it has caught up. */
const ASKS_BEHIND = 25;
const ASKS_LEVEL = 5;

/** Question for the leader's commit index; `index` is −1 until it is answered. */
export interface IndexQuestion {
  readonly index: number;
}

export interface CatchUpOptions {
  readonly clock: Clock;
  readonly electionMs: number;
  /** Returns undefined while no leader is known. */
  readonly ask: () => IndexQuestion | undefined;
  /** Returns the last index that this member has. */
  readonly reached: () => number;
}

export class CatchUp {
  readonly #options: CatchUpOptions;
  readonly #lagMsMax: number;
  #asked: Array<{ readonly question: IndexQuestion; readonly atMs: number }> = [];

  constructor(options: CatchUpOptions) {
    this.#options = options;
    this.#lagMsMax = Math.max(LAG_MS_MAX, LAG_ELECTIONS * options.electionMs);
    this.#ask();
  }

  /** Reason why the member does not count as caught up. */
  get whyBehind(): string | undefined {
    const reached = this.#options.reached();
    const answers = this.#recent().map(({ question }) => question.index);
    if (answers.some((index) => index >= 0 && index <= reached)) return undefined;
    const newest = answers.findLast((index) => index >= 0);
    return newest === undefined
      ? 'the leader has not confirmed that this member has caught up'
      : `this member is catching up: it has ${reached} of ${newest} entries`;
  }

  #recent(): Array<{ readonly question: IndexQuestion; readonly atMs: number }> {
    const oldestMs = this.#options.clock.monotonicMs() - this.#lagMsMax;
    return this.#asked.filter(({ atMs }) => atMs >= oldestMs);
  }

  #ask(): void {
    const { clock, ask } = this.#options;
    const atMs = clock.monotonicMs();
    const question = ask();
    this.#asked = question === undefined ? [] : [...this.#recent(), { question, atMs }];
    clock.after(this.#lagMsMax / (this.whyBehind === undefined ? ASKS_LEVEL : ASKS_BEHIND), () => this.#ask());
  }
}
