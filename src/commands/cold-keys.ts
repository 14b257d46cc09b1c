// Finds the cold values that commands will read, from their declared keys, and fetches them ahead. A value that is
// missed here is read when its command runs, so this decides only how long other clients wait.
import { Args } from '../resp/args.ts';
import { parseMultibulk } from '../resp/multibulk.ts';
import type { Database } from '../store/keyspace/database.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import { ValueType } from '../store/keyspace/types.ts';
import type { Stub } from '../store/tier/stubs.ts';
import { keyFlagsIn, pushKeyPositions } from './key-positions.ts';
import type { CommandSpec } from './spec.ts';
import { pushColdBlocks } from './stream/cold-blocks.ts';
import { streamsOf } from './stream/values.ts';
import type { CommandTable } from './table.ts';

const NO_LIMIT = 0x7fff_ffff;
const NO_BYTES = new Uint8Array(0);

/** False for a key that is overwritten or removed. */
function readsValue(spec: CommandSpec, args: Args, ordinal: number): boolean {
  const flags = keyFlagsIn(spec, args, ordinal);
  return !flags.includes('OW') && !flags.includes('RM');
}

export class ColdKeys {
  readonly #table: CommandTable;
  readonly #parsed = new Args();
  #stubs: Stub[] = [];
  // The command that is being looked at.
  #keyspace!: Keyspace;
  #db!: Database;
  #spec!: CommandSpec;
  #args = this.#parsed;
  #ordinal = 0;

  constructor(table: CommandTable) {
    this.#table = table;
  }

  /** Starts a new list. Returns false if the keyspace has no cold value. */
  begin(keyspace: Keyspace): boolean {
    this.#keyspace = keyspace;
    if (this.#stubs.length > 0) this.#stubs = [];
    return (keyspace.cold?.count ?? 0) > 0;
  }

  get isEmpty(): boolean {
    return this.#stubs.length === 0;
  }

  add(db: number, spec: CommandSpec, args: Args): void {
    if (spec.ignoresValues === true || spec.ignoresValues?.(args) === true) return;
    this.#ordinal = 0;
    this.#db = this.#keyspace.database(db);
    this.#spec = spec;
    this.#args = args;
    pushKeyPositions(spec, args, this.#addKey);
    this.#args = this.#parsed;
  }

  /** Adds the whole commands with which these bytes begin. They may be malformed. */
  addAll(firstDb: number, bytes: Uint8Array | undefined, commandsMax = Infinity): void {
    const args = this.#parsed;
    for (let at = 0, db = firstDb, left = commandsMax; bytes !== undefined && left > 0; left--) {
      at = parseMultibulk(args, bytes, at, bytes.length, NO_LIMIT, NO_LIMIT);
      if (at < 0) break;
      const spec = this.#table.lookup(args);
      if (spec === undefined || args.count < Math.abs(spec.arity)) continue;
      const wanted = spec.name === 'select' ? args.integer(1) : db;
      if (wanted >= 0 && wanted < this.#keyspace.databases) db = wanted;
      this.add(db, spec, args);
    }
    // The bytes may be those of a large entry.
    args.reset(NO_BYTES);
  }

  readonly #addKey = (position: number): void => {
    const [keyspace, args] = [this.#keyspace, this.#args];
    const ordinal = this.#ordinal++;
    const h = position < args.count ? this.#db.find(args.bytes, args.start(position), args.end(position)) : 0;
    if (h === 0) return;
    if (keyspace.type(h) === ValueType.stream)
      return pushColdBlocks(streamsOf(keyspace), h, { name: this.#spec.name, args, position }, this.#stubs);
    const stub = keyspace.missingStub(h);
    if (stub !== 0 && readsValue(this.#spec, args, ordinal)) this.#stubs.push(stub);
  };

  /** Returns false if there is nothing to wait for; otherwise calls `done` later. */
  fetch(done: () => void): boolean {
    return !this.isEmpty && this.#keyspace.cold!.fetch(this.#stubs, done);
  }
}
