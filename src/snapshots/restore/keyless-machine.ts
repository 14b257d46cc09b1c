// Follows a cluster's users through its log without its data, so that it needs neither their memory nor the writes that
// may have spoilt them.
//
// What must hold:
// - The machine's own handlers apply the records, and only what is known to concern data is left out. So a new way to
//   change users is followed without a change here, provided that its command has the flag `admin` and stores no key.
// - In doubt a change counts. Whatever depends on the missing data or entries refuses nothing here: a WATCH, an id of
//   HOLDFAST ONCE, a pause, a standby's role, the guard of its step.
import { assert } from '../../base/assert.ts';
import {
  ENTRY_HEADER_BYTES,
  EntryKind,
  entryKind,
  entryMachineVersion,
  entryTimeMs,
  makeEntry,
} from '../../base/entry.ts';
import { RECORD_BYTES_MAX } from '../../base/limits.ts';
import { MACHINE_VERSION } from '../../base/machine-version.ts';
import { settingNamesAt, type SettingList } from '../../base/replicated-settings.ts';
import { LINK_USER } from '../../commands/acl/users.ts';
import { keySpecCount } from '../../commands/key-positions.ts';
import type { CommandTable } from '../../commands/table.ts';
import { NO_CLIENTS } from '../../engine/machine/apply-sink.ts';
import { makeBootstrapEntry } from '../../engine/machine/bootstrap.ts';
import type { MachineDefinition } from '../../engine/machine/definition.ts';
import { Machine, type MachineReport, type MachineState } from '../../engine/machine/machine.ts';
import { loadParts, saveParts } from '../../engine/machine/parts.ts';
import {
  commandsAt,
  type ClientCommand,
  PayloadReader,
  readSettings,
  RecordBuilder,
  RecordKind,
  RecordView,
} from '../../engine/machine/record-codec.ts';
import { Args } from '../../resp/args.ts';
import { parseMultibulk, parseRequestInto } from '../../resp/multibulk.ts';

/** Record that is not about data, or one such command of a transaction. */
export interface Decision extends ClientCommand {
  readonly kind: RecordKind;
  readonly user: number;
  readonly payload: Uint8Array;
  readonly machineVersion: number;
  readonly timeMs: number;
}

const { expire, evict, checkpoint, unblock, refused, pops, absent, room } = RecordKind;
const DATA_KINDS: ReadonlySet<RecordKind> = new Set([expire, evict, checkpoint, unblock, refused, pops, absent, room]);

/** Without the data, a command about slots or snapshots may fail in ways that it did not, and that changes no user. */
const NO_REPORT: MachineReport = { handlerThrew: () => {}, diverged: () => {} };

function isDecision(args: Args, table: CommandTable): boolean {
  const spec = table.lookup(args);
  if (spec?.class !== 'write' || !spec.flags.includes('admin')) return false;
  if (spec.flags.includes('denyoom') || keySpecCount(spec) > 0) return false;
  // A standby's other steps carry its primary's data. They also carry the encryption, which it takes again.
  return table.fullName(spec) !== 'holdfast|step' || args.is(2, 'USERS') || args.is(2, 'STAMPS');
}

export function decisionsIn(entry: Uint8Array, table: CommandTable): Decision[] {
  const decisions: Decision[] = [];
  if (entryKind(entry) !== EntryKind.commands) return decisions;
  const [record, args] = [new RecordView(), new Args()];
  const take = (kind: RecordKind, start: number, end: number): void => {
    const { node, boot, session, sequence, user } = record;
    const payload = Uint8Array.from(entry.subarray(start, end));
    const [machineVersion, timeMs] = [Math.min(entryMachineVersion(entry), MACHINE_VERSION), entryTimeMs(entry)];
    decisions.push({ kind, node, boot, session, sequence, user, payload, machineVersion, timeMs });
  };
  for (let start = ENTRY_HEADER_BYTES; start < entry.length; start = record.end) {
    record.read(entry, start, entry.length);
    const { kind, payload, end } = record;
    if (kind === RecordKind.command || kind === RecordKind.exec)
      for (let at = commandsAt(kind, entry, payload, end); at < end;) {
        const next = parseMultibulk(args, entry, at, end, 0x7fff_ffff, RECORD_BYTES_MAX);
        assert(next !== -1, 'a logged command can be parsed');
        if (isDecision(args, table)) take(RecordKind.command, at, next);
        at = next;
      }
    else if (!DATA_KINDS.has(kind)) take(kind, payload, end);
  }
  return decisions;
}

