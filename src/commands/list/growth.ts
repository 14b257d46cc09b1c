// Bounds on the growth of lists.
import { MiB } from '../../base/limits.ts';
import type { Args } from '../../resp/args.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { BLOCK_BYTES_MAX } from '../../store/memory/allocator.ts';
import { integerClamped } from '../arguments.ts';
import type { Gauge, Scene } from '../growth/gauge.ts';
import { allocated, roundingBytes } from '../growth/sizes.ts';
import { blockBytesMax } from './lists.ts';
import { listsOf } from './values.ts';

/** Memory of a block besides its elements, and of an element besides its text. */
const BLOCK_BYTES = 40;
const ENTRY_BYTES = 10;
/** Size of a list up to which its copy is not worth a search. */
const UNSEARCHED_BYTES_MAX = 32 * MiB;

/** Returns the memory of the blocks of a new list besides its elements, which take `bytes` in listpacks. */
export function blocksBytes(count: number, bytes: number, fill: number): number {
  // Two neighbours together exceed a limit.
  const blocks = Math.min(count, 1 + (2 * bytes) / blockBytesMax(fill) + (fill < 0 ? 0 : count / Math.max(1, fill)));
  return blocks * BLOCK_BYTES + roundingBytes(bytes, blocks);
}

/** Returns the memory of a new list, whose elements have `textBytes` together. */
export function listBytes(count: number, textBytes: number, fill: number): number {
  const bytes = textBytes + count * ENTRY_BYTES;
  return bytes + blocksBytes(count, bytes, fill);
}

/** Bounds a push. The block at the list's end may move to the next size. */
export function pushing(gauge: Gauge): number {
  const blockBytes = blockBytesMax(gauge.settings['list-max-listpack-size']);
  gauge.borrow(blockBytes);
  return roundingBytes(blockBytes);
}

/** Bounds LSET, which lets a block grow up to the largest block of memory, and splits it there. */
export function replacing(gauge: Gauge): number {
  const { args, keyspace } = gauge;
  const [key, index] = [gauge.findOf(ValueType.list, 1), integerClamped(args, 2)];
  const blockBytes = key === 0 || Number.isNaN(index) ? 0 : listsOf(keyspace).blockBytesAt(key, index);
  const nextBytes = blockBytes + args.length(3) + ENTRY_BYTES;
  gauge.borrow(allocated(nextBytes));
  return roundingBytes(nextBytes) + (nextBytes > BLOCK_BYTES_MAX ? allocated(blockBytes) : 0);
}

/** Bounds LINSERT. It may copy a part of the pivot's block, which keeps its size. */
export function inserting(gauge: Gauge): number {
  const { args, keyspace } = gauge;
  const key = gauge.findOf(ValueType.list, 1);
  // The command then searches as far, and pays for it, unless its syntax is wrong.
  if (key === 0 || !(args.is(2, 'BEFORE') || args.is(2, 'AFTER'))) return 0;
  const blockBytes = allocated(listsOf(keyspace).blockBytesWith(key, args.bytes, args.start(3), args.end(3)));
  gauge.borrow(blockBytes);
  return blockBytes + pushing(gauge);
}

/** Bounds the blocks that LREM rewrites, unless they are few. */
export function rewrittenByRemoval({ db, keyspace }: Pick<Scene, 'db' | 'keyspace'>, args: Args): number {
  const wanted = integerClamped(args, 2);
  if (Number.isNaN(wanted) || Math.abs(wanted) === 1) return 0;
  const key = db.findAhead(args.bytes, args.start(1), args.end(1));
  const lists = listsOf(keyspace);
  if (key === 0 || keyspace.type(key) !== ValueType.list || !lists.isLarger(key, UNSEARCHED_BYTES_MAX)) return 0;
  return lists.blockBytesAround(key, wanted, args.bytes, args.start(3), args.end(3));
}

/** Bounds the move of an element from an end of the list at argument 1. The block that it leaves may keep its size. */
function movingElement(gauge: Gauge, fromHead: boolean): number {
  const key = gauge.findOf(ValueType.list, 1);
  const length = key === 0 ? 0 : listsOf(gauge.keyspace).endLength(key, fromHead);
  gauge.borrow(length);
  return allocated(length) + pushing(gauge);
}

export const movingTail = (gauge: Gauge): number => movingElement(gauge, false);
export const movingByEnd = (gauge: Gauge): number => movingElement(gauge, gauge.args.is(3, 'LEFT'));
