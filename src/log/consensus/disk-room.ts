// Room on the members' disks, as the leader knows it: from its own disk (own-disk.ts), and from the reports that
// followers add to their answers. Decides how many bytes of writes the engine may take, and when a snapshot must free
// the logs.
//
// What must hold:
// - [room-for-writes] Writes are taken only while the leader, a quorum, and the member on whose disk snapshots are made
//   have room for them. So there is always space for the checkpoints, the snapshot and its publication.
// - [room-for-deletions] A few deletions may go beyond that room, while those members have half of their reserve.
// - [minority-without-room] Any other minority without room stops no writes: a leader among it hands over, and a
//   follower is sent a snapshot.
import { least } from '../../base/extremes.ts';
import type { ConsensusLink, SnapshotWish } from '../../base/interfaces/link.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { MiB } from '../../base/limits.ts';
import { quorumOf } from '../raft/membership.ts';
import { quorumValue } from '../raft/quorum.ts';
import type { RaftNode } from '../raft/raft.ts';
import type { CachedLog } from './cached-log.ts';
import { AMPLE_BYTES, type OwnDisk, type RoomReport } from './own-disk.ts';

/** Election timeouts between two attempts to hand over. Writes wait during each. */
const HANDOVER_ELECTIONS = 10;
/** Election timeouts with room after which the log says that a shortage is over. */
const CALM_ELECTIONS = 20;

export interface DiskRoomOptions {
  readonly id: number;
  readonly link: ConsensusLink;
  readonly logger: Logger;
  readonly electionTicks: number;
  readonly disk: OwnDisk;
  readonly log: CachedLog;
  readonly raft: RaftNode;
  readonly memberName: (node: number) => string;
  /** Returns the last entry of the newest published snapshot. */
  readonly snapshotIndex: () => number;
  readonly handOver: (target: number, done: (error: string | undefined) => void) => void;
}

export class DiskRoom {
  readonly #options: DiskRoomOptions;
  /** Last answer of each follower, and its tick. Those with ample room add no report. */
  readonly #answers = new Map<number, { readonly report: RoomReport | undefined; readonly tick: number }>();
  #ticks = 0;
  #handoverTick = 0;
  #roomBytes = Infinity;
  #wish: SnapshotWish | undefined;
  #isShort = false;
  #shortUntilTick = 0;

  constructor(options: DiskRoomOptions) {
    this.#options = options;
  }

  /** True if this node refuses writes for lack of room, or would as leader. */
  get isFull(): boolean {
    return this.#roomBytes === 0;
  }

  answered(from: number, report: RoomReport | undefined): void {
    this.#answers.set(from, { report, tick: this.#ticks });
  }

