// Membership of this node's own data directory: decides when it rejoins, is barred from elections, or is replaced, and
// makes those transitions (node-state.ts). peer-admission.ts judges the other members; the rules are in incarnations.ts.
//
// What must hold:
// - [readmission-on-disk] Rejoining ends only after the entry that readmits this directory is committed, and the
//   registration that follows from it is on disk.
// - [majority-replaces] A peer's refusal makes this node give up its directory only if a majority refuses it, or the
//   node is so new that its cluster needs nothing from it.
import type { Logger } from '../../base/interfaces/logger.ts';
import { quorumOf } from '../raft/membership.ts';
import { quorumHas } from '../raft/quorum.ts';
import type { RaftNode } from '../raft/raft.ts';
import type { FirstMeeting } from './first-meeting.ts';
import type { Incarnations, Naming } from './incarnations.ts';
import type { LogWriter } from './log-writer.ts';
import type { NodeState } from './node-state.ts';

export interface OwnMembershipOptions {
  readonly id: number;
  readonly logger: Logger;
  /** Records beside the log that this node was readmitted: from now on it votes. */
  readonly onRejoined: () => void;
  /** ConsensusOptions.rejoin */
  readonly rejoin: (reason: string) => string;
  /** ConsensusOptions.onReplaced */
  readonly onReplaced?: (() => void) | undefined;
}

export interface OwnMembershipHost {
  readonly raft: RaftNode;
  readonly state: NodeState;
  readonly incarnations: Incarnations;
  readonly meeting: FirstMeeting;
  readonly writer: Pick<LogWriter, 'persist'>;
  /** Tells Raft again whose votes count, after this node has begun or ended rejoining. */
  recount(): void;
}

export class OwnMembership {
  readonly #options: OwnMembershipOptions;
  readonly #host: OwnMembershipHost;
  /** Last logged reason why this node does not stand for election; '' if it may. */
  #loggedBar = '';
  /** Entries that peers have cited when they refused this node's directory, since they last let it in. */
  readonly #cited = new Map<number, Naming>();

  constructor(options: OwnMembershipOptions, host: OwnMembershipHost) {
    this.#options = options;
    this.#host = host;
  }

  /** Reason why this node's own vote does not count, or ''. */
  get #bar(): string {
    const known = this.#host.incarnations;
    if (known.ownReplacedAt > 0) return `entry ${known.ownReplacedAt} has replaced its data directory`;
    if (!known.counts(this.#options.id, known.ownIncarnation))
      return 'an entry in its log replaces its data directory, and may have been committed';
    return known.hasGap ? 'a snapshot has replaced its log, and no peer has confirmed the members since' : '';
  }

  /** Follows a change of what is known of the directories. Returns true if a bar has begun or ended, or its reason has changed. */
  review(): boolean {
    const { logger, onReplaced } = this.#options;
    const { state, incarnations, meeting } = this.#host;
    if (state.isRejoining || state.membership === 'replaced') return false;
    const bar = this.#bar;
    // Every new cluster waits for its founders a moment, so that bar is logged only if it lasts (src/node/waiting-log.ts).
    const isBarred = bar !== '' || meeting.awaited.length > 0;
    const hasChanged = isBarred === state.mayLead;
    if (hasChanged && isBarred) state.transitionToBarred();
    else if (hasChanged) state.transitionToMember();
    if (bar === this.#loggedBar) return hasChanged;
    this.#loggedBar = bar;
    if (bar === '') logger.info({}, 'this node may stand for election again');
    else logger.warn({ reason: bar }, 'this node does not stand for election');
    if (onReplaced !== undefined && incarnations.ownReplacedAt > 0) {
      onReplaced();
      state.transitionToReplaced();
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
    const ownIndex = incarnations.registeredAt(this.#options.id);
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
    this.#host.state.transitionToRejoining();
    this.#host.incarnations.renew(rejoin(reason));
    this.#host.recount();
  }

  /**
   * Ends rejoining once the log is committed up to the entry that readmits this node. The registration goes to disk
   * first: after a restart, this node may be the only one that can tell its peers of that commit.
   */
  maybeEndRejoin(commit: number): void {
    const { id } = this.#options;
    const { state, writer, incarnations: known } = this.#host;
    const isRegistered = (): boolean => known.registered(id) === known.ownIncarnation;
    if (state.membership !== 'rejoining' || !isRegistered() || known.registeredAt(id) > commit) return;
    state.transitionToReadmitting();
    writer.persist(() => (isRegistered() ? this.#rejoined() : state.transitionToRejoining()));
  }

  #rejoined(): void {
    this.#host.state.transitionToMember();
    this.#options.onRejoined();
    this.#host.raft.setRejoining(false);
    this.#options.logger.info({}, 'this node is a full member again: it votes and acknowledges from now on');
    this.#host.recount();
  }
}
