// The verdict of `holdfast chaos` on an overload.
import { expect, test } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { judgeOverload, type OverloadTrial } from '../../../src/cli/chaos/overload.ts';

const NODE = { name: 'n1', gapMs: 900, residentBytes: 300 * MiB, limitBytes: 512 * MiB };
const judge = (changes: Partial<OverloadTrial>): string[] =>
  judgeOverload({ nodes: [NODE], elections: 0, complaints: [], stalledMs: 0, ...changes });

test('a cluster that is only slow keeps the rule', () => {
  expect(judge({})).toEqual([]);
  expect(judge({ nodes: [{ ...NODE, residentBytes: 900 * MiB, limitBytes: 0 }] })).toEqual([]);
});

test('an election, a failed client, a starved client and too much memory each breach it', () => {
  const nodes = [{ ...NODE, gapMs: 6000, residentBytes: 600 * MiB }];
  expect(judge({ nodes, elections: 1, complaints: ['a client was disconnected'] })).toEqual([
    'the cluster elected a leader',
    'a client was disconnected',
    'a modest client of n1 completed no write for 6.0 s',
    'n1 took 600 MiB, more than its memory-limit',
  ]);
});

test('a stall of the machine excuses an election and a wait, and nothing else', () => {
  const stalledMs = 2000;
  const complaints = ['a client got -UNCERTAIN'];
  expect(judge({ stalledMs, elections: 1, complaints, nodes: [{ ...NODE, gapMs: 6000 }] })).toEqual([]);
  expect(judge({ stalledMs, complaints })).toEqual(complaints);
  expect(judge({ stalledMs, elections: 1, nodes: [{ ...NODE, residentBytes: 600 * MiB }] })).toHaveLength(1);
});
