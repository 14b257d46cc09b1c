// Messages between an observer and a member, as heads of peer messages (peer-frame.ts). This file checks the bytes of
// both sides before any use.
//
//  observer → member   [5, from]                                             no body
//  member → observer   [6, firstIndex, commitIndex, leads, hasLeader, name]  body: one sealed entry in each part
import { Packr } from 'msgpackr';
import { assert } from '../../base/assert.ts';
import { isCount } from '../../base/checks.ts';
import { entryError, entryIndex, entryTerm, entryTimeMs } from '../../base/entry.ts';
import { honestMsgpack } from '../../base/msgpack-claims.ts';
import type { FeedAnswer } from '../../base/interfaces/observers.ts';

const FETCH = 5;
const ANSWER = 6;
const NAME_CHARS_MAX = 64;

const packr = new Packr({ useRecords: false, int64AsType: 'number' });

export function encodeFetch(from: number): Uint8Array {
  return packr.pack([FETCH, from]);
}

/** Returns the requested index, or a text that says what is wrong. Never throws. */
export function decodeFetch(fields: readonly unknown[] | undefined, body: readonly Uint8Array[]): number | string {
  if (fields === undefined || fields.length !== 2 || fields[0] !== FETCH)
    return 'an observer sent a message that is not a fetch';
  const from = fields[1];
  if (body.length > 0 || !isCount(from) || from < 1) return 'an observer sent a malformed fetch';
  return from;
}

export function encodeAnswer({ firstIndex, commitIndex, leads, hasLeader }: FeedAnswer, nodeName: string): Uint8Array {
  return packr.pack([ANSWER, firstIndex, commitIndex, leads, hasLeader, nodeName]);
}

export interface NamedAnswer extends FeedAnswer {
  readonly nodeName: string;
}

/** Returns the answer, with unchecked entries, or a text that says what is wrong. Never throws. */
export function decodeAnswer(head: Uint8Array, body: readonly Uint8Array[]): NamedAnswer | string {
  const fields = headFields(head);
  if (fields === undefined || fields[0] !== ANSWER) return 'it sent a message that is not an answer to a fetch';
  const [, firstIndex, commitIndex, leads, hasLeader, nodeName] = fields;
  if (
    !isCount(firstIndex) ||
    !isCount(commitIndex) ||
    typeof leads !== 'boolean' ||
    typeof hasLeader !== 'boolean' ||
    typeof nodeName !== 'string'
  ) {
    return 'it sent a malformed answer';
  }
  return {
    entries: body,
    firstIndex,
    commitIndex,
    leads,
    hasLeader,
    nodeName: nodeName.replace(/[^\x21-\x7e]/g, '?').slice(0, NAME_CHARS_MAX),
  };
}

/** Checks that entries continue the log as read so far, without a gap. */
export class FeedOrder {
  #next: number;
  #term = 0;
  #timeMs = 0;

  constructor(from: number) {
    assert(from >= 1, () => `a log begins at 1, not at ${from}`);
    this.#next = from;
  }

  /** Index of the next entry. */
  get next(): number {
    return this.#next;
  }

  /** Takes the entries, or returns why they are not the log's next ones. */
  take({ entries, commitIndex }: FeedAnswer): string | undefined {
    let next = this.#next;
    let term = this.#term;
    let timeMs = this.#timeMs;
    for (const entry of entries) {
      const error = entryError(entry);
      if (error !== undefined) return `entry ${next}: ${error}`;
      if (entryIndex(entry) !== next) return `it sent entry ${entryIndex(entry)} instead of ${next}`;
      if (next > commitIndex) return `it sent entry ${next}, but its commit index is only ${commitIndex}`;
      if (entryTerm(entry) < term || entryTimeMs(entry) < timeMs)
        return `entry ${next} has an earlier term or time than the one before it`;
      term = entryTerm(entry);
      timeMs = entryTimeMs(entry);
      next++;
    }
    this.#next = next;
    this.#term = term;
    this.#timeMs = timeMs;
    return undefined;
  }
}

/** Returns the fields of a head, its kind first; undefined for bytes that are no msgpack array. */
export function headFields(head: Uint8Array): readonly unknown[] | undefined {
  try {
    const fields: unknown = packr.unpack(honestMsgpack(head));
    return Array.isArray(fields) ? (fields as unknown[]) : undefined;
  } catch {
    return undefined;
  }
}
