// Shows the tier in INFO and metrics.
import type { ServerHost } from '../../../server/host.ts';
import type { MetricsText } from '../../../server/info/metrics-text.ts';
import type { InfoField } from '../../../server/service.ts';
import type { Tier } from '../../../store/tier/tier.ts';

/** Name in INFO, to which a metric adds `holdfast_`, and a counter `_total`. */
type Figure = readonly [name: string, type: 'gauge' | 'counter', help: string, value: number];

export function figuresOf({ ceiling, engine: { machine } }: ServerHost, tier: Tier): Figure[] {
  const { counts, memoryBytes } = tier;
  const keyspace = machine.bootstrapped ? machine.keyspace : undefined;
  const cold = keyspace?.cold;
  const capacityBytes = tier.capacityBytes(cold?.extents.fileBytes ?? 0);
  const isAtCeiling = machine.bootstrapped && ceiling.own.limit === 'tier-disk' && ceiling.isFullAt(ceiling.own.bytes);
  const isFull = isAtCeiling || cold?.extents.takesNothing === true;
  return [
    ['tier_memory_bytes', 'gauge', 'Memory above which values go cold', memoryBytes],
    ['tier_resident_bytes', 'gauge', 'Memory of all keys and the hot values', keyspace?.residentBytes ?? 0],
    ['tier_cold_values', 'gauge', 'Values and blocks of streams on the tier', cold?.count ?? 0],
    ['tier_cold_bytes', 'gauge', 'Part of the used memory that is on the tier', cold?.hotBytes ?? 0],
    ['tier_live_bytes', 'gauge', 'Disk space that the cold values take', cold?.extents.liveBytes ?? 0],
    ['tier_file_bytes', 'gauge', "Length of the tier's file", cold?.extents.fileBytes ?? 0],
    ['tier_capacity_bytes', 'gauge', 'Length that this file can reach', capacityBytes],
    ['tier_full', 'gauge', '1 while the disk of the tier is at its ceiling or takes no more values', Number(isFull)],
    ['tier_cooled_values', 'counter', 'Values that went cold', counts.cooled],
    ['tier_fetched_reads', 'counter', 'Cold values that were read while the node served others', counts.fetched],
    ['tier_blocking_reads', 'counter', 'Cold values for which the node had to stop', counts.readAtOnce],
    ['tier_read_bytes', 'counter', 'Bytes read from the tier', counts.readBytes],
    ['tier_written_bytes', 'counter', 'Bytes written to the tier', counts.writtenBytes],
    ['tier_compacted_bytes', 'counter', 'Part of the written bytes that compaction has moved', counts.movedBytes],
  ];
}

export const infoOf = (figures: readonly Figure[]): InfoField[] => figures.map(([name, , , value]) => [name, value]);

export function writeMetrics(text: MetricsText, figures: readonly Figure[]): void {
  for (const [name, type, help, value] of figures)
    text.one(`holdfast_${name}${type === 'counter' ? '_total' : ''}`, type, help, value);
}
