// Writes a machine's whole state as an RDB file and a sidecar, and restores it. The restored machine continues exactly
// like the first: same replies, orders, encodings, versions for WATCH, digests. Left out are access clocks, counters
// for INFO, the order of keys with a deadline and layouts of tables: they differ from node to node and decide no
// outcome.
//
// What must hold: without a spill file, the machine applies nothing until the last chunk is taken. A restored machine
// is returned only if it has the written digest. With `isSummedElsewhere` the digest of strings comes from the file's
// bytes, not from the records made of them: the snapshotter compared those before publishing.
import { assert } from '../../base/assert.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Sums } from '../../base/interfaces/byte-sums.ts';
import type { SpillFile } from '../../base/interfaces/spill-file.ts';
import { whyTooNew } from '../../base/machine-version.ts';
import { type SavedParts, sidecarError } from '../../commands/machine-part.ts';
import { BASE_REDIS_VERSION } from '../../commands/server/redis-version.ts';
import { fitsItem, isItem, setTrailer, trailerOf } from '../../commands/string/items.ts';
import type { MachineDefinition } from '../../engine/machine/definition.ts';
import { digestText, Machine, type MachineReport, type MachineState } from '../../engine/machine/machine.ts';
import type { Database, Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { type Digest, ValueType } from '../../store/keyspace/types.ts';
import { VERSION_BUCKETS, type Versions } from '../../store/keyspace/versions.ts';
import { RdbError } from '../../store/rdb/error.ts';
import { CHECKSUM_BYTES } from '../../store/rdb/format.ts';
import { FrozenKeys } from '../../store/rdb/frozen-keys.ts';
import { RdbReader, WRONG_CHECKSUM } from '../../store/rdb/reader.ts';
import type { RdbReport } from '../../store/rdb/report.ts';
import { type KeySource, presentKeys, RdbWriter } from '../../store/rdb/writer.ts';
import { hiddenFields, HiddenReader } from './hidden-data.ts';
import { decodeSidecar, encodeSidecar, KeyList, KeyListReader, type Sidecar, sidecarChunks } from './sidecar.ts';
import { canBeStreamed, type StreamedFile } from './stream-check.ts';
import { VarintReader, VarintWriter } from './varints.ts';

/** Versions per log entry (store/keyspace/versions.ts). */
const RECORDS = 0x1_0000;
const SLICE_KEYS = 1024;
const SLICE_BYTES = 1024 * 1024;

export const AuxField = {
  index: 'holdfast-index',
  term: 'holdfast-term',
  timeMs: 'holdfast-time',
  machineVersion: 'holdfast-machine-version',
  digest: 'holdfast-digest',
} as const;

/** Places of a key's facts for the sidecar. `flags` is -1 for a key that is no item. */
const Fact = { isEnlarged: 0, version: 1, flags: 2, cas: 3, state: 4, count: 5 } as const;

function describeKey(keyspace: Keyspace, h: Handle, facts: Float64Array): void {
  facts[Fact.isEnlarged] = keyspace.isEnlarged(h) ? 1 : 0;
  facts[Fact.version] = keyspace.keyVersion(h);
  facts[Fact.flags] = -1;
  if (!isItem(keyspace, h)) return;
  const { flags, cas, state } = trailerOf(keyspace, h, true);
  facts[Fact.flags] = flags;
  facts[Fact.cas] = cas;
  facts[Fact.state] = state;
}

export interface WriteOptions {
  /** With it the machine may go on applying. `frozen` must be closed in the end. */
  readonly spill?: SpillFile;
  /** Only noted in the file. It differs from node to node; by default, this machine's. */
  readonly usedBytes?: number;
  readonly chunkBytes?: number;
}

/** Writes the machine as it is when the writer is made. */
export class SnapshotWriter {
  readonly state: MachineState;
  readonly digest: Digest;
  /** Set if there is a spill file. */
  readonly frozen: FrozenKeys | undefined;
  readonly #rdb: RdbWriter;
  readonly #enlarged = new KeyList();
  readonly #keyVersions = new KeyList();
  readonly #items = new KeyList();
  readonly #absentVersions: Uint8Array;
  readonly #versions: Versions;

  /** `createdMs`: only noted in the file. */
  constructor(machine: Machine, createdMs: number, { spill, usedBytes, chunkBytes }: WriteOptions = {}) {
    const { keyspace } = machine;
    const state = machine.snapshotState();
    this.state = spill === undefined ? state : { ...state, parts: copyOfParts(state.parts) };
    this.digest = machine.digest();
    this.#versions = keyspace.versions;
    this.#absentVersions = this.#absentVersionsOf(keyspace);
    const aux = [
      ['redis-ver', BASE_REDIS_VERSION],
      ['redis-bits', '64'],
      ['ctime', String(Math.floor(createdMs / 1000))],
      ['used-mem', String(usedBytes ?? keyspace.usedBytes)],
      [AuxField.index, String(state.index)],
      [AuxField.term, String(state.term)],
      [AuxField.timeMs, String(state.timeMs)],
      [AuxField.machineVersion, String(state.machineVersion)],
      [AuxField.digest, digestText(this.digest)],
    ] as const;
    const functions = machine.scripting.libraries.records.map(({ source }) => source);
    this.frozen =
      spill && new FrozenKeys(keyspace, spill, { count: Fact.count, describe: describeKey, note: this.#note });
    const { visible, hidden } = this.frozen ?? this.#presentKeys(keyspace);
    this.#rdb = new RdbWriter(visible, { aux, functions, lastFields: hiddenFields(hidden), chunkBytes });
  }

  #presentKeys(keyspace: Keyspace): { readonly visible: KeySource; readonly hidden: KeySource } {
    const facts = new Float64Array(Fact.count);
    const onKey = (database: Database, position: number, h: Handle): void => {
      describeKey(keyspace, h, facts);
      this.#note(database.number, position, facts);
    };
    return {
      visible: presentKeys(keyspace, keyspace.visibleDatabases, onKey),
      hidden: presentKeys(keyspace, keyspace.hidden.databases, onKey),
    };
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
    return encodeSidecar(this.#sidecar);
  }

  /** Does the same in chunks, without a copy of it all. */
  sidecarChunks(chunkBytes: number): Generator<Uint8Array, void, void> {
    return sidecarChunks(this.#sidecar, chunkBytes);
  }

  get #sidecar(): Sidecar {
    return {
      state: this.state,
      digest: this.digest,
      rdbBytes: this.#rdb.bytes,
      rdbChecksum: this.#rdb.checksum,
      enlarged: this.#enlarged.bytes,
      keyVersions: this.#keyVersions.bytes,
      absentVersions: this.#absentVersions,
      items: this.#items.bytes,
    };
  }

  readonly #note = (database: number, position: number, facts: Float64Array): void => {
    if (facts[Fact.isEnlarged] === 1) this.#enlarged.add(database, position);
    if (facts[Fact.flags] !== -1)
      this.#items.add(database, position, facts[Fact.flags]!, facts[Fact.cas]!, facts[Fact.state]!);
    const version = this.#recent(facts[Fact.version]!);
    if (version !== 0) this.#keyVersions.add(database, position, ...this.#numbersOf(version)); // at most 2: index, record
  };

  #absentVersionsOf(keyspace: Keyspace): Uint8Array {
    const varints = new VarintWriter();
    for (let bucket = 0; bucket < VERSION_BUCKETS; bucket++) {
      const version = this.#recent(keyspace.absentVersion(bucket));
      if (version === 0) continue;
      varints.put(bucket);
      for (const number of this.#numbersOf(version)) varints.put(number);
    }
    return varints.bytes;
  }

  /** Returns 0 for a version that no EXEC can distinguish from others up to the horizon. */
  #recent(version: number): number {
    const { index, checkpoint } = this.state;
    return this.#versions.settled(version, index, this.#versions.horizon(index, checkpoint.index)) <= 1 ? 0 : version;
  }

  #numbersOf(version: number): readonly [number, number] {
    const number = Math.floor(version / 2);
    const index = Math.floor(number / RECORDS);
    return [this.#versions.wrapped(index - this.state.checkpoint.index), number % RECORDS];
  }
}

/** A part's saved form may share objects with the part, which goes on changing. */
function copyOfParts({ fields, bytes = [] }: SavedParts): SavedParts {
  return { fields: JSON.parse(JSON.stringify(fields)) as SavedParts['fields'], bytes };
}

export type FileSums = Pick<Sums, 'crc64' | 'strings'>;

export interface RestoreOptions {
  /** True if the caller sums the RDB file's CRC and the digests of its strings, for `end`. */
  readonly isSummedElsewhere: boolean;
  /** Frees a buffer at once that the machine no longer needs. */
  readonly discard?: ((bytes: Uint8Array) => void) | undefined;
  /**
   * Only checks the snapshot: keys are dropped whenever they take more than this, and only their digests are kept. The
   * machine from `end` must not apply anything.
   */
  readonly batchBytes?: number | undefined;
}

export type RestoreMemory = Pick<SnapshotRestore, 'usedBytes' | 'waitingBytes'>;

/** Restores a machine: takes the sidecar, then the RDB file in chunks, then `end`. */
export class SnapshotRestore {
  readonly #sidecar: Sidecar;
  readonly #machine: Machine;
  readonly #reader: RdbReader;
  readonly #hidden: HiddenReader;
  readonly #isSummedElsewhere: boolean;
  /** Lists of the sidecar, each at its first key that is not restored yet. */
  readonly #lists: Readonly<Record<'enlarged' | 'items' | 'keyVersions', KeyListReader>>;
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
    const tooNew = whyTooNew('it', this.#sidecar.state.machineVersion);
    if (tooNew !== undefined) throw sidecarError(tooNew);
    // Access clocks count seconds: one reading per chunk is enough.
    const loading = this.#loading;
    this.#machine = new Machine(definition, report, () => loading.ms ?? accessClockMs(), { discard: options.discard });
    this.#machine.restore(this.#sidecar.state);
    this.#accessClockMs = accessClockMs;
    this.#isSummedElsewhere = options.isSummedElsewhere;
    const { enlarged, items, keyVersions } = this.#sidecar;
    this.#lists = {
      enlarged: new KeyListReader(enlarged, 0),
      items: new KeyListReader(items, 3),
      keyVersions: new KeyListReader(keyVersions, 2),
    };
    for (const list of Object.values(this.#lists)) list.next();
    const { batchBytes } = options;
    const batches = batchBytes === undefined ? undefined : { bytes: batchBytes, take: () => this.#dropBatch() };
    this.#hidden = new HiddenReader(this.#machine.keyspace, batches);
    this.#reader = new RdbReader(this.#machine.keyspace, { ...options, lastFields: this.#hidden, batches });
  }

  /** Memory of the keys that are loaded. */
  get usedBytes(): number {
    return this.#machine.keyspace.usedBytes;
  }

  /** Bytes of a value that is loaded, by a copy, only once it is whole. */
  get waitingBytes(): number {
    return this.#reader.waitingBytes + this.#hidden.waitingBytes;
  }

  /** Gives the memory back now, if `end` is not reached or has failed. */
  abandon(): void {
    this.#machine.abandon();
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
    const slices = this.endInSlices(sums);
    for (let next = slices.next(); ; next = slices.next()) if (next.done === true) return next.value;
  }

  /** Does the same as `end`, in slices of about a millisecond. */
  *endInSlices(sums?: FileSums): Generator<void, Machine> {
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
    yield* this.#restoreListed();
    return this.#matching();
  }

  /** Does the same as `end` for a file that StreamCheck has read in place of `feed`. The machine must apply nothing. */
  endStreamed({ report, databases }: StreamedFile): Machine {
    assert(canBeStreamed(this.#sidecar), 'the digest of a streamed file must not depend on its sidecar');
    this.#expectPair(report);
    const { allDatabases } = this.#machine.keyspace;
    if (allDatabases.length !== databases.length) throw sidecarError('it has another number of databases than the log');
    for (const [number, { keys, low, high }] of databases.entries()) {
      allDatabases[number]!.forgottenKeys = keys;
      allDatabases[number]!.addDigest(low, high);
    }
    const { keyVersions } = this.#lists;
    while (!keyVersions.isEnded && keyVersions.position < (databases[keyVersions.database]?.keys ?? 0))
      keyVersions.next();
    return this.#matching();
  }

  /** Returns the machine, once it has all keys. Throws if its state is not the written one. */
  #matching(): Machine {
    const machine = this.#machine;
    if (!Object.values(this.#lists).every(({ isEnded }) => isEnded))
      throw sidecarError('it names a key that does not exist');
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
    const { state, digest, rdbBytes, rdbChecksum } = this.#sidecar;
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
    // A reader takes zeros for a file without a checksum, and then compares nothing.
    const { checksum = '0'.repeat(2 * CHECKSUM_BYTES) } = report;
    if (checksum !== rdbChecksum)
      throw sidecarError(`it belongs to an RDB file with the checksum ${rdbChecksum}, not ${checksum}`);
  }

  #dropBatch(): void {
    for (const slices = this.#restoreListed(); slices.next().done !== true;);
    this.#machine.keyspace.forgetBatch();
  }

  /** Gives the loaded keys what the sidecar lists for them. */
  *#restoreListed(): Generator<void, void> {
    const { keyspace } = this.#machine;
    const { enlarged, items, keyVersions } = this.#lists;
    yield* this.#restoreEach(enlarged, (db, h) => keyspace.enlarge(db, h));
    yield* this.#restoreEach(items, (db, h) => {
      const [flags = 0, cas = 0, state = 0] = items.numbers;
      if (keyspace.type(h) !== ValueType.string || !fitsItem(keyspace, h))
        throw sidecarError('it has flags for a key that cannot have any');
      setTrailer(keyspace, db, h, { flags, cas, state });
    });
    yield* this.#restoreEach(keyVersions, (_, h) => {
      const [entries, record] = keyVersions.numbers;
      keyspace.restoreKeyVersion(h, this.#version(entries!, record!) * 2);
    });
  }

  /** Goes through the list up to its first key that is not loaded. */
  *#restoreEach(list: KeyListReader, restore: (db: Database, h: Handle) => void): Generator<void, void> {
    const { keyspace } = this.#machine;
    for (let keys = 1, bytes = 0; !list.isEnded; list.next(), keys++) {
      const db = keyspace.allDatabases[list.database];
      const position = list.position - (db?.forgottenKeys ?? 0);
      if (db === undefined || position < 0 || position >= db.size) return;
      keyspace.relieve();
      const h = db.at(position);
      bytes += keyspace.memoryUsage(h);
      restore(db, h);
      if (keys % SLICE_KEYS !== 0 && bytes < SLICE_BYTES) continue;
      bytes = 0;
      yield;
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
    return (
      ((this.#sidecar.state.checkpoint.index + entries) % this.#machine.keyspace.versions.period) * RECORDS + record
    );
  }
}
