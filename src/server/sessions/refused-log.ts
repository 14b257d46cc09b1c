// Keeps ACL LOG: the newest refusals of this node.
import type { RefusedEntry } from '../../commands/acl/api.ts';

type Told = Omit<RefusedEntry, 'count' | 'ageSeconds'>;

/** Limits for counting repetitions, as in Redis: within a minute, among the newest ten. */
const MERGE_WINDOW_MS = 60_000;
const COMPARED = 10;
/** Bytes shown of a key, channel or name: keys may have megabytes. */
const SHOWN_BYTES_MAX = 1024;

/** Copies a shortened text: a slice would keep the whole one in memory. */
const shortened = (text: string): string =>
  text.length <= SHOWN_BYTES_MAX ? text : Buffer.from(text.slice(0, SHOWN_BYTES_MAX), 'latin1').toString('latin1');

export class RefusedLog {
  /** Newest first. */
  #entries: { told: Told; count: number; atMs: number }[] = [];
  readonly #lengthMax: () => number;

  constructor(lengthMax: () => number) {
    this.#lengthMax = lengthMax;
  }

  add(all: Told, nowMs: number): void {
    const told = { ...all, object: shortened(all.object), username: shortened(all.username) };
    const same = this.#entries
      .slice(0, COMPARED)
      .find(
        ({ told: { reason, context, object, username }, atMs }) =>
          reason === told.reason &&
          context === told.context &&
          object === told.object &&
          username === told.username &&
          nowMs - atMs <= MERGE_WINDOW_MS,
      );
    const rest = this.#entries.filter((entry) => entry !== same);
    this.#entries = [{ told, count: (same?.count ?? 0) + 1, atMs: nowMs }, ...rest].slice(0, this.#lengthMax());
  }

  newest(count: number, nowMs: number): readonly RefusedEntry[] {
    return this.#entries
      .slice(0, count)
      .map(({ told, count: times, atMs }) => ({ ...told, count: times, ageSeconds: (nowMs - atMs) / 1000 }));
  }

  reset(): void {
    this.#entries = [];
  }
}
