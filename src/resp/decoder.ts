// Request decoder: turns the bytes of one connection into commands. Owns the bytes of an incomplete command (`#carry`)
// and, while its caller wants no commands, the rest of the bytes fed (`#source`). Indexes typed arrays directly.
//
// A command that is complete in the fed bytes is parsed there by `parseMultibulk`: no copy, no allocation, no state.
// All others (incomplete, inline, empty or malformed) go through a resumable state machine, which moves the bytes of
// exactly one command into the carry. Only the state machine reports errors, and it sees every byte once, so the result
// does not depend on how the bytes were split.
//
// What must hold:
// - The carry holds bytes of at most one command; fed bytes before #at are consumed.
// - Memory is at most a constant plus four times the bytes received: an announced length allocates nothing. Once much
//   of a bulk has arrived, room for the rest is reserved too, which the system backs only as it is written.
// - After 'error' every later `next` returns 'error'.
// - As in Redis, the byte after a header's CR and the two bytes after a bulk are skipped unread. A command's raw bytes
//   can therefore be parsed again (parseRequestInto), but need not be canonical.
import { assert } from '../base/assert.ts';
import { arbitraryBytes } from '../base/bytes.ts';
import { MiB } from '../base/limits.ts';
import type { Args } from './args.ts';
import { parseInteger64, parseSafeInteger } from './args.ts';
import { InlineStatus, rewriteInline } from './inline.ts';
import { BULK_ENCODED_BYTES_MIN, parseBulks, parseMultibulk } from './multibulk.ts';

const STAR = 0x2a;
const DOLLAR = 0x24;
const CR = 0x0d;
const LF = 0x0a;

/** Limits of a connection before it has authenticated, as in Redis. */
export const UNAUTHENTICATED_MULTIBULK_MAX = 10;
export const UNAUTHENTICATED_BULK_BYTES_MAX = 16384;
/** Largest offset: offsets are 32-bit, and no buffer here reaches 2 GiB. */
const OFFSET_MAX = 0x7fff_ffff;
const CARRY_BYTES_MIN = 1024;
/** Size above which a carry is freed as soon as its command is done. */
const CARRY_BYTES_KEPT = 1024;
const EMPTY = new Uint8Array(0);
const NO_OFFSETS = new Int32Array(0);
/** Size from which a command that came in chunks becomes a log entry in the buffer that it came in. */
export const LARGE_COMMAND_BYTES = 1 * MiB;
/** Bytes before such a carry, where the log entry's header goes. */
const HEADROOM_BYTES = 64;
/**
 * Bytes of a bulk after which room for all of it is reserved: copying it each time the carry grows would delay all
 * clients.
 */
const WHOLE_FROM_BYTES = 8 * MiB;
/** Memory for the start and the end of an argument. */
const OFFSETS_BYTES = 8;
/** Alignment of words. */
const WORD_BYTES = 4;

export interface DecoderLimits {
  /** proto-max-bulk-len */
  readonly bulkBytesMax: number;
  readonly multibulkMax: number;
  /** Longest inline command or header line, without its line end. */
  readonly inlineMax: number;
  /** client-query-buffer-limit; below 2 GiB. */
  readonly queryBufferBytesMax: number;
  /** Receives large buffers that are no longer used. */
  readonly discard?: (bytes: Uint8Array) => void;
}

export type DecodeResult = 'command' | 'incomplete' | 'error';

/** Source of a session's commands: the decoder, or a translator from another protocol. */
export type CommandSource = Pick<
  RequestDecoder,
  | 'authenticated'
  | 'bufferedBytes'
  | 'bulkBytesMax'
  | 'commandEnd'
  | 'commandStart'
  | 'detach'
  | 'error'
  | 'errorKind'
  | 'feed'
  | 'giveAway'
  | 'memoryBytes'
  | 'next'
  | 'wantedBytes'
> &
  Partial<Pick<RequestDecoder, 'keeps' | 'skipCommand' | 'unread'>>;

/** States of the state machine. */
const Stage = {
  /** Between commands; the carry is empty. */
  idle: 0,
  inlineLine: 1,
  countLine: 2,
  lengthLine: 3,
  bulk: 4,
} as const;
type Stage = (typeof Stage)[keyof typeof Stage];

