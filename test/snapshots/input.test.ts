// The memory that RdbInput takes for units that lie across chunks.
import { expect, onTestFinished, test, vi } from 'vitest';
import { KiB, MiB } from '../../src/base/limits.ts';
import { StringSpan } from '../../src/base/string-span.ts';
import { EndOfInput, RdbInput } from '../../src/store/rdb/input.ts';

/** Reads a file as units of one length. Returns the bytes of all buffers that were made. */
function allocatedFor(fileBytes: number, chunkBytes: number, unitBytes: number): number {
  const [input, span, chunk] = [new RdbInput(false), new StringSpan(), new Uint8Array(chunkBytes)];
  let allocated = 0;
  const construct = (target: Uint8ArrayConstructor, [length]: [number]): Uint8Array => {
    allocated += length;
    return new target(length);
  };
  vi.stubGlobal('Uint8Array', new Proxy(Uint8Array, { construct }));
  onTestFinished(() => void vi.unstubAllGlobals());
  for (let fed = 0; fed < fileBytes; fed += chunkBytes) {
    try {
      for (const isWorthTrying = input.add(chunk); isWorthTrying; input.bytes(unitBytes, span)) input.begin();
    } catch (thrown) {
      if (!(thrown instanceof EndOfInput)) throw thrown;
    }
    input.rest();
  }
  expect(allocated).toBeGreaterThan(0);
  return allocated;
}

test.each([
  [256 * KiB, 100],
  [128 * KiB, 100],
  [64 * KiB, 140_000],
])('chunks of %i bytes with units of %i use one buffer again', (chunkBytes, unitBytes) => {
  expect(allocatedFor(16 * MiB, chunkBytes, unitBytes)).toBeLessThan(MiB);
});

test('a long unit takes little more than its length', () => {
  expect(allocatedFor(40 * MiB + 1, 256 * KiB, 40 * MiB + 1)).toBeLessThan(50 * MiB);
});

test('a length that the file does not have takes memory only as bytes arrive', () => {
  expect(allocatedFor(MiB, 256 * KiB, 500 * MiB)).toBeLessThan(10 * MiB);
});
