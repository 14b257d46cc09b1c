// Storage of what makes XADD idempotent, as laid out in layout.ts. A receipt maps a producer's own id for an entry
// (Redis's iid) to the entry's id. It expires by the milliseconds of the entry's id, but never before an earlier
// receipt of its producer. idempotence.ts has the commands.
//
// What must hold: a producer has at least one receipt, and its receipts form a list from the oldest on. The tree of
// receipts is ordered by their producers' handles, which differ between nodes: it is only searched, never walked.
import { IDMP_DEFAULT } from '../../base/replicated-settings.ts';
import { Lanes } from '../../store/keyspace/digest.ts';
import type { ByteSpan, Handle } from '../../store/keyspace/types.ts';
import {
  DIGEST_ELEMENT_BYTES,
  ROOT_COUNT,
  ROOT_DIGEST_HIGH,
  ROOT_DIGEST_LOW,
} from '../../store/keyspace/value-kinds.ts';
import type { Memory } from '../../store/memory/allocator.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { copyWords } from '../../store/memory/bytes.ts';
import { TREE_PRICE_BYTES } from '../../store/memory/copy-price.ts';
import { copyId, ID_WORDS } from './ids.ts';
import {
  IDMP_SECONDS,
  IDMP_SIZE,
  numberAt,
  PRODUCER_COUNT,
  PRODUCER_FIRST,
  PRODUCER_LAST,
  PRODUCER_SEED,
  PRODUCER_WORDS,
  PRODUCERS,
  PRODUCERS_BY_AGE,
  RECEIPT_ID,
  RECEIPT_NEXT,
  RECEIPT_WORDS,
  RECEIPTS,
} from './layout.ts';
import { RecordForm } from './record-form.ts';
import { NameTree, treeAt } from './trees.ts';

/** `words` and `root` in all methods: the stream's root. */
export class ProducerForm extends RecordForm {
  readonly producers: NameTree;
  readonly receipts: NameTree;
  readonly #cursor = new BTreeCursor();
  readonly #lanes = new Lanes();
  readonly #willExpire: () => void;

  /** `willExpire` is called whenever a stream gets a producer. */
  constructor(memory: Memory, willExpire: () => void) {
    super(memory);
    this.producers = new NameTree(memory, PRODUCER_WORDS);
    this.receipts = new NameTree(memory, RECEIPT_WORDS);
    this.#willExpire = willExpire;
  }

  /** Returns false while the stream has default limits and has never had a receipt. */
  isUsed(words: Uint32Array, root: number): boolean {
    for (let i = IDMP_SECONDS; i <= PRODUCERS; i++) if (words[root + i] !== 0) return true;
    return false;
  }

  /** Returns how long receipts are kept. */
  seconds(words: Uint32Array, root: number): number {
    return words[root + IDMP_SECONDS]! || IDMP_DEFAULT;
  }

  /** Returns how many receipts are kept for each producer. */
  size(words: Uint32Array, root: number): number {
    return words[root + IDMP_SIZE]! || IDMP_DEFAULT;
  }

  setLimits(words: Uint32Array, root: number, seconds: number, size: number): void {
    words[root + IDMP_SECONDS] = seconds === IDMP_DEFAULT ? 0 : seconds;
    words[root + IDMP_SIZE] = size === IDMP_DEFAULT ? 0 : size;
  }

