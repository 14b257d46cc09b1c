// Notices when operators replace files while the node runs.
//
// What must hold: a change counts once two checks in a row agree, since files are replaced one after the other.
import { stat } from 'node:fs/promises';
import { errorText } from '../base/errors.ts';
import type { Clock } from '../base/interfaces/clock.ts';

const POLL_MS = 5000;

export class WatchedFiles {
  /** Stamps that were last accepted, and those of the last check. */
  #takenStamps: string | undefined;
  #seenStamps = '';

  /** Ignores empty names. The first check accepts the files as they are. */
  async haveChanged(files: readonly string[]): Promise<boolean> {
    const stamps = (await Promise.all(files.filter((file) => file !== '').map(stampOf))).join('\n');
    const before = this.#seenStamps;
    this.#seenStamps = stamps;
    this.#takenStamps ??= stamps;
    if (stamps === this.#takenStamps || stamps !== before) return false;
    this.#takenStamps = stamps;
    return true;
  }
}

/** Runs as long as the node does. */
export function pollRegularly(clock: Clock, check: () => Promise<void>, everyMs = POLL_MS): void {
  void check().then(() => clock.after(everyMs, () => pollRegularly(clock, check, everyMs)));
}

/** Returns a text that changes with the file, or when a link leads elsewhere. */
async function stampOf(file: string): Promise<string> {
  try {
    const { ino, size, mtimeMs, ctimeMs } = await stat(file);
    return `${file} ${ino} ${size} ${mtimeMs} ${ctimeMs}`;
  } catch (thrown) {
    return `${file} ${errorText(thrown)}`;
  }
}
