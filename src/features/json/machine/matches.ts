// Finds the values that a path stands for. Every value that a segment reaches gets an entry, which names the entry of
// its container, so that a change can correct the lengths above it. Entries lie outside the heap. Hot: indexes typed
// arrays directly.
import { areEqual, compareScalars } from './compare.ts';
import { JsonError } from './errors.ts';
import { findMember } from './members.ts';
import { type Meter, Ticks, UNMETERED } from './meter.ts';
import { CONTAINER_HEAD_BYTES, countAt, elementAt, endOf, isContainer, Kind, kindAt, type Value } from './packed.ts';
import { type Operand, type Path, ROOT, type PathSegment, type Test } from './path.ts';

/** Most values that the segments of one path reach together. */
export const ENTRIES_MAX = 1 << 22;
/** Entry above the document. */
export const NO_ENTRY = -1;

const ENTRIES_KEPT = 1024;
/** Words of an entry: position of the value, position of its name or again of the value, entry of its container. */
const [VALUE, ITEM, PARENT, WORDS] = [0, 1, 2, 3];

export class Matches {
  /** The matches are the entries [first, end), in the path's order. */
  first = 0;
  end = 0;
  #entries = new Int32Array(ENTRIES_KEPT * WORDS);
  #bytes: Uint8Array = ROOT.constants;
  #constants: Uint8Array = ROOT.constants;
  #meter = UNMETERED;

  /** Evaluates the first `count` segments. Throws a JsonError. */
  find({ bytes, at }: Value, { segments, constants }: Path, meter: Meter, count = segments.length): this {
    this.clear();
    this.#bytes = bytes;
    this.#constants = constants;
    this.#meter = meter;
    this.#add(at, at, NO_ENTRY);
    this.first = this.#follow(0, segments, count);
    return this;
  }

