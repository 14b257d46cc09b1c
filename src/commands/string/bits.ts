// Strings as arrays of bits: SETBIT, GETBIT, BITCOUNT, BITPOS, BITOP.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { countOnes, findOther } from '../../store/memory/bits.ts';
import { integerClamped, isInteger64 } from '../arguments.ts';
import { Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { storeEvents, eventThenDel } from '../effects/events.ts';
import { asSent, wholeKeys } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import type { Gauge } from '../growth/gauge.ts';
import { allocated } from '../growth/sizes.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { lengthAt, lengthening } from './growth.ts';
import { areReversed, isString, stringsOf } from './values.ts';

export const offsetError = 'ERR bit offset is not an integer or out of range';
const bitError = 'ERR bit is not an integer or out of range';
const bitArgumentError = 'ERR The bit argument must be 1 or 0.';
const bitopNotError = 'ERR BITOP NOT must be called with a single source key.';

const NO_BYTES = new Uint8Array(0);
const scratch = new Uint8Array(1);

/** Returns a bit offset, or NaN. */
function offsetAt(context: CommandContext, i: number): number {
  const offset = integerClamped(context.args, i);
  return offset >= 0 && offset / 8 < context.settings['proto-max-bulk-len'] ? offset : NaN;
}

/** Returns 0 beyond the end. */
function byteAt(context: CommandContext, key: Handle, at: number): number {
  if (key === 0) return 0;
  const { bytes, start, end } = stringsOf(context.keyspace).span(key);
  return start + at < end ? bytes[start + at]! : 0;
}

/** Makes the string at argument 1 at least `length` bytes long, with zeros. Creates a missing key. */
export function lengthened(context: CommandContext, key: Handle, length: number): Handle {
  const { args, db, keyspace } = context;
  const h = key !== 0 ? key : db.setStringRaw(args.bytes, args.start(1), args.end(1), args.bytes, 0, 0, -1);
  if (stringsOf(keyspace).length(h) >= length) return h;
  scratch[0] = 0;
  return db.setRange(h, length - 1, scratch, 0, 1);
}

function handleSetbit(context: CommandContext): void {
  const { args, db, keyspace, reply } = context;
  const offset = offsetAt(context, 2);
  if (Number.isNaN(offset)) return reply.error(offsetError);
  const bit = args.integer(3);
  if (bit !== 0 && bit !== 1) return reply.error(bitError);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isString(context, key)) return;
  const at = Math.floor(offset / 8);
  const mask = 0x80 >>> (offset % 8);
  const before = byteAt(context, key, at);
  const old = (before & mask) === 0 ? 0 : 1;
  if (old !== bit || key === 0 || stringsOf(keyspace).length(key) <= at) {
    const h = lengthened(context, key, at + 1);
    scratch[0] = bit === 1 ? before | mask : before & ~mask;
    db.setRange(h, at, scratch, 0, 1);
    context.dirty++;
  }
  reply.integer(old);
}

function handleGetbit(context: CommandContext): void {
  const offset = offsetAt(context, 2);
  if (Number.isNaN(offset)) return context.reply.error(offsetError);
  const key = context.lookupRead(1);
  if (key !== 0 && !isString(context, key)) return;
  context.reply.integer((byteAt(context, key, Math.floor(offset / 8)) >>> (7 - (offset % 8))) & 1);
}

/** Returns the bits in a unit of the range at argument `i`: 8 for BYTE, 1 for BIT, 0 for other arguments. */
function unitAt(args: Args, i: number): number {
  if (args.count <= i + 2 || args.is(i + 2, 'BYTE')) return 8;
  return args.is(i + 2, 'BIT') ? 1 : 0;
}

/** Converts the range at argument `i` to bits [from, to). Returns errors as text. */
function bitRange(context: CommandContext, i: number, length: number): { from: number; to: number } | string {
  const { args } = context;
  const unit = unitAt(args, i);
  const isBitpos = i === 3;
  let start = args.count > i ? integerClamped(args, i) : 0;
  if (Number.isNaN(start)) return Errors.notInteger;
  if (isBitpos && unit === 0) return Errors.syntax;
  let last = args.count > i + 1 ? integerClamped(args, i + 1) : -1;
  if (Number.isNaN(last)) return Errors.notInteger;
  // BITCOUNT ends here before checking the unit, as in Redis 7.0.
  if (!isBitpos && areReversed(context, i, start, last)) return { from: 0, to: 0 };
  if (unit === 0) return Errors.syntax;
  const total = (length * 8) / unit;
  if (start < 0) start = Math.max(0, total + start);
  if (last < 0) last = Math.max(0, total + last);
  last = Math.min(last, total - 1);
  return start > last ? { from: 0, to: 0 } : { from: start * unit, to: (last + 1) * unit };
}

/** Checks the range at argument `i` without its key, as Redis 8.8 does first. */
function rangeError(args: Args, i: number): string | undefined {
  const isBitpos = i === 3;
  if (args.count === i) return undefined;
  if (args.count > i + 3 || (!isBitpos && args.count === i + 1)) return Errors.syntax;
  if (!isInteger64(args, i)) return Errors.notInteger;
  const unitError = unitAt(args, i) === 0 ? Errors.syntax : undefined;
  const endError = args.count > i + 1 && !isInteger64(args, i + 1) ? Errors.notInteger : undefined;
  return isBitpos ? (unitError ?? endError) : (endError ?? unitError);
}

