// Configuration of a Raft group, as the log, snapshots and the log store hold it: the voters, the learners, and every
// member's address. src/log/raft/membership.ts gives it its meaning.
//
// Payload of a membership entry that holds one: JSON
//   {op: 'configure', lastId, members: [{id, name, host, peerPort, clientPort, moved?}], voters: [id], outgoing: [id],
//   learners: [id], size?}
// Valid: every id is ≥ 1, ≤ lastId and a member's; every member is in a list; voters is not empty; no voter is a
// learner. lastId is the highest id ever given. Ids are not used again, so that a message about a removed member never
// applies to another one.
import { assert, must } from './assert.ts';
import { ENTRY_HEADER_BYTES, EntryKind, makeEntry } from './entry.ts';
import { greatest } from './extremes.ts';

export interface MemberAddress {
  readonly id: number;
  readonly name: string;
  readonly host: string;
  readonly peerPort: number;
  readonly clientPort: number;
  /** True if HOLDFAST MOVENODE gave the member this address. All nodes then use it, whatever their `peers` say. */
  readonly moved?: true;
}

export interface Configuration {
  readonly lastId: number;
  readonly members: readonly MemberAddress[];
  /** Voters; empty only on a new node that waits for the log's configuration and takes part in nothing. */
  readonly voters: readonly number[];
  /** Voters of the old configuration while the change is joint, otherwise empty. */
  readonly outgoing: readonly number[];
  readonly learners: readonly number[];
  /** Number of members that the cluster should have (src/log/consensus/cluster-size.ts); absent: as many as it has. */
  readonly size?: number;
}

/** Configuration with the index of the entry that holds it; 0 for the one that the node was created with. */
export interface ConfigurationAt {
  readonly index: number;
  readonly configuration: Configuration;
}

export function isMemberOf({ members }: Configuration, id: number): boolean {
  return members.some((member) => member.id === id);
}

/** Returns true if the id was given to a member that is none any more. */
export function isRemovedFrom(configuration: Configuration, id: number): boolean {
  return id <= configuration.lastId && !isMemberOf(configuration, id);
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function encodeConfiguration({ lastId, members, voters, outgoing, learners, size }: Configuration): Uint8Array {
  return makeEntry(
    EntryKind.membership,
    0,
    1,
    0,
    encoder.encode(JSON.stringify({ op: 'configure', lastId, members, voters, outgoing, learners, size })),
  );
}

/** Returns the configuration in this entry, or undefined: membership entries hold other things as well. */
export function decodeConfiguration(kind: number, bytes: Uint8Array): Configuration | undefined {
  if (kind !== EntryKind.membership) return undefined;
  const parsed = JSON.parse(decoder.decode(bytes.subarray(ENTRY_HEADER_BYTES))) as Partial<Configuration> & {
    op?: unknown;
  };
  if (parsed.op !== 'configure') return undefined;
  const configuration = configurationFrom(parsed);
  assert(configuration !== undefined && configuration.voters.length > 0, 'a configuration in the log must be valid');
  return configuration;
}

/** Checks a value parsed from JSON; returns undefined if it is no configuration. */
export function configurationFrom(parsed: unknown): Configuration | undefined {
  if (typeof parsed !== 'object' || parsed === null) return undefined;
  const { lastId, members, voters, outgoing, learners, size } = parsed as Partial<Configuration>;
  if (!isId(lastId) || !isId(size ?? 1) || !isMemberList(members)) return undefined;
  const known = new Set(members.map(({ id }) => id));
  const isList = (ids: readonly number[] | undefined): ids is readonly number[] =>
    Array.isArray(ids) && new Set<unknown>(ids).size === ids.length && ids.every((id: number) => known.has(id));
  if (!isList(voters) || !isList(outgoing) || !isList(learners)) return undefined;
  const votes = new Set([...voters, ...outgoing]);
  const listed = new Set([...votes, ...learners]);
  const sound = known.size === members.length && listed.size === known.size && greatest(known, 0) <= lastId;
  if (!sound || learners.some((id) => votes.has(id))) return undefined;
  const copies = members.map(({ id, name, host, peerPort, clientPort, moved }) => ({
    id,
    name,
    host,
    peerPort,
    clientPort,
    ...(moved === true ? { moved } : {}),
  }));
  return { lastId, members: copies, voters, outgoing, learners, ...(size === undefined ? {} : { size }) };
}

const isMemberList = (value: unknown): value is readonly MemberAddress[] =>
  Array.isArray(value) && value.every(isMember);

const isId = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 1;

export function isMember(value: unknown): value is MemberAddress {
  if (typeof value !== 'object' || value === null) return false;
  const { id, name, host, peerPort, clientPort } = value as Partial<MemberAddress>;
  return (
    isId(id) &&
    typeof name === 'string' &&
    typeof host === 'string' &&
    Number.isSafeInteger(peerPort) &&
    Number.isSafeInteger(clientPort)
  );
}

export function encodeHistory(list: readonly ConfigurationAt[]): Uint8Array {
  return encoder.encode(JSON.stringify(list));
}

/** Decodes the result of encodeHistory; returns undefined if the bytes are none. */
export function configurationsOf(bytes: Uint8Array): ConfigurationAt[] | undefined {
  const parsed: unknown = JSON.parse(decoder.decode(bytes));
  if (!Array.isArray(parsed) || parsed.length === 0) return undefined;
  const list: ConfigurationAt[] = [];
  for (const item of parsed) {
    const at = configurationAtFrom(item);
    if (at === undefined) return undefined;
    list.push(at);
  }
  return list;
}

/** Checks a value parsed from JSON, like configurationFrom. */
export function configurationAtFrom(parsed: unknown): ConfigurationAt | undefined {
  if (typeof parsed !== 'object' || parsed === null) return undefined;
  const { index, configuration } = parsed as Partial<ConfigurationAt>;
  const sound = configurationFrom(configuration);
  return sound === undefined || !Number.isSafeInteger(index) ? undefined : { index: must(index), configuration: sound };
}
