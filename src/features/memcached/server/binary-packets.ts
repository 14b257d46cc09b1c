// Packets of memcached's binary protocol: the header of a request, and the writing of responses.
//
// Header, big-endian; extras, key and value follow:
//    0   1   0x80 in a request, 0x81 in a response
//    1   1   opcode
//    2   2   length of the key
//    4   1   length of the extras
//    6   2   status of a response
//    8   4   length of extras, key and value together
//   12   4   opaque, which the response repeats
//   16   8   cas
import type { Output } from './request.ts';

export const HEADER_BYTES = 24;
export const REQUEST_MAGIC = 0x80;
const RESPONSE_MAGIC = 0x81;
const TWO_32 = 0x1_0000_0000;

export interface Header {
  readonly opcode: number;
  readonly keyLength: number;
  readonly extrasLength: number;
  readonly bodyLength: number;
  readonly opaque: number;
  readonly cas: bigint;
}

export const readHeader = (bytes: Buffer, at: number): Header => ({
  opcode: bytes.readUInt8(at + 1),
  keyLength: bytes.readUInt16BE(at + 2),
  extrasLength: bytes.readUInt8(at + 4),
  bodyLength: bytes.readUInt32BE(at + 8),
  opaque: bytes.readUInt32BE(at + 12),
  cas: bytes.readBigUInt64BE(at + 16),
});

/** Status and text of a response that is no success. */
export type Failure = readonly [status: number, text: string];

export const Failures = {
  notFound: [0x01, 'Not found'],
  exists: [0x02, 'Data exists for key.'],
  tooLarge: [0x03, 'Too large.'],
  invalid: [0x04, 'Invalid arguments'],
  notStored: [0x05, 'Not stored.'],
  notNumber: [0x06, 'Non-numeric server-side value for incr or decr'],
  auth: [0x20, 'Auth failure.'],
  unknown: [0x81, 'Unknown command'],
} as const satisfies Record<string, Failure>;

const OUT_OF_MEMORY = 0x82;
const INTERNAL_ERROR = 0x84;
const TEMPORARY_FAILURE = 0x86;

/** Returns the failure for an error reply of the session. Only a command that was not applied is temporary. */
export function failureOf(error: string): Failure {
  const code = error.slice(0, error.indexOf(' '));
  if (code === 'WRONGPASS' || code === 'NOAUTH') return Failures.auth;
  if (code === 'NOPERM') return [Failures.auth[0], error];
  if (code === 'OOM') return [OUT_OF_MEMORY, 'Out of memory'];
  return [['CLUSTERDOWN', 'LOADING', 'MISCONF'].includes(code ?? '') ? TEMPORARY_FAILURE : INTERNAL_ERROR, error];
}

export interface Response {
  readonly status?: number;
  readonly cas?: number;
  /** Flags of an item, the only extras that a response has. */
  readonly flags?: number;
  readonly key?: string;
  /** Text is latin1. */
  readonly value?: string | Uint8Array;
}

export function respond(output: Output, { opcode, opaque }: Header, response: Response): void {
  const { status = 0, cas = 0, flags, key = '', value = '' } = response;
  const extrasLength = flags === undefined ? 0 : 4;
  const head = Buffer.allocUnsafe(HEADER_BYTES + extrasLength);
  head.writeUInt8(RESPONSE_MAGIC, 0);
  head.writeUInt8(opcode, 1);
  head.writeUInt16BE(key.length, 2);
  head.writeUInt16BE(extrasLength << 8, 4);
  head.writeUInt16BE(status, 6);
  head.writeUInt32BE(extrasLength + key.length + value.length, 8);
  head.writeUInt32BE(opaque, 12);
  head.writeUInt32BE(Math.floor(cas / TWO_32), 16);
  head.writeUInt32BE(cas >>> 0, 20);
  if (flags !== undefined) head.writeUInt32BE(flags, HEADER_BYTES);
  output.raw(head, 0, head.length);
  output.rawText(key);
  if (typeof value === 'string') output.rawText(value);
  else output.raw(value, 0, value.length);
}

export function respondFailure(output: Output, header: Header, [status, value]: Failure): void {
  respond(output, header, { status, value });
}
