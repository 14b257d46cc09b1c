// Messages about chunks of snapshots between an observer and a member, as heads of peer messages (peer-frame.ts); see
// also feed-messages.ts. This file checks the bytes of both sides before any use.
//
//  observer → member   [8, manifest key, its SHA-256, part, from, bytes at most]   no body; part: 0 manifest, 1 state,
//                                                                                  2 data
//  member → observer   [9, bytes of the whole part, CRC-32, '']                    body: one part, the chunk, unless it
//                                                                                  is empty
//  member → observer   [9, 0, 0, reason why it lacks the chunk]                    no body
import { Packr } from 'msgpackr';
import { isCount } from '../../base/checks.ts';
import { crc32 } from '../../base/crc32.ts';
import { objectKeyError } from '../../base/interfaces/object-store.ts';
import {
  SNAPSHOT_CHUNK_BYTES_MAX,
  CHUNK_PARTS,
  type ChunkAnswer,
  type ChunkRequest,
} from '../../base/interfaces/snapshot-chunks.ts';
import { printable } from '../../base/quoted.ts';
import { headFields } from './feed-messages.ts';

export const CHUNK_REQUEST = 8;
const CHUNK_ANSWER = 9;
const REASON_CHARS_MAX = 500;

const packr = new Packr({ useRecords: false, int64AsType: 'number' });
const NO_BODY: readonly Uint8Array[] = [];

export function encodeChunkRequest({ manifestKey, manifestSha256, part, from, bytesMax }: ChunkRequest): Uint8Array {
  return packr.pack([CHUNK_REQUEST, manifestKey, manifestSha256, CHUNK_PARTS.indexOf(part), from, bytesMax]);
}

/** Returns the request, or a text that says what is wrong. Never throws. */
export function decodeChunkRequest(fields: readonly unknown[], body: readonly Uint8Array[]): ChunkRequest | string {
  const malformed = 'an observer sent a malformed request for a snapshot chunk';
  const [, manifestKey, manifestSha256, partNumber, from, bytesMax] = fields;
  if (fields.length !== 6 || body.length > 0 || !isCount(partNumber) || !isCount(from) || !isCount(bytesMax))
    return malformed;
  if (typeof manifestKey !== 'string' || objectKeyError(manifestKey) !== undefined) return malformed;
  if (typeof manifestSha256 !== 'string' || !/^[0-9a-f]{64}$/.test(manifestSha256)) return malformed;
  const part = CHUNK_PARTS[partNumber];
  if (part === undefined || bytesMax < 1 || bytesMax > SNAPSHOT_CHUNK_BYTES_MAX) return malformed;
  return { manifestKey, manifestSha256, part, from, bytesMax };
}

export function encodeChunkAnswer(answer: ChunkAnswer): {
  readonly head: Uint8Array;
  readonly body: readonly Uint8Array[];
} {
  if ('absent' in answer)
    return {
      head: packr.pack([CHUNK_ANSWER, 0, 0, answer.absent.slice(0, REASON_CHARS_MAX) || 'it is not here']),
      body: NO_BODY,
    };
  const { bytes, totalBytes } = answer;
  return {
    head: packr.pack([CHUNK_ANSWER, totalBytes, crc32(bytes), '']),
    body: bytes.length === 0 ? NO_BODY : [bytes],
  };
}

/** Returns the answer to `request`, or a text that says what is wrong with it. Never throws. */
export function decodeChunkAnswer(
  head: Uint8Array,
  body: readonly Uint8Array[],
  { from, bytesMax }: ChunkRequest,
): ChunkAnswer | string {
  const fields = headFields(head);
  if (fields?.[0] !== CHUNK_ANSWER) return 'it sent a message that is not a snapshot chunk';
  const [, totalBytes, crc, absent] = fields;
  if (!isCount(totalBytes) || !isCount(crc) || typeof absent !== 'string' || body.length > 1)
    return 'it sent a malformed answer';
  if (absent !== '') return { absent: printable(absent, REASON_CHARS_MAX) };
  const bytes = body[0] ?? new Uint8Array(0);
  if (bytes.length > bytesMax || from + bytes.length > totalBytes || (bytes.length === 0 && from < totalBytes)) {
    return `it sent ${bytes.length} bytes from ${from} of ${totalBytes}, where at most ${bytesMax} were asked for`;
  }
  if (crc32(bytes) !== crc) return 'it sent a chunk whose CRC-32 does not match';
  return { bytes, totalBytes };
}
