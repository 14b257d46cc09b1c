// Notifies this node's clients of what apply changes: subscribers, clients that cache, replicas, monitors and the
// features' observers; and keeps statistics for operators.
//
// What must hold: a fault here closes the connections of clients that may have missed something, and never reaches
// apply: nodes with other clients must have the same state. Only damaged memory of the keyspace ends the node, as it
// would a moment later.
import { LocalFault } from '../base/assert.ts';
import type { PublicationKind } from '../commands/api.ts';
import type { ApplyListener, CommandContext, PutBackCommand } from '../commands/context.ts';
import type { Effects } from '../commands/effects/effects.ts';
import { pushKeyPositions } from '../commands/key-positions.ts';
import { makesWake } from '../commands/pops/keeping.ts';
import type { KeptPop } from '../commands/pops/saved.ts';
import type { Handle } from '../store/keyspace/database.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import type { ServerHost } from './host.ts';
import { HeldMessages, type MessageSource } from './pubsub/held-messages.ts';
import { KeyEvents } from './pubsub/key-events.ts';
import type { SessionView } from './sessions/session-view.ts';

type Host = Pick<
  ServerHost,
  | 'blocked'
  | 'effects'
  | 'engine'
  | 'failed'
  | 'observers'
  | 'pops'
  | 'published'
  | 'pubsub'
  | 'replicas'
  | 'services'
  | 'sessions'
  | 'stats'
  | 'tracking'
  | 'watching'
>;

/**
 * Notes which keys clients may cache. A client knows only a script's declared keys and may cache the reply under them,
 * so they count once the script has read anything, as in Redis 7.0. With the forms of Redis 8 only its reads count.
 */
class ReadNotes {
  readonly #server: Host;
  #scriptHasRead = false;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Notes the keys of a finished command, and ends the choice of CLIENT CACHING, which holds for one command. */
  ran({ args, sessionId, command, hasRedis8Forms, isInScript, mayWait, waitsHere }: CommandContext): void {
    const { sessions, tracking } = this.#server;
    const session = sessions.get(sessionId);
    if (session === undefined || command === undefined || tracking.of(session) === undefined) return;
    const isScript = command.group === 'scripting';
    if (isScript ? this.#scriptHasRead && !hasRedis8Forms : command.class === 'read') {
      const keys: string[] = [];
      pushKeyPositions(command, args, (position) => keys.push(args.latin1(position)));
      tracking.read(session, keys, mayWait && !isScript);
    }
    this.#scriptHasRead = isInScript && (this.#scriptHasRead || command.class === 'read');
    // The choice for a read that blocks holds until that is answered.
    if (mayWait && waitsHere === undefined) tracking.choose(session, false);
  }
}

/** Closes the connections of clients that may have missed something after a fault in this file. */
export interface ListenerFaults {
  readonly ofChanges: (thrown: unknown) => void;
  readonly ofWatch: (thrown: unknown) => void;
  readonly caller: (context: CommandContext, thrown: unknown) => void;
}

export function listenerFaultsOf(server: Host): ListenerFaults {
  const { pubsub, sessions, tracking, watching } = server;
  const close = (isLost: (session: SessionView) => boolean, thrown: unknown): void => {
    if (thrown instanceof LocalFault) throw thrown;
    for (const session of sessions.values()) if (isLost(session)) server.failed(session, thrown);
  };
  return {
    ofChanges: (thrown) =>
      close((session) => pubsub.isSubscribed(session) || tracking.of(session) !== undefined, thrown),
    ofWatch: (thrown) => close((session) => watching.monitors.has(session), thrown),
    caller: ({ sessionId }, thrown) => close(({ id }) => id === sessionId, thrown),
  };
}

function keyEvents(
  { effects, engine, pubsub, tracking }: Host,
  send: (source: MessageSource, channel: Uint8Array, message: Uint8Array) => void,
  failed: (thrown: unknown) => void,
): KeyEvents {
  const { machine } = engine;
  return new KeyEvents(
    {
      // Clients were notified of entries from before this start when those were committed.
      hasListeners: () => (pubsub.local.clients > 0 || tracking.clients > 0) && !engine.loading,
      hasCaches: () => tracking.clients > 0,
      changed: (key, by) => tracking.changed(key, by),
      allChanged: () => tracking.invalidateAll(),
      classes: () => machine.settings['notify-keyspace-events'],
      isForeign: (key) => machine.slots.isForeign(key),
      publish: (channel, message, everywhere) => send(everywhere ? 'event' : 'local-event', channel, message),
      failed,
    },
    effects,
  );
}

export function guarded(run: () => void, failed: (thrown: unknown) => void): void {
  try {
    run();
  } catch (thrown) {
    failed(thrown);
  }
}

