// Named states of this node, and what each allows it to do: vote, stand for election, lead and serve. The rest of
// consensus asks here, and adds only the node's role in Raft. docs/architecture.md has the table.
//
// A node is in three states at once, which change independently:
//
//   phase        running → handingOver → closing → stopped       a failed log interrupts any of them: failed → stopped
//   membership   rejoining ⇄ readmitting → member ⇄ barred → replaced           lost entries lead back to rejoining
//   data         loading ⇄ loaded ⇄ unloaded                                    a witness always has none
//
// Each transition asserts the state that it comes from. The caller therefore refuses a peer's message that does not fit
// the state before it asks for a transition: no peer may end this process.
//
// What must hold:
// - [core-agrees] The Raft core enforces the votes and elections, by flags of its own. They always say the same as
//   these states.
import { assert } from '../../base/assert.ts';
import type { RaftNode } from '../raft/raft.ts';

export type Phase =
  | 'running'
  /** A leader was asked to stop, and waits for its successor. */
  | 'handingOver'
  /** The node waits for the writes that are under way, and then stops. */
  | 'closing'
  /** A write to the log has failed. The node only reports its status, until it is asked to stop. */
  | 'failed'
  | 'stopped';

/** Place of this node's data directory in the cluster. The rules are in incarnations.ts. */
export type Membership =
  /** The directory is new, or has lost entries, and no committed entry has readmitted it yet. */
  | 'rejoining'
  /** A committed entry has readmitted the directory, and that fact is being written to disk. */
  | 'readmitting'
  | 'member'
  /**
   * An entry may have replaced this directory or another member's, or the founders have not all met (first-meeting.ts).
   * So the node can't trust its count of votes.
   */
  | 'barred'
  /**
   * A committed entry has replaced the directory. The node stops, and its next start sets the directory aside. Only
   * `holdfast start` can do that, so a node under `holdfast serve` stays barred.
   */
  | 'replaced';

/** State of the engine's data. */
export type Data =
  /** A witness has the log only. */
  | 'none'
  /** The engine waits for a snapshot: at a start, or after it has dropped its data to make room for one. */
  | 'loading'
  | 'loaded'
  /** The engine has given up data that differ from the other members', and waits for theirs. */
  | 'unloaded';

/** Space for the log. declining: a follower takes no more entries. full: appends wait for space. */
export type Disk = 'ok' | 'declining' | 'full';

export class NodeState {
  #phase: Phase = 'running';
  #membership: Membership;
  #data: Data;
  #stopReason = '';

  // These conditions are independent of the states, and of each other.
  disk: Disk = 'ok';
  /** True if the engine has caught up, so that it could serve clients if this node led. */
  isReady = false;

  constructor(membership: Extract<Membership, 'rejoining' | 'member'>, data: Exclude<Data, 'unloaded'>) {
    this.#membership = membership;
    this.#data = data;
  }

  get phase(): Phase {
    return this.#phase;
  }

  get membership(): Membership {
    return this.#membership;
  }

  get data(): Data {
    return this.#data;
  }

  /** Reason why the node stops by itself; '' if it was asked to. */
  get stopReason(): string {
    return this.#stopReason;
  }

  // --- Permissions

  /** True once the node may send, write and deliver nothing more. */
  get isHalted(): boolean {
    return this.#phase === 'failed' || this.#phase === 'stopped';
  }

  /** True if the Raft core gets ticks. A node whose appends wait for space behaves like a paused one. */
  get mayTick(): boolean {
    return !this.isHalted && this.disk !== 'full';
  }

  /** True if the Raft core gets the peers' messages. A replaced directory must not be made to rejoin while it stops. */
  get mayStep(): boolean {
    return this.mayTick && this.#membership !== 'replaced';
  }

  /** True if this node gives no vote, and its acknowledgements count for no leader. */
  get isRejoining(): boolean {
    return this.#membership === 'rejoining' || this.#membership === 'readmitting';
  }

  /** True if this node's directory allows it to stand for election, and to lead. */
  get mayLead(): boolean {
    return this.#membership === 'member';
  }

  /** True if a leader may hand over to this node. A leader knows by itself whether the node still rejoins. */
  get isSuccessor(): boolean {
    return this.isReady && (this.mayLead || this.isRejoining);
  }

  /** True if the engine may be given committed entries. */
  get mayDeliver(): boolean {
    return this.#data === 'loaded' || this.#data === 'none';
  }

  /** True if the log can't be written. The engine then knows no leader, and its requests are refused at once. */
  get isAway(): boolean {
    return this.isHalted || this.disk !== 'ok';
  }

  /**
   * True if observers and the engine may take this node for the leader when it is one. A witness, or an engine that
   * still loads, then turns them away by itself.
   */
  get mayServe(): boolean {
    return !this.isAway && this.#data !== 'unloaded';
  }

  /** True if the lease of this node, as the leader, may stand in the shared cell. */
  get mayHoldLease(): boolean {
    return this.mayServe && this.#phase === 'running';
  }

  /** Holds only while the core has no Ready left: the core is the first to notice that entries were lost. */
  assertCoreAgrees(raft: Pick<RaftNode, 'id' | 'role' | 'rejoining' | 'loading' | 'isMuted'>): void {
    assert(
      raft.rejoining === this.isRejoining &&
        raft.isMuted(raft.id) !== this.mayLead &&
        (raft.role === 'follower' || this.mayLead) &&
        raft.loading !== this.mayDeliver,
      () =>
        `[core-agrees] this node is ${this.#membership} with data ${this.#data}, but its Raft core is a ${raft.role} ` +
        `with rejoining ${raft.rejoining}, muted ${raft.isMuted(raft.id)} and loading ${raft.loading}`,
    );
  }

  // --- Transitions of the phase

  transitionToHandingOver(): void {
    this.#phase = checked(this.#phase, ['running'], 'handingOver');
  }

  transitionToClosing(reason: string): void {
    this.#phase = checked(this.#phase, ['running', 'handingOver'], 'closing');
    this.#stopReason = reason;
  }

  transitionToFailed(): void {
    this.#phase = checked(this.#phase, ['running', 'handingOver', 'closing'], 'failed');
  }

  transitionToStopped(): void {
    this.#phase = checked(this.#phase, ['closing', 'failed'], 'stopped');
  }

  // --- Transitions of the membership

  /** Comes from `readmitting` if a later entry has replaced the directory again before the write ended. */
  transitionToRejoining(): void {
    this.#membership = checked(this.#membership, ['member', 'barred', 'readmitting'], 'rejoining');
  }

  transitionToReadmitting(): void {
    this.#membership = checked(this.#membership, ['rejoining'], 'readmitting');
  }

  transitionToMember(): void {
    this.#membership = checked(this.#membership, ['readmitting', 'barred'], 'member');
  }

  transitionToBarred(): void {
    this.#membership = checked(this.#membership, ['member'], 'barred');
  }

  transitionToReplaced(): void {
    this.#membership = checked(this.#membership, ['barred'], 'replaced');
  }

  // --- Transitions of the data

  transitionToLoading(): void {
    this.#data = checked(this.#data, ['loaded'], 'loading');
  }

  transitionToUnloaded(): void {
    this.#data = checked(this.#data, ['loaded'], 'unloaded');
  }

  transitionToLoaded(): void {
    this.#data = checked(this.#data, ['loading', 'unloaded'], 'loaded');
  }
}

/** Returns `to`, after it has asserted that the present state is one of `from`. */
function checked<State extends string>(present: State, from: readonly State[], to: State): State {
  assert(from.includes(present), () => `a node cannot go from ${present} to ${to}`);
  return to;
}
