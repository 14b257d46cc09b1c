// Gathers and writes what INFO and the metrics say about shards.
import { slotCount } from '../../../base/slot-ranges.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { MetricsText } from '../../../server/info/metrics-text.ts';
import { ownershipOf } from '../machine/part.ts';
import { ownSlots } from './own-report.ts';
import { loginGaps } from './report.ts';
import type { Shards } from './shards.ts';

export interface InfoShards {
  /** Undefined unless this cluster is a shard. */
  readonly own:
    | {
        readonly name: string;
        readonly slots: number;
        readonly closedSlots: number;
        readonly waitingReason: string;
        /** Other shards, and whether a leader of each answers. */
        readonly others: ReadonlyArray<readonly [name: string, isLed: boolean]>;
        /** Shards that need no login while others do. */
        readonly loginGaps: readonly string[];
        readonly publicationsLost: number;
      }
    | undefined;
  /** Commands with keys in several slots, the most frequent first. */
  readonly crossSlot: ReadonlyArray<readonly [name: string, calls: number]>;
}

export function shardsOf(server: ServerHost, { keeper, links }: Shards): InfoShards {
  const { open, owned } = ownershipOf(server.engine.machine);
  return {
    own: links && {
      name: links.others.name,
      slots: slotCount(ownSlots(server)),
      closedSlots: owned.without(open).size,
      waitingReason: keeper?.waitingReason ?? '',
      others: links.others.reports.map(({ name }) => [name, links.others.isLed(name)]),
      loginGaps: loginGaps([{ name: links.others.name, isOpen: server.accounts.isOpen }, ...links.others.reports]),
      publicationsLost: links.publications.lost,
    },
    crossSlot: [...server.stats.crossSlot.counts].sort((a, b) => b[1] - a[1]),
  };
}

export function shardsFields({ own, crossSlot }: InfoShards): (readonly [string, string | number])[] {
  const ofShard = own && {
    shard_name: own.name,
    shard_slots: own.slots,
    shard_closed_slots: own.closedSlots,
    shard_waiting_reason: own.waitingReason.replace(/[\x00-\x1f\x7f]+/g, ' '),
    shards_known: 1 + own.others.length,
    shards_silent: own.others.flatMap(([name, isLed]) => (isLed ? [] : [name])).join(','),
    shards_without_login: own.loginGaps.join(','),
    shard_publications_lost: own.publicationsLost,
  };
  return [
    ...Object.entries(ofShard ?? {}),
    ['cross_slot_commands', crossSlot.reduce((sum, [, calls]) => sum + calls, 0)],
    ...crossSlot.map(([name, calls]) => [`crossslot_${name}`, `calls=${calls}`] as const),
  ];
}

export function writeShardMetrics(text: MetricsText, { own, crossSlot }: InfoShards): void {
  text.family(
    'holdfast_cross_slot_commands_total',
    'counter',
    'Commands whose keys lie in several slots; shards refuse them',
    crossSlot.map(([cmd, value]) => ({ labels: { cmd }, value })),
  );
  if (own === undefined) return;
  text.one('holdfast_shard_slots', 'gauge', 'Slots of this shard', own.slots);
  text.one(
    'holdfast_shard_closed_slots',
    'gauge',
    'Slots of this shard that are closed until other shards answer',
    own.closedSlots,
  );
  text.family(
    'holdfast_shard_reachable',
    'gauge',
    "1 if this node reaches the other shard's leader",
    own.others.map(([other, isLed]) => ({ labels: { other }, value: Number(isLed) })),
  );
  text.one(
    'holdfast_shard_publications_lost_total',
    'counter',
    'Publications of this node that another shard may not have got, and of other shards that came too late for their order',
    own.publicationsLost,
  );
}
