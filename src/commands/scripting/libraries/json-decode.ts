// Function cjson.decode: JSON, and further numbers that strtod reads, with the rules of cjson 2.1 and without
// recursion.
import { STRING_BYTES } from '../../lua/concat.ts';
import { numberAt, numberEnd } from '../../lua/numbers.ts';
import type { LuaState } from '../../lua/state.ts';
import { type LuaError, LuaTable, TABLE_BYTES, type LuaValue } from '../../lua/values.ts';
import { NULL } from './json-encode.ts';
import { ARRAY_TAG, type JsonSettings } from './json-settings.ts';

/** Kind of the next token. */
type Token = '{' | '}' | '[' | ']' | ':' | ',' | 'end' | 'value' | 'string' | 'error';

const NAMES: Readonly<Record<Token, string>> = {
  '{': 'T_OBJ_BEGIN',
  '}': 'T_OBJ_END',
  '[': 'T_ARR_BEGIN',
  ']': 'T_ARR_END',
  ':': 'T_COLON',
  ',': 'T_COMMA',
  end: 'T_END',
  value: '',
  string: 'T_STRING',
  error: '',
};
const ESCAPES: Readonly<Record<string, string>> = {
  '"': '"',
  '\\': '\\',
  '/': '/',
  b: '\b',
  t: '\t',
  n: '\n',
  f: '\f',
  r: '\r',
};
const HEX4 = /[0-9a-f]{4}/iy;
/** Numbers of strtod that JSON doesn't have. */
const INVALID_NUMBER = /\+|-?(?:0[x\d]|inf|nan)/iy;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** Bytes that older logs charge per byte of text, which may become many tables: "[[],[]]". */
const BYTES_FOR_ONE = 16;

/** Costs besides the text: of a table, and of an escape in a string. */
const TABLE_STEPS = 5;
const ESCAPE_STEPS = 3;
const ESCAPE_BYTES = 24;

const ARRAY_METATABLE = LuaTable.of({ [ARRAY_TAG]: true }).freeze();

const isDigit = (code: number): boolean => code >= 0x30 && code <= 0x39;

function utf8(code: number): string {
  if (code <= 0x7f) return String.fromCharCode(code);
  const last = 0x80 | (code & 0x3f);
  if (code <= 0x7ff) return String.fromCharCode(0xc0 | (code >> 6), last);
  const middle = 0x80 | ((code >> 6) & 0x3f);
  if (code <= 0xffff) return String.fromCharCode(0xe0 | (code >> 12), middle, last);
  return String.fromCharCode(0xf0 | (code >> 18), 0x80 | ((code >> 12) & 0x3f), middle, last);
}

class Tokens {
  readonly #state: LuaState;
  readonly #text: string;
  readonly #settings: JsonSettings;
  at = 0;
  /** Start of the last token, or place of its error. */
  start = 0;
  value: LuaValue;
  #fault = '';
  #valueName = '';

  constructor(state: LuaState, text: string, settings: JsonSettings) {
    this.#state = state;
    this.#text = text;
    this.#settings = settings;
  }

  next(): Token {
    const text = this.#text;
    let code = text.charCodeAt(this.at);
    while (code === 0x20 || code === 0x0a || code === 0x0d || code === 0x09) code = text.charCodeAt(++this.at);
    this.start = this.at;
    // A C string ends at its first zero byte.
    if (Number.isNaN(code) || code === 0) return 'end';
    const char = text[this.at]!;
    switch (char) {
      case '{':
      case '}':
      case '[':
      case ']':
      case ':':
      case ',':
        this.at++;
        return char;
      case '"':
        return this.#string();
      default:
        return this.#literal(char, code);
    }
  }

