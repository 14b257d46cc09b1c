// Finds the cold blocks that a command on a stream will read, so that they can be fetched ahead.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import type { Stub } from '../../store/tier/stubs.ts';
import { compareIds, copyId, ID_MAX, ID_MIN, type Id, increment, newId, parseId } from './ids.ts';
import { BLOCKS, GROUP_LAST_ID } from './layout.ts';
import { isSign, parseRead } from './read-options.ts';
import type { Streams } from './streams.ts';
import { boundAt } from './values.ts';

/** Most blocks that are fetched for one stream. A longer range reads the others at once, many with each read. */
const BLOCKS_MAX = 256;

export interface StreamCommand {
  readonly name: string;
  readonly args: Args;
  /** Position of the stream's key. */
  readonly position: number;
}

/** Entries that a command reads: up to `count` from one id towards another. */
interface Range {
  readonly from: Id;
  readonly to: Id;
  readonly count: number;
}

const LAST_ENTRY: Range = { from: ID_MAX, to: ID_MIN, count: 0 };
/** A trim changes the first block, or drops it and reads the first id of the second. */
const FIRST_BLOCKS: Range = { from: ID_MIN, to: ID_MAX, count: 1 };
/** Commands that read or change the entries whose ids they name. */
const NAMING_ENTRIES = new Set(['xdel', 'xdelex', 'xackdel', 'xclaim']);
const XADD_OPTIONS_END = 8;
const cursor = new BTreeCursor();

export function pushColdBlocks(streams: Streams, h: Handle, command: StreamCommand, stubs: Stub[]): void {
  const range = rangeOf(streams, h, command);
  if (range !== undefined) pushRange(streams, h, range, stubs);
  if (isTrimming(command)) pushRange(streams, h, FIRST_BLOCKS, stubs);
  if (NAMING_ENTRIES.has(command.name)) pushNamed(streams, h, command.args, stubs);
}

/** An option that looks like an id, such as a number of milliseconds, costs a needless read at worst. */
function pushNamed(streams: Streams, h: Handle, args: Args, stubs: Stub[]): void {
  const id = newId();
  const entry: Range = { from: id, to: id, count: 0 };
  const named: Stub[] = [];
  for (let i = 2; i < Math.min(args.count, BLOCKS_MAX); i++)
    if (parseId(args.bytes, args.start(i), args.end(i), id, false, true)) pushRange(streams, h, entry, named);
  // Ids often share a block, and each stub in the list adds a waiter to its fetch.
  for (const stub of new Set(named)) stubs.push(stub);
}

function isTrimming({ name, args }: StreamCommand): boolean {
  if (name !== 'xadd') return name === 'xtrim';
  // A field of that name costs a needless read at worst.
  for (let i = 2; i < Math.min(args.count, XADD_OPTIONS_END); i++)
    if (args.is(i, 'MAXLEN') || args.is(i, 'MINID')) return true;
  return false;
}

function pushRange(streams: Streams, h: Handle, range: Range, stubs: Stub[]): void {
  const { form } = streams;
  const [words, tree] = [streams.words(h), streams.root(h) + BLOCKS];
  const isBackwards = compareIds(range.from, 0, range.to, 0) > 0;
  const behind = newId();
  copyId(range.from, 0, behind, 0);
  const size = form.blocks.size(words, tree);
  if (increment(behind)) form.blocks.seek(words, tree, behind, 0, true, cursor);
  else form.blocks.seekRank(words, tree, size - 1, cursor);
  if (!cursor.valid && !isBackwards) form.blocks.seekRank(words, tree, 0, cursor);
  // The average number of entries in a block is near enough.
  const blocks = Math.min(BLOCKS_MAX, 1 + Math.ceil((range.count * size) / Math.max(1, streams.count(h))));
  for (let left = blocks; left > 0 && cursor.valid; left--) {
    const block = cursor.handle;
    const order = compareIds(form.groups.words(block), form.groups.at(block), range.to, 0);
    if (!isBackwards && order > 0) return;
    if (form.stubOf(block) !== 0) stubs.push(form.stubOf(block));
    if (isBackwards && order <= 0) return;
    if (isBackwards) cursor.previous();
    else cursor.next();
  }
}

function rangeOf(streams: Streams, h: Handle, command: StreamCommand): Range | undefined {
  const { name, args } = command;
  if (name === 'xadd') return LAST_ENTRY;
  if (name === 'xread' || name === 'xreadgroup') return rangeOfRead(streams, h, command);
  if (name !== 'xrange' && name !== 'xrevrange') return undefined;
  const [from, to] = [boundAt(args, 2, name === 'xrevrange'), boundAt(args, 3, name === 'xrange')];
  const count = args.count > 5 ? args.integer(5) : BLOCKS_MAX * streams.count(h);
  return typeof from === 'string' || typeof to === 'string' || !(count > 0) ? undefined : { from, to, count };
}

function rangeOfRead(streams: Streams, h: Handle, { name, args, position }: StreamCommand): Range | undefined {
  const options = parseRead(args, name === 'xreadgroup');
  if (typeof options === 'string') return undefined;
  const { groupAt, idsAt, keysAt } = options;
  const at = idsAt + position - keysAt;
  const from = newId();
  if (groupAt !== 0 && isSign(args, at, '>')) {
    const { groups } = streams.form;
    const [start, end] = [args.start(groupAt), args.end(groupAt)];
    const group = groups.findGroup(streams.words(h), streams.root(h), args.bytes, start, end);
    if (group === 0) return undefined;
    copyId(groups.words(group), groups.at(group) + GROUP_LAST_ID, from, 0);
  } else if (groupAt !== 0 || !parseId(args.bytes, args.start(at), args.end(at), from, false, true)) return undefined;
  return { from, to: ID_MAX, count: options.count || streams.count(h) };
}
