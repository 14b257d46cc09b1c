// Leadership transfer (Raft thesis 3.10): bring the target up to date, then tell it to campaign at once. Ready members
// are better targets than those that could not serve clients yet.
//
// What must hold:
// - A leader that has not been ready in its term, or is out, hands over once another member is ready.
// - A witness is never a target. As leader it hands over once a voter with data has its whole log. So does a
//   leader that has given its data up.
import type { RaftCore } from './core.ts';
import type { Leadership } from './leadership.ts';
import type { NodeId } from './types.ts';
import { MessageType } from './types.ts';

/** Election timeouts after which a witness that leads gives up if it can send entries to no voter with data. */
const FRUITLESS_ELECTIONS = 10;
/** Ticks between the handovers of a leader that is out. Proposals pass in the first of them. */
const OUT_TICKS = 2;

/**
 * Replaces any other transfer under way. Returns false when `to` can't take over: a learner, a voter on its way out, or
 * a member without data.
 */
export function beginTransfer(core: RaftCore, leadership: Leadership, to: NodeId): boolean {
  if (!leadership.progress.has(to) || core.isMuted(to) || !core.hasData(to)) return false;
  if (!core.configurations.current.configuration.voters.includes(to)) return false;
  if (leadership.transferee === to) return true;
  leadership.transferee = to;
  leadership.transferTicks = 0;
  handOverWhenReady(core, leadership);
  return true;
}

/**
 * Tells the target to campaign once it has the whole log, which does not grow meanwhile. Called when its match may have
 * moved.
 */
export function handOverWhenReady(core: RaftCore, leadership: Leadership): void {
  const to = leadership.transferee;
  if (to === 0 || leadership.progress.get(to)?.match !== core.log.lastIndex) return;
  leadership.timeoutNowSent = true;
  core.send(MessageType.timeoutNow, to);
}

/** Returns the best next leader among the voters that have the log up to `indexMin`; 0: there is none. */
export function bestSuccessor(core: RaftCore, leadership: Leadership, indexMin: number): NodeId {
  return successorsOf(core, leadership, indexMin)[0] ?? 0;
}

/** Returns the voters with data that have the log up to `indexMin`: ready ones first, then the longest log. */
function successorsOf(core: RaftCore, leadership: Leadership, indexMin: number): NodeId[] {
  const successors = core.configurations.current.configuration.voters.flatMap((id) => {
    const match = leadership.progress.get(id)?.match ?? -1;
    if (match < indexMin || core.isMuted(id) || !core.hasData(id)) return [];
    return [{ id, match, isReady: isReady(core, leadership, id) }];
  });
  successors.sort((a, b) => Number(b.isReady) - Number(a.isReady) || b.match - a.match);
  return successors.map(({ id }) => id);
}

/** Returns true if the member could serve clients as soon as it led: it has its state and keeps up with the log. */
export function isReady(core: RaftCore, leadership: Leadership, id: NodeId): boolean {
  return !core.unready.has(id) && leadership.progress.get(id)?.state === 'replicate';
}

const lacksState = (core: RaftCore): boolean => core.loading || !core.hasData(core.id);

/**
 * Hands leadership to a ready member while this leader was never ready in its term. Tries once in an election timeout,
 * since proposals are refused meanwhile and this node may become ready itself. One that is out does not wait for that.
 */
export function tickReadiness(core: RaftCore, leadership: Leadership): void {
  if (lacksState(core)) return;
  leadership.wasReady = !core.isOut && (leadership.wasReady || !core.unready.has(core.id));
  if (leadership.wasReady || leadership.transferee !== 0) return;
  leadership.unreadyTicks++;
  if (leadership.unreadyTicks < (core.isOut ? OUT_TICKS : core.config.electionTicks)) return;
  leadership.unreadyTicks = 0;
  const successor = bestSuccessor(core, leadership, 0);
  if (successor !== 0 && isReady(core, leadership, successor)) beginTransfer(core, leadership, successor);
}

/**
 * Hands over as a leader without state. Successors take turns, since one that still loads its data ignores the request.
 * Returns false when this leader should step down: another one may have older entries that a voter needs.
 */
export function tickWitness(core: RaftCore, leadership: Leadership): boolean {
  if (!lacksState(core) || leadership.transferee !== 0) return true;
  const successors = successorsOf(core, leadership, core.log.lastIndex);
  const successor = successors[leadership.handovers % successors.length];
  if (successor !== undefined && beginTransfer(core, leadership, successor)) leadership.handovers++;
  const isFeeding = successorsOf(core, leadership, 0).some((id) => leadership.progress.get(id)?.state === 'replicate');
  leadership.unreadyTicks = isFeeding ? 0 : leadership.unreadyTicks + 1;
  return leadership.unreadyTicks < FRUITLESS_ELECTIONS * core.config.electionTicks;
}

/** Gives up a transfer that takes longer than an election timeout. */
export function tickTransfer(core: RaftCore, leadership: Leadership): void {
  if (leadership.transferee === 0) return;
  leadership.transferTicks++;
  if (leadership.transferTicks >= core.config.electionTicks) abortTransfer(leadership);
}

export function abortTransfer(leadership: Leadership): void {
  leadership.transferee = 0;
  leadership.transferTicks = 0;
}
