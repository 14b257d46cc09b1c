// Decides whether this node is sick, and keeps a sick node from leading. The members report their health to each other.
// Sickness only chooses among possible leaders: it changes no vote, commit or lease.
//
// What must hold:
// - [sick-leader-hands-over] A leader hands over if its engine is stuck, or if its disk hangs or stays slow while those
//   of a majority are much faster. The node then stands last in elections for a while.
// - [successor-is-well] The successor has spoken lately, is ready, and has no trouble of its own. So the leadership
//   stays where it is if all members are slow alike.
// - [one-long-read] Long reads cause one handover in five minutes, since the same read would stall the next leader too.
import { type Health, isSickness, type Trouble, WELL } from '../../base/health.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { LogStore } from '../../base/interfaces/log-store.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { quorumOf } from '../raft/membership.ts';
import { quorumHas } from '../raft/quorum.ts';
import type { RaftNode } from '../raft/raft.ts';
import type { LeadershipTransfer } from './leadership-transfer.ts';
import { DiskHealth, EngineHealth, type EngineHealthOptions } from './own-health.ts';
import type { PeerAdmission } from './peer-admission.ts';

/** Time after which a sync or the engine counts as hung. Longer election timeouts ask for more patience. */
const HUNG_MS = 2000;
const HUNG_ELECTIONS = 2;
/**
 * A disk is slow once its syncs have taken at least SLOW_SYNC_MS, and SLOW_RATIO times as long as a majority's, for
 * SLOW_MS and over SLOW_SYNCS syncs.
 */
const SLOW_SYNCS = 3;
const SLOW_MS = 3000;
const SLOW_SYNC_MS = 100;
const SLOW_RATIO = 5;
/** Least ticks for that, so that the members' regular reports have come meanwhile. */
const SLOW_TICKS = 40;
/**
 * Delay from which a member reports its health, and then at this interval. The leader thus learns of a trouble that
 * all members share long before it would act on its own.
 */
const NEWS_MS = 250;
/**
 * Time for which a member's engine must have reported no wait, to replace one that is merely slow. Tiers hold different
 * values, so equally slow ones keep their engines waiting at different moments.
 */
const WAITS_KNOWN_MS = 10_000;
const STANDS_LAST_MS = 60_000;
const LONG_READ_MS = 300_000;
/** Pause after a handover has failed. Writes wait during each attempt, and a slow leader still serves without one. */
const RETRY_MS = { hung: 1000, slow: 30_000 };

export interface SicknessOptions extends EngineHealthOptions {
  readonly id: number;
  readonly store: Pick<LogStore, 'syncs'>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly electionTicks: number;
}

export interface SicknessHost {
  readonly raft: RaftNode;
  readonly handover: LeadershipTransfer;
  readonly peers: Pick<PeerAdmission, 'canHelp' | 'name' | 'reportToAll' | 'silentMs'>;
}

export class Sickness {
  readonly #options: SicknessOptions;
  readonly #host: SicknessHost;
  readonly #disk: DiskHealth;
  readonly #engine: EngineHealth;
  readonly #hungMs: number;
  #health = WELL;
  readonly #reports = new Map<number, Health | undefined>();
  /** Time of each peer's last report of a notable wait of its engine. */
  readonly #waitReportedMs = new Map<number, number>();
  #reported = { isNotable: false, atMs: -Infinity };
  /** Time for which this disk has been much slower than a majority's, and its syncs meanwhile. */
  #slowMs = 0;
  #slowSyncs = 0;
  #standsLastUntilMs = -Infinity;
  #longReadMs = -Infinity;
  #nextHandoverMs = -Infinity;

  constructor(options: SicknessOptions, host: SicknessHost) {
    this.#options = options;
    this.#host = host;
    this.#disk = new DiskHealth(options.store.syncs, options.tickMs);
    this.#hungMs = Math.max(HUNG_MS, HUNG_ELECTIONS * options.electionTicks * options.tickMs);
    this.#engine = new EngineHealth(options, this.#hungMs);
  }

