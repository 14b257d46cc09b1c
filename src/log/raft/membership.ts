// The truth about who is a member: the configuration, which lists voters, learners and their addresses. All that
// src/log/consensus knows of members derives from it. A node uses the newest configuration in its log, committed or not
// (Raft thesis 4.1): it is in force from the append on, and a truncated log falls back to the one before.
//
// Joint configurations (thesis 4.3) have outgoing voters: agreement then needs a majority of the voters and a majority
// of the outgoing ones. Learners are sent everything and count in no quorum.
import { assert, must } from '../../base/assert.ts';
import {
  decodeConfiguration,
  type Configuration,
  type ConfigurationAt,
  type MemberAddress,
} from '../../base/configuration.ts';
import { greatest } from '../../base/extremes.ts';
import { quorumMembers, type Quorum } from './quorum.ts';
import type { ConfigurationChange, Entry, NodeId } from './types.ts';

export function isJoint({ outgoing }: Configuration): boolean {
  return outgoing.length > 0;
}

export function quorumOf({ voters, outgoing }: Configuration): Quorum {
  return outgoing.length === 0 ? [voters] : [voters, outgoing];
}

export function initialConfiguration(members: readonly MemberAddress[]): Configuration {
  return { ...configurationOf(members), voters: idsOf(members) };
}

/** Returns the configuration of a node that is new to a group: it learns the members' roles from the log. */
export function seedConfiguration(members: readonly MemberAddress[]): Configuration {
  return { ...configurationOf(members), learners: idsOf(members) };
}

const idsOf = (members: readonly MemberAddress[]): NodeId[] => members.map(({ id }) => id);

function configurationOf(members: readonly MemberAddress[]): Configuration {
  return { lastId: greatest(idsOf(members), 0), members, voters: [], outgoing: [], learners: [] };
}

/** Returns the configuration after `from`, which must not be joint. The result is joint if the voters change. */
export function entering(
  from: Configuration,
  { voters, learners, added, moved, size }: ConfigurationChange,
): Configuration {
  const same = voters.length === from.voters.length && voters.every((id) => from.voters.includes(id));
  return pruned({
    lastId: Math.max(from.lastId, added?.id ?? 0),
    members: [
      ...from.members.map((member) => (member.id === moved?.id ? moved : member)),
      ...(added === undefined ? [] : [added]),
    ],
    voters,
    outgoing: same ? [] : from.voters,
    learners,
    ...(size === undefined ? {} : { size }),
  });
}

export function leaving(from: Configuration): Configuration {
  return pruned({ ...from, outgoing: [] });
}

function pruned(configuration: Configuration): Configuration {
  const { voters, outgoing, learners } = configuration;
  const kept = new Set([...voters, ...outgoing, ...learners]);
  return { ...configuration, members: configuration.members.filter(({ id }) => kept.has(id)) };
}

/**
 * Configurations that a log may fall back to: the newest one known to be committed, and all later ones, ascending.
 * Never empty; no truncation removes the first.
 */
export class ConfigurationHistory {
  #list: readonly ConfigurationAt[];
  #quorum: Quorum = [];
  #members: readonly NodeId[] = [];

  constructor(list: readonly ConfigurationAt[]) {
    assert(list.length > 0, 'a node must have a configuration');
    this.#list = list;
    this.#set(list);
  }

  get list(): readonly ConfigurationAt[] {
    return this.#list;
  }

  get current(): ConfigurationAt {
    return must(this.#list[this.#list.length - 1]);
  }

  get quorum(): Quorum {
    return this.#quorum;
  }

  /** Ids of all members, learners included. */
  get members(): readonly NodeId[] {
    return this.#members;
  }

  isVoter(id: NodeId): boolean {
    return this.quorum.some((voters) => voters.includes(id));
  }

  /**
   * Returns true for a voter of the newest committed configuration or of a later one. A voter that the newest leaves
   * out may be the only node that has it, and so the only one that can be elected (thesis 4.2.2).
   */
  mayCampaign(id: NodeId, commit: number): boolean {
    const from = this.committed(commit).index;
    return this.#list.some(
      ({ index, configuration }) => index >= from && quorumOf(configuration).some((voters) => voters.includes(id)),
    );
  }

  isSettled(commit: number): boolean {
    const { index, configuration } = this.current;
    return index <= commit && !isJoint(configuration);
  }

  /** Returns the newest configuration that this commit index covers. */
  committed(commit: number): ConfigurationAt {
    return this.#list.findLast(({ index }) => index <= commit) ?? must(this.#list[0]);
  }

  /**
   * Records configurations among appended entries, which replace everything from entries[0].index on. Returns true when
   * there were changes.
   */
  append(entries: readonly Entry[], commit: number): boolean {
    const first = entries[0];
    if (first === undefined) return false;
    const added: ConfigurationAt[] = [];
    for (const entry of entries) {
      const configuration = decodeConfiguration(entry.kind, entry.bytes);
      if (configuration !== undefined) added.push({ index: entry.index, configuration });
    }
    if (added.length === 0 && this.current.index < first.index) return false;
    const oldest = this.committed(commit).index;
    this.#set([...this.#list.filter(({ index }) => index >= oldest && index < first.index), ...added]);
    return true;
  }

  /** Restarts from the configuration in a snapshot; undefined: the group still has its first. */
  reset(snapshot: ConfigurationAt | undefined): void {
    this.#set([snapshot ?? must(this.#list[0])]);
  }

  #set(list: readonly ConfigurationAt[]): void {
    assert(list.length > 0, 'the first configuration must not be replaced');
    this.#list = list;
    const { configuration } = this.current;
    this.#quorum = quorumOf(configuration);
    this.#members = quorumMembers([...this.#quorum, configuration.learners]);
  }
}
