// Writes the text of /metrics on the HTTP port.
import { writeShardMetrics } from '../../features/shards/server/info.ts';
import { writeHoldfastMetrics } from './holdfast-metrics.ts';
import type { MetricsSource } from './metrics-source.ts';
import { MetricsText } from './metrics-text.ts';
import { writeRedisMetrics } from './redis-metrics.ts';

export function metricsText(source: MetricsSource): string {
  const { shards } = source.info;
  const text = new MetricsText(shards.own === undefined ? {} : { shard: shards.own.name });
  writeRedisMetrics(text, source);
  writeHoldfastMetrics(text, source);
  writeShardMetrics(text, shards);
  return text.toString();
}