function handleBitcount(context: CommandContext): void {
  const { args, keyspace, reply } = context;
  const error = context.old.bitRangeIsCheckedLast ? undefined : rangeError(args, 2);
  if (error !== undefined) return reply.error(error);
  const key = context.lookupRead(1);
  if (key === 0) return reply.integer(0);
  if (!isString(context, key)) return;
  if (args.count === 3 || args.count > 5) return reply.error(Errors.syntax);
  const range = bitRange(context, 2, stringsOf(keyspace).length(key));
  if (typeof range === 'string') return reply.error(range);
  const { from, to } = range;
  if (from === to) return reply.integer(0);
  const { bytes, start } = stringsOf(keyspace).span(key);
  const first = start + Math.floor(from / 8);
  const last = start + Math.floor((to - 1) / 8);
  context.visit((last - first) * Steps.digestedByte);
  let count = countOnes(bytes, first, last + 1);
  // Subtract the bits of the first and last byte that are outside the range.
  scratch[0] = bytes[first]! & ~(0xff >>> (from % 8));
  count -= countOnes(scratch, 0, 1);
  scratch[0] = to % 8 === 0 ? 0 : bytes[last]! & (0xff >>> (to % 8));
  reply.integer(count - countOnes(scratch, 0, 1));
}

/** Finds the first such bit in [from, to) of the string at bytes[start]; -1: none. */
function findBit(bytes: Uint8Array, start: number, from: number, to: number, bit: number): number {
  const isBit = (i: number): boolean => ((bytes[start + Math.floor(i / 8)]! >>> (7 - (i % 8))) & 1) === bit;
  let i = from;
  for (; i < to && i % 8 !== 0; i++) if (isBit(i)) return i;
  const end = start + Math.floor(to / 8);
  if (start + i / 8 < end) i = (findOther(bytes, start + i / 8, end, bit === 1 ? 0 : 255) - start) * 8;
  for (; i < to; i++) if (isBit(i)) return i;
  return -1;
}

function handleBitpos(context: CommandContext): void {
  const { args, keyspace, reply } = context;
  const bit = integerClamped(args, 2);
  if (Number.isNaN(bit)) return reply.error(Errors.notInteger);
  if (bit !== 0 && bit !== 1) return reply.error(bitArgumentError);
  const error = context.old.bitRangeIsCheckedLast ? undefined : rangeError(args, 3);
  if (error !== undefined) return reply.error(error);
  const key = context.lookupRead(1);
  if (key === 0) return reply.integer(bit === 1 ? -1 : 0);
  if (!isString(context, key)) return;
  if (args.count > 6) return reply.error(Errors.syntax);
  const length = stringsOf(keyspace).length(key);
  const range = bitRange(context, 3, length);
  if (typeof range === 'string') return reply.error(range);
  const { from, to } = range;
  if (from === to) return reply.integer(-1);
  const { bytes, start } = stringsOf(keyspace).span(key);
  const found = findBit(bytes, start, from, to, bit);
  context.visit((((found === -1 ? to : found) - from) / 8) * Steps.copiedByte);
  // Zeros follow the string, unless the caller gave an end.
  reply.integer(found === -1 && bit === 0 && args.count < 5 ? length * 8 : found);
}

/** Operations on the first source and the union of the others, as functions of one byte of each. */
const WITH_UNION = {
  DIFF: (first: number, others: number) => first & ~others,
  DIFF1: (first: number, others: number) => others & ~first,
  ANDOR: (first: number, others: number) => first & others,
} as const;
const OPERATIONS = ['AND', 'OR', 'XOR', 'NOT', 'DIFF', 'DIFF1', 'ANDOR', 'ONE'] as const;
type Operation = (typeof OPERATIONS)[number];

const isWithUnion = (operation: Operation): operation is keyof typeof WITH_UNION => operation in WITH_UNION;

/** Sources of BITOP. Each call returns a view that is valid until the next; a missing key is empty. */
interface Operands {
  readonly count: number;
  /** Length of the longest. Shorter ones count as filled with zeros. */
  readonly length: number;
  readonly at: (i: number) => Uint8Array;
}

/** Combines the operands from `from` on. */
function fold({ count, length, at }: Operands, from: number, operation: 'AND' | 'OR' | 'XOR'): Uint8Array {
  const result = new Uint8Array(length);
  result.set(at(from));
  for (let n = from + 1; n < count; n++) {
    const source = at(n);
    if (operation === 'OR') for (let i = 0; i < source.length; i++) result[i]! |= source[i]!;
    else if (operation === 'XOR') for (let i = 0; i < source.length; i++) result[i]! ^= source[i]!;
    else {
      for (let i = 0; i < source.length; i++) result[i]! &= source[i]!;
      result.fill(0, source.length);
    }
  }
  return result;
}

