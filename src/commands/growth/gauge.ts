// Computes, before a write runs, how much memory it can make. Each write declares its bound as `grows`.
//
// What must hold:
// - A bound follows from the machine's state and the arguments alone: never from allocated sizes, the shape of a tree,
//   or the tier. Every node must refuse the same records.
// - A bound changes nothing, not even an access clock, and costs no more than its command. It reports what it goes
//   through by `visit`, since a command that then fails, or is refused, pays for none of that.
// - A bound takes any arguments of the right arity. A call that will fail may have any bound.
// - Nothing is credited for what a write overwrites: a snapshot may still hold that.
import { must } from '../../base/assert.ts';
import type { Registry } from '../../base/registry.ts';
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { Handle, ValueType } from '../../store/keyspace/types.ts';
import type { MachinePart } from '../machine-part.ts';
import { carriedBytes } from './sizes.ts';

/** Returns the most bytes by which a write can grow the machine, beyond `carriedBytes` of its arguments. */
export type Bound = (gauge: Gauge) => number;

/**
 * Declaration of a write's growth.
 * never: adds nothing to the machine.
 * carried: adds at most `carriedBytes` of its arguments.
 * called: adds only what the commands add that it calls. Each of those has its own bound.
 */
export type Growth = 'never' | 'carried' | 'called' | Bound;

/** Fields of CommandContext that a bound depends on. */
export interface Scene {
  readonly keyspace: Keyspace;
  readonly settings: ReplicatedSettings;
  readonly db: Database;
  readonly old: Old;
  readonly overMs: number;
  readonly parts: Registry<MachinePart>;
  readonly scripting: { readonly table: Writes } | undefined;
}

interface Declared {
  readonly grows: Growth | undefined;
}

/** Part of CommandTable that finds the bound of an inner write. */
interface Writes {
  lookup(args: Args): Declared | undefined;
  argumentsError(spec: Declared, args: Args): string | undefined;
}

/** Deepest nesting of writes that nodes send: a step has parts, and a part is a command. */
const DEPTH_MAX = 2;

/** Bound that no node has room for. Larger ones are cut to it, so that sums of bounds stay exact. */
export const UNBOUNDED_BYTES = 2 ** 40;
/** Steps (common/visits.ts) of all bounds of one record, about five seconds. Later writes of it count as unbounded. */
const RECORD_STEPS_MAX = 250_000_000;

export class Gauge {
  /** State and arguments of the write that is being measured. */
  keyspace!: Keyspace;
  settings!: ReplicatedSettings;
  db!: Database;
  old!: Old;
  overMs = 0;
  args!: Args;
  /**
   * Most memory that the last measured write needs beyond its growth, and gives back when it ends: a result that is
   * built before it is stored, or the old form of a value that is copied.
   */
  workingBytes = 0;
  /** Part of the last bound that the write makes every time, and not only when a block is full or a node splits. */
  sureBytes = 0;
  /** Only tests change this. */
  stepsMax = RECORD_STEPS_MAX;
  #recordNumber = -1;
  #steps = 0;
  #scene!: Scene;
  #depth = 0;

  get parts(): Registry<MachinePart> {
    return this.#scene.parts;
  }

  /** Returns the most bytes by which the write can grow the machine, or 0. Sets `workingBytes` and `sureBytes`. */
  measure({ grows }: Declared, scene: Scene, args: Args): number {
    this.workingBytes = this.sureBytes = 0;
    if (typeof grows !== 'function') return grows === 'carried' ? carriedBytes(args) : 0;
    const { recordNumber } = scene.keyspace;
    if (recordNumber !== this.#recordNumber) this.#steps = 0;
    this.#recordNumber = recordNumber;
    if (this.#steps > this.stepsMax) return UNBOUNDED_BYTES;
    this.#scene = scene;
    this.keyspace = scene.keyspace;
    this.settings = scene.settings;
    this.db = scene.db;
    this.old = scene.old;
    this.overMs = scene.overMs;
    this.args = args;
    return Math.min(carriedBytes(args) + Math.ceil(grows(this)), UNBOUNDED_BYTES);
  }

  /** Returns the bound of a write that the measured one runs on a hidden database, where no deadline counts. */
  measureInner(args: Args, db: Database): number {
    const { table } = must(this.#scene.scripting, 'the machine has a table of commands');
    const spec = table.lookup(args);
    return spec === undefined || table.argumentsError(spec, args) !== undefined
      ? 0
      : this.measureAs(spec.grows, args, db);
  }

  /** Does what `measureInner` does, for arguments that name no command. */
  measureAs(grows: Growth | undefined, args: Args, db: Database): number {
    if (this.#depth === DEPTH_MAX) return 0;
    const { keyspace, old, parts, scripting, settings } = this.#scene;
    const inner = new Gauge();
    inner.#depth = this.#depth + 1;
    inner.stepsMax = this.stepsMax - this.#steps;
    const bytes = inner.measure({ grows }, { keyspace, old, parts, scripting, settings, db, overMs: 0 }, args);
    this.workingBytes = Math.max(this.workingBytes, inner.workingBytes);
    this.surely(inner.sureBytes);
    this.#steps += inner.#steps;
    return bytes;
  }

  /** Returns the live key at argument `i`, or 0. */
  find(i: number, db: Database = this.db): Handle {
    const { bytes, starts, ends } = this.args;
    return this.findNamed(bytes, starts[i]!, ends[i]!, db);
  }

  findNamed(bytes: Uint8Array, start: number, end: number, db: Database = this.db): Handle {
    const key = db.findAhead(bytes, start, end);
    return key === 0 || db.isExpired(key, this.overMs) ? 0 : key;
  }

  /** Returns the live key at argument `i` if it has this type, or 0. */
  findOf(type: ValueType, i: number): Handle {
    const key = this.find(i);
    return key !== 0 && this.keyspace.type(key) === type ? key : 0;
  }

  /** Adds to `workingBytes`. */
  borrow(bytes: number): void {
    this.workingBytes = Math.min(this.workingBytes + Math.ceil(bytes), UNBOUNDED_BYTES);
  }

  /** Adds to `sureBytes`, and returns its argument. */
  surely(bytes: number): number {
    this.sureBytes = Math.min(this.sureBytes + Math.ceil(bytes), UNBOUNDED_BYTES);
    return bytes;
  }

  /** Counts steps of the bound's own work. */
  visit(steps: number): void {
    this.#steps += steps;
  }
}
