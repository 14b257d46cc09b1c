// Leader's side of replication: what each follower is sent, how its answers count, what is committed (Raft thesis 3.5,
// 3.6, 10.2).
import { makeEntry, entryKind, EntryKind, sealEntry } from '../../base/entry.ts';
import type { RaftCore } from './core.ts';
import { Leadership } from './leadership.ts';
import type { Progress } from './progress.ts';
import { quorumHas, quorumValue } from './quorum.ts';
import { releaseHeldReads, roundAnswered, startRound } from './reads.ts';
import { needsSnapshot, sendSnapshot } from './snapshot.ts';
import { abortTransfer, handOverWhenReady, tickWitness, tickReadiness, tickTransfer } from './transfer.ts';
import type { Entry, Message, NodeId } from './types.ts';
import { MessageType, NEEDS_NO_ANSWER } from './types.ts';

/**
 * Messages sent after each acknowledgement. Entries for a follower that is far behind come from disk; filling its whole
 * window at once would delay all other entries.
 */
const APPENDS_PER_ANSWER_MAX = 2;
/** Election timeouts without progress after which a member counts as gone: longer than disks stall now and then. */
const STUCK_ELECTIONS = 10;

export function becomeLeader(core: RaftCore): void {
  core.role = 'leader';
  core.startTerm(core.term);
  core.setLeader(core.id);
  core.ticksSinceLeader = core.config.electionTicks;
  const leadership = new Leadership(core.log.lastIndex + 1, core.others, core.config);
  core.leadership = leadership;
  appendEntry(core, leadership, makeEntry(EntryKind.noop, 0, 0, core.log.lastTimeMs, new Uint8Array(0)));
  broadcastAppend(core, leadership);
  startRound(core, leadership);
}

/** Seals and appends an entry. The leader counts it for itself once it is on disk. */
export function appendEntry(core: RaftCore, leadership: Leadership, bytes: Uint8Array): number {
  const index = core.log.lastIndex + 1;
  sealEntry(bytes, core.term, index, core.log.lastTimeMs);
  core.append([{ term: core.term, index, kind: entryKind(bytes), bytes }]);
  leadership.uncommitted.add(index, bytes.length);
  return index;
}

/** Sends new entries, or a new commit index, to every member that can take them. */
export function broadcastAppend(core: RaftCore, leadership: Leadership): void {
  for (const [id, progress] of leadership.progress) {
    if (!sendAppend(core, id, progress)) offerCommit(core, leadership, id, progress);
  }
}

function offerCommit(core: RaftCore, leadership: Leadership, to: NodeId, progress: Progress): void {
  if (core.config.holdsCommit !== true) sendCommit(core, to, progress);
  else if (progress.wantsCommit(core.log.commit)) leadership.commitHeld = true;
}

/** Sends the commit index to `to`, or with 0 to all, unless entries have carried it meanwhile. */
export function sendHeldCommit(core: RaftCore, leadership: Leadership, to: NodeId): void {
  if (to === 0) leadership.commitHeld = false;
  for (const [id, progress] of leadership.progress) if (to === 0 || to === id) sendCommit(core, id, progress);
}

/** Sends the next entries, as many as fit in a message. Returns false when there are none or they may not leave now. */
function sendAppend(core: RaftCore, to: NodeId, progress: Progress): boolean {
  const { log } = core;
  if (progress.paused || progress.next > log.lastIndex) return false;
  if (progress.state === 'replicate' && progress.inflights.full) return false;
  const previousTerm = termBefore(core, progress.next);
  if (previousTerm === undefined) {
    needsSnapshot(core, to, progress);
    return false;
  }
  post(
    core,
    to,
    progress,
    progress.next - 1,
    previousTerm,
    log.entries(progress.next, log.lastIndex, core.config.appendBytesMax),
  );
  return true;
}

/** Asks the follower whether its log agrees up to next − 1, sending entries if there are any. */
function probe(core: RaftCore, to: NodeId, progress: Progress): void {
  if (sendAppend(core, to, progress) || progress.paused) return;
  const previousTerm = termBefore(core, progress.next);
  if (previousTerm === undefined) needsSnapshot(core, to, progress);
  else post(core, to, progress, progress.next - 1, previousTerm, []);
}