/** Returns the arguments of a command by which a shard takes another's version of an item of this kind. */
function takenItem({ kind, payload }: Decision, item: 'SETTING' | 'USER'): Args | undefined {
  const args = new Args();
  const isCommand = kind === RecordKind.command && parseRequestInto(args, payload, 0, payload.length);
  return isCommand && args.count >= 6 && args.is(1, 'SHARDTAKE') && args.is(2, item) ? args : undefined;
}

/** Returns the settings that a decision names, whether or not it was refused. Values of other shards are numbers. */
export function settingsOf(decision: Decision): SettingList {
  const { kind, payload } = decision;
  if (kind === RecordKind.setting) return readSettings(new PayloadReader(payload, 0, payload.length));
  const args = takenItem(decision, 'SETTING');
  return args?.count === 7 ? [[args.latin1(3), args.integer(6)]] : [];
}

type Beginning = Pick<MachineState, 'databases' | 'hashKey' | 'machineVersion' | 'parts' | 'settings' | 'timeMs'>;

export class KeylessMachine {
  machine: Machine;

  /** Takes only the settings, the users and the stamps of a state. Throws SNAPSHOT if they are damaged. */
  constructor(definition: MachineDefinition, state: Beginning) {
    const machine = new Machine({ ...definition, tier: undefined }, NO_REPORT, () => 0);
    machine.apply(makeBootstrapEntry(state, state.timeMs, state.machineVersion), 1, 1, state.timeMs, NO_CLIENTS);
    loadParts([machine.users, machine.stamps], { fields: state.parts.fields });
    this.machine = machine;
  }

  static after(machine: Machine): KeylessMachine {
    return KeylessMachine.like(machine, saveParts([machine.users, machine.stamps]));
  }

  /** Returns a machine with the version and the settings of another, and the users and stamps in `parts`. */
  static like(
    { definition, hashKey, keyspace, settings, timeMs, version }: Machine,
    parts: Beginning['parts'],
  ): KeylessMachine {
    return new KeylessMachine(definition, {
      databases: keyspace.databases,
      hashKey,
      machineVersion: version,
      parts,
      settings: settingNamesAt(version).map((name) => [name, settings[name]] as const),
      timeMs,
    });
  }

  /** `followsGap`: earlier entries are missing, so the rights of the decision's sender are not known. */
  apply(decision: Decision, followsGap: boolean): void {
    const { machine } = this;
    const { kind, machineVersion, payload, sequence, session, timeMs } = decision;
    const builder = new RecordBuilder(0, 0);
    builder.begin(kind, 2, 0, decision, session, sequence, followsGap ? LINK_USER.number : decision.user);
    builder.put(payload, 0, payload.length);
    builder.end();
    const entry = makeEntry(EntryKind.commands, machineVersion, 1, timeMs, builder.take());
    this.#admitLaterVersion(decision);
    machine.apply(entry, machine.appliedIndex + 1, 1, timeMs, NO_CLIENTS);
    if (machine.role.writeRefusal === undefined && machine.pause.present === undefined && !machine.slots.isPartial)
      return;
    this.machine = KeylessMachine.after(machine).machine;
    machine.abandon();
  }

  /** Lets another shard's later version of a user count, although it names as replaced a version that is missing here. */
  #admitLaterVersion(decision: Decision): void {
    const args = takenItem(decision, 'USER');
    if (args === undefined) return;
    const { stamps } = this.machine;
    const [name, replacedMs, timeMs] = [args.latin1(3), args.integer(4), args.integer(5)];
    const knownMs = stamps.find('user', name)?.timeMs ?? 0;
    if (knownMs !== replacedMs && knownMs < timeMs)
      stamps.put({ kind: 'user', name, timeMs: replacedMs, isDeleted: false, isTaken: true });
  }
}
