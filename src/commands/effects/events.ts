// EventRules for the keyspace events of a write, for the field `events` of its declaration. They follow Redis, where most
// commands have one event for each key that they change.
// test/commands/differential-notifications.test.ts compares all write commands with redis-server.
import type { NotificationClass } from '../../base/notification-classes.ts';
import { parseStringOptions, stringOptions } from '../arguments.ts';
import type { Args } from '../../resp/args.ts';
import type { ChangedKey } from './changed-keys.ts';
import type { EventRule, Notify } from './effects.ts';

/** Publishes the event, and "del" after it if the key is gone. */
export const eventThenDel =
  (letter: NotificationClass, event: string | ((args: Args) => string)): EventRule =>
  (notify, args, keys) => {
    const name = typeof event === 'string' ? event : event(args);
    for (const key of keys) {
      if (key.isNew) notify('n', 'new', key);
      notify(letter, name, key, key.fields);
      if (key.isGone) notify('g', 'del', key);
    }
  };

/** Publishes the event, or only "del" if the key is gone. */
export const eventOrDel =
  (letter: NotificationClass, event: string | ((args: Args) => string)): EventRule =>
  (notify, args, keys) => {
    for (const key of keys) {
      if (key.isNew) notify('n', 'new', key);
      if (key.isGone) notify('g', 'del', key);
      else notify(letter, typeof event === 'string' ? event : event(args), key);
    }
  };

function notifyOverwritten(notify: Notify, key: ChangedKey): void {
  if (key.isNew) return;
  notify('o', 'overwritten', key);
  if (key.isRetyped) notify('c', 'type_changed', key);
}

function notifyStored(notify: Notify, key: ChangedKey): void {
  if (key.isNew) notify('n', 'new', key);
  else notifyOverwritten(notify, key);
}

/** Publishes the events of a write that replaces a whole value, or only "del" if the key is gone. */
export const storeEvents =
  (letter: NotificationClass, event: string): EventRule =>
  (notify, _args, keys) => {
    for (const key of keys) {
      if (key.isGone) notify('g', 'del', key);
      else {
        notifyStored(notify, key);
        notify(letter, event, key);
      }
    }
  };

export const plainSetEvents = storeEvents('$', 'set');

export const hasKeyword = (args: Args, from: number, ...keywords: string[]): boolean => {
  for (let i = from; i < args.count; i++) if (keywords.some((keyword) => args.is(i, keyword))) return true;
  return false;
};

const setEventsWhen =
  (expires: (args: Args) => boolean): EventRule =>
  (notify, args, keys) => {
    plainSetEvents(notify, args, keys);
    for (const key of keys) if (!key.isGone && expires(args)) notify('g', 'expire', key);
  };

/** Yields the arguments at these positions. */
export function* fieldsAt(args: Args, places: readonly number[]): Iterable<string> {
  for (const i of places) yield args.latin1(i);
}

/** Returns the arguments [first, end) that are pairs of field and value. */
export type PairsOf = (args: Args) => { readonly first: number; readonly end: number };

function* fieldsOfPairs(args: Args, pairsOf: PairsOf): Iterable<string> {
  const { first, end } = pairsOf(args);
  for (let i = first; i < end; i += 2) yield args.latin1(i);
}

/** Publishes the event of a write that sets fields. By default all arguments after the key are pairs. */
export const setFieldsEvents =
  (event: string, pairsOf: PairsOf = ({ count }) => ({ first: 2, end: count })): EventRule =>
  (notify, args, keys) => {
    for (const key of keys) {
      if (key.isNew) notify('n', 'new', key);
      notify('h', event, key, fieldsOfPairs(args, pairsOf));
    }
  };

/** Publishes an event for each value, even of the same key. MSETEX counts its pairs, and may set a deadline. */
export const setManyEvents: EventRule = (notify, args, keys) => {
  const byName = new Map(keys.map((key) => [key.name, key]));
  const known = new Set<ChangedKey>();
  const [from, to] = args.is(0, 'MSETEX') ? [2, 2 + 2 * args.integer(1)] : [1, args.count];
  const expires = hasKeyword(args, to, 'EX', 'PX', 'EXAT', 'PXAT');
  for (let i = from; i < to; i += 2) {
    const key = byName.get(args.latin1(i));
    if (key === undefined) continue;
    if (known.has(key)) notify('o', 'overwritten', key);
    else notifyStored(notify, key);
    known.add(key);
    if (expires) notify('g', 'expire', key);
    notify('$', 'set', key);
  }
};

/**
 * Publishes the events of an element that moves between the ends `from` and `to` of two lists, at arguments 1 and 2.
 * The target's event comes first.
 */
