// Answers of nodes, and clusters in an object store, for the tests of founding. The nodes are n1, n2 and so on.
import type { RestorableSpan } from '../../../src/base/backup-state.ts';
import type { ClusterRecord, StoredCluster } from '../../../src/base/cluster-record.ts';
import type { ConfigurationAt, MemberAddress } from '../../../src/base/configuration.ts';
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import type { BackupPoint, EmptyAnswer, Founding, MemberAnswer, NodeAddress } from '../../../src/base/inquiry.ts';
import type { RecoveryOrder } from '../../../src/base/recovery-order.ts';
import { initialConfiguration } from '../../../src/log/raft/membership.ts';

export const LABEL = { name: 'shop', shard: '' };
export const NAMES = ['n1', 'n2', 'n3'];
export const STORE = 'the store';
export const SILENT = 'timed out';
const COPIED_MS = 1_000_000;

export const node = (name: string): NodeAddress => ({ name, host: name, peerPort: 1, clientPort: 2 });

export const membersOf = (names: readonly string[]): MemberAddress[] =>
  names.map((name, i) => ({ ...node(name), id: i + 1 }));

/**
 * Returns an incarnation for each character. While they are empty, n1, n2 and n3 have those of "123". A letter stands
 * for an earlier or later directory, and "w" for a witness.
 */
export const incarnations = (characters: string): string[] => [...characters].map(incarnation);

export const incarnation = (character: string): string => incarnationFrom(character.repeat(32), character !== 'w');

export const emptyAnswer = (name: string, more: Partial<EmptyAnswer> = {}): EmptyAnswer => ({
  kind: 'empty',
  name,
  label: LABEL,
  incarnation: incarnation(name.slice(-1)),
  founders: NAMES,
  store: STORE,
  mayRestore: false,
  restoredAs: '',
  objection: '',
  obstacle: '',
  ...more,
});

export const committed = (index: number, names: readonly string[], size?: number): ConfigurationAt => ({
  index,
  configuration: { ...initialConfiguration(membersOf(names)), ...(size === undefined ? {} : { size }) },
});

export const follower = (name: string, clusterId: string, more: Partial<MemberAnswer> = {}): MemberAnswer => ({
  kind: 'member',
  name,
  label: LABEL,
  clusterId,
  leads: false,
  committed: committed(0, NAMES),
  askerIncarnation: '',
  refusal: '',
  ...more,
});

export const leader = (name: string, clusterId: string, more: Partial<MemberAnswer> = {}): MemberAnswer =>
  follower(name, clusterId, { leads: true, ...more });

/** Returns a founding by n1, n2 and n3, with the `incarnations` of these characters. */
export const foundingOf = (clusterId: string, characters: string, more: Partial<Founding> = {}): Founding => ({
  clusterId,
  founders: membersOf(NAMES).map((member, i) => ({ ...member, incarnation: incarnation(characters[i]!) })),
  ...more,
});

export const backupOf = (clusterId: string): BackupPoint => ({ clusterId, index: 9, term: 2, timeMs: 5, digest: 'd' });

export const MOMENT = { kind: 'index', index: 7 } as const;

export const orderFor = (clusterId: string, more: Partial<RecoveryOrder> = {}): RecoveryOrder => ({
  clusterId,
  survivor: undefined,
  moment: MOMENT,
  ignoresCheckpoints: false,
  text: `the order for ${clusterId}`,
  ...more,
});

type RecordFields = Partial<Pick<ClusterRecord, 'shard' | 'predecessor' | 'copyOf' | 'isOrdered'>> & {
  readonly founders?: string;
};

/** Returns a cluster that has only its record in the store. `founders`: the characters of their `incarnations`. */
export const recorded = (id: string, recordedMs: number, { founders, ...rest }: RecordFields = {}): StoredCluster => ({
  id,
  record: { ...LABEL, clusterId: id, founders: founders === undefined ? undefined : incarnations(founders), ...rest },
  recordedMs,
  hasData: false,
  isRestorable: false,
  lastIndex: 0,
  modifiedMs: 0,
});

/** Returns a cluster with a backup, whose archive last grew at `modifiedMs`. */
export const archived = (id: string, recordedMs: number, modifiedMs: number, fields?: RecordFields): StoredCluster => ({
  ...recorded(id, recordedMs, fields),
  hasData: true,
  isRestorable: true,
  lastIndex: modifiedMs,
  modifiedMs,
});

/** Returns the cluster with only some segments of its log, from which nothing can be restored. */
export const withoutBackup = (cluster: StoredCluster): StoredCluster => ({ ...cluster, isRestorable: false });

/**
 * Returns the clusters as a copy of the store shows them. Their records have the fields that this release would have
 * written at those times, and the modification times are new and in the opposite order.
 */
export function copied(stored: readonly StoredCluster[]): StoredCluster[] {
  return stored.map(({ record, recordedMs, modifiedMs, ...rest }) => {
    const indexes = stored.map(
      ({ id, lastIndex, modifiedMs: ms }) => [id, lastIndex - Number(ms > recordedMs)] as const,
    );
    return {
      ...rest,
      record: record && { ...record, serial: recordedMs, predecessorIndexes: Object.fromEntries(indexes) },
      recordedMs: record === undefined ? 0 : COPIED_MS - recordedMs,
      modifiedMs: rest.hasData ? COPIED_MS - modifiedMs : 0,
    };
  });
}

/** Returns the times between a cluster's record and the last growth of its archive, up to the entry `lastIndex`. */
export function spanIn(stored: readonly StoredCluster[], id: string, lastIndex = Infinity): RestorableSpan | undefined {
  const cluster = stored.find((one) => one.id === id && one.isRestorable);
  return cluster && { fromMs: cluster.recordedMs, toMs: Math.min(cluster.lastIndex, lastIndex) };
}
