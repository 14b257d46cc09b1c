// Budget of a run, or of all runs of a record, in steps and bytes. Both are counted, never timed, so that a run ends at
// the same point on every node.
//
// Exact budgets count all work: a step is about 20 ns, at worst a few times that; a byte is one of V8's
// (test/commands/scripting/prices.test.ts). Older logs (`roughLuaPrices`) count only spend() and allocate().
import { SCRIPT_STEPS_DEFAULT } from '../../base/record-budgets.ts';

/** Default steps: one per loop turn and call, more for long ones. */
export const STEPS_DEFAULT = SCRIPT_STEPS_DEFAULT;
/** Default bytes. Of freed memory, only that of `lend` is given back. */
export const ALLOCATED_BYTES_DEFAULT = 1024 * 1024 * 1024;
/** Limit for steps that older logs don't count, more than an hour of them: no build has ever finished such a script. */
const UNCOUNTED_STEPS_MAX = 200_000_000_000;
/** Longest string that is compared or copied without extra charge. */
export const SHORT_STRING = 256;
/** Bytes compared or copied in a step, as a shift. */
export const COPIED_SHIFT = 6;
/** Bytes of an entry in `#unread`. */
const UNREAD_BYTES = 64;
/** Bytes that are given back for a step. The time for collecting garbage grows with them. */
export const COLLECTED_BYTES_PER_STEP = 8;

/** Spent budget. Not a LuaError, so pcall can't catch it. */
export class BudgetError extends Error {}

export class Budget {
  steps: number;
  bytes: number;
  readonly isExact: boolean;
  /** True between `raise` and `lower`. */
  isRaised = false;
  #stepsMax: number;
  #uncounted = UNCOUNTED_STEPS_MAX;
  /** Number of strings by length that `..` has joined without copying. V8 copies when one is first read. */
  #unread: Map<number, number> | undefined = undefined;
  /** Bytes of the largest lent value, of those that variables may still hold, and of those that are garbage. */
  #lentBytesMax = 0;
  #heldBytes = 0;
  #droppedBytes = 0;

  constructor(steps = STEPS_DEFAULT, bytes = ALLOCATED_BYTES_DEFAULT, isExact = true) {
    this.steps = this.#stepsMax = steps;
    this.bytes = bytes;
    this.isExact = isExact;
  }

  get stepsSpent(): number {
    return this.#stepsMax - this.steps;
  }

  /** Adds to both limits. */
  raise(steps: number, bytes: number): void {
    this.isRaised = true;
    this.#add(steps, bytes);
  }

  /** Takes back what `raise` has added. The budget may be overdrawn then, which the next charge finds. */
  lower(steps: number, bytes: number): void {
    this.isRaised = false;
    this.#add(-steps, -bytes);
  }

  #add(steps: number, bytes: number): void {
    this.steps += steps;
    this.#stepsMax += steps;
    this.bytes += bytes;
  }

  /** Begins a run with these bytes. Earlier runs must hold no values any more. */
  renew(bytes: number): void {
    this.bytes = bytes;
    this.#unread = undefined;
    this.#lentBytesMax = this.#heldBytes = this.#droppedBytes = 0;
  }

  spend(steps: number): void {
    if ((this.steps -= steps) < 0) this.refuseSteps();
  }

  allocate(bytes: number): void {
    if ((this.bytes -= bytes) < 0) this.#overdraw();
  }

  #overdraw(): void {
    this.collect();
    if (this.bytes < 0) this.refuseBytes();
    this.spend(0);
  }

  /** Notes allocated bytes of a value that only variables can hold. At most `variables` of them exist now. */
  lend(bytes: number, variables: number): void {
    this.#lentBytesMax = Math.max(this.#lentBytesMax, bytes);
    const heldBytes = Math.min(this.#heldBytes, variables * this.#lentBytesMax);
    this.#droppedBytes += this.#heldBytes - heldBytes;
    this.#heldBytes = heldBytes + bytes;
  }

  /** Gives back the lent bytes that are garbage, for steps, which may then be overdrawn. Call it when bytes run out. */
  collect(): void {
    this.bytes += this.#droppedBytes;
    this.steps -= Math.floor(this.#droppedBytes / COLLECTED_BYTES_PER_STEP);
    this.#droppedBytes = 0;
  }

  /** Spends steps that only exact budgets count. */
  work(steps: number): void {
    if (this.isExact) this.spend(steps);
    else if ((this.#uncounted -= steps) < 0) this.refuseSteps();
  }

  /** Allocates bytes that only exact budgets count. */
  hold(bytes: number): void {
    if (this.isExact) this.allocate(bytes);
  }

  refuseSteps(): never {
    throw new BudgetError('Script used up its budget of steps');
  }

  refuseBytes(): never {
    throw new BudgetError('Script used up its budget of memory');
  }

  /** Charges a join, for which V8 keeps both strings. */
  join(length: number): void {
    if (length <= SHORT_STRING) return this.allocate(length);
    this.allocate(UNREAD_BYTES);
    this.#unread ??= new Map();
    this.#unread.set(length, (this.#unread.get(length) ?? 0) + 1);
  }

  /** Charges the copy that V8 may need to make before a function reads the bytes. */
  open(text: string): void {
    if (text.length <= SHORT_STRING || !this.isExact || this.#unread === undefined) return;
    const unread = this.#unread.get(text.length);
    if (unread === undefined) return;
    if (unread === 1) this.#unread.delete(text.length);
    else this.#unread.set(text.length, unread - 1);
    this.allocate(text.length);
    this.spend(text.length >>> COPIED_SHIFT);
  }

  /** Charges comparing, copying or hashing a string. */
  read(text: string): void {
    if (text.length <= SHORT_STRING) return;
    this.open(text);
    this.work(text.length >>> COPIED_SHIFT);
  }
}
