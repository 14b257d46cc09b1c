// Command BITFIELD: reads, sets or increments integers of 1 to 64 bits anywhere in a string, exactly (as bigints).
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { CommandContext } from '../context.ts';
import { eventThenDel } from '../effects/events.ts';
import { asSent } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import type { Gauge } from '../growth/gauge.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { lengthened, offsetError } from './bits.ts';
import { lengthening } from './growth.ts';
import { isString, stringsOf } from './values.ts';

const typeError = 'ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.';
const overflowError = 'ERR Invalid OVERFLOW type specified';
const readOnlyError = 'ERR BITFIELD_RO only supports the GET subcommand';
const FIELD_BYTES_MAX = 9;
const INT64_MAX = (1n << 63n) - 1n;

type Overflow = 'WRAP' | 'SAT' | 'FAIL';
const OVERFLOWS: readonly Overflow[] = ['WRAP', 'SAT', 'FAIL'];

interface Operation {
  kind: 'get' | 'set' | 'incrby';
  signed: boolean;
  bits: number;
  /** First bit. */
  offset: number;
  value: bigint;
  overflow: Overflow;
}

function parseType(args: Args, i: number): { signed: boolean; bits: number } | undefined {
  const [, letter, digits] = /^([iu])([1-9]\d?)$/.exec(args.latin1(i)) ?? [];
  const bits = Number(digits);
  const signed = letter === 'i';
  return letter !== undefined && bits <= (signed ? 64 : 63) ? { signed, bits } : undefined;
}

/** Returns the offset at argument `i` in bits; after a # it counts fields. NaN if it is invalid. */
function parseOffset(args: Args, i: number, bits: number, bytesMax: number): number {
  const text = args.latin1(i);
  const isOfFields = text.startsWith('#');
  if (!/^-?\d{1,16}$/.test(isOfFields ? text.slice(1) : text)) return NaN;
  const offset = Number(isOfFields ? text.slice(1) : text) * (isOfFields ? bits : 1);
  return offset >= 0 && offset / 8 < bytesMax ? offset : NaN;
}

/** Reads the operations one by one into one object: a client may send millions. */
class Operations {
  readonly current: Operation = { kind: 'get', signed: false, bits: 0, offset: 0, value: 0n, overflow: 'WRAP' };
  readonly #args: Args;
  readonly #bytesMax: number;
  #at = 2;

  constructor({ args, settings }: Pick<CommandContext, 'args' | 'settings'>) {
    this.#args = args;
    this.#bytesMax = settings['proto-max-bulk-len'];
  }

  /** Returns false at the end, errors as text. */
  next(): boolean | string {
    const args = this.#args;
    const { current } = this;
    while (this.#at < args.count) {
      const i = this.#at;
      const left = args.count - i - 1;
      if (!args.is(i, 'OVERFLOW') || left < 1) return this.#read(i, left);
      const wanted = OVERFLOWS.find((name) => args.is(i + 1, name));
      if (wanted === undefined) return overflowError;
      current.overflow = wanted;
      this.#at += 2;
    }
    return false;
  }

  #read(i: number, left: number): true | string {
    const args = this.#args;
    const { current } = this;
    const kind =
      args.is(i, 'GET') && left >= 2
        ? 'get'
        : args.is(i, 'SET') && left >= 3
          ? 'set'
          : args.is(i, 'INCRBY') && left >= 3
            ? 'incrby'
            : undefined;
    if (kind === undefined) return Errors.syntax;
    const type = parseType(args, i + 1);
    if (type === undefined) return typeError;
    const offset = parseOffset(args, i + 2, type.bits, this.#bytesMax);
    if (Number.isNaN(offset)) return offsetError;
    const value = kind === 'get' ? 0n : args.integer64(i + 3);
    if (value === undefined) return Errors.notInteger;
    current.kind = kind;
    current.signed = type.signed;
    current.bits = type.bits;
    current.offset = offset;
    current.value = value;
    this.#at += kind === 'get' ? 3 : 4;
    return true;
  }
}

/** Counts the operations, and the bytes that writes need (0: none writes). Returns errors as text. */
function survey(
  context: Pick<CommandContext, 'args' | 'settings'>,
  readOnly: boolean,
): { readonly count: number; readonly bytes: number } | string {
  const operations = new Operations(context);
  let count = 0;
  let bytes = 0;
  for (let found = operations.next(); found !== false; found = operations.next()) {
    if (typeof found === 'string') return found;
    const { kind, offset, bits } = operations.current;
    if (kind !== 'get') bytes = Math.max(bytes, Math.floor((offset + bits - 1) / 8) + 1);
    count++;
  }
  return readOnly && bytes > 0 ? readOnlyError : { count, bytes };
}

/** Returns bytes as one big-endian number, zeros beyond the string's end. */
function readBytes(context: CommandContext, key: Handle, at: number, count: number): bigint {
  let value = 0n;
  const { bytes, start, end } =
    key === 0 ? { bytes: context.args.bytes, start: 0, end: 0 } : stringsOf(context.keyspace).span(key);
  for (let i = at; i < at + count; i++) value = (value << 8n) | BigInt(start + i < end ? bytes[start + i]! : 0);
  return value;
}

