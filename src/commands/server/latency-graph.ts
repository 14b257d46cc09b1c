// LATENCY GRAPH: draws samples as columns, with their ages below, as Redis does.
import { greatest, least } from '../../base/extremes.ts';
import type { LatencyEvent, LatencySample } from './watching.ts';

const COLUMNS = 80;
const ROWS = 4;
/** Tops of columns, lowest first. */
const TOPS = '_o#';
const LEVELS = ROWS * TOPS.length;

const AGES = [
  [60, 1, 's'],
  [3600, 60, 'm'],
  [86_400, 3600, 'h'],
  [Infinity, 86_400, 'd'],
] as const;

function ageOf(seconds: number): string {
  const [, unit, letter] = AGES.find(([below]) => seconds < below)!;
  return `${Math.floor(seconds / unit)}${letter}`;
}

export function latencyGraph({ name, samples, highestMs }: LatencyEvent, nowSeconds: number): string {
  const all = samples.map(({ ms }) => ms);
  const [low, high] = [least(all), greatest(all)];
  let graph = `${name} - high ${high} ms, low ${low} ms (all time high ${highestMs} ms)\n${'-'.repeat(COLUMNS)}\n`;
  for (let from = 0; from < samples.length; from += COLUMNS) {
    if (from > 0) graph += '\n';
    graph += rowsOf(samples.slice(from, from + COLUMNS), low, high, nowSeconds);
  }
  return graph;
}

function rowsOf(samples: readonly LatencySample[], low: number, high: number, nowSeconds: number): string {
  const levels = samples.map(({ ms }) => Math.min(LEVELS - 1, Math.floor(((ms - low) * LEVELS) / (high - low || 1))));
  const ages = samples.map(({ atSeconds }) => ageOf(nowSeconds - atSeconds));
  const rows: string[] = [];
  for (let row = ROWS - 1; row >= 0; row--) {
    rows.push(
      levels
        .map((level) => (level >= (row + 1) * TOPS.length ? '|' : (TOPS[level - row * TOPS.length] ?? ' ')))
        .join(''),
    );
  }
  rows.push(' '.repeat(samples.length));
  const ageRows = greatest(ages.map((age) => age.length));
  for (let i = 0; i < ageRows; i++) rows.push(ages.map((age) => age[i] ?? ' ').join(''));
  return `${rows.join('\n')}\n`;
}