/**
 * Sends the commit index without entries, at match and not at next − 1 (as in etcd). Small messages may overtake large
 * ones, and one that came before the entries it builds on would be refused and have them all sent again.
 */
function sendCommit(core: RaftCore, to: NodeId, progress: Progress): void {
  if (!progress.wantsCommit(core.log.commit)) return;
  const matchTerm = core.log.term(progress.match);
  if (matchTerm !== undefined) post(core, to, progress, progress.match, matchTerm, [], NEEDS_NO_ANSWER);
}

/** Returns the term before `next`; undefined when that entry or `next` itself is no longer in the log. */
function termBefore(core: RaftCore, next: number): number | undefined {
  return next < core.log.firstIndex ? undefined : core.log.term(next - 1);
}

function post(
  core: RaftCore,
  to: NodeId,
  progress: Progress,
  index: number,
  logTerm: number,
  entries: readonly Entry[],
  context = progress.epoch,
): void {
  const { commit } = core.log;
  core.send(MessageType.append, to, { index, logTerm, entries, commit, context });
  let bytes = 0;
  for (const entry of entries) bytes += entry.bytes.length;
  progress.sent(entries.length, bytes);
  progress.sentCommit = Math.max(progress.sentCommit, Math.min(commit, index + entries.length));
}

export function handleAppendResponse(core: RaftCore, leadership: Leadership, m: Message): void {
  const progress = leadership.progress.get(m.from);
  if (progress === undefined || m.index > core.log.lastIndex) {
    core.ignore();
    return;
  }
  if (m.context !== progress.epoch) return; // from before the member was replaced or asked again
  progress.recentActive = true;
  progress.spoke();
  if (m.reject) handleRefusal(core, leadership, progress, m);
  else handleAcknowledgement(core, leadership, progress, m);
}

function handleRefusal(core: RaftCore, leadership: Leadership, progress: Progress, m: Message): void {
  if (m.index <= progress.match) {
    if (m.index === 0 || progress.state === 'snapshot' || progress.isForgetful) return;
    if (progress.doubted(m.index, leadership.nextEpoch())) probe(core, m.from, progress);
    else forgotten(core, leadership, m.from, progress);
    return;
  }
  const hint = Math.min(m.hint, m.index);
  const agreed = m.logTerm > 0 ? core.log.findConflictByTerm(hint, m.logTerm).index : hint;
  if (!progress.refused(m.index, agreed)) return;
  if (progress.state === 'replicate') progress.becomeProbe();
  probe(core, m.from, progress);
}

/**
 * Stops counting a member that lost acknowledged entries. From its heartbeats the member learns of the loss, and asks
 * to be readmitted.
 */
function forgotten(core: RaftCore, leadership: Leadership, id: NodeId, progress: Progress): void {
  core.forgetful.push(id);
  progress.forgetRounds(leadership.round);
  if (leadership.transferee === id) abortTransfer(leadership);
}

function handleAcknowledgement(core: RaftCore, leadership: Leadership, progress: Progress, m: Message): void {
  const isNews = progress.acknowledged(m.index);
  if (!isNews && !(progress.state === 'probe' && m.index === progress.match)) return;
  if (progress.state === 'probe') progress.becomeReplicate();
  else if (progress.state === 'replicate') progress.inflights.freeTo(m.index);
  else if (progress.match + 1 >= core.log.firstIndex) progress.becomeReplicate();
  else needsSnapshot(core, m.from, progress);
  if (maybeCommit(core, leadership)) broadcastAppend(core, leadership);
  for (let sent = 0; sent < APPENDS_PER_ANSWER_MAX && sendAppend(core, m.from, progress); sent++);
  offerCommit(core, leadership, m.from, progress);
  handOverWhenReady(core, leadership);
}

