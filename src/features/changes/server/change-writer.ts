// Writes the change stream's changes into a reply. Hot: a consumer reads every write, so the bytes are put together
// here, and the connection's writer gets them in large chunks.
import { assert } from '../../../base/assert.ts';
import { KiB } from '../../../base/limits.ts';
import { Args } from '../../../resp/args.ts';
import { FrameBuffer, type Viewed } from '../../../resp/frame-buffer.ts';
import { parseMultibulk } from '../../../resp/multibulk.ts';
import type { Reply } from '../../../resp/reply.ts';
import { At, commandAt, Has } from './change-buffer.ts';

const CHUNK_BYTES = 12 * KiB;
const DIGIT_0 = 0x30;
const LF = 0x0a;

/** Serves all replies of a node: making its buffers costs as much as writing a hundred changes. */
export class ChangeWriter {
  readonly #cluster: string;
  #hasValues = false;
  #null = '';
  readonly #out = new FrameBuffer();
  readonly #command = new Args();
  /**
   * Start of a change, up to its database. Changes in a row differ there only in the digits of their record, so it is
   * made anew only for another entry, database or number of digits.
   */
  readonly #head = new FrameBuffer(256);
  #index = 0;
  #db = 0;
  /** Lowest record with as many digits as the head has room for, and the end of these digits. */
  #recordMin = 0;
  #digitsEnd = 0;

  /** `cluster`: tag for the positions. */
  constructor(cluster: string) {
    this.#cluster = cluster;
  }

  /** Writes the changes at these offsets of a page. */
  write(reply: Reply, hasValues: boolean, page: Viewed, offsets: readonly number[]): void {
    this.#hasValues = hasValues;
    this.#null = reply.protocol === 3 ? '_\r\n' : '$-1\r\n';
    this.#recordMin = 0;
    // A reply that was too long has left its last chunk here.
    this.#out.clear();
    for (const at of offsets) {
      this.#writeChange(page, at);
      if (this.#out.length >= CHUNK_BYTES) this.#flush(reply);
    }
    this.#flush(reply);
    // The page may be large, and is soon dropped.
    this.#command.reset(this.#head.bytes);
  }

  #flush(reply: Reply): void {
    assert(reply.raw !== undefined, 'the feed is read outside transactions and scripts');
    reply.raw(this.#out.bytes, 0, this.#out.length);
    this.#out.clear();
  }

  #writeChange(page: Viewed, at: number): void {
    const { view } = page;
    const out = this.#out;
    const has = view.getUint32(at + At.has, true);
    const typeAt = at + view.getUint32(at + At.typeAt, true);
    let from = at + At.fields;
    this.#writeHead(view, at);
    if ((has & Has.user) === 0) out.rawText(this.#null);
    if ((has & Has.key) === 0) {
      out.append(page, from, commandAt(view, at));
      out.rawText(this.#null);
      from = commandAt(view, at);
    }
    out.append(page, from, typeAt);
    if ((has & Has.command) === 0) out.rawText(this.#null);
    if (this.#hasValues) this.#writeValue(page, at, typeAt, has);
  }

  /** Writes type, size and value. */
  #writeValue(page: Viewed, at: number, typeAt: number, has: number): void {
    const { bytes, view } = page;
    const out = this.#out;
    const valueAt = bytes.indexOf(LF, bytes.indexOf(LF, typeAt) + 1) + 1;
    out.append(page, typeAt, valueAt);
    out.rawText(`:${view.getFloat64(at + At.size, true)}\r\n`);
    if ((has & Has.value) !== 0) return out.append(page, valueAt, at + view.getUint32(at, true));
    if ((has & Has.valueInSet) === 0) return out.rawText(this.#null);
    const command = this.#command;
    parseMultibulk(command, bytes, commandAt(view, at), typeAt, Infinity, Infinity);
    out.viewedSpan(page, command.start(2), command.end(2));
  }

  #writeHead(view: DataView, at: number): void {
    const head = this.#head;
    const index = view.getFloat64(at + At.index, true);
    const record = view.getUint32(at + At.record, true);
    const db = view.getInt32(at + At.db, true);
    if (index !== this.#index || db !== this.#db || record >= 10 * this.#recordMin) {
      // The position is what `positionText` returns.
      const [place, tag] = [`${index}-${record}`, `@${this.#cluster}`];
      head.clear();
      head.frame(this.#hasValues ? 10 : 7);
      head.text(place + tag);
      this.#digitsEnd = head.length - tag.length - '\r\n'.length;
      head.rawText(`:${view.getFloat64(at + At.timeMs, true)}\r\n${db === -1 ? this.#null : `:${db}\r\n`}`);
      this.#index = index;
      this.#db = db;
      this.#recordMin = 10 ** (String(record).length - 1);
    }
    const out = this.#out;
    let digitAt = out.length + this.#digitsEnd;
    out.append(head, 0, head.length);
    for (let rest = record; rest > 0; rest = (rest / 10) >>> 0) out.bytes[--digitAt] = DIGIT_0 + (rest % 10);
  }
}
