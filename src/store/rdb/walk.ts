// Layout of the values in an RDB file, and a walk over a value, part by part. It also skips unsupported values.
import { must } from '../../base/assert.ts';
import { StringSpan } from '../../base/string-span.ts';
import { RdbError } from './error.ts';
import { ModuleItem } from './format.ts';
import type { RdbInput } from './input.ts';

/**
 * Part of a value's layout in an RDB file:
 * - 'string': a string;
 * - 'length': a number in RDB's length encoding;
 * - 'module id': the name and version of a module;
 * - 'module': a module's items, up to their EOF opcode;
 * - 'array': a sparse array;
 * - a number: that many raw bytes;
 * - a list: a count, and then the listed parts that many times.
 */
export type RdbPart = 'string' | 'length' | 'module id' | 'module' | 'array' | number | readonly RdbPart[];

export interface MissingType {
  readonly one: string;
  readonly many: string;
  readonly parts: readonly RdbPart[];
}

const TIME = 8;
const DATED_SET = { one: 'a set with TTLs on members', many: 'sets with TTLs on members' };

/** Unsupported types of Redis 8.12. */
export const NEWER_MISSING_TYPES: Readonly<Record<number, MissingType>> = {
  33: { one: 'a compressed bitmap', many: 'compressed bitmaps', parts: ['length', 'string'] },
  34: { ...DATED_SET, parts: [TIME, 'string'] },
  35: { ...DATED_SET, parts: [TIME, ['length', 'string']] },
};

/**
 * Types that Holdfast does not support, by the numbers that `typeIn` returns. RESTORE names them in its reply, so another
 * one needs a new machine version.
 */
export const MISSING_TYPES: Readonly<Record<number, MissingType>> = {
  6: { one: 'a value of a module', many: 'values of modules', parts: [] }, // release candidates of Redis 4.0: only the module knows the end
  7: { one: 'a value of a module', many: 'values of modules', parts: ['module id', 'module'] },
  28: { one: 'an array', many: 'arrays', parts: ['array'] }, // Redis 8.8
  ...NEWER_MISSING_TYPES,
};

/** Kinds of array elements: two of strings, two of 8-byte numbers. */
const ArrayItem = { string: 0, integer: 1, double: 2, short: 3 } as const;

const PENDING_ID = 16;
const STREAM_HEAD: readonly RdbPart[] = [['string', 'string'], ...new Array<RdbPart>(8).fill('length')];
const GROUP_HEAD: readonly RdbPart[] = ['string', 'length', 'length', 'length', [PENDING_ID, TIME, 'length']];
const ACTIVE_CONSUMERS: RdbPart = ['string', TIME, TIME, [PENDING_ID]];
const PRODUCERS: readonly RdbPart[] = [
  'length',
  'length',
  ['string', ['string', 'length', 'length']],
  'length',
  'length',
];

/** Layouts of the types in snapshots, except strings. */
export const SNAPSHOT_PARTS: Readonly<Record<number, readonly RdbPart[]>> = {
  2: [['string']],
  4: [['string', 'string']],
  5: [['string', 8]],
  7: ['module id', 'module'],
  11: ['string'],
  16: ['string'],
  17: ['string'],
  18: [['length', 'string']],
  19: [...STREAM_HEAD, [...GROUP_HEAD, ['string', TIME, [PENDING_ID]]]],
  24: [TIME, ['length', 'string', 'string']],
  26: [...STREAM_HEAD, [...GROUP_HEAD, ACTIVE_CONSUMERS], ...PRODUCERS],
  27: [...STREAM_HEAD, [...GROUP_HEAD, ACTIVE_CONSUMERS, [PENDING_ID]], ...PRODUCERS],
};

/** Layouts of the other types that are read. Scores as text (3) and compact hashes have none that RdbPart can state. */
export const OLDER_PARTS: Readonly<Record<number, readonly RdbPart[]>> = {
  0: ['string'],
  1: [['string']],
  9: ['string'],
  10: ['string'],
  12: ['string'],
  13: ['string'],
  14: [['string']],
  15: [
    ['string', 'string'],
    'length',
    'length',
    'length',
    ['string', 'length', 'length', [PENDING_ID, TIME, 'length'], ['string', TIME, [PENDING_ID]]],
  ],
  20: ['string'],
  21: [...STREAM_HEAD, [...GROUP_HEAD, ACTIVE_CONSUMERS]],
  22: [['length', 'string', 'string']],
  23: ['string'],
  25: [TIME, 'string'],
};

