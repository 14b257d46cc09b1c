// Prices of what a command visits, in steps of a script (about 20 ns). A script pays for each call's arguments and
// reply by itself. A handler whose work they do not show reports it with `context.visit`.
//
// What must hold:
// - A price follows from the machine's state and the record alone: never from the layout of a table or a tree, from
//   allocated sizes, or from work for listeners and snapshots.
// - A price is within ten times the real cost, in both directions. test/commands/scripting/command-prices.test.ts
//   measures every command that scripts may call.
// - A changed price is a changed outcome, and needs a machine version.
import type { Args } from '../../resp/args.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { Encoding, type Handle } from '../../store/keyspace/types.ts';
import type { ValueOutput } from '../../store/keyspace/value-type.ts';
import { globMatch } from './glob.ts';

/** Part of a command's context that pricing needs. */
interface Visitor {
  readonly args: Args;
  readonly keyspace: Keyspace;
  readonly isInScript: boolean;
  readonly paysForVisits: boolean;
  visit(steps: number): void;
}

export const Steps = {
  /** Entry of a listpack that a search passes. */
  packedEntry: 1 / 4,
  /** Element that a walk reaches. */
  element: 3,
  /** Search in a hash table or a tree. */
  lookup: 8,
  /** Element that is added to a hash table or a tree, or removed. */
  change: 20,
  /** Search for an entry of a stream, through a part of its block. */
  entrySearch: 120,
  copiedByte: 1 / 64,
  digestedByte: 1 / 12,
  /** Byte that a simple loop in JavaScript reads. */
  scannedByte: 1 / 12,
  /** Byte of a name that is hashed for a table, and compared. */
  hashedByte: 1 / 4,
  /** Byte of a pattern that is compared with one of a name. */
  matchedByte: 1 / 2,
} as const;

/** Returns the steps for finding a member of this length in a value, not counting a search through a packed one. */
export const lookupSteps = (bytes: number): number => Steps.lookup + bytes * Steps.hashedByte;

/** Returns the steps for adding a member of this length to a value. */
export const changeSteps = (bytes: number): number => Steps.change + bytes * Steps.hashedByte;

/** Returns the steps of an average search through a packed value; 0 for other forms, and for a missing key. */
export function searchSteps({ keyspace }: Pick<Visitor, 'keyspace'>, key: Handle): number {
  if (key === 0 || keyspace.packedLength(key) === undefined || keyspace.encoding(key) === Encoding.intset) return 0;
  return (keyspace.values(keyspace.type(key)).count(key) * Steps.packedEntry) / 2;
}

/** Matches a name with the pattern at argument `i`, and counts the bytes that this takes. */
export function visitMatch(context: Visitor, i: number, bytes: Uint8Array, start: number, end: number): boolean {
  const { args } = context;
  if (!context.isInScript) return globMatch(args.bytes, args.start(i), args.end(i), bytes, start, end);
  const counted = { left: Infinity, compared: 0 };
  const matches = globMatch(args.bytes, args.start(i), args.end(i), bytes, start, end, false, counted);
  context.visit(counted.compared * Steps.matchedByte);
  return matches;
}

/** Adds up the steps for the pieces and bytes of a value in RDB format, which is the same on every node. */
class StepCounter implements ValueOutput {
  readonly isFull = false;
  steps = 0;

  byte(): void {
    this.steps += Steps.element;
  }

  length(): void {
    this.steps += Steps.element;
  }

  integer(): void {
    this.steps += Steps.element;
  }

  double(): void {
    this.steps += Steps.element;
  }

  wideLength(): void {
    this.steps += Steps.element;
  }

  uint64(): void {
    this.steps += Steps.element;
  }

  bytes(_bytes: Uint8Array, start: number, end: number): void {
    this.steps += Steps.lookup + (end - start) * Steps.copiedByte;
  }

  string(bytes: Uint8Array, start: number, end: number): void {
    this.bytes(bytes, start, end);
  }

  stringFrom(at: number, bytes: Uint8Array, start: number, end: number): number {
    this.bytes(bytes, start + at, end);
    return 0;
  }
}

/** Counts the steps for copying a whole value. */
export function visitWhole(context: Visitor, key: Handle): void {
  if (!context.paysForVisits) return;
  const { keyspace } = context;
  const length = keyspace.packedLength(key);
  if (length !== undefined) return context.visit(length * Steps.digestedByte);
  const counter = new StepCounter();
  const values = keyspace.values(keyspace.type(key));
  for (let at = values.write(key, 0, counter); at !== 0;) at = values.write(key, at, counter);
  context.visit(counter.steps);
}
