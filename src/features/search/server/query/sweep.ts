// Goes through the candidates of a query in slices, while the index changes between them.
//
// What must hold: when `run` returns, the collector has been given exactly the documents that match now, in their present
// versions, apart from those that it was told to drop. A changed document is judged again before any other, so a search
// keeps up with the writes.
import type { Index, IndexWatcher } from '../index/index.ts';
import { State } from '../index/keys.ts';
import { type Ordinal, RangeReader } from '../index/store.ts';
import type { Work } from '../pace.ts';
import { type Candidates, type Matcher, NO, PAUSED } from './leaves.ts';
import type { Compiler } from './matchers.ts';

export interface Collector {
  /** Takes a document that matches. Returns false if it does not count. */
  add(ordinal: Ordinal, score: number): boolean;
  /** Forgets a document that counted. Runs inside apply, while its key can still be read. */
  drop(ordinal: Ordinal): void;
}

/** Bits of an ordinal. seen: judged, or waiting for that. */
const [SEEN, COUNTED, WAITING] = [1, 2, 4];
/** Arrays of marks for the next searches: a new one for each would keep the garbage collector busy. */
const spareMarks: Uint32Array[] = [];
const SPARE_MARKS_MAX = 2;

/** Four bits for each ordinal. */
class Marks {
  #words: Uint32Array;
  /** Words that are not 0, while they are few. */
  #used: number[] | undefined = [];

  constructor(limit: number) {
    const spare = spareMarks.pop();
    this.#words = spare !== undefined && spare.length > limit >>> 3 ? spare : new Uint32Array((limit >>> 2) + 1);
  }

  get(ordinal: Ordinal): number {
    return ((this.#words[ordinal >>> 3] ?? 0) >>> ((ordinal & 7) << 2)) & 15;
  }

  set(ordinal: Ordinal, bits: number): void {
    const at = ordinal >>> 3;
    if (at >= this.#words.length) {
      const larger = new Uint32Array(2 * at);
      larger.set(this.#words);
      this.#words = larger;
    }
    const shift = (ordinal & 7) << 2;
    this.#words[at] = (this.#words[at]! & ~(15 << shift)) | (bits << shift);
    if (this.#used !== undefined && this.#used.push(at) > 1024) this.#used = undefined;
  }

  release(): void {
    if (this.#used === undefined) this.#words.fill(0);
    else for (const at of this.#used) this.#words[at] = 0;
    if (spareMarks.length < SPARE_MARKS_MAX) spareMarks.push(this.#words);
  }
}

export class Sweep implements IndexWatcher {
  /** Number of documents that count. */
  total = 0;
  readonly #index: Index;
  readonly #compiler: Compiler;
  readonly #matcher: Matcher;
  readonly #collector: Collector;
  readonly #marks: Marks;
  /** Documents that have come since the start, and are not judged yet. */
  readonly #waiting: Ordinal[] = [];
  /** Document whose judging has paused; 0: none. */
  #paused: Ordinal = 0;

  constructor(index: Index, compiler: Compiler, matcher: Matcher, collector: Collector) {
    this.#index = index;
    this.#compiler = compiler;
    this.#matcher = matcher;
    this.#collector = collector;
    this.#marks = new Marks(index.keys.limit);
  }

  left(ordinal: Ordinal): void {
    const marks = this.#marks.get(ordinal);
    if (ordinal === this.#paused) this.#paused = 0;
    if ((marks & COUNTED) === 0) return;
    this.#marks.set(ordinal, marks & ~COUNTED);
    this.total--;
    this.#collector.drop(ordinal);
  }

  came(ordinal: Ordinal): void {
    if ((this.#marks.get(ordinal) & WAITING) === 0) this.#waiting.push(ordinal);
    this.#marks.set(ordinal, SEEN | WAITING);
  }

  /** The index must be settled whenever this goes on. `then` runs after the last candidate, and may call `pause`. */
  *run(then: () => Work): Work {
    const { keys, size, store, watchers } = this.#index;
    watchers.add(this);
    try {
      yield* this.#compiler.sets.resolve();
      const planned = yield* this.#matcher.plan();
      yield* this.#catchUp();
      // Going through the ordinals reads memory in order, and needs no tree.
      if (planned !== undefined && planned.count < size) yield* this.#judgeAll(planned);
      else
        for (let ordinal = 1, { limit } = keys; ordinal < limit; ordinal++) {
          this.#offer(ordinal);
          if (store.pace.spend(3)) yield* this.pause();
        }
      yield* this.#catchUp();
      yield* then();
    } finally {
      watchers.delete(this);
      this.#marks.release();
    }
  }

  *#judgeAll({ ranges }: Candidates): Work {
    const { pace } = this.#index.store;
    for (const range of ranges) {
      for (const reader = new RangeReader(range); reader.next();)
        for (const ordinal of reader.ids) {
          this.#offer(ordinal);
          if (pace.spend(10)) yield* this.pause();
        }
      if (pace.spend(60)) yield* this.pause();
    }
  }

  #offer(ordinal: Ordinal): void {
    if (this.#marks.get(ordinal) === 0) this.#begin(ordinal);
  }

  #begin(ordinal: Ordinal): void {
    this.#marks.set(ordinal, SEEN);
    this.#compiler.judging.serial++;
    if (this.#index.keys.stateOf(ordinal) === State.found) this.#judge(ordinal);
  }

  #judge(ordinal: Ordinal): void {
    const score = this.#matcher.judge(ordinal);
    this.#paused = score === PAUSED ? ordinal : 0;
    if (score === PAUSED || score === NO || !this.#collector.add(ordinal, score)) return;
    this.#marks.set(ordinal, SEEN | COUNTED);
    this.total++;
  }

  *pause(): Work {
    yield;
    yield* this.#catchUp();
  }

  /** Returns once all changes are judged, without a pause behind the last. */
  *#catchUp(): Work {
    const { sets } = this.#compiler;
    const { pace } = this.#index.store;
    for (;;) {
      if (!sets.isCurrent) yield* sets.update();
      else if (this.#paused === 0 && this.#waiting.length === 0) return;
      else if (pace.isDue) yield;
      else if (this.#paused !== 0) this.#judge(this.#paused);
      else {
        this.#begin(this.#waiting.pop()!);
        pace.spend(10);
      }
    }
  }
}