const listMoveEvents =
  (from: (args: Args) => string, to: (args: Args) => string): EventRule =>
  (notify, args, keys) => {
    const target = keys.find(({ name }) => name === args.latin1(2));
    const source = keys.find(({ name }) => name === args.latin1(1));
    if (target === undefined || source === undefined) return;
    if (target.isNew) notify('n', 'new', target);
    notify('l', `${to(args)}push`, target);
    notify('l', `${from(args)}pop`, source);
    if (source.isGone) notify('g', 'del', source);
  };

const arrive = (notify: Notify, letter: NotificationClass, event: string, key: ChangedKey | undefined): void => {
  if (key === undefined) return;
  notify('n', 'new', key);
  notify(letter, event, key);
  notifyOverwritten(notify, key);
};

export const renameEvents: EventRule = (notify, args, keys) => {
  const target = keys.find(({ name }) => name === args.latin1(2));
  const source = keys.find(({ name }) => name === args.latin1(1));
  if (target === undefined || source === undefined || target === source) return;
  notify('n', 'new', target);
  notify('g', 'rename_from', source);
  notify('g', 'rename_to', target);
  notifyOverwritten(notify, target);
};

export const moveEvents: EventRule = (notify, _args, keys) => {
  const target = keys.find(({ isGone }) => !isGone);
  const source = keys.find(({ isGone }) => isGone);
  if (target === undefined || source === undefined) return;
  notify('n', 'new', target);
  notify('g', 'move_from', source);
  notify('g', 'move_to', target);
};

export const setMoveEvents: EventRule = (notify, args, keys) => {
  for (const key of keys) eventThenDel('s', key.name === args.latin1(1) ? 'srem' : 'sadd')(notify, args, [key]);
};

/** Publishes the events of an expired key, or of a hash with expired fields. The key is gone with the last field. */
export const notifyExpired = (notify: Notify, key: ChangedKey): void => {
  if (key.isGone && key.hasDeadline && key.expiredFields === undefined) return notify('x', 'expired', key);
  notify('h', 'hexpired', key, key.expiredFields);
  if (key.isGone) notify('g', 'del', key);
};

const left = (): string => 'l';
const right = (): string => 'r';
const side =
  (at: number) =>
  (args: Args): string =>
    args.is(at, 'LEFT') ? 'l' : 'r';
/** Finds the event by the end that LMPOP and its like name after the keys. */
export const eventByEnd =
  (from: number, keyword: string, one: string, other: string) =>
  (args: Args): string =>
    args.is(from + 1 + args.integer(from), keyword) ? one : other;

/** Marks a write without events, or one whose handler reports them (Effects.notify). */
export const noEvents: EventRule = () => undefined;

/** Marks a write without events of its own, which may create a key. */
export const onlyNewEvent: EventRule = (notify, _args, keys) => {
  for (const key of keys) if (key.isNew) notify('n', 'new', key);
};
export const expireEvent = eventOrDel('g', 'expire');
export const delEvent = eventOrDel('g', 'del');

/** Publishes the events of a value that a memcached client has stored. An exptime in the past deletes the key. */
export const storeItemEvents =
  (event: string): EventRule =>
  (notify, args, keys) => {
    (event === 'set' ? plainSetEvents : eventOrDel('$', event))(notify, args, keys);
    for (const key of keys) if (event === 'set' && key.hasDeadline && !key.isGone) notify('g', 'expire', key);
  };

/** An item that is only marked stale has no event, unless the option T gives it a deadline. */
export const removeItemEvents: EventRule = (notify, args, keys) => {
  const setsDeadline = [3, 4, 5].some((i) => i < args.count && args.latin1(i).startsWith('T'));
  if (keys[0]?.isGone === true || setsDeadline) touchItemEvents(notify, args, keys);
};

export const touchItemEvents: EventRule = (notify, args, keys) =>
  eventOrDel('g', keys[0]?.hasDeadline === true ? 'expire' : 'persist')(notify, args, keys);

export const vivifyItemEvents: EventRule = (notify, args, keys) =>
  (keys[0]?.isNew === true ? storeItemEvents('set') : touchItemEvents)(notify, args, keys);

export const setEvents = setEventsWhen((args) => parseStringOptions(args, 3, 'set') && stringOptions.expireAt !== 0);
export const setAndExpireEvents = setEventsWhen(() => true);
export const lmoveEvents = listMoveEvents(side(3), side(4));
export const rpoplpushEvents = listMoveEvents(right, left);
export const copyEvents: EventRule = (notify, _args, keys) => arrive(notify, 'g', 'copy_to', keys[0]);
export const restoreEvents: EventRule = (notify, args, keys) =>
  keys[0]?.isGone === true ? delEvent(notify, args, keys) : arrive(notify, 'g', 'restore', keys[0]);
