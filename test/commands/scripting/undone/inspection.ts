// Looks into a keyspace without trusting its digest, which an undo restores even if it leaves wrong bytes behind.
import { assert } from '../../../../src/base/assert.ts';
import { FIRST, LAST, ListBlocks } from '../../../../src/commands/list/blocks.ts';
import { StreamForm } from '../../../../src/commands/stream/form.ts';
import * as layout from '../../../../src/commands/stream/layout.ts';
import { isItem, trailerOf } from '../../../../src/commands/string/items.ts';
import { ZsetTree } from '../../../../src/commands/zset/tree.ts';
import type { Database } from '../../../../src/store/keyspace/database.ts';
import { FieldDeadlines } from '../../../../src/store/keyspace/field-deadlines.ts';
import { placeOf } from '../../../../src/store/keyspace/field-record.ts';
import type { KeyspaceContext } from '../../../../src/store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../../../src/store/keyspace/keyspace.ts';
import { type Handle, ValueType } from '../../../../src/store/keyspace/types.ts';
import { ROOT_COUNT, ROOT_HEADER_WORDS } from '../../../../src/store/keyspace/value-kinds.ts';
import { Memory } from '../../../../src/store/memory/allocator.ts';
import { BTreeCursor } from '../../../../src/store/memory/btree-cursor.ts';
import { BTree } from '../../../../src/store/memory/btree.ts';
import { DICTIONARY_WORDS, RECORD_KEY } from '../../../../src/store/memory/dictionary.ts';
import { LinearHashTable, MEMBER_TABLE_WORDS } from '../../../../src/store/memory/linear-hash-table.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../../../../src/store/memory/segments.ts';
import { RdbOutput } from '../../../../src/store/rdb/output.ts';

/** Memory that fills new and freed blocks with garbage, so that a block which is used too long shows. */
export class SpoiltMemory extends Memory {
  override allocate(bytes: number): Handle {
    const block = super.allocate(bytes);
    this.#spoil(block, 0, this.usableBytes(block));
    return block;
  }

  override free(block: Handle): void {
    const { blockBytes } = this;
    super.free(block);
    // The first word links the free blocks. A block that is only held has not left `blockBytes`.
    if (this.segments.exists(block >>> SEGMENT_SHIFT)) this.#spoil(block, 4, blockBytes - this.blockBytes);
  }

  #spoil(block: Handle, from: number, to: number): void {
    const at = (block & UNIT_MASK) << 3;
    this.bytes[block >>> SEGMENT_SHIFT]!.fill(0xdd, at + from, at + to);
  }
}

const internalsOf = (keyspace: Keyspace): KeyspaceContext => keyspace.database(0)['internals'];
const wordsOf = (memory: Memory, block: Handle): Uint32Array => memory.words[block >>> SEGMENT_SHIFT]!;
const wordAt = (block: Handle): number => (block & UNIT_MASK) << 1;

/** Checks a B+tree, and returns its records in their order. */
function checkTree(memory: Memory, words: Uint32Array, at: number): Handle[] {
  const [tree, cursor] = [new BTree(memory, { compare: () => 0 }), new BTreeCursor()];
  tree.load(words, at);
  tree.check();
  const records: Handle[] = [];
  for (tree.seek(cursor, 0); cursor.valid; cursor.next()) records.push(cursor.handle);
  return records;
}

/** Checks the keys of a database or the fields of a hash, and returns their records. */
function checkDictionary({ dictionary, memory }: KeyspaceContext, words: Uint32Array, at: number): Handle[] {
  new LinearHashTable(memory, RECORD_KEY).check(words, at);
  const records = Array.from({ length: dictionary.size(words, at) }, (_, i) => dictionary.at(words, at, i));
  assert(
    records.every((record, i) => dictionary.position(record) === i),
    'a record knows its position',
  );
  const inTable = new Set<Handle>();
  new LinearHashTable(memory, RECORD_KEY).scan(words, at, 0, Infinity, (record) => void inTable.add(record));
  assertSame(inTable, records);
  return records;
}

function assertSame(inTable: ReadonlySet<Handle>, inOrder: readonly Handle[]): void {
  const isSame = inTable.size === inOrder.length && inOrder.every((record) => inTable.has(record));
  assert(isSame, 'a table and its order have the same records');
}

