// Follower's side of replication (Raft thesis 3.5). An answer leaves once everything that it acknowledges is on disk.
import { assert } from '../../base/assert.ts';
import type { RaftCore } from './core.ts';
import { campaign } from './election.ts';
import type { Message } from './types.ts';
import { MessageType, NEEDS_NO_ANSWER } from './types.ts';

/** Returns false (and counts the message) when the sender can't be this term's leader. */
export function acceptLeader(core: RaftCore, m: Message): boolean {
  if (core.role === 'leader' || (core.leader !== 0 && core.leader !== m.from)) {
    core.ignore();
    return false;
  }
  if (core.role !== 'follower') core.becomeFollower(core.term, m.from);
  core.setLeader(m.from);
  core.onLeaderContact();
  return true;
}

export function handleAppend(core: RaftCore, m: Message): void {
  const { log } = core;
  if (m.index <= log.commit) assertAgreesWithCommitted(core, m);
  if (m.index < log.commit) {
    // This node has committed further than the message, and the leader has everything that is committed.
    acknowledge(core, m, log.commit);
    return;
  }
  if (!log.matches(m.index, m.logTerm)) {
    refuse(core, m);
    return;
  }
  const conflict = log.findConflict(m.entries);
  if (conflict >= 0) {
    core.append(m.entries.slice(conflict));
  }
  const last = m.index + m.entries.length;
  if (core.heartbeatCommitMax < last) core.heartbeatCommitMax = last;
  log.commitTo(Math.min(m.commit, last));
  acknowledge(core, m, last);
}

function acknowledge(core: RaftCore, { context, from }: Message, index: number): void {
  if (context !== NEEDS_NO_ANSWER) core.send(MessageType.appendResponse, from, { index, context });
}

/**
 * Stops this node if an append differs from what is committed here. A leader has every committed entry, so that happens
 * only when safety is lost.
 */
function assertAgreesWithCommitted(core: RaftCore, m: Message): void {
  const check = (index: number, term: number): void => {
    const own = core.log.term(index);
    assert(
      own === undefined || own === term,
      () =>
        `node ${core.id}: leader ${m.from} of term ${m.term} has ${index}/${term}, committed here is ${index}/${own}`,
    );
  };
  check(m.index, m.logTerm);
  for (const entry of m.entries) {
    if (entry.index > core.log.commit) return;
    check(entry.index, entry.term);
  }
}

function refuse(core: RaftCore, m: Message): void {
  const { log } = core;
  const hint = log.findConflictByTerm(Math.min(m.index, log.lastIndex), m.logTerm);
  core.send(MessageType.appendResponse, m.from, {
    index: m.index,
    reject: true,
    hint: hint.index,
    logTerm: hint.term,
    context: m.context,
  });
}

export function handleHeartbeat(core: RaftCore, m: Message): void {
  if (hasForgotten(core, m)) {
    core.distrustSelf();
    core.forgetful.push(core.id);
    return;
  }
  core.log.commitTo(Math.min(m.commit, core.heartbeatCommitMax));
  core.send(MessageType.heartbeatResponse, m.from, { context: m.context, timeMs: core.promise.ms });
}

/**
 * Returns true when this log lacks entries that this node acknowledged in this term: each heartbeat repeats the last
 * such index. Within a term, entries that agreed with the leader are never replaced, so missing ones were lost, however
 * late the heartbeat. Replaced members are excepted: their heartbeats may speak of the earlier log.
 */
function hasForgotten({ log, heartbeatCommitMax }: RaftCore, m: Message): boolean {
  if (heartbeatCommitMax !== Infinity) return false;
  return m.commit > log.lastIndex || (m.index > log.commit && !log.matches(m.index, m.logTerm));
}

export function handleTimeoutNow(core: RaftCore, m: Message): void {
  if (core.role === 'leader' || (core.leader !== 0 && core.leader !== m.from)) {
    core.ignore();
    return;
  }
  campaign(core, true);
}
