// Arguments, state, time and reply for a running handler. Each engine reuses one context for all commands, to allocate
// nothing: a handler must not keep it.
//
// What must hold:
// - In `apply` mode everything that a handler reads here is replicated or derived from replicated state.
// - `reply`, `session` and `server` never influence the state. Write handlers never use `session` or `server`.
import { must } from '../base/assert.ts';
import type { Prng } from '../base/prng.ts';
import { Registry } from '../base/registry.ts';
import { hasRedis8Forms, type ReplicatedSettings } from '../base/replicated-settings.ts';
import { type Old, oldAt } from '../old/old.ts';
import type { Args } from '../resp/args.ts';
import type { Reply } from '../resp/reply.ts';
import type { Database, Handle } from '../store/keyspace/database.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import type { ValueType } from '../store/keyspace/types.ts';
import type { User } from './acl/user.ts';
import type { Users } from './acl/users.ts';
import type { PublicationKind, ServerApi, SessionApi } from './api.ts';
import { NO_SLOT } from './cluster/slots.ts';
import { WorkBudget } from './common/work-budget.ts';
import type { WorkingLimit } from './common/working-memory.ts';
import type { CommandDeclaration } from './declaration.ts';
import type { Effects } from './effects/effects.ts';
import type { Room } from './growth/room.ts';
import { Publishing } from './holdfast/publishing.ts';
import type { MachinePart } from './machine-part.ts';
import type { PutBackCommand } from './pops/elements.ts';
import type { KeptPops } from './pops/kept-pops.ts';
import type { ScriptPop } from './pops/script-pop.ts';
import type { KeptPop } from './pops/saved.ts';
import { type CommandClock, RecordClock } from './record-clock.ts';
import { ALWAYS_WRITABLE, EVERY_SLOT, type Redirect, type RoleRules, type SlotRules } from './rules.ts';
import type { Scripting } from './scripting/state.ts';
import type { ScriptTry } from './scripting/tries.ts';
import { Stamps } from './stamps.ts';
import type { Undo } from './undo.ts';

/**
 * Most expired keys that one read, usually KEYS, has deleted. The others need no deletion before it runs again: the
 * deleting record brings a log time at which all have expired.
 */
const EXPIRED_REPORTED_MAX = 1024;

/** Wait of a blocking command. */
export interface Wait {
  /** Argument positions of the keys. */
  readonly keys: readonly number[];
  readonly type: ValueType;
  /** 0: no timeout. */
  readonly timeoutMs: number;
  /** Consumer group of a command that reads a stream for one, as latin1. */
  readonly group?: string;
  /** Idle time from which that command claims the group's pending entries, and the log time at which it first can. */
  readonly claimMs?: number;
  readonly dueMs?: number;
}

/** Wait of a read, on its own node only. */
export interface LocalWait {
  /** Names as latin1. A wait without keys is woken by its owner. */
  readonly keys: readonly string[];
  /** 0: no timeout. */
  readonly timeoutMs: number;
  /**
   * Called when key i has changed, without the command's arguments. Returns true once it has replied, false to wait on.
   */
  readonly tryRead: (context: CommandContext, i: number) => boolean;
}

export type { PutBackCommand };

/** Notifies this node's clients of applied commands. Never influences the state. */
export interface ApplyListener {
  /** Called before each entry. */
  watch(keyspace: Keyspace): void;
  /** Delivers a message to this node's subscribers, once the writes so far are final. */
  publish(kind: PublicationKind, channel: Uint8Array, message: Uint8Array): void;
  /** Called before a command is applied. */
  starts(context: CommandContext): void;
  /** Called after each command, also inside transactions and scripts, and after records of the nodes' own. */
  ran(context: CommandContext, cause?: 'expired' | 'evicted'): void;
  /** Called after all commands of a record. */
  recordEnded(): void;
  /** True if blocked reads must see the state after this record: apply then returns before the next. */
  readonly hasWokenReads?: boolean;
  /** Effects of the running write; undefined while nobody listens for them. */
  readonly effects: Effects | undefined;
  /** Called when a key is missing, also by reads. */
  missed(context: CommandContext, bytes: Uint8Array, start: number, end: number): void;
  /**
   * Runs `pop` once, for a client's blocking command, perhaps with another `context.reply`. `pop` replies the name of
   * `key`, then the elements that it takes.
   */
  pops?(context: CommandContext, key: Handle, by: PutBackCommand, pop: () => void): void;
  /** Called for each pop that `reliable-pops` keeps. `isAwaited`: a client of this node gets the reply. */
  kept?(pop: KeptPop, isAwaited: boolean): void;
}

