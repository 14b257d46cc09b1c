// Deterministic machine: `apply(entry)` is a plain synchronous function of the state and the entry, the same on every
// node. Owns the keyspace, the replicated settings, log time and the checkpoint chain; touches nothing else.
//
// What must hold:
// - No clock, entropy, I/O, promise or local state decides an outcome. Replies leave through the sink and never come
//   back; reads and session commands inside EXEC run only on the client's node, and can't change the state.
// - Entries are applied once each, in order, without gaps. Log time never goes back.
// - A handler that throws gives an error reply on every node alike, and apply continues; a fault of this node alone
//   ends the node.
import { assert, isLocalFault, LocalFault } from '../../base/assert.ts';
import { decodeConfiguration, type ConfigurationAt } from '../../base/configuration.ts';
import { ENTRY_HEADER_BYTES, EntryKind, entryKind, entryMachineVersion, entryRecordCount } from '../../base/entry.ts';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { LogPlace } from '../../base/log-place.ts';
import { MACHINE_VERSION, whyTooNew } from '../../base/machine-version.ts';
import { Prng } from '../../base/prng.ts';
import { SERVING } from '../../base/record-envelope.ts';
import { Key, Registry } from '../../base/registry.ts';
import {
  assignSetting,
  isScriptCeilingAt,
  isSettingAt,
  ReplicatedSettings,
  type SettingList,
  stateNamesAt,
} from '../../base/replicated-settings.ts';
import { denialIn } from '../../commands/acl/denials.ts';
import { Users } from '../../commands/acl/users.ts';
import { ReadTooLarge, sharedWorkingBytesOf } from '../../commands/common/working-memory.ts';
import { type ApplyListener, CommandContext } from '../../commands/context.ts';
import { DEFINITIONS, Definitions } from '../../commands/definitions.ts';
import { Errors, tooManyWaitError } from '../../commands/errors.ts';
import { Room } from '../../commands/growth/room.ts';
import { Publishing } from '../../commands/holdfast/publishing.ts';
import type { MachinePart, SavedParts } from '../../commands/machine-part.ts';
import { dropIdleParts, dropTransfer } from '../../commands/parts/hidden.ts';
import { CLUSTER_PAUSE, ClusterPause } from '../../commands/pause/cluster-pause.ts';
import { KeptPops } from '../../commands/pops/kept-pops.ts';
import { RECORD_CLOCK, RecordClock } from '../../commands/record-clock.ts';
import { Scripting } from '../../commands/scripting/state.ts';
import { Stamps } from '../../commands/stamps.ts';
import type { CommandTable } from '../../commands/table.ts';
import { Undo } from '../../commands/undo.ts';
import { type Old, oldAt } from '../../old/old.ts';
import { Args } from '../../resp/args.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import { NullReply } from '../../resp/null-reply.ts';
import type { Reply } from '../../resp/reply.ts';
import { Keyspace, type KeyspaceOptions } from '../../store/keyspace/keyspace.ts';
import type { Digest } from '../../store/keyspace/types.ts';
import { type ApplySink, NO_CLIENTS } from './apply-sink.ts';
import { bootstrapFrom } from './bootstrap.ts';
import { confirms, type Divergence, divergenceAfter, isSameDigest, verdictOf } from './checkpoints.ts';
import { type ApplyRules, type MachineDefinition, type MachineHost, NO_RULES } from './definition.ts';
import { holdForRoom, holdsBack } from './held-records.ts';
import { applyAbsent, applyEvict, applyExpire, applySettings } from './own-records.ts';
import { adoptParts, loadParts, saveParts, stateDigest, VersionPart } from './parts.ts';
import { applyPops } from './pop-records.ts';
import { isWholeWrite, refuseWhole, roleRefusal } from './read-only.ts';
import { type Origin, RecordKind, RecordView } from './record-codec.ts';
import { applyGrant, takesRoom } from './room-records.ts';
import { Transactions } from './transactions.ts';
import { Waiters, waitingLimits } from './waiters.ts';
import { Watches } from './watches.ts';

export { MACHINE_VERSION };

export interface MachineReport {
  /** Reports a handler that threw: a bug, the same on every node. */
  handlerThrew(command: string, index: number, error: unknown): void;
  /** Reports that this machine's digest at the previous checkpoint is not the one that the log confirms. */
  diverged(index: number, own: string, leader: string): void;
}