  /** Returns 0 if there is none. */
  findProducer(words: Uint32Array, root: number, { bytes, start, end }: ByteSpan): Handle {
    return this.producers.find(words, root + PRODUCERS, bytes, start, end, this.#cursor);
  }

  /** Returns 0 if there is none. */
  findReceipt(words: Uint32Array, root: number, name: ByteSpan, { bytes, start, end }: ByteSpan): Handle {
    const producer = this.findProducer(words, root, name);
    return producer === 0 ? 0 : this.receipts.find(words, root + RECEIPTS, bytes, start, end, this.#cursor, producer);
  }

  countOf(producer: Handle): number {
    return this.words(producer)[this.at(producer) + PRODUCER_COUNT]!;
  }

  firstOf(producer: Handle): Handle {
    return this.memory.old(this.words(producer)[this.at(producer) + PRODUCER_FIRST]!);
  }

  /** Returns 0 after the producer's last receipt. */
  nextOf(receipt: Handle): Handle {
    return this.memory.old(this.words(receipt)[this.at(receipt) + RECEIPT_NEXT]!);
  }

  /** Adds a new receipt, and drops the producer's oldest if it has too many. */
  add(
    words: Uint32Array,
    root: number,
    name: ByteSpan,
    { bytes, start, end }: ByteSpan,
    id: Uint32Array,
    from: number,
  ): void {
    const producer = this.findProducer(words, root, name) || this.#addProducer(words, root, name);
    const receipt = this.newNamed(RECEIPT_WORDS, bytes, start, end);
    copyId(id, from, this.words(receipt), this.at(receipt) + RECEIPT_ID);
    this.receipts.insert(words, root + RECEIPTS, receipt, bytes, start, end, producer);
    const [own, at] = [this.words(producer), this.at(producer)];
    const last = own[at + PRODUCER_LAST]!;
    if (last === 0) this.#setFirst(words, root, producer, receipt);
    else {
      this.#digest(words, root, producer, last, -1);
      this.words(last)[this.at(last) + RECEIPT_NEXT] = receipt;
      this.#digest(words, root, producer, last, 1);
    }
    this.#digest(words, root, producer, receipt, 1);
    own[at + PRODUCER_LAST] = receipt;
    words[root + ROOT_COUNT]!++;
    if (++own[at + PRODUCER_COUNT]! > this.size(words, root)) this.dropFirst(words, root, producer);
  }

  #addProducer(words: Uint32Array, root: number, { bytes, start, end }: ByteSpan): Handle {
    const producer = this.newNamed(PRODUCER_WORDS, bytes, start, end);
    const lanes = this.#lanes;
    lanes.seed(0x3f84d5b5, 0xb5470917);
    lanes.text(bytes, start, end);
    this.words(producer).set([lanes.low, lanes.high], this.at(producer) + PRODUCER_SEED);
    this.producers.insert(words, root + PRODUCERS, producer, bytes, start, end);
    this.#willExpire();
    return producer;
  }

  /** Sets the oldest receipt, or 0, and with it the producer's place in the tree by age. */
  #setFirst(words: Uint32Array, root: number, producer: Handle, receipt: Handle): void {
    const { bytes, start, end } = this.nameOf(producer, PRODUCER_WORDS);
    const before = this.firstOf(producer);
    const tree = root + PRODUCERS_BY_AGE;
    if (before !== 0) this.producers.remove(words, tree, bytes, start, end, this.#msOf(before));
    if (receipt !== 0) this.producers.insert(words, tree, producer, bytes, start, end, this.#msOf(receipt));
    this.words(producer)[this.at(producer) + PRODUCER_FIRST] = receipt;
  }

  #msOf(receipt: Handle): number {
    return numberAt(this.words(receipt), this.at(receipt) + RECEIPT_ID);
  }

  /** Drops a producer's oldest receipt, and the producer with its last. Returns whether the producer is left. */
  dropFirst(words: Uint32Array, root: number, producer: Handle): boolean {
    const receipt = this.firstOf(producer);
    const { bytes, start, end } = this.nameOf(receipt, RECEIPT_WORDS);
    this.#digest(words, root, producer, receipt, -1);
    this.#setFirst(words, root, producer, this.nextOf(receipt));
    this.receipts.remove(words, root + RECEIPTS, bytes, start, end, producer);
    this.memory.free(receipt);
    words[root + ROOT_COUNT]!--;
    if (--this.words(producer)[this.at(producer) + PRODUCER_COUNT]! > 0) return true;
    const name = this.nameOf(producer, PRODUCER_WORDS);
    this.producers.remove(words, root + PRODUCERS, name.bytes, name.start, name.end);
    this.memory.free(producer);
    return false;
  }

  /** Returns whether the producer's oldest receipt has expired. */
  hasExpired(words: Uint32Array, root: number, producer: Handle, nowMs: number): boolean {
    return this.#msOf(this.firstOf(producer)) <= nowMs - 1000 * this.seconds(words, root);
  }

  /** Returns the producer with the oldest receipt if that has expired, otherwise 0. */
  firstExpired(words: Uint32Array, root: number, nowMs: number): Handle {
    const cursor = this.#cursor;
    this.producers.seekRank(words, root + PRODUCERS_BY_AGE, 0, cursor);
    return cursor.valid && this.hasExpired(words, root, cursor.handle, nowMs) ? cursor.handle : 0;
  }

  /** Drops up to `max` expired receipts, the oldest first. Returns how many. */
  dropExpired(words: Uint32Array, root: number, nowMs: number, max: number): number {
    let dropped = 0;
    for (; dropped < max; dropped++) {
      const producer = this.firstExpired(words, root, nowMs);
      if (producer === 0) break;
      this.dropFirst(words, root, producer);
    }
    return dropped;
  }

  // Digest: a hash for each receipt, which covers the order by the next one's id.

  #hash(producer: Handle, receipt: Handle): void {
    const lanes = this.#lanes;
    const seed = this.at(producer) + PRODUCER_SEED;
    lanes.seed(this.words(producer)[seed]!, this.words(producer)[seed + 1]!);
    const next = this.nextOf(receipt);
    for (let i = RECEIPT_ID; i < RECEIPT_ID + ID_WORDS; i++) {
      lanes.word(this.words(receipt)[this.at(receipt) + i]!);
      if (next !== 0) lanes.word(this.words(next)[this.at(next) + i]!);
    }
    const { bytes, start, end } = this.nameOf(receipt, RECEIPT_WORDS);
    lanes.text(bytes, start, end);
  }

