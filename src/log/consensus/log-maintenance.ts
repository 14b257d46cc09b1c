// Upkeep of the log: cuts it (log-compactor.ts) and watches its size (log-limit.ts).
import type { LogState } from '../../base/interfaces/link.ts';
import type { RaftNode } from '../raft/raft.ts';
import type { SnapshotOffer } from '../raft/types.ts';
import type { CachedLog } from './cached-log.ts';
import type { ConsensusOptions } from './consensus-options.ts';
import { LOG_KEEP_BYTES, LOG_KEEP_BYTES_MAX, LogCompactor } from './log-compactor.ts';
import { LogLimit } from './log-limit.ts';

export interface LogMaintenanceHost {
  readonly log: CachedLog;
  readonly raft: RaftNode;
  readonly isConnected: (node: number) => boolean;
  readonly memberName: (node: number) => string;
}

export class LogMaintenance {
  readonly #compactor: LogCompactor;
  readonly #limit: LogLimit;

  constructor(
    options: Pick<ConsensusOptions, 'link' | 'logger' | 'logKeepBytes' | 'logKeepBytesMax' | 'logDiskBytesMax'>,
    host: LogMaintenanceHost,
  ) {
    const { link, logger } = options;
    const { log, raft, memberName } = host;
    this.#compactor = new LogCompactor({
      ...host,
      logger,
      keepBytes: options.logKeepBytes ?? LOG_KEEP_BYTES,
      keepBytesMax: options.logKeepBytesMax ?? LOG_KEEP_BYTES_MAX,
      diskBytesMax: () => this.#limit.bytesMax,
    });
    this.#limit = new LogLimit({
      link,
      logger,
      memberName,
      bytesMax: options.logDiskBytesMax ?? 0,
      sizeBytes: () => log.sizeBytes(),
      leads: () => raft.role === 'leader',
      held: () => this.#compactor.held(),
    });
  }

  /** Handles a published snapshot whose record is applied here and which this node has found. */
  published(offer: SnapshotOffer): void {
    this.#compactor.published(offer);
  }

  /** Handles a snapshot that this node has loaded. */
  loaded(offer: SnapshotOffer): void {
    this.#compactor.loaded(offer);
  }

  limit(bytesMax: number): void {
    this.#limit.bytesMax = bytesMax;
  }

  state(): LogState {
    return this.#limit.state();
  }

  tick(): void {
    this.#compactor.tick();
    this.#limit.look();
  }
}
