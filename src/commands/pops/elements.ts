// Elements of one pop, packed outside the JavaScript heap, and the commands that put them back.
//
// A block has whole elements in the order of their removal, each as u32 length | bytes, and for a sorted set followed by
// its score as a float64. All numbers are little-endian. Snapshots store the blocks (docs/data-formats.md).
import { ByteWriter } from '../../base/byte-writer.ts';
import { arbitraryBytes, copyBytes } from '../../base/bytes.ts';
import { KiB } from '../../base/limits.ts';

/** Commands that undo a pop. Snapshots store the name. */
export const PUT_BACK_COMMANDS = ['LPUSH', 'RPUSH', 'ZADD'] as const;
export type PutBackCommand = (typeof PUT_BACK_COMMANDS)[number];

/** Size at which a block takes no further element. Each block returns by one command, whose arguments are on the heap. */
const BLOCK_FULL_BYTES = 32 * KiB;
/** Size of the buffers that small keys and blocks share, and the most that one of them takes. */
const SHARED_BYTES = 8 * KiB;
const SHARING_BYTES_MAX = 2 * KiB;
const LENGTH_BYTES = 4;
const SCORE_BYTES = 8;

export class ElementPacker {
  readonly #writer = new ByteWriter();
  #blocks: Uint8Array[] = [];
  #shared = new Uint8Array(0);
  #sharedAt = 0;

  /**
   * Returns a copy for a kept pop. A buffer for each would cost more than the pop itself. Pops that follow each other
   * mostly end together, so a shared buffer seldom outlives most of its contents.
   */
  copy(bytes: Uint8Array, start: number, end: number): Uint8Array {
    const length = end - start;
    if (length > SHARING_BYTES_MAX) return copyBytes(bytes, start, end);
    if (this.#sharedAt + length > this.#shared.length) {
      this.#shared = arbitraryBytes(SHARED_BYTES);
      this.#sharedAt = 0;
    }
    const copy = this.#shared.subarray(this.#sharedAt, (this.#sharedAt += length));
    copy.set(bytes.subarray(start, end));
    return copy;
  }

  clear(): this {
    this.#writer.clear();
    this.#blocks = [];
    return this;
  }

  add(bytes: Uint8Array, start: number, end: number): void {
    if (this.#writer.length >= BLOCK_FULL_BYTES) this.#endBlock();
    this.#writer.uint32(end - start);
    this.#writer.put(bytes, start, end);
  }

  /** Gives the last element its score. */
  addScore(score: number): void {
    this.#writer.double(score);
  }

  take(): Uint8Array[] {
    this.#endBlock();
    const blocks = this.#blocks;
    this.#blocks = [];
    return blocks;
  }

  #endBlock(): void {
    this.#blocks.push(this.copy(this.#writer.bytes, 0, this.#writer.length));
    this.#writer.clear();
  }
}

type Arg = Uint8Array | string;

/** Returns the arguments for each element of a block, or undefined if it ends within one. */
export function elementsIn(block: Uint8Array, by: PutBackCommand): Arg[][] | undefined {
  const view = new DataView(block.buffer, block.byteOffset, block.length);
  const scoreBytes = by === 'ZADD' ? SCORE_BYTES : 0;
  const elements: Arg[][] = [];
  for (let at = 0; at < block.length;) {
    const start = at + LENGTH_BYTES;
    if (start > block.length) return undefined;
    const end = start + view.getUint32(at, true);
    at = end + scoreBytes;
    if (at > block.length) return undefined;
    const element = block.subarray(start, end);
    elements.push(scoreBytes === 0 ? [element] : [scoreText(view.getFloat64(end, true)), element]);
  }
  return elements;
}

const scoreText = (score: number): string => (Object.is(score, -0) ? '-0' : String(score).replace('Infinity', 'inf'));

/** Returns the command that puts these elements back. A member that was added again keeps its new score. */
export const putBackCommand = (by: PutBackCommand, key: Uint8Array, elements: readonly Arg[][]): Arg[] => [
  ...(by === 'ZADD' ? [by, key, 'NX'] : [by, key]),
  ...elements.toReversed().flat(),
];
