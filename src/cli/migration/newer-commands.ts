// Rewrites the few commands of a source's replication stream that Holdfast can't apply as they are. A source sends what
// it has done, so a condition in a command was true there. A condition on a hash field is left out, since a field that
// has expired there may still exist here.
//
// What must hold: a command without a translation stays as it is, and its error ends the import.
import type { Arg } from '../../client/resp-client.ts';
import { comparisonAt } from '../../commands/arguments.ts';
import type { Args } from '../../resp/args.ts';
import { commandFrame } from '../../resp/frame.ts';
import { verbOf } from './indexes/source-indexes.ts';
import { restoreInstead } from './newer-payloads.ts';

type ArgList = Arg[];

const isAny = (args: Args, i: number, ...keywords: readonly string[]): boolean =>
  keywords.some((keyword) => args.is(i, keyword));
const rest = (args: Args, from: number, to = args.count): ArgList =>
  Array.from({ length: Math.max(0, to - from) }, (_, i) => args.copy(from + i));

/** Returns undefined if the command needs no translation. */
export function commandsInstead(args: Args): readonly Uint8Array[] | undefined {
  return MAKERS.find(([name]) => args.is(0, name))?.[1](args)?.map((command) => commandFrame(command));
}

/** Returns whether the source or the import replaces a command with others, so that Holdfast need not have it. */
export const isRepeated = (name: string): boolean =>
  name === 'himport' || name === 'restore-asking' || verbOf(name) !== undefined;

const MAKERS: ReadonlyArray<readonly [string, (args: Args) => ArgList[] | undefined]> = [
  ['SET', set],
  ['HSETNX', (args) => [['HSET', ...rest(args, 1)]]],
  ['HSETEX', (args) => (isAny(args, 2, 'FNX', 'FXX') ? [['HSETEX', args.copy(1), ...rest(args, 3)]] : undefined)],
  ['RESTORE', restoreInstead],
  ['RESTORE-ASKING', (args) => restoreInstead(args) ?? [['RESTORE', ...rest(args, 1)]]],
  ['XADD', withoutLimit],
  ['XTRIM', withoutLimit],
];

/**
 * Leaves out SET's comparison. Sources remove every keyword GET from the command, even if it is the value to
 * compare, so the comparison may be incomplete.
 */
function set(args: Args): ArgList[] | undefined {
  for (let i = 3; i < args.count; i++) {
    if (comparisonAt(args, i) !== undefined) return [['SET', ...rest(args, 1, i), ...rest(args, i + 2)]];
    if (isAny(args, i, 'EX', 'PX', 'EXAT', 'PXAT')) i++;
  }
  return undefined;
}

/** Returns the number of arguments of an option of XADD or XTRIM; 0: the options have ended. */
function streamOptionLength(args: Args, i: number): number {
  if (isAny(args, i, 'MAXLEN', 'MINID')) return isAny(args, i + 1, '=', '~') ? 3 : 2;
  if (args.is(i, 'IDMP')) return 3;
  if (isAny(args, i, 'IDMPAUTO', 'LIMIT')) return 2;
  return isAny(args, i, 'NOMKSTREAM', 'KEEPREF', 'DELREF', 'ACKED') ? 1 : 0;
}

/** Leaves out LIMIT. Sources make an approximate threshold exact but propagate its LIMIT, which is then an error. */
function withoutLimit(args: Args): ArgList[] | undefined {
  const limits = new Set<number>();
  for (let i = 2, length = 1; i < args.count && length > 0; i += length) {
    length = streamOptionLength(args, i);
    if (isAny(args, i, 'MAXLEN', 'MINID') && args.is(i + 1, '~')) return undefined;
    if (args.is(i, 'LIMIT')) limits.add(i).add(i + 1);
  }
  return limits.size === 0 ? undefined : [rest(args, 0).filter((_, i) => !limits.has(i))];
}
