// Keyspace notifications: each node makes them from the effects of the writes that it applies, for its own clients.
//
// What must hold: nothing here influences the state. While no client of this node listens, no effects are gathered for it.
import { latin1Of } from '../../base/latin1.ts';
import { EVENT_FIELD_OVERHEAD_BYTES, EVENT_FIELDS_BYTES_MAX } from '../../base/limits.ts';
import { hasClass, hasFieldChannels } from '../../base/notification-classes.ts';
import type { CommandContext } from '../../commands/context.ts';
import type { Effects, Notify } from '../../commands/effects/effects.ts';
import { notifyExpired } from '../../commands/effects/events.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { EffectListener, EffectStream } from '../effects/effect-stream.ts';

export interface KeyEventsHost {
  /** Returns whether a client of this node has a subscription or caches keys. */
  hasListeners(): boolean;
  hasCaches(): boolean;
  /** Notifies clients that cache the key. `by` is the client of this node that changed it, or 0. */
  changed(key: string, by: number): void;
  allChanged(): void;
  /** Returns notify-keyspace-events as bits. */
  classes(): number;
  /** Returns whether another shard has the key. That shard reports its changes. */
  isForeign(key: string): boolean;
  /** Publishes to the subscribers of this node, or of all nodes, once the writes so far are final. */
  publish(channel: Uint8Array, message: Uint8Array, everywhere: boolean): void;
  /** Called when a change could not be noted. */
  failed(thrown: unknown): void;
}

/** Commands that look at a key without reading it. */
const PEEKS: ReadonlySet<string> = new Set(['encoding', 'freq', 'idletime', 'refcount']);

/** Returns the first fields, as many as one event may name. Each counts the key too, which its own channel repeats. */
function boundedFields(key: string, fields: Iterable<string>): string[] {
  const taken: string[] = [];
  let bytes = 0;
  for (const field of fields) {
    bytes += key.length + field.length + EVENT_FIELD_OVERHEAD_BYTES;
    if (bytes > EVENT_FIELDS_BYTES_MAX) break;
    taken.push(field);
  }
  return taken;
}

const withLength = (name: string): string => `${name.length}:${name}`;

export class KeyEvents implements EffectListener {
  readonly audience = 0;
  readonly commandBytesMax = 0;
  readonly #host: KeyEventsHost;
  readonly #stream: EffectStream;
  #keyspace: Keyspace | undefined;

  constructor(host: KeyEventsHost, stream: EffectStream) {
    this.#host = host;
    this.#stream = stream;
  }

  /** Called before each entry. Listens if any client needs it. */
  watch(keyspace: Keyspace): void {
    // A snapshot has replaced the keyspace, so everything that clients cache may have changed.
    if (keyspace !== this.#keyspace && this.#keyspace !== undefined) this.#host.allChanged();
    this.#keyspace = keyspace;
    const isWanted = this.#host.hasListeners();
    if (isWanted === this.#stream.has(this)) return;
    if (isWanted) this.#stream.add(this, keyspace);
    else this.#stream.remove(this);
  }

  /** The host holds notifications back. A needless invalidation does no harm. */
  save(): undefined {
    return undefined;
  }

  failed(thrown: unknown): void {
    this.#host.failed(thrown);
  }

  onEffects({ cause, events, keys }: Effects, { args, sessionId, command }: CommandContext): void {
    const host = this.#host;
    if (keys.areDatabases) host.allChanged();
    if (host.classes() === 0 && !host.hasCaches()) return;
    const changed = keys.all.filter(({ isVisible }) => isVisible);
    for (const { name } of keys.expired) host.changed(name, 0);
    for (const { name } of changed) host.changed(name, cause === undefined ? sessionId : 0);
    if (host.classes() === 0) return;
    const notify = this.#notify;
    for (const key of keys.expired) notifyExpired(notify, key);
    if (cause === 'expired') for (const key of changed) notifyExpired(notify, key);
    else if (cause === 'evicted') for (const key of changed) notify('e', 'evicted', key);
    else if (changed.length > 0) {
      for (const key of changed) if (key.expiredFields !== undefined) notify('h', 'hexpired', key, key.expiredFields);
      command?.events?.(notify, args, changed);
    }
    for (const { letter, event, key, fields } of events) notify(letter, event, key, fields);
  }

  /** Reports a missing key. Only this node knows of a read, unless a script runs it, which all nodes do. */
  missed({ command, db, isInScript, mode }: CommandContext, bytes: Uint8Array, start: number, end: number): void {
    if (!hasClass(this.#host.classes(), 'm') || PEEKS.has(command?.name ?? '')) return;
    const key = latin1Of(bytes, start, end);
    this.#publish('keymiss', db.number, key, mode === 'read' || !(isInScript || command?.class === 'write'));
  }

  readonly #notify: Notify = (letter, event, { db, name }, fields) => {
    const classes = this.#host.classes();
    if (!hasClass(classes, letter) || this.#host.isForeign(name)) return;
    this.#publish(event, db, name, false);
    if (fields !== undefined && hasFieldChannels(classes))
      this.#publishFields(event, db, name, boundedFields(name, fields));
  };

  #publish(event: string, db: number, key: string, everywhere: boolean): void {
    const classes = this.#host.classes();
    if (hasClass(classes, 'K')) this.#send(`__keyspace@${db}__:${key}`, event, everywhere);
    if (hasClass(classes, 'E')) this.#send(`__keyevent@${db}__:${event}`, key, everywhere);
  }

  #publishFields(event: string, db: number, key: string, fields: readonly string[]): void {
    if (fields.length === 0) return;
    const classes = this.#host.classes();
    const list = fields.map(withLength).join(',');
    if (hasClass(classes, 'S')) this.#send(`__subkeyspace@${db}__:${key}`, `${event}|${list}`);
    if (hasClass(classes, 'T')) this.#send(`__subkeyevent@${db}__:${event}`, `${withLength(key)}|${list}`);
    // A newline in the key would make the channel ambiguous.
    if (hasClass(classes, 'I') && !key.includes('\n'))
      for (const field of fields) this.#send(`__subkeyspaceitem@${db}__:${key}\n${field}`, event);
    if (hasClass(classes, 'V')) this.#send(`__subkeyspaceevent@${db}__:${event}|${key}`, list);
  }

  #send(channel: string, message: string, everywhere = false): void {
    this.#host.publish(Buffer.from(channel, 'latin1'), Buffer.from(message, 'latin1'), everywhere);
  }
}