  clear(): void {
    if (this.#entries.length > ENTRIES_KEPT * WORDS) this.#entries = new Int32Array(ENTRIES_KEPT * WORDS);
    this.#bytes = ROOT.constants;
    this.first = this.end = 0;
  }

  get count(): number {
    return this.end - this.first;
  }

  at(entry: number): number {
    return this.#entries[entry * WORDS + VALUE]!;
  }

  /** Returns where the entry's member or element begins. */
  itemAt(entry: number): number {
    return this.#entries[entry * WORDS + ITEM]!;
  }

  parentOf(entry: number): number {
    return this.#entries[entry * WORDS + PARENT]!;
  }

  /** Returns the number of containers from this entry up to the document, both included. */
  levelOf(entry: number): number {
    let level = 0;
    for (let above = entry; above !== NO_ENTRY; above = this.parentOf(above)) level++;
    return level;
  }

  /** Returns the entries of the matches in the order of their positions. */
  byPosition(): Int32Array {
    const { first, count } = this;
    if (count === 1) return Int32Array.of(first);
    this.#meter.spend(2 * count * Ticks.value);
    const keys = new Float64Array(count).map((_, i) => this.at(first + i) * ENTRIES_MAX + first + i);
    return new Int32Array(keys.sort().map((key) => key % ENTRIES_MAX));
  }

  /** Applies segments to the entries from `from` on. Returns the first entry of the result, which goes up to `end`. */
  #follow(from: number, segments: readonly PathSegment[], count: number): number {
    let first = from;
    for (let i = 0; i < count && first < this.end; i++) {
      const last = this.end;
      for (let entry = first; entry < last; entry++) {
        this.#meter.spend(Ticks.value);
        if (isContainer(this.#bytes, this.at(entry))) this.#select(entry, segments[i]!);
      }
      first = last;
    }
    return first;
  }

  #select(entry: number, segment: PathSegment): void {
    const bytes = this.#bytes;
    const at = this.at(entry);
    const isArray = kindAt(bytes, at) === Kind.array;
    switch (segment.kind) {
      case 'members':
        if (isArray) return;
        for (const name of segment.names) {
          this.#meter.spend(Ticks.value);
          const member = findMember(bytes, at, this.#constants, name, this.#meter);
          if (member >= 0) this.#add(endOf(bytes, member), member, entry);
        }
        return;
      case 'elements':
        if (isArray) for (const index of segment.indexes) this.#element(entry, index);
        return;
      case 'slice':
        return isArray ? this.#slice(entry, segment) : undefined;
      case 'descend':
        return this.#descend(entry);
      case 'all':
      case 'filter':
        for (let item = at + CONTAINER_HEAD_BYTES, end = endOf(bytes, at); item < end;) {
          const value = isArray ? item : endOf(bytes, item);
          if (segment.kind !== 'filter' || this.#passes(segment.test, value)) this.#add(value, item, entry);
          item = endOf(bytes, value);
        }
    }
  }

  #element(entry: number, index: number): void {
    const count = countAt(this.#bytes, this.at(entry));
    const place = index < 0 ? count + index : index;
    const isInside = place >= 0 && place < count;
    this.#meter.spend(Ticks.value + (isInside ? place * Ticks.text : 0));
    if (!isInside) return;
    const at = elementAt(this.#bytes, this.at(entry), place);
    this.#add(at, at, entry);
  }

  /** Takes elements as Python's slices do. */
  #slice(entry: number, { start, end, step }: PathSegment & { kind: 'slice' }): void {
    const bytes = this.#bytes;
    const count = countAt(bytes, this.at(entry));
    const [lowest, highest] = step > 0 ? [0, count] : [-1, count - 1];
    const bounded = (index: number): number => Math.max(lowest, Math.min(highest, index < 0 ? count + index : index));
    const from = start === undefined ? (step > 0 ? lowest : highest) : bounded(start);
    const to = end === undefined ? (step > 0 ? highest : lowest) : bounded(end);
    const [low, high] = step > 0 ? [from, to] : [to + 1, from + 1];
    this.#meter.spend(high * Ticks.text);
    const first = this.end;
    for (let i = 0, at = this.at(entry) + CONTAINER_HEAD_BYTES; i < high; i++, at = endOf(bytes, at))
      if (i >= low && (i - from) % step === 0) this.#add(at, at, entry);
    // A negative step goes backwards.
    for (let a = first, b = this.end - 1; step < 0 && a < b; a++, b--) {
      const [aAt, bAt] = [this.at(a), this.at(b)];
      this.#entries.fill(bAt, a * WORDS, a * WORDS + PARENT).fill(aAt, b * WORDS, b * WORDS + PARENT);
    }
  }

  /** Adds a container and all containers in it, each before those that it holds. */
  #descend(entry: number): void {
    const bytes = this.#bytes;
    const root = this.end;
    this.#add(this.at(entry), this.itemAt(entry), this.parentOf(entry));
    for (let parent = root, item = this.at(entry) + CONTAINER_HEAD_BYTES; ;) {
      for (; item === endOf(bytes, this.at(parent)); parent = this.parentOf(parent)) if (parent === root) return;
      this.#meter.spend(Ticks.value);
      const value = kindAt(bytes, this.at(parent)) === Kind.array ? item : endOf(bytes, item);
      if (isContainer(bytes, value)) {
        this.#add(value, item, parent);
        parent = this.end - 1;
        item = value + CONTAINER_HEAD_BYTES;
      } else item = endOf(bytes, value);
    }
  }

  #passes(test: Test, value: number): boolean {
    this.#meter.spend(2 * Ticks.value);
    switch (test.kind) {
      case 'and':
        return test.tests.every((each) => this.#passes(each, value));
      case 'or':
        return test.tests.some((each) => this.#passes(each, value));
      case 'exists':
        return this.#operandAt(test.operand, value) >= 0;
      case 'compare':
        return this.#compares(test, value);
    }
  }

  /** A comparison with a missing value is false, as in Redis and Valkey. */
  #compares({ left, comparison, right }: Test & { kind: 'compare' }, value: number): boolean {
    const [aAt, bAt] = [this.#operandAt(left, value), this.#operandAt(right, value)];
    if (aAt < 0 || bAt < 0) return false;
    const a = left.kind === 'constant' ? this.#constants : this.#bytes;
    const b = right.kind === 'constant' ? this.#constants : this.#bytes;
    if (comparison === '==' || comparison === '!=')
      return areEqual(a, aAt, b, bAt, this.#meter) === (comparison === '==');
    const order = compareScalars(a, aAt, b, bAt, this.#meter);
    return order === 0 ? comparison.endsWith('=') : comparison.startsWith('<') ? order < 0 : order > 0;
  }

  /** Returns the position of a constant, or of a path's first match; −1 if it has none. */
  #operandAt(operand: Operand, value: number): number {
    if (operand.kind === 'constant') return operand.at;
    const { end } = this;
    const from = operand.kind === 'root' ? this.at(0) : value;
    this.#add(from, from, NO_ENTRY);
    const first = this.#follow(end, operand.segments, operand.segments.length);
    const at = first < this.end ? this.at(first) : -1;
    this.end = end;
    return at;
  }

  #add(value: number, item: number, parent: number): void {
    this.#meter.spend(Ticks.value);
    const at = this.end * WORDS;
    if (at === this.#entries.length) {
      if (this.end === ENTRIES_MAX) throw new JsonError(`LIMIT a JSON path may reach ${ENTRIES_MAX} values`);
      const larger = new Int32Array(2 * at);
      larger.set(this.#entries);
      this.#entries = larger;
    }
    this.#entries[at + VALUE] = value;
    this.#entries[at + ITEM] = item;
    this.#entries[at + PARENT] = parent;
    this.end++;
  }
}
