// Whether a node's data must go before it loads a snapshot.
import { expect, test, vi } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { neededBytes } from '../../src/base/memory-needs.ts';
import type { Machine } from '../../src/engine/machine/machine.ts';
import { NodeMemory } from '../../src/node/node-memory.ts';
import { defaultValues } from '../../src/server/config/directives.ts';

// The memory of the machine that runs the test must not decide.
vi.mock('../../src/platform/machine-bytes.ts', () => ({ machineBytes: () => Infinity }));
vi.mock('../../src/platform/spare-memory.ts', () => ({ spareBytes: () => Infinity }));

test.each([
  [0, 0, false],
  [6, 0, false],
  [11, 0, true],
  [0, 11, true],
  [6, 6, true],
])('with 10 MiB to spare, holes of %i MiB and indexes of %i MiB make the data go: %s', (holes, indexes, mustDrop) => {
  const keyspace = { residentBytes: 100 * MiB, holeBytes: holes * MiB };
  const machine = { bootstrapped: true, definition: {}, keyspace } as unknown as Machine;
  const values = { ...defaultValues(), 'memory-limit': neededBytes(200 * MiB, 'none') + 10 * MiB };
  expect(new NodeMemory(machine, values, 'none', () => indexes * MiB).mustDrop(MiB)).toBe(mustDrop);
});
