// Command LCS: the longest common subsequence of two strings. The table may take up to proto-max-bulk-len, as in Redis,
// and is freed afterwards.
import { copyBytes } from '../../base/bytes.ts';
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

/** Copies the string at argument `i`, empty if the key is missing. */
function stringAt(context: CommandContext, i: number): Uint8Array | undefined {
  const key = context.lookupRead(i);
  if (key === 0) return new Uint8Array(0);
  if (context.keyspace.type(key) !== ValueType.string) return undefined;
  const span = stringsOf(context.keyspace).span(key);
  context.visit((span.end - span.start) * Steps.copiedByte);
  return copyBytes(span.bytes, span.start, span.end);
}

/** Cell i × (b.length + 1) + j is the length of the result for the first i bytes of a and j bytes of b. */
function buildTable(a: Uint8Array, b: Uint8Array): Uint32Array {
  const width = b.length + 1;
  const table = new Uint32Array((a.length + 1) * width);
  for (let i = 1; i <= a.length; i++) {
    const row = i * width;
    const above = row - width;
    const byte = a[i - 1]!;
    for (let j = 1; j <= b.length; j++) {
      if (byte === b[j - 1]) table[row + j] = table[above + j - 1]! + 1;
      else {
        const up = table[above + j]!;
        const left = table[row + j - 1]!;
        table[row + j] = up > left ? up : left;
      }
    }
  }
  return table;
}

/** Run in both strings: a[aStart, aStart + length) and b[bStart, bStart + length). */
interface Match {
  readonly aStart: number;
  readonly bStart: number;
  readonly length: number;
}

/** Walks the table from its end, with Redis's choices. The last run comes first. */
function walk(a: Uint8Array, b: Uint8Array, table: Uint32Array): { bytes: Uint8Array; matches: Match[] } {
  const width = b.length + 1;
  let i = a.length;
  let j = b.length;
  let left = table[i * width + j]!;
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
    if (table[(i - 1) * width + j]! > table[i * width + j - 1]!) i--;
    else j--;
  }
  if (run > 0) matches.push({ aStart: i, bStart: j, length: run });
  return { bytes, matches };
}

function handleLcs(context: CommandContext): void {
  const { reply } = context;
  const a = stringAt(context, 1);
  const b = stringAt(context, 2);
  if (a === undefined || b === undefined) return reply.error(notStrings);
  const options = parseOptions(context);
  if (typeof options === 'string') return reply.error(options);
  const tableBytes = (a.length + 1) * (b.length + 1) * CELL_BYTES;
  if (tableBytes > context.settings['proto-max-bulk-len']) return reply.error(tableTooLarge);
  context.visit((a.length + 1) * (b.length + 1) * Steps.matchedByte);
  const table = buildTable(a, b);
  const length = table[table.length - 1]!;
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
