// Layer between the frames of an open peer connection (peer-frame.ts) and its socket: seals outgoing frames, and
// accepts only sealed ones. The handshake agrees on it (peer-handshake.ts) and provides a key for each direction.
// Over TLS there are no keys, and frames are sent as they are.
//
//  offset size
//   0     4   bytes of frames, 1 to MAC_RECORD_BYTES_MAX
//   4    16   MAC
//  20     …   whole frames
//
// The MAC is that of AES-256-GCM over the frames, with nothing encrypted; its nonce is the number of the record in its
// direction (u64, then zeros). So a record that was changed, omitted, repeated or moved ends the connection before any
// of it is decoded.
//
// Hot: each call of write() makes a single record.
import { createCipheriv, createSecretKey, timingSafeEqual, type KeyObject } from 'node:crypto';
import type { Socket } from 'node:net';
import { KiB, PEER_CHUNK_BYTES_MAX } from '../../base/limits.ts';
import { readUint32, writeUint32 } from '../../base/uint.ts';
import { descriptorOf, isEncrypted, writeAllDirectly } from '../../platform/direct-write.ts';
import { PEER_FRAME_HEADER_BYTES, type FrameDecoder } from './peer-frame.ts';

const MAC_BYTES = 16;
export const MAC_RECORD_HEADER_BYTES = 4 + MAC_BYTES;
/** Size of the largest frame. */
export const MAC_RECORD_BYTES_MAX = PEER_FRAME_HEADER_BYTES + PEER_CHUNK_BYTES_MAX;
const NONCE_BYTES = 12;
/** Size below which a record's frames are copied behind its header: one buffer is cheaper to write than two. */
const GATHER_BELOW_BYTES = 4 * KiB;

/** Keys for both directions, 32 bytes each. */
export interface WireKeys {
  readonly sending: Uint8Array;
  readonly receiving: Uint8Array;
}

/** Computes the MACs of one direction, in order. */
class RecordMac {
  readonly #key: KeyObject;
  readonly #nonce = Buffer.alloc(NONCE_BYTES);
  #number = 0;

  constructor(key: Uint8Array) {
    this.#key = createSecretKey(key);
  }

  next(pieces: readonly Uint8Array[]): Buffer {
    const number = this.#number++;
    this.#nonce.writeUInt32LE(number >>> 0, 0);
    this.#nonce.writeUInt32LE(Math.floor(number / 2 ** 32), 4);
    const cipher = createCipheriv('aes-256-gcm', this.#key, this.#nonce);
    for (const piece of pieces) cipher.setAAD(piece);
    cipher.final();
    return cipher.getAuthTag();
  }
}

export class PeerWire {
  readonly #socket: Socket;
  /** Descriptor for writes past the stream; −1 if there must be none. */
  readonly #fd: number;
  readonly #decoder: FrameDecoder;
  readonly #sending: RecordMac | undefined;
  readonly #receiving: RecordMac | undefined;

  // Record being read: its header, then its frames if they span several chunks.
  readonly #header = Buffer.alloc(MAC_RECORD_HEADER_BYTES);
  #headerFill = 0;
  #record: Uint8Array | undefined;
  #recordFill = 0;

  constructor(socket: Socket, decoder: FrameDecoder, keys: WireKeys | undefined) {
    this.#socket = socket;
    this.#fd = isEncrypted(socket) ? -1 : descriptorOf(socket);
    this.#decoder = decoder;
    if (keys === undefined) return;
    this.#sending = new RecordMac(keys.sending);
    this.#receiving = new RecordMac(keys.receiving);
  }

  /**
   * Writes whole frames, together no larger than the largest single one. Returns true if the kernel has taken them all;
   * otherwise `done` is called once it has, or with an error.
   */
  write(frames: readonly Uint8Array[], done?: (error?: Error | null) => void): boolean {
    const socket = this.#socket;
    const buffers = this.#sending === undefined ? frames : sealed(this.#sending, frames);
    const isEmpty = this.#fd >= 0 && socket.writable && socket.writableLength === 0;
    const rest = isEmpty ? after(buffers, writeAllDirectly(this.#fd, buffers)) : buffers;
    if (rest.length === 0) return true;
    socket.cork();
    rest.forEach((buffer, i) => socket.write(buffer, i === rest.length - 1 ? done : undefined));
    socket.uncork();
    return false;
  }

  /** Takes received bytes; returns a fault or undefined, like FrameDecoder.push. */
  push(chunk: Uint8Array): string | undefined {
    if (this.#receiving === undefined) return this.#decoder.push(chunk);
    let at = 0;
    while (at < chunk.length) {
      if (this.#headerFill < MAC_RECORD_HEADER_BYTES) {
        while (this.#headerFill < MAC_RECORD_HEADER_BYTES && at < chunk.length)
          this.#header[this.#headerFill++] = chunk[at++]!;
        if (this.#headerFill < MAC_RECORD_HEADER_BYTES) break;
        const claimed = readUint32(this.#header, 0);
        if (claimed < 1 || claimed > MAC_RECORD_BYTES_MAX) return this.#fail(`a record claims ${claimed} bytes`);
        continue;
      }
      const bytes = readUint32(this.#header, 0);
      const available = Math.min(bytes - this.#recordFill, chunk.length - at);
      let record = chunk.subarray(at, at + available);
      at += available;
      if (available < bytes) {
        this.#record ??= Buffer.allocUnsafeSlow(bytes);
        this.#record.set(record, this.#recordFill);
        this.#recordFill += available;
        if (this.#recordFill < bytes) break;
        record = this.#record;
      }
      this.#headerFill = 0;
      this.#record = undefined;
      this.#recordFill = 0;
      if (!timingSafeEqual(this.#receiving.next([record]), this.#header.subarray(4)))
        return this.#fail('the MAC of a record is wrong');
      const error = this.#decoder.push(record);
      if (error !== undefined) return error;
    }
    return undefined;
  }

  #fail(error: string): string {
    this.#decoder.stop();
    return error;
  }
}

/** Returns the buffers without their first `bytes`. */
function after(buffers: readonly Uint8Array[], bytes: number): readonly Uint8Array[] {
  let left = bytes;
  for (let i = 0; i < buffers.length; i++) {
    const buffer = buffers[i]!;
    if (left < buffer.length) return [buffer.subarray(left), ...buffers.slice(i + 1)];
    left -= buffer.length;
  }
  return [];
}

function sealed(mac: RecordMac, frames: readonly Uint8Array[]): readonly Uint8Array[] {
  let bytes = 0;
  for (const { length } of frames) bytes += length;
  const gather = bytes < GATHER_BELOW_BYTES;
  const header = Buffer.allocUnsafe(MAC_RECORD_HEADER_BYTES + (gather ? bytes : 0));
  writeUint32(header, 0, bytes);
  mac.next(frames).copy(header, 4);
  if (!gather) return [header, ...frames];
  let at = MAC_RECORD_HEADER_BYTES;
  for (const frame of frames) {
    header.set(frame, at);
    at += frame.length;
  }
  return [header];
}
