// Decides whether a command's slot is served here: refuses it, or lets it wait while the slot is closed. A command that
// may use any slot waits while any is closed. Apply judges writes again, and reads are judged again when they run, so
// the gate decides nothing that safety depends on.
//
// What must hold: clients wait for at most SLOT_WAIT_MS_MAX in all for one closing, however many commands they send.
import { SLOT_WAIT_MS_MAX } from '../../../../base/limits.ts';
import { SlotSet } from '../../../../base/slot-set.ts';
import { CROSS_SLOT, NO_SLOT, SEVERAL_SLOTS, slotOfKeys } from '../../../../commands/cluster/slots.ts';
import type { Reach } from '../../../../commands/declaration.ts';
import { hasKeysIn } from '../../../../commands/pops/kept-pops.ts';
import type { CommandSpec } from '../../../../commands/spec.ts';
import type { Args } from '../../../../resp/args.ts';
import type { ServerHost } from '../../../../server/host.ts';
import type { CommandCheck } from '../../../../server/service.ts';
import type { SessionView } from '../../../../server/sessions/session-view.ts';
import { ownershipOf } from '../../machine/part.ts';
import type { Ownership } from '../../machine/state.ts';
import { sourceOfTake, strandedKeysError } from '../../machine/steps.ts';
import { channelRefusal } from '../shard-channels.ts';
import type { ShardOptions } from './shard-options.ts';

type Host = Pick<ServerHost, 'blocked' | 'checks' | 'engine' | 'gates' | 'monotonicMs'>;

const CLOSED = 'CLUSTERDOWN this slot is closed until the shards agree who has it; the command was not applied';
const FLUSH_MISSED = 'TRYAGAIN slots have left this shard with their keys; nothing was flushed: flush all shards again';
/** Such a change on a trial copy would reach production once the copy takes its place; on a removed shard it is lost. */
const NOT_A_SHARD =
  'ERR this cluster does not serve as its shard, so it takes no change of users, functions or replicated settings';

export class SlotGate implements CommandCheck {
  readonly gateName = 'slots';
  readonly #server: Host;
  readonly #ownership: Ownership;
  readonly #shard: ShardOptions | undefined;
  /** Called outside apply when the owned or the open slots have changed. */
  onChange = (): void => undefined;
  /** Returns why no slots are taken from this shard. */
  whyTooOld: (source: string) => string | undefined = () => undefined;
  /** Slots whose closing this node has proposed. A write that followed the proposal would only be refused. */
  #closing: SlotSet | undefined;
  #changesSeen = 0;
  /** Start of the first wait since the slots last changed. */
  #waitingSinceMs: number | undefined;
  #hasWaitedEnough = false;
  /** Slots that the shard had when a client's flush began to wait. */
  readonly #flushing = new WeakMap<SessionView, SlotSet>();

  /** `shard`: the configuration names one, even if the log does not yet. */
  constructor(server: Host, shard: ShardOptions | undefined) {
    this.#server = server;
    this.#ownership = ownershipOf(server.engine.machine);
    this.#shard = shard;
    if (shard !== undefined) server.checks.add(this);
  }

  refusal(session: SessionView, spec: CommandSpec, args: Args): string | undefined {
    const source = spec.name === 'handover' ? sourceOfTake(args) : undefined;
    const tooOld = source && this.whyTooOld(source);
    if (tooOld) return `TRYAGAIN ${tooOld}`;
    return (
      this.#keysRefusal(session, spec, args) ?? channelRefusal(this.#server.engine.machine.slots, session, spec, args)
    );
  }

  #keysRefusal(session: SessionView, spec: CommandSpec, args: Args): string | undefined {
    const slot = slotOfCommand(session, spec, args);
    const meant = hasReach(session, spec, 'flush') ? this.#takeFlushing(session) : undefined;
    if (slot === SEVERAL_SLOTS) return CROSS_SLOT;
    const ownership = this.#ownership;
    const { isSharded, owned } = ownership;
    if (spec.sharedWhen?.(args) === true && ownership.standing !== undefined) return NOT_A_SHARD;
    if (meant?.without(owned).isEmpty === false) return FLUSH_MISSED;
    if (slot !== NO_SLOT && isSharded && !owned.has(slot))
      return this.#server.engine.machine.slots.redirect(slot, session.id);
    if (!this.#hasWaitedEnough) return undefined;
    const isClosed = slot !== NO_SLOT && this.#isClosed(slot);
    // A script that has waited runs, since it may use no closed slot.
    return isClosed || this.#reaches(session, spec, 'flush') || this.#reaches(session, spec, 'list')
      ? CLOSED
      : undefined;
  }

