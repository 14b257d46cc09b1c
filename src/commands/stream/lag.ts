// Number of entries that a group has read, among all ever added, and its lag. Like Redis, gives only exact numbers.
//
// `words` and `root` are the stream's root, `own` and `at` the group's numbers (layout.ts).
import type { Old } from '../../old/old.ts';
import { compareIds, type Id, isZeroId } from './ids.ts';
import {
  ADDED,
  addOne,
  bigintAt,
  DELETED_ID,
  FIRST_ID,
  GROUP_LAST_ID,
  GROUP_READ,
  LAST_ID,
  LENGTH,
  setLess,
} from './layout.ts';

/** Places of a stream's root and of one of its groups. */
export interface GroupNumbers {
  readonly words: Uint32Array;
  readonly root: number;
  readonly own: Uint32Array;
  readonly at: number;
}

const UNKNOWN = 0xffff_ffff;

const isNew = (words: Uint32Array, root: number): boolean => words[root + ADDED] === 0 && words[root + ADDED + 1] === 0;

/** Returns whether XDEL has left no gap behind the first entry. */
const isWhole = (words: Uint32Array, root: number): boolean =>
  isZeroId(words, root + DELETED_ID) || compareIds(words, root + DELETED_ID, words, root + FIRST_ID) < 0;

/** Returns whether entries may be deleted between this id and the last. */
function hasGapBehind(words: Uint32Array, root: number, id: Uint32Array, at: number): boolean {
  return words[root + LENGTH] !== 0 && !isWhole(words, root) && compareIds(id, at, words, root + DELETED_ID) <= 0;
}

/** Returns whether entries that the group has not read may be gone from the start of the stream. */
const isBeforeFirst = ({ words, root, own, at }: GroupNumbers): boolean =>
  compareIds(own, at + GROUP_LAST_ID, words, root + FIRST_ID) < 0;

/** Sets target[to], 64 bits, to the number of entries ever added up to this id; −1: unknown. */
export function setDistance(
  words: Uint32Array,
  root: number,
  id: Uint32Array,
  at: number,
  target: Uint32Array,
  to: number,
): void {
  const length = words[root + LENGTH]!;
  const last = compareIds(id, at, words, root + LAST_ID);
  if (isNew(words, root) || last === 0 || (length === 0 && last < 0))
    return setLess(target, to, words, root + ADDED, 0);
  const first = compareIds(id, at, words, root + FIRST_ID);
  if (last < 0 && isWhole(words, root) && first <= 0)
    return setLess(target, to, words, root + ADDED, first < 0 ? length : length - 1);
  target.fill(UNKNOWN, to, to + 2);
}

/** Counts the entry with this id as read, before it becomes the group's last. */
export function countRead(group: GroupNumbers, id: Id, old: Old): void {
  const { words, root, own, at } = group;
  const isNext = old.entriesReadMissesRemoved
    ? !hasGapBehind(words, root, id, 0)
    : !isBeforeFirst(group) && !hasGapBehind(words, root, own, at + GROUP_LAST_ID);
  if (isNext && own[at + GROUP_READ] !== UNKNOWN) addOne(own, at + GROUP_READ);
  else if (!isNew(words, root)) setDistance(words, root, id, 0, own, at + GROUP_READ);
}

const distance = new Uint32Array(2);

/** Returns the number of entries that the group has not read; undefined: unknown. */
export function lagOf(group: GroupNumbers, old: Old): bigint | undefined {
  const { words, root, own, at } = group;
  const length = words[root + LENGTH]!;
  if (isNew(words, root)) return 0n;
  const isAllUnread = length === 0 || (isBeforeFirst(group) && isWhole(words, root));
  if (isAllUnread && !old.lagCountsTrimmed) return BigInt(length);
  let read = bigintAt(own, at + GROUP_READ);
  if (read === -1n || hasGapBehind(words, root, own, at + GROUP_LAST_ID)) {
    setDistance(words, root, own, at + GROUP_LAST_ID, distance, 0);
    read = bigintAt(distance, 0);
  }
  return read === -1n ? undefined : BigInt.asIntN(64, bigintAt(words, root + ADDED) - read);
}
