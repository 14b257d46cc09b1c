// Retention of the log: offers each published snapshot to followers that are too far behind, and cuts the log. Owns the
// decision, not the log.
//
// What must hold:
// - [cut-behind-snapshot] Nothing after the newest published snapshot is cut, nor anything that is not on this node's
//   disk.
// - [no-cut-while-loading] Nothing is cut while this node has no data: it may rebuild them from an older snapshot and
//   the log.
// - [kept-for-starter] For a connected follower that starts from a snapshot, the entries after it are kept, up to
//   startKeepBytes, until the follower is within keepBytesMax of the end. Otherwise it would soon need the next
//   snapshot, and so on.
// - [kept-within-limit] Entries kept for followers must not leave the log at its limit, or the disk nearly full, after
//   a snapshot is published: writes would stay refused.
// - [not-kept-for-full] No entry is kept for a follower whose disk can't take it. That follower is sent the snapshot,
//   which frees its log.
import { assert } from '../../base/assert.ts';
import { greatest } from '../../base/extremes.ts';
import { LOG_DISK_BYTES_MIN, MiB } from '../../base/limits.ts';
import type { LogState } from '../../base/interfaces/link.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { RaftNode } from '../raft/raft.ts';
import type { PeerStatus, SnapshotOffer } from '../raft/types.ts';
import type { CachedLog } from './cached-log.ts';

export interface LogCompactorOptions {
  readonly log: CachedLog;
  readonly raft: RaftNode;
  readonly logger: Logger;
  readonly isConnected: (node: number) => boolean;
  readonly memberName: (node: number) => string;
  /** Bytes of entries kept for slow followers, snapshot or not. */
  readonly keepBytes: number;
  /** Most bytes kept, whatever a connected follower still needs. */
  readonly keepBytesMax: number;
  /** Returns the limit of the log on disk, 0 for none. */
  readonly diskBytesMax: () => number;
  /** Returns the bytes of writes that this node's disk can still take. */
  readonly roomBytes: () => number;
  /** Returns the last entry of each follower whose disk can take no more. */
  readonly stuckIndexes: () => readonly number[];
  /** Returns the member with data whose snapshot a witness waits for; 0: none. */
  readonly laggard?: () => number;
}

export const LOG_KEEP_BYTES = 64 * MiB;
export const LOG_KEEP_BYTES_MAX = 1024 * MiB;
/** Share of the log's limit on disk, less LOG_DISK_BYTES_MIN, that may be kept for followers. */
const KEEP_SHARE = 0.5;
/**
 * Multiple of keepBytesMax that may be kept for a follower that starts from a snapshot, if the log has no limit on
 * disk.
 */
const START_KEEP_TIMES = 8;
/** Ticks between checks of what may be cut. */
const TICKS_BETWEEN_CHECKS = 20;

interface Need {
  /** Follower that needs the most entries; 0: none. */
  readonly id: number;
  /** Last entry that it has, itself or in its snapshot. */
  readonly has: number;
}

const NO_NEED: Need = { id: 0, has: Infinity };

export class LogCompactor {
  readonly #options: LogCompactorOptions;
  #published: SnapshotOffer | undefined;
  #loaded: SnapshotOffer | undefined;
  /** Followers that started from a snapshot, and have not come near the log's end since. */
  readonly #starting = new Set<number>();
  #ticks = 0;
  #warnings = 0;

  constructor(options: LogCompactorOptions) {
    this.#options = options;
  }

