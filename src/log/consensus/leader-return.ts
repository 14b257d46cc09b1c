// Returns the leadership to the member of highest `leader-priority`, and keeps each member's placement. A priority only
// chooses the target of an ordinary handover: it changes no vote, commit or lease, and delays no election.
//
// What must hold:
// - [return-upwards] A leader hands over only to a voter with data whose priority is higher than its own.
// - [return-after-wait] That member has been ready, well and caught up for the whole wait, within this leader's term.
//   So an operator's transfer, too, lasts for at least one wait.
// - [return-if-willing] That member does not stand last for sickness, is not short of room for its log, and is not
//   leaving. It reaches as many voters as the leader does, so the return takes no member's leader away.
// - [failed-return-doubles] A return has failed if the member does not take over, or loses the leadership to a lower
//   priority during its probation. Each failure doubles the wait for that member, until it passes a probation. Every
//   node counts the failures that it sees, since any of them may lead next.
// - [return-yields] No return begins during another transfer, a change of members, or the leader's own stop.
import { type Placement, UNPLACED } from '../../base/placement.ts';
import type { RaftNode } from '../raft/raft.ts';
import type { ConsensusOptions } from './consensus-options.ts';
import type { LeadershipTransfer } from './leadership-transfer.ts';
import type { PeerAdmission } from './peer-admission.ts';
import type { PlacementReport } from './peer-message.ts';
import type { TransferRequests } from './transfer-requests.ts';

const WAIT_MS = 60_000;
/** The longest wait is about an hour. */
const DOUBLINGS_MAX = 6;
/** Length of the probation, in undoubled waits. */
const PROBATION_WAITS = 5;

type Options = Pick<
  ConsensusOptions,
  'id' | 'clock' | 'logger' | 'electionTicks' | 'tickMs' | 'placement' | 'returnWaitMs'
>;

export interface LeaderReturnHost {
  readonly raft: RaftNode;
  readonly handover: LeadershipTransfer;
  readonly transfers: Pick<TransferRequests, 'withEngineHeld'>;
  readonly peers: Pick<PeerAdmission, 'isConnected' | 'name' | 'reportToAll'>;
  readonly isWell: (node: number) => boolean;
  /** Returns false if this node, as the leader, would lack room for its log, or be removed. */
  readonly wouldStay: () => boolean;
}

export class LeaderReturn {
  readonly #options: Options;
  readonly #host: LeaderReturnHost;
  readonly #waitMs: number;
  #own: PlacementReport;
  /** Last report of each peer. It outlasts the connection, so a member that is down keeps its zone. */
  readonly #reports = new Map<number, PlacementReport>();
  #isStopping = false;
  /** Last leader that this node has known, and the time since which no other one has led. */
  #led = { node: 0, term: 0, sinceMs: 0 };
  /** Member to which the leadership has returned, until its probation ends; 0: none. */
  #onProbation = 0;
  readonly #failures = new Map<number, number>();
  /** Time since which each member with a priority has been fit to lead. Empty unless this node leads. */
  readonly #fitSinceMs = new Map<number, number>();
  /** A member has caught up if it has `needed`, a commit index that is one to two election timeouts old. */
  #commits = { needed: 0, next: 0, atMs: 0 };
  #isReturning = false;

  constructor(options: Options, host: LeaderReturnHost) {
    this.#options = options;
    this.#host = host;
    this.#waitMs = options.returnWaitMs ?? WAIT_MS;
    this.#own = { ...(options.placement ?? UNPLACED), isWilling: false, links: 0 };
  }

  /** Returns undefined for a member that has neither a priority nor a zone. */
  reportOf(node: number): PlacementReport | undefined {
    if (node !== this.#options.id) return this.#reports.get(node);
    const own = this.#host.raft.hasData(node) ? this.#own : { ...this.#own, priority: 0 };
    return own.priority === 0 && own.zone === '' ? undefined : own;
  }

  received(node: number, report: PlacementReport | undefined): void {
    if (report === undefined) this.#reports.delete(node);
    else this.#reports.set(node, report);
  }

  /** Forgets for how long a member has been fit: it may be back, from a restart, before the next tick. */
  disconnected(node: number): void {
    this.#fitSinceMs.delete(node);
  }

  place({ priority, zone }: Placement): void {
    this.#own = { ...this.#own, priority, zone };
    this.#host.peers.reportToAll();
  }

  /** Notes that this node has been asked to stop. */
  stopping(): void {
    this.#isStopping = true;
    this.#reviewWillingness();
  }

  /** Returns the member's priority if this leader could return to it now, and otherwise 0. */
  claimOf(node: number): number {
    const fitMs = this.#options.clock.monotonicMs() - (this.#fitSinceMs.get(node) ?? Infinity);
    const report = this.#reports.get(node);
    const isDue = fitMs >= this.#waitMsOf(node) && report?.isWilling === true && report.links >= this.#links;
    return isDue ? report.priority : 0;
  }

  tick(): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#reviewWillingness();
    this.#watchLeader(nowMs);
    this.#watchFitness(nowMs);
    if (this.#isReturning || this.#target() === 0) return;
    this.#isReturning = true;
    this.#host.transfers.withEngineHeld((endHold) => this.#begin(endHold));
  }

  get #links(): number {
    const { raft, peers } = this.#host;
    return raft.configuration.voters.filter((node) => node !== this.#options.id && peers.isConnected(node)).length;
  }

  #priorityOf(node: number): number {
    return this.reportOf(node)?.priority ?? 0;
  }

