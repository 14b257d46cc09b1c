// Payloads whose listpacks have ambiguous entries (src/store/memory/ambiguous-entries.ts): changes the form of their
// backlens, and knows which form each server reads.
import { StringSpan } from '../../base/string-span.ts';
import { typeIn } from '../../store/keyspace/value-type.ts';
import { AMBIGUOUS_BYTES_MIN, type BacklenForm, withBacklens } from '../../store/memory/ambiguous-entries.ts';
import { RdbError } from '../../store/rdb/error.ts';
import { isValkeyVersion, LZF_RATIO_MAX, RDB_VERSION } from '../../store/rdb/format.ts';
import { EndOfInput, RdbInput } from '../../store/rdb/input.ts';
import { RdbOutput } from '../../store/rdb/output.ts';
import { endPayload, FOOTER_BYTES, isIntact, payloadVersion } from '../../store/rdb/payload-footer.ts';
import { PACKED_DATED_LEADS } from '../hash/dated.ts';
import { RdbHash } from '../hash/hashes.ts';
import { RdbList } from '../list/lists.ts';
import { PACKED } from '../list/nodes.ts';
import { RdbSet } from '../set/sets.ts';
import { RdbStream } from '../stream/layout.ts';
import { RdbZset } from '../zset/zsets.ts';

/** RDB version of Redis 8.8. Every Redis that takes a payload of this version reads short backlens in it. */
const SHORT_BACKLENS_VERSION = 14;
/** Releases of Valkey that read only short backlens. 9.1.240 is the first release candidate of 9.2. */
const SHORT_VALKEYS: ReadonlySet<string> = new Set(['8.0.8', '9.1.0', '9.1.1', '9.1.2', '9.1.240']);
/** First number of Redis that reads only short backlens: the release candidates of 8.8 have 8.7. */
const SHORT_REDIS_SINCE = '8.7';

const STREAM_TYPES: ReadonlySet<number> = new Set(Object.values(RdbStream));
/** Types that are one listpack, each with the number of bytes before it. */
const LEADS: ReadonlyMap<number, number> = new Map([
  [RdbHash.listpack, 0],
  [RdbSet.listpack, 0],
  [RdbZset.listpack, 0],
  ...PACKED_DATED_LEADS,
]);

export const isShortValkey = (version: string): boolean => SHORT_VALKEYS.has(version);

/**
 * Way in which an ambiguous stream reaches a server.
 * long: as a payload with long backlens.
 * short: as a payload of `withShortBacklens`.
 * commands: without its entries, which XADD then adds. Every server takes this, but it is many times as slow.
 */
export type StreamWay = BacklenForm | 'commands';

/** Returns the fastest way that a server is known to take. `info` is its reply to INFO SERVER. */
export function streamWayTo(info: string): StreamWay {
  const versionOf = (server: string): string | undefined =>
    new RegExp(`^${server}_version:(\\S+)`, 'm').exec(info)?.[1];
  const [valkey, redis] = [versionOf('valkey'), versionOf('redis')];
  if (versionOf('holdfast') !== undefined) return 'long';
  if (valkey !== undefined) return isShortValkey(valkey) ? 'commands' : 'long';
  if (redis === undefined) return 'commands';
  return redis.localeCompare(SHORT_REDIS_SINCE, 'en', { numeric: true }) < 0 ? 'long' : 'short';
}

/** Moves the input to each listpack of a value in turn. The caller must read it. */
function* listpacksIn(type: number, input: RdbInput): Generator<void> {
  const lead = LEADS.get(type);
  if (lead !== undefined) yield input.skip(lead);
  else if (STREAM_TYPES.has(type)) for (let left = input.length(); left > 0; left--) yield input.skipString();
  else if (type === RdbList.quicklist2)
    for (let left = input.length(); left > 0; left--) {
      if (input.length() === PACKED) yield;
      else input.skipString();
    }
}

/** Returns undefined if no backlen has the other form. So it does for a damaged payload, which RESTORE then refuses. */
function rewritten(form: BacklenForm, payload: Uint8Array, version?: number): Uint8Array | undefined {
  if (payload.length * LZF_RATIO_MAX < AMBIGUOUS_BYTES_MIN) return undefined;
  const ownVersion = payloadVersion(payload, payload.length);
  const value = payload.subarray(0, -FOOTER_BYTES);
  const [input, span] = [new RdbInput(false), new StringSpan()];
  let output: RdbOutput | undefined;
  let copied = 0;
  input.add(value);
  try {
    for (const places = listpacksIn(typeIn(isValkeyVersion(ownVersion), input.byte()), input); !places.next().done;) {
      const from = input.offset;
      input.string(span);
      const listpack = withBacklens(form, span.bytes, span.start, span.end);
      if (listpack === undefined) continue;
      output ??= RdbOutput.forPayload();
      output.bytes(value, copied, from);
      output.string(listpack, 0, listpack.length);
      copied = input.offset;
    }
  } catch (thrown) {
    if (thrown instanceof EndOfInput || thrown instanceof RdbError) return undefined;
    throw thrown;
  }
  if (output === undefined || !isIntact(payload, 0, payload.length, 1)) return undefined;
  output.bytes(value, copied, value.length);
  endPayload(output, version ?? ownVersion);
  return Buffer.concat(output.ready);
}

/** Returns the payload as RESTORE takes it, or undefined if it has no short backlen. */
export const withLongBacklens = (payload: Uint8Array): Uint8Array | undefined => rewritten('long', payload);

/**
 * Returns the payload as Redis 8.8.0 would write it, or undefined if it has no long backlen. Every Redis from 8.8 on
 * reads the result, and all other servers refuse its version, so none can misread it.
 */
export const withShortBacklens = (payload: Uint8Array): Uint8Array | undefined =>
  rewritten('short', payload, SHORT_BACKLENS_VERSION);

/** Undoes `withShortBacklens` for one of Holdfast's own payloads, or returns undefined if there is nothing to undo. */
export const withLongBacklensAgain = (payload: Uint8Array): Uint8Array | undefined =>
  payloadVersion(payload, payload.length) === RDB_VERSION ? undefined : rewritten('long', payload, RDB_VERSION);
