// Sends a stream to a server of unknown release although one of its blocks has an ambiguous entry
// (src/store/memory/ambiguous-entries.ts). A stream has no RDB form without listpacks, so the server gets the value
// without its entries, and then adds them by XADD.
//
// The stream may be pinned: no handle but `h` outlasts a yield.
import { KiB } from '../../base/limits.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { type Handle, ValueType } from '../../store/keyspace/types.ts';
import { AMBIGUOUS_BYTES_MIN, hasAmbiguousEntry } from '../../store/memory/ambiguous-entries.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { Listpack } from '../../store/memory/listpack.ts';
import type { Arg } from '../effects/effects.ts';
import { copyOf } from '../parts/part.ts';
import { EntryCursor } from './entries.ts';
import { ADDED, bigintAt, BLOCKS, DELETED_ID, LAST_ID } from './layout.ts';
import { treeAt } from './trees.ts';
import { idText, streamsOf } from './values.ts';

/** Bytes of the blocks that a search opens between two yields. */
const SEARCHED_BYTES = 256 * KiB;

/** Returns whether the value is a stream with an ambiguous entry. Yields between slices of the search. */
export function* searchAmbiguousStream(keyspace: Keyspace, h: Handle): Generator<void, boolean> {
  if (keyspace.type(h) !== ValueType.stream) return false;
  const streams = streamsOf(keyspace);
  const { form } = streams;
  const [words, root] = [streams.words(h), streams.root(h)];
  const [cursor, list] = [new BTreeCursor(), new Listpack()];
  for (let rank = 0; ; yield) {
    form.blocks.seekRank(words, root + BLOCKS, rank, cursor);
    for (let bytes = 0; bytes < SEARCHED_BYTES; cursor.next(), rank++) {
      if (!cursor.valid) return false;
      if (form.bytesOf(cursor.handle) < AMBIGUOUS_BYTES_MIN) continue;
      form.open(cursor.handle, list);
      if (hasAmbiguousEntry(list)) return true;
      bytes += list.totalBytes;
    }
  }
}

export function isAmbiguousStream(keyspace: Keyspace, h: Handle): boolean {
  for (const search = searchAmbiguousStream(keyspace, h); ;) {
    const { done, value } = search.next();
    if (done === true) return value;
  }
}

/** Yields the commands that complete a stream which was sent in the form `without-entries`, block by block. */
export function* entryCommands(keyspace: Keyspace, h: Handle, key: Arg): Generator<ReadonlyArray<readonly Arg[]>> {
  const streams = streamsOf(keyspace);
  const [words, root] = [streams.words(h), streams.root(h)];
  const entries = new EntryCursor(streams.form);
  for (const block of streams.form.blocks.each(treeAt(words, root + BLOCKS))) {
    const commands: Arg[][] = [];
    entries.enterFirst(block());
    do {
      if (entries.isDeleted) continue;
      const command: Arg[] = ['XADD', key, idText(entries.id, 0)];
      for (let left = 2 * entries.fields; left > 0; left--) {
        const { valueBytes: bytes, valueStart: start, valueEnd: end } = entries.nextText();
        command.push(copyOf({ bytes, start, end }));
      }
      commands.push(command);
    } while (entries.nextInBlock());
    yield commands;
  }
  const [lastId, deletedId] = [idText(words, root + LAST_ID), idText(words, root + DELETED_ID)];
  yield [['XSETID', key, lastId, 'ENTRIESADDED', String(bigintAt(words, root + ADDED)), 'MAXDELETEDID', deletedId]];
}
