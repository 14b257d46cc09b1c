// Addresses of all nodes that this one may talk with: members of the configurations that are or may come into force, of
// one that a peer told of, and, for a moment, members just removed, who must still hear of it.
//
// What must hold:
// - [unknown-is-not-removed] A node counts as removed only if a committed configuration, here or at a peer, had it as a
//   member. An id above all that this node knows to be given belongs to a member that it has not heard of yet.
import { isRemovedFrom, type ConfigurationAt, type MemberAddress } from '../../base/configuration.ts';
import type { RaftNode } from '../raft/raft.ts';

export class PeerAddresses {
  readonly #raft: RaftNode;
  /** Committed configuration from a peer that was news here. */
  #reported: ConfigurationAt | undefined;
  /** Members removed a moment ago, and until when each is kept. */
  readonly #parting = new Map<number, { readonly address: MemberAddress; readonly untilMs: number }>();

  constructor(raft: RaftNode) {
    this.#raft = raft;
  }

  /** Newest configuration known to be committed. */
  get newest(): ConfigurationAt {
    const own = this.#raft.committedConfiguration;
    return this.#reported !== undefined && this.#reported.index > own.index ? this.#reported : own;
  }

  /** Returns true when the configuration is news. */
  update(configuration: ConfigurationAt): boolean {
    if (configuration.index <= this.newest.index) return false;
    this.#reported = configuration;
    return true;
  }

  isRemoved(id: number): boolean {
    return id <= this.newest.configuration.lastId && !this.#members().some((member) => member.id === id);
  }

  find(id: number): MemberAddress | undefined {
    return this.#members().find((member) => member.id === id) ?? this.#parting.get(id)?.address;
  }

  /** Returns the index of the newest committed configuration if it leaves this node out; otherwise 0. */
  removedAt(id: number): number {
    const { index, configuration } = this.newest;
    return index > 0 && isRemovedFrom(configuration, id) ? index : 0;
  }

  parts(address: MemberAddress, untilMs: number): void {
    this.#parting.set(address.id, { address, untilMs });
  }

  /** Drops removed members whose time is over; returns true if there were any. */
  forget(nowMs: number): boolean {
    const before = this.#parting.size;
    for (const [id, { untilMs }] of this.#parting) if (nowMs >= untilMs) this.#parting.delete(id);
    return this.#parting.size !== before;
  }

  /** Addresses of all known nodes, by id. */
  get all(): MemberAddress[] {
    const all = new Map<number, MemberAddress>();
    for (const { address } of this.#parting.values()) all.set(address.id, address);
    for (const member of this.#members()) all.set(member.id, member);
    return [...all.values()].sort((a, b) => a.id - b.id);
  }

  /** Returns the members of the newest committed configuration and of all later ones in our log. */
  #members(): MemberAddress[] {
    const { index, configuration } = this.newest;
    const members = [...configuration.members];
    for (const later of this.#raft.configurations) {
      if (later.index <= index) continue;
      for (const member of later.configuration.members)
        if (!members.some(({ id }) => id === member.id)) members.push(member);
    }
    return members;
  }
}
