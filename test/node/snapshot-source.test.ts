import { expect, test } from 'vitest';
import { GiB, MiB } from '../../src/base/limits.ts';
import { neededBytes } from '../../src/base/memory-needs.ts';
import { DataPeak, type SourceInUse, type SourceFacts, sourceFor } from '../../src/node/snapshotter/source.ts';

const SINGLE: SourceFacts = {
  isSingle: true,
  dataBytes: MiB,
  peakBytes: MiB,
  memoryBytes: 4 * GiB,
  spareBytes: () => Infinity,
};

test('a node writes the snapshots if it has a follower, is loading, or others have taken the memory', () => {
  const cases = [{}, { isSingle: false }, { dataBytes: undefined }, { spareBytes: () => 100 * MiB }];
  for (const present of [undefined, 'node', 'replay'] as const)
    expect(cases.map((facts) => sourceFor({ ...SINGLE, ...facts }, present))).toEqual([
      'replay',
      'node',
      'node',
      'node',
    ]);
});

test('a single node gives up the second copy while both still fit, and does not switch back and forth', () => {
  const switches: number[] = [];
  let source: SourceInUse | undefined;
  const growing = Array.from({ length: 300 }, (_, i) => 10 * i * MiB);
  for (const dataBytes of [...growing, ...growing.toReversed()]) {
    const next = sourceFor({ ...SINGLE, dataBytes, peakBytes: dataBytes }, source);
    if (source !== undefined && next !== source) switches.push(dataBytes);
    source = next;
  }
  const [left = NaN, back = NaN] = switches;
  expect(switches).toHaveLength(2);
  expect(neededBytes(1.2 * left, 'replay')).toBeLessThan(SINGLE.memoryBytes);
  expect(back).toBeLessThan(0.7 * left);
});

test('data that were deleted count until a snapshot is without them, also at a start', () => {
  const peak = new DataPeak();
  peak.sample(3 * GiB, 100);
  for (const index of [120, 130, 140]) peak.sample(MiB, index);
  const sourcesAfter = (snapshotIndex: number): SourceInUse[] =>
    ([undefined, 'node'] as const).map((present) =>
      sourceFor({ ...SINGLE, peakBytes: peak.since(snapshotIndex) }, present),
    );
  expect([100, 110, 130].map(sourcesAfter)).toEqual([
    ['node', 'node'],
    ['node', 'node'],
    ['replay', 'replay'],
  ]);
});
