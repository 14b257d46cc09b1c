// The floor's log and replication. An entry commits when two of the three processes have synced it.
//
// Entry: u32 length, u32 index, u32 commit index, u32 CRC-32 of the rest, SETs as clients sent them.
// Acknowledgement: u32 index. Frame between peers: u32 length, either of those under AES-256-GCM, 16 bytes of tag.
import crypto from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import zlib from 'node:zlib';
import { listen, send } from './sockets.mjs';

/** @typedef {import('./sockets.mjs').Socket} Socket */

export const HEAD_BYTES = 16;
const INDEX_AT = 4;
const COMMIT_AT = 8;
const CRC_AT = 12;
const LENGTH_BYTES = 4;
const TAG_BYTES = 16;
const LOG_FILE = 'log';
const LOG_BYTES = 64 << 20;
const WRITE_BYTES_MAX = 16 << 20;
const BLOCK_BYTES = 4096;
const MALLOC_ALIGNMENT = 16;
/** The key protects nothing: only the cost of the cipher is of interest. */
const KEY = Buffer.alloc(32, 7);

/**
 * Returns memory that is aligned for O_DIRECT. JavaScript cannot see an address, so a read tests each offset.
 * @param {number} fd
 */
function alignedFor(fd) {
  const memory = new ArrayBuffer(WRITE_BYTES_MAX + BLOCK_BYTES);
  for (let offset = 0; offset < BLOCK_BYTES; offset += MALLOC_ALIGNMENT) {
    const bytes = new Uint8Array(memory, offset, WRITE_BYTES_MAX);
    try {
      fs.readSync(fd, bytes, 0, BLOCK_BYTES, 0);
      return bytes;
    } catch (error) {
      if (/** @type {NodeJS.ErrnoException} */ (error).code !== 'EINVAL') throw error;
    }
  }
  throw new Error(`${process.cwd()} takes no O_DIRECT: set TMPDIR to a folder on a disk`);
}

/** Creates a log that wraps around in a zeroed file. Returns the function that writes bytes and waits for the disk. */
function openLog() {
  fs.writeFileSync(LOG_FILE, Buffer.alloc(LOG_BYTES), { flush: true });
  const fd = fs.openSync(LOG_FILE, fs.constants.O_RDWR | fs.constants.O_DIRECT | fs.constants.O_DSYNC);
  const aligned = alignedFor(fd);
  let at = 0;
  return (/** @type {Buffer} */ bytes) => {
    const length = Math.ceil(bytes.length / BLOCK_BYTES) * BLOCK_BYTES;
    if (at + length > LOG_BYTES) at = 0;
    aligned.set(bytes);
    fs.writeSync(fd, aligned, 0, length, at);
    at += length;
  };
}

/** Authenticated messages over one socket. */
class Link {
  #socket;
  #nonce = Buffer.alloc(12);
  #sent = 0;
  #received = 0;
  /** @type {Buffer | undefined} The beginning of a frame that has not arrived whole. */
  #rest;

  /** @param {Socket} socket */
  constructor(socket) {
    this.#socket = socket;
  }

  /** @param {Buffer} message */
  send(message) {
    this.#nonce.writeUInt32LE(this.#sent++);
    const cipher = crypto.createCipheriv('aes-256-gcm', KEY, this.#nonce);
    const body = cipher.update(message);
    cipher.final();
    const head = Buffer.allocUnsafe(LENGTH_BYTES);
    head.writeUInt32LE(LENGTH_BYTES + body.length + TAG_BYTES);
    const frame = Buffer.concat([head, body, cipher.getAuthTag()]);
    send(this.#socket, frame, frame.length);
  }

  /**
   * Returns the messages that these bytes complete.
   * @param {Buffer} chunk
   */
  receive(chunk) {
    const bytes = this.#rest === undefined ? chunk : Buffer.concat([this.#rest, chunk]);
    const messages = [];
    let at = 0;
    while (at + LENGTH_BYTES <= bytes.length && at + bytes.readUInt32LE(at) <= bytes.length) {
      const end = at + bytes.readUInt32LE(at);
      this.#nonce.writeUInt32LE(this.#received++);
      const decipher = crypto.createDecipheriv('aes-256-gcm', KEY, this.#nonce);
      decipher.setAuthTag(bytes.subarray(end - TAG_BYTES, end));
      messages.push(decipher.update(bytes.subarray(at + LENGTH_BYTES, end - TAG_BYTES)));
      decipher.final();
      at = end;
    }
    this.#rest = at < bytes.length ? Buffer.from(bytes.subarray(at)) : undefined;
    return messages;
  }
}

/**
 * Accepts followers. Resolves to the function that proposes an entry; the next may follow after `onCommit`.
 * @param {{ port: number, onFollower: () => void, onCommit: () => void }} leader
 */
export async function lead({ port, onFollower, onCommit }) {
  const sync = openLog();
  /** @type {Link[]} */
  const links = [];
  let index = 0;
  let commit = 0;
  const server = listen(port, (socket) => {
    const link = new Link(socket);
    links.push(link);
    onFollower();
    return (bytes, length) => {
      // The leader syncs before it reads an acknowledgement, so the first one makes a majority.
      if (link.receive(bytes.subarray(0, length)).at(-1)?.readUInt32LE(0) !== index || commit === index) return;
      commit = index;
      onCommit();
    };
  });
  await once(server, 'listening');
  return (/** @type {Buffer} */ entry) => {
    entry.writeUInt32LE(entry.length, 0);
    entry.writeUInt32LE(++index, INDEX_AT);
    entry.writeUInt32LE(commit, COMMIT_AT);
    entry.writeUInt32LE(zlib.crc32(entry.subarray(HEAD_BYTES)), CRC_AT);
    for (const link of links) link.send(entry);
    sync(entry);
  };
}

/**
 * Connects to the leader, syncs and acknowledges its entries, and delivers those that have committed.
 * @param {number} port
 * @param {(entries: Buffer[]) => void} deliver
 */
export function follow(port, deliver) {
  const sync = openLog();
  const socket = /** @type {Socket} */ (net.connect({ port, host: '127.0.0.1', noDelay: true }));
  const link = new Link(socket);
  /** @type {Buffer[]} */
  const uncommitted = [];
  socket.on('data', (/** @type {Buffer} */ chunk) => {
    const entries = link.receive(chunk);
    const last = entries.at(-1);
    if (last === undefined) return;
    for (const entry of entries) {
      if (zlib.crc32(entry.subarray(HEAD_BYTES)) !== entry.readUInt32LE(CRC_AT))
        throw new Error(`entry ${entry.readUInt32LE(INDEX_AT)} has a wrong checksum`);
      uncommitted.push(entry);
    }
    sync(entries.length === 1 ? last : Buffer.concat(entries));
    link.send(last.subarray(INDEX_AT, COMMIT_AT));
    const commit = last.readUInt32LE(COMMIT_AT);
    const count = uncommitted.findIndex((entry) => entry.readUInt32LE(INDEX_AT) > commit);
    if (count > 0) deliver(uncommitted.splice(0, count));
  });
}
