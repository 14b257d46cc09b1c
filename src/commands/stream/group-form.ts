// Storage of groups, consumers and pending entries, as laid out in layout.ts. groups.ts has their use by commands.
//
// What must hold: a pending entry is in its group's tree by id. An owned one is also in the group's tree by time and in
// that of the consumer that it points to; a released one is in the group's queue instead. Each group has the sum of its
// hashes, so it can go without being read. State that Redis 7.0 lacks adds to a hash only where it is used, so older
// data keep their digests. Hot: indexes typed arrays directly.
import type { Reply } from '../../resp/reply.ts';
import { Lanes } from '../../store/keyspace/digest.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import {
  DIGEST_ELEMENT_BYTES,
  ROOT_COUNT,
  ROOT_DIGEST_HIGH,
  ROOT_DIGEST_LOW,
} from '../../store/keyspace/value-kinds.ts';
import type { Memory } from '../../store/memory/allocator.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { copyWords } from '../../store/memory/bytes.ts';
import { TREE_PRICE_BYTES } from '../../store/memory/copy-price.ts';
import { compareIds, copyId, ID_WORDS } from './ids.ts';
import {
  CONSUMER_ACTIVE,
  CONSUMER_PENDING,
  CONSUMER_SEED,
  CONSUMER_SEEN,
  CONSUMER_WORDS,
  GROUP_BY_TIME,
  GROUP_CONSUMERS,
  GROUP_LAST_ID,
  GROUP_PENDING,
  GROUP_RELEASED,
  GROUP_SEED,
  GROUP_SUM,
  GROUP_WORDS,
  GROUPS,
  NAME_LENGTH,
  NEVER,
  numberAt,
  PENDING_CONSUMER,
  PENDING_COUNT_TOP,
  PENDING_TIME,
  PENDING_WORDS,
  setNumber,
} from './layout.ts';
import { RecordForm } from './record-form.ts';
import { type FindRecord, IdTree, NameTree, TimeTree, treeAt } from './trees.ts';

const TWO_16 = 0x1_0000;
const TWO_32 = 0x1_0000_0000;
const TWO_48 = TWO_16 * TWO_32;
const PENDING_BYTES = PENDING_WORDS * 4;
/** Weight of a record for `digestElements`: each is found by up to three descents. */
const RECORD_WEIGHT = 4 * DIGEST_ELEMENT_BYTES;
/** Consumer of a pending entry that RDB has listed, and has not yet said whose it is. */
const LOOSE = 0xffff_ffff;

export class GroupForm extends RecordForm {
  /** Trees of groups, consumers and pending entries. */
  readonly names: NameTree;
  readonly consumers: NameTree;
  readonly pending: IdTree;
  /** Trees of owned entries by delivery time, and of released ones by their place in the queue. */
  readonly queues: TimeTree;
  readonly #cursor = new BTreeCursor();
  readonly #lanes = new Lanes();

  constructor(memory: Memory) {
    super(memory);
    this.names = new NameTree(memory, GROUP_WORDS);
    this.consumers = new NameTree(memory, CONSUMER_WORDS);
    this.pending = new IdTree(memory);
    this.queues = new TimeTree(memory);
  }

