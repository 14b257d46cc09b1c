// Snapshots for followers whose next entries were removed from the leader's log. The leader sends a reference to a
// snapshot, which they fetch by themselves (Raft thesis 5.1; etcd sends the snapshot itself). The core knows index and
// term; the driver reads the reference and restores the state.
//
// What must hold:
// - An offered snapshot is committed and not before the leader's base: the rest of the log can follow it.
// - A follower's log is replaced only if the snapshot ends beyond its commit and the log lacks that entry. The follower
//   acknowledges once the replacement is on disk. A candidate whose log is replaced gives up: in the snapshot's
//   configuration it may be no voter, or there may be none.
// - Progress.pendingSnapshot is the snapshot that the follower says it restores; until it says so, the first that it
//   was offered. The log after that snapshot is kept for it, however many newer ones are offered meanwhile.
// - The driver restores one snapshot at a time, and goes on when the leader changes.
import { assert } from '../../base/assert.ts';
import type { ConfigurationAt } from '../../base/configuration.ts';
import type { LogBase } from '../../base/log-base.ts';
import type { RaftCore } from './core.ts';
import type { Leadership } from './leadership.ts';
import type { Progress } from './progress.ts';
import type { Message, NodeId, SnapshotOffer } from './types.ts';
import { MessageType } from './types.ts';

/** Sets the snapshot that this node, as leader, sends to followers that need one. */
export function offerSnapshot(core: RaftCore, offer: SnapshotOffer): void {
  // Another reference to the same state replaces the old one: the driver may have found a better place.
  if (offer.index === 0 || offer.index < (core.offer?.index ?? 0)) return;
  assert(
    offer.index <= core.log.commit,
    () => `a snapshot at ${offer.index} is offered with commit ${core.log.commit}`,
  );
  core.offer = offer;
  if (core.leadership === undefined) return;
  for (const [id, progress] of core.leadership.progress) {
    if (progress.state === 'snapshot' && progress.pendingSnapshot === 0) sendSnapshot(core, id, progress);
  }
}

export function needsSnapshot(core: RaftCore, to: NodeId, progress: Progress): void {
  progress.becomeSnapshot();
  sendSnapshot(core, to, progress);
}

/**
 * Sends the newest snapshot offer, again if it or its answer may be lost. A follower that already restores one answers
 * with its index and continues.
 */
export function sendSnapshot(core: RaftCore, to: NodeId, progress: Progress): void {
  const { offer } = core;
  if (offer === undefined || offer.index < core.log.base.index) return; // until one is offered
  if (progress.pendingSnapshot === 0) progress.pendingSnapshot = offer.index;
  const { index, term: logTerm, reference } = offer;
  core.send(MessageType.snapshot, to, { index, logTerm, reference, context: progress.epoch });
}

/**
 * Records the snapshot that the follower restores. If it refused, it is sent the newest when its silence is next
 * noticed.
 */
export function handleSnapshotResponse(core: RaftCore, leadership: Leadership, m: Message): void {
  const progress = leadership.progress.get(m.from);
  if (progress === undefined || m.index > core.log.lastIndex) {
    core.ignore();
    return;
  }
  progress.recentActive = true;
  if (m.context !== progress.epoch || progress.state !== 'snapshot') return;
  if (!m.reject) progress.pendingSnapshot = m.index;
  else if (m.index === progress.pendingSnapshot) progress.pendingSnapshot = 0;
}

export function handleSnapshot(core: RaftCore, m: Message): void {
  const { log } = core;
  if (m.index > log.commit && log.matches(m.index, m.logTerm)) {
    log.commitTo(m.index);
    trustUpTo(core, m.index);
  }
  if (m.index <= log.commit) {
    core.send(MessageType.appendResponse, m.from, { index: log.commit, context: m.context });
    return;
  }
  if (core.restoring === undefined) {
    core.restoreToHand = { index: m.index, term: m.logTerm, reference: m.reference };
  }
  const index = core.restoring?.index ?? m.index;
  core.restoring = { index, from: m.from, term: m.term, context: m.context };
  core.send(MessageType.snapshotResponse, m.from, { index, context: m.context });
}

/** Takes over the state up to `base`, from a snapshot that a leader offered or that the driver found by itself. */
export function restored(core: RaftCore, base: LogBase, configuration: ConfigurationAt | undefined): void {
  const { log } = core;
  assertSameHistory(core, base);
  // A leader that loads may have been deposed without knowing it, and lack entries that its successor has committed.
  const isDeposed = core.loading && core.leadership !== undefined && base.index > log.commit;
  core.loading = false;
  if (base.term > core.term || isDeposed) core.becomeFollower(Math.max(base.term, core.term), 0);
  if (base.index > log.commit) {
    if (log.matches(base.index, base.term)) {
      log.commitTo(base.index);
    } else {
      assert(
        core.leadership === undefined,
        () => `a snapshot at ${base.index}/${base.term} is not in the log of the leader of term ${core.term}`,
      );
      // Votes that this candidate asked for are for the log that is replaced.
      if (core.role !== 'follower') core.becomeFollower(core.term, 0);
      log.reset(base);
      core.configurations.reset(configuration);
      core.configurationChanged();
      core.resetToHand = base;
    }
    trustUpTo(core, base.index);
  }
  const asked = core.restoring;
  if (asked === undefined || asked.index > base.index) return;
  core.restoring = undefined;
  core.restoreToHand = undefined;
  if (asked.from === core.leader && asked.term === core.term) {
    core.send(MessageType.appendResponse, asked.from, { index: base.index, context: asked.context });
  }
}

/**
 * Refuses a snapshot of another log (two clusters with the same name): every snapshot's past includes what is committed
 * here.
 */
function assertSameHistory({ id, log }: RaftCore, base: LogBase): void {
  const text = (own: string): string =>
    `node ${id}: a snapshot at entry ${base.index} of term ${base.term} does not match this node's log, ` +
    `${own}: check whether another cluster uses the same cluster-id`;
  const own = log.term(base.index);
  if (base.index <= log.commit)
    assert(own === undefined || own === base.term, () => text(`whose entry there is of term ${own}`));
  else assert(base.term >= (log.term(log.commit) ?? 0), () => text(`which has entries of a later term before it`));
}

/**
 * Begins loading again, as at a start, if this node is a follower that still needs the snapshot at `index`. Returns
 * whether it does.
 */
export function unload(core: RaftCore, index: number): boolean {
  if (core.role !== 'follower' || core.restoring?.index !== index || core.log.commit >= index) return false;
  core.loading = true;
  return true;
}

export function restoreFailed(core: RaftCore, index: number): void {
  const asked = core.restoring;
  if (asked?.index !== index) return;
  core.restoring = undefined;
  core.restoreToHand = undefined;
  if (asked.from === core.leader && asked.term === core.term) {
    core.send(MessageType.snapshotResponse, asked.from, { index, reject: true, context: asked.context });
  }
}

function trustUpTo(core: RaftCore, index: number): void {
  if (core.heartbeatCommitMax < index) core.heartbeatCommitMax = index;
}