  #takeFlushing(session: SessionView): SlotSet | undefined {
    const slots = this.#flushing.get(session);
    this.#flushing.delete(session);
    return slots;
  }

  stalls(session: SessionView, spec: CommandSpec, args: Args): boolean {
    const { isSharded, open, owned } = this.#ownership;
    if (isSharded && open.size === owned.size && this.#closing === undefined) return false;
    if (session.transaction.active && spec.name !== 'exec') return false;
    const slot = slotOfCommand(session, spec, args);
    const isFlush = this.#reaches(session, spec, 'flush');
    const isClosed =
      slot === NO_SLOT ? !this.#hasWaitedEnough && this.#reaches(session, spec, 'script') : this.#isClosed(slot);
    if (!isClosed && !isFlush && !this.#reaches(session, spec, 'list')) return false;
    if (isFlush) this.#flushing.set(session, owned);
    this.#waitingSinceMs ??= this.#server.monotonicMs();
    return true;
  }

  #isClosed(slot: number): boolean {
    const { isSharded, open } = this.#ownership;
    return isSharded ? !open.has(slot) || this.#closing?.has(slot) === true : !this.#isConverting;
  }

  /**
   * True if the cluster is to become a shard that keeps all keys, which its leader logs once that is configured too. A
   * new shard takes no key before: with keys it would not ask the others for its slots.
   */
  get #isConverting(): boolean {
    const { isLeader, machine } = this.#server.engine;
    if (this.#shard?.firstSlots.size !== SlotSet.ALL.size || !machine.bootstrapped) return false;
    const isNew = !hasKeysIn(machine, 0) && (this.#shard.hasSeeds === true || isLeader);
    return !isNew && strandedKeysError(machine, SlotSet.ALL) === undefined;
  }

  /** Returns whether the command, or the transaction that it runs, may use closed slots in this way. */
  #reaches(session: SessionView, spec: CommandSpec, reach: Reach): boolean {
    const { giving, open, owned } = this.#ownership;
    // An operator may list the keys of a restored shard while it waits for the others.
    const hasClosed = reach === 'list' ? giving?.isClosed === true : open.size < owned.size;
    return (hasClosed || this.#closing !== undefined) && hasReach(session, spec, reach);
  }

  /** Stalls commands for these slots from now on; undefined: no longer. */
  closing(slots: SlotSet | undefined): void {
    this.#closing = slots;
    if (slots === undefined) this.#server.gates.wake(this.gateName);
    else this.#waitAnew();
  }

  /** Must be called after entries are applied, and after a snapshot has taken over. */
  applied(): void {
    const { changes } = this.#ownership;
    if (changes === this.#changesSeen) return;
    this.#changesSeen = changes;
    this.#server.checks.add(this);
    this.#waitAnew();
    this.onChange();
    this.#server.blocked.reads.slotsChanged();
    this.#server.gates.wake(this.gateName);
  }

  cron(nowMs: number): void {
    if (this.#waitingSinceMs === undefined || nowMs - this.#waitingSinceMs < SLOT_WAIT_MS_MAX) return;
    this.#hasWaitedEnough = true;
    this.#server.gates.wake(this.gateName);
  }

  #waitAnew(): void {
    this.#waitingSinceMs = undefined;
    this.#hasWaitedEnough = false;
  }
}

/** Returns whether the command, or for EXEC one of its transaction, runs now and has this reach. */
function hasReach({ transaction }: SessionView, spec: CommandSpec, reach: Reach): boolean {
  if (spec.name !== 'exec') return spec.reach === reach && !transaction.active;
  return !transaction.aborted && transaction.some((queued) => queued.reach === reach);
}

/** Returns the slot of a command, or for EXEC that of its transaction. */
function slotOfCommand({ transaction }: SessionView, spec: CommandSpec, args: Args): number {
  if (transaction.isImport) return NO_SLOT;
  if (spec.name !== 'exec') return slotOfKeys(spec, args);
  let slot = NO_SLOT;
  if (!transaction.aborted)
    transaction.some((queued, queuedArgs) => (slot = slotOfKeys(queued, queuedArgs, slot)) === SEVERAL_SLOTS);
  return slot;
}
