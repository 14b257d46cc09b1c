// Terms that the chaos process (fault-controls.ts) shares with the failpoints in a node (sick-disk.ts).

/** Environment variable with a node's `SickDiskSetup` as JSON. */
export const SICK_DISK_VARIABLE = 'CHAOS_SICK_DISK';

export interface Stall {
  /**
   * Calls that wait. `syncs`: those in the data directory. `volume`: all that change that directory. `tier`, `store`:
   * all in theirs. `engine`: none, but the engine thread hangs as in one.
   */
  readonly part: 'syncs' | 'volume' | 'tier' | 'store' | 'engine';
  readonly ms: number | 'hangs';
}

export interface SickDiskSetup {
  /** File with the present `Stall` as JSON; empty while the node is well. */
  readonly control: string;
  /**
   * Named pipe that a hung call reads. The chaos process holds it open, and writes nothing. So the call returns when
   * that process closes the pipe, or ends in any way.
   */
  readonly gate: string;
  /** Absolute paths without symbolic links. */
  readonly dirs: { readonly volume: string; readonly tier: string | undefined; readonly store: string | undefined };
}
