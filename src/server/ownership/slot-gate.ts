// Decides whether a command's slot is served here: refuses it, or lets it wait while the slot is closed. Apply judges
// writes again, and reads are judged again when they run, so the gate decides nothing that safety depends on.
//
// What must hold: clients wait for at most SLOT_WAIT_MS_MAX in all for one closing, however many commands they send.
import { SLOT_WAIT_MS_MAX } from '../../base/limits.ts';
import { CROSS_SLOT, NOT_SERVED, slotOfKeys } from '../../commands/ownership/key-slots.ts';
import type { SlotSet } from '../../commands/ownership/slot-set.ts';
import { NO_SLOT, SEVERAL_SLOTS } from '../../commands/slots.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost, SessionView, SlotJudge } from '../host.ts';

type Host = Pick<ServerHost, 'blocked' | 'engine' | 'monotonicMs' | 'resumeSoon' | 'sessions'>;

const CLOSED = 'CLUSTERDOWN this slot is closed until the shards agree who has it; the command was not applied';

export class SlotGate implements SlotJudge {
  readonly #server: Host;
  isActive: boolean;
  redirect: SlotJudge['redirect'] = () => NOT_SERVED;
  /** Called outside apply when the owned or the open slots have changed. */
  onChange = (): void => undefined;
  /** Slots whose closing this node has proposed. A write that followed the proposal would only be refused. */
  #closing: SlotSet | undefined;
  #changesSeen = 0;
  /** Start of the first wait since the slots last changed. */
  #waitingSinceMs: number | undefined;
  #hasWaitedEnough = false;
  /** Clients whose next command waits. Some may be gone. */
  readonly #waiting = new Set<number>();

  /** `isShard`: the configuration names a shard, even if the log does not yet. */
  constructor(server: Host, isShard: boolean) {
    this.#server = server;
    this.isActive = isShard;
  }

  refusal(session: SessionView, spec: CommandSpec, args: Args): string | undefined {
    const slot = slotOfCommand(session, spec, args);
    if (slot === NO_SLOT) return undefined;
    if (slot === SEVERAL_SLOTS) return CROSS_SLOT;
    const { isSharded, owned } = this.#server.engine.machine.ownership;
    if (isSharded && !owned.has(slot)) return this.redirect(slot, session);
    return this.#hasWaitedEnough && this.#isClosed(slot) ? CLOSED : undefined;
  }

  holds(session: SessionView, spec: CommandSpec, args: Args): boolean {
    const { isSharded, open, owned } = this.#server.engine.machine.ownership;
    if (isSharded && open.size === owned.size && this.#closing === undefined) return false;
    if (session.transaction.active && spec.name !== 'exec') return false;
    const slot = slotOfCommand(session, spec, args);
    if (slot === NO_SLOT || !this.#isClosed(slot)) return false;
    this.#waitingSinceMs ??= this.#server.monotonicMs();
    this.#waiting.add(session.id);
    return true;
  }

  #isClosed(slot: number): boolean {
    return !this.#server.engine.machine.ownership.open.has(slot) || this.#closing?.has(slot) === true;
  }

  readFault(session: SessionView, slot: number): string | undefined {
    if (slot === SEVERAL_SLOTS) return CROSS_SLOT;
    return slot === NO_SLOT || this.#server.engine.machine.ownership.open.has(slot)
      ? undefined
      : this.redirect(slot, session);
  }

  /** Holds commands for these slots from now on; undefined: no longer. */
  closing(slots: SlotSet | undefined): void {
    this.#closing = slots;
    if (slots === undefined) this.#resumeAll();
    else this.#waitAnew();
  }

  /** Must be called after entries are applied, and after a snapshot has taken over. */
  applied(): void {
    const { changes } = this.#server.engine.machine.ownership;
    if (changes === this.#changesSeen) return;
    this.#changesSeen = changes;
    this.isActive = true;
    this.#waitAnew();
    this.onChange();
    this.#server.blocked.reads.slotsChanged();
    this.#resumeAll();
  }

  cron(nowMs: number): void {
    if (this.#waitingSinceMs === undefined || nowMs - this.#waitingSinceMs < SLOT_WAIT_MS_MAX) return;
    this.#hasWaitedEnough = true;
    this.#resumeAll();
  }

  #waitAnew(): void {
    this.#waitingSinceMs = undefined;
    this.#hasWaitedEnough = false;
  }

  #resumeAll(): void {
    for (const id of this.#waiting) {
      const session = this.#server.sessions.get(id);
      if (session !== undefined) this.#server.resumeSoon(session);
    }
    this.#waiting.clear();
  }
}

/** Returns the slot of a command, or for EXEC that of its transaction. */
function slotOfCommand({ transaction }: SessionView, spec: CommandSpec, args: Args): number {
  if (transaction.isImport) return NO_SLOT;
  if (spec.name !== 'exec') return slotOfKeys(spec, args);
  let slot = NO_SLOT;
  if (!transaction.aborted)
    transaction.some((queued, words) => (slot = slotOfKeys(queued, words, slot)) === SEVERAL_SLOTS);
  return slot;
}