export class ServerListener implements ApplyListener {
  readonly #server: Host;
  readonly #faults: ListenerFaults;
  readonly #reads: ReadNotes;
  readonly #events: KeyEvents;
  readonly #held: HeldMessages;

  constructor(server: Host, faults: ListenerFaults) {
    this.#server = server;
    this.#faults = faults;
    this.#reads = new ReadNotes(server);
    this.#events = keyEvents(server, this.#send, faults.ofChanges);
    this.#held = new HeldMessages({
      deliver: (source, channel, message) => this.#deliver(source, channel, message),
      overflowed: () => faults.ofChanges(new Error('a script or transaction has caused too many notifications')),
    });
  }

  get effects(): Effects | undefined {
    return this.#server.effects.effects;
  }

  get hasWokenReads(): boolean {
    return this.#server.blocked.reads.areWoken;
  }

  watch(keyspace: Keyspace): void {
    const { effects, replicas, services } = this.#server;
    guarded(() => this.#events.watch(keyspace), this.#faults.ofChanges);
    guarded(() => replicas.watch(keyspace), replicas.failed);
    for (const service of services) service.betweenRecords?.();
    effects.watch(keyspace);
  }

  starts(context: CommandContext): void {
    const { replicas, watching } = this.#server;
    replicas.stream.starts();
    try {
      watching.starts(context);
    } catch (thrown) {
      this.#faults.caller(context, thrown);
    }
  }

  publish(kind: PublicationKind, channel: Uint8Array, message: Uint8Array): void {
    const server = this.#server;
    const { pubsub, replicas } = server;
    const { ofChanges } = this.#faults;
    // Plain messages that waited for an earlier entry of this run of apply come first.
    guarded(() => pubsub.applied(), ofChanges);
    if (replicas.stream.size > 0) guarded(() => replicas.stream.publish(kind, channel, message), replicas.failed);
    if (!server.engine.loading) guarded(() => this.#send(kind, channel, message), ofChanges);
  }

  /** Delivers a message, or holds it while the running script or transaction may be undone. */
  readonly #send = (source: MessageSource, channel: Uint8Array, message: Uint8Array): void => {
    const { engine, pubsub } = this.#server;
    const { machine, origin } = engine;
    if (!machine.isApplying || !machine.keyspace.journal.isOpen) return this.#deliver(source, channel, message);
    const leavesNode = source === 'event' || (source === 'channel' && machine.isRecordOf(origin));
    if (leavesNode || pubsub.local.mayHear(source === 'shard' ? 'shard' : 'channel', channel))
      this.#held.hold(machine.keyspace.journal, source, channel, message);
  };

  #deliver(source: MessageSource, channel: Uint8Array, message: Uint8Array): void {
    const server = this.#server;
    const { engine, pubsub } = server;
    const { ofChanges } = this.#faults;
    if (source === 'channel' && engine.machine.isRecordOf(engine.origin))
      guarded(() => server.published(channel, message), ofChanges);
    const kind = source === 'shard' ? 'shard' : 'channel';
    guarded(() => pubsub[source === 'event' ? 'publish' : 'publishLocally'](kind, channel, message), ofChanges);
  }

  ran(context: CommandContext, cause?: 'expired' | 'evicted'): void {
    const { effects, observers, stats, tracking, watching } = this.#server;
    effects.ran(context, cause);
    const { all } = observers;
    for (let i = 0; i < all.length; i++) all[i]!.ran(context);
    if (context.sessionId !== 0 && (context.isInScript || context.command?.group === 'scripting'))
      stats.crossSlot.ranScript(context);
    if (tracking.clients > 0 && context.sessionId !== 0) {
      try {
        this.#reads.ran(context);
      } catch (thrown) {
        this.#faults.caller(context, thrown);
      }
    }
    try {
      watching.ran(context);
    } catch (thrown) {
      this.#faults.caller(context, thrown);
      this.#faults.ofWatch(thrown);
    }
  }

  recordEnded(): void {
    const { effects, observers, tracking } = this.#server;
    effects.recordEnded();
    try {
      tracking.recordEnded();
    } catch (thrown) {
      this.#faults.ofChanges(thrown);
    }
    const { all } = observers;
    for (let i = 0; i < all.length; i++) all[i]!.recordEnded();
  }

  pops(context: CommandContext, key: Handle, by: PutBackCommand, pop: () => void): void {
    if (makesWake(context, key)) this.#server.pops.withheld.run(context, pop);
    else this.#server.blocked.unclaimed.run(context, key, by, pop);
  }

  kept(pop: KeptPop, isAwaited: boolean): void {
    this.#server.pops.kept(pop, isAwaited);
  }

  missed(context: CommandContext, bytes: Uint8Array, start: number, end: number): void {
    try {
      this.#events.missed(context, bytes, start, end);
    } catch (thrown) {
      this.#faults.ofChanges(thrown);
    }
  }
}
