// Filter for forwarded records on a leader without memory. A record that may need more memory is replaced by a refusal,
// whose apply tells the client; so replies keep their order. All others are taken, marked as short of memory for the
// scripts in them.
import { RECORD_BYTES_MAX } from '../base/limits.ts';
import { isRefusedForMemory } from '../commands/memory-shortage.ts';
import { Args } from '../resp/args.ts';
import { parseMultibulk, parseRequestInto } from '../resp/multibulk.ts';
import type { Machine } from './machine/machine.ts';
import { wholeError } from './machine/read-only.ts';
import { PayloadReader, RecordBuilder, RecordKind, RecordView } from './machine/record-codec.ts';

const view = new RecordView();
const args = new Args();
const encoder = new TextEncoder();

/** `mayGrow` judges the command in `args`. */
function execMayGrow({ bytes, payload, end }: RecordView, mayGrow: () => boolean): boolean {
  const reader = new PayloadReader(bytes, payload, end);
  reader.uint53();
  const watched = reader.uint32();
  const commands = reader.uint32();
  for (let i = 0; i < watched; i++) {
    reader.uint16();
    reader.uint53();
    reader.skip(reader.uint32());
  }
  for (let at = reader.position, i = 0; i < commands; i++) {
    at = parseMultibulk(args, bytes, at, end, 0x7fff_ffff, RECORD_BYTES_MAX);
    if (at === -1) return false;
    if (mayGrow()) return true;
  }
  return false;
}

/** Returns as many records as it is given. */
export function withoutGrowth(
  records: Uint8Array,
  count: number,
  machine: Machine,
  error: string,
  areSegmentsFull: boolean,
): Uint8Array {
  const { table } = machine;
  const mayGrow = (): boolean => {
    const spec = table.lookup(args);
    return spec !== undefined && isRefusedForMemory(spec, areSegmentsFull);
  };
  const kept = new RecordBuilder(0, records.length);
  for (let at = 0, i = 0; i < count; i++) {
    view.read(records, at, records.length);
    at = view.end;
    const isExec = view.kind === RecordKind.exec;
    const isCommand = view.kind === RecordKind.command && parseRequestInto(args, records, view.payload, view.end);
    const isRepeated = view.hasId && machine.ids.has(view.user, records, view.idStart, view.payload);
    if (!isRepeated && (isExec ? execMayGrow(view, mayGrow) : isCommand && mayGrow())) {
      const text = encoder.encode(wholeError(view, error));
      kept.begin(RecordKind.refused, view.protocol, view.db, view, view.session, view.sequence);
      kept.put(text, 0, text.length);
      kept.end();
    } else {
      kept.append(records.subarray(view.start, view.end), 1);
      kept.markShortOfMemory(areSegmentsFull);
    }
  }
  return kept.bytes.subarray(0, kept.length);
}
