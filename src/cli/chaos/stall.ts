// Terms that the chaos process (fault-controls.ts, suspension.ts) shares with the modules that it preloads into a node
// (sick-disk.ts, src/cli/stopped-clocks.ts).

/** Returns `env` with an option that has every thread import `module` first. */
export function withPreload(env: NodeJS.ProcessEnv, module: URL): NodeJS.ProcessEnv {
  return { ...env, NODE_OPTIONS: `${env['NODE_OPTIONS'] ?? ''} --import=${module.href}` };
}

/** Environment variable with the folder that says for how long each process was suspended. */
export const CLOCKS_VARIABLE = 'CHAOS_CLOCKS';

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
