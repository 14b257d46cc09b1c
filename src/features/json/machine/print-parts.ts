// Writes a document's compact text in parts, for RDB. The text may be several times the packed form, and a node that
// writes a snapshot has neither the memory nor the time for all of it at once. Hot: indexes typed arrays directly.
//
// What must hold: the parts of adjacent ranges add up to the text that Printer writes.
import type { ByteWriter } from '../../../base/byte-writer.ts';
import { CONTAINER_HEAD_BYTES, countAt, DEPTH_MAX, endOf, Kind, kindAt, textAt, type Value } from './packed.ts';
import { escapedBytes, putEscaped } from './print.ts';
import { CLOSE_ARRAY, CLOSE_OBJECT, COLON, COMMA, OPEN_ARRAY, OPEN_OBJECT, QUOTE, LITERALS } from './tokens.ts';

/** Most text for one packed byte: `false,` or `\u0001`. */
export const TEXT_BYTES_PER_BYTE = 6;

/** Positions of the containers that `printPart` is inside of, and whether a member's name comes next in each. */
const open = new Uint32Array(DEPTH_MAX);
const isAtName = new Uint8Array(DEPTH_MAX);

/** Returns the length of the whole text. */
export function textBytesOf({ bytes, at: root }: Value): number {
  let length = 0;
  for (let at = root, end = endOf(bytes, root); at < end;) {
    const kind = kindAt(bytes, at);
    if (kind >= Kind.array) {
      const count = countAt(bytes, at);
      length += 2 + Math.max(0, count - 1) + (kind === Kind.object ? count : 0);
      at += CONTAINER_HEAD_BYTES;
      continue;
    }
    const next = endOf(bytes, at);
    if (kind === Kind.string) length += 2 + escapedBytes(bytes, textAt(bytes, at), next);
    else length += kind === Kind.number ? next - textAt(bytes, at) : LITERALS[kind]!.length;
    at = next;
  }
  return length;
}

/**
 * Writes the text that belongs to bytes[from, to) of a document. An opening bracket or quote belongs to the first byte
 * of its value, and whatever follows a value to the last.
 */
export function printPart(out: ByteWriter, { bytes, at: root }: Value, from: number, to: number): void {
  let depth = 0;
  for (let at = root; at < to;) {
    const kind = kindAt(bytes, at);
    const end = endOf(bytes, at);
    if (end <= from) at = end;
    else if (kind < Kind.array) {
      printScalar(out, bytes, at, from, to);
      at = end;
    } else {
      if (at >= from) out.byte(kind === Kind.array ? OPEN_ARRAY : OPEN_OBJECT);
      isAtName[depth] = kind === Kind.object ? 1 : 0;
      open[depth++] = at;
      at = firstItemAt(bytes, at, from);
      if (at < end) continue;
    }
    if (at > to) return;
    while (depth > 0 && at === endOf(bytes, open[depth - 1]!))
      out.byte(kindAt(bytes, open[--depth]!) === Kind.array ? CLOSE_ARRAY : CLOSE_OBJECT);
    if (depth === 0) return;
    if (at > from) out.byte(isAtName[depth - 1] === 1 ? COLON : COMMA);
    if (kindAt(bytes, open[depth - 1]!) === Kind.object) isAtName[depth - 1]! ^= 1;
  }
}

/** Returns the position of a container's first element or member that ends behind `from`. */
function firstItemAt(bytes: Uint8Array, container: number, from: number): number {
  const isObject = kindAt(bytes, container) === Kind.object;
  let at = container + CONTAINER_HEAD_BYTES;
  while (at < from) {
    const next = endOf(bytes, isObject ? endOf(bytes, at) : at);
    if (next > from) break;
    at = next;
  }
  return at;
}

function printScalar(out: ByteWriter, bytes: Uint8Array, at: number, from: number, to: number): void {
  const kind = kindAt(bytes, at);
  if (kind < Kind.number) return out.latin1(LITERALS[kind]!);
  const end = endOf(bytes, at);
  if (kind === Kind.string && at >= from) out.byte(QUOTE);
  const start = Math.max(from, textAt(bytes, at));
  if (start < to) putEscaped(out, bytes, start, Math.min(end, to));
  if (kind === Kind.string && end <= to) out.byte(QUOTE);
}
