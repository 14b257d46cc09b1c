// Packed pairs (field and value, or member and score) as other releases wrote them: a listpack, ziplist or zipmap that
// a value is to be made from. Lengths, pairs and duplicates are all checked before anything is made, as Redis does with
// `sanitize-dump-payload yes`. Owns only scratch objects.
import { latin1Of } from '../../base/latin1.ts';
import { isListpack, Listpack } from './listpack.ts';
import { type EntryVisitor, ZiplistReader } from './ziplist.ts';
import { readZipmap } from './zipmap.ts';

export type PackedForm = 'listpack' | 'ziplist' | 'zipmap';

/** Most pairs that are compared one by one to find duplicates; above, a set is used. */
const QUADRATIC_PAIRS_MAX = 8;

export class PackedPairs {
  /** The opened bytes, if they are a listpack. */
  readonly list = new Listpack();
  /** Second view of the same listpack, since reading an integer overwrites the one read before. */
  readonly other = new Listpack();
  readonly #ziplist = new ZiplistReader();
  #form: PackedForm = 'listpack';
  #bytes: Uint8Array = new Uint8Array(0);
  #start = 0;
  #end = 0;
  count = 0;

  /**
   * Opens bytes[start, end), which must stay unchanged while the object is used. Returns why they are damaged, or
   * undefined.
   */
  open(form: PackedForm, bytes: Uint8Array, start: number, end: number): string | undefined {
    this.#form = form;
    this.#bytes = bytes;
    this.#start = start;
    this.#end = end;
    let entries = 0;
    let error: string | undefined;
    if (form === 'listpack') {
      if (!isListpack(bytes, start, end)) return 'a damaged listpack';
      this.list.open(bytes, start, end - start);
      this.other.open(bytes, start, end - start);
      entries = this.list.count;
    } else if (form === 'ziplist') {
      error = this.#ziplist.errorOf(bytes, start, end);
      if (error === undefined) this.#ziplist.forEach(bytes, start, end, () => void entries++);
    } else error = readZipmap(bytes, start, end, () => void entries++);
    this.count = entries / 2;
    return error ?? (entries % 2 === 1 ? 'an odd number of entries' : undefined);
  }

  /** Visits both texts of each pair in turn. The text of a number is overwritten by the next one's. */
  forEach(visit: EntryVisitor): void {
    if (this.#form === 'ziplist') this.#ziplist.forEach(this.#bytes, this.#start, this.#end, visit);
    else if (this.#form === 'zipmap') readZipmap(this.#bytes, this.#start, this.#end, visit);
    else {
      const { list } = this;
      for (let p = list.first(); p !== 0; p = list.next(p)) {
        list.read(p);
        visit(list.valueBytes, list.valueStart, list.valueEnd);
      }
    }
  }

  /**
   * True for a listpack whose entries all have the encoding that Holdfast writes, so that equal texts are equal bytes.
   */
  get isCanonical(): boolean {
    if (this.#form !== 'listpack') return false;
    const { list } = this;
    for (let p = list.first(); p !== 0; p = list.next(p)) {
      list.read(p);
      if (list.entryBytes(list.valueBytes, list.valueStart, list.valueEnd) !== list.entryBytesAt(p)) return false;
    }
    return true;
  }

  /** True if two pairs of a canonical listpack have the same first text. */
  get hasDuplicates(): boolean {
    const { list, other } = this;
    if (this.count <= QUADRATIC_PAIRS_MAX) {
      for (let p = list.first(); p !== 0;) {
        const after = list.next(list.next(p));
        list.read(p);
        if (after !== 0 && other.find(after, list.valueBytes, list.valueStart, list.valueEnd, 1) !== 0) return true;
        p = after;
      }
      return false;
    }
    const seen = new Set<string>();
    for (let p = list.first(); p !== 0; p = list.next(list.next(p))) {
      list.read(p);
      const { valueBytes, valueStart, valueEnd } = list;
      seen.add(latin1Of(valueBytes, valueStart, valueEnd));
    }
    return seen.size !== this.count;
  }
}
