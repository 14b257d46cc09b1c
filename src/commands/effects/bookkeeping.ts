// HOLDFAST EFFECT: sets state that a client can observe and that no command of Redis can set, in a cluster that gets
// the changes of another. The functions that state such an effect stand beside the code that applies it.
//
//   CONSUMER key group consumer seen-ms active-ms    creates the consumer if it is missing
//   RECEIPT key producer own-id id                   an idempotent add
//   DUPLICATE key                                    an idempotent add that was refused
//   FORGET key time-ms count [producer]              drops the oldest receipts that have expired at that time
//   ITEM key flags cas state                         makes a string an item of memcached
//   PURGE key id                                     removes a stream's deleted entries above this id
import { UNKNOWN_EFFECT } from '../../base/refusals/frozen-link.ts';
import { ITEM_STATE_MAX } from '../../store/keyspace/item.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import { spanAt } from '../arguments.ts';
import { replyOutcome } from '../common/reply-forms.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import type { Gauge } from '../growth/gauge.ts';
import { type CommandSpec, family } from '../spec.ts';
import { findGroup, noSuchGroup } from '../stream/groups.ts';
import { addingReceipt } from '../stream/growth.ts';
import { addReceipt, forgetReceipts } from '../stream/idempotence.ts';
import { addOne, IDMP_DUPLICATES, STREAM_ENTRY_BYTES_MAX } from '../stream/layout.ts';
import { areConsumerTimes } from '../stream/reader.ts';
import { badId, idAt, streamsOf, tooLarge } from '../stream/values.ts';
import { lengthAt, moving } from '../string/growth.ts';
import { fitsItem, setTrailer } from '../string/items.ts';
import { Audience, type Propagation } from './effects.ts';
import { noEvents } from './events.ts';

const KEY = 3;

/** Returns an error text, or undefined once the effect is applied. */
type Apply = (context: CommandContext, key: Handle) => string | undefined;

/** Runs a change of a stream that has no event. */
function quietly({ db, keyspace }: CommandContext, key: Handle, change: () => void): undefined {
  const streams = streamsOf(keyspace);
  streams.begin(db, key);
  change();
  streams.endQuietly(db, key);
}

const consumer: Apply = (context, key) => {
  const { args } = context;
  const [seenMs, activeMs] = [args.integer(6), args.integer(7)];
  if (!areConsumerTimes(seenMs, activeMs)) return Errors.notInteger;
  const group = findGroup(context, key, 4);
  if (group === undefined) return noSuchGroup(context, KEY, 4);
  const { form, handle, root, words } = group;
  return quietly(context, key, () => {
    const found =
      group.findConsumer(context, 5) || form.addConsumer(words, root, handle, args.bytes, args.start(5), args.end(5));
    form.see(words, root, handle, found, seenMs, activeMs);
  });
};

const receipt: Apply = (context, key) => {
  const { args, keyspace } = context;
  const id = idAt(args, 6);
  if (id === undefined) return badId;
  if (Math.max(args.length(4), args.length(5)) > STREAM_ENTRY_BYTES_MAX) return tooLarge;
  const identity = { producer: spanAt(args, 4), ownId: spanAt(args, 5) };
  return quietly(context, key, () => addReceipt(keyspace, key, identity, id));
};

const duplicate: Apply = (context, key) => {
  const streams = streamsOf(context.keyspace);
  return quietly(context, key, () => addOne(streams.words(key), streams.root(key) + IDMP_DUPLICATES));
};

const forget: Apply = (context, key) => {
  const { args, keyspace } = context;
  const [timeMs, count] = [args.integer(4), args.integer(5)];
  if (!(timeMs >= 0 && count >= 0)) return Errors.notInteger;
  const producer = args.count > 6 ? spanAt(args, 6) : undefined;
  return quietly(context, key, () => forgetReceipts(keyspace, key, timeMs, count, producer));
};

const item: Apply = ({ args, db, keyspace }, key) => {
  const [flags, cas, state] = [args.integer(4), args.integer(5), args.integer(6)];
  if (!(flags >= 0 && flags < 2 ** 32 && cas >= 0 && state >= 0 && state <= ITEM_STATE_MAX)) return Errors.notInteger;
  if (!fitsItem(keyspace, key)) return 'ERR the string is too long for an item';
  setTrailer(keyspace, db, key, { flags, cas, state });
  return undefined;
};

const purge: Apply = (context, key) => {
  const id = idAt(context.args, 4);
  return id === undefined ? badId : quietly(context, key, () => streamsOf(context.keyspace).purgeAbove(id));
};

const KINDS = [
  { name: 'CONSUMER', counts: [8], type: 'stream', apply: consumer },
  { name: 'RECEIPT', counts: [7], type: 'stream', apply: receipt },
  { name: 'DUPLICATE', counts: [4], type: 'stream', apply: duplicate },
  { name: 'FORGET', counts: [6, 7], type: 'stream', apply: forget },
  { name: 'ITEM', counts: [7], type: 'string', apply: item },
  { name: 'PURGE', counts: [5], type: 'stream', apply: purge },
];

function applyEffect(context: CommandContext): string | undefined {
  const { args, keyspace, old } = context;
  const kinds = old.lacksPurgeEffect ? KINDS.filter(({ apply }) => apply !== purge) : KINDS;
  const kind = kinds.find(({ name }) => args.is(2, name));
  if (kind === undefined) return `${UNKNOWN_EFFECT} ${kinds.map(({ name }) => name).join(', ')}`;
  if (!kind.counts.includes(args.count)) return Errors.syntax;
  const key = context.lookupWrite(KEY);
  if (key === 0) return Errors.noSuchKey;
  if (keyspace.typeName(key) !== kind.type) return Errors.wrongType;
  const error = kind.apply(context, key);
  if (error === undefined) context.dirty++;
  return error;
}

/** Bounds a receipt, a consumer, or the trailer of a string, which moves to a longer block. */
function effectGrowth(gauge: Gauge): number {
  const length = lengthAt(gauge, KEY);
  return length > 0 ? moving(gauge, length, length) : addingReceipt();
}

const toHoldfast: Propagation = (effects, { args }) => effects.writeArgs(effects.keys.all[0], args, Audience.holdfast);

export const effectSubcommand: CommandSpec = family({ group: 'holdfast' })('effect', {
  usage: 'kind key [arg...]',
  arity: -4,
  flags: ['write', 'admin', 'noscript'],
  keys: { first: KEY, last: KEY, step: 1 },
  keyFlags: ['RW', 'update'],
  since: '0.1.0',
  summary: "Sets the bookkeeping of a key to another cluster's",
  grows: effectGrowth,
  propagates: toHoldfast,
  events: noEvents,
  handler: (context) => replyOutcome(context.reply, applyEffect(context)),
});
