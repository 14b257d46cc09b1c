// Sources of unions and the like: sorted sets, and plain sets with score 1 for all members.
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { changeSteps, lookupSteps, searchSteps, Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import type { Sets } from '../set/sets.ts';
import { setsOf } from '../set/values.ts';
import { sortedOrder } from '../sort/order.ts';
import { zsetsOf } from './values.ts';
import type { ZsetView } from './view.ts';

/** Interface shared with views of sorted sets (view.ts). */
export interface MemberSource {
  readonly size: number;
  seek(position: number): void;
  readonly valid: boolean;
  next(): void;
  readonly score: number;
  /** Finds the current member's bytes. */
  load(): void;
  readonly memberBytes: Uint8Array;
  readonly memberStart: number;
  readonly memberEnd: number;
  /** Returns NaN if there is no such member. */
  scoreOf(bytes: Uint8Array, start: number, end: number): number;
}

/** Plain set. Only one can be walked at a time. */
class PlainSet implements MemberSource {
  readonly score = 1;
  readonly size: number;
  valid = false;
  memberBytes: Uint8Array = new Uint8Array(0);
  memberStart = 0;
  memberEnd = 0;
  readonly #sets: Sets;
  readonly #handle: Handle;

  constructor(sets: Sets, handle: Handle) {
    this.#sets = sets;
    this.#handle = handle;
    this.size = sets.count(handle);
  }

  seek(position: number): void {
    this.#sets.walk(this.#handle, position);
    this.next();
  }

  next(): void {
    this.valid = this.#sets.next();
  }

  load(): void {
    const { bytes, start, end } = this.#sets.member();
    this.memberBytes = bytes;
    this.memberStart = start;
    this.memberEnd = end;
  }

  scoreOf(bytes: Uint8Array, start: number, end: number): number {
    return this.#sets.has(this.#handle, bytes, start, end) ? 1 : NaN;
  }
}

/** Opens a plain set, or in `view` a sorted one. 0 is an empty source. */
export function openSource(keyspace: Keyspace, handle: Handle, view: ZsetView): MemberSource {
  if (handle !== 0 && keyspace.type(handle) === ValueType.set) return new PlainSet(setsOf(keyspace), handle);
  view.open(handle);
  return view;
}

/** Sources with views that stay open. Later ones are opened for each use. */
const OPEN_MAX = 64;

/** Sources of one command, outside the JavaScript heap: a client may name millions of keys. */
export class Sources {
  readonly count: number;
  readonly #context: CommandContext;
  readonly #keyspace: Keyspace;
  #handles: Uint32Array;
  #weights: Float64Array;
  readonly #open: MemberSource[] = [];
  #spare: ZsetView | undefined;

  private constructor(context: CommandContext, count: number) {
    this.count = count;
    this.#context = context;
    this.#keyspace = context.keyspace;
    this.#handles = new Uint32Array(count);
    this.#weights = new Float64Array(count).fill(1);
  }

  /** Finds the keys at arguments [from, from + count). Replies WRONGTYPE if one is no set. */
  static find(context: CommandContext, from: number, count: number): Sources | undefined {
    const { keyspace, reply } = context;
    const sources = new Sources(context, count);
    for (let i = 0; i < count; i++) {
      const handle = context.lookupRead(from + i);
      const type = handle === 0 ? ValueType.zset : keyspace.type(handle);
      if (type !== ValueType.zset && type !== ValueType.set) {
        reply.error(Errors.wrongType);
        return undefined;
      }
      sources.#handles[i] = handle;
    }
    return sources;
  }

  /** Sets the weights. `isSorted`: orders the sources by size, equal ones as given. */
  weigh(weights: Float64Array | undefined, isSorted: boolean): void {
    if (weights !== undefined) this.#weights = weights;
    if (!isSorted) return;
    const sizes = Float64Array.from(this.#handles, (handle) =>
      handle === 0 ? 0 : this.#keyspace.values(this.#keyspace.type(handle)).count(handle),
    );
    const order = sortedOrder(this.count, (a, b) => sizes[a]! - sizes[b]!);
    const [handles, given] = [this.#handles, this.#weights];
    this.#handles = Uint32Array.from(order, (i) => handles[i]!);
    this.#weights = Float64Array.from(order, (i) => given[i]!);
  }

  /** Returns 0 for a missing key. */
  handle(i: number): Handle {
    return this.#handles[i]!;
  }

  weight(i: number): number {
    return this.#weights[i]!;
  }

  /** Finds the bytes of a view's current member. */
  load(view: MemberSource): void {
    this.#context.visit(Steps.element);
    view.load();
  }

  /** Returns the score in source `i` of a view's loaded member; NaN if the source lacks it. */
  scoreIn(i: number, { memberBytes, memberStart, memberEnd }: MemberSource): number {
    const context = this.#context;
    if (context.isInScript) context.visit(lookupSteps(memberEnd - memberStart) + searchSteps(context, this.handle(i)));
    return this.view(i).scoreOf(memberBytes, memberStart, memberEnd);
  }

  /** Counts the steps for putting a view's loaded member into the result, which has a table and a tree. */
  countResult({ memberStart, memberEnd }: MemberSource): void {
    this.#context.visit(Steps.change + changeSteps(memberEnd - memberStart));
  }

  /** Returns a view that is valid until the next call; the first source's until the end. */
  view(i: number): MemberSource {
    if (i < OPEN_MAX) return (this.#open[i] ??= this.#opened(i, zsetsOf(this.#keyspace).newView()));
    return this.#opened(i, (this.#spare ??= zsetsOf(this.#keyspace).newView()));
  }

  #opened(i: number, view: ZsetView): MemberSource {
    return openSource(this.#keyspace, this.#handles[i]!, view);
  }
}
