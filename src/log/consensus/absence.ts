// Absence of this node while its disk has no space for the log. Its engine then knows no leader, and clients are sent
// elsewhere by their errors.
//
// What must hold:
// - [full-is-paused] While appends wait for space, the node behaves like a paused one.
// - [declining-takes-part] A follower that only declines entries (own-disk.ts) still answers, votes and loads
//   snapshots.
import type { ConsensusLink, EngineMessage } from '../../base/interfaces/link.ts';
import type { Message } from '../raft/types.ts';
import type { ConsensusOptions } from './consensus-options.ts';
import type { NodeState } from './node-state.ts';
import type { OwnDisk } from './own-disk.ts';

const LOG_UNWRITABLE = 'the log of this node cannot be written';

export interface AbsenceHost {
  readonly disk: OwnDisk;
  readonly state: NodeState;
  readonly leads: () => boolean;
  /** Called when the absence has begun or ended. */
  readonly changed: () => void;
}

export class Absence {
  readonly #options: Pick<ConsensusOptions, 'store' | 'logger' | 'link'>;
  readonly #host: AbsenceHost;

  constructor(options: Pick<ConsensusOptions, 'store' | 'logger' | 'link'>, host: AbsenceHost) {
    this.#options = options;
    this.#host = host;
  }

  /** Returns false if the message has entries that this follower's disk must decline. */
  hasRoomFor({ entries, index, logTerm }: Message): boolean {
    // The core refuses entries that don't continue this log, and so tells the leader where the log ends.
    if (entries.length === 0 || this.#options.store.term(index) !== logTerm) return true;
    let bytes = 0;
    for (const entry of entries) bytes += entry.bytes.length;
    return this.#host.disk.takes(bytes);
  }

  tick(): void {
    const { store, logger, link } = this.#options;
    const { disk, state, leads, changed } = this.#host;
    disk.measure();
    const reason = store.waitsForRoom ?? (disk.isDeclining && !leads() ? 'no space left on its disk' : undefined);
    const wasAway = state.isAway;
    state.disk = store.waitsForRoom !== undefined ? 'full' : reason !== undefined ? 'declining' : 'ok';
    if (state.isAway === wasAway) return;
    if (reason === undefined) {
      logger.warn({}, 'the disk has space for the log again: this node resumes');
      link.send({ type: 'log-mended' });
    } else {
      logger.error(
        { reason },
        'the disk is full: this node acknowledges nothing until there is space for the log; free some space',
      );
    }
    changed();
    if (reason !== undefined) link.send({ type: 'log-failed', reason, isLasting: false });
  }
}

/**
 * Refuses a message that needs the log while it can't be written, so that no client waits. Returns false for others.
 */
export function refuseIfLogIsNeeded(link: ConsensusLink, message: EngineMessage): boolean {
  switch (message.type) {
    case 'propose':
      link.send({ type: 'refused', id: message.id, reason: LOG_UNWRITABLE });
      return true;
    case 'forward':
      link.send({ type: 'forward-failed', id: message.id, code: 'log-unwritable' });
      return true;
    case 'read-index':
      link.send({ type: 'read-failed', id: message.id });
      return true;
    case 'transfer':
    case 'ask-transfer':
    case 'holding':
      link.send({ type: 'transferred', id: message.id, error: LOG_UNWRITABLE });
      return true;
    case 'change-members':
      link.send({ type: 'members-changed', id: message.id, error: LOG_UNWRITABLE });
      return true;
    default:
      return false;
  }
}
