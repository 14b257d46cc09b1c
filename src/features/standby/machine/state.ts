// Role of this cluster towards others, as machine state. docs/protocols.md has the protocol and its crash points.
//
// What must hold:
// - Only a primary takes writes. The data of any other cluster change by steps alone.
// - A standby without a position has no state that the primary ever had, and serves no keys.
// - `steps` rises with each step and each change of role, so a step counts only in the state that it was made for.
import { isCount, isRecord } from '../../../base/checks.ts';
import type { LogPlace } from '../../../base/log-place.ts';
import { SlotSet } from '../../../base/slot-set.ts';
import { isHashKey } from '../../once/machine/ids.ts';
import type { Line } from '../../shards/machine/lines.ts';
import { areLines, SHARD_NAME } from '../../shards/machine/record.ts';

export const STANDBYS_MAX = 16;
export const ADDRESSES_MAX = 16;

export interface OtherCluster {
  readonly id: string;
  /** Client addresses, as host:port. */
  readonly addresses: readonly string[];
  readonly isTls: boolean;
  /** The addresses after the first are replaced by those that the cluster tells. */
  readonly learns: boolean;
  /** Machine version that a primary last reported to this cluster. */
  readonly machineVersion?: number | undefined;
  /** True for this shard's namesake in another set of shards. */
  readonly isShard?: boolean | undefined;
}

/** Place in the log of a cluster, up to which its changes are applied. */
export interface Position extends LogPlace {
  readonly cluster: string;
}

export interface KnownStandby extends OtherCluster {
  /** Log time of its last report. */
  readonly heardMs: number;
  /** False for a former primary that has not reported yet. */
  readonly hasReported: boolean;
}

/** End of this cluster's writes in a planned change. */
export interface Handover {
  readonly to: OtherCluster;
  readonly place: LogPlace;
  /** Log time of the successor when it asked. */
  readonly askedMs: number;
}

export interface Takeover {
  readonly kind: 'planned' | 'forced' | 'detached';
  /** Primary before. */
  readonly of: OtherCluster;
  /** Planned only: place in the former primary's log that has the same data as `place` in this one. */
  readonly from?: Position | undefined;
  readonly place: LogPlace;
  readonly atMs: number;
  /** Planned: time from which nobody may have taken writes. Otherwise as `Standby.asOfMs`. */
  readonly sinceMs: number;
}

export interface Primary {
  readonly kind: 'primary';
  readonly followers: readonly KnownStandby[];
  readonly takeover?: Takeover | undefined;
}

/** Last state that the primary had too, which a standby's backups can bring back. */
export interface LastWhole {
  /** Entry of the standby's own log, for `holdfast restore --at`. */
  readonly index: number;
  /** `Standby.asOfMs` of that state. */
  readonly asOfMs: number;
}

export interface Standby {
  readonly kind: 'follower';
  readonly primary: OtherCluster;
  readonly position?: Position | undefined;
  /** The data are part of a copy, or a step has failed half-way. */
  readonly isPartial: boolean;
  /** A new copy is being loaded beside the data, which stay those of `position`. */
  readonly isStaging?: boolean | undefined;
  /** A new copy is due although changes could go on: an operator has asked for it, or an older primary sent less. */
  readonly needsCopy?: boolean | undefined;
  /** Set while the data are partial, if they were whole before. */
  readonly lastWhole?: LastWhole | undefined;
  /** Primary's time before which all its writes are here; 0: none. */
  readonly asOfMs: number;
  /** Entries that the primary had beyond the position, at the last step. */
  readonly behindEntries: number;
  /** Kept pops of the primary for which a switchover waited, at the last step. */
  readonly awaitedPops?: number | undefined;
  /** Log time of the last step. */
  readonly heardMs: number;
  readonly copies: number;
  /** Log time until which the primary may be asked to yield. */
  readonly promoteUntilMs: number;
}

/** yielded: has stopped its writes for `primary`, which may not have taken over yet. fenced: was replaced by it. */
export interface Former {
  readonly kind: 'yielded' | 'fenced';
  readonly primary: OtherCluster;
}

export type Role = Primary | Standby | Former;

