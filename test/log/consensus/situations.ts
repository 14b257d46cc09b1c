// Situations for tests of one Consensus, and questions about what it has done. The node under test is n1.
import { expect } from 'vitest';
import { encodeConfiguration, type Configuration } from '../../../src/base/configuration.ts';
import { sealEntry } from '../../../src/base/entry.ts';
import type { ConsensusMessage } from '../../../src/base/interfaces/link.ts';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { entryOf } from '../../../src/log/consensus/cached-log.ts';
import type { ConsensusOptions } from '../../../src/log/consensus/consensus-options.ts';
import { encodeIncarnationChange } from '../../../src/log/consensus/incarnations.ts';
import type { PeerMessage } from '../../../src/log/consensus/peer-message.ts';
import { initialConfiguration } from '../../../src/log/raft/membership.ts';
import { MessageType, NEEDS_NO_ANSWER, type Entry } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';

/** Returns the data directory that a member has at first. */
export const directoryOf = (id: number): string => `0${id}`.repeat(16);
export const [OWN, LEADER, OLD] = [directoryOf(1), directoryOf(2), directoryOf(3)];
export const [NEW, NEWER] = ['0b'.repeat(16), '0c'.repeat(16)];
/** Longer than a restarted node's promise and an election timeout together. */
export const ELECTIONS_MS = 1500;
/** Machine version of peers that know all messages. */
export const VERSION = MACHINE_VERSION;

export function sealed(bytes: Uint8Array, index: number, term = 1): Entry {
  sealEntry(bytes, term, index, 0);
  return entryOf(bytes);
}

export const replacing = (node: number, incarnation: string, index: number): Entry =>
  sealed(encodeIncarnationChange({ op: 'replace', node, incarnation }), index);

/** Returns a configuration of these voters, after the ids up to `lastId` have been given. */
export const configurationOf = (ids: readonly number[], lastId: number): Configuration => ({
  ...initialConfiguration(ids.map((id) => ({ id, name: `n${id}`, host: 'h', peerPort: id, clientPort: id }))),
  lastId,
});

export const members = (index: number, ids: readonly number[], lastId: number, term = 1): Entry =>
  sealed(encodeConfiguration(configurationOf(ids, lastId)), index, term);

/** Returns n1 as a follower of n2 in term 1, with these entries after the first, which alone is committed. */
export function following(entries: readonly Entry[] = [], options: Partial<ConsensusOptions> = {}): Follower {
  const node = new Follower(undefined, undefined, options);
  for (const id of [2, 3]) node.meet(id, directoryOf(id), false, VERSION);
  node.append(2, 1, 0, 0, [entry(1, 1, 'a'), ...entries], 1);
  return node;
}

/** Returns n1 as the leader of term 1, with all members connected, its log committed, and a lease. */
export function leading(size = 3, options: Partial<ConsensusOptions> = {}): Follower {
  const others = Array.from({ length: size - 1 }, (_, i) => i + 2);
  const node = new Follower(
    [1, ...others].map((id) => `n${id}`),
    undefined,
    options,
  );
  for (const id of others) node.meet(id, directoryOf(id), false, VERSION);
  elect(node, others);
  return node;
}

/** Lets the leader fall silent, and has these members elect n1 and acknowledge its log. */
export function elect(node: Follower, voters: readonly number[] = [2, 3]): void {
  const { raft } = node.consensus;
  for (let ticks = 0; raft.role === 'follower' && ticks < 200; ticks++) node.clock.pass(50);
  const term = raft.term + 1;
  for (const type of [MessageType.preVoteResponse, MessageType.voteResponse])
    for (const id of voters) node.receive(type, id, { term });
  acknowledge(node, voters);
  keepLeading(node, 100, voters);
  expect([raft.role, raft.commit]).toEqual(['leader', raft.lastIndex]);
}

/** Has these followers acknowledge the leader's whole log. */
export function acknowledge(node: Follower, ids: readonly number[] = [2, 3]): void {
  const { raft } = node.consensus;
  for (const id of ids) {
    const appends = node.sentOf(MessageType.append).filter(({ context }) => context !== NEEDS_NO_ANSWER);
    const context = appends.findLast(({ to }) => to === id)?.context ?? 0;
    node.receive(MessageType.appendResponse, id, { term: raft.term, index: raft.lastIndex, context });
  }
}

/** Lets time pass, in which these followers answer the leader's heartbeats. */
export function keepLeading(node: Follower, ms: number, ids: readonly number[] = [2, 3]): void {
  for (const untilMs = node.clock.nowMs + ms; node.clock.nowMs < untilMs;) {
    node.clock.pass(50);
    for (const id of ids) {
      const { term, context } = node.sentOf(MessageType.heartbeat).at(-1)!;
      node.receive(MessageType.heartbeatResponse, id, { term, context, timeMs: 450 });
    }
  }
}

export function propose(node: Follower, id: number): void {
  const { term } = node.consensus.raft;
  node.fromEngine({ type: 'propose', id, term, entry: entry(1, 1, `proposal ${id}`).bytes });
}

/** Returns the node after a power loss, once its engine has loaded what precedes its log. */
export function afterPowerLoss(before: Follower, options: Partial<ConsensusOptions> = {}): Follower {
  const node = new Follower(undefined, (store) => store.copyFrom(before.store.onDisk), options);
  const { base } = node.store;
  if (base.index > 0) node.fromEngine({ type: 'restored', base, configuration: undefined });
  return node;
}

/** Returns true if the node stands for election once its leader falls silent. */
export function stands(node: Follower): boolean {
  node.sent.length = 0;
  node.clock.pass(ELECTIONS_MS);
  return node.sentOf(MessageType.preVote).length > 0;
}

/** Returns true if the node votes for n3, whose log is longer than any, once its leader falls silent. */
export function votes(node: Follower): boolean {
  node.clock.pass(ELECTIONS_MS);
  node.receive(MessageType.vote, 3, { term: 9, index: 999, logTerm: 8 });
  return node.sentOf(MessageType.voteResponse).some(({ reject }) => !reject);
}

/** Returns the messages of this type that the engine was told. */
export const told = <Type extends ConsensusMessage['type']>(node: Follower, type: Type) =>
  node.reported.flatMap(({ message }) =>
    message.type === type ? [message as Extract<ConsensusMessage, { type: Type }>] : [],
  );

/** Returns the messages of this kind that went to peers, each with its receiver. */
export const sentKind = <Kind extends PeerMessage['kind']>(node: Follower, kind: Kind) =>
  node.wire.flatMap(({ to, message }) =>
    message.kind === kind ? [{ ...(message as Extract<PeerMessage, { kind: Kind }>), to }] : [],
  );

export const delivered = (node: Follower): number[] =>
  told(node, 'committed').flatMap(({ entries }) => entries.map(({ index }) => index));

export const hasStopped = (node: Follower): boolean => told(node, 'stopped').length > 0;

export function statusOf(node: Follower): Extract<ConsensusMessage, { type: 'status' }> {
  node.fromEngine({ type: 'status', id: 1 });
  return told(node, 'status').at(-1)!;
}
