// Cold form of a hash's or a set's table (field-table.ts). On the tier, a table is its fields' records in their dense
// order, each padded to a word. A copy in memory is a block with the words of a Dictionary, and then its size in bytes.
import type { Memory } from '../memory/allocator.ts';
import { copyWords } from '../memory/bytes.ts';
import { type Dictionary, DICTIONARY_WORDS } from '../memory/dictionary.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../memory/segments.ts';
import type { Builder } from '../tier/cold-values.ts';
import { fieldAt, fieldLength, valueLength } from './field-record.ts';
import type { Handle } from './types.ts';

const COPY_BYTES_WORD = DICTIONARY_WORDS;
const COPY_HEAD_BYTES = 4 * (COPY_BYTES_WORD + 1);

const recordWords = (words: Uint32Array, word: number): number =>
  ((fieldAt(words, word) + fieldLength(words, word) + valueLength(words, word) + 3) >>> 2) - word;

export class ColdTables implements Builder {
  readonly #memory: Memory;
  readonly #table: Dictionary;
  #packed = new Uint32Array(0);

  constructor(memory: Memory, dictionary: Dictionary) {
    this.#memory = memory;
    this.#table = dictionary;
  }

  /** Returns the bytes for the tier, valid until the next call. The table takes `tableBytes` of memory. */
  pack(words: Uint32Array, at: number, tableBytes: number): Uint8Array {
    if (4 * this.#packed.length < tableBytes) this.#packed = new Uint32Array(tableBytes >>> 1);
    let length = 0;
    for (let position = 0, size = this.#table.size(words, at); position < size; position++) {
      const record = this.#table.at(words, at, position);
      const [own, word] = [this.#memory.words[record >>> SEGMENT_SHIFT]!, (record & UNIT_MASK) << 1];
      const count = recordWords(own, word);
      copyWords(own, word, this.#packed, length, count);
      length += count;
    }
    return new Uint8Array(this.#packed.buffer, 0, 4 * length);
  }

  build(bytes: Handle, length: number): Handle {
    const memory = this.#memory;
    const before = memory.blockBytes;
    const built = memory.allocate(COPY_HEAD_BYTES);
    const [words, at] = [memory.words[built >>> SEGMENT_SHIFT]!, (built & UNIT_MASK) << 1];
    words.fill(0, at, at + DICTIONARY_WORDS);
    const source = memory.words[bytes >>> SEGMENT_SHIFT]!;
    for (let word = (bytes & UNIT_MASK) << 1, end = word + (length >>> 2), count; word < end; word += count) {
      count = recordWords(source, word);
      const record = memory.allocate(4 * count);
      copyWords(source, word, memory.words[record >>> SEGMENT_SHIFT]!, (record & UNIT_MASK) << 1, count);
      this.#table.insert(words, at, record);
    }
    words[at + COPY_BYTES_WORD] = memory.blockBytes - before;
    return built;
  }

  bytesOf(built: Handle): number {
    return this.#memory.words[built >>> SEGMENT_SHIFT]![((built & UNIT_MASK) << 1) + COPY_BYTES_WORD]!;
  }

  /** Gives a copy's table to the owner of these words. Returns the table's size. */
  moveTo(built: Handle, words: Uint32Array, at: number): number {
    const memory = this.#memory;
    const bytes = this.bytesOf(built) - memory.usableBytes(built);
    copyWords(memory.words[built >>> SEGMENT_SHIFT]!, (built & UNIT_MASK) << 1, words, at, DICTIONARY_WORDS);
    memory.free(built);
    return bytes;
  }

  free(built: Handle): void {
    this.clear(this.#memory.words[built >>> SEGMENT_SHIFT]!, (built & UNIT_MASK) << 1);
    this.#memory.free(built);
  }

  eachBlock(built: Handle, visit: (block: Handle) => void): void {
    this.#table.eachBlock(this.#memory.words[built >>> SEGMENT_SHIFT]!, (built & UNIT_MASK) << 1, visit);
    visit(built);
  }

  /** Frees a table with its records. */
  clear(words: Uint32Array, at: number): void {
    while (this.#table.size(words, at) > 0) this.#memory.free(this.#table.takeLast(words, at));
    this.#table.freePages(words, at, Infinity);
  }
}
