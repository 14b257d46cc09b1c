// Finds the cold values that commands will read, from their declared keys, and fetches them ahead. A value that is
// missed here is read when its command runs, so this decides only how long other clients wait.
import { Args } from '../resp/args.ts';
import { parseMultibulk } from '../resp/multibulk.ts';
import type { Database } from '../store/keyspace/database.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import { ValueType } from '../store/keyspace/types.ts';
import type { Stub } from '../store/tier/stubs.ts';
import { pushKeyPositions } from './key-positions.ts';
import type { CommandSpec } from './spec.ts';
import { pushColdBlocks } from './stream/cold-blocks.ts';
import { streamsOf } from './stream/values.ts';
import type { CommandTable } from './table.ts';

const NO_LIMIT = 0x7fff_ffff;
const NO_BYTES = new Uint8Array(0);

/** Commands that replace their keys' values, or leave them alone. */
const READS_NOTHING: ReadonlySet<string> = new Set(
  (
    'setex psetex setnx mset msetnx msetex restore del unlink exists type touch move strlen watch ' +
    'expire pexpire expireat pexpireat persist ttl pttl expiretime pexpiretime'
  ).split(' '),
);

/** Returns whether a SET has an option that needs the old value. */
function readsOld(args: Args): boolean {
  for (let i = 3; i < args.count; i++)
    if (
      args.is(i, 'GET') ||
      (args.length(i) >= 4 && ['IFEQ', 'IFNE', 'IFDEQ', 'IFDNE'].some((word) => args.is(i, word)))
    )
      return true;
  return false;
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
    if (spec.name === 'set' ? !readsOld(args) : READS_NOTHING.has(spec.name)) return;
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
    const h = position < args.count ? this.#db.find(args.bytes, args.start(position), args.end(position)) : 0;
    if (h === 0) return;
    if (keyspace.type(h) === ValueType.stream)
      return pushColdBlocks(streamsOf(keyspace), h, { name: this.#spec.name, args, position }, this.#stubs);
    const stub = keyspace.missingStub(h);
    if (stub !== 0) this.#stubs.push(stub);
  };

  /** Returns false if there is nothing to wait for; otherwise calls `done` later. */
  fetch(done: () => void): boolean {
    return !this.isEmpty && this.#keyspace.cold!.fetch(this.#stubs, done);
  }
}
