// Writes all data as an RDB file, in slices between which commands go on. Each key is written as it is when its turn
// comes, a large one from a pin; its later changes are sent after the file.
//
// For a replica that may lack long backlens, the file has an ambiguous stream without its entries. The stream then stays
// pinned until `nextCommands` has returned them.
import type { OpenSpill } from '../../base/interfaces/spill-file.ts';
import { VALKEY_DATED, writeForValkey } from '../../commands/hash/dated.ts';
import { hashesOf, isDatedHash } from '../../commands/hash/values.ts';
import { copyOf } from '../../commands/parts/part.ts';
import { entryCommands, isAmbiguousStream, searchAmbiguousStream } from '../../commands/stream/ambiguous-streams.ts';
import { commandFrame } from '../../resp/frame.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import type { RdbForm, RedisModule } from '../../store/keyspace/value-type.ts';
import { COPY_BYTES, Opcode, VALKEY_WRITTEN } from '../../store/rdb/format.ts';
import { RdbOutput } from '../../store/rdb/output.ts';
import { PinnedKey } from '../../store/rdb/pinned-key.ts';
import { putDatabase, putHead, putKeyHead, type RdbWriteOptions } from '../../store/rdb/writer.ts';
import { KeyWalk } from './key-walk.ts';

/** Size of a chunk, and of a slice of a large key's check. Both take about as long. */
const SLICE_BYTES = 2 * COPY_BYTES;

interface DumpOptions extends Pick<RdbWriteOptions, 'aux' | 'functions'> {
  readonly hasKeys: boolean;
  /** Uses Valkey's own form for hashes whose fields have deadlines, for Valkey from 9 on. */
  readonly isForValkey?: boolean;
  /** Keeps all state of streams, for a backup. A replica may be as old as Redis 7.0, so it gets their plain form. */
  readonly isComplete?: boolean;
  /** See ReplicaTraits. */
  readonly mayLackLongBacklens?: boolean;
  readonly openSpill?: OpenSpill | undefined;
}

/** Does what `TypeValues.write` does. */
type WriteValue = (h: Handle, at: number) => number;

export class Dump extends KeyWalk {
  readonly #keyspace: Keyspace;
  readonly #output = RdbOutput.forSlices(SLICE_BYTES);
  readonly #options: DumpOptions;
  readonly #form: RdbForm;
  /** Large key that is half written. */
  #large: { readonly key: PinnedKey; readonly slices: Iterator<void, 'whole' | 'lacks entries'> } | undefined;
  /** Streams that the file has without their entries. */
  readonly #lacking: Array<{ readonly key: PinnedKey; readonly commands: Iterator<readonly Uint8Array[], void> }> = [];
  /** Number in the file of the database whose keys were written last. */
  #selected = -1;
  #isEnded = false;
  /** Hashes with field deadlines in Redis's form, which no redis-server before 7.4 and no Valkey reads. */
  datedHashes = 0;
  /** Numbers of values that only a redis-server with their module reads. */
  readonly moduleValues = new Map<RedisModule, number>();

  constructor(keyspace: Keyspace, options: DumpOptions) {
    super(keyspace, options.hasKeys);
    this.#options = options;
    this.#form = options.isComplete === true ? 'portable' : 'plain';
    this.#keyspace = keyspace;
    putHead(this.#output, options, options.isForValkey === true ? VALKEY_WRITTEN : undefined);
  }

  /** Returns a full chunk, if there is one. All must be taken before `writeSome`. */
  take(): Uint8Array | undefined {
    return this.#output.ready.shift();
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Writes up to `keys` keys, fewer if a chunk becomes full; or a slice of a large key; or ends the file. */
  writeSome(keys: number): void {
    if (this.#large !== undefined) {
      const { key, slices } = this.#large;
      const { done, value } = key.read(() => slices.next());
      if (done !== true) return;
      this.#large = undefined;
      if (value === 'whole') return key.close();
      const db = this.#selected;
      this.#lacking.push({ key, commands: key.read((h) => this.#entryFrames(key, h, db)) });
      return;
    }
    const number = this.nextDatabase();
    if (number < 0) {
      this.#output.byte(Opcode.end);
      this.#output.end();
      this.#isEnded = true;
      return;
    }
    // A SWAPDB is sent after the file.
    const inFile = this.firstNumberOf(number);
    if (this.#selected !== inFile) {
      this.#selected = inFile;
      putDatabase(this.#output, inFile, this.#keyspace.database(number));
    }
    for (let n = 0; n < keys && !this.#output.isFull; n++) {
      const h = this.nextKey(number);
      if (h === 0) return;
      if (this.#keyspace.pins.isLarge(h)) return this.#pin(h);
      if (this.#options.mayLackLongBacklens === true && isAmbiguousStream(this.#keyspace, h)) return this.#pin(h);
      const write = this.#beginKey(h, this.#form);
      for (let at = write(h, 0); at !== 0;) at = write(h, at);
    }
  }

  /** Returns some of the commands that must follow the file before any change; undefined after the last. */
  nextCommands(): readonly Uint8Array[] | undefined {
    const stream = this.#lacking.at(-1);
    if (stream === undefined) return undefined;
    const { done, value } = stream.key.read(() => stream.commands.next());
    if (done !== true) return value;
    this.#lacking.pop()!.key.close();
    return [];
  }

  /** Releases the pinned keys. Must be called if the dump is given up. */
  close(): void {
    this.#large?.key.close();
    this.#large = undefined;
    for (const { key } of this.#lacking.splice(0)) key.close();
  }

  /** Writes all that comes before the key's value. */
  #beginKey(h: Handle, form: RdbForm): WriteValue {
    const [keyspace, output] = [this.#keyspace, this.#output];
    const isDated = isDatedHash(keyspace, h);
    if (isDated && this.#options.isForValkey === true) {
      putKeyHead(keyspace, output, VALKEY_DATED, h);
      return (value, at) => writeForValkey(hashesOf(keyspace), value, at, output);
    }
    if (isDated) this.datedHashes++;
    const { module, type } = keyspace.definition(h);
    if (module !== undefined) this.moduleValues.set(module, (this.moduleValues.get(module) ?? 0) + 1);
    const values = keyspace.values(type);
    putKeyHead(keyspace, output, values.rdbType(h, form), h);
    return (value, at) => values.write(value, at, output, form);
  }

  #pin(h: Handle): void {
    const key = new PinnedKey(this.#keyspace, h, this.#options.openSpill);
    this.#large = { key, slices: key.read((pinned) => this.#slices(key, pinned)) };
    // The first slice of a list or stream reads all its blocks, which is quick only while none has changed.
    this.writeSome(1);
  }

  *#slices(key: PinnedKey, h: Handle): Generator<void, 'whole' | 'lacks entries'> {
    const lacksEntries =
      this.#options.mayLackLongBacklens === true && (yield* searchAmbiguousStream(this.#keyspace, h));
    const write = this.#beginKey(h, lacksEntries ? 'without-entries' : this.#form);
    for (let at = write(h, 0); at !== 0; at = write(h, at)) yield;
    if (lacksEntries) return 'lacks entries';
    yield* key.check(h, SLICE_BYTES);
    return 'whole';
  }

  *#entryFrames(key: PinnedKey, h: Handle, db: number): Generator<readonly Uint8Array[], void> {
    yield [commandFrame(['SELECT', db])];
    for (const commands of entryCommands(this.#keyspace, h, copyOf(this.#keyspace.keySpan(h))))
      yield commands.map((command) => commandFrame(command));
    for (const slices = key.check(h, SLICE_BYTES); slices.next().done !== true;) yield [];
  }
}
