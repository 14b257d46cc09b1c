// Finds the keys among a command's arguments, and their flags, from its declaration.
import type { Args } from '../resp/args.ts';
import type { CommandDeclaration } from './declaration.ts';

/** Calls `push` with the argument position of every key, or never if the stated number of keys is invalid. */
export function pushKeyPositions(spec: CommandDeclaration, args: Args, push: (position: number) => void): void {
  if (spec.keysFrom !== undefined) return spec.keysFrom(args, push);
  const countedAt = spec.keysCountedAt ?? 0;
  const countedStep = spec.countedStep ?? 1;
  const counted = countedAt === 0 ? 0 : countedKeys(args, countedAt, countedStep);
  if (counted === undefined) return;
  const { first, last, step } = spec.keys;
  if (first !== 0) {
    const end = Math.min(last < 0 ? args.count + last : last, args.count - 1);
    for (let position = first; position <= end; position += step) push(position);
  }
  for (let i = 0; i < counted; i++) push(countedAt + 1 + i * countedStep);
}

/** Returns the number at this argument if that many keys follow it. */
function countedKeys(args: Args, at: number, step: number): number | undefined {
  const count = at < args.count ? args.integer(at) : NaN;
  return count > 0 && at + 1 + (count - 1) * step < args.count ? count : undefined;
}

/**
 * Separates the first key's flags from the next key's in `keyFlags`, for commands that treat them differently (COPY).
 */
const NEXT_KEY = '/';

/** The last spec holds for all keys after it. */
export function keyFlagsOf(spec: CommandDeclaration, ordinal: number): readonly string[] {
  const groups: string[][] = [[]];
  for (const flag of spec.keyFlags ?? []) {
    if (flag === NEXT_KEY) groups.push([]);
    else groups[groups.length - 1]!.push(flag);
  }
  return groups[Math.min(ordinal, groups.length - 1)]!;
}

/** Returns the flags of a key in this call, which may depend on its options. */
export const keyFlagsIn = (spec: CommandDeclaration, args: Args, ordinal: number): readonly string[] =>
  spec.keyFlagsFrom?.(args, ordinal) ?? keyFlagsOf(spec, ordinal);

/** Returns the positions of the keys that a command changes; with `flag`, only of those that have it. */
export function targetsOf(spec: CommandDeclaration, args: Args, flag?: string): number[] {
  const positions: number[] = [];
  let ordinal = 0;
  pushKeyPositions(spec, args, (position) => {
    const flags = keyFlagsIn(spec, args, ordinal++);
    if (!flags.includes('RO') && (flag === undefined || flags.includes(flag))) positions.push(position);
  });
  return positions;
}

export function keySpecCount(spec: CommandDeclaration): number {
  if (spec.keys.first === 0 && spec.keysFrom === undefined && spec.keysCountedAt === undefined) return 0;
  return 1 + (spec.keyFlags ?? []).filter((flag) => flag === NEXT_KEY).length;
}
