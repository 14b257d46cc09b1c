// Journal of a keyspace, by which the writes of a script or a transaction are undone. Levels nest: the writes of an
// inner level can be undone alone, and join the outer level when they are committed.
//
// The undo is physical, so no command has code for it. The blocks of keys, values and tables go back to their bytes
// (store/memory/block-journal.ts), and the few numbers outside them to their saved values. A removed value that is
// rooted stays untouched until the commit.
//
// What must hold:
// - After an undo each key has the handle, the positions, the version and the memory that it had before. So nothing
//   that a later command sees depends on the undone writes, or on a node's listeners, pins and tier.
// - Listeners hear of each write at once, and nothing of an undo. They use `onUndo` and `onCommit`.
// - Work on memory that belongs to no key, such as lazy freeing and the tier's copies, runs in `Memory.unjournaled`. So
//   does the cooling of an untouched key, which then stays cold after an undo.
// - A value that an open level has written is not pinned, unless an undo releases that pin unread.
// - The journal's size differs from node to node, and decides nothing. Only `priceBytes` may.
import { assert } from '../../base/assert.ts';
import type { Memory } from '../memory/allocator.ts';
import { BlockJournal } from '../memory/block-journal.ts';
import { copyWords } from '../memory/bytes.ts';
import { CopyPrice } from '../memory/copy-price.ts';
import { DICTIONARY_WORDS } from '../memory/dictionary.ts';
import { HANDLE_ARRAY_WORDS } from '../memory/handle-array.ts';
import type { Pins } from './pins.ts';
import { TableTotals, type TotalsContext } from './table-totals.ts';
import type { Handle } from './types.ts';
import type { Versions } from './versions.ts';

/** Prices: of a key's record without its name, and of an element's share in the pages, nodes and orders of its value. */
const RECORD_PRICE_BYTES = 256;
const ELEMENT_SHARE_BYTES = 128;

/** Part of the keyspace's context that is used here. */
interface JournalContext extends TotalsContext {
  readonly memory: Memory;
  readonly pins: Pins;
  readonly versions: Versions;
  discardRecord(h: Handle): void;
}

/** State of a key table outside its blocks. */
export interface TableState {
  readonly keys: Uint32Array;
  readonly volatile: Uint32Array;
  readonly totals: TableTotals;
}

export interface ExpiryCounts {
  expiredKeys: number;
  expiredFields: number;
}

interface SavedTable extends TableState {
  table: TableState;
}

function copyTable(from: TableState, to: TableState): void {
  copyWords(from.keys, 0, to.keys, 0, DICTIONARY_WORDS);
  copyWords(from.volatile, 0, to.volatile, 0, HANDLE_ARRAY_WORDS);
  to.totals.copyFrom(from.totals);
}

class Level implements ExpiryCounts {
  readonly blocks: BlockJournal;
  /** Tables as they were before their first change: the first `tableCount`. The others wait to be used again. */
  readonly tables: SavedTable[] = [];
  tableCount = 0;
  /** Records of removed keys and of cut blocks, which the commit frees. */
  readonly removed: Handle[] = [];
  /** Numbers at the level's beginning. */
  notedVersions = 0;
  expiredKeys = 0;
  expiredFields = 0;
  readonly #internals: JournalContext;

  constructor(internals: JournalContext, price: CopyPrice) {
    this.#internals = internals;
    this.blocks = new BlockJournal(internals.memory, price);
  }

  /** Saves `state` as that of the table, unless the level has an earlier one. */
  save(table: TableState, state: TableState): void {
    for (let i = 0; i < this.tableCount; i++) if (this.tables[i]!.table === table) return;
    const saved = (this.tables[this.tableCount++] ??= {
      table,
      keys: new Uint32Array(DICTIONARY_WORDS),
      volatile: new Uint32Array(HANDLE_ARRAY_WORDS),
      totals: new TableTotals(this.#internals),
    });
    saved.table = table;
    copyTable(state, saved);
    this.blocks.isKeeping = true;
  }

  clear(): void {
    this.tableCount = 0;
    if (this.removed.length > 0) this.removed.length = 0;
  }
}

export class Journal {
  /** Number of open levels. */
  depth = 0;
  /** Rises whenever a level begins or ends, and at `makeFinal`. A listener needs only one action for each value. */
  epoch = 0;
  readonly #internals: JournalContext;
  readonly #counts: ExpiryCounts;
  /** Open levels, the outermost first, and then those that wait to be used again. */
  readonly #levels: Level[] = [];
  readonly #price = new CopyPrice();

  constructor(internals: JournalContext, counts: ExpiryCounts) {
    this.#internals = internals;
    this.#counts = counts;
  }

  get isOpen(): boolean {
    return this.depth > 0;
  }

  /** Price of the copies since the outermost level began (store/memory/copy-price.ts). New and removed keys are free. */
  get priceBytes(): number {
    return this.#price.bytes;
  }

  get #innermost(): Level {
    assert(this.depth > 0, 'the journal has an open level');
    return this.#levels[this.depth - 1]!;
  }

