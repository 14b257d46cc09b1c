// HOLDFAST CHANGES: the change stream in log order. src/features/changes/server implements it; this file owns the
// arguments and the text of a position.
import type { LogPlace } from '../../../base/log-place.ts';
import { Key } from '../../../base/registry.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { Errors } from '../../../commands/errors.ts';
import { family, type CommandSpec } from '../../../commands/spec.ts';
import type { Args } from '../../../resp/args.ts';

/** Start of a read: the changes behind a place in the log, or those of a log time and later. */
export type ChangesStart = LogPlace | { readonly timeMs: number };

export interface ChangesQuery {
  /** Undefined: behind all that is applied. */
  readonly start: ChangesStart | undefined;
  /** Tag of the cluster that gave out the position; undefined if the position has none. */
  readonly cluster: string | undefined;
  readonly count: number;
  /** Undefined: no BLOCK; 0: no timeout. */
  readonly blockMs: number | undefined;
  readonly pattern: Uint8Array | undefined;
  readonly db: number | undefined;
  readonly hasValues: boolean;
}

export interface ChangesApi {
  /** Replies, or leaves a wait in `context.waitsHere`. */
  read(context: CommandContext, query: ChangesQuery): void;
}

export const CHANGES_API = new Key<ChangesApi>('the service of the change stream');

const COUNT_DEFAULT = 1000;
const START_BYTES_MAX = 64;
/** Fifteen digits are exact in a double, and number the entries of 6,000 years at 5,000 a second. */
const POSITION = /^(\d{1,15})-(\d{1,9})(?:@([0-9a-f]{8}))?$/;

export const positionText = ({ index, record }: LogPlace, cluster: string): string => `${index}-${record}@${cluster}`;

export const startText = (start: ChangesStart, cluster: string): string =>
  'timeMs' in start ? String(start.timeMs) : positionText(start, cluster);

function parseStart(text: string): Pick<ChangesQuery, 'start' | 'cluster'> | undefined {
  if (text === '$') return { start: undefined, cluster: undefined };
  if (/^\d{1,15}$/.test(text)) return { start: { timeMs: Number(text) }, cluster: undefined };
  const [, index, record, cluster] = POSITION.exec(text) ?? [];
  if (index === undefined || Number(index) === 0) return undefined;
  return { start: { index: Number(index), record: Number(record) }, cluster };
}

/** Returns an error text for a fault. */
function parseQuery(args: Args, databases: number): ChangesQuery | string {
  if (!args.is(2, 'FROM')) return Errors.syntax;
  const from = args.length(3) > START_BYTES_MAX ? undefined : parseStart(args.latin1(3));
  if (from === undefined) return 'ERR FROM needs a position from an earlier reply, $, or a Unix time in milliseconds';
  let count = COUNT_DEFAULT;
  let blockMs: number | undefined;
  let pattern: Uint8Array | undefined;
  let db: number | undefined;
  let hasValues = false;
  for (let i = 4; i < args.count; i++) {
    if (args.is(i, 'VALUES')) {
      hasValues = true;
      continue;
    }
    const option = i++;
    if (i === args.count) return Errors.syntax;
    if (args.is(option, 'MATCH')) {
      pattern = args.copy(i);
    } else if (args.is(option, 'COUNT')) {
      count = args.integer(i);
      if (!(count >= 1)) return 'ERR COUNT must be a positive integer';
    } else if (args.is(option, 'BLOCK')) {
      blockMs = args.integer(i);
      if (!(blockMs >= 0)) return 'ERR BLOCK must be a number of milliseconds, or 0 for no timeout';
    } else if (args.is(option, 'DB')) {
      db = args.integer(i);
      if (!(db >= 0 && db < databases)) return 'ERR DB index is out of range';
    } else return Errors.syntax;
  }
  return { ...from, count, blockMs, pattern, db, hasValues };
}

function changes(context: CommandContext): void {
  const query = parseQuery(context.args, context.keyspace.databases);
  if (typeof query === 'string') return context.reply.error(query);
  context.server.apis.get(CHANGES_API).read(context, query);
}

export const CHANGES_HELP = [
  'CHANGES FROM <position|$|unix-time-ms> [COUNT <n>] [BLOCK <ms>] [MATCH <pattern>] [DB <n>] [VALUES]',
  '    The changes of keys after that position, in log order, and the position to go on from.',
];

export const changesSubcommand: CommandSpec = family({ group: 'holdfast', since: '0.1.0' })('changes', {
  usage: 'FROM position [COUNT count:int] [BLOCK milliseconds] [MATCH pattern] [DB index:int] [VALUES]',
  arity: -4,
  insideExec: 'refuse',
  flags: ['readonly', 'noscript', 'blocking', 'no_multi'],
  categories: ['keyspace', 'dangerous'],
  summary: 'Returns the changes of keys after a position, in log order',
  complexity: 'O(N) where N is the number of changes that are examined',
  // Even without BLOCK it may wait for older changes.
  waitsWhen: () => true,
  handler: changes,
});
