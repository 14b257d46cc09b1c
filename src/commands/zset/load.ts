// Fills the tree and the table of a new sorted set in batches. That is much faster than one member after the other if
// they come in order, as they do in Holdfast's files.
//
// What must hold: the value is whole only after its last member. If that never comes, or a member comes twice, its
// keyspace must be thrown away.
import type { Handle } from '../../store/keyspace/types.ts';
import type { ZsetTree } from './tree.ts';

/** Most members that wait for the tree. */
const RUN_MAX = 256;
/** Most members that wait for the table: enough for several to share a page of memory, and a few milliseconds of work. */
const UNINDEXED_MAX = 65_536;

export class ZsetLoad {
  readonly #form: ZsetTree;
  /** Members that follow all those of the tree, in order. */
  readonly #run = new Uint32Array(RUN_MAX);
  readonly #runScores = new Float64Array(RUN_MAX);
  #runLength = 0;
  #unindexed = new Uint32Array(0);
  #unindexedCount = 0;
  /** Member that sorts last so far; 0: none. */
  #last: Handle = 0;
  #count = 0;
  #left = 0;

  constructor(form: ZsetTree) {
    this.#form = form;
  }

  /** Begins a value of `count` members. */
  begin(count: number): void {
    this.#count = this.#left = count;
    this.#runLength = this.#unindexedCount = this.#last = 0;
    const room = Math.min(count, UNINDEXED_MAX);
    if (this.#unindexed.length < room) this.#unindexed = new Uint32Array(room);
  }

  /** Adds a member to the value at `root`, which must be open. Returns false if this or an earlier one is there twice. */
  add(words: Uint32Array, root: number, score: number, bytes: Uint8Array, start: number, end: number): boolean {
    const form = this.#form;
    const handle = form.createMember(words, root, score, bytes, start, end);
    if (this.#last !== 0 && this.#comesLast(score, bytes, start, end)) {
      this.#last = this.#run[this.#runLength] = handle;
      this.#runScores[this.#runLength++] = score;
      if (this.#runLength === RUN_MAX) this.#endRun();
    } else {
      this.#endRun();
      form.tree.insert(score, handle, bytes, start, end);
      if (this.#last === 0) this.#last = handle;
    }
    this.#unindexed[this.#unindexedCount++] = handle;
    if (--this.#left > 0 && this.#unindexedCount < UNINDEXED_MAX) return true;
    this.#endRun();
    const handles = this.#unindexed.subarray(0, this.#unindexedCount);
    this.#unindexedCount = 0;
    return form.index(words, root, handles, this.#count);
  }

  #comesLast(score: number, bytes: Uint8Array, start: number, end: number): boolean {
    const { members } = this.#form;
    const lastScore = members.score(this.#last);
    return lastScore < score || (lastScore === score && members.compare(this.#last, bytes, start, end) < 0);
  }

  #endRun(): void {
    this.#form.tree.appendAll(this.#run, this.#runScores, this.#runLength);
    this.#runLength = 0;
  }
}
