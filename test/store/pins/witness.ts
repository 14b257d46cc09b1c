// Pins a key, and later proves that every reader finds it as it was.
import { expect } from 'vitest';
import { hasParts, partsOf } from '../../../src/commands/parts/cut.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import type { Keyspace } from '../../../src/store/keyspace/keyspace.ts';
import type { Handle } from '../../../src/store/keyspace/types.ts';
import { RdbOutput } from '../../../src/store/rdb/output.ts';
import { PinnedKey } from '../../../src/store/rdb/pinned-key.ts';
import { putKeyHead } from '../../../src/store/rdb/writer.ts';
import { MemorySpill } from '../../snapshots/live/memory-spill.ts';

/** Yields the key in three RDB forms and in parts, in small steps. */
function* bytesOf(keyspace: Keyspace, h: Handle): Generator<Uint8Array> {
  const values = keyspace.values(keyspace.type(h));
  for (const form of ['stored', 'plain', 'without-entries'] as const) {
    const output = new RdbOutput(2000, false);
    putKeyHead(keyspace, output, values.rdbType(h, form), h);
    let at = 0;
    do {
      at = values.write(h, at, output, form);
      if (at === 0) output.endChunk();
      yield Buffer.concat(output.ready.splice(0));
    } while (at !== 0);
  }
  if (hasParts(keyspace, h)) for (const part of partsOf(keyspace, h, 5000)) yield commandFrame(part);
}

export class Witness {
  readonly spill = new MemorySpill();
  readonly key: PinnedKey;
  readonly #what: string;
  readonly #wanted: Buffer;
  readonly #got: Uint8Array[] = [];
  readonly #steps: Iterator<Uint8Array | void>;

  constructor(keyspace: Keyspace, h: Handle, what = '') {
    this.#what = `${what} ${keyspace.typeName(h)} ${keyspace.keyText(h)}`;
    this.#wanted = Buffer.concat([...bytesOf(keyspace, h)]);
    const key = (this.key = new PinnedKey(keyspace, h, () => this.spill));
    this.#steps = key.read(function* (pinned) {
      yield* bytesOf(keyspace, pinned);
      yield* key.check(pinned, 1 << 20);
    });
  }

  /** Reads on. Returns true, and compares, after the last step. */
  step(): boolean {
    const { done, value } = this.key.read(() => this.#steps.next()) as { done?: boolean; value?: Uint8Array };
    if (value !== undefined) this.#got.push(value);
    if (done !== true) return false;
    this.key.close();
    expect(Buffer.concat(this.#got).equals(this.#wanted), `${this.#what} is as it was`).toBe(true);
    return true;
  }

  finish(): void {
    while (!this.step());
  }
}
