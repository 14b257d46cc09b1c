// Finds what the commands of a replication stream touch, where source or target has several parts, and divides a command
// among the parts of a target.
import { keySlot } from '../../commands/cluster/slots.ts';
import { pushKeyPositions } from '../../commands/key-positions.ts';
import { DEFINITION } from '../../features/all.ts';
import { Args } from '../../resp/args.ts';
import { commandFrame } from '../../resp/frame.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import type { StreamCommand } from './stream-units.ts';

export interface RoutedCommand extends StreamCommand {
  /** Slots of its keys, in their order. Empty if it has none, or if nobody needs them. */
  readonly slots: readonly number[];
}

export interface RoutedUnit {
  /** Databases that the part has emptied before the commands. */
  readonly flushed: readonly number[];
  readonly commands: readonly RoutedCommand[];
}

/** Commands that are not replicated: libraries are compared at the cut-over, and no client subscribes before it. */
const UNREPLICABLE = new Set(['function', 'publish', 'spublish']);
/** Commands by which Redis 8 and Valkey 9 tell their replicas of an atomic move of slots. */
const OF_SLOTS = new Set(['cluster', 'trimslots', 'sflush']);

const args = new Args();

/** Parses the command into `args`, and returns the positions of its keys. */
function keyPositions(bytes: Uint8Array): number[] {
  const positions: number[] = [];
  if (!parseRequestInto(args, bytes, 0, bytes.length)) return positions;
  const spec = DEFINITION.table.lookup(args);
  if (spec !== undefined) pushKeyPositions(spec, args, (at) => void (at < args.count && positions.push(at)));
  return positions;
}

const slotAt = (at: number): number => keySlot(args.bytes, args.start(at), args.end(at));

/** Returns the command's keys as latin1. */
export const keyNames = (bytes: Uint8Array): string[] => keyPositions(bytes).map((at) => args.latin1(at));

export const isOfSlots = ({ name }: StreamCommand): boolean => OF_SLOTS.has(name);

/** Moves the flushes of a transaction before its other commands, and leaves out those that a flush undoes. */
export function routed(unit: readonly StreamCommand[], databases: number): RoutedUnit {
  const flushed = new Set<number>();
  let commands: RoutedCommand[] = [];
  for (const command of unit) {
    if (command.name === 'flushall') {
      for (let db = 0; db < databases; db++) flushed.add(db);
      commands = [];
    } else if (command.name === 'flushdb') {
      if (command.db < databases) flushed.add(command.db);
      commands = commands.filter(({ db }) => db !== command.db);
    } else if (!UNREPLICABLE.has(command.name))
      commands.push({ ...command, slots: keyPositions(command.bytes).map(slotAt) });
  }
  return { flushed: [...flushed], commands };
}

/**
 * Arguments for each key of the commands that treat their keys one by one. A source sends only those that succeeded.
 */
const ARGS_PER_KEY: Readonly<Record<string, number>> = { del: 1, unlink: 1, mset: 2, msetnx: 2, msetex: 2 };

/**
 * Returns the command, or its share, for each part that has some of its keys; a command without keys goes to the first.
 * Undefined if it needs keys of several parts at once. `owners` has each slot's part.
 */
export function divide({ name, bytes, slots }: RoutedCommand, owners: Uint16Array): [number, Uint8Array][] | undefined {
  const first = slots.length === 0 ? 0 : owners[slots[0]!]!;
  if (slots.every((slot) => owners[slot] === first)) return [[first, bytes]];
  const width = ARGS_PER_KEY[name];
  if (width === undefined) return undefined;
  const positions = keyPositions(bytes);
  const shares = new Map<number, Uint8Array[]>();
  for (const at of positions) {
    const part = owners[slotAt(at)]!;
    const share = shares.get(part) ?? [];
    shares.set(part, share);
    for (let i = at; i < at + width; i++) share.push(args.view(i));
  }
  const options: Uint8Array[] = [];
  for (let i = positions.at(-1)! + width; i < args.count; i++) options.push(args.view(i));
  return Array.from(shares, ([part, share]) => [
    part,
    commandFrame([args.view(0), ...(name === 'msetex' ? [share.length / width] : []), ...share, ...options]),
  ]);
}
