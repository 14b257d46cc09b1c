// Writes a machine's whole state as an RDB file and a sidecar, and restores it. The restored machine continues exactly
// like the first: same replies, orders, encodings, versions for WATCH, digests. Left out are access clocks, counters
// for INFO, the order of keys with a deadline and layouts of tables: they differ from node to node and decide no
// outcome.
//
// What must hold: the machine applies nothing between the first chunk and the sidecar. A restored machine is returned
// only if it has the written digest. With `isSummedElsewhere` the digest of strings comes from the file's bytes, not
// from the records made of them: the snapshotter compared those before publishing.
import { assert } from '../base/assert.ts';
import { OperationalError } from '../base/errors.ts';
import type { Sums } from '../base/interfaces/byte-sums.ts';
import { sidecarError } from '../commands/machine-part.ts';
import { BASE_REDIS_VERSION } from '../commands/server/redis-version.ts';
import { fitsItem, isItem, setTrailer, trailerOf } from '../commands/string/items.ts';
import type { MachineDefinition } from '../engine/machine/definition.ts';
import { digestText, Machine, MACHINE_VERSION, type MachineReport } from '../engine/machine/machine.ts';
import type { Database, Handle } from '../store/keyspace/database.ts';
import { ValueType } from '../store/keyspace/types.ts';
import { settledVersion, VERSION_BUCKETS } from '../store/keyspace/versions.ts';
import { RdbError } from '../store/rdb/error.ts';
import { CHECKSUM_BYTES } from '../store/rdb/format.ts';
import { RdbReader, WRONG_CHECKSUM } from '../store/rdb/reader.ts';
import type { RdbReport } from '../store/rdb/report.ts';
import { RdbWriter } from '../store/rdb/writer.ts';
import { hiddenFields, HiddenReader } from './hidden-data.ts';
import { decodeSidecar, encodeSidecar, KeyList, KeyListReader, type Sidecar } from './sidecar.ts';
import { VarintReader, VarintWriter } from './varints.ts';

/** Versions per log entry (store/keyspace/versions.ts). */
const RECORDS = 0x1_0000;
const KEYS_IN_A_STEP = 1024;
const BYTES_IN_A_STEP = 1024 * 1024;

export const AuxField = {
  index: 'holdfast-index',
  term: 'holdfast-term',
  timeMs: 'holdfast-time',
  machineVersion: 'holdfast-machine-version',
  digest: 'holdfast-digest',
} as const;

export class SnapshotWriter {
  readonly #machine: Machine;
  readonly #rdb: RdbWriter;
  readonly #enlarged = new KeyList();
  readonly #keyVersions = new KeyList();
  readonly #items = new KeyList();

  /** `createdMs`: only noted in the file. */
  constructor(machine: Machine, createdMs: number) {
    this.#machine = machine;
    const aux = [
      ['redis-ver', BASE_REDIS_VERSION],
      ['redis-bits', '64'],
      ['ctime', String(Math.floor(createdMs / 1000))],
      ['used-mem', String(machine.keyspace.usedBytes)],
      [AuxField.index, String(machine.appliedIndex)],
      [AuxField.term, String(machine.appliedTerm)],
      [AuxField.timeMs, String(machine.timeMs)],
      [AuxField.machineVersion, String(machine.version)],
      [AuxField.digest, digestText(machine.digest())],
    ] as const;
    const functions = machine.scripting.libraries.records.map(({ source }) => source);
    const onKey = (database: Database, position: number, h: Handle): void => this.#note(database, position, h);
    const lastFields = hiddenFields(machine.keyspace, onKey);
    this.#rdb = new RdbWriter(machine.keyspace, { aux, functions, onKey, lastFields });
  }

  /** Returns the next chunk of the RDB file, which the caller may keep; undefined after the last. */
  next(): Uint8Array | undefined {
    return this.#rdb.next();
  }

  /** Yields the remaining chunks, and calls `onChunk` before each. */
  *chunks(onChunk?: () => void): Generator<Uint8Array> {
    for (let chunk = this.next(); chunk !== undefined; chunk = this.next()) {
      onChunk?.();
      yield chunk;
    }
  }

  get bytes(): number {
    return this.#rdb.bytes;
  }

  get keys(): number {
    return this.#rdb.keys;
  }

