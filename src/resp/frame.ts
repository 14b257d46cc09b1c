// Frames of bulk strings, as commands and push messages are sent.
import type { Args } from './args.ts';

const CR = 0x0d;
const LF = 0x0a;
const DIGIT_0 = 0x30;
/** Longest argument that a loop copies faster than a native call. */
const LOOP_BYTES_MAX = 32;

/** Returns the most bytes that an argument of this length takes with its head (`$11\r\n`) and its line end. */
const roomFor = (length: number): number => length + (length < 100 ? 7 : 16);

/** Returns a frame with copies of the arguments: an array ('*') or a RESP3 push ('>'). Text is latin1. */
export function frameOf(sign: '*' | '>', args: ReadonlyArray<string | number | Uint8Array>): Uint8Array {
  let size = roomFor(0) + String(args.length).length;
  for (const arg of args) size += roomFor(typeof arg === 'number' ? String(arg).length : arg.length);
  const bytes = Buffer.allocUnsafe(size);
  let at = bytes.write(`${sign}${args.length}\r\n`, 'latin1');
  for (const arg of args) {
    if (arg instanceof Uint8Array) {
      at = putHead(bytes, at, 0x24, arg.length);
      if (arg.length > LOOP_BYTES_MAX) bytes.set(arg, at);
      else for (let i = 0; i < arg.length; i++) bytes[at + i] = arg[i]!;
      at += arg.length;
      bytes[at++] = CR;
      bytes[at++] = LF;
    } else {
      const text = String(arg);
      at += bytes.write(`$${text.length}\r\n${text}\r\n`, at, 'latin1');
    }
  }
  return bytes.subarray(0, at);
}

/**
 * Fills `args` with a copy of the command, in a new buffer that it begins. Returns its end. For hot paths
 * with short texts, which are latin1.
 */
export function frameInto(args: Args, command: ReadonlyArray<string | Uint8Array>): number {
  let size = roomFor(command.length);
  for (const arg of command) size += roomFor(arg.length);
  const bytes = Buffer.allocUnsafe(size);
  args.reset(bytes);
  let at = putHead(bytes, 0, 0x2a, command.length);
  for (const arg of command) {
    at = putHead(bytes, at, 0x24, arg.length);
    if (typeof arg === 'string') for (let i = 0; i < arg.length; i++) bytes[at + i] = arg.charCodeAt(i);
    else bytes.set(arg, at);
    args.push(at, (at += arg.length));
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

export const commandFrame = (args: ReadonlyArray<string | number | Uint8Array>): Uint8Array => frameOf('*', args);
