// String library. Positions count from 1, negative ones from the end.
import { latin1Of } from '../../../base/latin1.ts';
import {
  argumentError,
  SCANNED_SHIFT,
  functionArgument,
  intArgument,
  integerArgument,
  stringArgument,
  typeName,
} from '../arguments.ts';
import { charge, checkLength, STRING_BYTES, textOf } from '../concat.ts';
import { findText } from '../find-text.ts';
import { isTrue } from '../operations.ts';
import { Matcher } from '../patterns.ts';
import { Pieces } from '../pieces.ts';
import type { LuaState } from '../state.ts';
import { LuaTable, NOTHING, STACK_VALUES_MAX, type LuaFunction, type LuaResults, type LuaValue } from '../values.ts';

import { format } from './format.ts';

const SPECIALS = /[\^$*+?.([%-]/;
/** Bytes of gmatch()'s iterator. */
const GMATCH_BYTES = 640;

/** Returns whether a pattern has no special characters. */
function isPlain(state: LuaState, pattern: string): boolean {
  state.budget.work(pattern.length >>> SCANNED_SHIFT);
  const end = pattern.indexOf('\0');
  return !SPECIALS.test(end === -1 ? pattern : pattern.slice(0, end));
}

/** Bytes copied in a step. */
const COPIED_A_STEP = 64;

const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');
/** Returns a position from the start, or 0 before it. */
function fromStart(position: number, length: number): number {
  return Math.max(position < 0 ? position + length + 1 : position, 0);
}

const len: LuaFunction = (state, ...args) =>
  typeof args[0] === 'string' ? args[0].length : stringArgument(state, args, 0).length;

const sub: LuaFunction = (state, ...args) => {
  const text = stringArgument(state, args, 0);
  const start = Math.max(fromStart(integerArgument(state, args, 1), text.length), 1);
  const end = Math.min(fromStart(integerArgument(state, args, 2, -1), text.length), text.length);
  if (start > end) return '';
  if (end > start) state.budget.hold(STRING_BYTES);
  return text.slice(start - 1, end);
};

const byte: LuaFunction = (state, ...args) => {
  const text = stringArgument(state, args, 0);
  const first = fromStart(integerArgument(state, args, 1, 1), text.length);
  const start = Math.max(first, 1);
  const end = Math.min(fromStart(integerArgument(state, args, 2, first), text.length), text.length);
  if (start === end) return text.charCodeAt(start - 1);
  if (start > end) return NOTHING;
  if (end - start + 1 + args.length > STACK_VALUES_MAX) throw state.error('string slice too long');
  state.budget.work(end - start);
  const codes: LuaValue[] = [];
  for (let i = start - 1; i < end; i++) codes.push(text.charCodeAt(i));
  return codes;
};

const char: LuaFunction = (state, ...args) => {
  state.budget.work(args.length);
  state.budget.hold(STRING_BYTES + args.length);
  const text = new Pieces();
  for (let i = 0; i < args.length; i++) {
    const code = intArgument(state, args, i);
    if (code < 0 || code > 255) throw argumentError(state, i, 'invalid value');
    text.add(String.fromCharCode(code));
  }
  return text.take();
};

const reverse: LuaFunction = (state, ...args) => {
  const text = stringArgument(state, args, 0);
  state.budget.spend(text.length >> 3);
  state.budget.allocate(text.length * 9);
  return latin1Of(bytesOf(text).reverse());
};

/** Makes lower() or upper(), for the letters of C's own locale. */
function changesCase(first: number): LuaFunction {
  return (state, ...args) => {
    const text = stringArgument(state, args, 0);
    state.budget.work(text.length >>> 1);
    const bytes = bytesOf(text);
    for (let i = 0; i < bytes.length; i++) if (bytes[i]! >= first && bytes[i]! < first + LETTERS) bytes[i]! ^= CASE_BIT;
    return charge(state, latin1Of(bytes));
  };
}
const LETTERS = 26;
const CASE_BIT = 0x20;
const lower = changesCase(0x41);
const upper = changesCase(0x61);

const rep: LuaFunction = (state, ...args) => {
  const text = stringArgument(state, args, 0);
  const count = Math.max(intArgument(state, args, 1), 0);
  state.budget.allocate(text.length * count);
  checkLength(text.length * count);
  state.budget.hold(STRING_BYTES);
  state.budget.work((text.length * count) / COPIED_A_STEP);
  return text.repeat(count);
};

/** Implements string.find and string.match. */
function search(state: LuaState, args: readonly LuaValue[], isFind: boolean): LuaResults {
  const text = stringArgument(state, args, 0);
  const pattern = stringArgument(state, args, 1);
  const from = Math.min(Math.max(fromStart(integerArgument(state, args, 2, 1), text.length) - 1, 0), text.length);
  if (isFind && (isTrue(args[3]) || isPlain(state, pattern))) {
    state.budget.spend((text.length - from) >> 5);
    const at = findText(state.budget, text, pattern, from);
    return at === -1 ? undefined : [at + 1, at + pattern.length];
  }
  const isAnchored = pattern.startsWith('^');
  const matcher = new Matcher(state, text, pattern);
  for (let start = from; start <= text.length; start++) {
    const end = matcher.match(start, isAnchored ? 1 : 0);
    if (end !== -1)
      return isFind ? [start + 1, end, ...matcher.captures(start, end, false)] : matcher.captures(start, end, true);
    if (isAnchored) break;
  }
  return undefined;
}

const find: LuaFunction = (state, ...args) => search(state, args, true);
const match: LuaFunction = (state, ...args) => search(state, args, false);

const gmatch: LuaFunction = (state, ...args) => {
  const text = stringArgument(state, args, 0);
  const matcher = new Matcher(state, text, stringArgument(state, args, 1));
  let from = 0;
  state.budget.hold(GMATCH_BYTES);
  return () => {
    for (let start = from; start <= text.length; start++) {
      const end = matcher.match(start, 0);
      if (end === -1) continue;
      from = end === start ? end + 1 : end;
      return matcher.captures(start, end, true);
    }
    from = text.length + 1;
    return NOTHING;
  };
};

/** Puts the match in place of "%0", and captures in place of "%1" to "%9". */
function filled(state: LuaState, matcher: Matcher, by: string, text: string, start: number, end: number): string {
  const written = new Pieces();
  let at = 0;
  for (let percent = by.indexOf('%'); percent !== -1; percent = by.indexOf('%', at)) {
    const c = by.charAt(percent + 1);
    state.budget.work(FILLED_STEPS);
    const put =
      c === '0'
        ? text.slice(start, end)
        : c > '0' && c <= '9'
          ? textOf(matcher.captured(Number(c) - 1, start, end))!
          : c;
    written.add(by.slice(at, percent));
    written.add(put);
    at = percent + 2;
  }
  state.budget.work(by.length >>> SCANNED_SHIFT);
  if (at === 0) return by;
  written.add(by.slice(at));
  return written.take();
}
const FILLED_STEPS = 5;

/** Returns the replacement for a match. */
function replacement(
  state: LuaState,
  matcher: Matcher,
  by: LuaValue,
  text: string,
  start: number,
  end: number,
): string {
  if (typeof by === 'string' || typeof by === 'number') return filled(state, matcher, textOf(by)!, text, start, end);
  const value =
    by instanceof LuaTable
      ? state.index(by, matcher.captured(0, start, end))
      : state.callWith(by as LuaFunction, matcher.captures(start, end, true))[0];
  if (!isTrue(value)) return text.slice(start, end);
  const written = textOf(value);
  if (written === undefined) throw state.error(`invalid replacement value (a ${typeName(value)})`);
  return written;
}

const gsub: LuaFunction = (state, ...args) => {
  const text = stringArgument(state, args, 0);
  const pattern = stringArgument(state, args, 1);
  const by = args[2];
  if (!['number', 'string', 'function', 'table'].includes(typeName(by)))
    throw argumentError(state, 2, 'string/function/table expected');
  const countMax = intArgument(state, args, 3, text.length + 1);
  const isAnchored = pattern.startsWith('^');
  const matcher = new Matcher(state, text, pattern);
  const parts: string[] = [];
  let count = 0;
  let from = 0;
  let kept = 0;
  while (count < countMax) {
    const end = matcher.match(from, isAnchored ? 1 : 0);
    if (end !== -1) {
      count++;
      const written = replacement(state, matcher, by, text, from, end);
      state.budget.allocate(written.length + 64);
      parts.push(text.slice(kept, from), written);
      kept = end;
    }
    if (end > from) from = end;
    else if (from < text.length) from++;
    else break;
    if (isAnchored) break;
  }
  parts.push(text.slice(kept));
  checkLength(parts.reduce((sum, part) => sum + part.length, 0));
  return [charge(state, parts.join('')), count];
};

/** Steps to search all libraries. */
const DUMP_STEPS = 500;
/** Head of compiled code. */
const DUMP_HEAD = '\x1bLuaQ\0\x01\x04\x08\x04\x08\0';

function isOfLibrary(library: LuaTable, wanted: LuaValue): boolean {
  for (let at = library.after(0); at !== 0; at = library.after(at)) {
    const value = library.valueAt(at);
    if (
      value === wanted ||
      (value instanceof LuaTable && value.isFrozen && value !== library && isOfLibrary(value, wanted))
    )
      return true;
  }
  return false;
}

/** Returns only the head: as in Redis, nothing loads compiled code. */
const dump: LuaFunction = (state, ...args) => {
  const given = functionArgument(state, args, 0);
  state.budget.work(DUMP_STEPS);
  if (isOfLibrary(state.globals, given)) throw state.error('unable to dump given function');
  return DUMP_HEAD;
};

export const stringFunctions: Readonly<Record<string, LuaValue>> = {
  byte,
  char,
  dump,
  find,
  format,
  gfind: gmatch,
  gmatch,
  gsub,
  len,
  lower,
  match,
  rep,
  reverse,
  sub,
  upper,
};