  #waitMsOf(node: number): number {
    return this.#waitMs * 2 ** Math.min(DOUBLINGS_MAX, this.#failures.get(node) ?? 0);
  }

  #reviewWillingness(): void {
    const { raft, peers, wouldStay } = this.#host;
    const isWilling = this.#own.priority > 0 && !this.#isStopping && !raft.comesLast && wouldStay();
    const links = this.#own.priority > 0 ? this.#links : 0;
    if (isWilling === this.#own.isWilling && links === this.#own.links) return;
    this.#own = { ...this.#own, isWilling, links };
    peers.reportToAll();
  }

  #watchLeader(nowMs: number): void {
    const { leader, term } = this.#host.raft;
    if (leader === 0) return;
    const before = this.#led;
    if (term !== before.term) {
      this.#led = { node: leader, term, sinceMs: leader === before.node ? before.sinceMs : nowMs };
      this.#fitSinceMs.clear();
      if (leader !== this.#onProbation) {
        const priority = this.#priorityOf(leader);
        if (priority < this.#priorityOf(this.#onProbation)) this.#fail('it has not kept the leadership');
        this.#onProbation = before.node !== 0 && priority > this.#priorityOf(before.node) ? leader : 0;
      }
    }
    if (nowMs - this.#led.sinceMs < PROBATION_WAITS * this.#waitMs) return;
    this.#failures.delete(leader);
    if (this.#onProbation === leader) this.#onProbation = 0;
  }

  /** Counts a failure against the member on probation. */
  #fail(reason: string): void {
    const node = this.#onProbation;
    this.#onProbation = 0;
    this.#failures.set(node, (this.#failures.get(node) ?? 0) + 1);
    this.#fitSinceMs.delete(node);
    this.#options.logger.warn(
      { to: this.#host.peers.name(node), reason, waitSeconds: this.#waitMsOf(node) / 1000 },
      'the return of the leadership has failed',
    );
  }

  #watchFitness(nowMs: number): void {
    const { raft, isWell } = this.#host;
    if (raft.role !== 'leader' || this.#reports.size === 0) return this.#fitSinceMs.clear();
    const { electionTicks, tickMs } = this.#options;
    if (nowMs - this.#commits.atMs >= electionTicks * tickMs)
      this.#commits = { needed: this.#commits.next, next: raft.commit, atMs: nowMs };
    for (const { id, voter, match } of raft.status().peers) {
      const isFit = voter && raft.hasData(id) && raft.isReady(id) && isWell(id) && match >= this.#commits.needed;
      if (!isFit || this.#priorityOf(id) === 0) this.#fitSinceMs.delete(id);
      else if (!this.#fitSinceMs.has(id)) this.#fitSinceMs.set(id, nowMs);
    }
  }

  /** Returns the member to hand over to now; 0: none. */
  #target(): number {
    const { raft, handover, isWell } = this.#host;
    if (this.#fitSinceMs.size === 0 || raft.term !== this.#led.term || raft.role !== 'leader') return 0;
    if (this.#isStopping || handover.isUnderWay || !raft.configurationSettled) return 0;
    const own = this.#priorityOf(this.#options.id);
    return handover.bestTarget((node) => this.claimOf(node) > own && raft.isReady(node) && isWell(node));
  }

  /** Chooses the target anew, since the engine has taken a moment to hold its batches. */
  #begin(endHold: (error: string | undefined) => void): void {
    const target = this.#target();
    if (target === 0) {
      this.#isReturning = false;
      return endHold('the leadership stays here');
    }
    const { handover, peers } = this.#host;
    this.#options.logger.info({ to: peers.name(target) }, 'handing leadership to a member of higher priority');
    this.#onProbation = target;
    handover.handOver(target, (error) => {
      this.#isReturning = false;
      if (error !== undefined && this.#onProbation === target) this.#fail(error);
      endHold(error);
    });
  }
}
