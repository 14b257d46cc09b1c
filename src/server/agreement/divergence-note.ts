// What a member keeps on its disk about the last time that its data differed. Real: src/node/divergence-files.ts.
// Simulated: test/simulation/odd-member.ts.
import type { Machine } from '../../engine/machine/machine.ts';

export interface DivergenceNote {
  /** Index of the checkpoint at which the data differed. A replay that differs there or earlier is the same event. */
  readonly index: number;
  /**
   * Index of the last checkpoint at which the data matched a majority's. After a tie it lies many checkpoints before `index`.
   * Absent or 0 if it is not known.
   */
  readonly agreedIndex?: number;
  /** True if a majority has outvoted the data at `index`. In a tie the sound member makes a note too. */
  readonly isOutvoted?: boolean;
  /** Digests at that checkpoint, as text: this member's, and the one in the log. */
  readonly own: string;
  readonly logged: string;
  /** Wall clock at which a majority last outvoted this member; 0: never. */
  readonly outvotedMs: number;
  /** True from the second such event within a day until an operator lets the member rejoin. */
  readonly staysOut: boolean;
  /** True once an operator has taken note. */
  readonly isCleared: boolean;
}

export interface DivergenceStore {
  /** Note that the last process has left. */
  readonly note: DivergenceNote | undefined;
  /** Stores the note durably, or throws. */
  write(note: DivergenceNote): void;
  /**
   * Saves the machine's present data for a bug report, while apply goes on. Gives up unless the disk has room
   * for a second copy too. Calls `done` later in every case. Returns a function that ends the work, and frees the keys
   * at once.
   */
  saveData(machine: Machine, done: () => void): () => void;
}