  /** Read only by tests and the simulation. */
  get trouble(): Trouble {
    return this.#health.trouble;
  }

  /** Notes a peer's report; undefined if its build sends none, or if its connection has ended. */
  received(node: number, health: Health | undefined): void {
    this.#reports.set(node, health);
    const nowMs = this.#options.clock.monotonicMs();
    for (const [peer, atMs] of this.#waitReportedMs)
      if (nowMs - atMs >= WAITS_KNOWN_MS) this.#waitReportedMs.delete(peer);
    if ((health?.engineMs ?? 0) >= NEWS_MS) this.#waitReportedMs.set(node, nowMs);
    // Only a leader that hands over for a long read reports that.
    if (health?.trouble === 'long-read') this.#longReadMs = nowMs;
  }

  /** Returns this node's health, or a peer's last report. */
  reportOf(node: number): Health | undefined {
    return node === this.#options.id ? this.#health : this.#reports.get(node);
  }

  /**
   * Returns whether a peer takes part. A follower whose consensus thread hangs reports nothing, and only its leader can
   * tell, by the unanswered heartbeats.
   */
  #isPresent(node: number): boolean {
    const { raft, peers } = this.#host;
    const { electionTicks, tickMs } = this.#options;
    return peers.canHelp(node) && (raft.role !== 'leader' || peers.silentMs(node) <= electionTicks * tickMs);
  }

  /** `delivered`: see EngineHealth.tick. */
  tick(delivered: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    const syncs = this.#disk.tick();
    this.#engine.tick(delivered);
    const isOutpaced = this.#isOutpaced;
    this.#countSlowness(isOutpaced, syncs);
    const before = this.#health.trouble;
    const trouble = this.#diagnose(nowMs, syncs);
    const engineMs = Math.max(this.#engine.stuckMs, this.#engine.readingMs);
    this.#health = { syncMs: this.#disk.syncMs, engineMs, trouble };
    this.#report(nowMs, trouble !== before);
    const isOfDisk = trouble === 'slow-disk' || trouble === 'hung-disk';
    if (trouble !== 'none' && (isOutpaced || !isOfDisk)) this.#giveWay(nowMs, isOfDisk);
    this.#host.raft.setStandsLast(nowMs < this.#standsLastUntilMs);
    if (trouble !== before) this.#log(before);
  }

  /** A slow sync on another member only takes its own time off, or noisy neighbours would keep a slow leader. */
  #countSlowness(isOutpaced: boolean, syncs: number): void {
    const { tickMs } = this.#options;
    const slowMs = isOutpaced ? this.#slowMs + tickMs : Math.min(this.#slowMs, this.#slowMsMin) - tickMs;
    this.#slowMs = this.#disk.syncMs < SLOW_SYNC_MS ? 0 : Math.max(0, slowMs);
    this.#slowSyncs = this.#slowMs > 0 ? this.#slowSyncs + syncs : 0;
  }

  get #slowMsMin(): number {
    return Math.max(SLOW_MS, SLOW_TICKS * this.#options.tickMs);
  }