  /** Returns the last entry of each follower that can take no more, and goes on only after a snapshot beyond that. */
  get stuckIndexes(): number[] {
    if (this.#options.raft.role !== 'leader') return [];
    return this.#followers.flatMap((id) => {
      const report = this.#answers.get(id)?.report;
      return report?.needsSnapshot === true ? report.lastIndex : [];
    });
  }

  get #followers(): number[] {
    return [...this.#answers.keys()].filter((id) => this.#hasAnsweredLately(id));
  }

  /** A node whose disk is quite full answers nothing. */
  #hasAnsweredLately(id: number): boolean {
    return (this.#answers.get(id)?.tick ?? -Infinity) >= this.#ticks - this.#options.electionTicks;
  }

  /** Returns the bytes that fit on a member's disk once it has the leader's whole log, up to AMPLE_BYTES; −1 if it does not answer. */
  #roomOf(id: number): number {
    const { id: self, disk, log, raft } = this.#options;
    if (id === self) return Math.min(disk.roomBytes, AMPLE_BYTES);
    if (!this.#hasAnsweredLately(id) || raft.isMuted(id)) return -1;
    const report = this.#answers.get(id)?.report;
    return report === undefined ? AMPLE_BYTES : Math.max(0, report.roomBytes - log.behind(report.lastIndex));
  }

  #reportOf(id: number): RoomReport | undefined {
    return id === this.#options.id ? this.#options.disk.report : this.#answers.get(id)?.report;
  }

  /** Returns the least value among the members that no leader could do without: a quorum, and the snapshotter's. */
  #leastNeeded(valueOf: (id: number) => number): number {
    const { id: self, raft } = this.#options;
    const snapshotters = [self, ...this.#followers].filter(
      (id) => this.#reportOf(id)?.hasSnapshotter === true && !raft.isMuted(id),
    );
    return least(snapshotters.map(valueOf), quorumValue(quorumOf(raft.configuration), valueOf));
  }

  tick(): void {
    const { link, disk, raft } = this.#options;
    this.#ticks++;
    const leads = raft.role === 'leader';
    const quorumRoom = leads ? this.#leastNeeded((id) => this.#roomOf(id)) : Infinity;
    // Without a quorum nothing is committed, and the disks are not the reason. The last verdict then stands.
    const roomBytes = Math.min(disk.roomBytes, quorumRoom < 0 ? this.#roomBytes : quorumRoom, AMPLE_BYTES);
    const wasCalm = this.#isCalm;
    this.#roomBytes = roomBytes === AMPLE_BYTES ? Infinity : roomBytes;
    this.#wish = leads ? this.#snapshotWish() : undefined;
    // The engine counts its writes down from this figure, so it needs a new one even if the figure is the same.
    if (!wasCalm || !this.#isCalm)
      link.send({ type: 'disk-room', bytes: this.#roomBytes, deletionBytes: this.#deletionBytes, wish: this.#wish });
    // The margin keeps members with equally full disks from passing the leadership round.
    const betterBytes = disk.roomBytes + disk.worthBytes / 2;
    if (leads && disk.roomBytes < disk.worthBytes && quorumRoom >= betterBytes) this.#handOver(betterBytes);
    this.#log();
  }

  /** A snapshot begins when the log has used half of the least room, so that it ends before writes are refused. */
  #snapshotWish(): SnapshotWish | undefined {
    const { disk, log, snapshotIndex } = this.#options;
    const rooms = this.#followers.map((id) => this.#roomOf(id)).filter((room) => room >= 0 && room < AMPLE_BYTES);
    const leastRoom = least(rooms, this.#roomBytes);
    if (leastRoom === Infinity) return undefined;
    const afterIndex = snapshotIndex();
    const logBytes = log.behind(afterIndex);
    const isUrgent = logBytes > Math.max(this.#roomBytes, disk.worthBytes);
    const isUseful =
      logBytes > Math.max(leastRoom, disk.segmentBytes) || this.stuckIndexes.some((index) => index >= afterIndex);
    return isUrgent || isUseful ? { afterIndex, isUrgent } : undefined;
  }

  /**
   * Room for writes that only delete. While the log is too short for a snapshot to free anything, the size of the data
   * may be the cause, and such writes the cure.
   */
  get #deletionBytes(): number {
    const { id: self, disk, log, snapshotIndex } = this.#options;
    const bytes = Math.max(0, 2 * disk.worthBytes - log.behind(snapshotIndex()));
    const bytesOf = (id: number): number => (this.#reportOf(id)?.lacksReserve === true ? 0 : bytes);
    return Math.min(bytesOf(self), this.#leastNeeded(bytesOf));
  }

  get #isCalm(): boolean {
    return this.#roomBytes === Infinity && this.#wish === undefined;
  }

  #handOver(roomBytesMin: number): void {
    const { logger, raft, electionTicks, memberName, handOver } = this.#options;
    if (this.#ticks < this.#handoverTick) return;
    const [target] = raft.configuration.voters
      .filter((id) => raft.hasData(id) && this.#roomOf(id) >= roomBytesMin)
      .sort((a, b) => this.#roomOf(b) - this.#roomOf(a));
    if (target === undefined) return;
    this.#handoverTick = this.#ticks + HANDOVER_ELECTIONS * electionTicks;
    logger.warn({ to: memberName(target) }, 'handing leadership to a member with more free disk space');
    handOver(target, (reason) => {
      if (reason !== undefined) logger.warn({ to: memberName(target), reason }, 'leadership was not handed over');
    });
  }

  #log(): void {
    const { id: self, logger, disk, raft, electionTicks, memberName } = this.#options;
    // Disks at their limit have room again after each snapshot, which must not fill the operator's log.
    if (this.#roomBytes <= disk.worthBytes / 2) this.#shortUntilTick = this.#ticks + CALM_ELECTIONS * electionTicks;
    const isShort = this.#ticks < this.#shortUntilTick;
    if (isShort === this.#isShort) return;
    this.#isShort = isShort;
    const megabytesFree = Math.round(disk.freeBytes / MiB);
    if (!isShort) return logger.warn({ megabytesFree }, 'there is disk space for writes again');
    if (raft.role !== 'leader')
      return logger.warn({ megabytesFree }, 'the disk of this follower is nearly full; free some space');
    const members = [self, ...this.#followers].filter(
      (id) => this.#roomOf(id) >= 0 && this.#roomOf(id) <= disk.worthBytes,
    );
    logger.error(
      { megabytesFree, members: members.map(memberName).join(', ') },
      'the disks are nearly full: writes are refused until a snapshot has freed the log',
    );
  }
}
