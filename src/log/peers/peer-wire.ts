// Layer between the frames of an open peer connection (peer-frame.ts) and its socket: seals outgoing frames in records,
// and accepts only sealed ones. The handshake agrees on it (peer-handshake.ts) and provides a key for each direction.
// Over TLS there are no keys, and frames are sent as they are.
//
//  offset size
//   0     4   bytes of frames, 1 to MAC_RECORD_BYTES_MAX
//   4    16   MAC
//  20     …   whole frames, encrypted if the handshake has agreed on that
//
// The cipher is AES-256-GCM; frames that are not encrypted are its additional data. The nonce is the number of the
// record in its direction (u64, then zeros), and no other direction or connection has the same key. So no nonce repeats
// under a key, and a record that was changed, omitted, repeated or moved ends the connection before any of it is
// decoded.
//
// After the record with which a key has encrypted KEY_BYTES_MAX, both sides replace it by HMAC(key, NEXT_KEY_LABEL).
//
// Hot: each call of write() makes a single record.
import { createCipheriv, createDecipheriv, createHmac, createSecretKey, type KeyObject } from 'node:crypto';
import type { Socket } from 'node:net';
import { KiB, PEER_CHUNK_BYTES_MAX } from '../../base/limits.ts';
import { readUint32, writeUint32 } from '../../base/uint.ts';
import { descriptorOf, isEncrypted, writeAllDirectly } from '../../platform/direct-write.ts';
import { PEER_FRAME_HEADER_BYTES, type FrameDecoder } from './peer-frame.ts';

const CIPHER = 'aes-256-gcm';
const MAC_BYTES = 16;
export const MAC_RECORD_HEADER_BYTES = 4 + MAC_BYTES;
/** Size of the largest frame. */
export const MAC_RECORD_BYTES_MAX = PEER_FRAME_HEADER_BYTES + PEER_CHUNK_BYTES_MAX;
const NONCE_BYTES = 12;
/** Size below which a record's frames are copied together: one buffer is cheaper to encrypt and write than several. */
const GATHER_BELOW_BYTES = 4 * KiB;
/** Bytes that one key encrypts. A connection may last for years, and RFC 8446, 5.5, allows AES-GCM about 2^38. */
const KEY_BYTES_MAX = 2 ** 36;
const NEXT_KEY_LABEL = 'holdfast peer 1: next key\n';

/** Keys for both directions, 32 bytes each. */
export interface WireKeys {
  readonly sending: Uint8Array;
  readonly receiving: Uint8Array;
  /** False if the frames only get a MAC. */
  readonly encrypts: boolean;
}

/** Seals or opens the records of one direction, in order. */
export class RecordCipher {
  #key: KeyObject;
  readonly #encrypts: boolean;
  readonly #keyBytesMax: number;
  /** Bytes that #key has encrypted or decrypted. */
  #keyBytes = 0;
  readonly #nonce = Buffer.alloc(NONCE_BYTES);
  /** Number of the next record. */
  #number = 0;

  constructor(key: Uint8Array, encrypts: boolean, keyBytesMax = KEY_BYTES_MAX) {
    this.#key = createSecretKey(key);
    this.#encrypts = encrypts;
    this.#keyBytesMax = keyBytesMax;
  }

  /** Returns the record of these frames, as buffers to be written one after another. */
  seal(frames: readonly Uint8Array[]): readonly Uint8Array[] {
    let bytes = 0;
    for (const { length } of frames) bytes += length;
    const gather = bytes < GATHER_BELOW_BYTES;
    let pieces = gather && frames.length > 1 ? [Buffer.concat(frames, bytes)] : frames;
    const cipher = createCipheriv(CIPHER, this.#key, this.#nonce);
    this.#advance(bytes);
    if (this.#encrypts) pieces = pieces.map((piece) => cipher.update(piece));
    else for (const piece of pieces) cipher.setAAD(piece);
    cipher.final();
    const header = Buffer.allocUnsafe(MAC_RECORD_HEADER_BYTES + (gather ? bytes : 0));
    writeUint32(header, 0, bytes);
    header.set(cipher.getAuthTag(), 4);
    if (!gather) return [header, ...pieces];
    header.set(pieces[0]!, MAC_RECORD_HEADER_BYTES);
    return [header];
  }

  /** Returns the frames of a record; undefined: its MAC is wrong. */
  open(sealed: Uint8Array, mac: Uint8Array): Uint8Array | undefined {
    const decipher = createDecipheriv(CIPHER, this.#key, this.#nonce);
    this.#advance(sealed.length);
    decipher.setAuthTag(mac);
    let frames = sealed;
    if (this.#encrypts) frames = decipher.update(sealed);
    else decipher.setAAD(sealed);
    try {
      decipher.final();
    } catch {
      return undefined;
    }
    return frames;
  }

  /** Sets the nonce and the key for the record that follows one of `bytes`. */
  #advance(bytes: number): void {
    const number = ++this.#number;
    this.#nonce.writeUInt32LE(number >>> 0, 0);
    this.#nonce.writeUInt32LE(Math.floor(number / 2 ** 32), 4);
    if (this.#encrypts) this.#keyBytes += bytes;
    if (this.#keyBytes < this.#keyBytesMax) return;
    this.#key = createSecretKey(createHmac('sha256', this.#key).update(NEXT_KEY_LABEL).digest());
    this.#keyBytes = 0;
  }
}

export class PeerWire {
  readonly #socket: Socket;
  /** Descriptor for writes past the stream; −1 if there must be none. */
  readonly #fd: number;
  readonly #decoder: FrameDecoder;
  readonly #sending: RecordCipher | undefined;
  readonly #receiving: RecordCipher | undefined;
  /** Protection of the frames. authenticated: they can be read on their way, but not changed. */
  readonly protection: 'tls' | 'encrypted' | 'authenticated' | 'plain';

  // Record being read: its header, then its frames if they span several chunks.
  readonly #header = Buffer.alloc(MAC_RECORD_HEADER_BYTES);
  readonly #mac = this.#header.subarray(4);
  #headerFill = 0;
  #record: Uint8Array | undefined;
  #recordFill = 0;

  constructor(socket: Socket, decoder: FrameDecoder, keys: WireKeys | undefined) {
    this.#socket = socket;
    this.#fd = isEncrypted(socket) ? -1 : descriptorOf(socket);
    this.#decoder = decoder;
    if (isEncrypted(socket)) this.protection = 'tls';
    else if (keys === undefined) this.protection = 'plain';
    else this.protection = keys.encrypts ? 'encrypted' : 'authenticated';
    if (keys === undefined) return;
    this.#sending = new RecordCipher(keys.sending, keys.encrypts);
    this.#receiving = new RecordCipher(keys.receiving, keys.encrypts);
  }

  get isUnencrypted(): boolean {
    return this.protection === 'authenticated' || this.protection === 'plain';
  }

  /**
   * Writes whole frames, together no larger than the largest single one. Returns true if the kernel has taken them all;
   * otherwise `done` is called once it has, or with an error.
   */
  write(frames: readonly Uint8Array[], done?: (error?: Error | null) => void): boolean {
    const socket = this.#socket;
    const buffers = this.#sending?.seal(frames) ?? frames;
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
      const frames = this.#receiving.open(record, this.#mac);
      if (frames === undefined) return this.#fail('the MAC of a record is wrong');
      const error = this.#decoder.push(frames);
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
