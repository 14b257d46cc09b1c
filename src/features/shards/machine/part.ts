// The shards' part of the machine: keeps the slots in snapshots and the digest, and has commands and apply obey them.
import { Key } from '../../../base/registry.ts';
import { SlotSet } from '../../../base/slot-set.ts';
import { keySlot, NOT_SERVED } from '../../../commands/cluster/slots.ts';
import type { CommandContext } from '../../../commands/context.ts';
import type { CommandDeclaration } from '../../../commands/declaration.ts';
import {
  type JointBackup,
  type MachinePart,
  type PartSource,
  type SavedParts,
  sidecarError,
} from '../../../commands/machine-part.ts';
import type { Redirect, SlotUse } from '../../../commands/rules.ts';
import type { ApplyRules, MachineHost, RecordSlots } from '../../../engine/machine/definition.ts';
import type { RecordView } from '../../../engine/machine/record-codec.ts';
import type { Waiter, WaitingSink } from '../../../engine/machine/waiters.ts';
import type { Args } from '../../../resp/args.ts';
import type { Handle } from '../../../store/keyspace/database.ts';
import type { Keyspace } from '../../../store/keyspace/keyspace.ts';
import { scriptRedirect, scriptSlotError } from './key-slots.ts';
import { endForeignWaits, recordSlotError, slotOfWaiter } from './record-slots.ts';
import { isOwnershipRecord } from './record.ts';
import { Ownership } from './state.ts';

function slotOfKey(keyspace: Keyspace, key: Handle): number {
  const { bytes, start, end } = keyspace.keySpan(key);
  return keySlot(bytes, start, end);
}

class SlotsPart implements MachinePart, RecordSlots {
  readonly #machine: MachineHost;
  readonly ownership = new Ownership();
  /** Replaced by a node that knows the other shards' addresses. */
  redirect: Redirect = () => NOT_SERVED;
  /** Empty keyspace that the keys of a move are read into first, kept for the next step. */
  spareKeyspace: Keyspace | undefined;

  constructor(machine: MachineHost) {
    this.#machine = machine;
  }

  // --- RecordSlots

  get isPartial(): boolean {
    return this.ownership.isSharded;
  }

  get changes(): number {
    return this.ownership.changes;
  }

  get transfer(): string {
    const { taking } = this.ownership;
    return taking === undefined ? '' : `slots ${taking.from} ${taking.attempt}`;
  }

  get open(): SlotSet {
    return this.isPartial ? this.ownership.open : SlotSet.ALL;
  }

  /** A cluster that has all slots also serves SEVERAL_SLOTS, which is in no set. */
  isOpen(slot: number): boolean {
    return !this.isPartial || this.ownership.open.has(slot);
  }

  isOwned(slot: number): boolean {
    return !this.isPartial || this.ownership.owned.has(slot);
  }

  isForeign(name: string): boolean {
    return this.ownership.isForeign(name);
  }

  isForeignKey(keyspace: Keyspace, key: Handle): boolean {
    return this.ownership.hasForeignKeys && !this.ownership.owned.has(slotOfKey(keyspace, key));
  }

  isClosedKey(keyspace: Keyspace, key: Handle): boolean {
    return this.isPartial && !this.isOpen(slotOfKey(keyspace, key)) && !this.isForeign(keyspace.keyText(key));
  }

  callError(use: SlotUse, spec: CommandDeclaration, args: Args): string | undefined {
    return scriptSlotError(this.ownership, use, spec, args);
  }

  scriptError(use: SlotUse, error: string): string {
    return scriptRedirect(use, error);
  }

  flushed(): void {
    this.ownership.refuseTaking();
  }

  recordError(context: CommandContext, record: RecordView): string | undefined {
    return recordSlotError(this.ownership, context, record, this.#machine.table, this.redirect);
  }

  waiterError(waiter: Waiter, session: number): string | undefined {
    const slot = slotOfWaiter(waiter);
    return this.isOpen(slot) ? undefined : this.redirect(slot, session);
  }

  changed(sink: WaitingSink): void {
    endForeignWaits(this.#machine.waiters, this.ownership, sink, this.redirect);
  }

  // --- MachinePart

  get digestText(): string {
    return this.ownership.text;
  }

  save(): SavedParts {
    return { fields: { ownership: this.ownership.record } };
  }

  load({ fields }: PartSource): void {
    const saved = fields['ownership'];
    if (saved !== undefined && !isOwnershipRecord(saved)) throw sidecarError('its list of slots is damaged');
    this.ownership.restore(saved);
  }

  beginCluster(backup: JointBackup | undefined): void {
    this.ownership.restored(this.#machine.timeMs, backup);
  }

  get dependentKind(): string | undefined {
    return this.isPartial ? 'a shard' : undefined;
  }
}

const SLOTS = new Key<SlotsPart>('the slots of a shard');

export const slotsOf = ({ parts }: Pick<MachineHost, 'parts'>): SlotsPart => parts.get(SLOTS);

export const ownershipOf = (holder: Pick<MachineHost, 'parts'>): Ownership => slotsOf(holder).ownership;

export function installSlots(machine: MachineHost): Partial<ApplyRules> {
  return { slots: machine.parts.add(SLOTS, new SlotsPart(machine)) };
}
