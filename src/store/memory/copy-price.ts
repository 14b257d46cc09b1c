// Price of the memory that a journal takes. That memory differs from node to node, since it depends on spare room and on
// the shapes of trees and tables. So only the price may decide an outcome. It estimates the memory from above.
//
// Each key has an account. Every changed element adds the bytes that it may cause to be copied, until the key has cost
// as much as a copy of all its blocks. A value's blocks are not read for that: none that was copied is larger than the
// largest that a change has reported.
//
// What must hold: every number that is reported here follows from logical sizes, and every node reports it.
// Hot: indexes typed arrays directly.
import { NO_ROW, RowIndex } from './row-index.ts';

/** Prices of a piece of a long block, and of a change in a hash table with its order, or in a tree. */
export const PIECE_PRICE_BYTES = 320;
export const TABLE_PRICE_BYTES = 512;
export const TREE_PRICE_BYTES = 768;

/** Numbers of an account: the value's small parts and its blocks, as first changed; what the changes have reported. */
const SMALL_BYTES = 0;
const BLOCKS = 1;
const REPORTED_BYTES = 2;
const BLOCK_BYTES_MAX = 3;
const ACCOUNT_NUMBERS = 4;
const ACCOUNTS_MIN = 256;
/** Values of a key's row. */
const CLOSED = 0;
const OPEN = 1;
const NO_ACCOUNT = -1;
/** Blocks that a key pays for as a whole, since their changes report only an element's bytes: the two ends of a list. */
const END_BLOCKS = 2;

export class CopyPrice {
  bytes = 0;
  readonly #keys = new RowIndex();
  #accounts = new Float64Array(ACCOUNTS_MIN * ACCOUNT_NUMBERS);
  /** Index of the account that `add` charges. */
  #at = NO_ACCOUNT;

  clear(): void {
    this.bytes = 0;
    this.#keys.clear();
    if (this.#accounts.length > ACCOUNTS_MIN * ACCOUNT_NUMBERS)
      this.#accounts = new Float64Array(ACCOUNTS_MIN * ACCOUNT_NUMBERS);
  }

  /** Begins a change of a key. Returns true for its first one, and `open` must then follow. */
  begin(hash: number, db: number): boolean {
    const row = this.#keys.ensure(hash, db, CLOSED);
    const isFirst = this.#keys.value(row) === CLOSED;
    this.#keys.setValue(row, OPEN);
    this.#at = row * ACCOUNT_NUMBERS;
    return isFirst;
  }

  /** Charges a key's record. `smallBytes`: most bytes of copies besides those of the value's `blocks`. */
  open(recordBytes: number, smallBytes: number, blocks: number): void {
    const at = this.#at;
    if (at === this.#accounts.length) {
      const accounts = this.#accounts;
      this.#accounts = new Float64Array(2 * at);
      this.#accounts.set(accounts);
    }
    const accounts = this.#accounts;
    accounts[at + SMALL_BYTES] = smallBytes;
    accounts[at + BLOCKS] = blocks;
    accounts[at + REPORTED_BYTES] = accounts[at + BLOCK_BYTES_MAX] = 0;
    this.bytes += recordBytes;
  }

  /** Reports a changed element, which may cost `bytes`, and the size of the block that is copied whole for it. */
  add(bytes: number, blockBytes = 0): void {
    const at = this.#at;
    if (at === NO_ACCOUNT) return;
    const accounts = this.#accounts;
    const before = this.#priceAt(at);
    accounts[at + REPORTED_BYTES]! += bytes;
    accounts[at + BLOCK_BYTES_MAX] = Math.max(accounts[at + BLOCK_BYTES_MAX]!, blockBytes);
    this.bytes += this.#priceAt(at) - before;
  }

  /** Ends a change. Elements of drafts and of new keys cost nothing, and some are made on one node only. */
  end(): void {
    this.#at = NO_ACCOUNT;
  }

  /** Closes a key's account, since the key gets a value that was not priced under this name. */
  close(hash: number, db: number): void {
    const row = this.#keys.find(hash, db);
    if (row !== NO_ROW) this.#keys.setValue(row, CLOSED);
  }

  #priceAt(at: number): number {
    const accounts = this.#accounts;
    const blockBytes = accounts[at + BLOCK_BYTES_MAX]!;
    return Math.min(
      accounts[at + REPORTED_BYTES]! + END_BLOCKS * blockBytes,
      accounts[at + SMALL_BYTES]! + accounts[at + BLOCKS]! * blockBytes,
    );
  }
}
