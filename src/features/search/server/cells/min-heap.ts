// Binary heap of integers, each with a key. Hot: indexes arrays directly.
export class MinHeap {
  size = 0;
  readonly #keys: number[] = [];
  readonly #items: number[] = [];

  /** Returns whether an item has this key or a lower one. */
  reaches(key: number): boolean {
    return this.size > 0 && this.#keys[0]! <= key;
  }

  push(key: number, item: number): void {
    const keys = this.#keys;
    const items = this.#items;
    let at = this.size++;
    for (let parent = (at - 1) >> 1; at > 0 && keys[parent]! > key; at = parent, parent = (at - 1) >> 1) {
      keys[at] = keys[parent]!;
      items[at] = items[parent]!;
    }
    keys[at] = key;
    items[at] = item;
  }

  /** Removes and returns the item with the lowest key. */
  pop(): number {
    const keys = this.#keys;
    const items = this.#items;
    const first = items[0]!;
    const size = --this.size;
    const key = keys[size]!;
    let at = 0;
    for (let child = 1; child < size; at = child, child = 2 * at + 1) {
      if (child + 1 < size && keys[child + 1]! < keys[child]!) child++;
      if (keys[child]! >= key) break;
      keys[at] = keys[child]!;
      items[at] = items[child]!;
    }
    keys[at] = key;
    items[at] = items[size]!;
    return first;
  }
}