function checkFields(internals: KeyspaceContext, words: Uint32Array, root: number): void {
  const { memory } = internals;
  const [heap, at] = [new FieldDeadlines(memory), root + ROOT_HEADER_WORDS + DICTIONARY_WORDS];
  const dated = checkDictionary(internals, words, root + ROOT_HEADER_WORDS).filter((field) => heap.deadline(field) > 0);
  assert(dated.length === heap.size(words, at), 'the heap has the fields with deadlines');
  for (const field of dated) {
    const place = placeOf(wordsOf(memory, field), wordAt(field));
    assert(place < dated.length && heap.at(words, at, place) === field, 'a field knows its place in the heap');
    const above = heap.at(words, at, Math.max(0, place - 1) >>> 1);
    assert(heap.deadline(above) <= heap.deadline(field), 'the heap is in order');
  }
}

function checkSortedSet(memory: Memory, kind: ZsetTree, words: Uint32Array, root: number): void {
  new LinearHashTable(memory, RECORD_KEY).check(words, root + ROOT_HEADER_WORDS);
  const members = checkTree(memory, words, root + ROOT_HEADER_WORDS + MEMBER_TABLE_WORDS);
  assert(members.length === words[root + ROOT_COUNT], 'a root counts its members');
  const inTable = new Set<Handle>();
  kind.scan(words, root, 0, Infinity, (member) => void inTable.add(member));
  assertSame(inTable, members);
}

function checkList(kind: ListBlocks, words: Uint32Array, root: number): void {
  let [before, block] = [0, words[root + FIRST]!];
  for (let left = kind.blockCount(words, root); left > 0; left--) {
    assert(block !== 0 && kind.before(block) === before, 'a block knows the one before it');
    [before, block] = [block, kind.behind(block)];
  }
  assert(block === 0 && before === words[root + LAST], 'a list ends at its last block');
}

function checkStream(memory: Memory, words: Uint32Array, root: number): void {
  const treeIn = (record: Handle, word: number): Handle[] =>
    checkTree(memory, wordsOf(memory, record), wordAt(record) + word);
  for (const word of [layout.BLOCKS, layout.PRODUCERS, layout.PRODUCERS_BY_AGE, layout.RECEIPTS])
    checkTree(memory, words, root + word);
  for (const group of checkTree(memory, words, root + layout.GROUPS)) {
    const owned = treeIn(group, layout.GROUP_CONSUMERS).flatMap((each) => treeIn(each, layout.CONSUMER_PENDING));
    assertSame(new Set(treeIn(group, layout.GROUP_BY_TIME)), owned);
    assertSame(new Set(treeIn(group, layout.GROUP_PENDING)), [...owned, ...treeIn(group, layout.GROUP_RELEASED)]);
  }
}

/** Asserts the invariants of a value's trees, tables and chains, and that its elements have its digest. */
export function checkValue(keyspace: Keyspace, key: Handle): void {
  const internals = internalsOf(keyspace);
  const { fields, memory, records } = internals;
  const kind = records.kind(key);
  if (kind === undefined || records.isCold(key)) return;
  const [words, root] = [records.rootWords(key), records.rootAt(key)];
  if (kind === fields) checkFields(internals, words, root);
  else if (kind instanceof ZsetTree) checkSortedSet(memory, kind, words, root);
  else if (kind instanceof ListBlocks) checkList(kind, words, root);
  else if (kind instanceof StreamForm) checkStream(memory, words, root);
  else assert(keyspace.type(key) === ValueType.bloom, () => `the type ${keyspace.typeName(key)} has a check here`);
  const digesting = keyspace.hasOwnDigest(key);
  let step = digesting.next();
  while (step.done !== true) step = digesting.next();
  assert(step.value, () => `the elements of ${keyspace.keyText(key)} have the digest that its root has`);
}

