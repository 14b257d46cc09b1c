// First meeting of the founders of a cluster that `holdfast init` has made. Nothing tells such a node whether its cluster
// is new, or whether it has lost its directory and was made again. Only a peer that knows the old directory can tell.
//
// A node has *met* a founder once it has that founder's report on itself. Each has then let the other in, and this node
// has the founder's directory registered on disk (peer-admission.ts). A founder that rejoins counts as met: it has no
// vote, and only a leader can take it in.
//
// What must hold:
// - [all-meet-first] A node without a log stands for election only after it has met all founders, and each of them has
//   reported the same. So every founder knows every other's directory before the first entry exists, and refuses one
//   that is made again. That holds also for a founder that never gets an entry.
// - [meets-before-first-vote] A node without a log votes for a candidate without one only after it has met all founders.
//   That covers candidates that do not wait, such as those of release 0.17.1.
import type { RaftNode } from '../raft/raft.ts';
import { type Message, MessageType } from '../raft/types.ts';
import type { Incarnations } from './incarnations.ts';
import type { NodeState } from './node-state.ts';

export interface FirstMeetingHost {
  readonly raft: RaftNode;
  readonly state: NodeState;
  readonly incarnations: Incarnations;
}

export class FirstMeeting {
  readonly #host: FirstMeetingHost;
  /** True if the node has its founders' directories from `holdfast start`, or has had a log. It never turns false. */
  #isOver: boolean;
  /** Founders that this node has met since its start, each with whether it last reported that it still meets others. */
  readonly #met = new Map<number, boolean>();

  constructor(knowsFounders: boolean, host: FirstMeetingHost) {
    this.#isOver = knowsFounders;
    this.#host = host;
  }

  /** True while the rules apply to this node. */
  get isOn(): boolean {
    this.#isOver ||= this.#hasLog;
    return !this.#isOver && !this.#host.state.isRejoining;
  }

  /** The log of a restored cluster begins behind a snapshot too, but no entry before its beginning names a directory. */
  get #hasLog(): boolean {
    const { raft, incarnations } = this.#host;
    const { index } = raft.base;
    const isNamedEarlier = (id: number): boolean =>
      incarnations.registeredAt(id) > 0 && incarnations.registeredAt(id) <= index;
    return raft.lastIndex > index || incarnations.hasGap || raft.configuration.voters.some(isNamedEarlier);
  }

  /** Records a peer's report on itself. */
  heard(peer: number, isMeeting: boolean): void {
    if (!this.#isOver) this.#met.set(peer, isMeeting);
  }

  get #others(): number[] {
    const { raft } = this.#host;
    return this.isOn ? raft.configuration.voters.filter((id) => id !== raft.id) : [];
  }

  /** True while this node has no log, and has not met all founders. */
  get isMeeting(): boolean {
    return this.#others.some((id) => !this.#met.has(id));
  }

  /** Founders because of which this node does not stand for election. */
  get awaited(): number[] {
    return this.#others.filter((id) => this.#met.get(id) !== false);
  }

  /** Returns true for a request for a vote that this node must not answer yet. */
  holdsBack({ type, index }: Message): boolean {
    const isRequest = type === MessageType.preVote || type === MessageType.vote;
    return isRequest && index <= this.#host.raft.lastIndex && this.isMeeting;
  }
}