/** Returns the bits that exactly one operand has. */
function inExactlyOne({ count, length, at }: Operands): Uint8Array {
  const once = new Uint8Array(length);
  const seen = new Uint8Array(length);
  for (let n = 0; n < count; n++) {
    const source = at(n);
    for (let i = 0; i < source.length; i++) {
      once[i] = (once[i]! & ~source[i]!) | (source[i]! & ~seen[i]!);
      seen[i]! |= source[i]!;
    }
  }
  return once;
}

/** Returns a buffer of its own, since the target may be a source. A typed array is outside the JavaScript heap. */
function combine(operands: Operands, operation: Operation): Uint8Array {
  if (operation === 'ONE') return inExactlyOne(operands);
  if (isWithUnion(operation)) {
    const result = fold(operands, 1, 'OR');
    const first = operands.at(0);
    const ofBytes = WITH_UNION[operation];
    for (let i = 0; i < result.length; i++) result[i] = ofBytes(i < first.length ? first[i]! : 0, result[i]!);
    return result;
  }
  if (operation !== 'NOT') return fold(operands, 0, operation);
  const result = fold(operands, 0, 'OR');
  for (let i = 0; i < result.length; i++) result[i] = ~result[i]!;
  return result;
}

function bitopGrowth(gauge: Gauge): number {
  let length = 0;
  for (let i = 3; i < gauge.args.count; i++) length = Math.max(length, lengthAt(gauge, i));
  gauge.borrow(gauge.args.is(1, 'ONE') ? 2 * length : length);
  return gauge.surely(allocated(length));
}

function handleBitop(context: CommandContext): void {
  const { args, db, keyspace, reply } = context;
  const operation = OPERATIONS.find((name) => args.is(1, name));
  if (operation === undefined || (context.old.bitopLacksDiffAndOne && (operation === 'ONE' || isWithUnion(operation))))
    return reply.error(Errors.syntax);
  if (operation === 'NOT' && args.count !== 4) return reply.error(bitopNotError);
  if (isWithUnion(operation) && args.count < 5)
    return reply.error(`ERR BITOP ${operation} must be called with at least two source keys.`);
  const sources: Handle[] = [];
  let length = 0;
  for (let i = 3; i < args.count; i++) {
    const key = context.lookupRead(i);
    if (key !== 0 && !isString(context, key)) return;
    sources.push(key);
    if (key !== 0) length = Math.max(length, stringsOf(keyspace).length(key));
  }
  const at = (i: number): Uint8Array => {
    if (sources[i] === 0) return NO_BYTES;
    const { bytes, start, end } = stringsOf(keyspace).span(sources[i]!);
    context.visit((end - start) * Steps.scannedByte);
    return bytes.subarray(start, end);
  };
  context.visit(length * Steps.scannedByte);
  const result = combine({ count: sources.length, length, at }, operation);
  const old = context.lookupWrite(2);
  if (length > 0) db.setStringRaw(args.bytes, args.start(2), args.end(2), result, 0, length, -1);
  else if (old !== 0) db.remove(old);
  if (length > 0 || old !== 0) context.dirty++;
  reply.integer(length);
}

const command = family({ group: 'bitmap', categories: ['bitmap'], keys: ONE_KEY });

export const bitCommands: readonly CommandSpec[] = [
  command('setbit', {
    usage: 'key offset:int value:int',
    arity: 4,
    flags: ['write', 'denyoom'],
    keyFlags: ['RW', 'access', 'update'],
    repliesNumber: true,
    since: '2.2.0',
    summary: 'Sets or clears a bit of a string and returns what it was',
    grows: (gauge) => lengthening(gauge, Math.floor(integerClamped(gauge.args, 2) / 8) + 1),
    propagates: asSent,
    events: eventThenDel('$', 'setbit'),
    handler: handleSetbit,
  }),
  command('getbit', {
    usage: 'key offset:int',
    arity: 3,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '2.2.0',
    summary: 'Returns a bit of a string',
    handler: handleGetbit,
  }),
  command('bitcount', {
    usage: 'key [start:int end:int [BYTE|BIT]]',
    arity: -2,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '2.6.0',
    summary: 'Counts the bits of a string that are set',
    complexity: 'O(N) where N is the length of the part',
    handler: handleBitcount,
  }),
  command('bitpos', {
    usage: 'key bit:int [start:int [end:int [BYTE|BIT]]]',
    arity: -3,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '2.8.7',
    summary: 'Finds the first bit of a string that is set, or clear',
    complexity: 'O(N) where N is the length of the part',
    handler: handleBitpos,
  }),
  command('bitop', {
    usage: '(AND|OR|XOR|NOT|DIFF|DIFF1|ANDOR|ONE) destkey:key key...',
    arity: -4,
    flags: ['write', 'denyoom'],
    keys: { first: 2, last: -1, step: 1 },
    keyFlags: ['OW', 'update', '/', 'RO', 'access'],
    since: '2.6.0',
    summary: 'Combines strings bit by bit and stores the result',
    complexity: 'O(N) where N is the length of the longest',
    grows: bitopGrowth,
    propagates: wholeKeys,
    events: storeEvents('$', 'set'),
    handler: handleBitop,
  }),
];
