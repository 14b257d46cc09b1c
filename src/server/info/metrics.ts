// Writes the text of /metrics on the HTTP port.
import { writeHoldfastMetrics } from './holdfast-metrics.ts';
import type { MetricsSource } from './metrics-source.ts';
import { MetricsText } from './metrics-text.ts';
import { writeRedisMetrics } from './redis-metrics.ts';

export function metricsText(source: MetricsSource): string {
  const { features } = source;
  const text = new MetricsText(Object.fromEntries(features.flatMap(({ labels = {} }) => Object.entries(labels))));
  writeRedisMetrics(text, source);
  writeHoldfastMetrics(text, source);
  for (const feature of features) feature.writeMetrics?.(text);
  return text.toString();
}