export class RequestDecoder {
  bulkBytesMax: number;
  queryBufferBytesMax: number;
  /** False: Redis's narrow limits apply, until the connection has authenticated. */
  authenticated = true;
  /** After 'error': the reply's text after "-ERR ", or the reason to close the connection without a reply. */
  error = '';
  /**
   * 'queryBufferLimit': close without a reply and log it, as Redis does. 'unauthenticated': the command is well formed,
   * but too long for a connection without a login.
   */
  errorKind: 'protocol' | 'unauthenticated' | 'queryBufferLimit' = 'protocol';
  /** Last command as RESP: args.bytes[commandStart, commandEnd). */
  commandStart = 0;
  commandEnd = 0;
  /** True if the last command was inline, and was rewritten as RESP. */
  inline = false;

  readonly #multibulkMax: number;
  readonly #inlineMax: number;
  readonly #discard: (bytes: Uint8Array) => void;
  #failed = false;

  /**
   * Fed bytes not consumed yet: #source[#at, #end). With #sourceIsOwn the decoder may write to the buffer, else it is
   * the caller's chunk.
   */
  #source: Uint8Array = EMPTY;
  #at = 0;
  #end = 0;
  #sourceIsOwn = false;

  #stage: Stage = Stage.idle;
  #carry: Uint8Array = EMPTY;
  #used = 0;
  /** Start of the current line in the carry. */
  #lineStart = 0;
  /** True if the line's CR has arrived; one more byte ends the line. */
  #lineEndSeen = false;
  /** Number of arguments still to come. */
  #missing = 0;
  /** Bytes of the current bulk still to come, including the two after it. */
  #bulkMissing = 0;
  /** Arguments read so far, as offsets into the carry. */
  #starts = NO_OFFSETS;
  #ends = NO_OFFSETS;
  #count = 0;
  /** True while the rest of a refused command is dropped. The carry then holds only the current line. */
  #isSkipping = false;

  constructor(limits: DecoderLimits) {
    assert(limits.queryBufferBytesMax <= OFFSET_MAX, 'query buffer offsets are 32-bit');
    this.bulkBytesMax = limits.bulkBytesMax;
    this.queryBufferBytesMax = limits.queryBufferBytesMax;
    this.#multibulkMax = limits.multibulkMax;
    this.#inlineMax = limits.inlineMax;
    this.#discard = limits.discard ?? (() => undefined);
  }