  /** Returns the sidecar, once the last chunk was taken. */
  sidecar(): Uint8Array<ArrayBuffer> {
    const machine = this.#machine;
    return encodeSidecar({
      state: machine.snapshotState(),
      digest: machine.digest(),
      rdbBytes: this.#rdb.bytes,
      rdbChecksum: this.#rdb.checksum,
      enlarged: this.#enlarged.bytes,
      keyVersions: this.#keyVersions.bytes,
      absentVersions: this.#absentVersions(),
      items: this.#items.bytes,
    });
  }

  #note(database: Database, position: number, h: Handle): void {
    const { keyspace } = this.#machine;
    if (keyspace.isEnlarged(h)) this.#enlarged.add(database.number, position);
    if (isItem(keyspace, h)) {
      const { flags, cas, marks } = trailerOf(keyspace, h, true);
      this.#items.add(database.number, position, flags, cas, marks);
    }
    const version = this.#recent(keyspace.keyVersion(h));
    if (version !== 0) this.#keyVersions.add(database.number, position, ...this.#numbersOf(version)); // at most 2: index and record
  }

  #absentVersions(): Uint8Array {
    const varints = new VarintWriter();
    for (let bucket = 0; bucket < VERSION_BUCKETS; bucket++) {
      const version = this.#recent(this.#machine.keyspace.absentVersion(bucket));
      if (version === 0) continue;
      varints.put(bucket);
      for (const number of this.#numbersOf(version)) varints.put(number);
    }
    return varints.bytes;
  }

  /** Returns 0 for a version that no EXEC can distinguish from others before the last checkpoint. */
  #recent(version: number): number {
    const { appliedIndex, lastCheckpointIndex } = this.#machine;
    const settled = settledVersion(version, appliedIndex, lastCheckpointIndex);
    return settled <= 1 ? 0 : version;
  }

  #numbersOf(version: number): readonly [number, number] {
    const number = Math.floor(version / 2);
    const index = Math.floor(number / RECORDS);
    return [(index - this.#machine.lastCheckpointIndex) >>> 0, number % RECORDS];
  }
}

export type FileSums = Pick<Sums, 'crc64' | 'strings'>;

export interface RestoreOptions {
  /** True if the caller sums the RDB file's CRC and the digests of its strings, for `end`. */
  readonly isSummedElsewhere: boolean;
  /** Frees a buffer at once that the machine no longer needs. */
  readonly discard?: ((bytes: Uint8Array) => void) | undefined;
}

/** Restores a machine: takes the sidecar, then the RDB file in chunks, then `end`. */
export class SnapshotRestore {
  readonly #sidecar: Sidecar;
  readonly #machine: Machine;
  readonly #reader: RdbReader;
  readonly #hidden: HiddenReader;
  readonly #isSummedElsewhere: boolean;
  /**
   * Arrival time of the chunk being loaded; undefined once all are. In its own object, since the machine keeps a
   * reference to it.
   */
  readonly #loading: { ms: number | undefined } = { ms: 0 };
  readonly #accessClockMs: () => number;

  constructor(
    definition: MachineDefinition,
    report: MachineReport,
    accessClockMs: () => number,
    sidecar: Uint8Array,
    options: RestoreOptions = { isSummedElsewhere: false },
  ) {
    this.#sidecar = decodeSidecar(sidecar);
    const { machineVersion } = this.#sidecar.state;
    if (machineVersion > MACHINE_VERSION) {
      throw sidecarError(
        `it needs machine version ${machineVersion}, and this release runs ${MACHINE_VERSION}: upgrade this node`,
      );
    }
    // Access clocks count seconds: one reading per chunk is enough.
    const loading = this.#loading;
    this.#machine = new Machine(definition, report, () => loading.ms ?? accessClockMs(), { discard: options.discard });
    this.#machine.restore(this.#sidecar.state);
    this.#accessClockMs = accessClockMs;
    this.#isSummedElsewhere = options.isSummedElsewhere;
    this.#hidden = new HiddenReader(this.#machine.keyspace);
    this.#reader = new RdbReader(this.#machine.keyspace, { ...options, lastFields: this.#hidden });
  }

  /** Expected length of the RDB file. */
  get bytes(): number {
    return this.#sidecar.rdbBytes;
  }

  feed(chunk: Uint8Array): void {
    this.#loading.ms = this.#accessClockMs();
    this.#reader.feed(chunk);
  }

  /** Returns the machine; throws if its state is not the written one. `sums`: required with `isSummedElsewhere`. */
  end(sums?: FileSums): Machine {
    const steps = this.endInSteps(sums);
    for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
  }

