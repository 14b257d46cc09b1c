// Interfaces by which a feature adds to a running node. Checks and observers run for each command, so a feature lists
// them only once the node uses it. The hooks of a service run less often, and are always there.
import type { Alert } from '../base/alert.ts';
import type { ClientSocket } from '../base/interfaces/client-listener.ts';
import type { CommandContext } from '../commands/context.ts';
import type { CommandSpec } from '../commands/spec.ts';
import type { Args } from '../resp/args.ts';
import type { CommandSource } from '../resp/decoder.ts';
import type { ReplySocket } from '../resp/reply-writer.ts';
import type { MemoryLimit } from './eviction.ts';
import type { MetricsText } from './info/metrics-text.ts';
import type { Login } from './sessions/last-logins.ts';
import type { SessionView } from './sessions/session-view.ts';
import type { QueuedCommands } from './sessions/transaction.ts';

/** Judges commands after their rights, before they run or enter the log. */
export interface CommandCheck {
  /** Name of the gate at which the check holds sessions (sessions/gate-list.ts). */
  readonly gateName: string;
  refusal?(session: SessionView, spec: CommandSpec, args: Args): string | undefined;
  /** Returns whether the command cannot run yet. The feature wakes the session, or the gate, later. */
  stalls(session: SessionView, spec: CommandSpec, args: Args): boolean;
}

/** Runs inside apply, after the listeners of the effects. It must neither throw nor influence the state. */
export interface ApplyObserver {
  ran(context: CommandContext): void;
  recordEnded(): void;
}

/** Does slow work for a transaction that only reads, between the moment from which its EXEC may run and that run. */
export interface ExecPreparer {
  isNeededFor(queued: QueuedCommands): boolean;
  /** Returns undefined if EXEC may run now. Otherwise the result starts the work, and `done` asks again at once. */
  prepare(session: SessionView, queued: QueuedCommands, nowMs: number): ((done: () => void) => void) | undefined;
  /** Called behind the last command, unless the EXEC must run again. */
  ended(): void;
}

export class ActiveList<T> {
  /** Replaced by each change, since members leave while they are called. */
  all: readonly T[] = [];

  add(member: T): void {
    if (!this.all.includes(member)) this.all = [...this.all, member];
  }

  remove(member: T): void {
    this.all = this.all.filter((other) => other !== member);
  }
}

/** Protocol besides RESP, on a port of its own. */
export interface OtherProtocol {
  readonly port: number;
  /** Text before an error that is sent to a client without a session. */
  readonly errorPrefix: string;
  has(socket: ClientSocket): boolean;
  /** Returns the translator of the client's requests into commands, and of their replies. */
  connect(session: SessionView): CommandSource & ReplySocket;
  /** Called when the socket of a client that `connect` was called for is gone. */
  disconnected(): void;
}

export type InfoField = readonly [name: string, value: string | number];

export interface InfoPart {
  /** Section in lower case. Fields for one of the core's are added at its end. */
  readonly section: string;
  /** Set for a section of the feature's own: its title, the section before it, and whether plain INFO has it. */
  readonly own?: { readonly title: string; readonly after: string; readonly byDefault: boolean };
  fields(): readonly InfoField[];
}

export interface Service {
  /** Called between two records: before each entry, and after a snapshot has replaced the state. Must not throw. */
  betweenRecords?(): void;
  /** Called after entries are applied, outside apply. */
  applied?(): void;
  /** Called when the leader or this node's role in Raft has changed. */
  stateChanged?(): void;
  peersMet?(): void;
  /** Returns the keys by which snapshotters may log in, besides the cluster-secret. */
  snapshotterKeys?(): readonly string[];
  /** Called with each message that a client of this node publishes on a channel. */
  published?(channel: Uint8Array, message: Uint8Array): void;
  /** Called before replies are sent, outside apply. */
  beforeFlush?(): void;
  /** Called `hz` times a second. */
  tick?(nowMs: number): void;
  stop?(): void;
  /** Returns why clients should use another node, if they should. */
  whyNotReady?(): string | undefined;
  /** Returns the other clusters' nodes that are logged in by the previous cluster secret, for the operator. */
  previousSecretUsers?(): readonly string[];
  /** Returns whether other clusters may have changes of users or settings that have yet to arrive here. */
  lacksSharedItems?(): boolean;
  /** Returns how a user logs in by a change that this node has yet to apply. A login must then satisfy that too. */
  newerLogin?(name: string): Login | 'none' | undefined;
  /** Returns whether a login that the log cannot confirm must wait until `done`, for news of the users. */
  refreshesLogins?(done: () => void): boolean;
  /** Returns alerts about this node that no INFO field shows. Every member is asked. */
  ownAlerts?(): readonly Alert[];
  readonly protocol?: OtherProtocol | undefined;
  /** Limit for the keys of one database, which evicts only those. */
  readonly memoryLimit?: MemoryLimit;
  /** Returns the memory of the feature's buffers, which connections then cannot borrow. */
  readonly bufferBytes?: () => number;
  readonly info?: readonly InfoPart[];
  /** Labels for all metrics of the node. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
  /** Calls back with alerts that no INFO field shows. Only the node that gathers the list is asked. */
  readonly gatherAlerts?: ((done: (alerts: readonly Alert[]) => void) => void) | undefined;
  writeMetrics?(text: MetricsText): void;
  /** Returns fields for the console's description of the node. With `primary`, the console offers no writes. */
  describe?(): { readonly primary?: string; readonly [field: string]: unknown };
}
