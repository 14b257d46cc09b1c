// Compares all keys of source and target, and repairs the target: first every key of the source by content, then
// every key of the target by whether the source has it. Measures its own speed.
//
// What must hold: the second half begins only after the first has ended. A key that the source still has then existed
// during all of the first half, so it was compared. In the other order, a key could pass the second half, expire at the
// source before the first half reaches it, and stay at the target with an outdated value and no deadline.
import { type KeyHolder, KeyWalk, sumOf } from './key-holder.ts';
import { type CopyRun, type KeyCopier, type Source, Tally } from './key-copier.ts';
import type { Pace } from './pace.ts';

/** Pages of the source after which the speed is known well enough. */
const SAMPLE_PAGES = 10;

/** Time that each half takes for one key, at full speed. */
export interface Speed {
  readonly sourceKeyMs: number;
  readonly targetKeyMs: number;
  /** Keys of the source on which it was measured. */
  readonly keys: number;
}

class Stopwatch {
  pages = 0;
  keys = 0;
  ms = 0;

  get keyMs(): number {
    return this.ms / Math.max(1, this.keys);
  }
}

export interface Sides {
  readonly sources: ReadonlyArray<Source & KeyHolder>;
  readonly lanes: readonly KeyHolder[];
  readonly copier: Pick<KeyCopier, 'deleteStrays' | 'repair'>;
}

/** Returns the walk that has come least far and is not done, so that all servers share the load. */
export const nextWalk = <Walk extends KeyWalk<KeyHolder>>(walks: readonly Walk[]): Walk | undefined =>
  walks.filter(({ place }) => !place.isDone).sort((a, b) => a.place.keys - b.place.keys)[0];

export class Comparison implements CopyRun {
  readonly pace: Pace;
  readonly tally = new Tally();
  readonly #sides: Sides;
  readonly #there: ReadonlyArray<KeyWalk<Source & KeyHolder>>;
  readonly #here: ReadonlyArray<KeyWalk<KeyHolder>>;
  /** Walks that time the second half early. It visits their keys again. */
  readonly #samples: ReadonlyArray<KeyWalk<KeyHolder>>;
  readonly #thereWatch = new Stopwatch();
  readonly #hereWatch = new Stopwatch();

  constructor(sides: Sides, pace: Pace) {
    this.pace = pace;
    this.#sides = sides;
    this.#there = sides.sources.map((source) => new KeyWalk(source));
    this.#here = sides.lanes.map((lane) => new KeyWalk(lane));
    this.#samples = sides.lanes.map((lane) => new KeyWalk(lane));
  }

  get isDone(): boolean {
    return this.#here.every(({ place }) => place.isDone);
  }

  /** Keys of both sides that were visited. */
  get keys(): number {
    return sumOf([...this.#there, ...this.#here].map(({ place }) => place.keys));
  }

  /** Undefined until enough has been compared. */
  get speed(): Speed | undefined {
    const [there, here] = [this.#thereWatch, this.#hereWatch];
    if (!this.isDone && (there.pages < SAMPLE_PAGES || here.pages === 0)) return undefined;
    return { sourceKeyMs: there.keyMs, targetKeyMs: here.keyMs, keys: there.keys };
  }

  /** Compares one page. If that fails, the next call repeats it. */
  async advance(): Promise<void> {
    const { copier, sources } = this.#sides;
    const there = nextWalk(this.#there);
    const sample =
      this.#thereWatch.pages >= SAMPLE_PAGES && this.#hereWatch.pages === 0 ? nextWalk(this.#samples) : undefined;
    if (there !== undefined && sample === undefined)
      return this.#timed(there, this.#thereWatch, (db, keys) => copier.repair(there.holder, db, keys, this));
    const here = there === undefined ? nextWalk(this.#here)! : sample!;
    return this.#timed(here, this.#hereWatch, (db, keys) => copier.deleteStrays(sources, db, keys, this));
  }

  async #timed(
    walk: KeyWalk<KeyHolder>,
    watch: Stopwatch,
    visit: Parameters<KeyWalk<KeyHolder>['visitPage']>[1],
  ): Promise<void> {
    const [startMs, before] = [this.pace.busyMs, walk.place.keys];
    await walk.visitPage(this.pace.pageKeys, visit);
    // An empty page, as of an unused database 0, says nothing about the time for a key.
    if (walk.place.keys <= before) return;
    watch.pages++;
    watch.keys += walk.place.keys - before;
    watch.ms += this.pace.busyMs - startMs;
  }
}