export interface StandbyState {
  readonly role: Role;
  /** Rises with each promotion. A standby has its primary's. */
  readonly epoch: number;
  readonly steps: number;
  /** Stays while this cluster is a standby of its successor, so that its other standbys find that one. */
  readonly handover?: Handover | undefined;
  /** Replaced primary that does not know yet, and the epoch that replaced it. */
  readonly fencing?: { readonly cluster: OtherCluster; readonly epoch: number } | undefined;
  /** Former primary of a shard that was detached. It moves no slots until it knows that. */
  readonly leaving?: OtherCluster | undefined;
  /** Reason why the link to the other cluster does not work. */
  readonly problem?: string | undefined;
  /** Set once the data have moved to another server, until an operator lets this cluster take writes again. */
  readonly cutOver?: CutOver | undefined;
}

export interface CutOver {
  readonly id: string;
  /** Name of the server that has the data, for people. */
  readonly target: string;
}

export const ALONE: StandbyState = { role: { kind: 'primary', followers: [] }, epoch: 0, steps: 0 };

export const isClusterId = (text: string): boolean => /^[\x21-\x7e]{1,128}$/.test(text);

export const isTargetName = (text: string): boolean => /^[\x20-\x7e]{1,512}$/.test(text);

export function isAddress(text: string): boolean {
  const colon = text.lastIndexOf(':');
  const port = text.slice(colon + 1);
  const hasPort = colon > 0 && /^[1-9]\d{0,4}$/.test(port) && Number(port) <= 65_535;
  return hasPort && /^[\w.:%[\]-]{1,255}$/.test(text.slice(0, colon));
}

/** Reads addresses with commas between them; undefined if they are malformed or too many. */
export function addressesFrom(text: string): string[] | undefined {
  const addresses = text === '' ? [] : text.split(',', ADDRESSES_MAX + 1);
  return addresses.length <= ADDRESSES_MAX && addresses.every(isAddress) ? addresses : undefined;
}

/** Returns the name of a cluster in messages. */
export const nameOf = ({ addresses, id }: OtherCluster): string => addresses[0] ?? `cluster ${id}`;

// --- Checks of what snapshots and other clusters say

type Check = (value: unknown) => boolean;

const shape =
  (fields: Readonly<Record<string, Check>>): Check =>
  (value) =>
    isRecord(value) && Object.entries(fields).every(([name, check]) => check(value[name]));
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);
const textThat =
  (holds: (text: string) => boolean): Check =>
  (value) =>
    typeof value === 'string' && holds(value);
const oneOf = (...keywords: readonly string[]): Check => textThat((text) => keywords.includes(text));
const isFlag: Check = (value) => typeof value === 'boolean';

const CLUSTER = { id: textThat(isClusterId), addresses: listOf(textThat(isAddress)), isTls: isFlag, learns: isFlag };
const PLACE = { index: isCount, record: isCount };
const isCluster = shape({ ...CLUSTER, machineVersion: optional(isCount), isShard: optional(isFlag) });
const isPosition = shape({ ...PLACE, cluster: CLUSTER.id });
const isHandover = shape({ to: isCluster, place: shape(PLACE), askedMs: isCount });
const ROLES: readonly Check[] = [
  shape({
    kind: oneOf('primary'),
    followers: listOf(shape({ ...CLUSTER, heardMs: isCount, hasReported: isFlag })),
    takeover: optional(
      shape({
        kind: oneOf('planned', 'forced', 'detached'),
        of: isCluster,
        from: optional(isPosition),
        place: shape(PLACE),
        atMs: isCount,
        sinceMs: isCount,
      }),
    ),
  }),
  shape({
    kind: oneOf('follower'),
    primary: isCluster,
    position: optional(isPosition),
    isPartial: isFlag,
    isStaging: optional(isFlag),
    needsCopy: optional(isFlag),
    lastWhole: optional(shape({ index: isCount, asOfMs: isCount })),
    asOfMs: isCount,
    behindEntries: isCount,
    awaitedPops: optional(isCount),
    heardMs: isCount,
    copies: isCount,
    promoteUntilMs: isCount,
  }),
  shape({ kind: oneOf('yielded', 'fenced'), primary: isCluster }),
];
const isState = shape({
  role: (value) => ROLES.some((check) => check(value)),
  epoch: isCount,
  steps: isCount,
  handover: optional(isHandover),
  fencing: optional(shape({ cluster: isCluster, epoch: isCount })),
  leaving: optional(isCluster),
  problem: optional(textThat(() => true)),
  cutOver: optional(shape({ id: CLUSTER.id, target: textThat(isTargetName) })),
});

