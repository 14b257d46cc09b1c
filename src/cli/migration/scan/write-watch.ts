// Watches one master of the source for writes during a cut-over, and names the keys that its notifications show.
//
// What must hold: a write is excused only if notifications for the keys of --ignore-keys account for it. Counters and
// notifications come on two connections, so a reading of the counters is used only if no such notification has arrived
// between its request and the draining of the subscription. It is then known which notifications it includes.
import { latin1Of } from '../../../base/latin1.ts';
import { globMatchText } from '../../../commands/common/glob.ts';
import { nameOf } from '../../../store/rdb/error.ts';
import type { ChangeFeed } from './change-feed.ts';
import { changeBetween, type Info } from './source-changes.ts';
import type { SourceServer } from './source-server.ts';
import type { Notification } from './subscription.ts';

const KEYS_NAMED_MAX = 5;
const READINGS_MAX = 100;
/** Events for the expiry of fields and members. A `del` follows at once if they were their key's last. */
const ELEMENT_LAPSES: ReadonlySet<string> = new Set(['hexpired', 'sexpired']);

export type WatchedFeed = Pick<ChangeFeed, 'drain' | 'listener'> & {
  readonly server: Pick<SourceServer, 'address' | 'info'>;
};

/** Patterns are text from the command line, and keys are bytes. */
export const matchesAny = (patterns: readonly string[], key: Uint8Array): boolean =>
  patterns.some((pattern) => globMatchText(Buffer.from(pattern).toString('latin1'), latin1Of(key)));

class KeyNames {
  readonly #names = new Set<string>();
  #hasMore = false;

  add({ db, key }: Notification): void {
    const name = nameOf({ bytes: key, start: 0, end: key.length }) + (db === 0 ? '' : ` of database ${db}`);
    if (this.#names.size < KEYS_NAMED_MAX) this.#names.add(name);
    else this.#hasMore ||= !this.#names.has(name);
  }

  /** Empty without keys. */
  get text(): string {
    return [...this.#names].join(', ') + (this.#hasMore ? ' and more' : '');
  }
}

/** Notifications since the first reading. */
class Notified {
  /** Notifications for ignored keys by event, for each kind of channel. */
  readonly #ignored = { event: new Map<string, number>(), space: new Map<string, number>() };
  /** Database and key of each kind of channel's latest notification, if that was for the expiry of elements. */
  readonly #lapsed: Partial<Record<Notification['channel'], string | undefined>> = {};
  /** A `del` was taken for the end of a key whose last element has expired. */
  #hasEmptied = false;
  readonly ignoredKeys = new KeyNames();
  readonly otherKeys = new KeyNames();
  ignoredCount = 0;

  add(notification: Notification, isIgnored: boolean): void {
    const { channel, db, event, key } = notification;
    const name = `${db} ${latin1Of(key)}`;
    const isEmptied = event === 'del' && this.#lapsed[channel] === name;
    this.#lapsed[channel] = ELEMENT_LAPSES.has(event) ? name : undefined;
    this.#hasEmptied ||= isEmptied;
    if (event === 'expired' || ELEMENT_LAPSES.has(event) || isEmptied) return;
    (isIgnored ? this.ignoredKeys : this.otherKeys).add(notification);
    if (!isIgnored) return;
    this.#ignored[channel].set(event, (this.#ignored[channel].get(event) ?? 0) + 1);
    this.ignoredCount++;
  }

  /** Returns the number of notifications for each event, unless another key has changed too. */
  get excuses(): ReadonlyMap<string, number> {
    const { event, space } = this.#ignored;
    if (this.otherKeys.text !== '') return new Map();
    const excuses = new Map(event.size > 0 ? event : space);
    // A client's DEL may have been taken for such an end, and only its call shows it.
    if (this.#hasEmptied) excuses.delete('del');
    return excuses;
  }
}

export class WriteWatch {
  readonly #feed: WatchedFeed;
  readonly #patterns: readonly string[];
  #notified = new Notified();
  #before: Info = new Map();
  /** No notification for an ignored key lay next to the first reading. */
  #isAligned = false;

  /** `patterns` are those of --ignore-keys. */
  constructor(feed: WatchedFeed, patterns: readonly string[]) {
    this.#feed = feed;
    this.#patterns = patterns;
  }

  /** Ignored keys that have changed, or empty. */
  get ignoredKeys(): string {
    return this.#notified.ignoredKeys.text;
  }

  /** Takes the first reading, and returns it. */
  async begin(): Promise<Info> {
    const feed = this.#feed;
    feed.listener = (notification) => this.#notified.add(notification, matchesAny(this.#patterns, notification.key));
    await feed.drain();
    this.#isAligned = false;
    for (let tries = 0; tries < READINGS_MAX && !this.#isAligned; tries++) {
      this.#notified = new Notified();
      this.#before = await feed.server.info();
      await feed.drain();
      this.#isAligned = this.#notified.ignoredCount === 0;
    }
    return this.#before;
  }

  /** Returns a sentence if the master's data may have changed since `begin`, other than in ignored keys. */
  async change(): Promise<string | undefined> {
    const [feed, notified] = [this.#feed, this.#notified];
    const { address } = feed.server;
    for (let tries = 0; tries < READINGS_MAX && this.#isAligned; tries++) {
      const count = notified.ignoredCount;
      const after = await feed.server.info();
      if (changeBetween(this.#before, after) === undefined) return undefined;
      const isComplete = await feed.drain();
      if (notified.ignoredCount !== count) continue;
      const change = changeBetween(this.#before, after, isComplete ? notified.excuses : undefined);
      return change && `${address} ${change}${this.#explanation(isComplete)}`;
    }
    return `${address} changes the keys of --ignore-keys so often that its counters can't be compared`;
  }

  #explanation(isComplete: boolean): string {
    const { ignoredKeys, otherKeys } = this.#notified;
    if (otherKeys.text !== '') return `; its notifications name ${otherKeys.text}`;
    if (this.#patterns.length === 0) return '';
    if (!isComplete) return ', and --ignore-keys could excuse nothing, since notifications were lost';
    return ignoredKeys.text === ''
      ? ', and has notified no change of a key in --ignore-keys'
      : `, which the notifications for ${ignoredKeys.text} do not account for`;
  }

  end(): void {
    this.#feed.listener = undefined;
  }
}
