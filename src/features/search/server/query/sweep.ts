// Goes through the candidates of a query in slices, while the index changes between them.
//
// What must hold: when `run` or `catchUp` returns, the collector has been given exactly the documents that match now, in their present
// versions, apart from those that it was told to drop. A changed document is judged again before any other, so a search
// keeps up with the writes. Only a shortcut may leave documents out, and only those that have not changed since the start.
import type { Index, IndexWatcher } from '../index/index.ts';
import { State } from '../index/keys.ts';
import { FREQUENCY_BITS, WINDOW_SHIFT } from '../index/posting-lists.ts';
import { type Ordinal, RangeReader } from '../index/store.ts';
import type { Work } from '../pace.ts';
import { type Candidates, type Matcher, NO, PAUSED } from './leaves.ts';
import type { Compiler } from './matchers.ts';
import type { TermSet } from './term-sets.ts';
import { OrdinalFlags } from './windows.ts';

export interface Collector {
  /** Takes a document that matches. Returns false if it does not count. */
  add(ordinal: Ordinal, score: number): boolean;
  /** Forgets a document that counted. Runs inside apply, while its key can still be read. */
  drop(ordinal: Ordinal): void;
}

/** Way to find the wanted documents without judging all candidates. */
export interface Shortcut {
  /** Proposes documents. Returns false if it gives up, and the sweep must judge the rest. */
  run(sweep: Sweep, candidates: number): Work<boolean>;
}

/** Bits of an ordinal. seen: judged, or waiting for that. */
const [SEEN, COUNTED, WAITING, CANDIDATE] = [1, 2, 4, 8];

export class Sweep implements IndexWatcher {
  /** Number of documents that count. */
  total = 0;
  readonly #index: Index;
  readonly #compiler: Compiler;
  readonly #matcher: Matcher;
  readonly #collector: Collector;
  readonly #flags = new OrdinalFlags();
  /** Documents that have come since the start, and are not judged yet. */
  readonly #waiting: Ordinal[] = [];
  /** Document whose judging has paused; 0: none. */
  #paused: Ordinal = 0;

  constructor(index: Index, compiler: Compiler, matcher: Matcher, collector: Collector) {
    this.#index = index;
    this.#compiler = compiler;
    this.#matcher = matcher;
    this.#collector = collector;
  }

  left(ordinal: Ordinal): void {
    const flags = this.#flags.get(ordinal);
    if (ordinal === this.#paused) this.#paused = 0;
    if ((flags & COUNTED) === 0) return;
    this.#flags.set(ordinal, flags & ~COUNTED);
    this.total--;
    this.#collector.drop(ordinal);
  }

  came(ordinal: Ordinal): void {
    if ((this.#flags.get(ordinal) & WAITING) === 0) this.#waiting.push(ordinal);
    this.#flags.set(ordinal, SEEN | WAITING);
  }

  get isCurrent(): boolean {
    return this.#paused === 0 && this.#waiting.length === 0;
  }

  get bytes(): number {
    return this.#flags.bytes;
  }

  /** The index must be settled whenever this or `catchUp` goes on. Changes are noted until `close`. */
  *run(shortcut?: Shortcut): Work {
    const { keys, size, watchers } = this.#index;
    const { judging, sets } = this.#compiler;
    const { limit } = keys;
    watchers.add(this);
    yield* sets.resolve();
    const planned = yield* this.#matcher.plan();
    yield* this.catchUp();
    if (shortcut !== undefined && (yield* shortcut.run(this, planned?.count ?? size))) return yield* this.catchUp();
    const isNarrow = planned !== undefined && planned.count < size;
    if (isNarrow) yield* this.#addCandidates(planned);
    // Going through the ordinals reads memory in order, and lets conditions on tokens merge their postings.
    for (let ordinal = 1; ordinal < limit;) {
      judging.density = (isNarrow ? planned.count : size) / judging.windows.count;
      ordinal = this.#judgeSome(ordinal, limit, isNarrow);
      judging.density = 0;
      if (ordinal < limit) yield* this.pause();
    }
    judging.windows.release();
    yield* this.catchUp();
  }

  close(): void {
    this.#index.watchers.delete(this);
    this.#flags.release();
  }

  *#addCandidates({ ranges, sets }: Candidates): Work {
    const { pace } = this.#index.store;
    for (const set of sets) yield* this.#addPostings(set);
    for (const range of ranges) {
      for (const reader = new RangeReader(range); reader.next();) {
        for (const ordinal of reader.ids) this.#addCandidate(ordinal);
        if (pace.spend(3 * reader.ids.length)) yield* this.pause();
      }
      if (pace.spend(60)) yield* this.pause();
    }
  }

  *#addPostings({ field: { postings }, terms }: TermSet): Work {
    for (const term of terms)
      // The term may go in a pause.
      for (let window = 0; terms.has(term) && (window = postings.seek(term, window)) >= 0; window++) {
        const { from, to, words } = postings;
        for (let at = from; at < to; at++)
          this.#addCandidate((window << WINDOW_SHIFT) + (words[at]! >>> FREQUENCY_BITS));
        if (this.#index.store.pace.spend(10 + to - from)) yield* this.pause();
      }
  }

  #addCandidate(ordinal: Ordinal): void {
    if (this.#flags.get(ordinal) === 0) this.#flags.set(ordinal, CANDIDATE);
  }

  /** Judges the documents from this one on, until the slice ends. Returns how far it has come. */
  #judgeSome(from: Ordinal, limit: Ordinal, takesOnlyFlagged: boolean): Ordinal {
    const flags = this.#flags;
    const { pace } = this.#index.store;
    for (let ordinal = from; ;) {
      if (takesOnlyFlagged) ordinal = flags.next(ordinal, limit);
      if (ordinal >= limit) return limit;
      this.propose(ordinal);
      ordinal++;
      if (pace.spend(4)) return ordinal;
    }
  }

  /** Judges a document, unless that was done. If the slice is over then, `pause` must follow. */
  propose(ordinal: Ordinal): void {
    if ((this.#flags.get(ordinal) & SEEN) === 0) this.#begin(ordinal);
  }

  #begin(ordinal: Ordinal): void {
    this.#flags.set(ordinal, SEEN);
    this.#compiler.judging.serial++;
    if (this.#index.keys.stateOf(ordinal) === State.found) this.#judge(ordinal);
  }

  #judge(ordinal: Ordinal): void {
    const score = this.#matcher.judge(ordinal);
    this.#paused = score === PAUSED ? ordinal : 0;
    if (score === PAUSED || score === NO || !this.#collector.add(ordinal, score)) return;
    this.#flags.set(ordinal, SEEN | COUNTED);
    this.total++;
  }

  *pause(): Work {
    yield;
    yield* this.catchUp();
  }

  /** Returns once all changes are judged, without a pause behind the last. */
  *catchUp(): Work {
    const { sets } = this.#compiler;
    const { pace } = this.#index.store;
    for (;;) {
      if (!sets.isCurrent) yield* sets.update();
      else if (this.isCurrent) return;
      else if (pace.isDue) yield;
      else if (this.#paused !== 0) this.#judge(this.#paused);
      else {
        this.#begin(this.#waiting.pop()!);
        pace.spend(10);
      }
    }
  }
}
