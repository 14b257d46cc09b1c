// Reads lists from RDB: elements, listpacks, and older versions' ziplists.
import { copyBytes } from '../../base/bytes.ts';
import { StringSpan } from '../../base/string-span.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { ByteSpan, Handle } from '../../store/keyspace/types.ts';
import { ValueError, type ValueInput, type ValueReader } from '../../store/keyspace/value-type.ts';
import { isListpack, Listpack } from '../../store/memory/listpack.ts';
import { ZiplistReader } from '../../store/memory/ziplist.ts';
import { type Lists, RdbList } from './lists.ts';
import { PACKED, PLAIN } from './nodes.ts';

const NOT_BEGUN = -1;
/** Largest element that fits in a memory block. */
export const ELEMENT_BYTES_MAX = 31 * 2 ** 20;

export class ListReader implements ValueReader {
  readonly #lists: Lists;
  readonly #isExact: boolean;
  readonly #fill: number;
  readonly #span = new StringSpan();
  readonly #list = new Listpack();
  readonly #ziplist = new ZiplistReader();
  #db: Database | undefined;
  #key: Uint8Array = new Uint8Array(0);
  #type = 0;
  #left = NOT_BEGUN;
  #handle: Handle = 0;

  constructor(lists: Lists, isExact: boolean, fill: number) {
    this.#lists = lists;
    this.#isExact = isExact;
    this.#fill = fill;
  }

  begin(db: Database, key: ByteSpan, rdbType: number): void {
    this.#db = db;
    this.#key = copyBytes(key.bytes, key.start, key.end);
    this.#type = rdbType;
    this.#left = rdbType === RdbList.ziplist ? 1 : NOT_BEGUN;
    this.#handle = 0;
  }

  read(input: ValueInput): boolean {
    if (this.#left === NOT_BEGUN) this.#left = input.length();
    else {
      this.#readPart(input);
      this.#left--;
    }
    return this.#left === 0;
  }

  end(): Handle {
    if (this.#handle === 0) return 0;
    this.#lists.end(this.#db!, this.#handle);
    return this.#handle;
  }

  /** True if each node becomes one block, as Holdfast's own files need. The nodes of other types have no limit. */
  get #keepsBlocks(): boolean {
    return this.#isExact && this.#type === RdbList.quicklist2;
  }

  #readPart(input: ValueInput): void {
    const span = this.#span;
    const form = this.#type === RdbList.quicklist2 ? input.length() : PLAIN;
    if (form !== PLAIN && form !== PACKED) throw new ValueError('a list with a block of an unknown form');
    if (form === PACKED) {
      input.listpack(span);
      return this.#readListpack(span);
    }
    input.string(span);
    const { bytes, start, end } = span;
    if (this.#type === RdbList.elements || this.#type === RdbList.quicklist2)
      this.#add(bytes, start, end, this.#keepsBlocks);
    else {
      const error = this.#ziplist.errorOf(bytes, start, end);
      if (error !== undefined) throw new ValueError(`a list in ${error}`);
      this.#ziplist.forEach(bytes, start, end, (text, from, to) => this.#add(text, from, to, false));
    }
  }

  #readListpack({ bytes, start, end }: ByteSpan): void {
    if (!isListpack(bytes, start, end)) throw new ValueError('a list in a damaged listpack');
    const list = this.#list;
    list.open(bytes, start, end - start);
    for (let p = list.first(); p !== 0; p = list.next(p)) {
      list.read(p);
      this.#add(list.valueBytes, list.valueStart, list.valueEnd, this.#keepsBlocks && p === list.first());
    }
  }

  #add(element: Uint8Array, start: number, end: number, isApart: boolean): void {
    if (end - start > ELEMENT_BYTES_MAX)
      throw new ValueError(`an element of ${end - start} bytes; ${ELEMENT_BYTES_MAX} are the most`);
    if (this.#handle === 0)
      this.#handle = this.#lists.create(
        this.#db!,
        this.#key,
        0,
        this.#key.length,
        this.#keepsBlocks ? Infinity : this.#fill,
      );
    this.#lists.push(false, element, start, end, isApart);
  }
}
