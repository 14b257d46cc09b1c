// Functions on batches of records as bytes. Pure.
import { ENTRY_HEADER_BYTES, EntryKind, entryKind, entryRecordCount, writeEntryHeader } from '../base/entry.ts';
import { BATCH_RECORDS_MAX, BATCH_TARGET_BYTES } from '../base/limits.ts';
import { RECORD_HEADER_BYTES } from '../base/record-envelope.ts';
import { readUint32 } from '../base/uint.ts';
import { type Origin, RecordBuilder, type RecordKind, RecordView } from './machine/record-codec.ts';
import type { KeptForward } from './outbound-forwards.ts';

/** Records that fit into one entry. */
export interface Chunk {
  readonly records: Uint8Array;
  readonly count: number;
}

const view = new RecordView();

/** Returns all records of the batch, cut where an entry would become too large or have too many. */
export function chunksOf(batch: RecordBuilder): Chunk[] {
  const all = batch.bytes.slice(ENTRY_HEADER_BYTES, batch.length);
  const chunks: Chunk[] = [];
  let start = 0;
  let from = 0;
  let at = 0;
  for (let number = 0; number < batch.count; number++) {
    view.read(all, at, all.length);
    if (number - from === BATCH_RECORDS_MAX || (number > from && view.end - start > BATCH_TARGET_BYTES)) {
      chunks.push({ records: all.slice(start, at), count: number - from });
      start = at;
      from = number;
    }
    at = view.end;
  }
  if (batch.count > from) chunks.push({ records: start === 0 ? all : all.slice(start), count: batch.count - from });
  return chunks;
}

/** Returns whether the bytes from `start` on are exactly `count` whole records. */
export function areWhole(bytes: Uint8Array, start: number, count: number): boolean {
  let at = start;
  for (let i = 0; i < count; i++) {
    if (at + RECORD_HEADER_BYTES > bytes.length) return false;
    const length = readUint32(bytes, at);
    if (length < RECORD_HEADER_BYTES) return false;
    at += length;
  }
  return at === bytes.length;
}

/** Returns (session, sequence) of the records of this process's own clients. Peers answer their own clients. */
export function waitersOf(records: Uint8Array, count: number, { node, boot }: Origin): Uint32Array {
  const waiters = new Uint32Array(count * 2);
  let own = 0;
  for (let at = 0, i = 0; i < count; i++) {
    view.read(records, at, records.length);
    if (view.node === node && view.boot === boot) {
      waiters[own++] = view.session;
      waiters[own++] = view.sequence;
    }
    at = view.end;
  }
  return waiters.subarray(0, own);
}

/** Returns the same for an entry; nothing for one without records, like a bootstrap entry. */
export function waitersOfEntry(entry: Uint8Array, origin: Origin): Uint32Array {
  const count = entryKind(entry) === EntryKind.commands ? entryRecordCount(entry) : 0;
  return waitersOf(entry.subarray(ENTRY_HEADER_BYTES), count, origin);
}

/** Returns the records after the first `count`. */
function behind(records: Uint8Array, count: number): Uint8Array {
  let at = 0;
  for (let i = 0; i < count; i++) {
    view.read(records, at, records.length);
    at = view.end;
  }
  return records.subarray(at);
}

/** Puts the unapplied records of forwarded batches before those that gathered since. */
export function putInFront(batch: RecordBuilder, forwards: readonly KeptForward[], capacityMax: number): void {
  // The cut pieces make the batch notice that it is too large for one entry.
  const newer = chunksOf(batch);
  batch.clear(capacityMax);
  for (const { records, waiters, applied } of forwards)
    batch.append(behind(records, applied), waiters.length / 2 - applied);
  for (const { records, count } of newer) batch.append(records, count);
}

/** Removes the records of other processes from the batch. */
export function keepOwn(batch: RecordBuilder, { node, boot }: Origin, capacityMax: number): void {
  const records = batch.bytes.slice(ENTRY_HEADER_BYTES, batch.length);
  const { count } = batch;
  batch.clear(capacityMax);
  for (let at = 0, i = 0; i < count; i++) {
    view.read(records, at, records.length);
    if (view.node === node && view.boot === boot) batch.append(records.subarray(at, view.end), 1);
    at = view.end;
  }
}

/**
 * Returns the boot of the process that sent a peer's records; undefined unless they are exactly `count` whole records
 * of node `from`.
 */
export function soundBoot(records: Uint8Array, count: number, from: number): number | undefined {
  if (count < 1 || count > BATCH_RECORDS_MAX) return undefined;
  try {
    let at = 0;
    for (let i = 0; i < count; i++) {
      view.read(records, at, records.length);
      if (view.node !== from) return undefined;
      at = view.end;
    }
    return at === records.length ? view.boot : undefined;
  } catch {
    // RecordView asserts on inconsistent lengths. From a peer they only mean a refusal.
    return undefined;
  }
}

/** Returns an entry with one record, for whose outcome no process waits. */
export function entryOfNobody(
  kind: RecordKind,
  fill: (builder: RecordBuilder) => void,
  machineVersion: number,
  timeMs: number,
): Uint8Array {
  const builder = new RecordBuilder(ENTRY_HEADER_BYTES, 0);
  builder.begin(kind, 2, 0, { node: 0, boot: 0 }, 0, 0);
  fill(builder);
  builder.end();
  const entry = builder.take();
  writeEntryHeader(entry, EntryKind.commands, machineVersion, 1, timeMs);
  return entry;
}
