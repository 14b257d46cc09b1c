// Inquiry: the question that `holdfast start` asks on the peer ports of the other nodes, and their answers. Both are
// JSON (src/log/peers/inquiries.ts). A node with an empty directory decides by the answers whether to found a cluster,
// to enter one, or to wait (src/log/founding/starter.ts).
import { type BackupProtection, isBackupProtection } from './backup-policy.ts';
import { isCount, isRecord } from './checks.ts';
import { type ConfigurationAt, configurationAtFrom, isMember, type MemberAddress } from './configuration.ts';

/** Names that an operator gives a cluster: the directives cluster-name and shard. Unlike its id, they survive a restore. */
export interface ClusterLabel {
  readonly name: string;
  readonly shard: string;
}

/** Returns false only if the labels are certainly of different clusters: a name that is not set matches any. */
export const mayBeSame = (a: ClusterLabel, b: ClusterLabel): boolean =>
  (['name', 'shard'] as const).every((part) => a[part] === '' || b[part] === '' || a[part] === b[part]);

export type NodeAddress = Omit<MemberAddress, 'id'>;

export interface Founder extends MemberAddress {
  readonly incarnation: string;
}

/** State of an earlier cluster in the object store: after the entry at `index`. */
export interface BackupPoint {
  readonly clusterId: string;
  readonly index: number;
  readonly term: number;
  readonly timeMs: number;
  readonly digest: string;
  /** Later settings that the first founder has found. The others take these, since the store may change meanwhile. */
  readonly protection?: BackupProtection | undefined;
  /** True if later changes of users are part of the state. They may not fit into an answer, so it is not restored twice. */
  readonly hasLaterUsers?: boolean;
  /** True if the state decides the default user's passwords, so that no node's own requirepass counts. */
  readonly guardsDefault?: boolean | undefined;
}

/** Decision to begin a cluster. Every founder keeps it in its directory, and passes it on to those that are late. */
export interface Founding {
  readonly clusterId: string;
  readonly founders: readonly Founder[];
  readonly backup?: BackupPoint;
  /** Id of the cluster that this one replaces on an operator's order (recovery-order.ts). */
  readonly replaces?: string;
  /** True if `holdfast restore` has made it, and no operator has said that it replaces the cluster of `backup`. */
  readonly isCopy?: boolean;
  /** Name of the founder that made the decision; by default the first one with data. */
  readonly by?: string;
  /** True if only that founder has the state at `backup`: from its old directory, or with later users. The others fetch it. */
  readonly isFromSurvivor?: boolean;
}

export interface Inquiry {
  readonly from: NodeAddress;
  readonly incarnation: string;
  /** found: the asker founds a cluster if all answer as before. join: it asks to be added to the cluster `clusterId`. */
  readonly wish: 'look' | 'found' | 'join';
  readonly clusterId?: string;
  /** Text of the asker's recovery order; absent: none. */
  readonly order?: string;
}

/** Answer of a node without a data directory, or with one of a cluster that is being replaced. */
export interface EmptyAnswer {
  readonly kind: 'empty';
  readonly name: string;
  readonly label: ClusterLabel;
  /** Incarnation that its directory will have. It is on its disk, and has never voted. */
  readonly incarnation: string;
  /** Names of the founders by its configuration. */
  readonly founders: readonly string[];
  /** Location of its object store; '': none. */
  readonly store: string;
  readonly mayRestore: boolean;
  /** Id of the new cluster for which an operator has put a restore into its directory; '': none. */
  readonly restoredAs: string;
  /** Text of its recovery order; absent: none. */
  readonly order?: string;
  /** Ids of the clusters that it is entitled to replace, by replaces-cluster or by their directory; absent: none. */
  readonly mayReplace?: readonly string[];
  /** Id of the successor for which it waits with the whole directory of an older cluster; absent: it has none. */
  readonly waitsFor?: string;
  /** Reason why no cluster may be founded with it; '': none. */
  readonly objection: string;
  /** Text that names Redis's files in its directory, beside which no cluster begins empty; absent: it has none. */
  readonly redisFiles?: string;
  /** Reason why the object store, or Redis's files on some node, keep it from founding; '': none. */
  readonly obstacle: string;
}

