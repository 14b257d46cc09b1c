// Computes, before a write runs, how much memory it can make. Each write declares its bound as `grows`.
//
// What must hold:
// - A bound follows from the machine's state and the arguments alone: never from allocated sizes, the shape of a tree,
//   or the tier. Every node must refuse the same records.
// - A bound changes nothing, not even an access clock, and costs no more than its command.
// - A bound takes any arguments of the right arity. A call that will fail may have any bound.
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { Handle, ValueType } from '../../store/keyspace/types.ts';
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
}

export class Gauge {
  /** State and arguments of the write that is being measured. */
  scene!: Scene;
  args!: Args;
  /**
   * Most memory that the last measured write needs beyond its growth, and gives back when it ends: a result that is
   * built before it is stored, or the old form of a value that is copied.
   */
  workingBytes = 0;

  /** Returns the most bytes by which the write can grow the machine, and sets `workingBytes`. 0 for other commands. */
  measure({ grows }: { readonly grows: Growth | undefined }, scene: Scene, args: Args): number {
    this.workingBytes = 0;
    if (typeof grows !== 'function') return grows === 'carried' ? carriedBytes(args) : 0;
    this.scene = scene;
    this.args = args;
    return carriedBytes(args) + Math.ceil(grows(this));
  }

  /** Returns the live key at argument `i`, or 0. */
  find(i: number, db: Database = this.scene.db): Handle {
    const { bytes, starts, ends } = this.args;
    const key = db.find(bytes, starts[i]!, ends[i]!);
    return key === 0 || db.isExpired(key, this.scene.overMs) ? 0 : key;
  }

  /** Returns the live key at argument `i` if it has this type, or 0. */
  findOf(type: ValueType, i: number): Handle {
    const key = this.find(i);
    return key !== 0 && this.scene.keyspace.type(key) === type ? key : 0;
  }

  /** Adds to `workingBytes`. */
  borrow(bytes: number): void {
    this.workingBytes += Math.ceil(bytes);
  }
}