  /** Bytes received that are not part of a returned command. */
  get bufferedBytes(): number {
    return (this.#stage === Stage.idle ? 0 : this.#used) + this.#end - this.#at;
  }

  /** Bytes of memory held, for CLIENT LIST and INFO. */
  get memoryBytes(): number {
    // Each run and each flush asks, and the length of a typed array is slow to read.
    if (this.#carry === EMPTY && this.#starts === NO_OFFSETS && !this.#sourceIsOwn) return 0;
    return (
      Math.min(this.#carry.length, Math.max(this.#used, LARGE_COMMAND_BYTES)) +
      this.#starts.length * OFFSETS_BYTES +
      (this.#sourceIsOwn ? this.#source.length : 0)
    );
  }

  /** Memory that the incomplete command needs, by the lengths that it has announced so far. */
  get wantedBytes(): number {
    if (this.#stage === Stage.idle || this.#isSkipping) return 0;
    return this.#used + this.#bulkMissing + this.#count * OFFSETS_BYTES;
  }

  /**
   * Frees the incomplete command, and drops its rest as it arrives: `next` goes on with the command behind it. Returns
   * false, and does nothing, unless the decoder is within the arguments of a multibulk.
   */
  skipCommand(): boolean {
    if (this.#stage !== Stage.bulk && this.#stage !== Stage.lengthLine) return false;
    const line = this.#stage === Stage.bulk ? EMPTY : this.#carry.slice(this.#lineStart, this.#used);
    this.#dropCarry();
    this.#carry = line;
    this.#used = line.length;
    this.#lineStart = this.#count = 0;
    this.#starts = NO_OFFSETS;
    this.#ends = NO_OFFSETS;
    this.#isSkipping = true;
    return true;
  }

  /**
   * Takes the next bytes. They must not change until `next` returns 'incomplete' or 'error', or `detach` is called. The
   * args of the last command become invalid.
   */
  feed(chunk: Uint8Array): void {
    if (this.#failed) return;
    if (this.bufferedBytes + chunk.length > this.queryBufferBytesMax) {
      this.errorKind = 'queryBufferLimit';
      this.#fail('query buffer limit exceeded');
      return;
    }
    if (this.#at === this.#end) {
      this.#source = chunk;
      this.#at = 0;
      this.#end = chunk.length;
      this.#sourceIsOwn = false;
    } else {
      this.#own(chunk.length);
      this.#source.set(chunk, this.#end);
      this.#end += chunk.length;
    }
  }

  /** Returns the bytes behind the command that `next` has just returned. */
  unread(): Uint8Array {
    return this.#source.subarray(this.#at, this.#end);
  }

  /** Copies the rest of the fed chunk, for a caller that stops before 'incomplete'. */
  detach(): void {
    if (this.#at === this.#end) this.#dropSource();
    else if (!this.#sourceIsOwn) this.#own(0);
  }

  /** Decodes the next command into `args`, which is valid until the next call of feed, next or detach. */
  next(args: Args): DecodeResult {
    if (this.#failed) return 'error';
    for (;;) {
      if (this.#stage === Stage.idle) {
        if (this.#carry.length > CARRY_BYTES_KEPT) {
          this.#dropCarry();
        }
        if (this.#at === this.#end) {
          this.#dropSource();
          return 'incomplete';
        }
        if (this.#decodeWhole(args)) return 'command';
        this.#begin();
      }
      if (!this.#advance()) {
        if (this.#failed) return 'error';
        this.#dropSource();
        return 'incomplete';
      }
      if (this.#finish(args)) return 'command';
      if (this.#failed) return 'error';
    }
  }

  /** Decodes a command that is complete in the source, without a copy. */
  #decodeWhole(args: Args): boolean {
    const end = parseMultibulk(
      args,
      this.#source,
      this.#at,
      this.#end,
      this.authenticated ? this.#multibulkMax : Math.min(this.#multibulkMax, UNAUTHENTICATED_MULTIBULK_MAX),
      this.authenticated ? this.bulkBytesMax : Math.min(this.bulkBytesMax, UNAUTHENTICATED_BULK_BYTES_MAX),
    );
    if (end < 0) return false;
    this.inline = false;
    this.commandStart = this.#at;
    this.commandEnd = end;
    this.#at = end;
    return true;
  }

  #begin(): void {
    this.#stage = this.#source[this.#at] === STAR ? Stage.countLine : Stage.inlineLine;
    this.#used = 0;
    this.#count = 0;
    this.#missing = 0;
    this.#isSkipping = false;
    this.#beginLine();
  }

  #beginLine(): void {
    if (this.#isSkipping) this.#used = 0;
    this.#lineStart = this.#used;
    this.#lineEndSeen = false;
  }

  /**
   * Moves bytes into the carry until the command is complete, then returns true. Returns false if more bytes are
   * needed, or on an error.
   */
  #advance(): boolean {
    for (;;) {
      switch (this.#stage) {
        case Stage.inlineLine:
          return this.#takeInlineLine();
        case Stage.countLine:
          if (!this.#takeHeaderLine('too big mbulk count string')) return false;
          if (!this.#readCount()) return false;
          if (this.#missing === 0) return true;
          this.#stage = Stage.lengthLine;
          this.#beginLine();
          break;
        case Stage.lengthLine:
          if (this.#used === this.#lineStart && !this.#isSkipping && this.#takeWholeBulks()) return true;
          if (!this.#takeHeaderLine('too big bulk count string')) return false;
          if (!this.#readLength()) return false;
          this.#stage = Stage.bulk;
          break;
        case Stage.bulk:
          if (!this.#takeBulk()) return false;
          if (--this.#missing === 0) return true;
          this.#stage = Stage.lengthLine;
          this.#beginLine();
          break;
        default:
          assert(false, 'the machine runs only inside a command');
      }
    }
  }

  /**
   * Takes the complete command out of the carry. Returns false for an empty or a skipped command, and on an error.
   */
  #finish(args: Args): boolean {
    const stage = this.#stage;
    this.#stage = Stage.idle;
    if (stage === Stage.inlineLine) return this.#finishInline(args);
    if (this.#count === 0) return false;
    args.reset(this.#carry);
    if (this.#starts.length > CARRY_BYTES_KEPT / OFFSETS_BYTES) {
      args.take(this.#starts, this.#ends, this.#count);
      this.#starts = NO_OFFSETS;
      this.#ends = NO_OFFSETS;
    } else {
      args.reserve(this.#count);
      for (let i = 0; i < this.#count; i++) args.push(this.#starts[i]!, this.#ends[i]!);
    }
    this.inline = false;
    this.commandStart = 0;
    this.commandEnd = this.#used;
    return true;
  }

  #finishInline(args: Args): boolean {
    let lineEnd = this.#used - 1;
    if (lineEnd > 0 && this.#carry[lineEnd - 1] === CR) lineEnd--;
    if (this.#carry.subarray(0, lineEnd).includes(0)) return this.#protocolError('embedded NUL byte in inline request');
    const status = rewriteInline(args, this.#carry, lineEnd);
    if (status === InlineStatus.unbalanced) {
      this.#protocolError('unbalanced quotes in request');
      return false;
    }
    if (status === InlineStatus.empty) return false;
    // The rewritten command may be in a larger buffer, which must be kept until the next call.
    this.#carry = args.bytes;
    this.inline = true;
    this.commandStart = lineEnd;
    this.commandEnd = args.ends[args.count - 1]! + 2;
    return true;
  }

  /** Moves bytes up to and including the line feed. */
  #takeInlineLine(): boolean {
    const source = this.#source;
    let at = this.#at;
    // The line end may be at most at byte inlineMax.
    const stop = Math.min(this.#end, at + this.#inlineMax + 1 - (this.#used - this.#lineStart));
    while (at < stop && source[at] !== LF) at++;
    if (at < stop) {
      this.#move(at + 1 - this.#at);
      return true;
    }
    this.#move(stop - this.#at);
    if (this.#used - this.#lineStart > this.#inlineMax) this.#protocolError('too big inline request');
    return false;
  }

  /** Moves bytes up to the carriage return, and the byte after it. */
  #takeHeaderLine(tooBig: string): boolean {
    const source = this.#source;
    let at = this.#at;
    if (!this.#lineEndSeen) {
      const stop = Math.min(this.#end, at + this.#inlineMax + 1 - (this.#used - this.#lineStart));
      while (at < stop && source[at] !== CR) at++;
      if (at === stop) {
        this.#move(stop - this.#at);
        if (this.#used - this.#lineStart > this.#inlineMax) this.#protocolError(tooBig);
        return false;
      }
      at++;
      this.#lineEndSeen = true;
    }
    const whole = at < this.#end;
    this.#move((whole ? at + 1 : at) - this.#at);
    return whole;
  }

  #readCount(): boolean {
    const count = wholeNumber(this.#carry, this.#lineStart + 1, this.#used - 2);
    if (Number.isNaN(count) || count > this.#multibulkMax) return this.#protocolError('invalid multibulk length');
    if (count > UNAUTHENTICATED_MULTIBULK_MAX && !this.authenticated) {
      return this.#protocolError('unauthenticated multibulk length', 'unauthenticated');
    }
    this.#missing = Math.max(count, 0);
    return true;
  }

  #readLength(): boolean {
    const first = this.#carry[this.#lineStart]!;
    if (first !== DOLLAR) return this.#protocolError(`expected '$', got '${String.fromCharCode(first)}'`);
    const length = wholeNumber(this.#carry, this.#lineStart + 1, this.#used - 2);
    if (!(length >= 0) || length > this.bulkBytesMax) return this.#protocolError('invalid bulk length');
    if (length > UNAUTHENTICATED_BULK_BYTES_MAX && !this.authenticated) {
      return this.#protocolError('unauthenticated bulk length', 'unauthenticated');
    }
    this.#bulkMissing = length + 2;
    if (this.#isSkipping) return true;
    if (this.#count === this.#starts.length) this.#growOffsets();
    this.#starts[this.#count] = this.#used;
    this.#ends[this.#count++] = this.#used + length;
    return true;
  }

  /** Moves all bulks that are complete in the source at once. Returns true if they were the command's last. */
  #takeWholeBulks(): boolean {
    const from = this.#at;
    const room = Math.min(this.#missing, Math.floor((this.#end - from) / BULK_ENCODED_BYTES_MIN));
    if (room === 0) return false;
    const before = this.#count;
    while (before + room > this.#starts.length) this.#growOffsets();
    const shift = this.#used - from;
    const bulkBytesMax = this.authenticated
      ? this.bulkBytesMax
      : Math.min(this.bulkBytesMax, UNAUTHENTICATED_BULK_BYTES_MAX);
    const count = parseBulks(
      this.#source,
      from,
      this.#end,
      bulkBytesMax,
      this.#starts,
      this.#ends,
      before,
      before + room,
      shift,
    );
    if (count === before) return false;
    this.#count = count;
    this.#missing -= count - before;
    this.#move(this.#ends[count - 1]! + 2 - this.#used);
    this.#beginLine();
    return this.#missing === 0;
  }

  #takeBulk(): boolean {
    const bytes = Math.min(this.#bulkMissing, this.#end - this.#at);
    if (this.#isSkipping) this.#at += bytes;
    else this.#move(bytes);
    this.#bulkMissing -= bytes;
    return this.#bulkMissing === 0;
  }

  #move(bytes: number): void {
    if (bytes === 0) return;
    const used = this.#used + bytes;
    if (used > this.#carry.length) this.#growCarry(used);
    this.#carry.set(this.#source.subarray(this.#at, this.#at + bytes), this.#used);
    this.#used = used;
    this.#at += bytes;
  }

  #growCarry(bytesMin: number): void {
    const length = this.#carry.length;
    let capacity = Math.max(CARRY_BYTES_MIN, Math.min(length * 2, this.queryBufferBytesMax));
    // The last growth for a large bulk fits it exactly, with room for another header.
    const exact = this.#used + this.#bulkMissing + CARRY_BYTES_MIN;
    // Each growth copies everything so far, so only one for the command's last bulk may be small.
    const isWorthCopying = exact >= length * 1.5 || this.#missing === 1;
    // Growing more than fourfold would let an announced length cost memory.
    const isEarned = exact <= length * 4 || this.#used >= WHOLE_FROM_BYTES;
    if (this.#stage === Stage.bulk && isWorthCopying && isEarned) capacity = exact;
    const carry = makeCarry(Math.max(capacity, bytesMin), this.#count === 0 ? 0 : this.#starts[this.#count - 1]!);
    carry.set(this.#carry.subarray(0, this.#used));
    this.#dropCarry();
    this.#carry = carry;
  }

  #dropCarry(): void {
    if (this.#carry.length >= LARGE_COMMAND_BYTES) this.#discard(this.#carry);
    this.#carry = EMPTY;
  }

  /** Returns whether `bytes` begin with the last command, are large, and stay as they are until the next `next`. */
  keeps(bytes: Uint8Array): boolean {
    return bytes === this.#carry && bytes.length >= LARGE_COMMAND_BYTES && !this.inline;
  }

  /**
   * Leaves the buffer of the last command to the caller, with HEADROOM_BYTES before the command. `bytes` must be that
   * command's buffer. Returns false unless the command is large and came in chunks.
   */
  giveAway(bytes: Uint8Array): boolean {
    if (!this.keeps(bytes)) return false;
    this.#carry = EMPTY;
    return true;
  }

  #growOffsets(): void {
    const length = Math.max(8, this.#starts.length * 2);
    const starts = new Int32Array(length);
    starts.set(this.#starts);
    this.#starts = starts;
    const ends = new Int32Array(length);
    ends.set(this.#ends);
    this.#ends = ends;
  }

  /** Copies the rest of the source to a buffer of the decoder, with room for `more` bytes. */
  #own(more: number): void {
    const rest = this.#end - this.#at;
    if (!this.#sourceIsOwn || this.#end + more > this.#source.length) {
      const fits = this.#sourceIsOwn && rest + more <= this.#source.length / 2;
      // A connection that is held back gets one more read, which should not take twice its size.
      const capacity = more === 0 ? rest : rest + Math.max(rest, more);
      const target = fits ? this.#source : new Uint8Array(capacity);
      if (fits) target.copyWithin(0, this.#at, this.#end);
      else target.set(this.#source.subarray(this.#at, this.#end));
      this.#source = target;
      this.#at = 0;
      this.#end = rest;
      this.#sourceIsOwn = true;
    }
  }

  #dropSource(): void {
    this.#source = EMPTY;
    this.#at = 0;
    this.#end = 0;
    this.#sourceIsOwn = false;
  }

  #protocolError(text: string, kind: 'protocol' | 'unauthenticated' = 'protocol'): false {
    this.errorKind = kind;
    return this.#fail(`Protocol error: ${text}`);
  }

  #fail(text: string): false {
    this.error = text;
    this.#failed = true;
    this.#stage = Stage.idle;
    this.#carry = EMPTY;
    this.#dropSource();
    return false;
  }
}

/** Allocates a carry. In a large one the argument that begins at `start` is word-aligned. */
function makeCarry(bytes: number, start: number): Uint8Array {
  if (bytes < LARGE_COMMAND_BYTES) return new Uint8Array(bytes);
  const before = HEADROOM_BYTES + ((WORD_BYTES - (start % WORD_BYTES)) % WORD_BYTES);
  return arbitraryBytes(before + bytes).subarray(before);
}

/**
 * Returns bytes[start, end) as an integer in string2ll's form, or NaN. Inexact beyond 2^53, which is above every limit.
 */
function wholeNumber(bytes: Uint8Array, start: number, end: number): number {
  const safe = parseSafeInteger(bytes, start, end);
  if (!Number.isNaN(safe)) return safe;
  const exact = parseInteger64(bytes, start, end);
  return exact === undefined ? NaN : Number(exact);
}
