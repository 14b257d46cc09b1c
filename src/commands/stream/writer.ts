// Writes a stream in RDB format, part by part: blocks unchanged, numbers, groups, then producers or notes. The number
// of parts written says where to continue.
//
// The type is the oldest that holds the stream: that of Redis 7.0, of 8.6 for idempotent adds, of 8.8 for released
// entries. The type of 7.0 has no place for the consumers' active times, so a note (VALUE_NOTE) follows the value for
// each group that needs one. Its numbers have 8 bytes, little-endian: the group's rank, and for each consumer its
// active time plus 1.
//
// The plain form is that of 7.0 for any stream. It has no receipts and no notes, and released entries are pending for
// the consumer with the empty name. Blocks without a live entry are left out, since Redis 8.8 refuses them. The form
// `without-entries` is the plain one without any block, and with 0-0 for the stream's own ids, so that XADD takes them all.
import type { Handle } from '../../store/keyspace/types.ts';
import type { RdbForm, ValueOutput } from '../../store/keyspace/value-type.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { Listpack } from '../../store/memory/listpack.ts';
import { Opcode, VALUE_NOTE } from '../../store/rdb/format.ts';
import type { Stub } from '../../store/tier/stubs.ts';
import type { StreamForm } from './form.ts';
import type { GroupForm } from './group-form.ts';
import { ID_BYTES, ID_MIN, ID_WORDS } from './ids.ts';
import {
  ADDED,
  BLOCKS,
  CONSUMER_PENDING,
  CONSUMER_WORDS,
  DELETED_ID,
  FIRST_ID,
  GROUP_CONSUMERS,
  GROUP_LAST_ID,
  GROUP_PENDING,
  GROUP_READ,
  GROUP_RELEASED,
  GROUP_WORDS,
  GROUPS,
  IDMP_ADDED,
  IDMP_DUPLICATES,
  LAST_ID,
  LENGTH,
  NEVER,
  PRODUCER_WORDS,
  PRODUCERS,
  RdbStream,
  RECEIPT_ID,
  RECEIPT_WORDS,
} from './layout.ts';
import type { ProducerForm } from './producer-form.ts';
import type { RecordForm } from './record-form.ts';

const idBytes = new Uint8Array(ID_BYTES);
const MINUS_ONE = new Uint8Array(8).fill(0xff);
const NO_NAME = new Uint8Array(0);
const NOTE_NAME = Buffer.from(VALUE_NOTE, 'latin1');

const isPlain = (rdbForm: RdbForm): boolean => rdbForm === 'plain' || rdbForm === 'without-entries';

export function rdbTypeOf(
  { groups, producers }: StreamForm,
  words: Uint32Array,
  root: number,
  rdbForm: RdbForm,
): number {
  if (isPlain(rdbForm)) return RdbStream.version2;
  if (groups.hasReleased(words, root)) return RdbStream.version5;
  return producers.isUsed(words, root) ? RdbStream.version4 : RdbStream.version2;
}

/** See `TypeValues.visitBlocks`. */
export function visitBlocks(
  form: StreamForm,
  words: Uint32Array,
  root: number,
  at: number,
  visit: (stub: Stub, bytes: number) => boolean,
): number {
  const cursor = new BTreeCursor();
  let part = Math.max(1, at);
  for (form.blocks.seekRank(words, root + BLOCKS, part - 1, cursor); cursor.valid; cursor.next()) {
    part++;
    if (!visit(form.stubOf(cursor.handle), form.bytesOf(cursor.handle))) return part;
  }
  return Infinity;
}

/** Writes from part `at` on until the output is full. Returns the next part; 0: finished. */
export function writeStream(
  form: StreamForm,
  words: Uint32Array,
  root: number,
  at: number,
  output: ValueOutput,
  rdbForm: RdbForm,
): number {
  const hasEntries = rdbForm !== 'without-entries';
  const cursor = new BTreeCursor();
  const list = new Listpack();
  const blocks = form.blocks.size(words, root + BLOCKS);
  let part = at;
  if (part === 0) {
    output.length(!hasEntries ? 0 : rdbForm === 'plain' ? liveBlocks(form, words, root) : blocks);
    part = hasEntries ? 1 : blocks + 1;
  }
  for (form.blocks.seekRank(words, root + BLOCKS, part - 1, cursor); cursor.valid; cursor.next()) {
    const block = cursor.handle;
    part++;
    if (rdbForm === 'plain' && form.liveEntries(block) === 0) continue;
    form.open(block, list);
    writeId(form.groups.words(block), form.groups.at(block), output, true);
    output.string(list.bytes, list.start, list.start + list.totalBytes);
    if (output.isFull) return part;
  }
  if (part === blocks + 1) {
    writeNumbers(words, root, output, hasEntries);
    output.length(form.groups.names.size(words, root + GROUPS));
    part++;
  }
  const type = rdbTypeOf(form, words, root, rdbForm);
  let first = blocks + 2;
  for (form.groups.names.seekRank(words, root + GROUPS, 0, cursor); cursor.valid; cursor.next()) {
    const writer = new GroupWriter(form.groups, cursor.handle, output, type);
    if (part < first + writer.parts) {
      part = first + writer.write(part - first);
      if (output.isFull) return part;
    }
    first += writer.parts;
  }
  if (isPlain(rdbForm)) return 0;
  const next =
    type === RdbStream.version2
      ? writeNotes(form.groups, words, root, part - first, output)
      : writeProducers(form.producers, words, root, part - first, output);
  return next === 0 ? 0 : first + next;
}

