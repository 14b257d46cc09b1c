// Checks for all object stores: of content against a known length and SHA-256, and of arguments.
import { createHash, type Hash } from 'node:crypto';
import { assert } from '../../base/assert.ts';
import { OperationalError } from '../../base/errors.ts';
import { objectKeyError } from '../../base/interfaces/object-store.ts';
import type { ByteRange, GetOptions } from '../../base/interfaces/object-store.ts';

export interface KnownContent {
  readonly bytes?: number;
  readonly sha256?: string;
}

export class ContentCheck {
  readonly #hash: Hash | undefined;
  readonly #known: KnownContent;
  bytes = 0;

  /** Hashes the content only if its SHA-256 is known or `wantsHash`: that costs more than all else in a store. */
  constructor(known: KnownContent = {}, wantsHash = true) {
    this.#known = known;
    this.#hash = wantsHash || known.sha256 !== undefined ? createHash('sha256') : undefined;
  }

  update(chunk: Uint8Array): void {
    this.#hash?.update(chunk);
    this.bytes += chunk.length;
  }

  /**
   * Returns the SHA-256 in hex, if it was computed. Throws OBJECT_DAMAGED if the content is not the known one. `what`
   * begins the text.
   */
  finish(what: string, advice: string): string {
    const sha256 = this.#hash?.digest('hex') ?? '';
    const { bytes, sha256: expected } = this.#known;
    if (bytes !== undefined && bytes !== this.bytes) {
      throw new OperationalError('OBJECT_DAMAGED', `${what} has ${this.bytes} bytes, not ${bytes}; ${advice}`);
    }
    if (expected !== undefined && expected.toLowerCase() !== sha256) {
      throw new OperationalError('OBJECT_DAMAGED', `${what} has SHA-256 ${sha256}, not ${expected}; ${advice}`);
    }
    return sha256;
  }
}

export const DAMAGED_ADVICE =
  'it was changed or truncated in the store or in transit: verify the snapshots and use another one';
export const SOURCE_ADVICE = 'nothing was stored';

/** Yields the content, and checks it after the last chunk. */
export async function* checked(
  chunks: AsyncIterable<Uint8Array>,
  known: KnownContent,
  what: string,
): AsyncGenerator<Uint8Array> {
  const check = new ContentCheck(known, false);
  for await (const chunk of chunks) {
    check.update(chunk);
    yield chunk;
  }
  check.finish(what, DAMAGED_ADVICE);
}

/** Asserts that a key is valid: a wrong one of our own must never reach a path or URL. */
export function assertKey(key: string): void {
  const error = objectKeyError(key);
  assert(error === undefined, () => `object key ${JSON.stringify(key)}: ${error}`);
}

export function assertGet(key: string, options: GetOptions): void {
  assertKey(key);
  const { range } = options;
  if (range === undefined) return;
  assert(isRange(range), () => `range [${range.from}, ${range.to}) of ${key}`);
  assert(options.sha256 === undefined && options.bytes === undefined, 'a range has no checksum to compare with');
}

function isRange({ from, to }: ByteRange): boolean {
  return Number.isSafeInteger(from) && Number.isSafeInteger(to) && from >= 0 && from < to;
}
