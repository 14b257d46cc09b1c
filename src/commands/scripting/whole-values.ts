// Steps of commands that read whole values or all keys but reply little, in logs before machine version 11: they are
// charged in advance, for the whole value. Commands that pad a string are charged afterwards, by its growth, in later
// logs too.
import { type Handle, ValueType } from '../../store/keyspace/types.ts';
import { comparisonAt, NEWER_COMMANDS_SINCE, setComparison } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { hasPolygon } from '../geo/search.ts';
import { pushKeyPositions } from '../key-positions.ts';
import type { CommandSpec, Handler } from '../spec.ts';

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
export const goesThroughWhole = ({ name }: CommandSpec): boolean =>
  name === 'keys' || name === 'lcs' || name === 'set' || name === 'delex' || WHOLE.has(name);

function comparesDigest({ args, machineVersion }: CommandContext, name: 'set' | 'delex'): boolean {
  if (machineVersion < NEWER_COMMANDS_SINCE || args.count < 4) return false;
  return (name === 'set' ? setComparison(args) : comparisonAt(args, 2))?.ofDigest === true;
}

/** Returns how many times the usual steps a search takes: each member is tested against every edge of a polygon. */
function searchFactor({ args, machineVersion }: CommandContext, name: string): number {
  if (machineVersion < NEWER_COMMANDS_SINCE || !name.startsWith('geosearch')) return 1;
  return hasPolygon(args, name === 'geosearch' ? 2 : 3) ? 1 + args.count / ELEMENT_STEPS / 2 : 1;
}

/** Returns 0 for other types. */
function stringBytes({ keyspace }: CommandContext, key: Handle): number {
  if (keyspace.type(key) !== ValueType.string) return 0;
  const [bytes] = keyspace.values(ValueType.string).elements(key);
  return bytes!.end - bytes!.start;
}

function stepsThrough(context: CommandContext, key: Handle): number {
  const { keyspace } = context;
  const values = keyspace.values(keyspace.type(key));
  if (values.bytesPerStep === undefined) return values.count(key) * ELEMENT_STEPS;
  let bytes = 0;
  for (const { start, end } of values.elements(key)) bytes += end - start;
  return bytes / values.bytesPerStep;
}

export function stepsThroughWhole(context: CommandContext, spec: CommandSpec): number {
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

/** Commands that pad a string with zeros up to an offset, so that a short call may write 512 MiB. */
const PADDING: ReadonlySet<string> = new Set(['setbit', 'setrange', 'bitfield']);
const PADDING_CHARGED_SINCE = 6;
const PADDED_BYTES_PER_STEP = 4;

export const padsString = ({ name }: CommandSpec): boolean => PADDING.has(name);

/** Runs a command that pads its first key, and adds the steps for that to the context. */
export function runPadding(context: CommandContext, handler: Handler): void {
  const before = lengthAt(context, 1);
  handler(context);
  if (context.machineVersion >= PADDING_CHARGED_SINCE)
    context.steps += Math.floor(Math.max(0, lengthAt(context, 1) - before) / PADDED_BYTES_PER_STEP);
}

function lengthAt(context: CommandContext, position: number): number {
  const { args, db } = context;
  const key = db.find(args.bytes, args.start(position), args.end(position));
  return key === 0 ? 0 : stringBytes(context, key);
}
