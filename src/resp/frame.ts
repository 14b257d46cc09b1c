// Frames of bulk strings, as commands and push messages are sent.
import type { Args } from './args.ts';

const CR = 0x0d;
const LF = 0x0a;
const DIGIT_0 = 0x30;
/** Longest word that a loop copies faster than a native call. */
const LOOP_BYTES_MAX = 32;

/** Returns the most bytes that a word of this length takes with its head (`$11\r\n`) and its line end. */
const roomFor = (length: number): number => length + (length < 100 ? 7 : 16);

/** Returns a frame with copies of the words: an array ('*') or a RESP3 push ('>'). Text is latin1. */
export function frameOf(sign: '*' | '>', words: ReadonlyArray<string | number | Uint8Array>): Uint8Array {
  let size = roomFor(0) + String(words.length).length;
  for (const word of words) size += roomFor(typeof word === 'number' ? String(word).length : word.length);
  const bytes = Buffer.allocUnsafe(size);
  let at = bytes.write(`${sign}${words.length}\r\n`, 'latin1');
  for (const word of words) {
    if (word instanceof Uint8Array) {
      at = putHead(bytes, at, 0x24, word.length);
      if (word.length > LOOP_BYTES_MAX) bytes.set(word, at);
      else for (let i = 0; i < word.length; i++) bytes[at + i] = word[i]!;
      at += word.length;
      bytes[at++] = CR;
      bytes[at++] = LF;
    } else {
      const text = String(word);
      at += bytes.write(`$${text.length}\r\n${text}\r\n`, at, 'latin1');
    }
  }
  return bytes.subarray(0, at);
}

/**
 * Makes `args` a command with copies of the words, in a new buffer that it begins. Returns its end. For hot paths with
 * short texts, which are latin1.
 */
export function frameInto(args: Args, words: ReadonlyArray<string | Uint8Array>): number {
  let size = roomFor(words.length);
  for (const word of words) size += roomFor(word.length);
  const bytes = Buffer.allocUnsafe(size);
  args.reset(bytes);
  let at = putHead(bytes, 0, 0x2a, words.length);
  for (const word of words) {
    at = putHead(bytes, at, 0x24, word.length);
    if (typeof word === 'string') for (let i = 0; i < word.length; i++) bytes[at + i] = word.charCodeAt(i);
    else bytes.set(word, at);
    args.push(at, (at += word.length));
    bytes[at++] = CR;
    bytes[at++] = LF;
  }
  return at;
}

function putHead(bytes: Buffer, start: number, sign: number, count: number): number {
  let at = start;
  bytes[at++] = sign;
  if (count < 10) bytes[at++] = DIGIT_0 + count;
  else for (let text = String(count), i = 0; i < text.length; i++) bytes[at++] = text.charCodeAt(i);
  bytes[at++] = CR;
  bytes[at++] = LF;
  return at;
}

export const commandFrame = (words: ReadonlyArray<string | number | Uint8Array>): Uint8Array => frameOf('*', words);
