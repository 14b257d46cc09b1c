// Applies records that have an id (HOLDFAST ONCE): runs the first, and answers later ones with the first one's reply.
//
// What must hold:
// - Of all records with the same id and user, at most one changes anything, however late the others come. A record runs
//   only if its id would still be found had it run before.
// - An id is remembered in the same record as its change, so no failover, snapshot or restore separates the two.
// - A refusal that changed nothing is not remembered: the client may try again with the same id.
// - Every node records the same reply, whether or not the client is there.
// - A standby hashes with its primary's key, and gets each id in the step that has its write.
// - In a shard an id names its slot, and has the same hashes as in every other shard: it moves with the slot.
import { Key } from '../../../base/registry.ts';
import type { CommandContext } from '../../../commands/context.ts';
import type { MachinePart, PartSource, SavedParts } from '../../../commands/machine-part.ts';
import type { ApplyRules, MachineHost, RecordIds } from '../../../engine/machine/definition.ts';
import { commandsAt, RecordKind, type RecordView } from '../../../engine/machine/record-codec.ts';
import { RecordedReply, replay } from '../../../resp/recorded-reply.ts';
import type { Reply } from '../../../resp/reply.ts';
import { HASH_KEY_BYTES, KeyedHash } from '../../../store/memory/hash.ts';
import { idTimeMs } from './command.ts';
import { COMMAND_BITS_IN_SHARD, type IdKey, OnceIds, type Remembered, type SpanPart, withSlot } from './ids.ts';
import { loadIds, saveIds } from './saved.ts';

/** Errors with which apply refuses a command for a reason that may pass. */
const REFUSAL = /^(?:NOPERM|NOSCRIPT|NOREPLICAS|OOM) /;

const REUSED = 'IDREUSED this id was used for another command, or in another database';
const FULL = 'IDSFULL there is no room for more ids (once-bytes-max); the command has not run';
const TOO_LONG = 'DONE the command has run, but its reply was too long to keep (once-reply-bytes-max)';
const otherProtocol = (protocol: number): string =>
  `DONE the command has run, but its reply was kept for RESP${protocol}: ask again with that protocol`;
const expired = (oldestMs: number): string =>
  `IDEXPIRED ids from before ${oldestMs} are no longer known (once-retention); the command has not run now, but may have run earlier`;
const elsewhere = (oldestMs: number): string =>
  `IDEXPIRED ids from before ${oldestMs} are refused, since this cluster has data from before without their ids; the command has not run now, but may have run earlier`;
const ahead = (nowMs: number): string =>
  `ERR the time in the id is more than once-retention ahead of the cluster's, which is ${nowMs} ms`;

/** Hashes with different keys, one for each word of an IdKey. */
type Hashes = readonly [KeyedHash, KeyedHash, KeyedHash];

function hashesOf(hashKey: Uint8Array): Hashes {
  const hashFor = (word: number): KeyedHash => new KeyedHash(hashKey.map((byte) => byte ^ word));
  return [hashFor(1), hashFor(2), hashFor(3)];
}

const HASHES_OF_SHARDS = hashesOf(new Uint8Array(HASH_KEY_BYTES));

export class OnceRecords implements MachinePart, RecordIds {
  readonly #machine: MachineHost;
  /** Replaced when the machine gets its hash key. */
  ids = new OnceIds();
  /** Set while a standby applies a part of a new copy beside its data. */
  isStaging = false;
  /** Hashes for `ids.hashKey`, as it was at their last use. */
  #keyed: { readonly hashKey: Uint8Array; readonly hashes: Hashes } | undefined;
  /** Time and size of the entry that the present record has added; the size is 0 if it has added none. */
  #addedTimeMs = 0;
  #addedBytes = 0;
  readonly #key: IdKey = new Uint32Array(3);
  /** Made at first use, since it has a large buffer. */
  #recorded: RecordedReply | undefined;

  constructor(machine: MachineHost) {
    this.#machine = machine;
  }

  // --- MachinePart

  get digestText(): string {
    return this.ids.text;
  }

  save(): SavedParts {
    return saveIds(this.ids.record);
  }