/** Decodes nine letters of 6 bits each, before 10 bits of version. */
export function moduleName({ bytes, start }: Pick<StringSpan, 'bytes' | 'start'>): string {
  const letters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
  let id = 0n;
  for (let i = 0; i < 8; i++) id = (id << 8n) | BigInt(bytes[start + i]!);
  return Array.from({ length: 9 }, (_, i) => letters[Number((id >> BigInt(58 - 6 * i)) & 63n)]).join('');
}

interface Frame {
  readonly parts: readonly RdbPart[];
  at: number;
  /** Includes the current one. */
  left: number;
}

export class ValueWalk {
  readonly string = new StringSpan();
  number = 0;
  /** Kind of the last item of a module. */
  moduleItem: number = ModuleItem.end;
  readonly #wide = new Uint32Array(2);
  /** Elements left of the current array; -1 before its head. */
  #arrayLeft = -1;
  readonly #frames: Frame[] = [];
  readonly #takeString: (input: RdbInput) => void;

  /** `takeString` replaces the reading of whole strings. */
  constructor(takeString?: (input: RdbInput) => void) {
    this.#takeString = takeString ?? ((input) => input.string(this.string));
  }

  begin(parts: readonly RdbPart[]): void {
    this.#frames.push({ parts, at: 0, left: 1 });
  }

  get isOver(): boolean {
    return this.#frames.length === 0;
  }

  /** Reads the next part that is no list and returns what it was; or nothing, if it goes on in the next chunk. */
  advance(input: RdbInput): RdbPart {
    const frame = must(this.#frames.at(-1), 'a walk that is over has no next part');
    const part = must(frame.parts[frame.at], 'a value has parts');
    if (typeof part === 'object') {
      const count = input.length();
      this.#advance();
      if (count > 0) this.#frames.push({ parts: part, at: 0, left: count });
      this.number = count;
      return 'length';
    }
    if (part === 'module') {
      if (this.#moduleItem(input)) this.#advance();
      return part;
    }
    if (part === 'array') {
      if (this.#arrayItem(input)) this.#advance();
      return part;
    }
    if (part === 'module id') {
      if (input.byte() !== 0x81) throw new RdbError('a module without a name', input.unitOffset);
      input.bytes(8, this.string);
    } else if (part === 'string') this.#takeString(input);
    else if (part === 'length') this.number = input.length();
    else input.skip(part);
    this.#advance();
    return part;
  }

  /** Reads the head of an array, or one element. Returns true after the last. */
  #arrayItem(input: RdbInput): boolean {
    if (this.#arrayLeft < 0) {
      const count = input.length();
      // Position where ARINSERT goes on, if it was used.
      if (input.length() !== 0) input.wideLength(this.#wide, 0);
      this.#arrayLeft = count;
    } else {
      input.wideLength(this.#wide, 0);
      const kind = input.length();
      if (kind === ArrayItem.integer || kind === ArrayItem.double) input.skip(8);
      else if (kind === ArrayItem.string || kind === ArrayItem.short) input.string(this.string);
      else throw new RdbError('an array that is damaged', input.unitOffset);
      this.#arrayLeft--;
    }
    if (this.#arrayLeft > 0) return false;
    this.#arrayLeft = -1;
    return true;
  }

  /** Returns true for the item that ends the module's data. */
  #moduleItem(input: RdbInput): boolean {
    switch ((this.moduleItem = input.length())) {
      case ModuleItem.end:
        return true;
      case ModuleItem.signed:
      case ModuleItem.unsigned:
        this.number = input.length();
        return false;
      case ModuleItem.float:
        input.skip(4);
        return false;
      case ModuleItem.double:
        this.number = input.double();
        return false;
      case ModuleItem.string:
        this.#takeString(input);
        return false;
      default:
        throw new RdbError('data of a module that is damaged', input.unitOffset);
    }
  }

  #advance(): void {
    const frame = this.#frames.at(-1)!;
    if (++frame.at < frame.parts.length) return;
    frame.at = 0;
    if (--frame.left === 0) this.#frames.pop();
  }
}
