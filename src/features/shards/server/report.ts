// Report: what a shard says of itself. Nodes exchange reports as JSON, keep them in their data directory, and show them
// in HOLDFAST SHARDS. Readers ignore fields that they don't know.
import { isRecord } from '../../../base/checks.ts';
import { OperationalError } from '../../../base/errors.ts';
import { SLOTS, type SlotRange } from '../../../base/slot-ranges.ts';
import { isAnnounced } from '../../../server/announced.ts';
import type { ClusterReport, ReportedMember } from '../../../server/cluster-report.ts';
import { whyClusterTooOld } from '../../../server/links/floor.ts';
import { holderOf, type Line } from '../machine/lines.ts';
import { areLines, SHARD_NAME, type Standing } from '../machine/record.ts';

export interface ShardReport extends ClusterReport {
  /** Applied index of the reporter. */
  readonly index: number;
  /** Slots whose clients belong here. */
  readonly slots: readonly SlotRange[];
  /** Digest of its users, libraries and settings. */
  readonly items: string;
  /** Hashes of the directives that must be the same on all shards, without those that have their defaults. */
  readonly directives?: Readonly<Record<string, string>>;
  readonly keys: number;
  readonly usedBytes: number;
  /** Slots that are ordered to move, and have not left yet. */
  readonly moves?: ReadonlyArray<{ readonly to: string; readonly slots: readonly SlotRange[] }>;
  /** Own slots that are closed until the other shards have answered. */
  readonly closed?: readonly SlotRange[];
  /** Why slots are closed, or why the cluster does not serve as its shard. */
  readonly waiting?: string;
  readonly standing?: Standing;
  /** For a copy: the cluster that its backup is of. */
  readonly predecessor?: string;
  /** Id of the cluster on rosters; see `idOf`. */
  readonly rosterId?: string;
  /** The reporter serves clients without a login. */
  readonly isOpen?: boolean;
  readonly lines?: readonly Line[];
  /** Set if the shard is paired with one in another region: its role in that pair. */
  readonly pairedAs?: 'primary' | 'standby' | 'fenced';
  /** Only in the first report of HOLDFAST SHARDS: clusters that the node knows, and that are none of its shards. */
  readonly outsiders?: readonly ShardReport[];
}

/** Returns the shards that need no login while others do. Users can be changed on any shard, so one opens all. */
export const loginGaps = (reports: readonly Pick<ShardReport, 'isOpen' | 'name'>[]): string[] =>
  reports.some(({ isOpen }) => isOpen === false)
    ? reports.flatMap(({ name, isOpen }) => (isOpen === true ? name : []))
    : [];

/** Returns why this build does not work with the shard. */
export const whyShardTooOld = ({ machineVersion, name }: ShardReport): string | undefined =>
  whyClusterTooOld(`shard ${name}`, machineVersion);

const ROLE_TEXTS = {
  primary: 'primary',
  single: 'primary without a standby',
  standby: 'standby',
  fenced: 'fenced by a failover',
} as const;

/** Returns what is wrong if the shards differ in their roles towards the other region. */
export function splitOfRoles(reports: readonly ShardReport[]): string | undefined {
  // A cluster that waits to join is not on its own roster yet, and the role of one that is down is not known.
  const shards = reports.filter(({ leader, lines = [], name }) => leader !== 0 && holderOf(lines, name) !== undefined);
  const groups = Object.entries(ROLE_TEXTS).flatMap(([role, text]) => {
    const names = shards.flatMap(({ name, pairedAs = 'single' }) => (pairedAs === role ? name : []));
    return names.length === 0 ? [] : `${names.join(', ')}: ${text}`;
  });
  return groups.length < 2
    ? undefined
    : `the shards' roles differ (${groups.join('; ')}); finish holdfast promote or holdfast standby. If a shard of ` +
        'the standby is gone for good, send its primary HOLDFAST LINK FORGET';
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;
const isText = (value: unknown): value is string => typeof value === 'string';
const fieldsOf = (value: unknown): Readonly<Record<string, unknown>> => Object(value) as Record<string, unknown>;

function isMember(value: unknown): boolean {
  const { id, name, host, role, health, plainPort, tlsPort, peerPort, matchIndex, silentMs, announced } =
    fieldsOf(value);
  return (
    [id, plainPort, tlsPort, peerPort].every(isCount) &&
    [name, host, role, health].every(isText) &&
    [matchIndex, silentMs].every(Number.isFinite) &&
    (announced === undefined || isAnnounced(announced))
  );
}

const isRange = (value: unknown): boolean =>
  Array.isArray(value) && isCount(value[0]) && isCount(value[1]) && value[0] <= value[1] && value[1] < SLOTS;

const areRanges = (value: unknown): boolean => Array.isArray(value) && value.every(isRange);
const isMove = (value: unknown): boolean => isText(fieldsOf(value)['to']) && areRanges(fieldsOf(value)['slots']);

function hasValidExtras(value: unknown): boolean {
  const { moves = [], closed = [], waiting = '', standing = '', lines = [], outsiders = [] } = fieldsOf(value);
  const { predecessor = '', rosterId = '', pairedAs = '', machineVersion = 0, directives = {} } = fieldsOf(value);
  return (
    Array.isArray(moves) &&
    moves.every(isMove) &&
    areRanges(closed) &&
    [waiting, standing, predecessor, rosterId, pairedAs].every(isText) &&
    areLines(lines) &&
    isRecord(directives) &&
    Object.values(directives).every(isText) &&
    isCount(machineVersion) &&
    Array.isArray(outsiders) &&
    outsiders.every((one) => fieldsOf(one)['outsiders'] === undefined && isReport(one))
  );
}

function isReport(value: unknown): value is ShardReport {
  const { name, clusterId, reporter, leader, term, index, members, slots, items, keys, usedBytes } = fieldsOf(value);
  return (
    isText(name) &&
    SHARD_NAME.test(name) &&
    [clusterId, items].every(isText) &&
    [reporter, leader, term, index, keys, usedBytes].every(isCount) &&
    Array.isArray(members) &&
    members.length > 0 &&
    members.every(isMember) &&
    areRanges(slots) &&
    hasValidExtras(value)
  );
}

/** Reads a list of reports. Throws if it is malformed; `from` names its source. */
export function parseReports(json: string, from: string): ShardReport[] {
  const error = `${from} has no valid list of shards`;
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (thrown) {
    throw new OperationalError('PEER', error, { cause: thrown });
  }
  if (Array.isArray(value) && value.every(isReport)) return value;
  throw new OperationalError('PEER', error);
}

export const leaderOf = ({ leader, members }: ShardReport): ReportedMember | undefined =>
  members.find(({ id }) => id === leader);

/** Returns the id by which shards tell clusters of the same name apart. */
export const idOf = ({ clusterId, rosterId }: Pick<ShardReport, 'clusterId' | 'rosterId'>): string =>
  rosterId ?? clusterId;