const bytesOf = ({ offset, bits }: Operation): number =>
  Math.floor((offset + bits - 1) / 8) - Math.floor(offset / 8) + 1;

/** Counts the bits after the field in its last byte. */
const restBits = ({ offset, bits }: Operation): bigint => BigInt((8 - ((offset + bits) % 8)) % 8);

function readField(context: CommandContext, key: Handle, operation: Operation): bigint {
  const { offset, bits, signed } = operation;
  const value = readBytes(context, key, Math.floor(offset / 8), bytesOf(operation)) >> restBits(operation);
  return signed ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value);
}

const buffer = new Uint8Array(FIELD_BYTES_MAX);

function writeField(context: CommandContext, key: Handle, operation: Operation, value: bigint): Handle {
  const at = Math.floor(operation.offset / 8);
  const count = bytesOf(operation);
  const rest = restBits(operation);
  const mask = ((1n << BigInt(operation.bits)) - 1n) << rest;
  let all = (readBytes(context, key, at, count) & ~mask) | (BigInt.asUintN(operation.bits, value) << rest);
  for (let i = count - 1; i >= 0; i--) {
    buffer[i] = Number(all & 0xffn);
    all >>= 8n;
  }
  return context.db.setRange(key, at, buffer, 0, count);
}

/** Applies OVERFLOW. Returns undefined if it is FAIL and the value doesn't fit. */
function fitted(value: bigint, { kind, signed, bits, overflow }: Operation): bigint | undefined {
  const max = (1n << BigInt(signed ? bits - 1 : bits)) - 1n;
  const min = signed ? -max - 1n : 0n;
  if (value >= min && value <= max) return value;
  if (overflow === 'FAIL') return undefined;
  // SET of a value near −2^63 gives the maximum, as in Redis, where max − value overflows.
  if (overflow === 'SAT') return value > max || (kind === 'set' && max - value > INT64_MAX) ? max : min;
  return signed ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value);
}

function handle(context: CommandContext, readOnly: boolean): void {
  const { keyspace, reply } = context;
  const asked = survey(context, readOnly);
  if (typeof asked === 'string') return reply.error(asked);
  let key = context.mode === 'apply' && !readOnly ? context.lookupWrite(1) : context.lookupRead(1);
  if (key !== 0 && !isString(context, key)) return;
  let isLonger = false;
  if (asked.bytes > 0) {
    isLonger = key === 0 || stringsOf(keyspace).length(key) < asked.bytes;
    if (isLonger) key = lengthened(context, key, asked.bytes);
  }
  reply.array(asked.count);
  const operations = new Operations(context);
  while (operations.next() === true) {
    const operation = operations.current;
    const old = readField(context, key, operation);
    if (operation.kind === 'get') {
      reply.bigInteger(old);
      continue;
    }
    const given = operation.signed ? operation.value : BigInt.asUintN(64, operation.value);
    const value = fitted(operation.kind === 'set' ? given : old + operation.value, operation);
    if (value === undefined) {
      reply.null();
      continue;
    }
    if (value !== old || isLonger) {
      key = writeField(context, key, operation, value);
      context.dirty++;
    }
    reply.bigInteger(operation.kind === 'set' ? old : value);
  }
}

function bitfieldGrowth(gauge: Gauge): number {
  const asked = survey(gauge, false);
  if (typeof asked === 'string') return 0;
  // The last field may end a few bytes behind the limit.
  return lengthening(gauge, Math.min(asked.bytes, gauge.settings['proto-max-bulk-len']));
}

const onlyReads = (args: Args): boolean => {
  for (let i = 2; i < args.count; i++) if (args.is(i, 'SET') || args.is(i, 'INCRBY')) return false;
  return true;
};

const command = family({ group: 'bitmap', categories: ['bitmap'], keys: ONE_KEY, complexity: 'O(1) for each field' });

export const bitfieldCommands: readonly CommandSpec[] = [
  command('bitfield', {
    usage:
      'key [GET encoding offset:int|[OVERFLOW (WRAP|SAT|FAIL)] (SET encoding offset:int value:int|INCRBY encoding offset:int increment:int)]...',
    arity: -2,
    flags: ['write', 'denyoom'],
    keyFlags: ['RW', 'access', 'update', 'variable_flags'],
    keyFlagsFrom: (args) => (onlyReads(args) ? ['RO', 'access'] : ['RW', 'access', 'update']),
    since: '3.2.0',
    summary: 'Reads, sets and increments whole numbers of any width in a string',
    grows: bitfieldGrowth,
    propagates: asSent,
    events: eventThenDel('$', 'setbit'),
    handler: (context) => handle(context, false),
  }),
  command('bitfield_ro', {
    usage: 'key [GET encoding offset:int]...',
    arity: -2,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '6.0.0',
    summary: 'Reads whole numbers of any width in a string',
    handler: (context) => handle(context, true),
  }),
];
