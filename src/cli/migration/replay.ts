// Applies the commands of another server's append-only file to a machine that only this process uses.
//
// What must hold: no key or field expires during the replay, as when redis-server loads its own file, since a later
// command may extend the deadline. `dropExpired` removes expired ones at the end.
import { ENTRY_HEADER_BYTES, EntryKind, writeEntryHeader } from '../../base/entry.ts';
import { MiB } from '../../base/limits.ts';
import { type ApplySink, NO_CLIENTS } from '../../engine/machine/apply-sink.ts';
import { makeBootstrapEntry } from '../../engine/machine/bootstrap.ts';
import { Machine, MACHINE_VERSION } from '../../engine/machine/machine.ts';
import { NO_WATCH, RecordBuilder, RecordKind } from '../../engine/machine/record-codec.ts';
import { DEFINITION } from '../../features/all.ts';
import { Args } from '../../resp/args.ts';
import { commandFrame } from '../../resp/frame.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import { FirstError } from '../../resp/null-reply.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { LeftOutBook } from '../../store/rdb/left-out.ts';
import { SourceIndexes } from './indexes/source-indexes.ts';

const ENTRY_BYTES = 1 * MiB;
/** Deleted elements that are freed after each entry. */
const UPKEEP_ENTRIES = 5000;
const ERROR_TEXT_MAX = 128;
const IMPORTED = commandFrame(['HOLDFAST', 'IMPORTED']);
const NOBODY = { node: 0, boot: 0 };

export class Replay {
  readonly #machine: Machine;
  readonly #builder = new RecordBuilder(ENTRY_HEADER_BYTES, ENTRY_BYTES);
  readonly #nowMs: number;
  #commands: { readonly db: number; readonly command: Uint8Array }[] = [];
  /** Failed commands, by name and error. */
  readonly refused = new LeftOutBook();
  /** Kept apart from the machine, which would refuse the definitions that the import has to name. */
  readonly indexes = new SourceIndexes();

  constructor(databases: number, hashKey: Uint8Array, nowMs: number, definition = DEFINITION) {
    this.#nowMs = nowMs;
    // Failures inside a command become its error reply, which `refused` notes.
    this.#machine = new Machine(definition, { handlerThrew: () => {}, diverged: () => {} }, () => 0);
    this.#machine.apply(
      makeBootstrapEntry({ databases, hashKey, settings: [] }, nowMs, MACHINE_VERSION),
      1,
      1,
      nowMs,
      NO_CLIENTS,
    );
  }

  get keyspace(): Keyspace {
    return this.#machine.keyspace;
  }

  /** Sources as latin1. */
  get functionLibraries(): readonly string[] {
    return this.#machine.scripting.libraries.records.map(({ source }) => source);
  }

  /** Applies the command by the next `flush` at the latest. */
  add(db: number, command: Uint8Array): void {
    const builder = this.#builder;
    builder.begin(RecordKind.exec, 2, db, NOBODY, 0, 0);
    builder.uint53(NO_WATCH);
    builder.uint32(0);
    builder.uint32(2);
    builder.put(IMPORTED, 0, IMPORTED.length);
    builder.put(command, 0, command.length);
    builder.end();
    this.#commands.push({ db, command });
    if (builder.recordBytes >= ENTRY_BYTES) this.flush();
  }

  flush(): void {
    const commands = this.#commands;
    if (commands.length === 0) return;
    const machine = this.#machine;
    const entry = this.#builder.take();
    writeEntryHeader(entry, EntryKind.commands, MACHINE_VERSION, commands.length, this.#nowMs);
    this.#commands = [];
    machine.apply(entry, machine.appliedIndex + 1, 1, this.#nowMs, this.#sink(commands));
    this.#builder.giveBack(entry);
    machine.keyspace.rehashStep(UPKEEP_ENTRIES);
  }

  #sink(commands: ReadonlyArray<{ readonly db: number; readonly command: Uint8Array }>): ApplySink {
    const reply = new FirstError();
    let place = 0;
    return {
      ...NO_CLIENTS,
      begin: () => reply,
      end: () => {
        const { db, command } = commands[place++]!;
        const error = reply.take();
        if (error === undefined) return;
        const args = new Args();
        parseRequestInto(args, command, 0, command.length);
        const name = args.latin1(0).toUpperCase().slice(0, ERROR_TEXT_MAX);
        this.refused.add(
          `commands ${name} (${error.slice(0, ERROR_TEXT_MAX)})`,
          JSON.stringify(args.count > 1 ? args.latin1(1).slice(0, ERROR_TEXT_MAX) : ''),
          db,
        );
      },
    };
  }

  /** Removes expired keys and fields; returns the number of keys. */
  dropExpired(): number {
    const { keyspace } = this;
    let keys = 0;
    for (let number = 0; number < keyspace.databases; number++) {
      const db = keyspace.database(number);
      // Goes backwards, since the last key takes a removed key's position.
      for (let place = db.size - 1; place >= 0; place--) {
        const h = db.at(place);
        if (db.isExpired(h, this.#nowMs)) {
          db.remove(h);
          keys++;
        } else keyspace.dropRunOut(db, h, this.#nowMs, Infinity);
      }
    }
    return keys;
  }
}
