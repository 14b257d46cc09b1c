// Payload of DUMP and RESTORE: RDB type, value, two bytes of RDB version, CRC-64 of everything before it.
import { lacksType } from '../../old/arrivals.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { Keyspace } from '../../store/keyspace/keyspace.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { moduleIdsOf, type RdbForm, typeIn } from '../../store/keyspace/value-type.ts';
import { RdbError } from '../../store/rdb/error.ts';
import { headerOf, isValkeyVersion, Opcode, RdbType } from '../../store/rdb/format.ts';
import { RdbOutput } from '../../store/rdb/output.ts';
import { endPayload, payloadVersion, portableVersionOf } from '../../store/rdb/payload-footer.ts';
import { RdbReader } from '../../store/rdb/reader.ts';
import { ValueWriter } from '../../store/rdb/value-writer.ts';
import { MISSING_TYPES, NEWER_MISSING_TYPES } from '../../store/rdb/walk.ts';
import type { WorkingMemory } from '../common/working-memory.ts';
import type { CommandContext } from '../context.ts';
import { DATED_TYPES } from '../hash/dated.ts';
import { RdbStream } from '../stream/layout.ts';
import { withShortBacklens } from './ambiguous-payloads.ts';
import { plainValueOf } from './compact-hash.ts';

/** Larger keyspaces are not reused for the next payload. */
const KEPT_BYTES_MAX = 256 * 1024;

const badData = 'ERR Bad data format';

export function payloadOf(
  keyspace: Keyspace,
  h: Handle,
  form: RdbForm = 'stored',
  working?: WorkingMemory,
): Uint8Array {
  const output = RdbOutput.forPayload();
  const writer = new ValueWriter(keyspace, output, form);
  const parts: Uint8Array[] = [];
  output.byte(writer.rdbType(h));
  writer.begin(h);
  while (!writer.isDone) {
    for (const part of output.ready.splice(0)) parts.push(part);
    writer.more();
    working?.need(output.position, output.position);
  }
  endPayload(output);
  for (const part of output.ready) parts.push(part);
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts);
}

/**
 * Returns a payload that no server can misread, for a client that may give it to any. A script can store a portable one,
 * so a change of its bytes needs a new machine version.
 */
export function payloadForAnyServer(
  keyspace: Keyspace,
  h: Handle,
  form: 'portable' | 'plain',
  working?: WorkingMemory,
): Uint8Array {
  const payload = payloadOf(keyspace, h, form, working);
  return (keyspace.type(h) === ValueType.stream ? withShortBacklens(payload) : undefined) ?? payload;
}

export type PayloadSurroundings = Pick<CommandContext, 'keyspace' | 'settings' | 'old'>;

/** Reads payloads into a keyspace of its own, so that a damaged one leaves nothing among the data. */
export class PayloadReader {
  #keyspace: Keyspace | undefined;

  /** Passes the value to `take`. The footer must have been checked. Returns an error text if the payload is damaged. */
  read(
    bytes: Uint8Array,
    start: number,
    end: number,
    { keyspace: { hashKey, types }, settings, old }: PayloadSurroundings,
    take: (keyspace: Keyspace, h: Handle) => void,
  ): string | undefined {
    const version = portableVersionOf(payloadVersion(bytes, end));
    const value = plainValueOf(bytes.subarray(start, end), old);
    const type = typeIn(isValkeyVersion(version), value[0]!);
    const known = types.filter(({ name }) => !lacksType(old, name));
    const isKnownModule =
      type === RdbType.module &&
      known
        .flatMap((each) => moduleIdsOf(each, old))
        .some((id) => id.every((byte, i) => bytes[start + 1 + i] === byte));
    if (old.restoreNamesNoTypeOfRedis812 && type in NEWER_MISSING_TYPES) return badData;
    const missing = isKnownModule ? undefined : MISSING_TYPES[type];
    if (missing !== undefined) return `${badData}: it holds ${missing.one}, which Holdfast does not have yet`;
    if (old.restoreRefusesStreamsAndFieldDeadlines && [...Object.values(RdbStream), ...DATED_TYPES].includes(type))
      return badData;
    // With a known hash key, a payload could have members that all collide.
    const keyspace = this.#keyspace ?? new Keyspace({ databases: 1, hashKey, types });
    this.#keyspace = undefined;
    // Wrap the payload as an RDB file with one key, whose name is empty.
    const reader = new RdbReader(keyspace, { settings, old });
    try {
      reader.feed(Buffer.from(headerOf(version), 'latin1'));
      reader.feed(Uint8Array.of(value[0]!, 0));
      reader.feed(value.subarray(1));
      reader.feed(Uint8Array.of(Opcode.end, 0, 0, 0, 0, 0, 0, 0, 0));
      if (reader.end().keys !== 1) return badData;
    } catch (thrown) {
      if (thrown instanceof RdbError) return badData;
      throw thrown;
    }
    const db = keyspace.database(0);
    const h = db.at(0);
    // A crafted payload may have its value behind another first byte.
    if (!known.some((each) => each.type === keyspace.type(h))) return badData;
    take(keyspace, h);
    if (keyspace.usedBytes <= KEPT_BYTES_MAX) {
      db.remove(h);
      this.#keyspace = keyspace;
    }
    return undefined;
  }
}
