// Memory that a member with data needs. `holdfast doctor` and the memory ceiling both use this formula.
//
// The figures for load are measured peaks (test/e2e/memory-ceiling.test.ts): V8 lets the buffers of passing entries
// pile up before it collects them.
import { GiB, KiB, MiB, WAITING_BYTES_MAX, WAITING_BYTES_MIN, WAITING_KEYS_MAX, WAITING_KEYS_MIN } from './limits.ts';

/** Snapshotter beside a node, by its `snapshot-source`. One that replays holds a second copy of the data. */
export type SnapshotterBeside = 'none' | 'node' | 'replay';

export const snapshotterBeside = (hasSnapshotter: boolean, source: string): SnapshotterBeside =>
  !hasSnapshotter ? 'none' : source === 'replay' ? 'replay' : 'node';

interface Needs {
  readonly nodeBytes: number;
  /** Leaves out the pages of Node.js, which the snapshotter shares with the node. */
  readonly snapshotterBytes: number;
  /** Resident memory for each byte of a copy of the data. */
  readonly factor: number;
}

export const AT_REST: Needs = { nodeBytes: 100 * MiB, snapshotterBytes: 65 * MiB, factor: 1 };
export const UNDER_LOAD: Needs = { nodeBytes: 240 * MiB, snapshotterBytes: 100 * MiB, factor: 1.1 };

/** Share of the memory that is set aside for the input and the unsent replies of all connections, and its bounds. */
const CONNECTIONS_SHARE = 1 / 32;
/** The fixed memory for load includes this much. */
const CONNECTIONS_BYTES_MIN = 16 * MiB;
const CONNECTIONS_BYTES_MAX = 1 * GiB;
/** Share of the memory left by the data that connections may borrow. A value is in its command and in the data. */
const BORROWED_SHARE = 3 / 4;

/** Bounds of a connection's allowance, which is also the most that one read takes from its socket. */
export const ALLOWANCE_BYTES_MIN = 512;
export const ALLOWANCE_BYTES_MAX = 64 * KiB;
/** Allowances that a connection takes when it is held back: a command that waits, and one read behind it. */
const ALLOWANCES_HELD = 3;
/** Share of the budget for one allowance of each connection. */
const ALLOWANCES_SHARE = 1 / 4 / ALLOWANCES_HELD;

/** Memory limit below which a node spends processor time to keep its heaps small. */
export const SMALL_LIMIT_BYTES = 2 * GiB;

/** Memory that the heaps may take in addition under a larger limit. It comes out of the margin for holes. */
const LARGER_HEAPS_BYTES = 64 * MiB;

/** Dead buffers that V8 lets gather in a thread. */
const GARBAGE_BYTES = 64 * MiB;

/** Free memory that passing copies of data leave to the rest of the machine. */
export const SPARE_BYTES_MIN = 128 * MiB;

/** Share of a memory limit that data may always take: a small database with few writes runs in little memory. */
const CEILING_SHARE_MIN = 1 / 16;

/** Share of a ceiling from which it counts as reached. Large writes are refused a little below it. */
export const CEILING_SHARE_FULL = 0.98;

/** Share of V8's heap that a script may fill: a table that grows is there twice for a moment. */
const SCRIPT_HEAP_SHARE = 1 / 2;
/** Unit, and least value, of the memory for a script. Each new value is sent to the other members, and logged. */
const SCRIPT_UNIT_BYTES = 16 * MiB;
/** Needs beside a long reply, whose buffers can use what malloc has kept of earlier load. */
const BESIDE_REPLY: Needs = { ...AT_REST, factor: UNDER_LOAD.factor };
/** Needs while a script runs. No socket is read then, but the rest of what load has taken stays until its end. */
const DURING_SCRIPT: Needs = { ...BESIDE_REPLY, nodeBytes: UNDER_LOAD.nodeBytes - CONNECTIONS_BYTES_MIN };

/** Least margin for holes: even a small keyspace has a page table, and a partly filled slab of each size. */
export const MARGIN_BYTES_MIN = 8 * MiB;

