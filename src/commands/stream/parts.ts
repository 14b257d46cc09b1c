// Parts of a large stream (src/commands/parts/part.ts), with all its state. Ids and numbers of 64 bits travel as the
// words that layout.ts describes, each little-endian.
//
//   XHEAD     numbers seconds size              creates the stream. numbers: entries ever added; last, first and highest
//                                               deleted id; receipts ever added; duplicates refused
//   XBLOCKS   (id listpack)…
//   XGROUP    group numbers                     numbers: last delivered id, entries read
//   XCONSUMER group (consumer seen active)…
//   XPENDING  group consumer (id time count)…
//   XRELEASED group (id time count)…            in the order of their queue
//   XRECEIPTS producer (own-id id)…             oldest first
import { REPLICATED_SETTING_RANGES } from '../../base/replicated-settings.ts';
import type { Args } from '../../resp/args.ts';
import { type Handle, ValueType } from '../../store/keyspace/types.ts';
import { isListpack, Listpack } from '../../store/memory/listpack.ts';
import { spanAt } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { copyOf, type ValuePart, partsFrom } from '../parts/part.ts';
import type { GroupForm } from './group-form.ts';
import { ID_WORDS } from './ids.ts';
import {
  ADDED,
  BLOCKS,
  CONSUMER_PENDING,
  CONSUMER_WORDS,
  GROUP_CONSUMERS,
  GROUP_LAST_ID,
  GROUP_PENDING,
  GROUP_RELEASED,
  GROUP_WORDS,
  GROUPS,
  IDMP_ADDED,
  PRODUCER_WORDS,
  PRODUCERS,
  RECEIPT_ID,
  RECEIPT_WORDS,
  STREAM_ENTRY_BYTES_MAX,
} from './layout.ts';
import type { ProducerForm } from './producer-form.ts';
import { areConsumerTimes, isTime, liveEntries } from './reader.ts';
import type { Streams } from './streams.ts';
import { type FindRecord, treeAt } from './trees.ts';
import { streamsOf } from './values.ts';

const HEAD_WORDS = BLOCKS - ADDED;
const COUNTER_WORDS = PRODUCERS - IDMP_ADDED;
const GROUP_NUMBER_WORDS = GROUP_PENDING - GROUP_LAST_ID;

const bytesOf = (words: Uint32Array, at: number, count: number): Uint8Array =>
  new Uint8Array(words.slice(at, at + count).buffer);

function* each(records: Iterable<FindRecord>, elementOf: (handle: Handle) => ValuePart): Generator<ValuePart> {
  for (const find of records) yield elementOf(find());
}

export function* streamParts(streams: Streams, h: Handle, partBytes: number): Generator<ValuePart> {
  const { form } = streams;
  const { groups, producers } = form;
  const [words, root] = [streams.words(h), streams.root(h)];
  const numbers = [bytesOf(words, root + ADDED, HEAD_WORDS), bytesOf(words, root + IDMP_ADDED, COUNTER_WORDS)];
  yield ['XHEAD', Buffer.concat(numbers), producers.seconds(words, root), producers.size(words, root)];
  const list = new Listpack();
  const blockOf = (block: Handle): ValuePart => {
    form.open(block, list);
    const id = bytesOf(groups.words(block), groups.at(block), ID_WORDS);
    return [id, list.bytes.slice(list.start, list.start + list.totalBytes)];
  };
  yield* partsFrom(['XBLOCKS'], each(form.blocks.each(treeAt(words, root + BLOCKS)), blockOf), partBytes);
  for (const group of groups.names.each(treeAt(words, root + GROUPS))) yield* groupParts(groups, group, partBytes);
  for (const producer of producers.producers.each(treeAt(words, root + PRODUCERS))) {
    const head = ['XRECEIPTS', copyOf(producers.nameOf(producer(), PRODUCER_WORDS))];
    yield* partsFrom(head, Array.from(receiptsOf(producers, producer())), partBytes);
  }
}

