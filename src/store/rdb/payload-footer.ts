// Footer of the payloads of DUMP and FUNCTION DUMP: two bytes with the RDB version, and the CRC-64 of everything before
// it.
import { Crc64 } from '../../base/crc64.ts';
import type { Old } from '../../old/old.ts';
import { CHECKSUM_BYTES, isValkeyVersion, RDB_VERSION, VALKEY_VERSION_MIN } from './format.ts';
import type { RdbOutput } from './output.ts';

const VERSION_BYTES = 2;
export const FOOTER_BYTES = VERSION_BYTES + CHECKSUM_BYTES;

const wrongFooter = 'ERR DUMP payload version or checksum are wrong';

export const payloadVersion = (bytes: Uint8Array, end: number): number =>
  bytes[end - FOOTER_BYTES]! | (bytes[end - FOOTER_BYTES + 1]! << 8);

export function endPayload(output: RdbOutput, version = RDB_VERSION): void {
  output.byte(version);
  output.byte(version >>> 8);
  output.end();
}

/** Version of Redis 8.8. */
const PORTABLE_REDIS_VERSION = 14;

/**
 * Returns the version as which a payload's value is read, and which every cluster takes. A
 * later version only adds types, so the value is either read correctly or refused for its type.
 */
export const portableVersionOf = (version: number): number =>
  isValkeyVersion(version) ? VALKEY_VERSION_MIN : Math.min(version, PORTABLE_REDIS_VERSION);

/** RESTORE and FUNCTION RESTORE are replicated, so each version that they take anew needs a new machine version. */
function isRestored(version: number, old: Old): boolean {
  if (old.restoreRefusesRdb14 && version === 14) return false;
  if (old.restoreRefusesRdb15And81 && (version === 15 || version === 81)) return false;
  if (old.restoreRefusesRdb16And17 && (version === 16 || version === 17)) return false;
  return version <= 17 || version === 80 || version === 81;
}

/** Returns whether the payload has its checksum, and at least `contentMin` bytes before its footer. */
export function isIntact(bytes: Uint8Array, start: number, end: number, contentMin: number): boolean {
  if (end - start < FOOTER_BYTES + contentMin) return false;
  const crc = new Crc64();
  crc.update(bytes, start, end - CHECKSUM_BYTES);
  return crc.matches(bytes, end - CHECKSUM_BYTES);
}

/** Returns an error text unless the payload is intact, and has a version that RESTORE takes. */
export function footerError(
  bytes: Uint8Array,
  start: number,
  end: number,
  contentMin: number,
  old: Old,
): string | undefined {
  const isTaken = isIntact(bytes, start, end, contentMin) && isRestored(payloadVersion(bytes, end), old);
  return isTaken ? undefined : wrongFooter;
}
