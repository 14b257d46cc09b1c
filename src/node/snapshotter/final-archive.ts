// Has the last writes archived during a node's clean stop, and says so if they are not. Consensus runs on meanwhile,
// since snapshotters read the log from it.
//
// A node with a snapshotter of its own has that one archive them, even if it idles: the one that works may be stopping
// too. Any other node asks the snapshotters that report to it, and waits only while one does.
//
// What must hold: a stop that ends without the warning has left every write that this node has applied, and so each one
// that it has acknowledged, where a restore from the object store alone finds it.
import type { Clock } from '../../base/interfaces/clock.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { Snapshots } from '../../server/snapshots.ts';
import type { TailState } from '../../snapshots/snapshotter/tail-archiver.ts';
import { UNARCHIVED_EXIT_CODE, warnOfUnarchived } from './unarchived.ts';

const POLL_MS = 10;
/** Interval between orders while clients still write. Each order costs an object in the store. */
const ORDER_MS = 500;

export interface OwnSnapshotter {
  /** Name in its reports; undefined if it runs only for the stop. */
  readonly name: string | undefined;
  readonly process: { archive(index: number): void; readonly tail: TailState | undefined };
}

export interface FinalArchiveOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the last entry with a write. */
  readonly writtenIndex: () => number;
  readonly snapshots: Pick<Snapshots, 'archiveState' | 'archiveIndex' | 'hasHeardAny'>;
  readonly own: OwnSnapshotter | undefined;
  /** Time after which the stop goes on without the archive. */
  readonly waitMsMax: number;
}

export class FinalArchive {
  readonly #options: FinalArchiveOptions;
  readonly #untilMs: number;
  /** Highest entry that was seen restorable. A report of a restarted snapshotter may name a lower one. */
  #restorableIndex = 0;
  #orderedMs = -Infinity;
  /** Set once this node acknowledges no more writes. */
  #last: { readonly index: number; readonly done: () => void } | undefined;

  /** Begins at once, so that little is left when the last write is answered, or the stop runs out of time before. */
  constructor(options: FinalArchiveOptions) {
    this.#options = options;
    this.#untilMs = options.clock.monotonicMs() + options.waitMsMax;
    this.#poll();
  }

  /** Notes that this node acknowledges no more writes. Calls back once they are archived, or waiting is of no use. */
  complete(done: () => void): void {
    this.#last = { index: this.#options.writtenIndex(), done };
    this.#orderedMs = -Infinity;
  }

  /** Logs whether the backup has all writes, and returns the exit code. */
  conclude(): number {
    const { logger, own, snapshots } = this.#options;
    const { isLacking, isTended, fault: error } = this.#look();
    const [archivedIndex, writtenIndex] = [this.#restorableIndex, this.#wantedIndex];
    if (!isLacking) {
      logger.info({ writtenIndex }, 'the backup has all writes');
      return 0;
    }
    const untended = 'no snapshotter of this release reports to this node';
    warnOfUnarchived(logger, archivedIndex, writtenIndex, error || (isTended ? '' : untended));
    // The stop has not failed if nobody makes a backup, as far as this node knows.
    return own === undefined && !snapshots.hasHeardAny ? 0 : UNARCHIVED_EXIT_CODE;
  }

  get #wantedIndex(): number {
    return this.#last?.index ?? this.#options.writtenIndex();
  }

  #look(): { readonly isLacking: boolean; readonly isTended: boolean; readonly fault: string } {
    const { own, snapshots } = this.#options;
    const reported = snapshots.archiveState(own?.name);
    const tail = own?.process.tail;
    // Once its own snapshotter answers, only that one counts: the others may have another store.
    this.#restorableIndex = Math.max(this.#restorableIndex, (tail ?? reported).restorableIndex);
    return {
      isLacking: this.#restorableIndex < this.#wantedIndex,
      isTended: own === undefined ? reported.takesOrders : tail?.hasFailed !== true,
      fault: tail?.fault ?? reported.fault,
    };
  }

  #poll(): void {
    const { clock, own, snapshots } = this.#options;
    const { isLacking, isTended } = this.#look();
    const nowMs = clock.monotonicMs();
    // Other nodes that stop at the same time may rely on this node's snapshotter.
    const isNeeded = isLacking || own?.process.tail?.isAwaited === true;
    if (this.#last !== undefined && (!isNeeded || !isTended || nowMs >= this.#untilMs)) {
      snapshots.archiveIndex = undefined;
      return this.#last.done();
    }
    if (nowMs - this.#orderedMs >= ORDER_MS) {
      this.#orderedMs = nowMs;
      if (own === undefined) snapshots.archiveIndex = this.#wantedIndex;
      else if (isLacking) own.process.archive(this.#wantedIndex);
    }
    clock.after(POLL_MS, () => this.#poll());
  }
}
