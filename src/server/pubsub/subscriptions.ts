// Subscriptions of this node's clients: tables from names to clients and from clients to names. Names are latin1, to
// hold any bytes.
//
// What must hold: both tables agree; neither has names without clients or clients without names.
import { latin1Of } from '../../base/latin1.ts';
import type { PublicationKind, SubscriptionKind, SubscriptionQuery } from '../../commands/api.ts';
import { globMatch } from '../../commands/common/glob.ts';
import { SessionMode, type HasModes } from '../sessions/session-modes.ts';
import { messageFrames } from './frames.ts';

export interface Subscriber extends HasModes {
  readonly protocol: 2 | 3;
}

interface Listeners<S> {
  readonly name: Uint8Array;
  readonly clients: Set<S>;
}

/** Sets keep the order of subscription. */
type Own = Readonly<Record<SubscriptionKind, Set<string>>> & { bytes: number };

/** Memory of a subscription without its name, which is stored twice. */
const SUBSCRIPTION_BYTES = 500;
const bytesOf = (name: string): number => SUBSCRIPTION_BYTES + 2 * name.length;

const NOTHING: ReadonlySet<string> = new Set();

/** Limits for comparing bytes again in one channel's name. Patterns shorter than the factor never reach them. */
const AGAIN_MIN = 2 ** 22;
const AGAIN_FACTOR = 16;

/** Undefined if the comparison takes too long. */
function matches(pattern: Uint8Array, name: Uint8Array): boolean | undefined {
  const budget = { left: AGAIN_MIN + AGAIN_FACTOR * name.length };
  const isMatch = globMatch(pattern, 0, pattern.length, name, 0, name.length, false, budget);
  return budget.left < 0 ? undefined : isMatch;
}

export interface Delivery<S> {
  push(client: S, frame: Uint8Array): void;
  /** Ends the client's subscriptions because a pattern takes too long. */
  refuse(client: S, reason: string): void;
}

export class Subscriptions<S extends Subscriber> {
  readonly #listeners: Readonly<Record<SubscriptionKind, Map<string, Listeners<S>>>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };
  readonly #clients = new Map<S, Own>();

  get clients(): number {
    return this.#clients.size;
  }

  has(client: S): boolean {
    return (client.modes & SessionMode.subscribed) !== 0;
  }

  size(kind: SubscriptionKind): number {
    return this.#listeners[kind].size;
  }

  of(client: S, kind: SubscriptionKind): ReadonlySet<string> {
    return this.#clients.get(client)?.[kind] ?? NOTHING;
  }

  bytesOf(client: S): number {
    return this.#clients.get(client)?.bytes ?? 0;
  }

  /** Counts channels and patterns together, or shard channels. */
  #countOf(client: S, kind: SubscriptionKind): number {
    const own = this.#clients.get(client);
    if (own === undefined) return 0;
    return kind === 'shard' ? own.shard.size : own.channel.size + own.pattern.size;
  }

  add(client: S, kind: SubscriptionKind, name: string): number {
    let own = this.#clients.get(client);
    if (own === undefined)
      this.#clients.set(client, (own = { channel: new Set(), pattern: new Set(), shard: new Set(), bytes: 0 }));
    client.modes |= SessionMode.subscribed;
    if (!own[kind].has(name)) own.bytes += bytesOf(name);
    own[kind].add(name);
    const table = this.#listeners[kind];
    const listeners = table.get(name);
    if (listeners === undefined) table.set(name, { name: Buffer.from(name, 'latin1'), clients: new Set([client]) });
    else listeners.clients.add(client);
    return this.#countOf(client, kind);
  }

  remove(client: S, kind: SubscriptionKind, name: string): number {
    const own = this.#clients.get(client);
    if (own?.[kind].delete(name) === true) {
      own.bytes -= bytesOf(name);
      this.#unlist(client, kind, name);
      if (own.channel.size + own.pattern.size + own.shard.size === 0) this.removeAll(client);
    }
    return this.#countOf(client, kind);
  }

  #unlist(client: S, kind: SubscriptionKind, name: string): void {
    const table = this.#listeners[kind];
    const listeners = table.get(name);
    if (listeners === undefined) return;
    listeners.clients.delete(client);
    if (listeners.clients.size === 0) table.delete(name);
  }

  removeAll(client: S): void {
    const own = this.#clients.get(client);
    if (own === undefined) return;
    this.#clients.delete(client);
    client.modes &= ~SessionMode.subscribed;
    for (const kind of ['channel', 'pattern', 'shard'] as const)
      for (const name of own[kind]) this.#unlist(client, kind, name);
  }

  /** Returns false if no client would get a message on this channel. Does not match patterns. */
  mayHear(kind: PublicationKind, channel: Uint8Array): boolean {
    return (kind === 'channel' && this.#listeners.pattern.size > 0) || this.#find(kind, channel) !== undefined;
  }

  #find(kind: PublicationKind, channel: Uint8Array): Listeners<S> | undefined {
    const table = this.#listeners[kind];
    if (table.size === 0) return undefined;
    return table.get(latin1Of(channel));
  }

  /** Sends the message to each subscriber, those of the channel first, as in Redis. Returns the number of messages. */
  deliver(kind: PublicationKind, channel: Uint8Array, message: Uint8Array, to: Delivery<S>): number {
    let sent = 0;
    const send = (clients: ReadonlySet<S>, args: readonly (string | Uint8Array)[]): void => {
      const frames = messageFrames(args);
      for (const client of clients) to.push(client, frames.of(client.protocol));
      sent += clients.size;
    };
    const listeners = this.#find(kind, channel);
    if (listeners !== undefined) send(listeners.clients, [kind === 'shard' ? 'smessage' : 'message', channel, message]);
    if (kind === 'shard') return sent;
    for (const { name, clients } of this.#listeners.pattern.values()) {
      const isMatch = matches(name, channel);
      if (isMatch === true) send(clients, ['pmessage', name, channel, message]);
      if (isMatch !== undefined) continue;
      for (const client of clients) {
        this.removeAll(client);
        to.refuse(client, `a pattern of ${name.length} bytes takes too long for a channel of ${channel.length}`);
      }
    }
    return sent;
  }

  /** Leaves out names without subscribers. */
  count({ kind, names, glob }: SubscriptionQuery): Map<string, number> {
    const counts = new Map<string, number>();
    const table = this.#listeners[kind];
    if (names !== undefined) {
      for (const name of names) {
        const size = table.get(name)?.clients.size ?? 0;
        if (size > 0) counts.set(name, size);
      }
      return counts;
    }
    const pattern = Buffer.from(glob ?? '*', 'latin1');
    for (const [text, { name, clients }] of table) if (matches(pattern, name) === true) counts.set(text, clients.size);
    return counts;
  }
}
