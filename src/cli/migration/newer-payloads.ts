// Translates a source's RESTORE with a payload of Redis 8.10, Valkey 9.2 or a later release, so that a cluster of an
// earlier release takes it. The payload gets the footer of an earlier release, with a new checksum: Redis 8.10 replicates
// HIMPORT as a RESTORE without one. A compact hash becomes a plain one. The cluster refuses an unknown type.
// Short backlens, in a payload of any release, become long ones.
import { Crc64 } from '../../base/crc64.ts';
import type { Arg } from '../../client/resp-client.ts';
import { withLongBacklens } from '../../commands/dump/ambiguous-payloads.ts';
import { plainValueOf } from '../../commands/dump/compact-hash.ts';
import { Args } from '../../resp/args.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import { typeIn } from '../../store/keyspace/value-type.ts';
import { nameOf } from '../../store/rdb/error.ts';
import { CHECKSUM_BYTES, isValkeyVersion } from '../../store/rdb/format.ts';
import { FOOTER_BYTES, payloadVersion, portableVersionOf } from '../../store/rdb/payload-footer.ts';
import { type MissingType, NEWER_MISSING_TYPES } from '../../store/rdb/walk.ts';

/** Syntax: RESTORE key ttl payload [options]. Returns undefined if the payload can stay as it is. */
export function restoreInstead(args: Args): Arg[][] | undefined {
  if (args.count < 4 || args.length(3) <= FOOTER_BYTES) return undefined;
  const version = payloadVersion(args.bytes, args.end(3));
  const isNewer = portableVersionOf(version) !== version;
  const portable = isNewer ? withFooter(plainValueOf(args.view(3)), portableVersionOf(version)) : undefined;
  const payload = withLongBacklens(portable ?? args.view(3)) ?? portable;
  if (payload === undefined) return undefined;
  const options = Array.from({ length: args.count - 4 }, (_, i) => args.copy(4 + i));
  return [['RESTORE', args.copy(1), args.copy(2), payload, ...options]];
}

/** Returns the key and type of a source's RESTORE that the cluster would refuse without naming the type. */
export function unsupportedRestore({
  name,
  bytes,
}: {
  readonly name: string;
  readonly bytes: Uint8Array;
}): { readonly key: string; readonly type: MissingType } | undefined {
  if (name !== 'restore' && name !== 'restore-asking') return undefined;
  const args = new Args();
  parseRequestInto(args, bytes, 0, bytes.length);
  if (args.count < 4 || args.length(3) <= FOOTER_BYTES) return undefined;
  const isValkey = isValkeyVersion(payloadVersion(args.bytes, args.end(3)));
  const type = NEWER_MISSING_TYPES[typeIn(isValkey, args.bytes[args.start(3)]!)];
  return type && { key: nameOf({ bytes: args.bytes, start: args.start(1), end: args.end(1) }), type };
}

function withFooter(value: Uint8Array, version: number): Uint8Array {
  const payload = new Uint8Array(value.length + FOOTER_BYTES);
  payload.set(value);
  payload[value.length] = version;
  const crc = new Crc64();
  crc.update(payload, 0, payload.length - CHECKSUM_BYTES);
  crc.write(payload, payload.length - CHECKSUM_BYTES);
  return payload;
}
