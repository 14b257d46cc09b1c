// Hash table from two numbers to a third, whose rows are also listed in the order of their arrival. It is made to be
// filled and cleared very often: both cost in proportion to the rows, and allocate nothing while these are few.
// Hot: indexes typed arrays directly.

const ROW_WORDS = 4;
const PART = 1;
const VALUE = 2;
const SLOT = 3;
const ROWS_MIN = 256;
/** Most rows whose room outlasts `clear`. */
const RETAINED_ROWS_MAX = 16_384;

export const NO_ROW = -1;

export class RowIndex {
  count = 0;
  #rows = new Uint32Array(ROWS_MIN * ROW_WORDS);
  /** Number of a row plus 1, or 0. There are two slots for each row that has room. */
  #slots = new Int32Array(2 * ROWS_MIN);

  /** Returns the number of the row, or NO_ROW. */
  find(id: number, part: number): number {
    return this.#slots[this.#slotOf(id, part)]! - 1;
  }

  /** Returns the number of the row, which is added with `value` if it is new. */
  ensure(id: number, part: number, value: number): number {
    if (this.count * ROW_WORDS === this.#rows.length) this.#grow();
    const slot = this.#slotOf(id, part);
    if (this.#slots[slot] !== 0) return this.#slots[slot]! - 1;
    const row = this.count++;
    this.#rows[row * ROW_WORDS] = id;
    this.#rows[row * ROW_WORDS + PART] = part;
    this.#rows[row * ROW_WORDS + VALUE] = value;
    this.#place(row, slot);
    return row;
  }

  id(row: number): number {
    return this.#rows[row * ROW_WORDS]!;
  }

  part(row: number): number {
    return this.#rows[row * ROW_WORDS + PART]!;
  }

  value(row: number): number {
    return this.#rows[row * ROW_WORDS + VALUE]!;
  }

  setValue(row: number, value: number): void {
    this.#rows[row * ROW_WORDS + VALUE] = value;
  }

  clear(): void {
    if (this.count > RETAINED_ROWS_MAX) {
      this.#rows = new Uint32Array(ROWS_MIN * ROW_WORDS);
      this.#slots = new Int32Array(2 * ROWS_MIN);
    } else for (let row = 0; row < this.count; row++) this.#slots[this.#rows[row * ROW_WORDS + SLOT]!] = 0;
    this.count = 0;
  }

  /** Returns the slot of the row, or the free one where it belongs. */
  #slotOf(id: number, part: number): number {
    const rows = this.#rows;
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = Math.imul(id ^ Math.imul(part, 0x85eb_ca6b), 0x9e37_79b1) >>> Math.clz32(mask);
    for (; slots[slot] !== 0; slot = (slot + 1) & mask) {
      const at = (slots[slot]! - 1) * ROW_WORDS;
      if (rows[at] === id && rows[at + PART] === part) break;
    }
    return slot;
  }

  #place(row: number, slot: number): void {
    this.#slots[slot] = row + 1;
    this.#rows[row * ROW_WORDS + SLOT] = slot;
  }

  #grow(): void {
    const rows = this.#rows;
    this.#rows = new Uint32Array(2 * rows.length);
    this.#rows.set(rows);
    this.#slots = new Int32Array(2 * this.#slots.length);
    for (let row = 0; row < this.count; row++) this.#place(row, this.#slotOf(this.id(row), this.part(row)));
  }
}