  #nameSeed(
    words: Uint32Array,
    at: number,
    low: number,
    high: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): void {
    const lanes = this.#lanes;
    lanes.seed(low, high);
    lanes.text(bytes, start, end);
    words[at] = lanes.low;
    words[at + 1] = lanes.high;
  }

  // Parts of a stream. `words`: view of the memory segment; `root`: index of the stream's root in it. Around any change
  // of a record's numbers, subtract and add its hash.

  /** Returns 0 if there is none. */
  findGroup(words: Uint32Array, root: number, bytes: Uint8Array, start: number, end: number): Handle {
    return this.names.find(words, root + GROUPS, bytes, start, end, this.#cursor);
  }

  /** Returns 0 if there is none. */
  findConsumer(group: Handle, bytes: Uint8Array, start: number, end: number): Handle {
    return this.consumers.find(this.words(group), this.at(group) + GROUP_CONSUMERS, bytes, start, end, this.#cursor);
  }

  /** Requires a new name. */
  addGroup(words: Uint32Array, root: number, bytes: Uint8Array, start: number, end: number): Handle {
    const group = this.newNamed(GROUP_WORDS, bytes, start, end);
    this.#nameSeed(this.words(group), this.at(group) + GROUP_SEED, 0xc0ac29b7, 0xc97c50dd, bytes, start, end);
    this.names.insert(words, root + GROUPS, group, bytes, start, end);
    words[root + ROOT_COUNT]!++;
    this.digestGroup(words, root, group, 1);
    return group;
  }

  /** Removes a group without freeing anything. */
  cutGroup(words: Uint32Array, root: number, group: Handle): void {
    const own = this.words(group);
    const at = this.at(group);
    const start = (at + GROUP_WORDS) << 2;
    this.names.remove(words, root + GROUPS, this.bytes(group), start, start + own[at + NAME_LENGTH]!);
    words[root + ROOT_COUNT] = words[root + ROOT_COUNT]! - this.recordsOf(group);
    words[root + ROOT_DIGEST_LOW] = words[root + ROOT_DIGEST_LOW]! - own[at + GROUP_SUM]!;
    words[root + ROOT_DIGEST_HIGH] = words[root + ROOT_DIGEST_HIGH]! - own[at + GROUP_SUM + 1]!;
  }

  /** Attaches a removed group to an empty root, only to be freed. Returns the bytes of the new tree. */
  takeIn(words: Uint32Array, root: number, group: Handle): number {
    const start = (this.at(group) + GROUP_WORDS) << 2;
    this.names.insert(
      words,
      root + GROUPS,
      group,
      this.bytes(group),
      start,
      start + this.words(group)[this.at(group) + NAME_LENGTH]!,
    );
    words[root + ROOT_COUNT] = this.recordsOf(group);
    return this.names.bytes(words, root + GROUPS);
  }

  /** Counts the group, its consumers and pending entries. */
  recordsOf(group: Handle): number {
    const own = this.words(group);
    const at = this.at(group);
    return 1 + this.consumers.size(own, at + GROUP_CONSUMERS) + this.pending.size(own, at + GROUP_PENDING);
  }

  /** Returns the bytes of all these. */
  bytesOf(group: Handle): number {
    const { memory } = this;
    const own = this.words(group);
    const at = this.at(group);
    let bytes =
      memory.usableBytes(group) +
      this.consumers.bytes(own, at + GROUP_CONSUMERS) +
      this.pending.bytes(own, at + GROUP_PENDING) +
      this.queues.bytes(own, at + GROUP_BY_TIME) +
      this.queues.bytes(own, at + GROUP_RELEASED);
    bytes += this.pending.size(own, at + GROUP_PENDING) * memory.roundUp(PENDING_BYTES);
    const cursor = this.#cursor;
    for (this.consumers.seekRank(own, at + GROUP_CONSUMERS, 0, cursor); cursor.valid; cursor.next()) {
      const consumer = cursor.handle;
      bytes +=
        memory.usableBytes(consumer) + this.pending.bytes(this.words(consumer), this.at(consumer) + CONSUMER_PENDING);
    }
    return bytes;
  }

  /** Requires a new name. */
  addConsumer(words: Uint32Array, root: number, group: Handle, bytes: Uint8Array, start: number, end: number): Handle {
    const own = this.words(group);
    const at = this.at(group);
    const consumer = this.newNamed(CONSUMER_WORDS, bytes, start, end);
    this.#nameSeed(
      this.words(consumer),
      this.at(consumer) + CONSUMER_SEED,
      own[at + GROUP_SEED]!,
      own[at + GROUP_SEED + 1]!,
      bytes,
      start,
      end,
    );
    this.consumers.insert(own, at + GROUP_CONSUMERS, consumer, bytes, start, end);
    words[root + ROOT_COUNT]!++;
    this.digestConsumer(words, root, group, consumer, 1);
    return consumer;
  }

  /** Notes when the consumer was last seen, and when it was last given an entry. */
  see(words: Uint32Array, root: number, group: Handle, consumer: Handle, seenMs: number, activeMs: number): void {
    this.digestConsumer(words, root, group, consumer, -1);
    setNumber(this.words(consumer), this.at(consumer) + CONSUMER_SEEN, seenMs);
    setNumber(this.words(consumer), this.at(consumer) + CONSUMER_ACTIVE, activeMs);
    this.digestConsumer(words, root, group, consumer, 1);
  }

  seenMsOf(consumer: Handle): number {
    return numberAt(this.words(consumer), this.at(consumer) + CONSUMER_SEEN);
  }

  activeMsOf(consumer: Handle): number {
    const [words, at] = [this.words(consumer), this.at(consumer) + CONSUMER_ACTIVE];
    return words[at] === 0xffff_ffff ? NEVER : numberAt(words, at);
  }

  /** Also frees its pending entries. */
  removeConsumer(words: Uint32Array, root: number, group: Handle, consumer: Handle): void {
    const own = this.words(consumer);
    const at = this.at(consumer);
    const count = this.pending.size(own, at + CONSUMER_PENDING);
    const cursor = new BTreeCursor();
    for (this.pending.seekRank(own, at + CONSUMER_PENDING, 0, cursor); cursor.valid; cursor.next()) {
      const entry = cursor.handle;
      this.#dequeue(words, root, group, entry);
      this.pending.remove(this.words(group), this.at(group) + GROUP_PENDING, this.words(entry), this.at(entry));
    }
    while (this.pending.freeSome(own, at + CONSUMER_PENDING, TWO_16, this.free) === 0);
    this.digestConsumer(words, root, group, consumer, -1);
    const start = (at + CONSUMER_WORDS) << 2;
    this.consumers.remove(
      this.words(group),
      this.at(group) + GROUP_CONSUMERS,
      this.bytes(consumer),
      start,
      start + own[at + NAME_LENGTH]!,
    );
    this.memory.free(consumer);
    words[root + ROOT_COUNT] = words[root + ROOT_COUNT]! - count - 1;
  }

  /** Requires a new id. Consumer 0 adds a released entry. */
  addPending(
    words: Uint32Array,
    root: number,
    group: Handle,
    consumer: Handle,
    id: Uint32Array,
    from: number,
    timeMs: number,
    count: bigint,
  ): Handle {
    const entry = this.#newPending(group, id, from, timeMs, count);
    this.#assign(words, root, group, entry, consumer);
    return entry;
  }

  #newPending(group: Handle, id: Uint32Array, from: number, timeMs: number, count: bigint): Handle {
    const entry = this.memory.allocate(PENDING_BYTES);
    copyId(id, from, this.words(entry), this.at(entry));
    this.#write(entry, timeMs, count);
    this.words(entry)[this.at(entry) + PENDING_CONSUMER] = LOOSE;
    this.pending.insert(this.words(group), this.at(group) + GROUP_PENDING, entry, id, from);
    return entry;
  }

  #assign(words: Uint32Array, root: number, group: Handle, entry: Handle, consumer: Handle): void {
    this.#setConsumer(entry, 0, consumer);
    this.#enqueue(words, root, group, entry);
    words[root + ROOT_COUNT]!++;
  }

  // RDB has a group's pending entries before its consumers: they are added first and get their consumer later.

  /** Adds a pending entry without a consumer. Returns false if its id exists. */
  addLoose(group: Handle, id: Uint32Array, from: number, timeMs: number, count: bigint): boolean {
    if (this.findPending(group, id, from) !== 0) return false;
    this.#newPending(group, id, from, timeMs, count);
    return true;
  }

  /** Gives a loose entry its consumer, or releases it for 0. Returns false if there is no such loose entry. */
  own(words: Uint32Array, root: number, group: Handle, consumer: Handle, id: Uint32Array, from: number): boolean {
    const entry = this.findPending(group, id, from);
    if (entry === 0 || this.consumerOf(entry) !== LOOSE) return false;
    this.#assign(words, root, group, entry, consumer);
    return true;
  }

  /** Returns 0 if there is none. */
  findPending(group: Handle, id: Uint32Array, from: number): Handle {
    const cursor = this.#cursor;
    this.pending.seek(this.words(group), this.at(group) + GROUP_PENDING, id, from, false, cursor);
    if (!cursor.valid) return 0;
    const entry = cursor.handle;
    return compareIds(this.words(entry), this.at(entry), id, from) === 0 ? entry : 0;
  }

  removePending(words: Uint32Array, root: number, group: Handle, entry: Handle): void {
    this.#dequeue(words, root, group, entry);
    this.#setConsumer(entry, this.consumerOf(entry), 0);
    this.pending.remove(this.words(group), this.at(group) + GROUP_PENDING, this.words(entry), this.at(entry));
    this.memory.free(entry);
    words[root + ROOT_COUNT]!--;
  }

  /** Notes a delivery, perhaps to another consumer. Consumer 0 releases the entry, to the end of the queue. */
  deliver(
    words: Uint32Array,
    root: number,
    group: Handle,
    entry: Handle,
    consumer: Handle,
    timeMs: number,
    count: bigint,
  ): void {
    this.#dequeue(words, root, group, entry);
    this.#setConsumer(entry, this.consumerOf(entry), consumer);
    this.#write(entry, timeMs, count);
    this.#enqueue(words, root, group, entry);
  }

  /** Moves an entry from one consumer's tree to another's; 0: none. */
  #setConsumer(entry: Handle, before: Handle, consumer: Handle): void {
    const own = this.words(entry);
    const at = this.at(entry);
    own[at + PENDING_CONSUMER] = consumer;
    if (before === consumer) return;
    if (before !== 0) this.pending.remove(this.words(before), this.at(before) + CONSUMER_PENDING, own, at);
    if (consumer !== 0) this.pending.insert(this.words(consumer), this.at(consumer) + CONSUMER_PENDING, entry, own, at);
  }

  /** Adds an entry to the tree by time or to the queue of released ones, and to the digest. */
  #enqueue(words: Uint32Array, root: number, group: Handle, entry: Handle): void {
    if (this.consumerOf(entry) !== 0) this.#digestOwned(entry);
    else {
      const last = this.#releasedAt(group, this.releasedCount(group) - 1);
      this.#write(entry, last === 0 ? 0 : this.#placeOf(last) + 1, this.countOf(entry));
      this.#digestReleased(group, entry, last);
    }
    this.#addToSum(words, root, group, 1);
    this.queues.insert(this.words(group), this.#queueOf(group, entry), entry, this.#placeOf(entry));
  }

  #dequeue(words: Uint32Array, root: number, group: Handle, entry: Handle): void {
    const own = this.words(group);
    const queue = this.#queueOf(group, entry);
    if (this.consumerOf(entry) !== 0) this.#digestOwned(entry);
    else {
      const rank = this.queues.rank(own, queue, entry, this.#placeOf(entry));
      const [previous, next] = [this.#releasedAt(group, rank - 1), this.#releasedAt(group, rank + 1)];
      if (next !== 0) {
        this.#digestReleased(group, next, entry);
        this.#addToSum(words, root, group, -1);
        this.#digestReleased(group, next, previous);
        this.#addToSum(words, root, group, 1);
      }
      this.#digestReleased(group, entry, previous);
    }
    this.#addToSum(words, root, group, -1);
    this.queues.remove(own, queue, entry, this.#placeOf(entry));
  }

  #queueOf(group: Handle, entry: Handle): number {
    return this.at(group) + (this.consumerOf(entry) === 0 ? GROUP_RELEASED : GROUP_BY_TIME);
  }

  releasedCount(group: Handle): number {
    return this.queues.size(this.words(group), this.at(group) + GROUP_RELEASED);
  }

  /** Returns whether any group of the stream has released entries. */
  hasReleased(words: Uint32Array, root: number): boolean {
    const cursor = this.#cursor;
    for (this.names.seekRank(words, root + GROUPS, 0, cursor); cursor.valid; cursor.next())
      if (this.releasedCount(cursor.handle) > 0) return true;
    return false;
  }

  /** Returns 0 if there is none. */
  #releasedAt(group: Handle, rank: number): Handle {
    this.queues.seekRank(this.words(group), this.at(group) + GROUP_RELEASED, rank, this.#cursor);
    return this.#cursor.valid ? this.#cursor.handle : 0;
  }

  #write(entry: Handle, place: number, count: bigint): void {
    const words = this.words(entry);
    const at = this.at(entry);
    const isSmall = count < TWO_48;
    const rest = Number(isSmall ? count : BigInt.asUintN(48, count));
    words[at + PENDING_TIME] = place;
    words[at + PENDING_TIME + 1] = Math.floor(place / TWO_32) + Math.floor(rest / TWO_32) * TWO_16;
    words[at + PENDING_TIME + 2] = rest;
    words[at + PENDING_COUNT_TOP] = isSmall ? 0 : Number(count >> 48n);
  }

  /** Returns the delivery time, or a released entry's place in the queue. */
  #placeOf(entry: Handle): number {
    const words = this.words(entry);
    const at = this.at(entry) + PENDING_TIME;
    return (words[at + 1]! % TWO_16) * TWO_32 + words[at]!;
  }

  /** Returns the time of the last delivery; 0 for a released entry, as in Redis. */
  timeOf(entry: Handle): number {
    return this.consumerOf(entry) === 0 ? 0 : this.#placeOf(entry);
  }

  countOf(entry: Handle): bigint {
    const words = this.words(entry);
    const at = this.at(entry);
    const rest = BigInt((words[at + PENDING_TIME + 1]! >>> 16) * TWO_32 + words[at + PENDING_TIME + 2]!);
    const top = words[at + PENDING_COUNT_TOP]!;
    return top === 0 ? rest : (BigInt(top) << 48n) | rest;
  }

  /** Returns 0 for a released entry. */
  consumerOf(entry: Handle): Handle {
    return this.words(entry)[this.at(entry) + PENDING_CONSUMER]!;
  }

  replyName(reply: Reply, handle: Handle, headWords: number): void {
    const start = (this.at(handle) + headWords) << 2;
    reply.bulk(this.bytes(handle), start, start + this.words(handle)[this.at(handle) + NAME_LENGTH]!);
  }

  /** Replies an empty name for 0. */
  replyConsumer(reply: Reply, consumer: Handle): void {
    if (consumer === 0) reply.bulkText('');
    else this.replyName(reply, consumer, CONSUMER_WORDS);
  }

  // Digest.

  digestGroup(words: Uint32Array, root: number, group: Handle, sign: 1 | -1): void {
    this.#digestWords(group, GROUP_SEED, GROUP_LAST_ID, GROUP_PENDING);
    this.#addToSum(words, root, group, sign);
  }

  digestConsumer(words: Uint32Array, root: number, group: Handle, consumer: Handle, sign: 1 | -1): void {
    this.#digestTimes(consumer);
    this.#addToSum(words, root, group, sign);
  }

  #digestTimes(consumer: Handle): void {
    const end = this.activeMsOf(consumer) === this.seenMsOf(consumer) ? CONSUMER_ACTIVE : CONSUMER_PENDING;
    this.#digestWords(consumer, CONSUMER_SEED, CONSUMER_SEEN, end);
  }

  /** Hashes words [from, to) of a record with a seed. */
  #digestWords(handle: Handle, seed: number, from: number, to: number): void {
    const own = this.words(handle);
    const at = this.at(handle);
    const lanes = this.#lanes;
    lanes.seed(own[at + seed]!, own[at + seed + 1]!);
    for (let i = from; i < to; i++) lanes.word(own[at + i]!);
    lanes.close(to - from);
  }

  /** Uses the consumer's seed. */
  #digestOwned(entry: Handle): void {
    const own = this.words(entry);
    const at = this.at(entry);
    const consumer = this.memory.old(own[at + PENDING_CONSUMER]!);
    const seeds = this.words(consumer);
    const seed = this.at(consumer) + CONSUMER_SEED;
    const lanes = this.#lanes;
    lanes.seed(seeds[seed]!, seeds[seed + 1]!);
    for (let i = 0; i < PENDING_CONSUMER; i++) lanes.word(own[at + i]!);
    if (own[at + PENDING_COUNT_TOP] !== 0) lanes.word(own[at + PENDING_COUNT_TOP]!);
    lanes.close(PENDING_CONSUMER);
  }

  /** Covers the order of the queue by the previous entry's id, since places are numbered anew when RDB is read. */
  #digestReleased(group: Handle, entry: Handle, previous: Handle): void {
    const own = this.words(entry);
    const at = this.at(entry);
    const lanes = this.#lanes;
    lanes.seed(this.words(group)[this.at(group) + GROUP_SEED]!, this.words(group)[this.at(group) + GROUP_SEED + 1]!);
    for (let i = 0; i < ID_WORDS; i++) {
      lanes.word(own[at + i]!);
      if (previous !== 0) lanes.word(this.words(previous)[this.at(previous) + i]!);
    }
    lanes.word(own[at + PENDING_COUNT_TOP]! * TWO_16 + (own[at + PENDING_TIME + 1]! >>> 16));
    lanes.word(own[at + PENDING_TIME + 2]!);
    lanes.close(PENDING_WORDS);
  }

  #addToSum(words: Uint32Array, root: number, group: Handle, sign: 1 | -1): void {
    const { low, high } = this.#lanes;
    const own = this.words(group);
    const sum = this.at(group) + GROUP_SUM;
    this.memory.journal?.price.add(TREE_PRICE_BYTES);
    own[sum] = own[sum]! + sign * low;
    own[sum + 1] = own[sum + 1]! + sign * high;
    words[root + ROOT_DIGEST_LOW] = words[root + ROOT_DIGEST_LOW]! + sign * low;
    words[root + ROOT_DIGEST_HIGH] = words[root + ROOT_DIGEST_HIGH]! + sign * high;
  }

  /** Does for all groups what `ValueKind.digestElements` does. */
  *digestAll(words: Uint32Array, root: number, sum: Lanes): Generator<number> {
    const added = (): number => {
      sum.seed(sum.low + this.#lanes.low, sum.high + this.#lanes.high);
      return RECORD_WEIGHT;
    };
    for (const group of this.names.each(treeAt(words, root + GROUPS))) {
      this.#digestWords(group(), GROUP_SEED, GROUP_LAST_ID, GROUP_PENDING);
      yield added();
      let previous: FindRecord = () => 0;
      for (const entry of this.queues.each(this.treeIn(group, GROUP_RELEASED))) {
        this.#digestReleased(group(), entry(), previous());
        previous = entry;
        yield added();
      }
      for (const consumer of this.consumers.each(this.treeIn(group, GROUP_CONSUMERS))) {
        this.#digestTimes(consumer());
        yield added();
        for (const entry of this.pending.each(this.treeIn(consumer, CONSUMER_PENDING))) {
          this.#digestOwned(entry());
          yield added();
        }
      }
    }
  }

  // Parts of ValueKind. `at` and `to`: trees of groups.

  /** Copies all groups, perhaps from another memory, to an empty tree. */
  copyAll(from: GroupForm, sourceWords: Uint32Array, source: number, words: Uint32Array, to: number): void {
    const [groups, consumers, entries] = [new BTreeCursor(), new BTreeCursor(), new BTreeCursor()];
    for (from.names.seekRank(sourceWords, source, 0, groups); groups.valid; groups.next()) {
      const old = groups.handle;
      const group = this.#copyNamed(from, old, GROUP_WORDS, this.names, words, to);
      this.#clear(group, GROUP_PENDING, GROUP_SEED);
      for (
        from.consumers.seekRank(from.words(old), from.at(old) + GROUP_CONSUMERS, 0, consumers);
        consumers.valid;
        consumers.next()
      ) {
        const consumer = this.#copyNamed(
          from,
          consumers.handle,
          CONSUMER_WORDS,
          this.consumers,
          this.words(group),
          this.at(group) + GROUP_CONSUMERS,
        );
        this.#clear(consumer, CONSUMER_PENDING, CONSUMER_SEED);
        const owner = consumers.handle;
        for (
          from.pending.seekRank(from.words(owner), from.at(owner) + CONSUMER_PENDING, 0, entries);
          entries.valid;
          entries.next()
        )
          this.#copyPending(from, entries.handle, group, consumer);
      }
      from.queues.seekRank(from.words(old), from.at(old) + GROUP_RELEASED, 0, entries);
      for (; entries.valid; entries.next()) this.#copyPending(from, entries.handle, group, 0);
    }
  }

  #copyPending(from: GroupForm, old: Handle, group: Handle, consumer: Handle): void {
    const entry = this.#newPending(group, from.words(old), from.at(old), from.#placeOf(old), from.countOf(old));
    this.#setConsumer(entry, 0, consumer);
    this.queues.insert(this.words(group), this.#queueOf(group, entry), entry, this.#placeOf(entry));
  }

  #copyNamed(
    from: GroupForm,
    handle: Handle,
    headWords: number,
    tree: NameTree,
    words: Uint32Array,
    to: number,
  ): Handle {
    const source = from.words(handle);
    const at = from.at(handle);
    const length = source[at + NAME_LENGTH]!;
    const next = this.memory.allocate(headWords * 4 + length);
    copyWords(source, at, this.words(next), this.at(next), headWords + ((length + 3) >>> 2));
    const start = (this.at(next) + headWords) << 2;
    tree.insert(words, to, next, this.bytes(next), start, start + length);
    return next;
  }

  #clear(handle: Handle, from: number, to: number): void {
    this.words(handle).fill(0, this.at(handle) + from, this.at(handle) + to);
  }

  /** Frees groups from the last one on, like `ValueKind.freeSome`. */
  freeSome(words: Uint32Array, at: number, budget: number): number {
    let left = budget;
    const cursor = this.#cursor;
    while (left > 0 && words[at] !== 0) {
      this.names.seekRank(words, at, this.names.size(words, at) - 1, cursor);
      const group = cursor.handle;
      const own = this.words(group);
      const head = this.at(group);
      left = this.#freeConsumers(own, head + GROUP_CONSUMERS, left);
      if (left > 0) left = this.queues.freeSome(own, head + GROUP_BY_TIME, left);
      if (left > 0) left = this.queues.freeSome(own, head + GROUP_RELEASED, left);
      if (left > 0) left = this.pending.freeSome(own, head + GROUP_PENDING, left, this.free);
      if (left === 0) return 0;
      this.#freeLast(this.names, words, at, group, GROUP_WORDS);
      left--;
    }
    return left;
  }

  #freeConsumers(words: Uint32Array, at: number, budget: number): number {
    let left = budget;
    const cursor = this.#cursor;
    while (left > 0 && words[at] !== 0) {
      this.consumers.seekRank(words, at, this.consumers.size(words, at) - 1, cursor);
      const consumer = cursor.handle;
      left = this.pending.freeSome(this.words(consumer), this.at(consumer) + CONSUMER_PENDING, left);
      if (left === 0) return 0;
      this.#freeLast(this.consumers, words, at, consumer, CONSUMER_WORDS);
      left--;
    }
    return left;
  }

  #freeLast(tree: NameTree, words: Uint32Array, at: number, handle: Handle, headWords: number): void {
    const start = (this.at(handle) + headWords) << 2;
    tree.remove(words, at, this.bytes(handle), start, start + this.words(handle)[this.at(handle) + NAME_LENGTH]!);
    this.memory.free(handle);
  }
}
