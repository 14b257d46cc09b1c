// Prices of a script's calls from machine version 11 on: the part that all commands have, and the parts that follow
// from a value's form. Handlers count the rest (common/visits.ts).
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

/** Returns the length of the strings and packed values that a command may change. */
function packedBytesOf(context: CommandContext, spec: CommandSpec): number {
  const { keyspace } = context;
  if (spec.keys === ONE_KEY) {
    const key = keyAt(context, 1);
    return key === 0 ? 0 : (keyspace.packedLength(key) ?? 0);
  }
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

/** Counts a change. A string or a packed value leaves the digest whole, and enters it again. */
function countingChange(spec: CommandSpec, handler: Handler): Handler {
  const bytesMax = countsBytes(spec) ? 0 : IN_PART.test(spec.name) ? DIGEST_CHUNK_BYTES : Infinity;
  const mayUnpack = searchesFirstKey(spec);
  return (context) => {
    const { dirty } = context;
    const bytes = Math.min(bytesMax, packedBytesOf(context, spec));
    handler(context);
    if (context.dirty === dirty) return;
    context.visit(WRITE_STEPS + bytes * Steps.digestedByte);
    if (mayUnpack && bytes > SMALL_PACKED_BYTES) countUnpacking(context);
  };
}

const countingSearches =
  (handler: Handler): Handler =>
  (context) => {
    const sought = context.args.count - 2;
    if (sought > 0) context.visit(sought * searchSteps(context, keyAt(context, 1)));
    handler(context);
  };

const countingList =
  (handler: Handler): Handler =>
  (context) => {
    const lists = listsOf(context.keyspace);
    lists.takeSteps();
    handler(context);
    context.visit(lists.takeSteps());
  };

const countingStream =
  (handler: Handler): Handler =>
  (context) => {
    const streams = streamsOf(context.keyspace);
    streams.deletedBytes = 0;
    handler(context);
    context.visit((context.args.count - 2) * STREAM_ARGUMENT_STEPS + 2 * streams.deletedBytes * Steps.digestedByte);
  };

/** Returns a handler that also counts the work which follows from the forms of the command's values. */
export function priced(spec: CommandSpec, handler: Handler, mayWrite: boolean): Handler {
  const changing = mayWrite ? countingChange(spec, handler) : handler;
  if (spec.group === 'list') return countingList(changing);
  if (spec.group === 'stream') return countingStream(changing);
  return searchesFirstKey(spec) ? countingSearches(changing) : changing;
}