/** Asserts that a database's table, its orders and its accounting agree. Returns its keys. */
export function checkDatabase(keyspace: Keyspace, db: Database): Handle[] {
  const internals = internalsOf(keyspace);
  const { records } = internals;
  const keys = checkDictionary(internals, db['keys'], 0);
  const dated = keys.filter((key) => records.isVolatile(key));
  const isListed = (key: Handle): boolean => db.volatileAt(records.volatilePosition(key)) === key;
  assert(dated.length === db.volatileSize && dated.every(isListed), 'the keys with deadlines are in their order');
  const bytes = keys.reduce((sum, key) => sum + keyspace.memoryUsage(key), 0);
  assert(bytes === db.keyBytes, () => `the keys take ${bytes} bytes, and their database counts ${db.keyBytes}`);
  return keys;
}

/** Returns a key's form, deadline, flags and version, and its value with its blocks and orders. */
export function contentsOf(keyspace: Keyspace, key: Handle): Buffer {
  const values = keyspace.values(keyspace.type(key));
  const output = RdbOutput.forPayload();
  const trailer = isItem(keyspace, key) ? trailerOf(keyspace, key, true) : undefined;
  const facts = [keyspace.typeName(key), keyspace.encoding(key), keyspace.expiryMs(key), trailer];
  facts.push(keyspace.keyVersion(key));
  const chunks: Uint8Array[] = [Buffer.from(JSON.stringify(facts))];
  let at = 0;
  do {
    at = values.write(key, at, output);
    if (at === 0) output.endChunk();
    chunks.push(Buffer.concat(output.ready.splice(0)));
  } while (at !== 0);
  return Buffer.concat(chunks);
}

/** Throws with the first place in which two texts or buffers differ. */
export function assertEqual(what: string, found: string | Buffer, expected: string | Buffer): void {
  if (typeof found === 'string' ? found === expected : found.equals(expected as Buffer)) return;
  const [a, b] = [found.toString('latin1'), expected.toString('latin1')];
  let at = 0;
  while (a[at] === b[at]) at++;
  const around = (text: string): string => JSON.stringify(text.slice(Math.max(0, at - 80), at + 80));
  throw new Error(`${what}, at byte ${at}:\n  found    ${around(a)}\n  expected ${around(b)}`);
}

/** Returns the figures that a database keeps about its keys, for INFO and for the memory ceiling. */
const figuresOf = ({ size, volatileSize, sizes, largeValues }: Database): string =>
  JSON.stringify({
    size,
    volatileSize,
    datedHashes: sizes.datedHashes,
    bins: Object.values(ValueType).map((type) => (type <= ValueType.hash ? sizes.binsOf(type) : [])),
    largestBytes: largeValues.largestBytes,
  });

/** Asserts that two keyspaces have the same keys, in any order. Compares the values of the keys that `isWanted`. */
export function assertSameKeys(found: Keyspace, expected: Keyspace, isWanted: (name: string) => boolean): void {
  for (const [number, db] of found.allDatabases.entries()) {
    const other = expected.allDatabases[number]!;
    if (db.size + other.size === 0) continue;
    for (const key of checkDatabase(found, db)) {
      const name = found.keyText(key);
      if (!isWanted(name)) continue;
      const bytes = Buffer.from(name, 'latin1');
      const twin = other.find(bytes, 0, bytes.length);
      assert(twin !== 0, () => `the key ${name} in database ${number} should not exist`);
      assert(db.find(bytes, 0, bytes.length) === key, () => `the key ${name} is found by its name`);
      checkValue(found, key);
      assertEqual(`the key ${name} in database ${number}`, contentsOf(found, key), contentsOf(expected, twin));
    }
    assertEqual(`the figures of database ${number}`, figuresOf(db), figuresOf(other));
  }
  assertEqual('the digest of the keys', JSON.stringify(found.digest()), JSON.stringify(expected.digest()));
}

/** Deletes the keys one by one, since a flush would reset the allocator. No memory may be in use then. */
export function assertNoLeak(keyspace: Keyspace): void {
  keyspace.hidden.silently(() => {
    for (const db of keyspace.allDatabases) while (db.size > 0) db.remove(db.at(db.size - 1));
  });
  while (keyspace.rehashStep(100_000));
  const { usedBytes, pendingFreeBytes, cold } = keyspace;
  const residentBytes = keyspace.residentBytes - (cold?.stubBytes ?? 0);
  assertEqual('the memory without keys', JSON.stringify([usedBytes, residentBytes, pendingFreeBytes]), '[0,0,0]');
}
