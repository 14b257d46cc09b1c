// Keys of one step of a move, as an RDB file in chunks. RDB has no place for the trailer of a memcached item, so an AUX
// field behind the key has it, followed by the key's name.
import type { SlotSet } from '../../../base/slot-set.ts';
import { keySlot } from '../../../commands/cluster/slots.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { fitsItem, isItem, setTrailer, trailerOf } from '../../../commands/string/items.ts';
import type { Handle } from '../../../store/keyspace/database.ts';
import { ITEM_TRAILER_BYTES, ItemState, readTrailer, writeTrailer } from '../../../store/keyspace/item.ts';
import { Keyspace } from '../../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../../store/keyspace/record.ts';
import { ValueType } from '../../../store/keyspace/types.ts';
import { RdbError } from '../../../store/rdb/error.ts';
import { Opcode, COPY_BYTES } from '../../../store/rdb/format.ts';
import { RdbOutput } from '../../../store/rdb/output.ts';
import { RdbReader } from '../../../store/rdb/reader.ts';
import { ValueWriter } from '../../../store/rdb/value-writer.ts';
import { putHead, putKey } from '../../../store/rdb/writer.ts';
import { slotsOf } from './part.ts';

export const FOREIGN_KEY = 'ERR a key does not belong to the slots that move';
const UNREADABLE = 'ERR the keys of this step cannot be read';

const ITEM_FIELD = 'holdfast-item';

/** Size above which the keyspace that a file was read into is not reused. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;

export class KeyFileWriter {
  readonly #keyspace: Keyspace;
  readonly #output = new RdbOutput(2 * COPY_BYTES);
  readonly #values: ValueWriter;
  readonly #written = new Set<Handle>();

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
    this.#values = new ValueWriter(keyspace, this.#output);
    putHead(this.#output, { aux: [] });
  }

  get keys(): number {
    return this.#written.size;
  }

  /** Size of the full chunks. */
  get bytes(): number {
    return this.#output.written;
  }

  /** Writes the key with its whole value, unless the file has it. The keyspace must not change before `end`. */
  add(key: Handle): void {
    if (this.#written.has(key)) return;
    this.#written.add(key);
    putKey(this.#keyspace, this.#output, this.#values, key);
    while (!this.#values.isDone) this.#values.more();
    if (isItem(this.#keyspace, key)) this.#addTrailer(key);
  }

  #addTrailer(key: Handle): void {
    const trailer = trailerOf(this.#keyspace, key, false);
    // A delayed flush was asked of this shard, and must not empty another.
    if ((trailer.state & ItemState.flush) !== 0) return;
    const { bytes, start, end } = this.#keyspace.keySpan(key);
    const field = Buffer.concat([new Uint8Array(ITEM_TRAILER_BYTES), bytes.subarray(start, end)]);
    writeTrailer(field, 0, trailer);
    this.#output.byte(Opcode.aux);
    this.#output.text(ITEM_FIELD);
    this.#output.string(field, 0, field.length);
  }

  end(): readonly Uint8Array[] {
    this.#output.byte(Opcode.end);
    this.#output.end();
    return this.#output.ready;
  }
}

/**
 * Stores the keys of the file in the arguments from `first` on, in place of older values. Returns an error text if the
 * file is damaged or has a key outside `slots`. The file is read into another keyspace first, so that a damaged one
 * leaves no half value among the data.
 */
export function loadKeyFile(context: CommandContext, first: number, slots: SlotSet): string | undefined {
  const { args, keyspace, settings } = context;
  const { hashKey, types } = keyspace;
  const from = slotsOf(context).spareKeyspace ?? new Keyspace({ databases: 1, hashKey, types });
  slotsOf(context).spareKeyspace = undefined;
  const trailers: Uint8Array[] = [];
  const lastFields = { name: ITEM_FIELD, take: (field: Uint8Array) => void trailers.push(Buffer.from(field)) };
  try {
    const reader = new RdbReader(from, { settings, old: context.old, lastFields });
    for (let i = first; i < args.count; i++) reader.feed(args.view(i));
    reader.end();
  } catch (thrown) {
    if (thrown instanceof RdbError) return UNREADABLE;
    throw thrown;
  }
  const [source, db] = [from.database(0), keyspace.database(0)];
  for (let position = 0; position < source.size; position++) {
    const key = source.at(position);
    const { bytes, start, end } = from.keySpan(key);
    if (!slots.has(keySlot(bytes, start, end))) return FOREIGN_KEY;
    const old = db.find(bytes, start, end);
    if (old !== 0) db.remove(old);
    const type = from.type(key);
    keyspace.values(type).adopt(db, { bytes, start, end }, from.values(type), key, settings, context.old);
    const deadlineMs = from.expiryMs(key);
    if (deadlineMs !== NO_EXPIRY) db.setExpiry(db.find(bytes, start, end), deadlineMs);
    context.dirty++;
  }
  for (const field of context.old.moveDropsItemTrailers ? [] : trailers) {
    const isOfFile = field.length >= ITEM_TRAILER_BYTES && source.find(field, ITEM_TRAILER_BYTES, field.length) !== 0;
    const key = isOfFile ? db.find(field, ITEM_TRAILER_BYTES, field.length) : 0;
    if (key === 0 || keyspace.type(key) !== ValueType.string || !fitsItem(keyspace, key)) return UNREADABLE;
    setTrailer(keyspace, db, key, readTrailer(field, 0));
  }
  if (from.usedBytes <= KEPT_BYTES_MAX) {
    // A flush would release the segment, and a new one for each step costs a garbage collection.
    while (source.size > 0) source.remove(source.at(source.size - 1));
    slotsOf(context).spareKeyspace = from;
  }
  return undefined;
}
