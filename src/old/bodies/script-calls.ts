// Parts of redis.call that only old logs run. Under `flatCallPrices`, a command that reads whole values or all keys but
// replies little is charged in advance, for the whole value.
import { comparisonAt, setComparison } from '../../commands/arguments.ts';
import type { CommandContext } from '../../commands/context.ts';
import { pushKeyPositions } from '../../commands/key-positions.ts';
import { parseScanOptions } from '../../commands/keys/scan.ts';
import type { Budget } from '../../commands/lua/budget.ts';
import { LuaTable, type LuaValue } from '../../commands/lua/values.ts';
import { lengthAt } from '../../commands/scripting/call-prices.ts';
import type { ValueReply } from '../../commands/scripting/value-reply.ts';
import type { CommandSpec, Handler } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import type { Old } from '../old.ts';

const CALL_STEPS = 70;
/** Steps that a call takes besides, if it may write. */
const WRITE_STEPS = 130;
const ELEMENT_STEPS = 20;
const KEY_STEPS = 8;

const WHOLE: ReadonlySet<string> = new Set([
  ...[
    'copy',
    'digest',
    'dump',
    'sort',
    'sort_ro',
    'bitcount',
    'bitpos',
    'bitop',
    'pfcount',
    'pfmerge',
    'lpos',
    'lrem',
    'linsert',
  ],
  ...['sunion', 'sunionstore', 'sinter', 'sinterstore', 'sintercard', 'sdiff', 'sdiffstore'],
  ...['zunion', 'zunionstore', 'zinter', 'zinterstore', 'zintercard', 'zdiff', 'zdiffstore', 'zrangestore'],
  ...['georadius', 'georadius_ro', 'georadiusbymember', 'georadiusbymember_ro', 'geosearch', 'geosearchstore'],
]);

/** Returns the number of arguments that a script's call must have. */
export function oldArityOf({ arity, name }: CommandSpec, old: Old): number {
  if (old.zrankLacksWithScore && (name === 'zrank' || name === 'zrevrank')) return 3;
  return old.getKeysNeedsArguments && (name === 'getkeys' || name === 'getkeysandflags') ? -4 : arity;
}

/** Runs XREAD or XREADGROUP unless it has BLOCK, as Redis 7.0 does. */
export function runWithoutBlock(context: CommandContext, handler: Handler): void {
  const { args, reply } = context;
  for (let i = 1; i < args.count && !args.is(i, 'STREAMS'); i++) {
    if (args.is(i, 'BLOCK'))
      return reply.error(`ERR ${args.latin1(0)} command is not allowed with BLOCK option from scripts`);
  }
  handler(context);
}

/** Returns the steps of a call before it is looked up. `bytes`: of all arguments. */
export const flatCallSteps = (bytes: number): number => CALL_STEPS + (bytes >>> 6);

/** Runs a call that has passed all checks. `error`: the fault of its arguments, which is replied instead. */
export function runAtFlatPrices(
  context: CommandContext,
  spec: CommandSpec,
  { handler, mayWrite }: { readonly handler: Handler; readonly mayWrite: boolean },
  error: string | undefined,
  budget: Budget,
  reply: ValueReply,
): LuaValue {
  if (mayWrite) budget.spend(WRITE_STEPS);
  if (goesThroughWhole(spec)) budget.spend(stepsThroughWhole(context, spec));
  const isWholeScan =
    context.old.wholeZscanInScripts && error === undefined && spec.name === 'zscan' && askForAll(context);
  if (error !== undefined) reply.error(error);
  else handler(context);
  context.listener?.ran(context);
  budget.allocate(0);
  budget.spend(context.steps);
  const value = reply.take();
  return isWholeScan ? sortedScan(value, context) : value;
}

const goesThroughWhole = ({ name }: CommandSpec): boolean =>
  name === 'keys' || name === 'lcs' || name === 'set' || name === 'delex' || WHOLE.has(name);

function comparesDigest({ args, old }: CommandContext, name: 'set' | 'delex'): boolean {
  if (old.setLacksComparisons || args.count < 4) return false;
  return (name === 'set' ? setComparison(args) : comparisonAt(args, 2))?.ofDigest === true;
}

/** Returns how many times the usual steps a search takes: each member is tested against every edge of a polygon. */
function searchFactor({ args, old }: CommandContext, name: string): number {
  if (old.geosearchLacksPolygons || !name.startsWith('geosearch')) return 1;
  return hasPolygon(args, name === 'geosearch' ? 2 : 3) ? 1 + args.count / ELEMENT_STEPS / 2 : 1;
}

function stepsThrough(context: CommandContext, key: Handle): number {
  const { keyspace } = context;
  const values = keyspace.values(keyspace.type(key));
  if (values.bytesPerStep === undefined) return values.count(key) * ELEMENT_STEPS;
  let bytes = 0;
  for (const { start, end } of values.elements(key)) bytes += end - start;
  return bytes / values.bytesPerStep;
}

function stepsThroughWhole(context: CommandContext, spec: CommandSpec): number {
  const { args, db } = context;
  if (spec.name === 'keys') return db.size * KEY_STEPS;
  if (spec.name === 'lcs') return (lengthAt(context, 1) * lengthAt(context, 2)) / 2;
  if ((spec.name === 'set' || spec.name === 'delex') && !comparesDigest(context, spec.name)) return 0;
  let steps = 0;
  pushKeyPositions(spec, args, (position) => {
    const key = db.find(args.bytes, args.start(position), args.end(position));
    if (key !== 0) steps += stepsThrough(context, key);
  });
  return Math.ceil(steps * searchFactor(context, spec.name));
}

/**
 * Makes a script's ZSCAN of a large sorted set return all members at once. Returns false, with nothing changed, if
 * that is not needed.
 */
function askForAll(context: CommandContext): boolean {
  const { args, keyspace } = context;
  const key = context.lookupPeek(1);
  if (key === 0 || keyspace.encodingName(key) !== 'skiplist' || args.integer64(2) === undefined) return false;
  const end = args.end(args.count - 1);
  const all = Buffer.concat([args.bytes.subarray(0, end), Buffer.from(`0COUNT${Number.MAX_SAFE_INTEGER}`)]);
  args.bytes = all;
  args.starts[2] = end;
  args.ends[2] = end + 1;
  args.push(end + 1, end + 6);
  args.push(end + 6, all.length);
  return true;
}

/** Sorts the members in the reply to these arguments by their bytes, each with its score unless NOSCORES was given. */
function sortedScan(reply: LuaValue, { args, old }: CommandContext): LuaValue {
  const list = reply instanceof LuaTable ? reply.get(2) : undefined;
  if (!(list instanceof LuaTable)) return reply;
  const items = list.items();
  const options = parseScanOptions(args, 'ZSCAN', old);
  const width = typeof options !== 'string' && options.namesOnly ? 1 : 2;
  const members: LuaValue[][] = [];
  for (let i = 0; i < items.length; i += width) members.push(items.slice(i, i + width));
  members.sort(([a], [b]) => ((a as string) < (b as string) ? -1 : 1));
  list.replaceItems(members.flat());
  return reply;
}

/** Returns whether BYPOLYGON is among the options from argument `from` on. */
function hasPolygon(args: Args, from: number): boolean {
  for (let i = from; i < args.count; i += args.is(i, 'FROMMEMBER') ? 2 : 1) if (args.is(i, 'BYPOLYGON')) return true;
  return false;
}
