// Upper bounds on the memory that data of a given logical size take. They hold on every node, whatever its history.
//
// What must hold: records are refused by these figures, so a changed figure is a changed outcome and needs a machine
// version. test/commands/growth compares them with the allocator.
import { KiB, MiB } from '../../base/limits.ts';
import type { Args } from '../../resp/args.ts';
import { SPARE_BYTES_OF_ENTRY } from '../../store/keyspace/spare-room.ts';
import { INNER_BYTES, LEAF_BYTES } from '../../store/memory/btree-nodes.ts';
import { PAGE_BYTES } from '../../store/memory/segments.ts';

/**
 * Memory that the writes of one entry may take beyond the sum of their bounds: spare room, and the next pieces of the
 * tables that all keys share.
 */
export const ENTRY_SLACK_BYTES = SPARE_BYTES_OF_ENTRY + 1 * MiB;

/** Memory of a key besides its name and its value: record, deadline, root, and places in the tables of keys. */
export const KEY_BYTES = 192;
/** Memory of an element besides its texts, in the dearest form of any type. */
export const ELEMENT_BYTES = 96;
/** Memory of a member besides its text, in a set's table and in a sorted set's tree. */
export const SET_MEMBER_BYTES = 48;
export const ZSET_MEMBER_BYTES = 80;
/** Memory that a tree takes at once for one more entry: a leaf, and a node above it. */
export const SPLIT_BYTES = LEAF_BYTES + INNER_BYTES;

const TABLE_PAGE_BYTES = 256;
const CHUNK_BYTES = 4 * KiB;

/** Returns the most by which the allocator rounds up so many blocks of these bytes together: an eighth, or a page. */
export const roundingBytes = (bytes: number, blocks = 1): number => Math.min(Math.ceil(bytes / 8), blocks * PAGE_BYTES);

/** Returns the memory of so many blocks that hold these bytes together. */
export const allocated = (bytes: number, blocks = 1): number => bytes + roundingBytes(bytes, blocks);

/** Returns the memory of a value's elements, whose texts have `textBytes` together. */
export const elementsBytes = (count: number, textBytes: number, elementBytes = ELEMENT_BYTES): number =>
  count * elementBytes + allocated(textBytes, count);

/** Returns the memory that a table of so many members takes at once for one more: a page, and places for its order. */
export const tableGainBytes = (count: number): number =>
  TABLE_PAGE_BYTES + Math.min(4 * count, CHUNK_BYTES) + Math.ceil(count / 128);

/** Returns the memory of a command's arguments, if each of them becomes an element. */
export const carriedBytes = ({ count, starts, ends }: Args): number =>
  KEY_BYTES + elementsBytes(count - 1, ends[count - 1]! - starts[0]!);
