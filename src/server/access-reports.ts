// Tells the other members which keys a follower's clients have used, and how often. The leader evicts by its own access
// clocks, and reads and tries bypass the log, so it would take those keys for unused. The other followers are told too,
// since any of them may lead next.
//
// A report is the byte REPORT, followed by an entry for each key (little-endian):
//   u32 uses    u16 database    u16 length    key
// An entry that runs past the end is ignored.
//
// What must hold:
// - A node sends each member at most REPORT_BYTES_MAX in REPORT_MS. A full report takes no further keys, but goes on
//   counting those that it has. The more a key is used, the more likely it is among them.
// - A report changes only access clocks. It fetches no cold value, keeps none in memory, and is never passed on.
// - A report may be lost, and is not sent again: a key in constant use is in the next one too.
// - On the leader, and while no limit evicts by use, a lookup pays only for the test of `Keyspace.onLocalUse`.
import { assert } from '../base/assert.ts';
import { copyBytes } from '../base/bytes.ts';
import { DATABASES_MAX, KiB } from '../base/limits.ts';
import type { Database, Handle } from '../store/keyspace/database.ts';
import type { Eviction } from './eviction.ts';
import type { ServerHost } from './host.ts';

type Host = Pick<ServerHost, 'engine' | 'keyspace' | 'options'>;

export const REPORT_MS = 100;
export const REPORT_BYTES_MAX = 128 * KiB;
/** Longest key that is reported. A few longer ones would fill a report. */
export const KEY_BYTES_MAX = 16 * KiB;

const REPORT = 'A'.charCodeAt(0);
const [DATABASE_AT, LENGTH_AT, KEY_AT] = [4, 6, 8];

assert(DATABASES_MAX <= 0x1_0000 && KEY_BYTES_MAX <= 0xffff, "a key's database and length must fit into its entry");

export class AccessReports {
  readonly #server: Host;
  readonly #evictions: readonly Eviction[];
  /** Evictions whose policy is LRU or LFU now. */
  #byUse: readonly Eviction[] = [];
  #members: readonly number[] = [];
  /** Next report, in its first `#end` bytes. It is allocated at the first use. */
  #report: Buffer | undefined;
  #end = 1;
  /** Places of the entries, by a hash of database and key. Two keys with one hash count as the first, for one report. */
  readonly #places = new Map<number, number>();

  constructor(server: Host, evictions: readonly Eviction[]) {
    this.#server = server;
    this.#evictions = evictions;
  }

  /** Sets the connected members that hold data. */
  connected(members: readonly number[]): void {
    this.#members = members;
  }

  /** Begins or ends the reports. Call it when the role, a limit or the keyspace may have changed. */
  review(): void {
    const { isLeader, machine } = this.#server.engine;
    if (!machine.bootstrapped) return;
    this.#byUse = isLeader ? [] : this.#evictions.filter((eviction) => eviction.choosesByUse);
    machine.keyspace.onLocalUse = this.#byUse.length > 0 ? this.#note : undefined;
  }

  /** Returns false if the message is of another kind. */
  receive(bytes: Uint8Array): boolean {
    if (bytes[0] !== REPORT) return false;
    if (!this.#server.engine.machine.bootstrapped) return true;
    const { keyspace } = this.#server;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    for (let at = 1; at + KEY_AT <= bytes.length;) {
      const db = view.getUint16(at + DATABASE_AT, true);
      const end = at + KEY_AT + view.getUint16(at + LENGTH_AT, true);
      const key =
        end <= bytes.length && db < keyspace.databases ? keyspace.database(db).find(bytes, at + KEY_AT, end) : 0;
      if (key !== 0) keyspace.addUses(key, view.getUint32(at, true));
      at = end;
    }
    return true;
  }

  readonly #note = (db: Database, key: Handle): void => {
    const { keyspace, options } = this.#server;
    const report = (this.#report ??= Buffer.alloc(REPORT_BYTES_MAX, REPORT));
    const hash = keyspace.hashOfKey(key) ^ db.number;
    const known = this.#places.get(hash);
    if (known !== undefined) return void report.writeUInt32LE(report.readUInt32LE(known) + 1, known);
    const at = this.#end;
    const length = keyspace.keyLength(key);
    if (length > KEY_BYTES_MAX || at + KEY_AT + length > REPORT_BYTES_MAX) return;
    if (!this.#byUse.some((eviction) => eviction.mayEvict(db, key))) return;
    if (this.#places.size === 0) options.clock.after(REPORT_MS, this.#send);
    this.#places.set(hash, at);
    report.writeUInt32LE(1, at);
    report.writeUInt16LE(db.number, at + DATABASE_AT);
    report.writeUInt16LE(length, at + LENGTH_AT);
    const { bytes, start, end } = keyspace.keySpan(key);
    report.set(bytes.subarray(start, end), at + KEY_AT);
    this.#end = at + KEY_AT + length;
  };

  readonly #send = (): void => {
    const report = copyBytes(this.#report!, 0, this.#end);
    this.#end = 1;
    this.#places.clear();
    for (const member of this.#members) this.#server.engine.requests.toEngine(member, report);
  };
}