function liveBlocks(form: StreamForm, words: Uint32Array, root: number): number {
  const cursor = new BTreeCursor();
  let count = 0;
  for (form.blocks.seekRank(words, root + BLOCKS, 0, cursor); cursor.valid; cursor.next())
    if (form.liveEntries(cursor.handle) > 0) count++;
  return count;
}

/** Writes one part for each group from `from` on. Returns the next part; 0: finished. */
function writeNotes(form: GroupForm, words: Uint32Array, root: number, from: number, output: ValueOutput): number {
  const [groups, consumers] = [new BTreeCursor(), new BTreeCursor()];
  form.names.seekRank(words, root + GROUPS, from, groups);
  for (let rank = from; groups.valid; groups.next(), rank++) {
    const [own, at] = [form.words(groups.handle), form.at(groups.handle) + GROUP_CONSUMERS];
    form.consumers.seekRank(own, at, 0, consumers);
    while (consumers.valid && form.activeMsOf(consumers.handle) === form.seenMsOf(consumers.handle)) consumers.next();
    if (!consumers.valid) continue;
    output.byte(Opcode.aux);
    output.string(NOTE_NAME, 0, NOTE_NAME.length);
    output.length(8 * (1 + form.consumers.size(own, at)));
    output.uint64(rank);
    for (form.consumers.seekRank(own, at, 0, consumers); consumers.valid; consumers.next())
      output.uint64(form.activeMsOf(consumers.handle) + 1);
    if (output.isFull) return rank + 1;
  }
  return 0;
}

/**
 * Writes the limits, one part for each producer from `from` on, and the counters. Returns the next part; 0: finished.
 */
function writeProducers(
  form: ProducerForm,
  words: Uint32Array,
  root: number,
  from: number,
  output: ValueOutput,
): number {
  if (from === 0) {
    output.length(form.seconds(words, root));
    output.length(form.size(words, root));
    output.length(form.producers.size(words, root + PRODUCERS));
  }
  const cursor = new BTreeCursor();
  form.producers.seekRank(words, root + PRODUCERS, from, cursor);
  for (let rank = from; cursor.valid; cursor.next(), rank++) {
    writeName(form, cursor.handle, PRODUCER_WORDS, output);
    output.length(form.countOf(cursor.handle));
    for (let receipt = form.firstOf(cursor.handle); receipt !== 0; receipt = form.nextOf(receipt)) {
      writeName(form, receipt, RECEIPT_WORDS, output);
      writeLengths(form.words(receipt), form.at(receipt) + RECEIPT_ID, output);
    }
    if (output.isFull) return rank + 1;
  }
  for (const at of [root + IDMP_ADDED, root + IDMP_DUPLICATES]) output.wideLength(words[at]!, words[at + 1]!);
  return 0;
}

function writeName(form: RecordForm, handle: Handle, headWords: number, output: ValueOutput): void {
  const { bytes, start, end } = form.nameOf(handle, headWords);
  output.string(bytes, start, end);
}

function writeNumbers(words: Uint32Array, root: number, output: ValueOutput, hasEntries: boolean): void {
  output.length(hasEntries ? words[root + LENGTH]! : 0);
  for (const id of [LAST_ID, FIRST_ID, DELETED_ID]) {
    if (hasEntries) writeLengths(words, root + id, output);
    else writeLengths(ID_MIN, 0, output);
  }
  output.wideLength(words[root + ADDED]!, words[root + ADDED + 1]!);
}

/** Writes an id as two numbers. */
function writeLengths(words: Uint32Array, at: number, output: ValueOutput): void {
  output.wideLength(words[at]!, words[at + 1]!);
  output.wideLength(words[at + 2]!, words[at + 3]!);
}

/** Writes an id as bytes, the most significant first. */
function writeId(words: Uint32Array, at: number, output: ValueOutput, isString: boolean): void {
  for (let i = 0; i < ID_WORDS; i++) {
    for (let byte = 0; byte < 4; byte++) idBytes[i * 4 + byte] = words[at + i]! >>> (24 - 8 * byte);
  }
  if (isString) output.string(idBytes, 0, ID_BYTES);
  else output.bytes(idBytes, 0, ID_BYTES);
}

/**
 * Parts of a group: head, pending entries, number of consumers, each consumer's head and pending entries, and all
 * released entries as one part. Each pending entry comes twice.
 */
