// Prices of a script's calls: the part that all commands have, and the parts that follow from a value's form. Handlers
// count the rest (common/visits.ts).
import type { Args } from '../../resp/args.ts';
import { DIGEST_CHUNK_BYTES } from '../../store/keyspace/digest.ts';
import { type Handle, ValueType } from '../../store/keyspace/types.ts';
import { searchSteps, Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { pushKeyPositions } from '../key-positions.ts';
import { listsOf } from '../list/values.ts';
import { type CommandSpec, type Handler, ONE_KEY } from '../spec.ts';
import { streamsOf } from '../stream/values.ts';

const CALL_STEPS = 25;
/** Steps that a call takes besides, if it changes data. */
const WRITE_STEPS = 50;
const ARGUMENT_STEPS = 5;
const ARGUMENT_BYTES_PER_STEP = 16;
/** Steps for each argument of a command on a stream: every few are the id of an entry to search for. */
const STREAM_ARGUMENT_STEPS = 20;
/** Length up to which unpacking a value is covered by WRITE_STEPS. */
const SMALL_PACKED_BYTES = 64;

/** Returns the steps of a call before its handler runs. `bytes`: of all arguments. */
export function callSteps({ count }: Args, bytes: number): number {
  return CALL_STEPS + count * ARGUMENT_STEPS + Math.floor(bytes / ARGUMENT_BYTES_PER_STEP);
}

/** Groups whose commands search a packed value for each of their arguments. */
const SEARCHING: ReadonlySet<string> = new Set(['hash', 'set', 'sorted-set', 'geo']);
const searchesFirstKey = ({ group, keys }: CommandSpec): boolean => SEARCHING.has(group) && keys === ONE_KEY;
/** Groups whose commands may change a string at any of their keys. */
const ON_STRINGS: ReadonlySet<string> = new Set(['generic', 'string']);
/** Returns whether the handler counts the bytes that it digests. COPY's keys may lie in different databases. */
const countsBytes = ({ group, name }: CommandSpec): boolean => group === 'json' || group === 'bf' || name === 'copy';
/** Writes that digest only a part of a string again. */
const IN_PART = /^(?:append|setrange|setbit|bitfield|p?expire(?:at)?|persist|getex)$/;

function keyAt({ args, db }: CommandContext, i: number): Handle {
  return db.find(args.bytes, args.start(i), args.end(i));
}

/** Returns the length of the strings and packed values that a command with several keys may change. */
function packedBytesOf(context: CommandContext, spec: CommandSpec): number {
  const { keyspace } = context;
  let bytes = 0;
  let isFirst = true;
  pushKeyPositions(spec, context.args, (i) => {
    const key = keyAt(context, i);
    // A command for another type may overwrite a string at its first key, but leaves those at its other keys.
    const mayChange = key !== 0 && (isFirst || ON_STRINGS.has(spec.group) || keyspace.type(key) !== ValueType.string);
    if (mayChange) bytes += keyspace.packedLength(key) ?? 0;
    isFirst = false;
  });
  return bytes;
}

/** Counts the elements of the first key's value, which was packed, if the command has put them into a table. */
function countUnpacking(context: CommandContext): void {
  const { keyspace } = context;
  const key = keyAt(context, 1);
  if (key !== 0 && keyspace.packedLength(key) === undefined)
    context.visit(keyspace.values(keyspace.type(key)).count(key) * 2 * Steps.change);
}

/** Commands that pad a string with zeros up to an offset, so that a short call may write 512 MiB. */
const PADDING: ReadonlySet<string> = new Set(['setbit', 'setrange', 'bitfield']);
const PADDED_BYTES_PER_STEP = 4;

export const padsString = ({ name }: CommandSpec): boolean => PADDING.has(name);

/** Runs a command that pads its first key, and adds the steps for that to the context. */
export function runPadding(context: CommandContext, handler: Handler): void {
  const before = lengthAt(context, 1);
  handler(context);
  if (!context.old.paddingIsFree)
    context.steps += Math.floor(Math.max(0, lengthAt(context, 1) - before) / PADDED_BYTES_PER_STEP);
}

/** Returns the length of the string at the key of argument `i`; 0 for other types. */
export function lengthAt(context: CommandContext, i: number): number {
  const { keyspace } = context;
  const key = keyAt(context, i);
  if (key === 0 || keyspace.type(key) !== ValueType.string) return 0;
  const [bytes] = keyspace.values(ValueType.string).elements(key);
  return bytes!.end - bytes!.start;
}

/** Returns a handler that also counts the work which follows from the forms of the command's values. */
export function priced(spec: CommandSpec, handler: Handler, mayWrite: boolean): Handler {
  const searches = searchesFirstKey(spec);
  const hasOneKey = spec.keys === ONE_KEY;
  const isOnList = spec.group === 'list';
  const isOnStream = spec.group === 'stream';
  if (!mayWrite && !searches && !isOnList && !isOnStream) return handler;
  // A string or a packed value leaves the digest whole, and enters it again.
  const bytesMax = !mayWrite || countsBytes(spec) ? 0 : IN_PART.test(spec.name) ? DIGEST_CHUNK_BYTES : Infinity;
  return (context) => {
    const { dirty, keyspace } = context;
    const sought = searches ? context.args.count - 2 : 0;
    // Prices see the keys as they are before the handler runs, expired ones too.
    const key = hasOneKey && (sought > 0 || bytesMax > 0) ? keyAt(context, 1) : 0;
    if (sought > 0) context.visit(sought * searchSteps(context, key));
    let bytes = 0;
    if (key !== 0) bytes = Math.min(bytesMax, keyspace.packedLength(key) ?? 0);
    else if (!hasOneKey && bytesMax > 0) bytes = Math.min(bytesMax, packedBytesOf(context, spec));
    if (isOnList) listsOf(keyspace).takeSteps();
    if (isOnStream) streamsOf(keyspace).deletedBytes = 0;

    handler(context);

    if (mayWrite && context.dirty !== dirty) {
      context.visit(WRITE_STEPS + bytes * Steps.digestedByte);
      if (searches && bytes > SMALL_PACKED_BYTES) countUnpacking(context);
    }
    if (isOnList) context.visit(listsOf(keyspace).takeSteps());
    if (isOnStream) {
      const { deletedBytes } = streamsOf(keyspace);
      context.visit((context.args.count - 2) * STREAM_ARGUMENT_STEPS + 2 * deletedBytes * Steps.digestedByte);
    }
  };
}