function* groupParts(form: GroupForm, group: FindRecord, partBytes: number): Generator<ValuePart> {
  const name = copyOf(form.nameOf(group(), GROUP_WORDS));
  const consumers = (): Iterable<FindRecord> => form.consumers.each(form.treeIn(group, GROUP_CONSUMERS));
  const nameOf = (consumer: Handle): Uint8Array => copyOf(form.nameOf(consumer, CONSUMER_WORDS));
  const consumerOf = (consumer: Handle): ValuePart => [
    nameOf(consumer),
    form.seenMsOf(consumer),
    form.activeMsOf(consumer),
  ];
  const entryOf = (entry: Handle): ValuePart => [
    bytesOf(form.words(entry), form.at(entry), ID_WORDS),
    form.timeOf(entry),
    String(form.countOf(entry)),
  ];
  yield ['XGROUP', name, bytesOf(form.words(group()), form.at(group()) + GROUP_LAST_ID, GROUP_NUMBER_WORDS)];
  yield* partsFrom(['XCONSUMER', name], each(consumers(), consumerOf), partBytes);
  for (const consumer of consumers()) {
    const entries = form.pending.each(form.treeIn(consumer, CONSUMER_PENDING));
    yield* partsFrom(['XPENDING', name, nameOf(consumer())], each(entries, entryOf), partBytes);
  }
  yield* partsFrom(['XRELEASED', name], each(form.queues.each(form.treeIn(group, GROUP_RELEASED)), entryOf), partBytes);
}

function* receiptsOf(form: ProducerForm, producer: Handle): Generator<ValuePart> {
  for (let receipt = form.firstOf(producer); receipt !== 0; receipt = form.nextOf(receipt))
    yield [
      copyOf(form.nameOf(receipt, RECEIPT_WORDS)),
      bytesOf(form.words(receipt), form.at(receipt) + RECEIPT_ID, ID_WORDS),
    ];
}

// --- Adding. Argument 0 is the verb, and argument 1 the key. Each function returns false for a malformed part.

interface Target {
  readonly args: Args;
  readonly streams: Streams;
  readonly words: Uint32Array;
  readonly root: number;
}

const wordsAt = (args: Args, i: number, count: number): Uint32Array | undefined =>
  args.length(i) === 4 * count ? new Uint32Array(args.copy(i).buffer) : undefined;
/** Calls `add` with the first position of each element of `size` arguments, from `from` on. */
function forAll(args: Args, from: number, size: number, add: (i: number) => boolean): boolean {
  if (args.count < from || (args.count - from) % size !== 0) return false;
  for (let i = from; i < args.count; i += size) if (!add(i)) return false;
  return true;
}

function setHead({ args, streams, words, root }: Target): boolean {
  const numbers = args.count === 5 ? wordsAt(args, 2, HEAD_WORDS + COUNTER_WORDS) : undefined;
  const isWithin = (i: number, name: 'stream-idmp-duration' | 'stream-idmp-maxsize'): boolean =>
    args.integer(i) >= REPLICATED_SETTING_RANGES[name].min && args.integer(i) <= REPLICATED_SETTING_RANGES[name].max;
  if (numbers === undefined || !isWithin(3, 'stream-idmp-duration') || !isWithin(4, 'stream-idmp-maxsize'))
    return false;
  words.set(numbers.subarray(0, HEAD_WORDS), root + ADDED);
  words.set(numbers.subarray(HEAD_WORDS), root + IDMP_ADDED);
  streams.form.producers.setLimits(words, root, args.integer(3), args.integer(4));
  return true;
}

function addBlocks({ args, streams }: Target): boolean {
  const list = new Listpack();
  return forAll(args, 2, 2, (i) => {
    const id = wordsAt(args, i, ID_WORDS);
    const block = spanAt(args, i + 1);
    const entries = isListpack(block.bytes, block.start, block.end) ? liveEntries(list, block) : -1;
    return id !== undefined && entries >= 0 && streams.load(id, block.bytes, block.start, block.end, entries);
  });
}

/** Returns the group that argument 2 names, or 0. */
const groupOf = ({ args, streams, words, root }: Target): Handle =>
  args.count > 2 ? streams.form.groups.findGroup(words, root, args.bytes, args.start(2), args.end(2)) : 0;