class GroupWriter {
  readonly parts: number;
  readonly #form: GroupForm;
  readonly #group: Handle;
  readonly #output: ValueOutput;
  readonly #type: number;
  readonly #pending: number;
  readonly #consumers: number;
  /** Released entries that go to the consumer with the empty name, since the type has no place for them. */
  readonly #nameless: number;
  readonly #entries = new BTreeCursor();

  constructor(form: GroupForm, group: Handle, output: ValueOutput, type: number) {
    this.#form = form;
    this.#group = group;
    this.#output = output;
    this.#type = type;
    this.#pending = form.pending.size(form.words(group), form.at(group) + GROUP_PENDING);
    this.#consumers = form.consumers.size(form.words(group), form.at(group) + GROUP_CONSUMERS);
    this.#nameless = type === RdbStream.version5 ? 0 : form.releasedCount(group);
    this.parts = 3 + 2 * this.#pending - form.releasedCount(group) + this.#consumers;
  }

  write(from: number): number {
    const form = this.#form;
    const output = this.#output;
    const words = form.words(this.#group);
    const at = form.at(this.#group);
    const entries = this.#entries;
    let part = from;
    if (part === 0) {
      writeName(form, this.#group, GROUP_WORDS, output);
      writeLengths(words, at + GROUP_LAST_ID, output);
      output.wideLength(words[at + GROUP_READ]!, words[at + GROUP_READ + 1]!);
      output.length(this.#pending);
      part++;
    }
    for (form.pending.seekRank(words, at + GROUP_PENDING, part - 1, entries); entries.valid; entries.next()) {
      const entry = entries.handle;
      writeId(form.words(entry), form.at(entry), output, false);
      output.uint64(form.timeOf(entry));
      const count = form.countOf(entry);
      output.wideLength(Number(count >> 32n), Number(BigInt.asUintN(32, count)));
      part++;
      if (output.isFull) return part;
    }
    if (part === this.#pending + 1) {
      const lacksNameless = this.#nameless > 0 && !this.#hasNameless();
      output.length(this.#consumers + (lacksNameless ? 1 : 0));
      if (lacksNameless) {
        output.string(NO_NAME, 0, 0);
        output.uint64(0);
        this.#writeReleased(0);
      }
      part++;
    }
    part = this.#writeConsumers(part);
    if (part < this.parts - 1) return part;
    if (this.#type === RdbStream.version5) this.#writeReleased(0);
    return this.parts;
  }

  /** The empty name comes first. A search by name would not work in a pinned stream. */
  #hasNameless(): boolean {
    const form = this.#form;
    const first = new BTreeCursor();
    form.consumers.seekRank(form.words(this.#group), form.at(this.#group) + GROUP_CONSUMERS, 0, first);
    if (!first.valid) return false;
    const { start, end } = form.nameOf(first.handle, CONSUMER_WORDS);
    return start === end;
  }

  /** Writes the number of released entries plus `more`, and their ids. */
  #writeReleased(more: number): void {
    const form = this.#form;
    const entries = this.#entries;
    this.#output.length(form.releasedCount(this.#group) + more);
    form.queues.seekRank(form.words(this.#group), form.at(this.#group) + GROUP_RELEASED, 0, entries);
    for (; entries.valid; entries.next())
      writeId(form.words(entries.handle), form.at(entries.handle), this.#output, false);
  }

  /** Writes everything of a consumer that comes before its own `count` entries. */
  #writeHead(consumer: Handle, count: number): void {
    const form = this.#form;
    const output = this.#output;
    const { bytes, start, end } = form.nameOf(consumer, CONSUMER_WORDS);
    output.string(bytes, start, end);
    output.uint64(form.seenMsOf(consumer));
    if (this.#type >= RdbStream.version3) {
      const activeMs = form.activeMsOf(consumer);
      if (activeMs === NEVER) output.bytes(MINUS_ONE, 0, MINUS_ONE.length);
      else output.uint64(activeMs);
    }
    if (start === end && this.#nameless > 0) this.#writeReleased(count);
    else output.length(count);
  }

  #writeConsumers(from: number): number {
    const form = this.#form;
    const output = this.#output;
    const entries = this.#entries;
    const consumers = new BTreeCursor();
    let part = from;
    let first = this.#pending + 2;
    for (
      form.consumers.seekRank(form.words(this.#group), form.at(this.#group) + GROUP_CONSUMERS, 0, consumers);
      consumers.valid;
      consumers.next()
    ) {
      const words = form.words(consumers.handle);
      const at = form.at(consumers.handle);
      const count = form.pending.size(words, at + CONSUMER_PENDING);
      if (part === first) {
        this.#writeHead(consumers.handle, count);
        part++;
      }
      if (part <= first + count) {
        for (
          form.pending.seekRank(words, at + CONSUMER_PENDING, part - first - 1, entries);
          entries.valid;
          entries.next()
        ) {
          writeId(form.words(entries.handle), form.at(entries.handle), output, false);
          part++;
          if (output.isFull) return part;
        }
      }
      first += 1 + count;
    }
    return part;
  }
}
