// Reads the log without a machine: its members, whether anything was written, and the digests of its checkpoints.
import { type ConfigurationAt, decodeConfiguration } from '../../base/configuration.ts';
import { ENTRY_HEADER_BYTES, entryIndex, EntryKind, entryKind, entryTerm, entryTimeMs } from '../../base/entry.ts';
import { bootstrapFrom } from '../../engine/machine/bootstrap.ts';
import { confirms, verdictOf } from '../../engine/machine/checkpoints.ts';
import { digestText } from '../../engine/machine/machine.ts';
import { RecordKind, RecordView } from '../../engine/machine/record-codec.ts';
import type { KeyspaceShape } from '../format/stream-check.ts';
import { assertFollows, type LogPlace } from '../restore/replay.ts';

/** Beginning of the record that publishes a snapshot, which changes no data. */
const PUBLISH = Buffer.from('*7\r\n$8\r\nHOLDFAST\r\n$7\r\nPUBLISH\r\n', 'latin1');

export interface Checkpoint {
  readonly index: number;
  /** Earlier checkpoint whose digest it confirms, or 0, and that digest. */
  readonly previous: number;
  readonly digest: string;
}

export class LogTracker {
  place: LogPlace = { index: 0, term: 0, timeMs: 0 };
  configuration: ConfigurationAt | undefined;
  /** Undefined before the bootstrap entry. */
  shape: KeyspaceShape | undefined;
  /** Last entry that may have changed data or settings; 0: none since the start. */
  changedIndex = 0;
  checkpoint: Checkpoint | undefined;
  readonly #record = new RecordView();

  /** `where` begins the text of an error. */
  take(entry: Uint8Array, where: string): void {
    assertFollows(this.place, entry, where);
    const index = entryIndex(entry);
    this.place = { index, term: entryTerm(entry), timeMs: entryTimeMs(entry) };
    const kind = entryKind(entry);
    if (kind === EntryKind.commands) this.#takeRecords(entry, index);
    else if (kind === EntryKind.membership) {
      const configuration = decodeConfiguration(kind, entry);
      if (configuration !== undefined) this.configuration = { index, configuration };
    } else if (kind === EntryKind.bootstrap && this.shape === undefined) {
      this.shape = bootstrapFrom(entry);
      this.changedIndex = index;
    }
  }

  #takeRecords(entry: Uint8Array, index: number): void {
    const record = this.#record;
    for (let at = ENTRY_HEADER_BYTES; at < entry.length; at = record.end) {
      record.read(entry, at, entry.length);
      if (record.kind === RecordKind.checkpoint) {
        const verdict = verdictOf(record);
        this.checkpoint = {
          index,
          previous: confirms(verdict) ? verdict.index : 0,
          digest: digestText(verdict.digest),
        };
      } else if (this.changedIndex !== index && !isPublication(record)) this.changedIndex = index;
    }
  }
}

function isPublication({ kind, bytes, payload }: RecordView): boolean {
  return kind === RecordKind.command && PUBLISH.equals(bytes.subarray(payload, payload + PUBLISH.length));
}