  #digest(words: Uint32Array, root: number, producer: Handle, receipt: Handle, sign: 1 | -1): void {
    this.#hash(producer, receipt);
    this.memory.journal?.price.add(TREE_PRICE_BYTES);
    words[root + ROOT_DIGEST_LOW] = words[root + ROOT_DIGEST_LOW]! + sign * this.#lanes.low;
    words[root + ROOT_DIGEST_HIGH] = words[root + ROOT_DIGEST_HIGH]! + sign * this.#lanes.high;
  }

  #forEach(words: Uint32Array, root: number, visit: (producer: Handle, receipt: Handle) => void): void {
    const cursor = new BTreeCursor();
    for (this.producers.seekRank(words, root + PRODUCERS, 0, cursor); cursor.valid; cursor.next())
      for (let receipt = this.firstOf(cursor.handle); receipt !== 0; receipt = this.nextOf(receipt))
        visit(cursor.handle, receipt);
  }

  /** Does for all receipts what `ValueKind.digestElements` does. */
  *digestAll(words: Uint32Array, root: number, sum: Lanes): Generator<number> {
    for (const findProducer of this.producers.each(treeAt(words, root + PRODUCERS))) {
      const producer = findProducer();
      for (let receipt = this.firstOf(producer); receipt !== 0; receipt = this.nextOf(receipt)) {
        this.#hash(producer, receipt);
        sum.seed(sum.low + this.#lanes.low, sum.high + this.#lanes.high);
      }
      yield this.countOf(producer) * DIGEST_ELEMENT_BYTES;
    }
  }

  // Parts of ValueKind.

  /** Copies limits, counters and receipts, perhaps from another memory. Leaves the root's header as it is. */
  copyAll(from: ProducerForm, sourceWords: Uint32Array, source: number, words: Uint32Array, root: number): void {
    const header = words.slice(root + ROOT_COUNT, root + ROOT_DIGEST_HIGH + 1);
    copyWords(sourceWords, source + IDMP_SECONDS, words, root + IDMP_SECONDS, PRODUCERS - IDMP_SECONDS);
    from.#forEach(sourceWords, source, (producer, receipt) => {
      const [name, ownId] = [from.nameOf(producer, PRODUCER_WORDS), from.nameOf(receipt, RECEIPT_WORDS)];
      this.add(words, root, name, ownId, from.words(receipt), from.at(receipt) + RECEIPT_ID);
    });
    words.set(header, root + ROOT_COUNT);
  }

  freeSome(words: Uint32Array, root: number, budget: number): number {
    let left = this.receipts.freeSome(words, root + RECEIPTS, budget, this.free);
    if (left > 0) left = this.producers.freeSome(words, root + PRODUCERS_BY_AGE, left);
    return left > 0 ? this.producers.freeSome(words, root + PRODUCERS, left, this.free) : 0;
  }
}
