// Loads an RDB file into an unused keyspace: `feed` its chunks, then call `end`. Reads all versions of Redis and Valkey
// and all forms of the types that Holdfast supports. Checks everything before use; a fault is an RdbError with the
// byte's offset.
//
// What must hold: nothing is half loaded. The caller must throw the keyspace away unless `end` returned, since only
// then the file's CRC has been checked. Memory beyond the keyspace is bounded by the longest key, string, field or
// packed value.
import { assert, unreachable } from '../../base/assert.ts';
import { copyBytes } from '../../base/bytes.ts';
import { ReplicatedSettings } from '../../base/replicated-settings.ts';
import { StringSpan } from '../../base/string-span.ts';
import { TODAY } from '../../old/old.ts';
import type { ByteSpan, Database, Handle } from '../keyspace/database.ts';
import { ARRIVALS_MAX } from '../keyspace/keyspace-context.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { KEY_BYTES_MAX } from '../keyspace/record.ts';
import { moduleIdsOf, typeIn, ValueError, type ValueLoader, type ValueReader } from '../keyspace/value-type.ts';
import { nameOf, RdbError } from './error.ts';
import {
  BLESS_VERSION,
  isValkeyVersion,
  ModuleItem,
  Opcode,
  RDB_CHECKSUM_VERSION,
  RDB_HEADER,
  RDB_HEADER_BYTES,
  RDB_MAGIC,
  RDB_VERSION_KNOWN,
  RDB_VERSION_MIN,
  RdbType,
  TEMPLATES_VERSION,
  VALKEY_VERSION_MIN,
  VALUE_NOTE,
} from './format.ts';
import { EndOfInput, RdbInput } from './input.ts';
import { LeftOutBook } from './left-out.ts';
import type { ModuleDatum, RdbReadOptions, RdbReport } from './report.ts';
import { MISSING_TYPES, type MissingType, moduleName, ValueWalk } from './walk.ts';

const NO_EXPIRY = -1;
export const WRONG_CHECKSUM = 'the file’s checksum does not match its bytes';
/** Limits for the AUX fields that are kept, since a file may have any. */
const AUX_FIELDS_MAX = 64;
const AUX_TEXT_BYTES_MAX = 256;

const State = { header: 0, opcode: 1, value: 2, module: 3, checksum: 4, ended: 5, broken: 6, missing: 7 } as const;
type State = (typeof State)[keyof typeof State];

export class RdbReader {
  readonly #keyspace: Keyspace;
  readonly #databases: readonly Database[];
  readonly #lastFields: RdbReadOptions['lastFields'];
  readonly #batches: RdbReadOptions['batches'];
  readonly #nowMs: number | undefined;
  /** Readers by RDB type, made when their first value comes. */
  readonly #readers = new Map<number, () => ValueReader | ValueLoader>();
  readonly #moduleReaders: Array<readonly [id: Uint8Array, reader: () => ValueReader | ValueLoader]> = [];
  #reader: ValueReader | undefined;
  /** Key whose value `#reader` has just read, to which notes belong; 0: none. */
  #noted: Handle = 0;
  readonly #input: RdbInput;
  readonly #key = new StringSpan();
  readonly #value = new StringSpan();
  readonly #aux = new Map<string, string>();
  #state: State = State.header;
  #db: Database;
  #version = 0;
  #isValkey = false;
  #expiryMs = NO_EXPIRY;
  /** Number that the file states for this database; it may be wrong. */
  #expectedKeys = 0;
  /** Offsets of the keys that wait for KeyTable.settle. */
  readonly #offsets = new Float64Array(ARRIVALS_MAX);
  #arrived = 0;
  /** Name of the current key, and its offset until the first part of its value is read, then -1. */
  #keyName = '';
  #keyOffset = -1;
  #keys = 0;
  #expiredKeys = 0;
  #emptyKeys = 0;
  readonly #functionLibraries: string[] = [];
  /** See ReadOptions. */
  readonly #templates = new Map<number, readonly ByteSpan[]>();
  #moduleItems = 0;
  #hasBlessedKeys = false;
  readonly #moduleData: RdbReadOptions['moduleData'];
  /** Data that are being read for that taker. */
  #taken: { readonly version: number; readonly items: ModuleDatum[] } | undefined;
  #checksum: string | undefined;
  readonly #isSummedElsewhere: boolean;
  readonly #leavesOut: boolean;
  readonly #mayBeFollowed: boolean;
  readonly #leftOut = new LeftOutBook();
  readonly #walk = new ValueWalk();
  /** Kind of the unsupported value that is being skipped. */
  #missing = '';

