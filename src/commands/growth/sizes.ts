// Upper bounds on the memory that data of a given logical size take. They hold on every node, whatever its history.
//
// What must hold: a leader's record is refused by these figures, so a changed figure is a changed outcome and needs a
// machine version. test/commands/growth compares them with the allocator.
import type { Args } from '../../resp/args.ts';

/** Memory of a key besides its name and its value: record, deadline, root, and places in the tables of keys. */
export const KEY_BYTES = 192;
/** Memory of an element besides its texts, in the dearest form of any type. */
export const ELEMENT_BYTES = 96;

/** Returns the memory of blocks that hold so many bytes. The allocator rounds a block up by an eighth at most. */
export const allocated = (bytes: number): number => bytes + Math.ceil(bytes / 8);

/** Returns the memory of a value's elements, whose texts have `textBytes` together. */
export const elementsBytes = (count: number, textBytes: number): number => count * ELEMENT_BYTES + allocated(textBytes);

/** Returns the memory of a command's arguments, if each of them becomes an element. */
export const carriedBytes = ({ count, starts, ends }: Args): number =>
  KEY_BYTES + elementsBytes(count - 1, ends[count - 1]! - starts[0]!);