  /** Opens a level, between two commands. `commit` or `undo` must follow. */
  begin(): void {
    const level = (this.#levels[this.depth] ??= new Level(this.#internals, this.#price));
    if (this.depth++ === 0) this.#price.clear();
    this.#start(level);
    this.#resume();
  }

  /** Ends the innermost level. Its writes join the level around it, or become final. */
  commit(): void {
    const level = this.#leave();
    if (this.depth === 0) this.#settle(level);
    else this.#join(level, this.#innermost);
    this.#resume();
  }

  /** Ends the innermost level, and takes back those of its writes that are not final. */
  undo(): void {
    const level = this.#leave();
    for (let i = 0; i < level.tableCount; i++) copyTable(level.tables[i]!, level.tables[i]!.table);
    this.#internals.versions.undoTo(level.notedVersions);
    this.#counts.expiredKeys = level.expiredKeys;
    this.#counts.expiredFields = level.expiredFields;
    level.blocks.undo();
    level.clear();
    this.#resume();
  }

  /** Makes the writes of all open levels final. The levels stay open for the writes that follow. */
  makeFinal(): void {
    if (this.depth === 0) return;
    const open = this.#levels.slice(0, this.depth);
    while (this.depth > 0) this.commit();
    for (const level of open) this.#start(level);
    this.depth = open.length;
    this.#resume();
  }

  /** Runs a change that can't be undone, and so makes the earlier writes final too. */
  runFinal(change: () => void): void {
    this.makeFinal();
    this.#internals.memory.unjournaled(change);
    // Listeners may have put off their part of the change.
    this.makeFinal();
  }

  /** Runs the action, which changes no key, after the innermost level's writes are undone. The newest runs first. */
  onUndo(action: () => void): void {
    this.#innermost.blocks.onUndo(action);
  }

  /** Runs the action, which changes no key, once the writes so far are final. An undo drops it. */
  onCommit(action: () => void): void {
    this.#innermost.blocks.onCommit(action);
  }

  #start(level: Level): void {
    level.notedVersions = this.#internals.versions.noted;
    level.expiredKeys = this.#counts.expiredKeys;
    level.expiredFields = this.#counts.expiredFields;
  }

  #leave(): Level {
    const level = this.#innermost;
    const { memory } = this.#internals;
    this.depth--;
    this.#price.end();
    memory.journal = memory.keeper = undefined;
    return level;
  }

  #resume(): void {
    const { memory, versions } = this.#internals;
    memory.journal = this.depth === 0 ? undefined : this.#innermost.blocks;
    this.epoch++;
    versions.isNoting = this.depth > 0;
  }

  #settle(level: Level): void {
    const { removed } = level;
    this.#internals.versions.noted = 0;
    for (let i = 0; i < removed.length; i++) this.#internals.discardRecord(removed[i]!);
    level.blocks.commit();
    level.clear();
  }

  #join(level: Level, outer: Level): void {
    for (let i = 0; i < level.tableCount; i++) outer.save(level.tables[i]!.table, level.tables[i]!);
    level.blocks.joinInto(outer.blocks);
    this.#resume();
    for (const h of level.removed) this.#internals.discardRecord(h);
    level.clear();
  }

  // Calls of the keyspace, while the memory has a journal.

  /** Must be called before a table, or any of its keys, changes. */
  willChange(table: TableState): void {
    this.#innermost.save(table, table);
  }

  /** Charges a change of a key that copies or moves up to `bytes` of a string or a packed value. */
  charge(db: number, h: Handle, bytes: number): void {
    const { records } = this.#internals;
    this.beginCharge(db, h);
    if (records.kind(h) === undefined) this.#price.add(Math.min(bytes, records.length(h)));
    this.#price.end();
  }

  /** Charges a key for the elements that its type reports, until `CopyPrice.end`. */
  beginCharge(db: number, h: Handle): void {
    const { records } = this.#internals;
    const price = this.#price;
    if (!price.begin(records.hash(h) >>> 0, db)) return;
    const recordBytes = RECORD_PRICE_BYTES + records.keyLength(h);
    const kind = records.kind(h);
    if (kind === undefined) return price.open(recordBytes, records.length(h), 0);
    const words = records.rootWords(h);
    const root = records.rootAt(h);
    const count = records.rootCount(h);
    const smallBytes = kind.smallBytes?.(words, root) ?? count * ELEMENT_SHARE_BYTES;
    price.open(recordBytes, smallBytes, kind.blockCount?.(words, root) ?? count);
  }

  /** Returns whether no open level has changed the key, or its place in the orders. */
  isUntouched(h: Handle): boolean {
    for (let i = 0; i < this.depth; i++) if (this.#levels[i]!.blocks.hasRowOf(h)) return false;
    return true;
  }

  /** Frees a record that is in no table, and its value, as far as an undo allows. */
  discard(h: Handle): void {
    const { pins, records } = this.#internals;
    const { blocks, removed } = this.#innermost;
    // Going through a rooted value takes time and copies. That is in proportion only if the level has built as much.
    const isCheap = records.kind(h) === undefined || (blocks.isBorn(h) && records.memoryUsage(h) <= blocks.bornBytes);
    if (isCheap && !pins.has(h)) records.free(h);
    else removed.push(h);
  }
}
