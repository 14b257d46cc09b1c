// Keeps a node from waiting for a silent object store when it can get its data elsewhere. While the store is silent, it
// pulls a copy of a peer's data onto the disk. Only a complete copy, or a snapshot that was on the disk before, ends the
// wait. The copy takes no memory until it is loaded, so a half-loaded snapshot can stay meanwhile.
import { errorText, OperationalError } from '../../base/errors.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { FetchedNow, FetchedSnapshots } from './fetched-snapshots.ts';
import { removeSnapshotFolder } from './snapshot-files.ts';
import { StoreWatch } from './store-watch.ts';

export interface StoreSearchOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly fetched: Pick<FetchedSnapshots, 'canFetch' | 'copy'>;
  /** Entry that the data must include. */
  readonly index: number;
  readonly mayCopy: () => boolean;
  /** Returns true if the search would go on with a snapshot on this node's disk. */
  readonly hasOwn?: (() => boolean) | undefined;
}

export class StoreSearch {
  readonly #options: StoreSearchOptions;
  readonly watch: StoreWatch;
  /** Copy of a peer's data for which the search was interrupted. */
  copy: FetchedNow | undefined;
  #isCopying = false;
  #isOver = false;
  #hasWarned = false;

  constructor(options: StoreSearchOptions) {
    this.#options = options;
    this.watch = new StoreWatch(options.clock, () => this.#silent());
  }

  /** Runs the search, which makes its calls to the store through `watch`. */
  async run<Result>(search: () => Promise<Result>): Promise<Result> {
    try {
      return await search();
    } finally {
      this.#isOver = true;
    }
  }

  /** Removes the copy. It was never loaded, so the log must not be compacted behind it. */
  dropCopy(): void {
    try {
      if (this.copy !== undefined) removeSnapshotFolder(this.copy.folder);
    } catch (thrown) {
      this.#options.logger.warn({ reason: errorText(thrown) }, 'an obsolete snapshot cannot be removed from this disk');
    }
    this.copy = undefined;
  }

  #silent(): boolean {
    const { fetched, mayCopy, hasOwn } = this.#options;
    if (hasOwn?.() === true) this.#interrupt();
    else if (!fetched.canFetch || !mayCopy()) this.#warn('there is no peer to ask');
    else if (!this.#isCopying) void this.#pull();
    return fetched.canFetch;
  }

  async #pull(): Promise<void> {
    this.#isCopying = true;
    try {
      this.copy = await this.#options.fetched.copy(this.#options.index);
      // A load that has resumed may be nearly done, and it keeps the unanswered pops that the copy would skip.
      if (this.#isOver || !this.watch.isSilent) this.dropCopy();
      else this.#interrupt();
    } catch (thrown) {
      if (!this.#isOver) this.#warn(errorText(thrown));
    }
    this.#isCopying = false;
  }

  #interrupt(): void {
    this.watch.interrupt(new OperationalError('OBJECT_STORE_UNREACHABLE', 'the object store does not answer'));
  }

  #warn(reason: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#options.logger.warn(
      { reason },
      'the object store does not answer, and this node waits for a snapshot from it',
    );
  }
}