  #error(error: string): Token {
    this.start = this.at;
    this.#fault = error;
    return 'error';
  }

  #found(value: LuaValue, name: string, length: number): Token {
    this.value = value;
    this.#valueName = name;
    this.at += length;
    return 'value';
  }

  #literal(char: string, code: number): Token {
    const text = this.#text;
    const { decodeInvalid } = this.#settings;
    if (char === '-' || isDigit(code))
      return !decodeInvalid && this.#isInvalidNumber() ? this.#error('invalid number') : this.#number();
    if (text.startsWith('true', this.at)) return this.#found(true, 'T_BOOLEAN', 4);
    if (text.startsWith('false', this.at)) return this.#found(false, 'T_BOOLEAN', 5);
    if (text.startsWith('null', this.at)) return this.#found(NULL, 'T_NULL', 4);
    if (decodeInvalid && '+iInN'.includes(char) && this.#isInvalidNumber()) return this.#number();
    return this.#error('invalid token');
  }

  #isInvalidNumber(): boolean {
    INVALID_NUMBER.lastIndex = this.at;
    return INVALID_NUMBER.test(this.#text);
  }

  #number(): Token {
    const end = numberEnd(this.#text, this.at);
    return end === this.at
      ? this.#error('invalid number')
      : this.#found(numberAt(this.#text, this.at, end), 'T_NUMBER', end - this.at);
  }

  #string(): Token {
    const text = this.#text;
    let from = ++this.at;
    const value: string[] = [];
    this.#state.budget.hold(STRING_BYTES);
    for (;;) {
      const code = text.charCodeAt(this.at);
      if (code === QUOTE) break;
      if (Number.isNaN(code) || code === 0) return this.#error('unexpected end of string');
      if (code !== BACKSLASH) {
        this.at++;
        continue;
      }
      value.push(text.slice(from, this.at));
      this.#state.budget.hold(ESCAPE_BYTES);
      this.#state.budget.work(ESCAPE_STEPS);
      const escape = text[this.at + 1] ?? '';
      if (escape === 'u') {
        const point = this.#codePoint();
        if (point < 0) return this.#error('invalid unicode escape code');
        value.push(utf8(point));
      } else {
        const char = ESCAPES[escape];
        if (char === undefined) return this.#error('invalid escape code');
        value.push(char);
        this.at += 2;
      }
      from = this.at;
    }
    const last = text.slice(from, this.at);
    this.value = value.length === 0 ? last : value.join('') + last;
    this.at++;
    return 'string';
  }

  #hex4(at: number): number {
    HEX4.lastIndex = at;
    return HEX4.test(this.#text) ? parseInt(this.#text.slice(at, at + 4), 16) : -1;
  }

  /** Reads one escape, or two that form a pair; −1: invalid. */
  #codePoint(): number {
    const first = this.#hex4(this.at + 2);
    if (first < 0) return -1;
    if ((first & 0xf800) !== 0xd800) {
      this.at += 6;
      return first;
    }
    if ((first & 0x400) !== 0 || !this.#text.startsWith('\\u', this.at + 6)) return -1;
    const second = this.#hex4(this.at + 8);
    if ((second & 0xfc00) !== 0xdc00) return -1;
    this.at += 12;
    return 0x10000 + ((first & 0x3ff) << 10) + (second & 0x3ff);
  }

  expected(what: string, token: Token): LuaError {
    const found = token === 'error' ? this.#fault : token === 'value' ? this.#valueName : NAMES[token];
    return this.#state.error(`Expected ${what} but found ${found} at character ${this.start + 1}`);
  }
}

/** Table being read. `key`: that of the next value. */
interface Open {
  readonly table: LuaTable;
  readonly isArray: boolean;
  key: LuaValue;
}

/** Reads a key and its colon. */
function readKey(tokens: Tokens, token: Token): LuaValue {
  if (token !== 'string') throw tokens.expected('object key string', token);
  const key = tokens.value;
  const colon = tokens.next();
  if (colon !== ':') throw tokens.expected('colon', colon);
  return key;
}

export function decodeJson(state: LuaState, text: string, settings: JsonSettings): LuaValue {
  if (text.length >= 2 && (text[0] === '\0' || text[1] === '\0'))
    throw state.error('JSON parser does not support UTF-16 or UTF-32');
  if (!state.budget.isExact) state.budget.allocate(text.length * BYTES_FOR_ONE);
  state.budget.spend(text.length >>> 2);
  state.budget.work(text.length);
  const tokens = new Tokens(state, text, settings);
  const open: Open[] = [];
  let token = tokens.next();
  for (;;) {
    // Start of a value.
    let value: LuaValue;
    if (token === '{' || token === '[') {
      if (open.length >= settings.decodeDepthMax)
        throw state.error(`Found too many nested data structures (${open.length + 1}) at character ${tokens.at}`);
      const isArray = token === '[';
      const table = new LuaTable();
      if (isArray && settings.tagsArrays) table.metatable = ARRAY_METATABLE;
      state.budget.hold(TABLE_BYTES);
      state.budget.work(TABLE_STEPS);
      token = tokens.next();
      if (token !== (isArray ? ']' : '}')) {
        open.push({ table, isArray, key: isArray ? 1 : readKey(tokens, token) });
        if (!isArray) token = tokens.next();
        continue;
      }
      value = table;
    } else if (token === 'value' || token === 'string') value = tokens.value;
    else throw tokens.expected('value', token);
    // End of a value, and of the tables that end with it.
    for (;;) {
      const top = open[open.length - 1];
      token = tokens.next();
      if (top === undefined) {
        if (token !== 'end') throw tokens.expected('the end', token);
        return value;
      }
      const { table, isArray } = top;
      state.budget.hold(table.set(top.key, value));
      if (token === ',') {
        token = tokens.next();
        top.key = isArray ? (top.key as number) + 1 : readKey(tokens, token);
        if (!isArray) token = tokens.next();
        break;
      }
      if (token !== (isArray ? ']' : '}')) throw tokens.expected(`comma or ${isArray ? 'array' : 'object'} end`, token);
      value = table;
      open.pop();
    }
  }
}
