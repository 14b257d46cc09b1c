// Reads streams from RDB files since Redis 5.0. Everything is checked first, since blocks are taken over unchanged.
import { copyBytes } from '../../base/bytes.ts';
import { REPLICATED_SETTING_RANGES } from '../../base/replicated-settings.ts';
import { StringSpan } from '../../base/string-span.ts';
import type { Old } from '../../old/old.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { ByteSpan, Handle } from '../../store/keyspace/types.ts';
import { ValueError, type ValueInput, type ValueReader } from '../../store/keyspace/value-type.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { isListpack, Listpack } from '../../store/memory/listpack.ts';
import { ID_BYTES, type Id, newId } from './ids.ts';
import { setDistance } from './lag.ts';
import {
  ADDED,
  bigintAt,
  DELETED,
  DELETED_ID,
  STREAM_ENTRY_BYTES_MAX,
  FIRST_ID,
  GROUP_CONSUMERS,
  GROUP_LAST_ID,
  GROUP_READ,
  GROUPS,
  IDMP_ADDED,
  LAST_ID,
  LENGTH,
  limitDeliveries,
  NEVER,
  RdbStream,
  SAME_FIELDS,
  setNumber,
} from './layout.ts';
import type { Streams } from './streams.ts';

const TIME_MS_MAX = 2 ** 48 - 1;

/** Name of the consumer that gets released entries in an old log (`releasedEntriesGetConsumer`). */
const NOBODY = new Uint8Array(0);

/** Stages of reading a stream from an RDB file. Each is named after the item that the reader expects next. */
const Stage = {
  blocks: 0,
  block: 1,
  numbers: 2,
  group: 3,
  pending: 4,
  consumers: 5,
  consumer: 6,
  owned: 7,
  producers: 8,
  producer: 9,
  receipt: 10,
  counters: 11,
  released: 12,
  releasedOne: 13,
} as const;
type Stage = (typeof Stage)[keyof typeof Stage];

export class StreamReader implements ValueReader {
  readonly #streams: Streams;
  readonly #old: Old;
  readonly #isOnlyChecked: boolean;
  readonly #list = new Listpack();
  readonly #span = new StringSpan();
  readonly #packed = new StringSpan();
  readonly #id: Id = newId();
  readonly #numbers = new Uint32Array(16);
  #db: Database | undefined;
  #key: Uint8Array = new Uint8Array(0);
  #type = 0;
  #stage: Stage = Stage.blocks;
  /** Items that are still to be read. `#pending` counts those of the current group or consumer. */
  #left = 0;
  #groups = 0;
  #consumers = 0;
  #pending = 0;
  /** Pending entries still without a consumer. */
  #loose = 0;
  #handle: Handle = 0;
  #words: Uint32Array = new Uint32Array(0);
  #root = 0;
  #group: Handle = 0;
  #consumer: Handle = 0;
  /** Name of the current producer. */
  #producer: ByteSpan = new StringSpan();

  constructor(streams: Streams, old: Old, isOnlyChecked = false) {
    this.#isOnlyChecked = isOnlyChecked;
    this.#streams = streams;
    this.#old = old;
  }

  begin(db: Database, key: ByteSpan, rdbType: number): void {
    this.#db = db;
    this.#key = copyBytes(key.bytes, key.start, key.end);
    this.#type = rdbType;
    this.#stage = Stage.blocks;
    this.#pending = 0;
  }