  /** Handles a published snapshot whose record is applied here. */
  published(offer: SnapshotOffer): void {
    if (offer.index <= (this.#published?.index ?? 0)) return;
    const { log, logger } = this.#options;
    const term = log.term(offer.index);
    if (term !== undefined && term !== offer.term) {
      logger.error(
        { index: offer.index, term: offer.term, own: term },
        'a published snapshot does not belong to this log: it is ignored',
      );
      return;
    }
    this.#published = offer;
    this.#offer();
    this.#cut();
  }

  /** Handles a snapshot that this node has loaded, which may not be published. */
  loaded(offer: SnapshotOffer): void {
    this.#loaded = offer;
    this.#offer();
  }

  /**
   * Offers a snapshot that the log continues. The loaded one stands in until a publication is applied, since a node
   * that stops before a poison record never gets that far.
   */
  #offer(): void {
    const { log, raft } = this.#options;
    const offer = [this.#published, this.#loaded].find((one) => one !== undefined && one.index >= log.base.index);
    if (offer !== undefined) raft.offerSnapshot(offer);
  }

  tick(): void {
    this.#ticks++;
    if (this.#ticks % TICKS_BETWEEN_CHECKS !== 0) return;
    this.#cut();
    this.#warn();
  }

  /** Last entry that a published snapshot is known to cover. */
  get snapshotIndex(): number {
    return Math.max(this.#published?.index ?? 0, this.#options.log.base.index);
  }

  /** Returns what keeps the log from being cut further. */
  held(): Pick<LogState, 'heldBy' | 'heldAt' | 'heldEntries' | 'heldBytes'> {
    const { log } = this.#options;
    const snapshot = this.snapshotIndex;
    const { id, has } = this.#need(this.#followers());
    const heldAt = Math.max(Math.min(snapshot, has), log.base.index);
    return {
      heldBy: has < snapshot ? id : (this.#options.laggard?.() ?? 0),
      heldAt,
      heldEntries: log.lastIndex - heldAt,
      heldBytes: log.behind(heldAt),
    };
  }

  /** Warns of a growing log at twice the size that followers may need, and each time that it has doubled. */
  #warn(): void {
    const { log, logger, memberName, keepBytesMax } = this.#options;
    const isBeyond = (bytes: number): boolean => log.cutKeeping(bytes) > log.base.index;
    while (this.#warnings > 0 && !isBeyond(keepBytesMax * 2 ** (this.#warnings - 1))) this.#warnings--;
    if (keepBytesMax === 0 || !isBeyond(keepBytesMax * 2 ** (this.#warnings + 1))) return;
    this.#warnings++;
    const megabytesMin = Math.floor((keepBytesMax * 2 ** this.#warnings) / MiB);
    const { id, has } = this.#need(this.#followers());
    const fields = {
      megabytesMin,
      firstIndex: log.firstIndex,
      lastIndex: log.lastIndex,
      snapshot: this.#published?.index ?? 'none',
    };
    const laggard = this.#options.laggard?.() ?? 0;
    if (laggard !== 0) {
      logger.warn(
        { ...fields, member: memberName(laggard) },
        'the log is growing: a member with data lacks the newest snapshot, and no object store is shared; bring it ' +
          'back, or remove it',
      );
    } else if (this.#starting.has(id) && has < (this.#published?.index ?? 0)) {
      logger.warn(
        { ...fields, follower: memberName(id), has },
        'the log is growing: a follower that is loading a snapshot needs the entries after it',
      );
    } else {
      logger.warn(
        fields,
        'the log is growing: this node finds no newer published snapshot in the object store; check the ' +
          'snapshotter, or free space on this disk',
      );
    }
  }

  #cut(): void {
    const { log, raft, logger } = this.#options;
    const to = this.#cutTo();
    if (to <= log.base.index) return;
    assert(
      to <= raft.commit && to <= raft.persistedIndex,
      () =>
        `[cut-behind-snapshot] cut up to ${to} of a log with commit ${raft.commit}, on disk to ${raft.persistedIndex}`,
    );
    const entries = to - log.base.index;
    log.cut(to);
    logger.info(
      { to, entries, snapshot: this.#published?.index, lastIndex: log.lastIndex },
      'the log was compacted up to a published snapshot',
    );
  }

  #cutTo(): number {
    const { log, raft, keepBytes } = this.#options;
    const followers = this.#followers();
    this.#noteStarting(followers);
    if (this.#published === undefined || this.#published.index <= log.base.index || raft.loading) return 0;
    const wanted = Math.min(log.cutKeeping(keepBytes), this.#need(followers).has);
    const starting = this.#need(followers.filter(({ id }) => this.#starting.has(id))).has;
    const unneeded = Math.min(
      Math.max(wanted, log.cutKeeping(this.#keepBytesMax)),
      Math.max(starting, log.cutKeeping(this.#startKeepBytes)),
    );
    const unaffordable = Math.max(this.#cutForRoom(), greatest(this.#options.stuckIndexes(), -1) + 1);
    return Math.min(this.#published.index, raft.status().persistedIndex, Math.max(unneeded, unaffordable));
  }

  /** Returns the entry up to which the log must go so that it keeps no more for followers than its share of the disk. */
  #cutForRoom(): number {
    const { log, roomBytes } = this.#options;
    const room = roomBytes();
    if (room === Infinity) return 0;
    const keptBytes = log.behind(log.base.index) - log.behind(this.snapshotIndex);
    const keptBytesMax = room === 0 ? 0 : KEEP_SHARE * (room + keptBytes);
    return keptBytesMax === 0 ? log.lastIndex : log.cutKeeping(log.behind(this.snapshotIndex) + keptBytesMax);
  }

  get #keepBytesMax(): number {
    return Math.min(this.#options.keepBytesMax, this.#diskShare ?? Infinity);
  }

  get #startKeepBytes(): number {
    return this.#diskShare ?? START_KEEP_TIMES * this.#options.keepBytesMax;
  }

  get #diskShare(): number | undefined {
    const bytesMax = this.#options.diskBytesMax();
    return bytesMax === 0 ? undefined : KEEP_SHARE * Math.max(0, bytesMax - LOG_DISK_BYTES_MIN);
  }

  /** Returns the connected followers, which may ask this leader for entries. */
  #followers(): PeerStatus[] {
    const { raft, isConnected } = this.#options;
    return raft.status().peers.filter((peer) => peer.state !== 'unknown' && isConnected(peer.id));
  }

  #noteStarting(followers: readonly PeerStatus[]): void {
    const { log } = this.#options;
    for (const id of this.#starting) if (!followers.some((peer) => peer.id === id)) this.#starting.delete(id);
    for (const peer of followers) {
      if (peer.state === 'snapshot') {
        // A follower without a snapshot is sent the newest.
        if (peer.pendingSnapshot > 0) this.#starting.add(peer.id);
        else this.#starting.delete(peer.id);
      } else if (peer.match >= log.cutKeeping(this.#keepBytesMax)) {
        this.#starting.delete(peer.id);
      }
    }
  }

  /** Returns the follower that is furthest behind. */
  #need(followers: readonly PeerStatus[]): Need {
    let need = NO_NEED;
    for (const peer of followers) {
      const has = Math.max(peer.match, peer.pendingSnapshot);
      if (has < need.has) need = { id: peer.id, has };
    }
    return need;
  }
}