  /** Does the same as `end`, in steps of about a millisecond. */
  *endInSteps(sums?: FileSums): Generator<void, Machine> {
    const machine = this.#machine;
    const report = this.#reader.end();
    this.#hidden.end();
    this.#loading.ms = undefined;
    if (this.#isSummedElsewhere) {
      assert(sums !== undefined, "the file's checksums must be provided");
      if (report.checksum !== undefined && report.checksum !== sums.crc64)
        throw new RdbError(WRONG_CHECKSUM, report.bytes - CHECKSUM_BYTES);
      this.#addStrings(sums.strings);
    }
    this.#expectPair(report);
    yield* this.#restoreEncodings();
    yield* this.#restoreItems();
    yield* this.#restoreKeyVersions();
    this.#restoreAbsentVersions();
    const own = digestText(machine.digest());
    const wanted = digestText(this.#sidecar.digest);
    if (own !== wanted)
      throw new OperationalError(
        'SNAPSHOT',
        `the snapshot has digest ${own} once loaded, and was written with ${wanted}`,
      );
    return machine;
  }

  #addStrings(strings: FileSums['strings']): void {
    if (typeof strings === 'string')
      throw new OperationalError(
        'SNAPSHOT',
        `the digest of the strings in the RDB file cannot be computed: ${strings}`,
      );
    const { keyspace } = this.#machine;
    for (const { database, low, high } of strings) keyspace.database(database).addDigest(low, high);
  }

  #expectPair(report: RdbReport): void {
    const { state, digest, rdbBytes } = this.#sidecar;
    const pairs = [
      [AuxField.index, String(state.index)],
      [AuxField.term, String(state.term)],
      [AuxField.digest, digestText(digest)],
    ] as const;
    for (const [name, value] of pairs) {
      const own = report.aux.get(name);
      if (own !== value) throw sidecarError(`its ${name} is ${value}, but the RDB file's is ${own ?? 'missing'}`);
    }
    if (report.bytes !== rdbBytes)
      throw sidecarError(`it belongs to an RDB file of ${rdbBytes} bytes, not ${report.bytes}`);
  }

  #keyAt(database: number, position: number): Handle {
    const db = this.#machine.keyspace.allDatabases[database];
    if (db === undefined || position >= db.size) throw sidecarError('it names a key that does not exist');
    return db.at(position);
  }

  *#restoreEncodings(): Generator<void, void> {
    const { keyspace } = this.#machine;
    const list = new KeyListReader(this.#sidecar.enlarged, 0);
    for (let keys = 1; list.next(); keys++) {
      keyspace.enlarge(keyspace.allDatabases[list.database]!, this.#keyAt(list.database, list.position));
      if (keys % KEYS_IN_A_STEP === 0) yield;
    }
  }

  *#restoreItems(): Generator<void, void> {
    const { keyspace } = this.#machine;
    const list = new KeyListReader(this.#sidecar.items, 3);
    for (let keys = 1, bytes = 0; list.next(); keys++) {
      const [flags = 0, cas = 0, marks = 0] = list.numbers;
      const h = this.#keyAt(list.database, list.position);
      if (keyspace.type(h) !== ValueType.string || !fitsItem(keyspace, h))
        throw sidecarError('it has flags for a key that cannot have any');
      bytes += keyspace.memoryUsage(h);
      setTrailer(keyspace, keyspace.allDatabases[list.database]!, h, { flags, cas, marks });
      if (keys % KEYS_IN_A_STEP !== 0 && bytes < BYTES_IN_A_STEP) continue;
      bytes = 0;
      yield;
    }
  }

  *#restoreKeyVersions(): Generator<void, void> {
    const { keyspace } = this.#machine;
    const list = new KeyListReader(this.#sidecar.keyVersions, 2);
    for (let keys = 1; list.next(); keys++) {
      const [entries, record] = list.numbers;
      keyspace.restoreKeyVersion(this.#keyAt(list.database, list.position), this.#version(entries!, record!) * 2);
      if (keys % KEYS_IN_A_STEP === 0) yield;
    }
  }

  #restoreAbsentVersions(): void {
    const { keyspace } = this.#machine;
    const varints = new VarintReader(this.#sidecar.absentVersions);
    while (!varints.ended) {
      const bucket = varints.take();
      const version = this.#version(varints.take(), varints.take());
      if (!(bucket < VERSION_BUCKETS) || Number.isNaN(version))
        throw sidecarError('a version of absent keys is damaged');
      keyspace.restoreAbsentVersion(bucket, version * 2 + 1);
    }
  }

  #version(entries: number, record: number): number {
    return ((this.#sidecar.state.checkpoint.index + entries) % 0x1_0000_0000) * RECORDS + record;
  }
}