const NO_PARTS = new Registry<MachinePart>();

export class CommandContext {
  readonly keyspace: Keyspace;
  readonly settings: ReplicatedSettings;
  /** apply: runs a log entry, on every node. read: runs on this node only, and changes nothing; also a try. */
  mode: 'apply' | 'read' = 'read';
  db: Database;
  args: Args;
  reply: Reply;
  /** Running command or subcommand. */
  command: CommandDeclaration | undefined = undefined;
  /** apply: log time of the entry. read: log time at which deadlines are judged. */
  nowMs = 0;
  /** Source of TIME. apply: the machine's. read: the node's. */
  clock: CommandClock = new RecordClock();
  /** TIME of the running script; 0 until it asks. */
  scriptTimeUs = 0;
  /** apply: the record is an import, whose source deletes expired keys and fields itself. Deadlines are ignored. */
  isImported = false;
  /** apply: the record is a node's own, not a client's. */
  isOwnRecord = false;
  /** apply: set by the guard of a step, to learn that one of the step's commands has failed. */
  onStepError: ((text: string) => void) | undefined = undefined;
  entryIndex = 0;
  /** Behaviours of the log's machine version, in apply as of the entry. */
  old: Old = oldAt(1);
  publishing = new Publishing();
  scripting: Scripting | undefined = undefined;
  users: Users | undefined = undefined;
  /** Undefined outside apply, and in scripts. */
  keptPops: KeptPops | undefined = undefined;
  /** Set in the calls of a script that `reliable-pops` may cover. */
  scriptPop: ScriptPop | undefined = undefined;
  /** Parts of the machine's state, in which a feature's handlers find its own. */
  parts = NO_PARTS;
  slots: SlotRules = EVERY_SLOT;
  role: RoleRules = ALWAYS_WRITABLE;
  /** Slot of the keys of the running command or transaction, if `slots.isPartial`. Scripts may use no other. */
  slot = NO_SLOT;
  /** Undefined where the reply must be the same on every node. */
  redirect: Redirect | undefined = undefined;
  /** Slot that a script without declared keys has asked for in vain, and that is or was this cluster's. */
  missedSlot = NO_SLOT;
  /** apply: a node of another cluster sent the record (SessionApi.isLink). Set only if `slots.isPartial`. */
  isFromLink = false;
  /** apply: times of the last changes of users, libraries and settings. */
  stamps = new Stamps();
  /** User whose rights are checked; undefined if it may do everything. */
  user: User | undefined = undefined;
  /**
   * Log time of the machine. A key with an earlier deadline has expired on every node, so a read may call it missing at
   * once.
   */
  logTimeMs = 0;
  /** apply: seeded by term, index and record number. read: seeded from the node's entropy. */
  random: Prng;
  /**
   * read: a lookup found a key that has expired by `nowMs` but not by the log. The server then has it deleted and runs
   * the read again.
   */
  expiredSeen = false;
  isInScript = false;
  /** read: set while a script is tried. */
  scriptTry: ScriptTry | undefined = undefined;
  /** apply: the command is a read in a transaction, which runs only on its client's node. */
  isLocalRead = false;
  /** apply: set by a script that has called a write. A record with an id clears it before its command. */
  hasScriptWritten = false;
  /** Set in apply only. */
  room: Room | undefined = undefined;
  /** Set in apply only, and not in logs whose failed scripts keep their writes. */
  undo: Undo | undefined = undefined;
  /** apply: memory was short when the record was accepted. For scripts, since only some need more. */
  isShortOfMemory = false;
  /** apply: memory was short because the segments were full. */
  areSegmentsFull = false;
  /**
   * apply: there were fewer members than min-replicas-to-write of the client's node. For scripts, since only some
   * write.
   */
  isShortOfReplicas = false;
  /** apply: number of changes, as Redis's server.dirty. */
  dirty = 0;
  /** apply: value that `dirty` exceeds once the record has changed data. */
  dirtyBeforeRecord = 0;
  /** Work that a handler reports because neither arguments nor reply show it. A script pays it from its budget. */
  steps = 0;
  /** Steps that `visit` has counted. Only scripts with `paysForVisits` pay them. */
  visitedSteps = 0;
  /** Work that the record has left, for commands that count theirs. */
  work = new WorkBudget();
  /** Limit of a read's working memory. Undefined for a write, which is judged by its growth. */
  workingLimit: WorkingLimit = undefined;
  /** The command comes from a client and not from a transaction. */
  mayWait = false;
  /** apply: set by a command that waits. */
  waits: Wait | undefined = undefined;
  /** read: set by a command that waits. */
  waitsHere: LocalWait | undefined = undefined;
  /** apply: argument position of the key that a command has waited for. The command uses no other key. */
  comeKey = 0;
  /** apply: causes the fault of a DEBUG RECORD, by kind and node name. Returns true if this node's data are to differ. */
  debugFault: ((kind: string, node: string) => boolean) | undefined = undefined;
  /** apply: called when a record ends half done (common/cuts.ts, undo.ts). Never influences the state. */
  onCut: ((reason: string) => void) | undefined = undefined;
  /** Undefined if there are no clients. */
  listener: ApplyListener | undefined = undefined;
  /** Session on this node that sent the command, or 0. */
  sessionId = 0;
  /** Lookups update access clocks. False for OBJECT, TTL and the like; outside the log also with CLIENT NO-TOUCH. */
  touch = true;
  /** Set for session and read commands. In apply mode only the client's own node has it. */
  #session: SessionApi | undefined = undefined;
  #server: ServerApi | undefined = undefined;
  /** read: called with a key that has expired by `nowMs` but not by the log. */
  onExpired: ((database: Database, key: Handle) => void) | undefined = undefined;
  /** read: called with a key that has expired by the log too, but is not deleted yet. */
  onGone: ((database: Database, key: Handle) => void) | undefined = undefined;
  #expiredReported = 0;
  /** Last key with an expired part that was reported. */
  #reportedInPart: Handle = 0;
  hits = 0;
  misses = 0;