/** Memory for the keyspace, unless it is to allocate its own. */
export type KeyspaceMemory = Pick<KeyspaceOptions, 'memory' | 'discard'>;

/** Machine state that a snapshot keeps beside its RDB file: all but keys and values. */
export interface MachineState {
  /** Index of the last applied entry. */
  readonly index: number;
  readonly term: number;
  readonly timeMs: number;
  readonly machineVersion: number;
  /** Last checkpoint; its index is 0 if there was none. */
  readonly checkpoint: { readonly index: number; readonly digest: Digest };
  readonly databases: number;
  readonly hashKey: Uint8Array;
  readonly settings: SettingList;
  readonly parts: SavedParts;
  /** Newest configuration up to here, if any. Not in the digest, since apply does not depend on it. */
  readonly configuration: ConfigurationAt | undefined;
}

/** All that a machine knows before the cluster's first state. */
type MachinePlace = Pick<MachineState, 'index' | 'term' | 'timeMs' | 'machineVersion' | 'configuration'>;

export class Machine implements MachineHost {
  readonly definition: MachineDefinition;
  readonly table: CommandTable;
  readonly settings = new ReplicatedSettings();
  /** Newest published snapshot. */
  readonly publishing = new Publishing();
  /** Blocking commands that found nothing and wait. */
  readonly waiters: Waiters = new Waiters((key) => this.pause.present !== undefined || this.keptPops.holdsWaiters(key));
  readonly keptPops: KeptPops = new KeptPops(this, () => this.waiters.recheckAll());
  readonly watches: Watches = new Watches(this);
  readonly stamps = new Stamps();
  readonly scripting: Scripting;
  readonly users = new Users();
  readonly clock = new RecordClock();
  readonly definitions = new Definitions(this.stamps);
  readonly pause: ClusterPause = new ClusterPause(this, () => this.waiters.recheckAll());
  readonly room = new Room(() => this.definition.onMuchMade?.());
  readonly undo = new Undo(this.room);
  /** All state beside keyspace and settings: the parts above, then the features'. */
  readonly parts = new Registry<MachinePart>();
  readonly slots = NO_RULES.slots;
  readonly role = NO_RULES.role;
  readonly ids = NO_RULES.ids;
  hashKey: Uint8Array = new Uint8Array(0);
  /** Keyspace, once the bootstrap entry is applied. */
  #keyspace: Keyspace | undefined;
  /** True from `drop` to `adopt`. */
  isDropped = false;
  #context: CommandContext | undefined;
  readonly #report: MachineReport;
  readonly #record = new RecordView();
  readonly #args = new Args();
  readonly #transactions: Transactions = new Transactions(this, this.#args, (context, sink) =>
    this.#runCommand(context, context.entryIndex, sink),
  );
  /** Sink of the records that are being applied. */
  #sink = NO_CLIENTS;
  readonly #nullReply: Reply = new NullReply();
  readonly #random = new Prng(0);
  /**
   * Generator for reads inside EXEC, which run only on the client's node and so must not draw from the replicated one.
   */
  readonly #localRandom = new Prng(0x10ca1);
  readonly #accessClockMs: () => number;
  readonly #memory: KeyspaceMemory;
  /** Entry that is being applied; #openNumber and #openAt are its next record's number and offset. */
  #open: Uint8Array | undefined;
  #openTerm = 0;
  #openNumber = 0;
  #openAt = 0;
  /** Whether the caller runs inside apply, where the data may be those of half a transaction. */
  isApplying = false;
  appliedIndex = 0;
  appliedTerm = 0;
  /** Last entry applied here with a record other than a checkpoint; 0: none. Apply does not depend on it. */
  writtenIndex = 0;
  /** Log time of the last entry that was begun. */
  timeMs = 0;
  /** Behaviours of the log's machine version. Apply follows them, not the build's version. */
  old: Old = oldAt(1);
  lastCheckpointIndex = 0;
  /** Newest checkpoint whose digest here equals the one in the log; 0: none. Apply does not depend on it. */
  confirmedIndex = 0;
  /** Newest of those checkpoints whose digest a majority shared: a leader may also confirm its own. */
  agreedIndex = 0;
  /** Reason not to trust these data, from the checkpoints so far. Apply does not depend on it. */
  divergence: Divergence | undefined;
  #checkpointDigest: Digest = { low: 0, high: 0 };
  /** Configuration as of the last applied entry, for nodes that start from a snapshot (MachineState). */
  configuration: ConfigurationAt | undefined;
  /**
   * True when nothing else refers to the entry's buffer, so the keyspace may keep the last command's value in it
   * (Keyspace.offer).
   */
  ownsEntry = false;
  /** Called before each record is applied, so that a record which ends the process is known afterwards. */
  marker: { begins(index: number, record: number): void } | undefined;
  /** CommandContext.debugFault */
  debugFault: CommandContext['debugFault'];
  /** CommandContext.onCut */
  onCut: CommandContext['onCut'];
  /** Listener that serves this node's clients. */
  listener: ApplyListener | undefined;
  /** Number of changes since the start, as Redis's server.dirty. */
  dirty = 0;
  /** Number of write commands applied. */
  commandsApplied = 0;

  constructor(
    definition: MachineDefinition,
    report: MachineReport,
    accessClockMs: () => number,
    memory: KeyspaceMemory = {},
  ) {
    this.definition = definition;
    this.table = definition.table;
    this.scripting = new Scripting(this.table);
    this.#report = report;
    this.#accessClockMs = accessClockMs;
    this.#memory = memory;
    const { publishing, waiters, stamps, scripting, users } = this;
    for (const [name, part] of Object.entries({
      publishing,
      version: new VersionPart(this),
      waiters,
      stamps,
      scripting,
      users,
    }))
      this.parts.add(new Key<MachinePart>(name), part);
    this.parts.add(DEFINITIONS, this.definitions);
    this.parts.add(RECORD_CLOCK, this.clock);
    this.parts.add(new Key<MachinePart>('watches'), this.watches);
    this.parts.add(new Key<MachinePart>('kept pops'), this.keptPops);
    this.parts.add(CLUSTER_PAUSE, this.pause);
    this.parts.add(new Key<MachinePart>('room'), this.room);
    for (const { install } of definition.features) {
      const rules = install?.(this) ?? {};
      for (const name of Object.keys(rules) as Array<keyof ApplyRules>)
        assert(this[name] === NO_RULES[name], () => `two features give the rule '${name}'`);
      Object.assign(this, rules);
    }
  }

  /** Machine version of the log: the highest in any entry begun so far. */
  get version(): number {
    return this.old.version;
  }

  /** False until the machine has data, and again after `drop`. */
  get bootstrapped(): boolean {
    return this.#keyspace !== undefined && !this.isDropped;
  }

  get keyspace(): Keyspace {
    assert(this.#keyspace !== undefined, 'the machine has applied the bootstrap entry');
    return this.#keyspace;
  }

  /** Applies an entry at `index` and `term`; `entry` may be unsealed (the proposer's own copy). */
  apply(entry: Uint8Array, index: number, term: number, timeMs: number, sink: ApplySink): void {
    this.begin(entry, index, term, timeMs);
    assert(this.proceed(sink, Infinity), 'without a limit all records of an entry are applied');
  }

  /** Begins an entry that is applied in several steps; `proceed` does the rest. */
  begin(entry: Uint8Array, index: number, term: number, timeMs: number): void {
    assert(this.#open === undefined, () => `entry ${index} begins while another is applied`);
    assert(!this.isDropped, () => `entry ${index} begins on a machine that has dropped its data`);
    assert(index === this.appliedIndex + 1, () => `entry ${index} is applied after ${this.appliedIndex}`);
    const version = entryMachineVersion(entry);
    const tooNew = version > this.version ? whyTooNew(`entry ${index} of the log`, version) : undefined;
    if (tooNew !== undefined) throw new OperationalError('DATA_DIR', tooNew);
    if (timeMs > this.timeMs) this.timeMs = timeMs;
    // Starts watching only now: a restored snapshot is no change.
    this.waiters.watch(this.#keyspace);
    this.keptPops.watch(this.#keyspace);
    this.#keyspace?.beginEntry(index);
    for (const part of this.parts.all) part.beforeEntry?.(version);
    if (version > this.version) this.old = oldAt(version);
    this.#open = entry;
    this.#openTerm = term;
    this.#openNumber = 0;
    this.#openAt = ENTRY_HEADER_BYTES;
  }

  /**
   * Applies the next records of the open entry until they have `bytes` or more, or one wakes a blocked read; with
   * Infinity, all of them. Returns true once the entry is applied.
   */
  proceed(sink: ApplySink, bytes: number): boolean {
    const entry = this.#open;
    assert(entry !== undefined, 'an entry was begun');
    const index = this.appliedIndex + 1;
    switch (entryKind(entry)) {
      case EntryKind.noop:
        break;
      case EntryKind.membership: {
        const configuration = decodeConfiguration(EntryKind.membership, entry);
        if (configuration !== undefined) this.configuration = { index, configuration };
        break;
      }
      case EntryKind.bootstrap:
        this.#bootstrap(entry);
        break;
      case EntryKind.commands:
        this.isApplying = true;
        try {
          if (!this.#applyRecords(entry, index, sink, bytes)) return false;
        } finally {
          this.isApplying = false;
        }
        break;
    }
    this.#open = undefined;
    this.appliedIndex = index;
    this.appliedTerm = this.#openTerm;
    return true;
  }

  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  /** Place of the next record: everything before it is applied, or is being applied. */
  get place(): LogPlace {
    return { index: this.appliedIndex + 1, record: this.recordsBegun };
  }

  /** Number of records of the open entry that are applied, or being applied. */
  get recordsBegun(): number {
    return this.isOpen ? this.#openNumber : 0;
  }

  /** User of the record that is being applied; undefined for a node's own record. */
  get recordUser(): string | undefined {
    return this.#record.session === 0 ? undefined : this.users.nameOf(this.#record.user);
  }

  /** Returns whether the record that is being applied came in through this process. */
  isRecordOf({ node, boot }: Origin): boolean {
    return this.#record.node === node && this.#record.boot === boot;
  }

  /** See CommandContext.isImported. */
  get isImported(): boolean {
    return this.#context?.isImported === true;
  }

  /** Kind of the record that is being applied. */
  get recordKind(): RecordKind {
    return this.#record.kind;
  }

  /** Index of the last entry that the state contains, perhaps in part. */
  get seenIndex(): number {
    return this.appliedIndex + (this.isOpen ? 1 : 0);
  }

  /** Returns `dirty` with the changes of the open entry. */
  get seenDirty(): number {
    return this.dirty + (this.#context?.dirty ?? 0);
  }

  snapshotState(): MachineState {
    return { ...this.#stateWithoutParts(), parts: saveParts(this.parts.all) };
  }

  #stateWithoutParts(): Omit<MachineState, 'parts'> {
    assert(!this.isOpen, 'a snapshot is of whole entries');
    return {
      ...this.#currentPlace(),
      checkpoint: this.checkpoint,
      databases: this.keyspace.databases,
      hashKey: this.hashKey,
      settings: stateNamesAt(this.version).map((name) => [name, this.settings[name]] as const),
    };
  }

  #currentPlace(): MachinePlace {
    const { appliedIndex: index, appliedTerm: term, timeMs, version: machineVersion, configuration } = this;
    return { index, term, timeMs, machineVersion, configuration };
  }

  /**
   * Takes over a snapshot's state, on a machine that has applied nothing. The caller fills the empty keyspace, as of
   * the last checkpoint, before the next entry.
   */
  restore(state: MachineState): void {
    assert(this.appliedIndex === 0 && !this.bootstrapped, 'a machine is restored before it applies anything');
    this.#take(state, undefined);
    loadParts(this.parts.all, state.parts);
    this.keyspace.beginLoading(state.index, state.checkpoint.index);
  }

  #take(state: Omit<MachineState, 'parts'>, keyspace: Keyspace | undefined): void {
    this.#takePlace(state);
    this.#begin(state.databases, state.hashKey, state.settings, keyspace);
    this.lastCheckpointIndex = state.checkpoint.index;
    this.#checkpointDigest = { ...state.checkpoint.digest };
  }

  #takePlace(place: MachinePlace): void {
    this.old = oldAt(place.machineVersion);
    this.configuration = place.configuration;
    this.appliedIndex = place.index;
    this.appliedTerm = place.term;
    this.timeMs = place.timeMs;
  }

  /**
   * Takes over the state of `other`, which is ahead and must not be used any more. References to this machine stay
   * valid.
   */
  adopt(other: Machine): void {
    assert(!this.isOpen, 'an entry that was begun is applied');
    assert(
      other.appliedIndex > this.appliedIndex || (this.isDropped && other.appliedIndex === this.appliedIndex),
      () => `a machine at ${this.appliedIndex} is to go back to ${other.appliedIndex}`,
    );
    if (!other.bootstrapped) return this.#takePlace(other.#currentPlace());
    other.waiters.watch(undefined);
    other.keptPops.watch(undefined);
    // Cursors and cached contexts may refer to the old keyspace for as long as the node runs.
    if (this.bootstrapped) this.drop();
    this.#take(other.#stateWithoutParts(), other.keyspace);
    adoptParts(this.parts.all, other.parts.all);
    this.divergence = other.divergence;
    this.isDropped = false;
  }

  /**
   * Frees all keys, to make room for a machine that `adopt` will take over. Until then nothing may be applied or read.
   * An empty keyspace stands in, by which listeners notice that theirs is gone.
   */
  drop(): void {
    assert(!this.isOpen, 'an entry that was begun is applied');
    const { keyspace } = this;
    this.#begin(keyspace.databases, this.hashKey, []);
    this.isDropped = true;
    keyspace.hidden.silently(() => keyspace.forgetKeys());
  }

  /**
   * Frees the data of a machine that is no longer needed. Garbage collection may come only after the next is loaded.
   */
  abandon(): void {
    this.#keyspace?.abandon();
  }

  digest(): Digest {
    return stateDigest(this);
  }

  #bootstrap(entry: Uint8Array): void {
    // Two leaders may each have proposed a bootstrap entry before the first was applied; the first in the log counts.
    if (this.#keyspace !== undefined) return;
    const { databases, hashKey, settings } = bootstrapFrom(entry);
    this.#begin(databases, hashKey, settings);
    for (const part of this.parts.all) part.bootstrapped?.();
  }

  #begin(databases: number, hashKey: Uint8Array, settings: MachineState['settings'], filled?: Keyspace): void {
    for (const [name, value] of settings)
      if (isSettingAt(this.version, name) || isScriptCeilingAt(this.version, name))
        assignSetting(this.settings, name, value);
    this.hashKey = hashKey;
    const { tier, types, versionBits, hasShortSegments } = this.definition;
    const local = { tier, hasShortSegments, clockMs: this.#accessClockMs, ...this.#memory };
    const options = { databases, hashKey, types, versionBits, ...local };
    const keyspace = filled ?? new Keyspace(options);
    // No record may get the number of one that this machine has applied before.
    keyspace.recordNumber += this.#keyspace?.recordNumber ?? 0;
    this.#keyspace = keyspace;
    this.watches.follow(keyspace);
    this.#context = new CommandContext(keyspace, this.settings, this.#args, this.#nullReply, this.#random);
    this.#context.mode = 'apply';
    this.#context.stamps = this.stamps;
    this.#context.clock = this.clock;
    this.#context.publishing = this.publishing;
    this.#context.scripting = this.scripting;
    this.#context.users = this.users;
    this.#context.keptPops = this.keptPops;
    this.#context.parts = this.parts;
    this.#context.room = this.room;
    this.#context.slots = this.slots;
    this.#context.role = this.role;
    keyspace.expireBeforeOverwrite(
      (db, key) => this.isApplying && !this.old.overwritesExpiredKey && this.#context!.removeIfExpired(db, key),
    );
  }

  #applyRecords(entry: Uint8Array, index: number, sink: ApplySink, bytes: number): boolean {
    const context = this.#context;
    assert(context !== undefined, () => `entry ${index} has records before the bootstrap entry`);
    const record = this.#record;
    const count = entryRecordCount(entry);
    let stopAt = this.#openAt + bytes;
    const term = this.#openTerm;
    let at = this.#openAt;
    let number = this.#openNumber;
    context.nowMs = this.timeMs;
    context.logTimeMs = this.timeMs;
    context.entryIndex = index;
    context.listener = this.listener;
    context.debugFault = this.debugFault;
    context.onCut = this.onCut;
    this.listener?.watch(context.keyspace);
    context.old = this.old;
    context.undo = this.old.failedScriptsKeepWrites ? undefined : this.undo;
    const { ids, role, room, slots } = this;
    this.#sink = sink;
    // Leaders up to 1eb260c could write an entry that claims one record more than it has: it ends with its bytes.
    for (; number < count && at < entry.length && at < stopAt; number++) {
      this.marker?.begins(index, number);
      record.read(entry, at, entry.length);
      at = record.end;
      this.#openNumber = number + 1;
      if (record.kind !== RecordKind.checkpoint) this.writtenIndex = index;
      if (holdsBack(this, record, sink)) continue;
      const { writeRefusal } = role;
      ids.begin();
      room.beginRecord(record.isRetry);
      if (this.waiters.size > 0) this.waiters.endEarlier(record);
      const writer = sink.begin(record);
      context.reply = writer ?? this.#nullReply;
      context.sessionId = writer === undefined ? 0 : record.session;
      context.keyspace.beginRecord(index, number);
      context.isImported = false;
      context.dirtyBeforeRecord = context.dirty;
      context.isOwnRecord = record.session === 0;
      context.isShortOfMemory = record.isShortOfMemory;
      context.areSegmentsFull = record.areSegmentsFull;
      context.isShortOfReplicas = record.isShortOfReplicas;
      context.user = record.session === 0 ? undefined : this.users.restricted(record.user);
      context.random.reseed(index, term * 0x1_0000 + number);
      const { changes } = slots;
      const transfer = slots.transfer || role.transfer;
      try {
        const elsewhere = slots.isPartial ? slots.recordError(context, record) : undefined;
        if (elsewhere !== undefined) context.reply.error(elsewhere);
        else if (writeRefusal !== undefined && isWholeWrite(record)) refuseWhole(context, record, writeRefusal);
        else if (record.hasId) this.#applyWithId(context, record, index, sink);
        else this.#applyRecord(context, record, index, sink, writer !== undefined);
      } catch (thrown) {
        // Continuing would make this node's state differ from the others'.
        if (isLocalFault(thrown))
          throw new LocalFault(`entry ${index} cannot be applied on this node: ${errorText(thrown)}`, {
            cause: thrown,
          });
        // The error depends only on record and state, like everything in apply: it must not end every node in turn.
        this.undo.abandon(context, 0);
        this.#report.handlerThrew(`record of kind ${record.kind}`, index, thrown);
        context.reply.error('ERR internal error; it is the same on every node and has been logged');
      }
      let { waits } = context;
      context.waits = undefined;
      if (waits !== undefined && !this.waiters.begin(record, context.args, waits, waitingLimits(context))) {
        context.reply.error(tooManyWaitError(waitingLimits(context)));
        waits = undefined;
      }
      if (slots.changes !== changes) {
        this.watches.slotsChanged();
        slots.changed(sink);
      }
      if (role.writeRefusal !== writeRefusal) {
        this.watches.outdateVersions();
        if (role.writeRefusal !== undefined) this.keptPops.lose();
        role.changed(sink);
      }
      if (transfer !== '' && transfer !== (slots.transfer || role.transfer)) this.endTransfer();
      // Serve waiting clients before this reply is sent: its client's next read must see them served.
      if (this.waiters.hasReady) {
        this.marker?.begins(index, number + SERVING);
        this.#serveWaiters(context, index, sink, record.servesNobody);
      }
      this.listener?.recordEnded();
      if (waits !== undefined) sink.waits(record, waits.timeoutMs);
      else if (room.stop === 'hold') holdForRoom(this, record, sink);
      else if (writer !== undefined) sink.end(record);
      if (bytes !== Infinity && this.listener?.hasWokenReads === true) stopAt = at;
    }
    this.#openAt = at;
    if (number < count && at < entry.length) return false;
    assert(at === entry.length, () => `entry ${index} has ${entry.length - at} bytes after its records`);
    this.dirty += context.dirty;
    context.dirty = 0;
    return true;
  }

  /**
   * Drops the hidden data of a transfer from another cluster. Whatever record ends one, no handler has to think of it.
   */
  endTransfer(): void {
    dropTransfer(this.keyspace);
    this.ids.dropStaged();
    // A standby has begun or ended a copy, which skips changes.
    if (this.role.transfer !== '') this.watches.table.loseTrack();
  }

  /** Applies a record with an id as if its client were on another node, so that nothing local shows in the reply. */
  #applyWithId(context: CommandContext, record: RecordView, index: number, sink: ApplySink): void {
    this.ids.apply(context, record, () => this.#applyRecord(context, record, index, sink, false));
  }

  #applyRecord(context: CommandContext, record: RecordView, index: number, sink: ApplySink, isFromHere: boolean): void {
    switch (record.kind) {
      case RecordKind.command: {
        context.db = context.keyspace.database(record.db);
        assert(
          parseRequestInto(this.#args, record.bytes, record.payload, record.end),
          () => `a command in entry ${index} cannot be parsed`,
        );
        // A value that takes over the entry's buffer may move in it, and spoil the arguments before they are
        // propagated.
        if (this.ownsEntry && record.end === record.bytes.length && !context.effects?.audience)
          context.keyspace.offer(record.bytes);
        context.mayWait = this.room.mayHold = record.session !== 0;
        this.keptPops.popper = record.hasId ? undefined : record;
        this.#runCommand(context, index, undefined);
        context.mayWait = this.room.mayHold = false;
        return;
      }
      case RecordKind.exec:
        // A node's own transaction is a step (src/server/links/steps.ts).
        if (context.isOwnRecord && !this.old.ownExecIgnoresErrors) this.#transactions.applyStep(context, record);
        else this.#transactions.applyExec(context, record, sink, isFromHere);
        return;
      case RecordKind.expire:
        applyExpire(context, record);
        return;
      case RecordKind.evict:
        applyEvict(context, record);
        return;
      case RecordKind.setting:
        applySettings(context, record);
        return;
      case RecordKind.checkpoint:
        this.#applyCheckpoint(record, index);
        return;
      case RecordKind.unblock:
        this.waiters.unblock(record, sink);
        context.reply.ok();
        return;
      case RecordKind.pops:
        applyPops(context, record, this.keptPops, () => this.#runCommand(context, index, undefined));
        return;
      case RecordKind.absent:
        return applyAbsent(context, record, sink);
      case RecordKind.room:
        return applyGrant(context, record, this.room);
      case RecordKind.refused:
        context.reply.error(Buffer.from(record.bytes.subarray(record.payload, record.end)).toString());
        return;
    }
  }

  /**
   * Runs the command in #args. `sink` is given inside EXEC, on the client's node only: reads and session commands run
   * there too. In a record with an id, and in an atomic one, reads run on every node, like writes.
   */
  #runCommand(context: CommandContext, index: number, sink: ApplySink | undefined): void {
    const args = this.#args;
    const found = this.table.lookup(args);
    const spec = found !== undefined && this.table.isLater(found, this.old) ? undefined : found;
    context.args = args;
    context.command = spec;
    if (spec === undefined) {
      // The gateway refuses commands that the log's version lacks. One that got past it is unknown here, as in the
      // builds of that version.
      context.reply.error(`ERR unknown command '${args.latin1(0).slice(0, 128)}'`);
      return;
    }
    // Commands that are logged in another form had their arguments checked before.
    const error =
      (spec.forLog === undefined ? this.table.argumentsError(spec, args) : undefined) ??
      (context.user && denialIn(context, this.table, spec, context.mayWait ? 'toplevel' : 'multi')) ??
      (this.role.writeRefusal && roleRefusal(context, spec));
    if (error !== undefined) {
      context.reply.error(error);
      return;
    }
    if (this.room.isLimited && spec.class === 'write' && !takesRoom(context, spec, this.#sink)) return;
    const isEverywhere = spec.class === 'write' || this.#record.hasId || this.undo.isAtomic;
    if (isEverywhere) {
      if (spec.class === 'write') this.commandsApplied++;
      else context.workingLimit = sharedWorkingBytesOf(context);
    } else {
      // The command may ask for TIME on its client's node, so every node counts the record.
      this.clock.nowUs(context);
      if (sink === undefined) return;
      const [session, server] = [sink.session(), sink.server()];
      context.attach(session, server);
      context.workingLimit = server?.readMemory.hasFree;
      context.touch = session?.noTouch !== true;
      context.random = this.#localRandom;
      context.isLocalRead = true;
    }
    context.keyspace.relieve();
    this.listener?.starts(context);
    const { depth } = this.undo;
    try {
      spec.handler(context);
    } catch (thrown) {
      if (thrown instanceof ReadTooLarge) return context.reply.error(`ERR ${thrown.message}`);
      // A command that changes no state may lack memory on this node alone: only its client gets an error.
      if (isEverywhere ? isLocalFault(thrown) : thrown instanceof LocalFault) throw thrown;
      // The changes of a call that has thrown are undone too, so listeners must have them before.
      if (this.undo.depth > depth) this.listener?.ran(context);
      this.undo.abandon(context, depth);
      this.#report.handlerThrew(spec.name, index, thrown);
      context.reply.error(`ERR internal error in '${spec.name}'; it is the same on every node and has been logged`);
      if (!isEverywhere) sink?.session()?.closeAfterReply();
    } finally {
      context.workingLimit = undefined;
      this.listener?.ran(context);
      if (!isEverywhere) {
        context.attach(undefined, undefined);
        context.random = this.#random;
        context.isLocalRead = false;
        context.touch = true;
      }
    }
  }

  /**
   * Serves the clients that wait for keys changed by this record, as part of the same record. With `refuses` they get
   * an error instead.
   */
  #serveWaiters(context: CommandContext, index: number, sink: ApplySink, refuses: boolean): void {
    context.user = undefined;
    this.room.mayHold = false;
    this.waiters.serve((waiter, place) => {
      context.db = context.keyspace.database(waiter.db);
      const writer = sink.beginWaiting(waiter);
      context.reply = writer ?? this.#nullReply;
      context.sessionId = writer === undefined ? 0 : waiter.session;
      const closed = this.slots.isPartial ? this.slots.waiterError(waiter, context.sessionId) : undefined;
      if (refuses || closed !== undefined) {
        context.reply.error(closed ?? Errors.waitRefused);
        if (writer !== undefined) sink.endWaiting(waiter);
        return undefined;
      }
      assert(
        parseRequestInto(this.#args, waiter.command, 0, waiter.command.length),
        'a command that waited parses again',
      );
      context.mayWait = true;
      context.comeKey = place;
      this.keptPops.serves(waiter, this.#record, this.#openTerm);
      this.#runCommand(context, index, undefined);
      const { waits } = context;
      context.mayWait = false;
      context.comeKey = 0;
      context.waits = undefined;
      if (waits === undefined && writer !== undefined) sink.endWaiting(waiter);
      return waits;
    });
  }

  /** Compares this node's digest of the last checkpoint with the record's, and stores the present one for the next. */
  #applyCheckpoint(record: RecordView, index: number): void {
    const verdict = verdictOf(record);
    const own = this.#checkpointDigest;
    if (verdict.index !== 0 && verdict.index === this.lastCheckpointIndex) {
      this.divergence = divergenceAfter(this.divergence, own, verdict);
      if (confirms(verdict)) {
        if (isSameDigest(own, verdict.digest)) this.confirmedIndex = verdict.index;
        else this.#report.diverged(verdict.index, digestText(own), digestText(verdict.digest));
        if (verdict.basis === 'majority' && this.confirmedIndex === verdict.index) this.agreedIndex = verdict.index;
      }
    }
    dropIdleParts(this.keyspace, this.timeMs);
    this.lastCheckpointIndex = index;
    this.#checkpointDigest = this.digest();
  }

  /** True when the state is that of the last checkpoint: no later record has changed it. */
  get isAtCheckpoint(): boolean {
    if (this.lastCheckpointIndex === 0 || this.lastCheckpointIndex !== this.appliedIndex) return false;
    return isSameDigest(this.digest(), this.#checkpointDigest);
  }

  /** Index and digest of the last checkpoint, for the next one. */
  get checkpoint(): { index: number; digest: Digest } {
    return { index: this.lastCheckpointIndex, digest: this.#checkpointDigest };
  }
}

export function digestText(digest: Digest): string {
  return digest.high.toString(16).padStart(8, '0') + digest.low.toString(16).padStart(8, '0');
}
