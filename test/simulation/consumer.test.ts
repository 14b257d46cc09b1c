import { expect, test } from 'vitest';
import { Simulator } from './simulator.ts';

test('a consumer of changes that moves between crashing nodes sees each change once, in order', () => {
  const seeds = Number(process.env['CONSUMER_SEEDS'] ?? 1);
  for (let seed = 1; seed <= seeds; seed++) {
    const { failure, counts } = new Simulator({ seed, nodes: 3, chaosMs: 3000, consumer: true, snapshots: true }).run();
    expect(failure, `seed ${seed}`).toBeUndefined();
    expect(counts['changes seen'], `seed ${seed}`).toBeGreaterThan(0);
  }
});
