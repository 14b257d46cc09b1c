// Function cjson.encode, without recursion: a script may set any encode_max_depth.
import { typeName } from '../../lua/arguments.ts';
import { FRACTION_STEPS } from '../../lua/concat.ts';
import { PASSED_SHIFT } from '../../lua/iteration.ts';
import { formatGeneral, numberToString } from '../../lua/numbers.ts';
import { Pieces } from '../../lua/pieces.ts';
import type { LuaState } from '../../lua/state.ts';
import { type LuaError, LuaTable, LuaUserdata, type LuaValue } from '../../lua/values.ts';
import { ARRAY_TAG, type JsonSettings, PRECISION_DEFAULT } from './json-settings.ts';

/** Value of cjson.null, which decode() returns since tables can't hold nil. */
export const NULL = Object.freeze(new LuaUserdata('(nil)'));

const ESCAPED = /["\\/\x00-\x1f\x7f]/g;
const SHORT_ESCAPES: Readonly<Record<string, string>> = {
  '\b': '\\b',
  '\t': '\\t',
  '\n': '\\n',
  '\f': '\\f',
  '\r': '\\r',
  '"': '\\"',
  '/': '\\/',
  '\\': '\\\\',
};
/** Text is charged in pieces of this size. */
const PIECE_BYTES = 4096;

/** Steps for an escaped byte. */
const ESCAPED_STEPS = 4;
/** Bytes of a string written at once. Escapes can make them six times as many. */
const SLICE_BYTES = 1024 * 1024;

/** Costs of a table while it is written. */
const OPEN_BYTES = 64;
const OPEN_STEPS = 5;
/** Steps for a value besides its text. */
const VALUE_STEPS = 6;

/** Table being written. */
interface Open {
  readonly table: LuaTable;
  /** Length of an array; −1: an object. */
  readonly length: number;
  /** Last index, or position of the last key, written. */
  at: number;
}

class JsonWriter {
  readonly #state: LuaState;
  readonly #settings: JsonSettings;
  readonly #open: Open[] = [];
  readonly #text = new Pieces();
  #charged = 0;

  constructor(state: LuaState, settings: JsonSettings) {
    this.#state = state;
    this.#settings = settings;
  }

  write(value: LuaValue): string {
    this.#value(value);
    while (this.#open.length > 0) {
      this.#next(this.#open[this.#open.length - 1]!);
      if (this.#text.length - this.#charged > PIECE_BYTES) this.#charge();
    }
    this.#charge();
    return this.#text.take();
  }

  #charge(): void {
    this.#state.budget.allocate(this.#text.length - this.#charged);
    this.#state.budget.spend((this.#text.length - this.#charged) >>> 3);
    this.#charged = this.#text.length;
  }

  /** Writes a table's next element, or its end. */
  #next(open: Open): void {
    const { table, length } = open;
    if (length >= 0) {
      if (open.at === length) return this.#end(']');
      if (open.at > 0) this.#text.add(',');
      this.#value(table.get(++open.at));
      return;
    }
    const position = table.after(open.at);
    if (position === 0) return this.#end('}');
    if (open.at !== 0) this.#text.add(',');
    open.at = position;
    const key = table.keyAt(position);
    if (typeof key === 'number') this.#text.add(`"${this.#number(key)}":`);
    else if (typeof key === 'string') {
      this.#string(key);
      this.#text.add(':');
    } else throw this.#refuse(key, 'table key must be a number or string');
    this.#value(table.valueAt(position));
  }

  #string(text: string): void {
    const { budget } = this.#state;
    budget.read(text);
    this.#text.add('"');
    for (let from = 0; from < text.length; from += SLICE_BYTES) {
      const slice = text.slice(from, from + SLICE_BYTES);
      const written = slice.replace(
        ESCAPED,
        (char) => SHORT_ESCAPES[char] ?? `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
      );
      budget.work((written.length - slice.length) * ESCAPED_STEPS);
      this.#text.add(written);
    }
    this.#text.add('"');
  }

  #end(sign: string): void {
    this.#text.add(sign);
    this.#open.pop();
  }

  #value(value: LuaValue): void {
    this.#state.budget.work(VALUE_STEPS);
    if (typeof value === 'string') this.#string(value);
    else if (typeof value === 'number') this.#text.add(this.#number(value));
    else if (typeof value === 'boolean') this.#text.add(value ? 'true' : 'false');
    else if (value === undefined || value === NULL) this.#text.add('null');
    else if (value instanceof LuaTable) this.#begin(value);
    else throw this.#refuse(value, 'type not supported');
  }

  #begin(table: LuaTable): void {
    if (this.#open.length >= this.#settings.encodeDepthMax)
      throw this.#state.error(`Cannot serialise, excessive nesting (${this.#open.length + 1})`);
    this.#state.budget.hold(OPEN_BYTES);
    this.#state.budget.work(OPEN_STEPS);
    const isTagged = this.#settings.hasArrayTags && (table.metatable?.field(ARRAY_TAG) ?? false) !== false;
    const length = isTagged ? table.length() : this.#arrayLength(table);
    const isArray = isTagged || length > 0;
    this.#text.add(isArray ? '[' : '{');
    this.#open.push({ table, length: isArray ? length : -1, at: 0 });
  }

  /** Returns the length of an array; −1: an object. */
  #arrayLength(table: LuaTable): number {
    let max = 0;
    let items = 0;
    this.#state.budget.work(table.span >>> PASSED_SHIFT);
    for (let position = table.after(0); position !== 0; position = table.after(position)) {
      const key = table.keyAt(position);
      if (typeof key !== 'number' || key < 1 || Math.floor(key) !== key) return -1;
      if (key > max) max = key;
      items++;
    }
    this.#state.budget.spend(items);
    const { sparseRatio, sparseSafe, sparseConvert } = this.#settings;
    if (sparseRatio === 0 || max <= items * sparseRatio || max <= sparseSafe) return max;
    if (!sparseConvert) throw this.#refuse(table, 'excessively sparse array');
    return -1;
  }

  #number(value: number): string {
    const { encodeInvalid, precision } = this.#settings;
    if (!Number.isFinite(value)) {
      if (encodeInvalid === 'off') throw this.#refuse(value, 'must not be NaN or Inf');
      if (encodeInvalid === 'null') return 'null';
      if (Number.isNaN(value)) return 'nan';
    }
    if (precision === PRECISION_DEFAULT && Number.isInteger(value)) return numberToString(value);
    this.#state.budget.work(FRACTION_STEPS);
    return formatGeneral(value, precision, false);
  }

  #refuse(value: LuaValue, why: string): LuaError {
    return this.#state.error(`Cannot serialise ${typeName(value)}: ${why}`);
  }
}

export function encodeJson(state: LuaState, value: LuaValue, settings: JsonSettings): string {
  return new JsonWriter(state, settings).write(value);
}
