// News for the engine about the leader, each change once.
//
// What must hold:
// - [useless-leader] A leader that this node can't reach, or that has no data, counts as none. So writes wait instead
//   of being refused, and no client is sent there.
import type { ConsensusLink, RaftRole } from '../../base/interfaces/link.ts';
import type { RaftNode } from '../raft/raft.ts';
import type { NodeState } from './node-state.ts';

export interface LeaderNotifierOptions {
  readonly id: number;
  readonly raft: RaftNode;
  readonly state: NodeState;
  readonly link: ConsensusLink;
  readonly isConnected: (node: number) => boolean;
}

export class LeaderNotifier {
  readonly #options: LeaderNotifierOptions;
  #reported: { readonly role: RaftRole; readonly term: number; readonly leader: number } = {
    role: 'follower',
    term: 0,
    leader: 0,
  };

  constructor(options: LeaderNotifierOptions) {
    this.#options = options;
  }

  /** Notifies the engine of a change. Called after every change of role, term, leader or connections. */
  notify(): void {
    const { id, raft, link, isConnected, state } = this.#options;
    const { term, leader } = raft;
    // A follower that waits for new data still needs its leader. A leader that may not serve counts as none.
    const isAway = raft.role === 'leader' ? !state.mayServe : state.isAway;
    const role = isAway ? 'follower' : raft.role;
    const reachable = !isAway && (leader === id || isConnected(leader)) && raft.hasData(leader) ? leader : 0;
    const reported = this.#reported;
    if (reported.role === role && reported.term === term && reported.leader === reachable) return;
    this.#reported = { role, term, leader: reachable };
    link.send({ type: 'state', role, leader: reachable, term });
  }
}
