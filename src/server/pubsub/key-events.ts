// Keyspace notifications: each node makes them from the commands that it applies, for its own clients.
//
// What must hold: nothing here influences the state. While no client of this node listens, the keyspace reports no
// changes.
import { hasClass, type NotificationClass } from '../../base/notification-classes.ts';
import type { CommandContext } from '../../commands/context.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { GuardedChanges } from '../../store/keyspace/guarded-changes.ts';
import type { KeyChanges } from '../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { EVENT_RULES, tellExpired, type ChangedKey, type Tell } from './event-names.ts';

export interface KeyEventsHost {
  /** Returns whether a client of this node has a subscription or caches keys. */
  hasListeners(): boolean;
  hasCaches(): boolean;
  /** Tells clients that cache the key. `by` is the client of this node that changed it, or 0. */
  changed(key: string, by: number): void;
  allChanged(): void;
  /** Returns notify-keyspace-events as bits. */
  classes(): number;
  logTimeMs(): number;
  /** Returns whether another shard has the key. That shard tells of its changes. */
  isForeign(key: string): boolean;
  /** Publishes to the subscribers of this node, or of all nodes. */
  tell(channel: Uint8Array, message: Uint8Array, everywhere: boolean): void;
  /** Called when a change could not be noted. */
  failed(thrown: unknown): void;
}

/** Commands that look at a key without reading it. */
const LOOKS: ReadonlySet<string> = new Set(['encoding', 'freq', 'idletime', 'refcount']);

interface Extra {
  readonly letter: NotificationClass;
  readonly event: string;
  readonly key: ChangedKey;
}

export class KeyEvents implements KeyChanges {
  readonly #host: KeyEventsHost;
  #keyspace: Keyspace | undefined;
  /** By database and name, in the order of their first change. */
  readonly #changed = new Map<string, ChangedKey>();
  readonly #expired: ChangedKey[] = [];
  readonly #extras: Extra[] = [];
  #isAllChanged = false;
  readonly #hearing: KeyChanges;
  /** Set even if no client listens. */
  #newest: Keyspace | undefined;

  constructor(host: KeyEventsHost) {
    this.#host = host;
    this.#hearing = new GuardedChanges(this, (thrown) => host.failed(thrown));
  }

  /** Called before each entry. Listens to this keyspace if any client needs it. */
  watch(keyspace: Keyspace): void {
    if (keyspace !== this.#newest) {
      // A snapshot has replaced the keyspace, so everything that clients cache may have changed.
      if (this.#newest !== undefined) this.#host.allChanged();
      this.#newest = keyspace;
    }
    const wanted = this.#host.hasListeners() ? keyspace : undefined;
    if (wanted === this.#keyspace) return;
    this.#keyspace?.hear(this.#hearing, false);
    this.#keyspace = wanted;
    wanted?.hear(this.#hearing, true);
  }

  // --- KeyChanges

  added(db: number, key: Handle): void {
    this.#note(db, key, true);
  }

  changed(db: number, key: Handle): void {
    this.#note(db, key, false);
  }

  removed(db: number, key: Handle): void {
    const gone = this.#note(db, key, false);
    if (gone === undefined) return;
    gone.isGone = true;
    // A command that finds an expired key deletes it first, and then treats it as missing.
    if (!this.#keyspace!.database(db).isExpired(key, this.#host.logTimeMs())) return;
    this.#changed.delete(nameOf(gone));
    this.#expired.push(gone);
  }

  cleared(): void {
    this.#isAllChanged = true;
  }

  swapped(): void {
    this.#isAllChanged = true;
  }

  #note(db: number, handle: Handle, isNew: boolean): ChangedKey | undefined {
    if (this.#host.classes() === 0 && !this.#host.hasCaches()) return undefined;
    const fresh: ChangedKey = {
      db,
      key: this.#keyspace!.keyText(handle),
      isNew,
      isGone: false,
      hasDeadline: this.#keyspace!.expiryMs(handle) !== NO_EXPIRY,
    };
    const name = nameOf(fresh);
    const known = this.#changed.get(name);
    if (known === undefined) this.#changed.set(name, fresh);
    else known.isGone = false;
    return known ?? fresh;
  }

  // --- Commands

  /** Reports an event that does not follow from the command's name. */
  also(db: number, handle: Handle, letter: NotificationClass, event: string): void {
    if (this.#keyspace === undefined) return;
    this.#extras.push({
      letter,
      event,
      key: { db, key: this.#keyspace.keyText(handle), isNew: false, isGone: false, hasDeadline: false },
    });
  }

  /** `cause` is set for records of the nodes' own. */
  ran({ args, sessionId, command }: CommandContext, cause?: 'expired' | 'evicted'): void {
    if (this.#isAllChanged) this.#host.allChanged();
    this.#isAllChanged = false;
    if (this.#changed.size === 0 && this.#expired.length === 0 && this.#extras.length === 0) return;
    for (const { key } of this.#expired) this.#host.changed(key, 0);
    for (const { key } of this.#changed.values()) this.#host.changed(key, cause === undefined ? sessionId : 0);
    if (this.#host.classes() !== 0) {
      const tell: Tell = (letter, event, key) => {
        if (!this.#host.isForeign(key.key)) this.#tell(letter, event, key);
      };
      for (const key of this.#expired) tellExpired(tell, key);
      const rule = EVENT_RULES[cause ?? command?.name ?? ''];
      if (this.#changed.size > 0) rule?.(tell, args, [...this.#changed.values()]);
      for (const { letter, event, key } of this.#extras) tell(letter, event, key);
    }
    this.forget();
  }

  /** Drops the current command's changes. */
  forget(): void {
    this.#changed.clear();
    this.#expired.length = 0;
    this.#extras.length = 0;
  }

  /** Reports a missing key. Only this node knows of a read, unless a script runs it, which all nodes do. */
  missed({ command, db, isInScript, mode }: CommandContext, bytes: Uint8Array, start: number, end: number): void {
    if (!hasClass(this.#host.classes(), 'm') || LOOKS.has(command?.name ?? '')) return;
    const key = Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1');
    this.#publish('keymiss', db.number, key, mode === 'read' || !(isInScript || command?.class === 'write'));
  }

  readonly #tell: Tell = (letter, event, { db, key }) => {
    if (hasClass(this.#host.classes(), letter)) this.#publish(event, db, key, false);
  };

  #publish(event: string, db: number, key: string, everywhere: boolean): void {
    const classes = this.#host.classes();
    if (hasClass(classes, 'K'))
      this.#host.tell(Buffer.from(`__keyspace@${db}__:${key}`, 'latin1'), Buffer.from(event, 'latin1'), everywhere);
    if (hasClass(classes, 'E'))
      this.#host.tell(Buffer.from(`__keyevent@${db}__:${event}`, 'latin1'), Buffer.from(key, 'latin1'), everywhere);
  }
}

const nameOf = ({ db, key }: ChangedKey): string => `${db}:${key}`;
