// Stages that all commands which read an index go through. Each shard makes an inquiry, which gives its part as of one
// moment. The asked node makes the answer of the parts, without the index.
import type { Reply } from '../../../resp/reply.ts';
import type { ByteSpan } from '../../../store/keyspace/types.ts';
import type { Index } from './index/index.ts';
import { type Pace, ready, type Work } from './pace.ts';
import type { HeldBytes } from './query/ranking.ts';

/** Length of a slice in which several inquiries catch up: they can only end once all have done so within one. */
const CATCH_UP_MS = 16;
/** Longest such slice, for thousands of inquiries that fall behind the writes. */
const CATCH_UP_MS_MAX = 1024;
/** Rounds in a row without a new lowest number of pauses, after which the slices are doubled. */
const FRUITLESS_ROUNDS_MAX = 2;

export interface Surroundings {
  readonly pace: Pace;
  /** Counts heap that is in use until the command ends. Throws if there is too much. */
  readonly hold: (bytes: number) => void;
}

/** Place of an inquiry. */
export interface Site extends Surroundings {
  readonly index: Index;
  readonly held: HeldBytes;
  /** Returns whether this shard serves the key; undefined: there are no shards. */
  readonly serves: ((key: ByteSpan) => boolean) | undefined;
}

/** Search that follows the changes of its index until it ends, so that several can end at the same moment. */
export interface Inquiry<Result> {
  /** Returns whether the inquiry has judged all documents as they are now. */
  isCurrent(): boolean;
  /** Makes the inquiry current, without a pause behind that. */
  refresh(): Work;
  /** Ends a current inquiry at this call. The work that it returns may pause, and still gives this moment's result. */
  end(): Work<Result>;
  /** Frees all, at any stage. */
  close(): void;
}

export interface Part<Item> {
  /** Number of matching documents. */
  readonly total: number;
  readonly items: readonly Item[];
}

/** Form in which items travel between shards. */
export interface Packing<Item> {
  pack(items: readonly Item[], surroundings: Surroundings): Work<Uint8Array[]>;
  unpack(texts: readonly Buffer[], surroundings: Surroundings): Work<Item[]>;
}

/** Writes a command's reply. It may throw a SearchError before it has written anything. */
export type Answer = (reply: Reply) => void;

export interface Question<Item = unknown> {
  /** Infinity: none. */
  readonly timeoutMs: number;
  readonly packing: Packing<Item>;
  inquire(site: Site): Inquiry<Part<Item>>;
  /** The order of the parts must make no difference. */
  answer(parts: ReadonlyArray<Part<Item>>, surroundings: Surroundings): Work<Answer>;
}

export const totalOf = (parts: ReadonlyArray<Part<unknown>>): number =>
  parts.reduce((sum, { total }) => sum + total, 0);

/** Joins the items of all parts. `flatMap` would take a hundred times as long. */
export const itemsOf = <Item>(parts: ReadonlyArray<Part<Item>>): Item[] =>
  parts.reduce<Item[]>((all, { items }) => all.concat(items), []);

/** Returns an inquiry that needs no work before its end. */
export const instantly = <Result>(end: () => Work<Result>): Inquiry<Result> => ({
  isCurrent: () => true,
  refresh: () => ready(undefined),
  end,
  close: () => undefined,
});

export function* resultOf<Result>(inquiry: Inquiry<Result>): Work<Result> {
  try {
    yield* inquiry.refresh();
    return yield* inquiry.end();
  } finally {
    inquiry.close();
  }
}

/** Makes all inquiries current at once. Each should have been current before, since the slices are longer. */
export function* catchUp(inquiries: ReadonlyArray<Inquiry<unknown>>, pace: Pace): Work {
  let [sliceMs, pausesMin, fruitless] = [CATCH_UP_MS, Infinity, 0];
  while (!inquiries.every((inquiry) => inquiry.isCurrent())) {
    let pauses = 0;
    pace.extend(sliceMs);
    for (const inquiry of inquiries)
      for (const pause of inquiry.isCurrent() ? [] : inquiry.refresh()) {
        yield pause;
        pauses++;
        pace.extend(sliceMs);
      }
    fruitless = pauses < pausesMin ? 0 : fruitless + 1;
    pausesMin = Math.min(pausesMin, pauses);
    if (fruitless >= FRUITLESS_ROUNDS_MAX) sliceMs = Math.min(CATCH_UP_MS_MAX, 2 * sliceMs);
  }
}
