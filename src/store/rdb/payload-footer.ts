// Footer of the payloads of DUMP and FUNCTION DUMP: two bytes with the RDB version, and the CRC-64 of everything before
// it.
import { Crc64 } from '../../base/crc64.ts';
import { CHECKSUM_BYTES, PAYLOAD_VERSION_KNOWN, RDB_VERSION, VALKEY_VERSION_KNOWN } from './format.ts';
import type { RdbOutput } from './output.ts';

const VERSION_BYTES = 2;
export const FOOTER_BYTES = VERSION_BYTES + CHECKSUM_BYTES;

const wrongFooter = 'ERR DUMP payload version or checksum are wrong';

export const payloadVersion = (bytes: Uint8Array, end: number): number =>
  bytes[end - FOOTER_BYTES]! | (bytes[end - FOOTER_BYTES + 1]! << 8);

export function endPayload(output: RdbOutput): void {
  output.byte(RDB_VERSION);
  output.byte(0);
  output.end();
}

/** Returns an error text if the footer is wrong, or fewer than `contentMin` bytes precede it. */
export function footerError(
  bytes: Uint8Array,
  start: number,
  end: number,
  contentMin: number,
  versionMax = PAYLOAD_VERSION_KNOWN,
): string | undefined {
  if (end - start < FOOTER_BYTES + contentMin) return wrongFooter;
  const version = payloadVersion(bytes, end);
  if (version > versionMax && version !== VALKEY_VERSION_KNOWN) return wrongFooter;
  const crc = new Crc64();
  crc.update(bytes, start, end - CHECKSUM_BYTES);
  return crc.matches(bytes, end - CHECKSUM_BYTES) ? undefined : wrongFooter;
}