export function handleHeartbeatResponse(core: RaftCore, leadership: Leadership, m: Message): void {
  const progress = leadership.progress.get(m.from);
  if (progress === undefined || m.context > leadership.round) {
    core.ignore();
    return;
  }
  progress.recentActive = true;
  nudge(core, leadership, progress, m);
  roundAnswered(core, leadership, progress, m);
}

/**
 * Probes a follower that lacks entries but has long answered no append: one was lost, or its answer. Only answers to a
 * tick's round count here.
 */
function nudge(core: RaftCore, leadership: Leadership, progress: Progress, m: Message): void {
  if (m.context < leadership.tickRound || progress.silenceRound >= leadership.tickRound) return;
  progress.silenceRound = leadership.tickRound;
  const lacks = progress.match < core.log.lastIndex || progress.state === 'probe';
  if (!lacks || !progress.silent()) return;
  progress.resume();
  if (progress.state === 'snapshot') sendSnapshot(core, m.from, progress);
  else probe(core, m.from, progress);
}

/** Probes the target of a transfer if it lacks entries, so that a lost append is noticed at once. */
export function probeIfBehind(core: RaftCore, leadership: Leadership, to: NodeId): void {
  const progress = leadership.progress.get(to);
  if (progress !== undefined && progress.match < core.log.lastIndex) probe(core, to, progress);
}

/** Returns the index up to which a member's log is known to be on its disk; 0 for a muted member. */
function countedMatch(core: RaftCore, leadership: Leadership, id: NodeId): number {
  if (id === core.id) return core.log.persistedIndex;
  return core.isMuted(id) ? 0 : (leadership.progress.get(id)?.match ?? 0);
}

/**
 * Commits what a quorum has, if its last entry is of this term (thesis 3.6.2, figure 3.7: older ones only along with
 * it). Followers can make a quorum without the leader's own disk, but only up to a limit: the leader keeps in memory
 * what that disk lacks, and a disk with less throughput than the others would fall behind without end.
 */
export function maybeCommit(core: RaftCore, leadership: Leadership): boolean {
  const indexMax = core.log.unsyncedBytes > core.config.unsyncedBytesMax ? core.log.persistedIndex : Infinity;
  const agreed = quorumValue(core.quorum, (id) => countedMatch(core, leadership, id));
  const index = Math.min(agreed, indexMax);
  if (index <= core.log.commit || core.log.term(index) !== core.term) return false;
  core.log.commitTo(index);
  leadership.uncommitted.committed(index);
  releaseHeldReads(core, leadership);
  return true;
}

export function tickLeader(core: RaftCore, leadership: Leadership): void {
  core.electionElapsed++;
  core.heartbeatElapsed++;
  for (const progress of leadership.progress.values()) progress.tick(core.log.lastIndex);
  // Runs before a failed transfer ends, which leaves one tick for proposals between two attempts.
  if (!tickWitness(core, leadership)) return core.becomeFollower(core.term, 0);
  tickTransfer(core, leadership);
  tickReadiness(core, leadership);
  if (core.electionElapsed >= core.config.electionTicks) {
    core.electionElapsed = 0;
    if (!quorumIsActive(core, leadership)) {
      core.becomeFollower(core.term, 0);
      return;
    }
  }
  if (core.heartbeatElapsed < core.config.heartbeatTicks) return;
  core.heartbeatElapsed = 0;
  leadership.tickRound = leadership.round + 1;
  startRound(core, leadership);
}

/**
 * Returns whether a quorum answered anything since the last check (check-quorum, Raft thesis 6.2). Members that have
 * long accepted no entries don't count: clients would wait for a leader that can commit nothing.
 */
function quorumIsActive(core: RaftCore, leadership: Leadership): boolean {
  const stuckTicks = STUCK_ELECTIONS * core.config.electionTicks;
  const isActive = (progress: Progress | undefined): boolean =>
    progress?.recentActive === true && !progress.isStuck(stuckTicks);
  const active = quorumHas(
    core.quorum,
    (id) => id === core.id || (!core.isMuted(id) && isActive(leadership.progress.get(id))),
  );
  for (const progress of leadership.progress.values()) progress.recentActive = false;
  return active;
}