/** Returns a node's memory limit: `memory-limit`, or else the limit of its control group. 0 stands for none. */
export const memoryLimitOf = (values: { readonly 'memory-limit': number }, groupBytes: number): number =>
  values['memory-limit'] || groupBytes;

/** Returns the memory that the formula leaves for holes between the data, beyond this ceiling. */
export function marginBytesOf(ceilingBytes: number, limitBytes: number): number {
  const tenth = (UNDER_LOAD.factor - 1) * ceilingBytes;
  const heapBytes = limitBytes < SMALL_LIMIT_BYTES ? 0 : Math.min(LARGER_HEAPS_BYTES, tenth / 2);
  return Math.max(MARGIN_BYTES_MIN, Math.floor(tenth - heapBytes));
}

/** Resident sizes from which a process collects garbage early, and from which it spends more time on that. */
export interface Crowding {
  readonly crowdedBytes: number;
  readonly pressedBytes: number;
}

/**
 * Returns those sizes for a node; Infinity without a memory limit. Under a small limit it always collects early: malloc
 * keeps what dead buffers once took, and the data may need that memory later.
 */
export function crowdingOf(limitBytes: number): Crowding {
  const pressedBytes = limitBytes - UNDER_LOAD.snapshotterBytes - GARBAGE_BYTES;
  return { crowdedBytes: limitBytes < SMALL_LIMIT_BYTES ? 0 : pressedBytes, pressedBytes };
}

const wholeMiB = (bytes: number): number => Math.max(0, Math.floor(bytes / MiB)) * MiB;

const copiesWith = (snapshotter: SnapshotterBeside): number => (snapshotter === 'replay' ? 2 : 1);

/** Returns the memory that a node with so much sets aside for its connections. */
const connectionsBytesOf = (memoryBytes: number): number =>
  Math.min(CONNECTIONS_BYTES_MAX, Math.max(CONNECTIONS_BYTES_MIN, Math.floor(memoryBytes * CONNECTIONS_SHARE)));

/** Returns the memory beyond that which the least allowances of so many clients need. */
const manyClientsBytesOf = (memoryBytes: number, maxClients: number): number =>
  Math.max(0, maxClients * ALLOWANCES_HELD * ALLOWANCE_BYTES_MIN - connectionsBytesOf(memoryBytes));

/** Returns the memory for a node with these data and its snapshotter, but without its connections' share. */
function baseBytes(dataBytes: number, snapshotter: SnapshotterBeside, needs: Needs): number {
  const fixedBytes = needs.nodeBytes + (snapshotter === 'none' ? 0 : needs.snapshotterBytes);
  return fixedBytes + copiesWith(snapshotter) * Math.ceil(needs.factor * dataBytes);
}

/** Returns the memory for a node with these data, its connections and its snapshotter. */
export function neededBytes(dataBytes: number, snapshotter: SnapshotterBeside, needs = UNDER_LOAD): number {
  const bytes = baseBytes(dataBytes, snapshotter, needs);
  if (needs !== UNDER_LOAD) return bytes;
  const restBytes = bytes - CONNECTIONS_BYTES_MIN;
  return restBytes + connectionsBytesOf(restBytes / (1 - CONNECTIONS_SHARE));
}

/**
 * Returns the budget of all connections: the memory that is set aside for them, and most of what the data and
 * `otherBytes` leave free.
 */
export function budgetBytesOf(
  memoryBytes: number,
  dataBytes: number,
  otherBytes: number,
  snapshotter: SnapshotterBeside,
  maxClients: number,
): number {
  const ownBytes = connectionsBytesOf(memoryBytes) + manyClientsBytesOf(memoryBytes, maxClients);
  const takenBytes = baseBytes(dataBytes, snapshotter, UNDER_LOAD) - CONNECTIONS_BYTES_MIN + ownBytes + otherBytes;
  return ownBytes + wholeMiB(BORROWED_SHARE * (memoryBytes - takenBytes));
}