export const isStandbyState = (value: unknown): value is StandbyState => isState(value);

/** A shard and its set, as it describes them to the other region and to operators. */
export interface ShardFacts {
  readonly name: string;
  /** Roster that the shard keeps. */
  readonly lines: readonly Line[];
  /** The other shards on that roster. The version is 0 if it is unknown. */
  readonly others: ReadonlyArray<{
    readonly name: string;
    readonly addresses: readonly string[];
    readonly machineVersion: number;
    /** True if the shard's leader answers. */
    readonly isLed: boolean;
  }>;
  readonly hasKeys: boolean;
  /** Some of its slots are closed until the other shards have answered. */
  readonly isClosed: boolean;
}

const isShardName = textThat((text) => SHARD_NAME.test(text));
const areShardFacts = shape({
  name: isShardName,
  lines: areLines,
  others: listOf(shape({ name: isShardName, addresses: CLUSTER.addresses, machineVersion: isCount, isLed: isFlag })),
  hasKeys: isFlag,
  isClosed: isFlag,
});

/** Reply of HOLDFAST FOLLOWING, in JSON. */
export interface StandbyReport {
  readonly cluster: string;
  /** Members, as the asking connection can reach them. */
  readonly addresses: readonly string[];
  readonly databases: number;
  readonly machineVersion: number;
  readonly isShard?: boolean | undefined;
  /** Set once the log has made the cluster a shard. */
  readonly shard?: ShardFacts | undefined;
  /** Log time of the reply. */
  readonly nowMs: number;
  readonly state: StandbyState;
}

const isReport = shape({
  cluster: CLUSTER.id,
  addresses: CLUSTER.addresses,
  databases: isCount,
  machineVersion: isCount,
  isShard: optional(isFlag),
  shard: optional(areShardFacts),
  nowMs: isCount,
  state: isState,
});

export const isStandbyReport = (value: unknown): value is StandbyReport => isReport(value);

/** State of a primary's ids of HOLDFAST ONCE. */
export interface IdsHead {
  /** Key of their hashes, in hex. */
  readonly hashKey: string;
  /** Time before which the primary refuses ids that it does not have. */
  readonly forgottenBeforeMs: number;
  /** Time above that of every id that it has. */
  readonly allBeforeMs: number;
}

/** Description of a page of HOLDFAST PULL, in JSON. */
export interface PageHead {
  /** Undefined while a copy is not whole. */
  readonly position?: Position | undefined;
  readonly epoch: number;
  readonly asOfMs: number;
  /** Latest TIME that a record of the primary has had, if any. It may be ahead of `asOfMs`. */
  readonly timeUs?: number | undefined;
  /** 0 exactly if no change is left. */
  readonly behindEntries: number;
  /** Set while a switchover waits for the primary's kept pops (`reliable-pops`): their number. */
  readonly awaitedPops?: number | undefined;
  /** Set on the first page of a copy: memory of all values. */
  readonly dataBytes?: number | undefined;
  /** Set on the first page of a shard's copy: its slots. */
  readonly slots?: string | undefined;
  /** Set on the last page of a cluster that has yielded. */
  readonly handover?: Handover | undefined;
  /** Set if the page has changes with their ids, and is no part of a copy. */
  readonly ids?: IdsHead | undefined;
}

const isHead = shape({
  position: optional(isPosition),
  epoch: isCount,
  asOfMs: isCount,
  timeUs: optional(isCount),
  behindEntries: isCount,
  awaitedPops: optional(isCount),
  dataBytes: optional(isCount),
  slots: optional(textThat((text) => SlotSet.parse(text) !== undefined)),
  handover: optional(isHandover),
  ids: optional(shape({ hashKey: textThat(isHashKey), forgottenBeforeMs: isCount, allBeforeMs: isCount })),
});

export const isPageHead = (value: unknown): value is PageHead => isHead(value);
