// Fetches the cold values that an entry's commands will read, before its first record is applied.
import { ENTRY_HEADER_BYTES, EntryKind, entryKind } from '../base/entry.ts';
import { ColdKeys } from '../commands/cold-keys.ts';
import type { Machine } from './machine/machine.ts';
import { commandsAt, RecordKind, RecordView } from './machine/record-codec.ts';

export class EntryFetches {
  readonly #machine: Machine;
  readonly #keys: ColdKeys;

  constructor(machine: Machine) {
    this.#machine = machine;
    this.#keys = new ColdKeys(machine.table);
  }

  /** Returns false if there is nothing to wait for; otherwise calls `done` later. */
  fetch(entry: Uint8Array, done: () => void): boolean {
    const [machine, keys] = [this.#machine, this.#keys];
    if (!machine.bootstrapped || entryKind(entry) !== EntryKind.commands || !keys.begin(machine.keyspace)) return false;
    const record = new RecordView();
    try {
      for (let at = ENTRY_HEADER_BYTES; at < entry.length; at = record.end) {
        record.read(entry, at, entry.length);
        if (record.kind !== RecordKind.command && record.kind !== RecordKind.exec) continue;
        keys.addAll(record.db, entry.subarray(commandsAt(record.kind, entry, record.payload, record.end), record.end));
      }
    } catch {
      // Apply meets the same record next, and only there is it known as the one that failed.
      return false;
    }
    return keys.fetch(done);
  }
}