  constructor(keyspace: Keyspace, settings: ReplicatedSettings, args: Args, reply: Reply, random: Prng) {
    this.keyspace = keyspace;
    this.settings = settings;
    this.db = keyspace.database(0);
    this.args = args;
    this.reply = reply;
    this.random = random;
  }

  get session(): SessionApi {
    return must(this.#session, 'only session and read commands look at the session');
  }

  get server(): ServerApi {
    return must(this.#server, 'only session and read commands look at the server');
  }

  /** Returns the other members' figure for the key at argument `i` (`AccessApi`); undefined without a client. */
  accessOfOthers(i: number): number | undefined {
    return this.#session && this.#server?.access.ofOthers(this.#session, this.db.number, this.args.latin1(i));
  }

  attach(session: SessionApi | undefined, server: ServerApi | undefined): void {
    this.#session = session;
    this.#server = server;
  }

  /** apply: takes the commands and events that a handler states. Undefined while nobody listens for them. */
  get effects(): Effects | undefined {
    return this.listener?.effects;
  }

  /** Replies that were right in Redis 7.0 too are worded as in 8.8 (`reply-forms`). */
  get hasRedis8Forms(): boolean {
    return hasRedis8Forms(this.settings);
  }

  /** apply: a node wrote the record, with the data of a primary or of another shard. */
  get isFromCluster(): boolean {
    return this.isOwnRecord || this.isFromLink;
  }

  /**
   * The record has changed data. False for a read that runs on one node only, since a cut of it leaves nothing half
   * done.
   */
  get hasRecordWritten(): boolean {
    return this.dirty > this.dirtyBeforeRecord && !this.isLocalRead;
  }

  /** The command runs in a script that pays for what it visits. */
  get paysForVisits(): boolean {
    return this.isInScript && !this.old.flatCallPrices;
  }

  /** Counts steps for elements and bytes that neither arguments nor reply show (common/visits.ts). */
  visit(steps: number): void {
    if (this.isInScript) this.visitedSteps += Math.ceil(steps);
  }

  /** Time before which deadlines have passed. */
  get overMs(): number {
    return this.isImported ? 0 : this.nowMs;
  }

  /**
   * Returns the live key at argument `i` for a read, or 0. Updates the access clock and counts a hit or miss. In apply
   * mode (a read inside EXEC or a script) an expired key is simply missing.
   */
  lookupRead(i: number): Handle {
    const { bytes, starts, ends } = this.args;
    return this.lookupReadOf(bytes, starts[i]!, ends[i]!);
  }

  lookupReadOf(bytes: Uint8Array, start: number, end: number): Handle {
    const { db } = this;
    const key = db.find(bytes, start, end);
    if (key === 0) return this.miss(bytes, start, end);
    if (db.isExpired(key, this.overMs)) {
      if (this.mode === 'read' && !db.isExpired(key, this.logTimeMs)) {
        this.noteExpired(db, key);
        this.misses++;
        return 0;
      }
      if (this.mode === 'read') this.onGone?.(db, key);
      return this.miss(bytes, start, end);
    }
    this.hits++;
    if (this.touch) this.use(db, key);
    return key;
  }

  /** Updates the key's access clock. If the other nodes do not run this command, they may have to be told. */
  use(db: Database, key: Handle): void {
    const { keyspace } = this;
    keyspace.touch(key);
    if (keyspace.onLocalUse !== undefined && (this.mode === 'read' || this.isLocalRead)) keyspace.onLocalUse(db, key);
  }

  miss(bytes: Uint8Array, start: number, end: number): 0 {
    this.misses++;
    this.listener?.missed(this, bytes, start, end);
    return 0;
  }

  noteExpired(db: Database, key: Handle): void {
    if (!this.expiredSeen) this.#expiredReported = 0;
    this.expiredSeen = true;
    if (this.#expiredReported++ < EXPIRED_REPORTED_MAX) this.onExpired?.(db, key);
  }

  /** Returns whether a part of the key has expired. 0: no deadline. */
  hasRunOut(key: Handle, deadlineMs: number): boolean {
    if (deadlineMs === 0 || deadlineMs >= this.overMs) return false;
    if (this.mode === 'read' && deadlineMs >= this.logTimeMs && !(this.expiredSeen && this.#reportedInPart === key)) {
      this.noteExpired(this.db, key);
      this.#reportedInPart = key;
    }
    return true;
  }

  /** Leaves the access clock alone, for TTL, TYPE, EXISTS and OBJECT (Redis's LOOKUP_NOTOUCH). */
  lookupPeek(i: number): Handle {
    const touch = this.touch;
    this.touch = false;
    const key = this.lookupRead(i);
    this.touch = touch;
    return key;
  }

  /** Returns the live key at argument `i` for a write, or 0. Deletes an expired one, which a try never meets. */
  lookupWrite(i: number, db: Database = this.db): Handle {
    const { args } = this;
    const key = db.find(args.bytes, args.starts[i]!, args.ends[i]!);
    if (key === 0 || this.removeIfExpired(db, key)) return 0;
    if (this.touch) this.use(db, key);
    return key;
  }

  /** Also counts a hit or miss, as Redis does for a key that a write reads (GETEX, GETDEL, the source of COPY…). */
  lookupWriteCounted(i: number): Handle {
    const { args } = this;
    const key = this.lookupWrite(i);
    if (key === 0) return this.miss(args.bytes, args.start(i), args.end(i));
    this.hits++;
    return key;
  }

  /** apply: deletes the key if it has expired, with the effects of an expiry. Returns whether it had. */
  removeIfExpired(db: Database, key: Handle): boolean {
    if (!db.isExpired(key, this.overMs)) return false;
    this.effects?.noteExpiry(this, db.number, key, this.overMs);
    this.keyspace.removeExpired(db, key, this.overMs);
    return true;
  }
}
