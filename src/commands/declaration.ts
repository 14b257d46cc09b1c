// All that the server, COMMAND, ACL categories, key extraction and the docs table know about a command. CommandSpec
// (spec.ts) adds the handler.
import type { Args } from '../resp/args.ts';
import type { EventRule, Propagation } from './effects/effects.ts';
import type { Growth, Scene } from './growth/gauge.ts';
import type { FunctionLibraries } from './scripting/function-libraries.ts';
import type { KnownScripts } from './scripting/known-scripts.ts';

/**
 * write: replicated; runs in apply on every node, and nowhere else.
 * read: runs on the client's node, against the applied state, which it never changes.
 * session: about the connection or the node; runs on the client's node, outside the log.
 */
export type CommandClass = 'write' | 'read' | 'session';

/**
 * Behaviour between MULTI and EXEC.
 * queue: runs at EXEC. Writes and SELECT then run on every node, all others only on the client's.
 * now: runs at once (EXEC, DISCARD, MULTI, WATCH, QUIT, RESET).
 * refuse: gets "ERR Command not allowed inside a transaction", and aborts the transaction.
 */
export type InsideExec = 'queue' | 'now' | 'refuse';

/** Flags of COMMAND INFO. */
export type CommandFlag =
  | 'write'
  | 'readonly'
  | 'denyoom'
  | 'admin'
  | 'pubsub'
  | 'noscript'
  | 'blocking'
  | 'loading'
  | 'stale'
  | 'skip_monitor'
  | 'skip_slowlog'
  | 'asking'
  | 'fast'
  | 'no_auth'
  | 'may_replicate'
  | 'no_async_loading'
  | 'no_multi'
  | 'allow_busy'
  | 'no_mandatory_keys'
  | 'movablekeys';

/** Flags of a write or a read. The first one gives the class. */
export type DataFlags = readonly ['write' | 'readonly', ...CommandFlag[]];

/** First key, last key (negative counts from the end) and step, as in Redis. 0,0,0 for none. */
export interface KeyRange {
  readonly first: number;
  readonly last: number;
  readonly step: number;
}

export const NO_KEYS: KeyRange = { first: 0, last: 0, step: 0 };
export const ONE_KEY: KeyRange = { first: 1, last: 1, step: 1 };
export const ALL_KEYS: KeyRange = { first: 1, last: -1, step: 1 };

/** Full names of commands, each with a test for the arguments with which another command does its work. */
export type ActsAs = Readonly<Record<string, (args: Args) => boolean>>;

export const always = (): boolean => true;

/**
 * How a command uses keys that it does not name. flush: deletes the keys of all slots. list: names them. script: may use
 * a key of any slot, if it declares none.
 */
export type Reach = 'flush' | 'list' | 'script';

/**
 * Reach of a command outside the log.
 * connection: uses and changes nothing but its own connection, or has a constant reply.
 * node: with some arguments, its reply or its effect depends on the node that the client has reached.
 * cluster: has the same reply and effect on every node.
 */
export type Concern = 'connection' | 'node' | 'cluster';

/** Facts about a connection that decide whether its command catches up. */
export interface Caller {
  /** The connection has subscriptions, tracks keys, or runs MONITOR. */
  readonly isListening: boolean;
}

/** Declaration that every command of the class `session` has. */
export interface OutsideLog {
  readonly concerns: Concern;
  /**
   * Whether the node first applies every write that was acknowledged before the command arrived. The wait is bounded,
   * and the rights are checked again after it (src/server/sessions/catch-up.ts).
   */
  readonly catchesUp: boolean | ((args: Args, caller: Caller) => boolean);
  /**
   * Returns whether the command makes its connection a listener. Clients do not await the reply to such a command, so
   * it ends the wait of a command before it.
   */
  readonly listens?: (args: Args) => boolean;
}

/** Type with every field of T present: an optional one may be undefined. */
export type Complete<T> = {
  readonly [K in keyof Required<T>]: Required<T>[K] | (undefined extends T[K] ? undefined : never);
};