  /** `keyspace` must be empty. */
  constructor(keyspace: Keyspace, options: RdbReadOptions) {
    this.#keyspace = keyspace;
    this.#databases = options.databases ?? keyspace.visibleDatabases;
    this.#lastFields = options.lastFields;
    this.#moduleData = options.moduleData;
    this.#batches = options.batches;
    this.#nowMs = options.nowMs;
    this.#isSummedElsewhere = options.isSummedElsewhere === true;
    const { old = TODAY } = options;
    this.#input = new RdbInput(!this.#isSummedElsewhere, old);
    const settings = options.settings ?? new ReplicatedSettings();
    const isExact = options.settings === undefined;
    for (const definition of keyspace.types) {
      let made: ValueReader | ValueLoader | undefined;
      const reader = (): ValueReader | ValueLoader =>
        (made ??= definition.reader(keyspace.values(definition.type), {
          isExact,
          settings,
          nowMs: options.nowMs,
          old,
          isOnlyChecked: options.batches !== undefined && options.batches.keepsValues !== true,
          templates: this.#templates,
        }));
      for (const rdbType of definition.rdbTypes) this.#readers.set(rdbType, reader);
      for (const id of moduleIdsOf(definition, old)) this.#moduleReaders.push([id, reader]);
    }
    this.#leavesOut = options.leavesOut === true;
    this.#mayBeFollowed = options.mayBeFollowed === true;
    this.#db = keyspace.database(0);
  }

  get offset(): number {
    return this.#input.offset;
  }

  get keys(): number {
    return this.#keys;
  }

  get isEnded(): boolean {
    return this.#state === State.ended;
  }