function addGroup(target: Target): boolean {
  const { args, streams, words, root } = target;
  const { groups } = streams.form;
  const numbers = args.count === 4 ? wordsAt(args, 3, GROUP_NUMBER_WORDS) : undefined;
  if (numbers === undefined || groupOf(target) !== 0) return false;
  const group = groups.addGroup(words, root, args.bytes, args.start(2), args.end(2));
  groups.digestGroup(words, root, group, -1);
  groups.words(group).set(numbers, groups.at(group) + GROUP_LAST_ID);
  groups.digestGroup(words, root, group, 1);
  return true;
}

function addConsumers(target: Target): boolean {
  const { args, streams, words, root } = target;
  const { groups } = streams.form;
  const group = groupOf(target);
  const add = (i: number): boolean => {
    const [seenMs, activeMs] = [args.integer(i + 1), args.integer(i + 2)];
    if (!areConsumerTimes(seenMs, activeMs)) return false;
    if (groups.findConsumer(group, args.bytes, args.start(i), args.end(i)) !== 0) return false;
    const consumer = groups.addConsumer(words, root, group, args.bytes, args.start(i), args.end(i));
    groups.see(words, root, group, consumer, seenMs, activeMs);
    return true;
  };
  return group !== 0 && forAll(args, 3, 3, add);
}

/** Adds pending entries from argument `from` on. Consumer 0 releases them. */
function addEntries({ args, streams, words, root }: Target, group: Handle, consumer: Handle, from: number): boolean {
  const { groups } = streams.form;
  return forAll(args, from, 3, (i) => {
    const [id, timeMs, count = -1n] = [wordsAt(args, i, ID_WORDS), args.integer(i + 1), args.integer64(i + 2)];
    if (id === undefined || !isTime(timeMs) || count < 0n || groups.findPending(group, id, 0) !== 0) return false;
    groups.addPending(words, root, group, consumer, id, 0, timeMs, count);
    return true;
  });
}

function addPending(target: Target): boolean {
  const { args, streams } = target;
  const group = groupOf(target);
  if (group === 0 || args.count < 4) return false;
  const consumer = streams.form.groups.findConsumer(group, args.bytes, args.start(3), args.end(3));
  return consumer !== 0 && addEntries(target, group, consumer, 4);
}

function addReleased(target: Target): boolean {
  const group = groupOf(target);
  return group !== 0 && addEntries(target, group, 0, 3);
}

function addReceipts({ args, streams, words, root }: Target): boolean {
  const { producers } = streams.form;
  return forAll(args, 3, 2, (i) => {
    const [producer, ownId, id] = [spanAt(args, 2), spanAt(args, i), wordsAt(args, i + 1, ID_WORDS)];
    if (id === undefined || producers.findReceipt(words, root, producer, ownId) !== 0) return false;
    producers.add(words, root, producer, ownId, id, 0);
    return true;
  });
}

const ADDERS: Readonly<Record<string, (target: Target) => boolean>> = {
  XHEAD: setHead,
  XBLOCKS: addBlocks,
  XGROUP: addGroup,
  XCONSUMER: addConsumers,
  XPENDING: addPending,
  XRELEASED: addReleased,
  XRECEIPTS: addReceipts,
};

export const STREAM_VERBS: readonly string[] = Object.keys(ADDERS);

/** Adds a part whose verb is one of STREAM_VERBS. After a malformed one the caller must delete the stream. */
export function addStreamPart(context: CommandContext): boolean {
  const { args, db, keyspace } = context;
  const streams = streamsOf(keyspace);
  const verb = args.latin1(0);
  const found = context.lookupWrite(1);
  if (verb === 'XHEAD' ? found !== 0 : found === 0 || keyspace.type(found) !== ValueType.stream) return false;
  for (let i = 2; i < args.count; i++) if (args.length(i) > STREAM_ENTRY_BYTES_MAX) return false;
  if (found !== 0) streams.begin(db, found);
  const h = found || streams.create(db, args.bytes, args.start(1), args.end(1));
  const isSound = ADDERS[verb]!({ args, streams, words: streams.words(h), root: streams.root(h) });
  streams.end(db, h);
  return isSound;
}
