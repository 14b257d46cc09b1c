// Prices of a script's calls from machine version 11 on: the part that all commands have, and the parts that follow from
// a value's form. Handlers count the rest (common/visits.ts).
import type { Args } from '../../resp/args.ts';
import { DIGEST_CHUNK_BYTES } from '../../store/keyspace/digest.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import { searchSteps, Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { pushKeyPositions } from '../key-positions.ts';
import { listsOf } from '../list/values.ts';
import { type CommandSpec, type Handler, ONE_KEY } from '../spec.ts';

const CALL_STEPS = 25;
/** Steps that a call takes besides, if it changes data. */
const WRITE_STEPS = 50;
const ARGUMENT_STEPS = 5;

/** Returns the steps of a call before its handler runs. `bytes`: of all arguments. */
export function callSteps({ count }: Args, bytes: number): number {
  return CALL_STEPS + count * ARGUMENT_STEPS + Math.floor(bytes * Steps.digestedByte);
}

/** Groups whose commands search a packed value for each of their arguments. */
const SEARCHING: ReadonlySet<string> = new Set(['hash', 'set', 'sorted-set', 'geo']);
/** Groups whose commands count all their work on their own values. */
const METERED: ReadonlySet<string> = new Set(['json', 'bf']);
/** Writes that digest only a part of a string again. */
const IN_PART = /^(?:append|setrange|setbit|bitfield|p?expire(?:at)?|persist|getex|memcached)$/;

function keyAt({ args, db }: CommandContext, i: number): Handle {
  return db.find(args.bytes, args.start(i), args.end(i));
}

function packedBytesAt(context: CommandContext, i: number): number {
  const key = keyAt(context, i);
  return key === 0 ? 0 : (context.keyspace.packedLength(key) ?? 0);
}

function packedBytesOf(context: CommandContext, spec: CommandSpec): number {
  if (spec.keys === ONE_KEY) return packedBytesAt(context, 1);
  let bytes = 0;
  pushKeyPositions(spec, context.args, (i) => void (bytes += packedBytesAt(context, i)));
  return bytes;
}

/** Counts a change. A string or a packed value leaves the digest whole, and enters it again. */
function countingChange(spec: CommandSpec, handler: Handler): Handler {
  const bytesMax = METERED.has(spec.group) ? 0 : IN_PART.test(spec.name) ? DIGEST_CHUNK_BYTES : Infinity;
  return (context) => {
    const { dirty } = context;
    const bytes = Math.min(bytesMax, packedBytesOf(context, spec));
    handler(context);
    if (context.dirty !== dirty) context.visit(WRITE_STEPS + bytes * Steps.digestedByte);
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

/** Returns a handler that also counts the work which follows from the forms of the command's values. */
export function priced(spec: CommandSpec, handler: Handler, mayWrite: boolean): Handler {
  const changing = mayWrite ? countingChange(spec, handler) : handler;
  if (spec.group === 'list') return countingList(changing);
  return SEARCHING.has(spec.group) && spec.keys === ONE_KEY ? countingSearches(changing) : changing;
}