  load(source: PartSource): void {
    this.ids = new OnceIds(loadIds(source), this.#machine.hashKey);
  }

  takeOver(other: this): void {
    this.ids = other.ids;
  }

  bootstrapped(): void {
    this.ids = new OnceIds(undefined, this.#machine.hashKey);
  }

  beforeEntry(): void {
    const { settings, timeMs } = this.#machine;
    const oldestMs = timeMs - settings['once-retention'] * 1000;
    this.ids.forgetBefore(oldestMs);
    this.ids.staged?.forgetBefore(oldestMs);
  }

  // --- for other features

  /** Ids that those of a primary are added to. */
  get receiving(): OnceIds {
    return this.isStaging ? this.ids.staging() : this.ids;
  }

  /** Entry that the present record has added, if any. */
  get added(): SpanPart | undefined {
    return this.#addedBytes === 0 ? undefined : this.ids.tailOf(this.#addedTimeMs, this.#addedBytes);
  }

  // --- RecordIds

  get bytes(): number {
    return this.ids.bytes;
  }

  dropStaged(): void {
    this.ids.staged = undefined;
  }

  has(user: number, bytes: Uint8Array, start: number, end: number): boolean {
    return this.ids.find(idTimeMs(bytes, start, end), this.#keyOf(user, bytes, start, end)) !== undefined;
  }

  begin(): void {
    this.#addedBytes = 0;
  }

  apply(context: CommandContext, record: RecordView, run: () => void): void {
    const { reply, settings, logTimeMs } = context;
    const { bytes, idStart, payload: idEnd } = record;
    const timeMs = idTimeMs(bytes, idStart, idEnd);
    const retentionMs = settings['once-retention'] * 1000;
    const oldestMs = Math.max(this.ids.forgottenBeforeMs, logTimeMs - retentionMs);
    // A refusal of ids that may have run elsewhere does not concern those that are known here.
    const knownFromMs = context.old.promotionRefusesKnownIds ? oldestMs : logTimeMs - retentionMs;
    if (!(timeMs >= knownFromMs)) return reply.error(expired(oldestMs));
    // Hash first: the command may take over the record's buffer.
    const key = this.#keyOf(record.user, bytes, idStart, idEnd);
    const command = this.#commandOf(record);
    const known = this.ids.find(timeMs, key);
    const isSharded = this.#machine.slots.isPartial;
    if (known !== undefined) {
      const isReused = ((known.command ^ command) & (isSharded ? COMMAND_BITS_IN_SHARD : -1)) !== 0;
      return isReused ? reply.error(REUSED) : replyAgain(reply, known, record.protocol);
    }
    if (timeMs < oldestMs) return reply.error((oldestMs > logTimeMs ? elsewhere : expired)(oldestMs));
    if (timeMs > logTimeMs + retentionMs) return reply.error(ahead(logTimeMs));
    if (this.ids.bytes >= settings['once-bytes-max']) return reply.error(FULL);

    const recorded = (this.#recorded ??= new RecordedReply());
    recorded.begin(reply, record.protocol, settings['once-reply-bytes-max']);
    context.reply = recorded;
    context.hasScriptWritten = false;
    run();
    context.reply = reply;
    const wasRefused =
      (record.kind === RecordKind.exec && recorded.isNullArray) ||
      (recorded.errorText !== undefined && REFUSAL.test(recorded.errorText) && !context.hasScriptWritten);
    if (wasRefused || context.room?.stop !== undefined) return;
    const protocol = recorded.dependsOnProtocol ? record.protocol : 0;
    const stored = isSharded ? withSlot(command, context.slot) : command;
    this.#addedTimeMs = timeMs;
    this.#addedBytes = this.ids.add(timeMs, key, stored, protocol, recorded.bytes, recorded.length);
  }

  get #hashes(): Hashes {
    if (this.#machine.slots.isPartial) return HASHES_OF_SHARDS;
    const { hashKey } = this.ids;
    if (this.#keyed?.hashKey !== hashKey) this.#keyed = { hashKey, hashes: hashesOf(hashKey) };
    return this.#keyed.hashes;
  }

  /** Returns a key that is valid until the next call. */
  #keyOf(user: number, bytes: Uint8Array, start: number, end: number): IdKey {
    const key = this.#key;
    for (let word = 0; word < 3; word++) key[word] = this.#hashes[word]!.hash(bytes, start, end);
    if (user === 0) return key;
    // The name counts, since a user that is deleted and created again gets another number.
    const name = Buffer.from(this.#machine.users.nameOf(user), 'latin1');
    for (let word = 0; word < 3; word++) key[word]! += this.#hashes[(word + 1) % 3]!.hash(name, 0, name.length);
    return key;
  }

  /** Hashes what a record does. Watched keys are left out: a second attempt sees other versions of them. */
  #commandOf({ bytes, payload, end, kind, db, isAtomic }: RecordView): number {
    const form = (db << 8) ^ (isAtomic ? 0x80 : 0) ^ kind;
    return (this.#hashes[0].hash(bytes, commandsAt(kind, bytes, payload, end), end) ^ form) >>> 0;
  }
}

const ONCE = new Key<OnceRecords>('the ids of HOLDFAST ONCE');

export const onceOf = ({ parts }: Pick<MachineHost, 'parts'>): OnceRecords => parts.get(ONCE);

export function installIds(machine: MachineHost): Partial<ApplyRules> {
  return { ids: machine.parts.add(ONCE, new OnceRecords(machine)) };
}

function replyAgain(reply: Reply, known: Remembered, protocol: 2 | 3): void {
  if (known.start === known.end) reply.error(TOO_LONG);
  else if (known.protocol !== 0 && known.protocol !== protocol) reply.error(otherProtocol(known.protocol));
  else if (!reply.isDropped) replay(known.bytes, known.start, known.end, reply);
}
