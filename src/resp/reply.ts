// Interface through which a command handler writes its reply. reply-writer.ts writes RESP2 or RESP3 into a connection's
// output buffer; null-reply.ts discards everything, for records of other nodes' clients. A handler cannot tell them
// apart, and the reply never affects the state.

import type { ByteRanges } from '../base/byte-ranges.ts';
import type { ReplyForms } from '../base/double.ts';

export interface Reply {
  /** Protocol of the connection. Only writers look at it; handlers use the typed functions below (HGETALL's map…). */
  readonly protocol: 2 | 3;
  /** +OK */
  ok(): void;
  /** +text; without CR and LF. */
  simple(text: string): void;
  /** -text. The first word is the code ("ERR …", "WRONGTYPE …"); CR and LF become spaces. Counted in `errors`. */
  error(text: string): void;
  /** :value, a safe integer. */
  integer(value: number): void;
  bigInteger(value: bigint): void;
  /** $… with a copy of bytes[start, end). */
  bulk(bytes: Uint8Array, start: number, end: number): void;
  /** $… with a copy of each range. */
  bulks(slices: ByteRanges): void;
  /** $… with the text in UTF-8. */
  bulkText(text: string): void;
  /** $… with the decimal digits of a safe integer. */
  bulkInteger(value: number): void;
  /** RESP2 $-1, RESP3 _ */
  null(): void;
  /** RESP2 *-1, RESP3 _ */
  nullArray(): void;
  array(count: number): void;
  /** RESP2 *2n, RESP3 %n; `pairs` keys and values must follow. */
  map(pairs: number): void;
  /** RESP2 *n, RESP3 ~n. */
  set(count: number): void;
  /** RESP3 >n; RESP2 *n. */
  push(count: number): void;
  /**
   * RESP3 |n; `pairs` keys and values must follow, then the reply that they describe. RESP2 has no attributes: the
   * caller must check.
   */
  attribute(pairs: number): void;
  /** RESP2 a bulk, RESP3 ,value. The digits depend on `forms`: handlers pass their context. */
  double(value: number, forms: ReplyForms): void;
  /** Writes a double that is text already. */
  doubleText(text: string): void;
  /** RESP2 :0/:1, RESP3 #f/#t. */
  boolean(value: boolean): void;
  /** RESP2 a bulk, RESP3 =txt:text. */
  verbatim(text: string, format: 'txt' | 'mkd'): void;
  /** RESP2 a bulk, RESP3 (number. */
  bigNumber(text: string): void;
  /** Begins an array whose length is not known yet. Returns a position for `endArray`. */
  beginArray(): number;
  endArray(position: number, count: number): void;
  /** Ends an array that is a set in RESP3. */
  endSet(position: number, count: number): void;
  /** Copies bytes that are in the connection's protocol already. Missing in transactions and scripts. */
  raw?(bytes: Uint8Array, start: number, end: number): void;
  /**
   * Returns a function that discards all that is written from now on. Must be called before a reply begins. Missing if
   * nothing is kept anyway, and in scripts.
   */
  rewinder?(): () => void;
  /** True if the reply is discarded, so that a costly one need not be made. No outcome may depend on this. */
  readonly isDropped: boolean;
  /** Bytes that wait for the client, if there is one; callers compare it before and after to measure a reply. */
  readonly pendingBytes?: number;
  /** Number of error replies written so far; callers compare it before and after to count failed commands. */
  readonly errors: number;
}