/** Returns the allowance of each of so many connections: a power of two. */
export function allowanceBytesOf(budgetBytes: number, connections: number): number {
  const bytes = (ALLOWANCES_SHARE * budgetBytes) / Math.max(1, connections);
  return bytes >= ALLOWANCE_BYTES_MAX
    ? ALLOWANCE_BYTES_MAX
    : Math.max(ALLOWANCE_BYTES_MIN, 2 ** (31 - Math.clz32(bytes)));
}

/** Returns the most data that fit into this memory under load, in whole MiB; 0 if none do. */
export function fittingBytes(memoryBytes: number, snapshotter: SnapshotterBeside, otherBytes = 0): number {
  const fixedBytes = baseBytes(0, snapshotter, UNDER_LOAD) - CONNECTIONS_BYTES_MIN + connectionsBytesOf(memoryBytes);
  return wholeMiB((memoryBytes - fixedBytes - otherBytes) / copiesWith(snapshotter) / UNDER_LOAD.factor);
}

/**
 * Returns the memory ceiling under this limit; 0 stands for none in both. `checkBytes`: memory that a snapshotter
 * without a copy of the data needs to check a snapshot, beyond its usual.
 */
export function ceilingBytesOf(
  limitBytes: number,
  snapshotter: SnapshotterBeside,
  checkBytes = 0,
  maxClients = 0,
): number {
  if (limitBytes === 0) return 0;
  const otherBytes = (snapshotter === 'node' ? checkBytes : 0) + manyClientsBytesOf(limitBytes, maxClients);
  const fitting = fittingBytes(limitBytes, snapshotter, otherBytes);
  return Math.max(MiB, wholeMiB(limitBytes * CEILING_SHARE_MIN), fitting);
}

/**
 * Returns the memory that a script may allocate on a node with this heap, memory limit (0: none) and data. Scripts get
 * what the data leave, so the memory ceiling reserves nothing for them.
 */
export function scriptBytesOf(
  heapBytes: number,
  limitBytes: number,
  dataBytes: number,
  snapshotter: SnapshotterBeside,
): number {
  const freeBytes = limitBytes === 0 ? Infinity : limitBytes - neededBytes(dataBytes, snapshotter, DURING_SCRIPT);
  const units = Math.floor(Math.min(heapBytes * SCRIPT_HEAP_SHARE, freeBytes) / SCRIPT_UNIT_BYTES);
  return Math.max(1, units) * SCRIPT_UNIT_BYTES;
}

/** Length of a reply that no memory limit refuses. */
const REPLY_BYTES_ALWAYS = 32 * MiB;

/**
 * Returns the longest reply of a node with this memory limit (0: none) and data: half of what the data leave, since a
 * reply stays while load goes on. The largest value, which takes `largestLoadBytes` to load, can always be read.
 */
export function replyBytesOf(
  limitBytes: number,
  dataBytes: number,
  snapshotter: SnapshotterBeside,
  largestLoadBytes: number,
): number {
  if (limitBytes === 0) return Infinity;
  const freeBytes = limitBytes - neededBytes(dataBytes, snapshotter, BESIDE_REPLY);
  return Math.max(REPLY_BYTES_ALWAYS, wholeMiB(freeBytes / 2), largestLoadBytes / 2);
}

/** Most keys, and most bytes of commands, that all blocked clients may hold together. */
export interface WaitingLimits {
  readonly keys: number;
  readonly bytes: number;
}

export const WAITING_LIMITS_MAX: WaitingLimits = { keys: WAITING_KEYS_MAX, bytes: WAITING_BYTES_MAX };

/**
 * Returns the limits for blocked clients in a cluster whose members can all spare this much of their heaps. A key takes
 * up to 896 bytes with its garbage. Apply uses the result, so a change needs a machine version.
 */
export function waitingLimitsOf(spareBytes: number): WaitingLimits {
  return {
    keys: Math.min(WAITING_KEYS_MAX, Math.max(WAITING_KEYS_MIN, Math.floor(spareBytes / 896))),
    bytes: Math.min(WAITING_BYTES_MAX, Math.max(WAITING_BYTES_MIN, wholeMiB(spareBytes / 16))),
  };
}

/** Share of a tier's disk that live values may take. Compaction moves four bytes for each one that it then frees. */
export const TIER_DISK_SHARE = 0.8;
