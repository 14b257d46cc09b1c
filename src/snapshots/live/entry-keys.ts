// Finds the keys that a log entry names for its writes, before it is applied.
import { ENTRY_HEADER_BYTES, EntryKind, entryKind } from '../../base/entry.ts';
import { RECORD_BYTES_MAX } from '../../base/limits.ts';
import { pushKeyPositions } from '../../commands/key-positions.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import { commandsAt, PayloadReader, RecordKind, RecordView } from '../../engine/machine/record-codec.ts';
import { Args } from '../../resp/args.ts';
import { parseMultibulk } from '../../resp/multibulk.ts';
import type { Database, Handle } from '../../store/keyspace/database.ts';

/**
 * Yields, for each record, those of its keys that exist now and take more than `bytesMin`. It is a guess: scripts may
 * name other keys, and earlier commands may select or swap databases.
 */
export function* largeKeysOf(
  { keyspace, table }: Machine,
  entry: Uint8Array,
  bytesMin: number,
): Generator<ReadonlyArray<readonly [Database, Handle]>, void, void> {
  if (entryKind(entry) !== EntryKind.commands) return;
  const record = new RecordView();
  const args = new Args();
  let found: Array<readonly [Database, Handle]> = [];
  const lookUp = (start: number, end: number): void => {
    const db = keyspace.database(record.db);
    const h = db.find(entry, start, end);
    if (h !== 0 && keyspace.memoryUsage(h) > bytesMin) found.push([db, h]);
  };
  const lookUpArgument = (position: number): void => {
    if (position < args.count) lookUp(args.start(position), args.end(position));
  };
  for (let at = ENTRY_HEADER_BYTES; at < entry.length; at = record.end) {
    record.read(entry, at, entry.length);
    const { kind, payload, end } = record;
    if (kind === RecordKind.expire || kind === RecordKind.evict) eachRemovedKey(record, lookUp);
    else if (kind === RecordKind.command || kind === RecordKind.exec) {
      for (let next = commandsAt(kind, entry, payload, end); next >= 0 && next < end;) {
        next = parseMultibulk(args, entry, next, end, 0x7fff_ffff, RECORD_BYTES_MAX);
        const spec = next < 0 ? undefined : table.lookup(args);
        if (spec?.class === 'write') pushKeyPositions(spec, args, lookUpArgument);
      }
    }
    yield found;
    if (found.length > 0) found = [];
  }
}

function eachRemovedKey({ bytes, kind, payload, end }: RecordView, take: (start: number, end: number) => void): void {
  const reader = new PayloadReader(bytes, payload, end);
  const hasTimes = kind === RecordKind.expire;
  if (hasTimes) reader.uint53();
  for (let left = reader.uint32(); left > 0; left--) {
    if (hasTimes) reader.uint53();
    const length = reader.uint32();
    const start = reader.skip(length);
    take(start, start + length);
  }
}
