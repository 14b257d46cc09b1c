// Standing of this node's own data directory: whether it still rejoins, whether its vote counts, and whether its
// cluster has replaced it. peer-admission.ts does the same for the other members; the rules are in incarnations.ts.
//
// What must hold: rejoining ends only after the pin that readmits this directory is on disk.
import type { Logger } from '../../base/interfaces/logger.ts';
import { quorumOf } from '../raft/membership.ts';
import { quorumHas } from '../raft/quorum.ts';
import type { RaftNode } from '../raft/raft.ts';
import type { Incarnations, Naming } from './incarnations.ts';

export interface OwnStandingOptions {
  readonly id: number;
  readonly rejoining: boolean;
  readonly logger: Logger;
  /** Records beside the log that this node was readmitted: from now on it votes. */
  readonly onRejoined: () => void;
  /** ConsensusOptions.rejoin */
  readonly rejoin: (reason: string) => string;
  /** ConsensusOptions.onReplaced */
  readonly onReplaced?: (() => void) | undefined;
}

export interface OwnStandingHost {
  readonly raft: RaftNode;
  readonly incarnations: Incarnations;
  /** Calls `then` once all that was remembered or appended so far is on disk. */
  persist(then: () => void): void;
  /** Tells Raft again whose votes count, after this node has begun or ended rejoining. */
  recount(): void;
}

export class OwnStanding {
  readonly #options: OwnStandingOptions;
  readonly #host: OwnStandingHost;
  #isRejoining: boolean;
  /** True while this node's readmission is being written to disk. */
  #isEndingRejoin = false;
  /** Last logged reason why this node does not stand for election; '' if it may. */
  #loggedBar = '';
  #isReplaced = false;
  /** Entries that peers have cited when they refused this node's directory, since they last let it in. */
  readonly #cited = new Map<number, Naming>();

  constructor(options: OwnStandingOptions, host: OwnStandingHost) {
    this.#options = options;
    this.#host = host;
    this.#isRejoining = options.rejoining;
  }

  get isRejoining(): boolean {
    return this.#isRejoining;
  }

  /** True if this node must stop, so that its next start sets its replaced directory aside. */
  get isReplaced(): boolean {
    return this.#isReplaced;
  }

  /** True if `review` has last found that this node does not stand for election. */
  get isBarred(): boolean {
    return this.#loggedBar !== '';
  }

  /** Reason why this node's own vote does not count, or ''. */
  get bar(): string {
    const known = this.#host.incarnations;
    if (known.ownReplacedAt > 0) return `entry ${known.ownReplacedAt} has replaced its data directory`;
    if (!known.counts(this.#options.id, known.ownIncarnation))
      return 'an entry in its log replaces its data directory, and may have been committed';
    return known.hasGap ? 'a snapshot has replaced its log, and no peer has confirmed the members since' : '';
  }

  /** Logs a change of `bar`, and marks a directory that is replaced for good. Returns true if there was a change. */
  review(): boolean {
    const { logger, onReplaced } = this.#options;
    const { bar } = this;
    if (this.#isRejoining || bar === this.#loggedBar) return false;
    this.#loggedBar = bar;
    if (bar === '') logger.info({}, 'this node may stand for election again');
    else logger.warn({ reason: bar }, 'this node does not stand for election');
    if (onReplaced !== undefined && this.#host.incarnations.ownReplacedAt > 0) {
      onReplaced();
      this.#isReplaced = true;
    }
    return true;
  }

  /**
   * Records that a peer refuses this directory for an entry that replaces it. Returns true once a majority does. A single
   * peer is not trusted, since it is not connected: it may have the directory of an earlier cluster with the same id.
   * One peer is enough for a new member, which cannot tell who votes, and has nothing that its cluster needs.
   */
  isConfirmedBy(from: number, naming: Naming): boolean {
    const { raft, incarnations } = this.#host;
    this.#cited.set(from, naming);
    const ownIndex = incarnations.pinnedAt(this.#options.id);
    const cites = (node: number): boolean => (this.#cited.get(node)?.index ?? 0) > ownIndex;
    return cites(from) && (this.#isNewMember || quorumHas(quorumOf(raft.configuration), cites));
  }

  /**
   * True while the log lacks the entry that added this node. That entry and all before it were committed without this
   * directory.
   */
  get #isNewMember(): boolean {
    const { voters, lastId } = this.#host.raft.configuration;
    return voters.length === 0 || this.#options.id > lastId;
  }

  admittedBy(peer: number): void {
    this.#cited.delete(peer);
  }

  /** Gives the directory a new incarnation, after it has lost entries that it had acknowledged to `leader`. */
  beginRejoin(leader: string): void {
    const { logger, rejoin } = this.#options;
    const reason = `the log ends at entry ${this.#host.raft.lastIndex} or differs from there on, and the leader, ${leader}, had this node's word for more`;
    logger.error(
      { reason },
      'this node has lost entries that it had acknowledged: its disk lost synced data, or its directory is an ' +
        'old copy. It does not vote, and rejoins as a replaced member',
    );
    this.#isRejoining = true;
    this.#host.incarnations.renew(rejoin(reason));
    this.#host.recount();
  }

  /**
   * Ends rejoining once the log is committed up to the entry that readmits this node. The pin goes to disk first: after
   * a restart, this node may be the only one that can tell its peers of that commit.
   */
  maybeEndRejoin(commit: number): void {
    if (!this.#isRejoining || this.#isEndingRejoin) return;
    const { id } = this.#options;
    const known = this.#host.incarnations;
    if (known.pin(id) !== known.ownIncarnation || known.pinnedAt(id) > commit) return;
    this.#isEndingRejoin = true;
    this.#host.persist(() => {
      this.#isEndingRejoin = false;
      if (known.pin(id) === known.ownIncarnation) this.#rejoined();
    });
  }

  #rejoined(): void {
    this.#isRejoining = false;
    this.#options.onRejoined();
    this.#host.raft.setRejoining(false);
    this.#options.logger.info({}, 'this node is a full member again: it votes and acknowledges from now on');
    this.#host.recount();
  }
}