/** Part of a member's answer that consensus knows. */
export interface MemberView {
  readonly leads: boolean;
  readonly committed: ConfigurationAt;
  /** Incarnation that the log names for the asker; '': none. */
  readonly askerIncarnation: string;
  /** Reason why the asker was not added, if it asked for that; otherwise ''. */
  readonly refusal: string;
  /** True if this member leads, and a majority without the asker is healthy. */
  readonly isHealthyWithoutAsker?: boolean;
}

export interface MemberAnswer extends MemberView {
  readonly kind: 'member';
  readonly name: string;
  readonly label: ClusterLabel;
  readonly clusterId: string;
  readonly founding?: Founding | undefined;
  /** Id of the cluster that this member's has replaced on an operator's order. */
  readonly replaces?: string | undefined;
}

/** Returns the refusal that a cluster gives to a node that would join beyond its size. */
export const noRoomText = (size: number, members: number): string =>
  `it has no room, since its size is ${size}; holdfast resize ${members + 1} makes room`;

export type InquiryAnswer = EmptyAnswer | MemberAnswer;

export const isMemberAnswer = (answer: InquiryAnswer | string): answer is MemberAnswer =>
  typeof answer !== 'string' && answer.kind === 'member';

/** Orders names as people count: n2 before n10. Founders are the first in this order, and a cluster shrinks from its end. */
export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  const padded = (name: string): string => `${name.replace(/\d+/g, (digits) => digits.padStart(32, '0'))} ${name}`;
  return Number(padded(a.name) > padded(b.name)) - Number(padded(a.name) < padded(b.name));
}

const areTexts = (...values: readonly unknown[]): boolean => values.every((value) => typeof value === 'string');

export const isIncarnation = (value: unknown): value is string =>
  typeof value === 'string' && /^[0-9a-f]{32}$/.test(value);

export const isLabel = (value: unknown): value is ClusterLabel =>
  isRecord(value) && areTexts(value['name'], value['shard']);

const isBackupPoint = (value: unknown): boolean =>
  isRecord(value) &&
  areTexts(value['clusterId'], value['digest']) &&
  isBackupProtection(value['protection'] ?? {}) &&
  [value['index'], value['term'], value['timeMs']].every(isCount);

export function isFounding(value: unknown): value is Founding {
  if (!isRecord(value)) return false;
  const { clusterId, founders, backup, replaces = '', by = '', isFromSurvivor = false, isCopy = false } = value;
  return (
    areTexts(clusterId, replaces, by) &&
    typeof isFromSurvivor === 'boolean' &&
    typeof isCopy === 'boolean' &&
    Array.isArray(founders) &&
    founders.every((founder) => isRecord(founder) && isIncarnation(founder['incarnation']) && isMember(founder)) &&
    (backup === undefined || isBackupPoint(backup))
  );
}

export function isInquiry(value: unknown): value is Inquiry {
  if (!isRecord(value)) return false;
  const { from, incarnation, wish, clusterId = '', order = '' } = value;
  return (
    isRecord(from) &&
    isMember({ ...from, id: 1 }) &&
    isIncarnation(incarnation) &&
    (wish === 'look' || wish === 'found' || wish === 'join') &&
    areTexts(clusterId, order)
  );
}

export function isInquiryAnswer(value: unknown): value is InquiryAnswer {
  if (!isRecord(value) || !areTexts(value['name']) || !isLabel(value['label'])) return false;
  const {
    kind,
    founders,
    founding,
    order = '',
    replaces = '',
    waitsFor = '',
    redisFiles = '',
    mayReplace = [],
  } = value;
  if (!areTexts(order, replaces, waitsFor, redisFiles)) return false;
  if (kind === 'empty')
    return (
      isIncarnation(value['incarnation']) &&
      [founders, mayReplace].every((list) => Array.isArray(list) && list.every((item) => areTexts(item))) &&
      typeof value['mayRestore'] === 'boolean' &&
      areTexts(value['store'], value['restoredAs'], value['objection'], value['obstacle'])
    );
  return (
    kind === 'member' &&
    typeof value['leads'] === 'boolean' &&
    areTexts(value['clusterId'], value['askerIncarnation'], value['refusal']) &&
    configurationAtFrom(value['committed']) !== undefined &&
    (founding === undefined || isFounding(founding))
  );
}