interface CommandTraits {
  /** Arguments after the name, in the notation of usage.ts: "key [NX|XX] [EX seconds]". Empty if there are none. */
  readonly usage: string;
  /** Number of arguments, with the names of command and subcommand. Negative means at least. */
  readonly arity: number;
  readonly class: CommandClass;
  readonly insideExec: InsideExec;
  readonly flags: readonly CommandFlag[];
  readonly keys: KeyRange;
  /** Pushes the argument positions of keys that KeyRange can't describe. */
  readonly keysFrom?: (args: Args, push: (position: number) => void) => void;
  /** Argument with the number of keys that follow it (Redis's keynum), besides `keys`. */
  readonly keysCountedAt?: number;
  /** Distance between counted keys, if not 1. */
  readonly countedStep?: number;
  /** Options before a key, or with `all` before keys to the end, and their first possible place. For COMMAND INFO. */
  readonly keywordSpecs?: ReadonlyArray<{ readonly keyword: string; readonly from: number; readonly all?: boolean }>;
  /**
   * Keyword before the keys, which are the first half of what follows, and its first possible place. For COMMAND INFO:
   * `keysFrom` finds the keys.
   */
  readonly keysBehind?: { readonly keyword: string; readonly from: number };
  /** Redis's flags of the key specs (RO, RW, OW, RM plus access, update, insert, delete). */
  readonly keyFlags?: readonly string[];
  /** Returns a key's flags if they depend on the arguments (Redis's variable_flags). */
  readonly keyFlagsFrom?: (args: Args, ordinal: number) => readonly string[];
  /** Use of keys beyond those in the arguments. A shard keeps such work away from its closed slots. */
  readonly reach?: Reach;
  /** Returns whether the command changes what all shards share: users, functions or replicated settings. */
  readonly sharedWhen?: (args: Args) => boolean;
  /** ACL categories without @. acl/categories.ts adds those that follow from flags. */
  readonly categories: readonly string[];
  /** Commands whose work this one does under a name of its own. ACL rules about them hold for it too (acl/rights.ts). */
  readonly actsAs?: ActsAs;
  readonly group: string;
  readonly since: string;
  readonly summary: string;
  readonly complexity: string;
  /**
   * Checks a write's syntax and numbers, without state, and returns an error text. Only spares the log, since the
   * handler checks everything again: declare it where it is cheap.
   */
  readonly validate?: (args: Args) => string | undefined;
  /**
   * How replicas, standbys and the change stream learn what a write has done (effects/propagation.ts). Every write has
   * this.
   */
  readonly propagates?: Propagation;
  /** Returns false if this call may have another outcome in Valkey. Without it, every call has the same. */
  readonly isPortable?: (args: Args) => boolean;
  /** Keyspace notifications of a write (effects/events.ts). Every write has this. */
  readonly events?: EventRule;
  /** Bound on the memory that a write makes (growth/gauge.ts). Every write has this. */
  readonly grows?: Growth;
  /** Bound on what the journal copies for a short write that may rewrite all of a value. Others are priced afterwards. */
  readonly copies?: (scene: Pick<Scene, 'db' | 'keyspace'>, args: Args) => number;
  /** Read that replies the same on every node, so that scripts may call it. scripting/callable.ts lists Redis's own. */
  readonly repliesAlike?: boolean;
  /** Write that reads its key, but replies only with a number. Its reply needs no forecast (reply-forecast.ts). */
  readonly repliesNumber?: boolean;
  /**
   * Write with the flag `denyoom` that only moves an element. It passes above maxmemory and the ceiling, since workers
   * take their jobs by it and nothing else would free the memory. Full segments refuse it.
   */
  readonly onlyMoves?: boolean;
  /** True if the command takes elements from a list or sorted set in a way that `reliable-pops` may cover. */
  readonly popsElements?: boolean;
  /** Needs only the records of its keys, so their cold values are not fetched for it. */
  readonly ignoresValues?: true | ((args: Args) => boolean);
  /** Write that is accepted even when the leader's log is full, since it helps to shorten it. */
  readonly essential?: boolean;
  /** Read that needs the other members' access clocks of the key at argument 2. */
  readonly asksAccess?: boolean;
  /** Every session command has this, and no other command. */
  readonly outsideLog?: OutsideLog;
  /** Session command that uses and changes nothing but the connection, so it does not wait for earlier replies. */
  readonly ahead?: boolean;
  /**
   * Returns whether the command may wait. Its connection's next commands are then not looked at before the reply.
   * Without this function a write with the flag `blocking` may always wait.
   */
  readonly waitsWhen?: (args: Args) => boolean;
  /** Returns whether the command may write, whatever its flags say. For CLIENT PAUSE. */
  readonly writesWhen?: (
    args: Args,
    known: { readonly scripts: KnownScripts; readonly libraries: FunctionLibraries } | undefined,
  ) => boolean;
  /**
   * Returns whether a write changes nothing (GEORADIUS without STORE). CommandTable.lookup then returns a copy with the
   * class `read`, whose `written` is the original.
   */
  readonly readsWhen?: (args: Args) => boolean;
  /** The command may log in, so it waits for the current users. */
  readonly logsIn?: boolean;
  /** Pushes the positions of passwords. `isSecret` judges the name of a directive. */
  readonly secretsFrom?: (
    args: Args,
    push: (position: number) => void,
    isSecret: (directive: string) => boolean,
  ) => void;
}

export interface CommandDeclaration extends Complete<CommandTraits> {
  /** Lower case; for a subcommand its own name only ("getname"). */
  readonly name: string;
  readonly written: CommandDeclaration | undefined;
  /** Session command that replaces a write outside transactions and bypasses the log (PUBLISH). */
  readonly alone: CommandDeclaration | undefined;
  readonly subcommands: readonly CommandDeclaration[] | undefined;
}

/** Part of CommandTable (table.ts) for code that runs no handler, such as ACL rules. */
export interface Declarations {
  readonly specs: readonly CommandDeclaration[];
  lookupName(name: string): CommandDeclaration | undefined;
  fullName(spec: CommandDeclaration): string;
}
