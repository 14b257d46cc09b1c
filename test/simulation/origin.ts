// Chooses how old the cluster is when a run begins. Some runs continue a log just below a power of two, as a restored
// cluster would, and some of these at a machine version below the floor. Some keep only a few bits of the log index in the keys' versions, which then wrap many times.
import { assert } from '../../src/base/assert.ts';
import { LOG_START, type LogBase } from '../../src/base/log-base.ts';
import { isBelowFloor } from '../../src/base/machine-version.ts';
import { Prng } from '../../src/base/prng.ts';
import { NO_CLIENTS } from '../../src/engine/machine/apply-sink.ts';
import { makeBootstrapEntry } from '../../src/engine/machine/bootstrap.ts';
import type { MachineDefinition } from '../../src/engine/machine/definition.ts';
import { Machine, MACHINE_VERSION, type MachineReport, type MachineState } from '../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { VERSION_BITS } from '../../src/store/keyspace/versions.ts';
import type { RunOptions, Settings } from './simulator.ts';

/** Share of the runs with snapshots that continue an old log. */
const OLD_LOG_SHARE = 0.4;
/** Share of those whose first leader has to raise the log. */
const BELOW_FLOOR_SHARE = 0.5;
/** Versions below the floor that can hold all settings of a run. */
const OLD_VERSIONS = [9, 12, 16];
const FEW_BITS_SHARE = 0.25;
/** The sign of an int32 flips at 2^31, a uint32 wraps at 2^32, and index × 2^16 passes 2^53 at 2^37. */
const EDGES = [2 ** 31, 2 ** 32, 2 ** 37];
/** Most entries before the edge. Most runs have more. */
const LEAD_MAX = 60;
const FEW_BITS = [5, 6, 8];
const TERM = 3;
const TIME_MS = 1;
const UNHEARD: MachineReport = { handlerThrew: () => undefined, diverged: () => undefined };

export class Origin {
  /** Last entry before the log of this run. */
  readonly base: LogBase;
  /** Definition of all machines in this run. */
  readonly definition: MachineDefinition;
  /** State at `base`; undefined if the log begins at entry 1. */
  readonly #state: MachineState | undefined;

  constructor(options: RunOptions, settings: Settings, hasSnapshots: boolean) {
    const prng = new Prng(options.seed, 106);
    const versionPrng = new Prng(options.seed, 127);
    const isPlain = [options.bugs, options.faults, options.script, options.part].every((one) => one === undefined);
    // Always draw all values, so that overriding one changes nothing else in the run.
    const [oldIndex, fewBits] = [prng.pick(EDGES) - 1 - prng.below(LEAD_MAX), prng.pick(FEW_BITS)];
    const [isOld, hasFewBits] = [prng.chance(OLD_LOG_SHARE), prng.chance(FEW_BITS_SHARE)];
    const drawnVersion = versionPrng.chance(BELOW_FLOOR_SHARE) ? versionPrng.pick(OLD_VERSIONS) : MACHINE_VERSION;
    const version = options.startVersion ?? (options.startIndex === undefined ? drawnVersion : MACHINE_VERSION);
    const index = options.startIndex ?? (isPlain && isOld && hasSnapshots ? oldIndex : 0);
    const versionBits = options.versionBits ?? (isPlain && hasFewBits ? fewBits : VERSION_BITS);
    assert(
      options.part === undefined || (index === 0 && versionBits === VERSION_BITS),
      'startIndex and versionBits are not for runs with shards, a standby or documents',
    );
    this.definition = { ...DEFINITION, versionBits };
    this.base = index === 0 ? LOG_START : { index, term: TERM, timeMs: TIME_MS };
    this.#state = index === 0 ? undefined : stateAt(this.base, version, settings, prng);
  }

  get counts(): Record<string, number> {
    return {
      'old logs': Number(this.base.index > 0),
      'logs below the floor': Number(isBelowFloor(this.#state?.machineVersion ?? MACHINE_VERSION)),
      'short versions': Number(this.definition.versionBits !== VERSION_BITS),
    };
  }

  /** Returns a machine that can apply the first entry of this run. */
  machine(report = UNHEARD, clockMs = (): number => 0, definition = this.definition): Machine {
    const machine = new Machine(definition, report, clockMs);
    if (this.#state !== undefined) machine.restore(this.#state);
    return machine;
  }
}

/** Returns the state of a cluster without keys, whose last entry was a checkpoint. */
function stateAt(base: LogBase, version: number, { replicated }: Settings, prng: Prng): MachineState {
  const young = new Machine(DEFINITION, UNHEARD, () => 0);
  const hashKey = Uint8Array.from({ length: 16 }, () => prng.below(256));
  const entry = makeBootstrapEntry({ databases: 1, hashKey, settings: replicated }, TIME_MS, version);
  young.apply(entry, 1, 1, TIME_MS, NO_CLIENTS);
  const state = young.snapshotState();
  return { ...state, ...base, checkpoint: { ...state.checkpoint, index: base.index, digest: young.digest() } };
}
