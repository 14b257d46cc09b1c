// The computer of a simulated node: which ways a crash has, and what each leaves of the files that are never synced.
// The kernel writes `applying` and `boot` back independently, and at any moment.
import { hash48 } from '../../src/log/disk/computer.ts';
import type { ApplyMarks } from '../../src/log/disk/apply-marks.ts';
import { Prng } from '../../src/base/prng.ts';
import { MarksComputer, MarksFile } from '../lib/marks-file.ts';
import { Violation } from './trace.ts';

/**
 * 'remount' and 'dropped pages' lose unsynced writes while the boot id stays: the second without a new mount, as after
 * a failed writeback, or when an older copy is written over the files. 'kill' loses none.
 */
export type Crash = 'power loss' | 'remount' | 'dropped pages' | 'kill';

const CRASHES: readonly Crash[] = ['power loss', 'power loss', 'power loss', 'remount', 'dropped pages', 'kill'];
/** Chance of a writeback after each mark, by the seed. */
const WRITEBACK_CHANCES = [0, 0.02, 0.5];

/** Files of a data directory that are written without a sync. */
export class UnsyncedFiles {
  readonly marks = new MarksFile();
  /** Content of the file `boot`. */
  lastBoot: number | undefined;
  lastBootOnDisk: number | undefined;
}

export class SimComputer extends MarksComputer {
  readonly #prng: Prng;
  readonly #crashes: readonly Crash[];
  readonly #writebackChance: number;
  /** True if each process gets a new /dev/shm. */
  readonly #isContainer: boolean;
  /** Key of the directory whose marks the next start must trust. */
  #trustedKey: number | undefined;

  constructor(seed: number, id: number, crashes = CRASHES) {
    super();
    const prng = (this.#prng = new Prng(seed, 1500 + id));
    this.#crashes = crashes;
    this.#writebackChance = prng.pick(WRITEBACK_CHANCES);
    this.#isContainer = prng.chance(0.3);
    if (!this.#isContainer && prng.chance(0.3)) this.mount = undefined;
  }

  start(files: UnsyncedFiles, incarnation: string, lastIndex: number): ApplyMarks {
    if (this.#isContainer) this.loseMemo();
    const key = hash48(incarnation);
    const marks = this.open(files.marks, lastIndex, key);
    if (marks.doubt !== undefined && key === this.#trustedKey)
      throw new Violation('restart', `no write was lost, and the marks are doubted: ${marks.doubt}`);
    this.#trustedKey = key;
    return marks;
  }

  /** Called whenever the marks have moved. */
  mayWriteBack(files: UnsyncedFiles, chance = this.#writebackChance): void {
    if (this.#prng.chance(chance)) files.marks.writeBack();
    if (this.#prng.chance(chance)) files.lastBootOnDisk = files.lastBoot;
  }

  override remount(): void {
    super.remount();
    this.#trustedKey = undefined;
  }

  crash(files: UnsyncedFiles): Crash {
    const drawn = this.#prng.pick(this.#crashes);
    // A new container has only the mount to go by, so this loss is outside the promise (docs/consistency.md).
    const crash = drawn === 'dropped pages' && this.#isContainer ? 'remount' : drawn;
    if (crash === 'kill') return crash;
    this.mayWriteBack(files, 0.2);
    files.marks.loseCache();
    files.lastBoot = files.lastBootOnDisk;
    this.#trustedKey = undefined;
    if (crash === 'power loss') this.reboot();
    else if (crash === 'remount') this.remount();
    return crash;
  }
}
