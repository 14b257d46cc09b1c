// Command LCS: the longest common subsequence of two strings. Redis keeps a table of lengths, and refuses the command if
// that exceeds proto-max-bulk-len. The same limit holds here, but only one row and one bit for each cell are kept.
import { copyBytes } from '../../base/bytes.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { integerClamped } from '../arguments.ts';
import { Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { family } from '../spec.ts';
import { stringsOf } from './values.ts';

const notStrings = 'ERR The specified keys must contain string values';
const lengthOrIndexes = 'ERR If you want both the length and indexes, please just use IDX.';
const tableTooLarge = 'ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len';
/** Size of a cell in Redis's table. */
const CELL_BYTES = 4;

interface LcsOptions {
  length: boolean;
  indexes: boolean;
  matchLengths: boolean;
  matchLengthMin: number;
}

/** Returns errors as text. */
function parseOptions(context: CommandContext): LcsOptions | string {
  const { args } = context;
  const options: LcsOptions = { length: false, indexes: false, matchLengths: false, matchLengthMin: 0 };
  for (let i = 3; i < args.count; i++) {
    if (args.is(i, 'IDX')) options.indexes = true;
    else if (args.is(i, 'LEN')) options.length = true;
    else if (args.is(i, 'WITHMATCHLEN')) options.matchLengths = true;
    else if (args.is(i, 'MINMATCHLEN') && i + 1 < args.count) {
      const shortest = integerClamped(args, ++i);
      if (Number.isNaN(shortest)) return Errors.notInteger;
      options.matchLengthMin = Math.max(0, shortest);
    } else return Errors.syntax;
  }
  return options.length && options.indexes ? lengthOrIndexes : options;
}

interface Operand {
  /** 0 for a missing key, which counts as an empty string. */
  readonly key: Handle;
  readonly length: number;
}

/** Returns undefined if the key at argument `i` has another type. */
function operandAt(context: CommandContext, i: number): Operand | undefined {
  const key = context.lookupRead(i);
  if (key === 0) return { key, length: 0 };
  if (context.keyspace.type(key) !== ValueType.string) return undefined;
  const length = stringsOf(context.keyspace).length(key);
  context.visit(length * Steps.copiedByte);
  return { key, length };
}

/** Returns both strings. The longer one may have hundreds of megabytes, so only the shorter one is copied. */
function stringsFor(context: CommandContext, a: Operand, b: Operand): [Uint8Array, Uint8Array] {
  if (a.length > b.length) return stringsFor(context, b, a).reverse() as [Uint8Array, Uint8Array];
  if (a.length === 0) return [new Uint8Array(0), new Uint8Array(0)];
  const strings = stringsOf(context.keyspace);
  const span = strings.span(a.key);
  const shorter = copyBytes(span.bytes, span.start, span.end);
  const { bytes, start, end } = strings.span(b.key);
  return [shorter, bytes.subarray(start, end)];
}

/** Result for every prefix of `a` and every prefix of `b`. The table has a row for each byte of the longer string. */
class Table {
  /** Length of the result for the whole strings. */
  readonly length: number;
  readonly #isRowOfA: boolean;
  readonly #width: number;
  /** Bit for each cell, set if the result is longer without the last byte of `a` than without that of `b`. */
  readonly #turns: Uint8Array;

  /** Without `keepsTurns`, only `length` is known. */
  constructor(a: Uint8Array, b: Uint8Array, keepsTurns: boolean) {
    const isRowOfA = (this.#isRowOfA = a.length >= b.length);
    const [rows, columns] = isRowOfA ? [a, b] : [b, a];
    const width = (this.#width = columns.length);
    const turns = (this.#turns = new Uint8Array(keepsTurns ? Math.ceil((rows.length * width) / 8) : 0));
    const lengths = new Int32Array(width);
    for (let row = 0, cell = 0; row < rows.length; row++) {
      const byte = rows[row]!;
      for (let column = 0, left = 0, diagonal = 0; column < width; column++, cell++) {
        const up = lengths[column]!;
        if (keepsTurns && (isRowOfA ? up > left : left > up)) turns[cell >>> 3]! |= 1 << (cell & 7);
        lengths[column] = left = byte === columns[column] ? diagonal + 1 : up > left ? up : left;
        diagonal = up;
      }
    }
    this.length = lengths.at(-1) ?? 0;
  }

  /** Returns whether the way back from the first `i` bytes of `a` and `j` bytes of `b` drops a byte of `a`. */
  dropsFromA(i: number, j: number): boolean {
    const cell = this.#isRowOfA ? (i - 1) * this.#width + j - 1 : (j - 1) * this.#width + i - 1;
    return (this.#turns[cell >>> 3]! & (1 << (cell & 7))) !== 0;
  }
}

/** Run in both strings: a[aStart, aStart + length) and b[bStart, bStart + length). */
interface Match {
  readonly aStart: number;
  readonly bStart: number;
  readonly length: number;
}

/** Walks the table from its end, with Redis's choices. The last run comes first. */
function walk(a: Uint8Array, b: Uint8Array, table: Table): { bytes: Uint8Array; matches: Match[] } {
  let i = a.length;
  let j = b.length;
  let left = table.length;
  const bytes = new Uint8Array(left);
  const matches: Match[] = [];
  let run = 0;
  while (i > 0 && j > 0) {
    if (a[i - 1] === b[j - 1]) {
      bytes[--left] = a[i - 1]!;
      i--;
      j--;
      run++;
      continue;
    }
    if (run > 0) matches.push({ aStart: i, bStart: j, length: run });
    run = 0;
    if (table.dropsFromA(i, j)) i--;
    else j--;
  }
  if (run > 0) matches.push({ aStart: i, bStart: j, length: run });
  return { bytes, matches };
}

function handleLcs(context: CommandContext): void {
  const { reply } = context;
  const first = operandAt(context, 1);
  const second = operandAt(context, 2);
  if (first === undefined || second === undefined) return reply.error(notStrings);
  const options = parseOptions(context);
  if (typeof options === 'string') return reply.error(options);
  const cells = (first.length + 1) * (second.length + 1);
  if (cells * CELL_BYTES > context.settings['proto-max-bulk-len']) return reply.error(tableTooLarge);
  context.visit(cells * Steps.matchedByte);
  const [a, b] = stringsFor(context, first, second);
  const table = new Table(a, b, !options.length);
  const { length } = table;
  if (options.length) return reply.integer(length);
  const { bytes, matches } = walk(a, b, table);
  if (!options.indexes) return reply.bulk(bytes, 0, bytes.length);
  const kept = matches.filter((match) => match.length >= options.matchLengthMin);
  reply.map(2);
  reply.bulkText('matches');
  reply.array(kept.length);
  for (const match of kept) {
    reply.array(options.matchLengths ? 3 : 2);
    reply.array(2);
    reply.integer(match.aStart);
    reply.integer(match.aStart + match.length - 1);
    reply.array(2);
    reply.integer(match.bStart);
    reply.integer(match.bStart + match.length - 1);
    if (options.matchLengths) reply.integer(match.length);
  }
  reply.bulkText('len');
  reply.integer(length);
}

const command = family({ group: 'string', categories: ['string'] });

export const lcs = command('lcs', {
  usage: 'key1:key key2:key [LEN] [IDX] [MINMATCHLEN min-match-len:int] [WITHMATCHLEN]',
  arity: -3,
  flags: ['readonly'],
  keys: { first: 1, last: 2, step: 1 },
  keyFlags: ['RO', 'access'],
  since: '7.0.0',
  summary: 'Finds the longest common subsequence of two strings',
  complexity: 'O(N*M) where N and M are the lengths of the strings',
  handler: handleLcs,
});
