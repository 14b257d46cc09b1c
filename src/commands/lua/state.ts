// State of one run of a script: globals, budget, call stack.
//
// Each running function has a frame in `frames`, the innermost at `top`. Before a call the function writes the call's
// site there, so that an error knows its line. Functions restore `top` when they return, pcall after an error. A frame
// takes as many places as the function needs of JavaScript's stack (its weight), so `top` is also the depth. Weights
// follow from the source alone, since V8's real use depends on how hot the code is.
import type { Budget } from './budget.ts';
import { callable, indexSlowly, readKey } from './operations.ts';
import {
  LuaError,
  type LuaCoroutine,
  type LuaFunction,
  type LuaResults,
  type LuaTable,
  type LuaValue,
} from './values.ts';

/** Places for a run's frames, far fewer than any of our threads' stacks holds (test/commands/lua/limits.test.ts). */
export const DEPTH_MAX = 7000;
/** Above this depth, tail calls are left to the caller, so that they can go on for ever. */
export const TAIL_DEPTH = 1000;
/** Places of a host function in JavaScript. */
const NATIVE_WEIGHT = 12;
/** Arguments that take no places: with exact budgets, and in older logs. */
export const ARGUMENTS_FREE = 8;
export const ARGUMENTS_FREE_ONCE = 48;
/** Registers per place: a function's variables, and its values in the middle of an expression. */
export const REGISTERS_A_PLACE = 8;
/** Arguments per place. */
const ARGUMENTS_A_PLACE = 4;
/** Steps for a call from JavaScript, besides the function's own. */
const CALLBACK_STEPS = 3;
/** Bytes for a value's address. */
const ADDRESS_BYTES = 160;
const ADDRESS_FIRST = 0x7f0000000000;
const ADDRESS_STRIDE = 32;

/** Origin of a value, for messages like "global 'x'". */
export type NameKind = 'global' | 'local' | 'upvalue' | 'field' | 'method';
export interface ValueName {
  readonly kind: NameKind;
  readonly name: string;
}

/** Place of a call, or of an operation that may fail or call a metamethod. */
export interface Site {
  /** Name in messages. */
  readonly chunk: string;
  /** 0: in JavaScript. */
  readonly line: number;
  /** Weight of the calling function's frame. */
  readonly weight: number;
  /** Name of what is called, or of the first operand; `other`: of the second. */
  readonly name: ValueName | undefined;
  readonly other?: ValueName | undefined;
  /** Names of a long `..`'s operands. */
  readonly names?: ReadonlyArray<ValueName | undefined>;
  /** Lua drops the frame at this call. */
  readonly isTail?: boolean;
  /** The function makes no calls and has no frame; a metamethod here adds one. */
  readonly isFrameless?: boolean;
  /** Room for many arguments, not a function. */
  readonly isPadding?: boolean;
  /** Only registers can hold the call's results (passing.ts). */
  readonly isPassing?: boolean;
}

/** Site of calls from JavaScript. */
export const NATIVE: Site = { chunk: '', line: 0, weight: NATIVE_WEIGHT, name: undefined };

/** Site of metamethods, which count as called by the Lua function itself. */
export const METAMETHOD: Site = { ...NATIVE, isPadding: true };

/** Tail call left to the caller, returned alone in an array in place of results. */
export class TailCall {
  readonly callee: LuaFunction;
  readonly args: readonly LuaValue[];
  readonly site: Site;
  constructor(callee: LuaFunction, args: readonly LuaValue[], site: Site) {
    this.callee = callee;
    this.args = args;
    this.site = site;
  }
}

/** Shared by all runs. */
export interface Library {
  /** Frozen, with its tables. Each run gets a clone. */
  readonly globals: LuaTable;
  /** Metatable of all strings, frozen. */
  readonly stringMetatable: LuaTable;
}

export class LuaState {
  readonly globals: LuaTable;
  readonly stringMetatable: LuaTable;
  readonly budget: Budget;
  /** Returns a number from 0 to below 1. math.randomseed replaces it. */
  random: () => number;
  frames: Site[] = [NATIVE];
  top = 0;
  /** Highest allowed `top`. A coroutine has its own frames, and the depth that its resumer had left. */
  topMax = DEPTH_MAX;
  /** Last result of `..`, and last long string put in a table. Older logs don't charge them in full again. */
  lastJoined = '';
  lastKept = '';
  /** Undefined in the main program. */
  running: LuaCoroutine | undefined;
  #addresses: Map<unknown, string> | undefined;

  constructor(library: Library, budget: Budget, random: () => number) {
    this.globals = library.globals.clone();
    if (this.globals.field('_G') !== undefined) this.globals.set('_G', this.globals);
    this.stringMetatable = library.stringMetatable;
    this.budget = budget;
    this.random = random;
  }

  /** Returns a position like "user_script:3: ". Level 1: the running JavaScript function's caller. */
  position(level: number): string {
    let at = this.#frameAt(this.top);
    for (let left = level; left > 1 && at > 0; left--) at = this.#frameAt(at - this.frames[at]!.weight);
    const site = at < 0 ? undefined : this.frames[at];
    if (site === undefined || site.line === 0 || (level > 1 && site.isTail === true)) return '';
    return `${site.chunk}:${site.line}: `;
  }

