// Memory that a member with data needs. `holdfast doctor` and the memory ceiling both use this formula.
//
// The figures for load are measured peaks (test/e2e/memory-ceiling.test.ts): V8 lets the buffers of passing entries
// pile up before it collects them.
import { MiB } from './limits.ts';

interface Needs {
  readonly nodeBytes: number;
  /** Leaves out the pages of Node.js, which the snapshotter shares with the node. */
  readonly snapshotterBytes: number;
  /** Resident memory for each byte of a copy of the data. */
  readonly factor: number;
}

export const AT_REST: Needs = { nodeBytes: 100 * MiB, snapshotterBytes: 65 * MiB, factor: 1 };
const UNDER_LOAD: Needs = { nodeBytes: 240 * MiB, snapshotterBytes: 100 * MiB, factor: 1.1 };

/** Share of a memory limit that data may always take: a small database with few writes runs in little memory. */
const CEILING_SHARE_MIN = 1 / 16;

const wholeMiB = (bytes: number): number => Math.max(0, Math.floor(bytes / MiB)) * MiB;

/** Returns the memory for a node with these data. A snapshotter beside it holds a second copy. */
export function neededBytes(dataBytes: number, hasSnapshotter: boolean, needs = UNDER_LOAD): number {
  const copyBytes = Math.ceil(needs.factor * dataBytes);
  return needs.nodeBytes + copyBytes + (hasSnapshotter ? needs.snapshotterBytes + copyBytes : 0);
}

/** Returns the most data that fit into this memory under load, in whole MiB; 0 if none do. */
export function fittingBytes(memoryBytes: number, hasSnapshotter: boolean): number {
  const copies = hasSnapshotter ? 2 : 1;
  return wholeMiB((memoryBytes - neededBytes(0, hasSnapshotter)) / copies / UNDER_LOAD.factor);
}

/** Returns the memory ceiling under this limit; 0 stands for none in both. */
export function ceilingBytesOf(limitBytes: number, hasSnapshotter: boolean): number {
  if (limitBytes === 0) return 0;
  return Math.max(MiB, wholeMiB(limitBytes * CEILING_SHARE_MIN), fittingBytes(limitBytes, hasSnapshotter));
}