  /** The chunk may have any size, and may change afterwards. */
  feed(chunk: Uint8Array): void {
    assert(this.#state !== State.broken, 'a reader that has failed takes no more');
    if (this.isEnded && this.#mayBeFollowed) return;
    const input = this.#input;
    const isWorthTrying = input.add(chunk);
    try {
      while (isWorthTrying) {
        input.begin();
        if (this.isEnded && (input.left === 0 || this.#mayBeFollowed)) break;
        this.#unit();
      }
    } catch (thrown) {
      if (!(thrown instanceof EndOfInput)) this.#fail(thrown);
      if (this.#keyOffset >= 0) this.#keepKey();
    }
    input.rest();
  }

  /** Bytes of a string or packed value that is not whole yet. */
  get waitingBytes(): number {
    return this.#input.left;
  }

  end(): RdbReport {
    assert(this.#state !== State.broken, 'a reader that has failed cannot end');
    if (this.#state !== State.ended) {
      const offset = this.#input.offset + this.#input.left;
      this.#state = State.broken;
      this.#settle();
      throw new RdbError('the file ends too early', offset);
    }
    for (const db of this.#databases) db.trim();
    return {
      version: this.#version,
      bytes: this.#input.offset,
      keys: this.#keys,
      expiredKeys: this.#expiredKeys,
      emptyKeys: this.#emptyKeys,
      leftOut: this.#leftOut.all,
      functionLibraries: this.#functionLibraries,
      moduleItems: this.#moduleItems,
      hasBlessedKeys: this.#hasBlessedKeys,
      aux: this.#aux,
      checksum: this.#checksum,
      checked: this.#checksum !== undefined && !this.#isSummedElsewhere,
    };
  }

  #fail(thrown: unknown): never {
    this.#state = State.broken;
    // A duplicate among the waiting keys comes earlier in the file, so it is reported first.
    if (thrown instanceof ValueError || thrown instanceof RdbError) this.#settle();
    if (!(thrown instanceof ValueError)) throw thrown;
    const offset = this.#keyOffset >= 0 ? this.#keyOffset : this.#input.unitOffset;
    throw new RdbError(`key ${this.#keyName} of database ${this.#db.number} has ${thrown.message}`, offset);
  }

  /**
   * Reads one unit completely, or nothing if it goes on in the next chunk. State must change only once the unit is
   * read.
   */
  #unit(): void {
    switch (this.#state) {
      case State.header:
        return this.#readHeader();
      case State.opcode:
        return this.#readOpcode();
      case State.value:
        return this.#readValue();
      case State.module:
        return this.#readModulePart();
      case State.missing:
        return this.#walkOn();
      case State.checksum:
        return this.#readChecksum();
      case State.ended:
        throw new RdbError('bytes after the end of the file', this.#input.offset);
      case State.broken:
        return unreachable(undefined, 'a reader that has failed reads on');
    }
  }

  #readHeader(): void {
    const text = this.#input.latin1(RDB_HEADER_BYTES);
    const [header, redis, valkey] = RDB_HEADER.exec(text) ?? [];
    if (header === undefined) throw new RdbError('this is no RDB file', 0);
    const version = Number(redis ?? valkey);
    if (version < RDB_VERSION_MIN)
      throw new RdbError(`RDB version ${version}: this release reads ${RDB_VERSION_MIN} and later`, RDB_MAGIC.length);
    this.#isValkey = valkey !== undefined || isValkeyVersion(version);
    this.#version = version;
    this.#state = State.opcode;
  }

  #readOpcode(): void {
    const input = this.#input;
    const opcode = input.byte();
    if (opcode !== Opcode.aux) this.#noted = 0;
    switch (opcode) {
      case Opcode.aux:
        return this.#readAux();
      case Opcode.selectDb: {
        const number = input.length();
        if (number >= this.#databases.length) {
          throw new RdbError(`database ${number}, where there are ${this.#databases.length}`, input.unitOffset);
        }
        this.#settle();
        this.#db = this.#databases[number]!;
        this.#expectedKeys = 0;
        return;
      }
      case Opcode.resizeDb:
        return this.#readSizes();
      case Opcode.expiryMs:
        this.#expiryMs = input.int64();
        return;
      case Opcode.expirySeconds:
        this.#expiryMs = input.int32() * 1000;
        return;
      case Opcode.idle:
        input.length();
        return;
      case Opcode.freq:
        input.byte();
        return;
      case Opcode.functionLibrary:
        input.string(this.#value);
        this.#functionLibraries.push(this.#value.text(Infinity));
        return;
      case Opcode.functionPrerelease:
        return this.#skipPrereleaseFunction();
      case Opcode.moduleAux:
        return this.#readModuleHead();
      case Opcode.slotInfo:
        for (let i = 0; i < 3; i++) input.length();
        return;
      case Opcode.noEvict:
        // Only imports leave data out. The readers that apply the log must refuse what they have always refused.
        if (!this.#leavesOut || this.#isValkey || this.#version < BLESS_VERSION) throw this.#unknown(opcode);
        this.#hasBlessedKeys = true;
        return;
      case Opcode.hashTemplate:
        // Payloads are read as files of earlier versions, so they must not have templates either.
        if (this.#isValkey || this.#version < TEMPLATES_VERSION) throw this.#unknown(opcode);
        return this.#readTemplate();
      case Opcode.keyMeta:
        if (this.#isValkey) throw this.#unknown(opcode);
        this.#walk.begin([[4, 'module']]);
        this.#state = State.module;
        return;
      case Opcode.end:
        this.#settle();
        this.#state = this.#version < RDB_CHECKSUM_VERSION ? State.ended : State.checksum;
        return;
      default:
        return this.#readKey(opcode);
    }
  }

  #readSizes(): void {
    const keys = this.#input.length();
    this.#input.length();
    if (this.#batches === undefined) this.#expectedKeys = keys;
  }

  #readAux(): void {
    this.#input.string(this.#key);
    this.#input.string(this.#value);
    const name = this.#key.text(AUX_TEXT_BYTES_MAX);
    if (name === VALUE_NOTE) {
      if (this.#noted !== 0) this.#reader?.note?.(this.#noted, this.#value);
    } else if (name === this.#lastFields?.name) {
      this.#settle();
      this.#lastFields.take(this.#value.bytes.subarray(this.#value.start, this.#value.end));
    } else if (this.#aux.size < AUX_FIELDS_MAX) this.#aux.set(name, this.#value.text(AUX_TEXT_BYTES_MAX));
  }

  #readTemplate(): void {
    const input = this.#input;
    const number = input.length();
    const fields: ByteSpan[] = [];
    for (let left = input.length(); left > 0; left--) {
      input.string(this.#value);
      const { bytes, start, end } = this.#value;
      fields.push({ bytes: copyBytes(bytes, start, end), start: 0, end: end - start });
    }
    if (fields.length === 0 || this.#templates.has(number))
      throw new RdbError(`template ${number} of hashes has no fields, or comes twice`, input.unitOffset);
    this.#templates.set(number, fields);
  }

  /** Skips name, engine, optional description and code. */
  #skipPrereleaseFunction(): void {
    const input = this.#input;
    input.skipString();
    input.skipString();
    if (input.length() !== 0) input.skipString();
    input.skipString();
    this.#functionLibraries.push('');
  }

  #readModuleHead(): void {
    const input = this.#input;
    const id = new Uint32Array(2);
    input.wideLength(id, 0);
    if (input.length() !== ModuleItem.unsigned)
      throw new RdbError('data of a module that is damaged', input.unitOffset);
    input.length();
    const bytes = Uint8Array.from({ length: 8 }, (_, i) => id[i >>> 2]! >>> (24 - 8 * (i & 3)));
    if (moduleName({ bytes, start: 0 }) === this.#moduleData?.name)
      this.#taken = { version: id[1]! & 0x3ff, items: [] };
    this.#walk.begin(['module']);
    this.#state = State.module;
  }

  #readModulePart(): void {
    const [walk, taken] = [this.#walk, this.#taken];
    walk.advance(this.#input);
    if (!walk.isOver) {
      taken?.items.push(walk.moduleItem === ModuleItem.string ? walk.string.text(Infinity) : walk.number);
      return;
    }
    if (taken === undefined) this.#moduleItems++;
    else this.#moduleData!.take(taken.version, taken.items);
    this.#taken = undefined;
    this.#state = State.opcode;
  }

  #readChecksum(): void {
    const checksum = this.#input.checksum();
    if (checksum === 'wrong') throw new RdbError(WRONG_CHECKSUM, this.#input.unitOffset);
    this.#checksum = checksum;
    this.#state = State.ended;
  }

  /** Reads the value too, or the beginning of a large one. */
  #readKey(opcode: number): void {
    const input = this.#input;
    const key = this.#key;
    if (this.#batches !== undefined && this.#keyspace.usedBytes > this.#batches.bytes) {
      this.#settle();
      this.#batches.take();
    }
    if (this.#keyspace.needsRelief) {
      this.#settle();
      this.#keyspace.relieve();
    }
    const type = typeIn(this.#isValkey, opcode);
    let reader = this.#readers.get(type)?.();
    if (reader === undefined && MISSING_TYPES[type] === undefined) throw this.#unknown(opcode);
    input.string(key);
    // The id of a module's value is read only if Holdfast has that type.
    const module = type === RdbType.module ? this.#moduleReaders.find(([id]) => input.skipIf(id)) : undefined;
    reader ??= module?.[1]();
    const missing = reader === undefined ? MISSING_TYPES[type] : undefined;
    if (missing !== undefined && (!this.#leavesOut || missing.parts.length === 0)) {
      throw new RdbError(
        `key ${nameOf(key)} of database ${this.#db.number} holds ${missing.one}, which Holdfast does not have yet`,
        input.unitOffset,
      );
    }
    if (reader === undefined) return this.#walkOver(missing!);
    if (key.length > KEY_BYTES_MAX)
      throw new RdbError(`a key of ${key.length} bytes; ${KEY_BYTES_MAX} are the most`, input.unitOffset);
    if ('load' in reader) this.#loadValue(reader);
    else this.#beginValue(reader, type, module?.[0]);
  }

  #unknown(type: number): RdbError {
    const known = this.#isValkey ? VALKEY_VERSION_MIN : RDB_VERSION_KNOWN;
    const newer =
      this.#version > known
        ? `: the file is of RDB version ${this.#version}, and this release knows all up to ${known}`
        : '';
    return new RdbError(`an unknown type or opcode (${type})${newer}`, this.#input.unitOffset);
  }

  #walkOver({ many, parts }: MissingType): void {
    this.#keyName = nameOf(this.#key);
    this.#missing = many;
    this.#walk.begin(parts);
    this.#state = State.missing;
  }

  #walkOn(): void {
    const walk = this.#walk;
    if (walk.advance(this.#input) === 'module id') this.#missing = `values of the module ${moduleName(walk.string)}`;
    if (!walk.isOver) return;
    this.#state = State.opcode;
    if (this.#isPast()) return this.#skipKey();
    this.#leftOut.add(this.#missing, this.#keyName, this.#db.number);
    this.#expiryMs = NO_EXPIRY;
  }

  #loadValue(loader: ValueLoader): void {
    loader.take(this.#input);
    if (this.#isPast()) {
      this.#skipKey();
      return;
    }
    loader.load(this.#db, this.#key, this.#deadline(), this.#isSummedElsewhere);
    this.#offsets[this.#arrived++] = this.#input.unitOffset;
    this.#keys++;
    this.#expiryMs = NO_EXPIRY;
    if (this.#arrived === ARRIVALS_MAX) this.#settle();
  }

  /** Adds the waiting keys to the table. Must come before any other use of the database. */
  #settle(): void {
    const count = this.#arrived;
    if (count === 0) return;
    const db = this.#db;
    this.#arrived = 0;
    const settled = db.settle(this.#expectedKeys);
    if (settled < count)
      throw this.#twice(this.#keyspace.keySpan(db.at(db.size - count + settled)), this.#offsets[settled]!);
  }

  #beginValue(reader: ValueReader, type: number, moduleId: Uint8Array | undefined): void {
    this.#expectNew();
    this.#keyName = nameOf(this.#key);
    this.#reader = reader;
    reader.begin(this.#db, this.#key, type, moduleId);
    this.#keyOffset = this.#input.unitOffset;
    this.#state = State.value;
  }

  /** Copies the key out of the chunk, since its value goes on in the next one. */
  #keepKey(): void {
    const key = this.#key;
    key.bytes = copyBytes(key.bytes, key.start, key.end);
    key.end = key.length;
    key.start = 0;
  }

  #readValue(): void {
    const reader = this.#reader!;
    this.#keyspace.relieve(this.#db);
    const isWhole = reader.read(this.#input);
    this.#keyOffset = -1;
    if (!isWhole) return;
    this.#finish(reader.end());
  }

  /** `h` is 0 if the value is empty. */
  #finish(h: Handle): void {
    this.#state = State.opcode;
    if (h === 0) {
      this.#emptyKeys++;
      this.#expiryMs = NO_EXPIRY;
      return;
    }
    if (this.#isPast()) {
      this.#db.remove(h);
      this.#skipKey();
      return;
    }
    this.#noted = this.#db.setExpiry(h, this.#deadline());
    this.#keys++;
    this.#expiryMs = NO_EXPIRY;
  }

  #isPast(): boolean {
    return this.#nowMs !== undefined && this.#expiryMs !== NO_EXPIRY && this.#expiryMs < this.#nowMs;
  }

  #skipKey(): void {
    this.#expiredKeys++;
    this.#expiryMs = NO_EXPIRY;
  }

  /** Limits the deadline to what Holdfast can store. */
  #deadline(): number {
    if (this.#expiryMs === NO_EXPIRY) return NO_EXPIRY;
    return Math.min(Math.max(0, this.#expiryMs), Number.MAX_SAFE_INTEGER);
  }

  #expectNew(): void {
    this.#settle();
    const { bytes, start, end } = this.#key;
    if (this.#db.find(bytes, start, end) !== 0) throw this.#twice(this.#key, this.#input.unitOffset);
  }

  #twice(key: ByteSpan, offset: number): RdbError {
    return new RdbError(`key ${nameOf(key)} comes twice in database ${this.#db.number}`, offset);
  }
}