  /** Requires that something was read: before that, reading may start again. */
  #create(): void {
    this.#handle = this.#streams.create(this.#db!, this.#key, 0, this.#key.length);
    this.#words = this.#streams.words(this.#handle);
    this.#root = this.#streams.root(this.#handle);
  }

  end(): Handle {
    this.#streams.end(this.#db!, this.#handle);
    return this.#handle;
  }

  read(input: ValueInput): boolean {
    switch (this.#stage) {
      case Stage.blocks:
        this.#left = input.length();
        this.#create();
        this.#stage = this.#left > 0 ? Stage.block : Stage.numbers;
        return false;
      case Stage.block:
        this.#readBlock(input);
        if (--this.#left === 0) this.#stage = Stage.numbers;
        return false;
      case Stage.numbers:
        this.#readNumbers(input);
        return this.#nextGroup();
      case Stage.group:
        this.#readGroup(input);
        this.#stage = this.#pending > 0 ? Stage.pending : Stage.consumers;
        return false;
      case Stage.pending:
        this.#readPending(input);
        if (--this.#pending === 0) this.#stage = Stage.consumers;
        return false;
      case Stage.consumers:
        this.#consumers = input.length();
        return this.#nextConsumer();
      case Stage.consumer:
        this.#readConsumer(input);
        this.#consumers--;
        this.#stage = Stage.owned;
        return this.#pending === 0 && this.#nextConsumer();
      case Stage.owned:
        this.#readOwned(input);
        return --this.#pending === 0 && this.#nextConsumer();
      case Stage.released:
        this.#pending = input.length();
        if (this.#pending === 0) return this.#endGroup();
        this.#stage = Stage.releasedOne;
        return false;
      case Stage.releasedOne:
        this.#readReleased(input);
        return --this.#pending === 0 && this.#endGroup();
      default:
        return this.#readProducers(input);
    }
  }

  #nextGroup(): boolean {
    this.#stage = this.#groups > 0 ? Stage.group : Stage.producers;
    return this.#groups === 0 && this.#type < RdbStream.version4;
  }

  #nextConsumer(): boolean {
    if (this.#consumers > 0) {
      this.#stage = Stage.consumer;
      return false;
    }
    if (this.#type < RdbStream.version5) return this.#endGroup();
    this.#stage = Stage.released;
    return false;
  }

  #endGroup(): boolean {
    if (this.#loose > 0) throw new ValueError('a stream with pending entries of no consumer');
    this.#groups--;
    return this.#nextGroup();
  }

  #readBlock(input: ValueInput): void {
    const span = this.#span;
    const packed = this.#packed;
    input.string(span);
    this.#takeId(span);
    input.listpack(packed);
    const { bytes, start, end } = packed;
    if (end - start > STREAM_ENTRY_BYTES_MAX)
      throw new ValueError(`a stream with a block of ${end - start} bytes; ${STREAM_ENTRY_BYTES_MAX} are the most`);
    const entries = isListpack(bytes, start, end) ? liveEntries(this.#list, packed) : -1;
    if (entries < 0) throw new ValueError('a stream in a damaged listpack');
    // The first version does not state its first id, which is then read from the blocks.
    const isDropped = this.#isOnlyChecked && this.#type !== RdbStream.version1;
    if (!this.#streams.load(this.#id, bytes, start, end, entries, isDropped))
      throw new ValueError('a stream that has a block twice');
  }

  #takeId({ bytes, start, end }: ByteSpan): void {
    if (end - start !== ID_BYTES) throw new ValueError('a stream with an id of a wrong length');
    for (let i = 0; i < ID_BYTES / 4; i++) {
      const at = start + 4 * i;
      this.#id[i] = (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
    }
  }

  #readNumbers(input: ValueInput): void {
    const numbers = this.#numbers;
    const [words, root] = [this.#words, this.#root];
    const isFirstVersion = this.#type === RdbStream.version1;
    input.length();
    for (let i = 0; i < (isFirstVersion ? 2 : 7); i++) input.wideLength(numbers, 2 * i);
    this.#groups = input.length();
    words.set(numbers.subarray(0, 4), root + LAST_ID);
    if (isFirstVersion) {
      setNumber(words, root + ADDED, words[root + LENGTH]!);
      this.#streams.noteFirst();
      return;
    }
    words.set(numbers.subarray(4, 8), root + FIRST_ID);
    words.set(numbers.subarray(8, 12), root + DELETED_ID);
    words.set(numbers.subarray(12, 14), root + ADDED);
  }

  #readGroup(input: ValueInput): void {
    const { groups } = this.#streams.form;
    const numbers = this.#numbers;
    const span = this.#span;
    const isFirstVersion = this.#type === RdbStream.version1;
    input.string(span);
    for (let i = 0; i < (isFirstVersion ? 2 : 3); i++) input.wideLength(numbers, 2 * i);
    this.#pending = input.length();
    this.#loose = this.#pending;
    if (groups.findGroup(this.#words, this.#root, span.bytes, span.start, span.end) !== 0)
      throw new ValueError('a stream that has a group twice');
    this.#group = groups.addGroup(this.#words, this.#root, span.bytes, span.start, span.end);
    groups.digestGroup(this.#words, this.#root, this.#group, -1);
    const [words, at] = [groups.words(this.#group), groups.at(this.#group)];
    words.set(numbers.subarray(0, 4), at + GROUP_LAST_ID);
    if (isFirstVersion) setDistance(this.#words, this.#root, words, at + GROUP_LAST_ID, words, at + GROUP_READ);
    else words.set(numbers.subarray(4, 6), at + GROUP_READ);
    groups.digestGroup(this.#words, this.#root, this.#group, 1);
  }

  #readPending(input: ValueInput): void {
    const span = this.#span;
    input.bytes(ID_BYTES, span);
    this.#takeId(span);
    const timeMs = input.int64();
    input.wideLength(this.#numbers, 0);
    const count = limitDeliveries(BigInt.asUintN(64, bigintAt(this.#numbers, 0)), this.#old);
    if (!this.#streams.form.groups.addLoose(this.#group, this.#id, 0, kept(timeMs), count))
      throw new ValueError('a stream that has a pending entry twice');
  }

  #readConsumer(input: ValueInput): void {
    const { groups } = this.#streams.form;
    const span = this.#span;
    input.string(span);
    const seenMs = input.int64();
    const activeMs = this.#type >= RdbStream.version3 ? input.int64() : undefined;
    this.#pending = input.length();
    if (groups.findConsumer(this.#group, span.bytes, span.start, span.end) !== 0)
      throw new ValueError('a stream that has a consumer twice');
    this.#consumer = groups.addConsumer(this.#words, this.#root, this.#group, span.bytes, span.start, span.end);
    const active = !this.#old.consumersLackActiveTime && activeMs !== undefined ? keptActive(activeMs) : kept(seenMs);
    groups.see(this.#words, this.#root, this.#group, this.#consumer, kept(seenMs), active);
  }

  #readOwned(input: ValueInput): void {
    const span = this.#span;
    input.bytes(ID_BYTES, span);
    this.#takeId(span);
    this.#own();
  }

  /** Gives the pending entry to the consumer. */
  #own(): void {
    if (!this.#streams.form.groups.own(this.#words, this.#root, this.#group, this.#consumer, this.#id, 0)) {
      throw new ValueError('a stream whose consumers and groups differ in what is pending');
    }
    this.#loose--;
  }

  #readReleased(input: ValueInput): void {
    const { groups } = this.#streams.form;
    // Read first, change later: at the end of the input this part is read again.
    input.bytes(ID_BYTES, this.#span);
    this.#takeId(this.#span);
    this.#consumer = this.#old.releasedEntriesGetConsumer
      ? groups.findConsumer(this.#group, NOBODY, 0, 0) ||
        groups.addConsumer(this.#words, this.#root, this.#group, NOBODY, 0, 0)
      : 0;
    this.#own();
  }

  /** Reads the next part of the state of idempotent adds. `#consumers` counts the producers. */
  #readProducers(input: ValueInput): boolean {
    const span = this.#span;
    const numbers = this.#numbers;
    if (this.#stage === Stage.counters) {
      for (const at of [0, 2]) input.wideLength(numbers, at);
      if (!this.#old.restoreDropsProducers) this.#words.set(numbers.subarray(0, 4), this.#root + IDMP_ADDED);
      return true;
    }
    if (this.#stage === Stage.producers) {
      const [seconds, size] = [input.length(), input.length()];
      this.#consumers = input.length();
      if (!this.#old.restoreDropsProducers) this.#setLimits(seconds, size);
    } else if (this.#stage === Stage.producer) {
      input.string(span);
      this.#pending = input.length();
      this.#producer = { bytes: copyBytes(span.bytes, span.start, span.end), start: 0, end: span.length };
      this.#consumers--;
    } else {
      input.string(span);
      for (const at of [0, 2]) input.wideLength(this.#id, at);
      if (!this.#old.restoreDropsProducers) this.#addReceipt(span);
      this.#pending--;
    }
    this.#stage = this.#pending > 0 ? Stage.receipt : this.#consumers > 0 ? Stage.producer : Stage.counters;
    return false;
  }

  #setLimits(seconds: number, size: number): void {
    for (const [name, value] of [
      ['stream-idmp-duration', seconds],
      ['stream-idmp-maxsize', size],
    ] as const) {
      const { min, max } = REPLICATED_SETTING_RANGES[name];
      if (value < min || value > max) throw new ValueError(`a stream whose ${name} is ${value}, not ${min} to ${max}`);
    }
    this.#streams.form.producers.setLimits(this.#words, this.#root, seconds, size);
  }

  #addReceipt(ownId: ByteSpan): void {
    const { producers } = this.#streams.form;
    if (Math.max(this.#producer.end, ownId.end - ownId.start) > STREAM_ENTRY_BYTES_MAX)
      throw new ValueError(`a stream with a producer's name or id of more than ${STREAM_ENTRY_BYTES_MAX} bytes`);
    if (producers.findReceipt(this.#words, this.#root, this.#producer, ownId) !== 0)
      throw new ValueError('a stream that has an idempotent id twice');
    producers.add(this.#words, this.#root, this.#producer, ownId, this.#id, 0);
  }

  /** Reads the active times of one group's consumers (writer.ts). */
  note(h: Handle, { bytes, start, end }: ByteSpan): void {
    if (this.#old.consumersLackActiveTime) return;
    const streams = this.#streams;
    const { groups } = streams.form;
    const [words, root] = [streams.words(h), streams.root(h)];
    const view = new DataView(bytes.buffer, bytes.byteOffset + start, end - start);
    const numberAt = (i: number): number => Number(view.getBigUint64(8 * i, true));
    const cursor = new BTreeCursor();
    groups.names.seekRank(words, root + GROUPS, view.byteLength < 8 ? -1 : numberAt(0), cursor);
    if (!cursor.valid) throw new ValueError('a stream with active times of a group that it lacks');
    const group = cursor.handle;
    const [own, at] = [groups.words(group), groups.at(group) + GROUP_CONSUMERS];
    if (view.byteLength !== 8 * (1 + groups.consumers.size(own, at)))
      throw new ValueError('a stream whose active times do not match its consumers');
    streams.begin(this.#db!, h);
    groups.consumers.seekRank(own, at, 0, cursor);
    for (let i = 1; cursor.valid; cursor.next(), i++)
      groups.see(words, root, group, cursor.handle, groups.seenMsOf(cursor.handle), keptActive(numberAt(i) - 1));
    streams.endQuietly(this.#db!, h);
  }
}

/** Counts a block's live entries; −1: invalid (layout.ts). */
export function liveEntries(list: Listpack, { bytes, start, end }: ByteSpan): number {
  list.open(bytes, start, end - start);
  let p = start + 6;
  let isSound = true;
  /** Reads the next listpack entry, an integer from 0 on. */
  const count = (): number => {
    isSound &&= p !== list.end && list.isInteger(p) && list.integer(p).high === 0;
    const value = isSound ? list.integer(p).low : 0;
    if (isSound) p = list.after(p);
    return value;
  };
  const skip = (number: number): void => {
    for (let left = number; left > 0 && isSound; left--) {
      isSound = p !== list.end;
      if (isSound) p = list.after(p);
    }
  };
  const live = count();
  const deleted = count();
  const shared = count();
  skip(shared);
  isSound &&= count() === 0 && p !== list.end;
  const found = [0, 0];
  while (isSound && p !== list.end) {
    const flags = count();
    isSound &&= flags <= (DELETED | SAME_FIELDS);
    for (let i = 0; i < 2; i++) {
      isSound &&= p !== list.end && list.isInteger(p);
      skip(1);
    }
    const isSame = (flags & SAME_FIELDS) !== 0;
    const fields = isSame ? shared : count();
    skip(isSame ? fields : 2 * fields);
    isSound &&= count() === (isSame ? fields + 3 : 2 * fields + 4);
    found[flags & DELETED]!++;
  }
  return isSound && found[0] === live && found[1] === deleted ? live : -1;
}

/** Returns whether a snapshot keeps the time as it is. */
export const isTime = (timeMs: number): boolean => timeMs >= 0 && timeMs <= TIME_MS_MAX;
export const areConsumerTimes = (seenMs: number, activeMs: number): boolean =>
  isTime(seenMs) && (isTime(activeMs) || activeMs === NEVER);

/** Clamps a time to its range. */
const kept = (timeMs: number): number => Math.min(Math.max(0, timeMs), TIME_MS_MAX);
const keptActive = (timeMs: number): number => (timeMs < 0 ? NEVER : kept(timeMs));