  /** Skips frames that are no functions. */
  #frameAt(place: number): number {
    let at = place;
    while (at > 0 && this.frames[at]!.isPadding === true) at -= this.frames[at]!.weight;
    return at;
  }

  /** Site that called the running JavaScript function. */
  get site(): Site {
    return this.frames[this.top]!;
  }

  /** Lets the budget give back the bytes of the running JavaScript function's new result, if its caller can't keep it. */
  lend(bytes: number): void {
    if (this.site.isPassing !== true) return;
    // The count includes the frames of a coroutine's resumers, but not the host's own, with which each run begins.
    const places = DEPTH_MAX - (this.topMax - this.top) - NATIVE_WEIGHT;
    this.budget.lend(bytes, places * REGISTERS_A_PLACE);
  }

  /** Makes an error with the caller's position, like luaL_error. */
  error(text: string): LuaError {
    return new LuaError(this.position(1) + text);
  }

  /** Adds a frame for anything but a compiled function. The caller restores `top`. */
  enter(site: Site): void {
    const top = this.top + site.weight;
    if (top > this.topMax) throw this.error('stack overflow');
    this.frames[top] = site;
    this.top = top;
  }

  /**
   * Calls a function with a long list. Arguments lie on JavaScript's stack and take places. `free`: how many don't, in
   * older logs.
   */
  spread(callee: LuaFunction, args: readonly LuaValue[], free = Infinity): LuaResults {
    const { length } = args;
    const { isExact } = this.budget;
    if (length <= (isExact ? ARGUMENTS_FREE : free)) return callee(this, ...args); // at most 8: in older logs, as many as their builds could hold
    this.budget.work(length >>> 3);
    const { top } = this;
    this.enter({
      ...this.site,
      weight: Math.ceil((isExact ? length - ARGUMENTS_FREE : length) / ARGUMENTS_A_PLACE),
      isPadding: true,
    });
    const results = callee(this, ...args); // at most 28,008: with more, `enter` throws a stack overflow
    this.top = top;
    return results;
  }

  /** Calls a Lua function from JavaScript. */
  call(callee: LuaFunction, ...args: LuaValue[]): readonly LuaValue[] {
    return this.callWith(callee, args);
  }

  callWith(callee: LuaFunction, args: readonly LuaValue[]): readonly LuaValue[] {
    const { top } = this;
    this.budget.work(CALLBACK_STEPS);
    this.enter(NATIVE);
    const results = this.settle(args.length <= ARGUMENTS_FREE ? callee(this, ...args) : this.spread(callee, args)); // at most 8: `spread` takes longer lists
    this.top = top;
    return results;
  }

  /** Calls for one result. */
  callForOne(callee: LuaFunction, ...args: LuaValue[]): LuaValue {
    return this.callWithin(NATIVE, callee, args);
  }

  /** Calls for one result, with the given frame. */
  callWithin(site: Site, callee: LuaFunction, args: readonly LuaValue[]): LuaValue {
    const { top } = this;
    this.budget.work(CALLBACK_STEPS);
    this.enter(site);
    const results = args.length <= ARGUMENTS_FREE ? callee(this, ...args) : this.spread(callee, args); // at most 8: `spread` takes longer lists
    const value = Array.isArray(results) ? this.settle(results)[0] : (results as LuaValue);
    this.top = top;
    return value;
  }

  /** Reads `table[key]` with metamethods. */
  index(table: LuaValue, key: LuaValue): LuaValue {
    readKey(this, table, key);
    return indexSlowly(this, table, key, NATIVE);
  }

  /** Calls a value that may be no function. */
  callAny(callee: LuaValue, args: readonly LuaValue[]): readonly LuaValue[] {
    return this.callWith(callable(this, callee, NATIVE), args);
  }

  /** Runs tail calls left over. Returns the results as an array. */
  settle(results: LuaResults): readonly LuaValue[] {
    let settled = results;
    for (;;) {
      if (!Array.isArray(settled)) return settled === undefined ? [undefined] : [settled as LuaValue];
      const left: unknown = settled[0];
      if (!(left instanceof TailCall)) return settled as readonly LuaValue[];
      this.frames[this.top] = left.site;
      settled =
        left.args.length <= ARGUMENTS_FREE ? left.callee(this, ...left.args) : this.spread(left.callee, left.args); // at most 8: `spread` takes others
    }
  }

  /** Returns a stand-in for the address in "table: 0x…": the same on every node, different for each value. */
  addressOf(value: unknown): string {
    this.#addresses ??= new Map();
    let address = this.#addresses.get(value);
    if (address === undefined) {
      this.budget.hold(ADDRESS_BYTES);
      address = `0x${(ADDRESS_FIRST + this.#addresses.size * ADDRESS_STRIDE).toString(16)}`;
      this.#addresses.set(value, address);
    }
    return address;
  }
}
