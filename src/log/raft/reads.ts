// Heartbeat rounds. An answered round proves that this node still led when the round began: a quorum's answers confirm
// the reads that came in before it, and renew the lease from the round's send time (Raft thesis 6.4, 6.4.1).
//
// A tick's round goes to every member. A round for reads is narrow: it goes only to the voters whose answers made the
// last quorum. If one of them is slow now, the driver widens the round, or else the next tick's round confirms the reads.
import type { RaftCore } from './core.ts';
import type { Leadership } from './leadership.ts';
import type { Progress } from './progress.ts';
import { quorumHas, quorumValue } from './quorum.ts';
import type { Message, NodeId } from './types.ts';
import { MessageType } from './types.ts';

export function committedInTerm(core: RaftCore, leadership: Leadership): boolean {
  return core.log.commit >= leadership.noopIndex;
}

/** Sends a round of heartbeats, which will confirm every queued read. */
export function startRound(core: RaftCore, leadership: Leadership, isNarrow = false): void {
  leadership.round++;
  leadership.narrowRound = isNarrow ? leadership.round : 0;
  leadership.roundSentMs = core.nowMs;
  leadership.roundTimes.set(leadership.round, core.nowMs);
  leadership.reads.roundStarts(leadership.round);
  for (const [id, progress] of leadership.progress) {
    if (isNarrow && !progress.isPrompt) continue;
    // News of a commit would wake the follower's engine, so a narrow round leaves it to the appends.
    const commit = Math.min(progress.match, isNarrow ? progress.sentCommit : core.log.commit);
    const logTerm = core.log.term(progress.match);
    const acknowledged = logTerm === undefined ? {} : { index: progress.match, logTerm };
    core.send(MessageType.heartbeat, id, { commit, ...acknowledged, context: leadership.round });
  }
  confirmReads(core, leadership);
}

function startRoundForReads(core: RaftCore, leadership: Leadership): void {
  const isPrompt = (id: NodeId): boolean => leadership.progress.get(id)?.isPrompt === true;
  startRound(core, leadership, makesQuorum(core, isPrompt));
}

/** Returns whether this node and the members for which `holds` is true are a quorum. */
function makesQuorum(core: RaftCore, holds: (id: NodeId) => boolean): boolean {
  return quorumHas(core.quorum, (id) => id === core.id || (holds(id) && !core.isMuted(id)));
}

/** Counts a follower's answer to a round from the round's send time, however late or often it arrives. */
export function roundAnswered(core: RaftCore, leadership: Leadership, progress: Progress, m: Message): void {
  const round = m.context;
  if (round < progress.countedRoundMin) return;
  progress.ackedRound = Math.max(progress.ackedRound, round);
  // This node's drift bound is made for its own timeout, and would not cover a longer promise.
  const promiseMs = Math.min(m.timeMs, core.promise.ownMs);
  if (promiseMs > 0)
    progress.promisedUntilMs = Math.max(progress.promisedUntilMs, leadership.roundTimes.sentMs(round) + promiseMs);
  confirmReads(core, leadership);
}

function confirmReads(core: RaftCore, leadership: Leadership): void {
  const round = quorumValue(core.quorum, (id) => {
    if (id === core.id) return leadership.round;
    return core.isMuted(id) ? 0 : (leadership.progress.get(id)?.ackedRound ?? 0);
  });
  if (round <= leadership.confirmedRound) return;
  leadership.confirmedRound = round;
  if (round >= leadership.narrowRound) leadership.narrowRound = 0;
  for (const [id, progress] of leadership.progress)
    progress.isPrompt = progress.ackedRound >= round && core.isVoter(id);
  for (const read of leadership.reads.confirmed(round)) answerRead(core, read.from, read.context, read.index);
  if (leadership.reads.hasQueued && !leadership.reads.roundUnderWay) startRoundForReads(core, leadership);
}

/**
 * Returns until when, on this node's monotonic clock, no other node can have been elected; −Infinity without a lease.
 */
export function leaseUntilMs(core: RaftCore, leadership: Leadership): number {
  if (leadership.timeoutNowSent || !committedInTerm(core, leadership)) return -Infinity;
  const untilMs = quorumValue(core.quorum, (id) => {
    if (id === core.id) return leadership.roundSentMs + core.promise.ownMs;
    return core.isMuted(id) ? -Infinity : (leadership.progress.get(id)?.promisedUntilMs ?? -Infinity);
  });
  return untilMs - core.config.leaseDriftMs;
}

/**
 * Returns whether the lease may stand for a round. That of a single voter rests on no clock, since nobody can be elected
 * without its vote. It still runs out, so that the engine notices a consensus thread that hangs.
 */
export function trustsLease(core: RaftCore): boolean {
  return core.config.readConsistency === 'lease' || core.isSingleVoter;
}

function holdsLease(core: RaftCore, leadership: Leadership): boolean {
  return trustsLease(core) && core.nowMs < leaseUntilMs(core, leadership);
}

/** Handles a read of this node or of a follower. core.nowMs must be the present. */
export function leaderRead(core: RaftCore, leadership: Leadership, from: NodeId, context: number): void {
  if (leadership.reads.full) {
    core.failRead(from, context);
  } else if (!committedInTerm(core, leadership)) {
    leadership.reads.holdUntilCommit({ from, context });
  } else if (holdsLease(core, leadership) || isConfirmedByAsker(core, leadership, from)) {
    answerRead(core, from, context, core.log.commit);
  } else {
    confirmByRound(core, leadership, from, context);
  }
}

/**
 * Returns whether a follower's request confirms its own read. The follower has sent it in this term after the read
 * arrived, so it is as good as an answer to a round; with three voters, no other answer is needed. A member counts only
 * once it has answered a round, since the request may be older than its readmission.
 */
function isConfirmedByAsker(core: RaftCore, leadership: Leadership, from: NodeId): boolean {
  return (leadership.progress.get(from)?.ackedRound ?? 0) > 0 && makesQuorum(core, (id) => id === from);
}

function confirmByRound(core: RaftCore, leadership: Leadership, from: NodeId, context: number): void {
  leadership.reads.queue({ from, context, index: core.log.commit });
  // Reads that come during a round share the next one.
  if (!leadership.reads.roundUnderWay) startRoundForReads(core, leadership);
}

/**
 * Confirms, by a round, the reads that waited for the term's first commit. The lease can't confirm them: core.nowMs may
 * be the time of an earlier event.
 */
export function releaseHeldReads(core: RaftCore, leadership: Leadership): void {
  if (!committedInTerm(core, leadership)) return;
  for (const read of leadership.reads.takeHeld()) confirmByRound(core, leadership, read.from, read.context);
}

function answerRead(core: RaftCore, to: NodeId, context: number, index: number): void {
  if (to === core.id) core.readStates.push({ context, index, timeMs: 0 });
  else core.send(MessageType.readIndexResponse, to, { context, index });
}

/** Asks the leader for a read index, for a read of this node. */
export function followerRead(core: RaftCore, context: number): void {
  if (core.leader === 0 || core.forwarded.full) {
    core.readFailures.push(context);
    return;
  }
  core.send(MessageType.readIndex, core.leader, { context: core.forwarded.add(context) });
}

export function handleReadIndexResponse(core: RaftCore, m: Message): void {
  const context = core.forwarded.take(m.context);
  if (context === undefined) return; // failed meanwhile, or a duplicate
  if (m.reject) core.readFailures.push(context);
  else core.readStates.push({ context, index: m.index, timeMs: m.timeMs });
}
