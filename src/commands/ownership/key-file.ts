// Keys of one step of a move, as an RDB file in chunks.
import type { Handle } from '../../store/keyspace/database.ts';
import { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { RdbError } from '../../store/rdb/error.ts';
import { Opcode, PIECE_BYTES } from '../../store/rdb/format.ts';
import { RdbOutput } from '../../store/rdb/output.ts';
import { RdbReader } from '../../store/rdb/reader.ts';
import { ValueWriter } from '../../store/rdb/value-writer.ts';
import { putHead, putKey } from '../../store/rdb/writer.ts';
import type { CommandContext } from '../context.ts';
import { keySlot } from '../slots.ts';
import type { SlotSet } from './slot-set.ts';

export const FOREIGN_KEY = 'ERR a key does not belong to the slots that move';

/** Size above which the keyspace that a file was read into is not reused. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;

export class KeyFileWriter {
  readonly #keyspace: Keyspace;
  readonly #output = new RdbOutput(2 * PIECE_BYTES);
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
  const { args, keyspace, settings, machineVersion } = context;
  const { hashKey, types } = keyspace;
  const from = context.spareKeyspace ?? new Keyspace({ databases: 1, hashKey, types });
  context.spareKeyspace = undefined;
  try {
    const reader = new RdbReader(from, { settings, machineVersion });
    for (let i = first; i < args.count; i++) reader.feed(args.view(i));
    reader.end();
  } catch (thrown) {
    if (thrown instanceof RdbError) return 'ERR the keys of this step cannot be read';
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
    keyspace.values(type).adopt(db, { bytes, start, end }, from.values(type), key, settings);
    const deadlineMs = from.expiryMs(key);
    if (deadlineMs !== NO_EXPIRY) db.setExpiry(db.find(bytes, start, end), deadlineMs);
    context.dirty++;
  }
  if (from.usedBytes <= KEPT_BYTES_MAX) {
    from.flushAll();
    context.spareKeyspace = from;
  }
  return undefined;
}