  get #isOutpaced(): boolean {
    if (this.#disk.syncMs < SLOW_SYNC_MS) return false;
    return quorumHas(quorumOf(this.#host.raft.configuration), (node) => this.#isFaster(node));
  }

  /** A member that reports no health may be just as slow, so it counts only against a disk that hangs. */
  #isFaster(node: number): boolean {
    if (!this.#isPresent(node)) return false;
    const syncMs = this.#reports.get(node)?.syncMs;
    return syncMs === undefined ? this.#disk.pendingMs >= this.#hungMs : SLOW_RATIO * syncMs <= this.#disk.syncMs;
  }

  #diagnose(nowMs: number, syncs: number): Trouble {
    if (this.#engine.stuckMs >= this.#hungMs) return 'stuck-engine';
    if (this.#disk.pendingMs >= this.#hungMs) return 'hung-disk';
    // The time of the last syncs outlasts them, so a quiet time after a few slow ones proves nothing.
    const isStillSlow = syncs > 0 || this.#health.trouble === 'slow-disk';
    if (isStillSlow && this.#slowMs >= this.#slowMsMin && this.#slowSyncs >= SLOW_SYNCS) return 'slow-disk';
    if (this.#engine.readingMs < this.#hungMs) return 'none';
    if (this.#health.trouble === 'long-read') return 'long-read';
    const { raft } = this.#host;
    if (raft.role !== 'leader' || nowMs - this.#longReadMs < LONG_READ_MS || this.#successor(false) === 0)
      return 'none';
    this.#longReadMs = nowMs;
    return 'long-read';
  }

  #report(nowMs: number, hasChanged: boolean): void {
    const { syncMs, engineMs } = this.#health;
    const isNotable = Math.max(syncMs, engineMs) >= NEWS_MS;
    const last = this.#reported;
    const isUrgent = hasChanged || isNotable !== last.isNotable || (isNotable && nowMs - last.atMs >= NEWS_MS);
    if (!isUrgent) return;
    this.#reported = { isNotable, atMs: nowMs };
    this.#host.peers.reportToAll();
  }

  /** Returns whether the member would serve clients better than a sick one. */
  isWell(node: number): boolean {
    const { trouble, engineMs } = this.#reports.get(node) ?? WELL;
    return this.#isPresent(node) && trouble === 'none' && engineMs < 2 * NEWS_MS;
  }

  /** Returns whether the members other than `node` include a healthy majority. Only the leader can tell. */
  isHealthyWithout(node: number): boolean {
    const isHealthy = (other: number): boolean => {
      const { trouble, syncMs, engineMs } = this.reportOf(other) ?? WELL;
      const isThere = other === this.#options.id || this.#isPresent(other);
      return isThere && trouble === 'none' && Math.max(syncMs, engineMs) < this.#hungMs;
    };
    return quorumHas(quorumOf(this.#host.raft.configuration), (other) => other !== node && isHealthy(other));
  }

  #successor(isOfDisk: boolean): number {
    const { raft, handover } = this.#host;
    const isBetter = (node: number): boolean => (isOfDisk ? this.#isFaster(node) : this.#waitsLess(node));
    return handover.bestTarget((node) => raft.isReady(node) && this.isWell(node) && isBetter(node));
  }

  #waitsLess(node: number): boolean {
    const isHung = Math.max(this.#engine.waitMs, this.#engine.readingMs) >= this.#hungMs;
    const sinceMs = this.#options.clock.monotonicMs() - (this.#waitReportedMs.get(node) ?? -Infinity);
    return isHung || sinceMs >= WAITS_KNOWN_MS;
  }

  #giveWay(nowMs: number, isOfDisk: boolean): void {
    const { raft, handover, peers } = this.#host;
    const { trouble } = this.#health;
    const successor = this.#successor(isOfDisk);
    if (successor === 0) return;
    if (trouble !== 'long-read') this.#standsLastUntilMs = nowMs + STANDS_LAST_MS;
    if (raft.role !== 'leader' || raft.isTransferring || nowMs < this.#nextHandoverMs) return;
    const { logger, clock } = this.#options;
    this.#nextHandoverMs = Infinity;
    handover.handOver(successor, (error) => {
      const pauseMs = trouble === 'slow-disk' ? RETRY_MS.slow : RETRY_MS.hung;
      this.#nextHandoverMs = error === undefined ? -Infinity : clock.monotonicMs() + pauseMs;
      const fields = { trouble, to: peers.name(successor) };
      if (error === undefined) logger.warn(fields, 'this leader has handed over, since it could not serve well');
      else logger.warn({ ...fields, error }, 'this leader cannot serve well, and has failed to hand over');
    });
  }

  #log(before: Trouble): void {
    const { logger } = this.#options;
    if (isSickness(this.#health.trouble)) logger.warn(this.#health, 'this node is sick: check its disks');
    else if (isSickness(before)) logger.info({ was: before }, 'this node is well again');
  }
}
