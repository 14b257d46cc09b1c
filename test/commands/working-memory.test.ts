// Reads whose reply is short take little memory while they run, since the limit on a reply cannot stop them.
import { expect, test } from 'vitest';
import { KiB, MiB } from '../../src/base/limits.ts';
import { Prng } from '../../src/base/prng.ts';
import { Texts } from '../../src/commands/sort/texts.ts';
import { freshSeed } from '../lib/seeds.ts';
import { type Argument, Harness } from './harness.ts';

/** Returns the reply, and the bytes of all buffers that the command has left to the collector. */
function measured(node: Harness, ...args: Argument[]): [reply: unknown, bytes: number] {
  const before = process.memoryUsage().arrayBuffers;
  const reply = node.run(...args);
  return [reply, process.memoryUsage().arrayBuffers - before];
}

test('LCS takes a bit for each cell of its table', () => {
  const node = new Harness();
  node.run('MSET', 'a', 'ab'.repeat(2000), 'b', 'ba'.repeat(2000));
  const [reply, bytes] = measured(node, 'LCS', 'a', 'b');
  expect(reply).toHaveLength(3999);
  expect(bytes).toBeLessThan(3 * MiB);
});

test.each([
  ['long', 'short'],
  ['short', 'long'],
  ['long', 'none'],
])('LCS %s %s LEN takes no memory for the longer string', (a, b) => {
  const node = new Harness();
  node.run('SETRANGE', 'long', 4 * MiB, 'x');
  node.run('SET', 'short', 'x');
  const [reply, bytes] = measured(node, 'LCS', a, b, 'LEN');
  expect(reply).toBe(b === 'none' ? 0 : 1);
  expect(bytes).toBeLessThan(MiB);
});

test('SORT copies a value once, however often the list names it', () => {
  const node = new Harness();
  const names = ['c', 'a', 'none', 'b'];
  for (const name of 'abc') node.run('SET', `by:${name}`, name.repeat(256 * KiB));
  node.runList(['RPUSH', 'list', ...Array.from({ length: 400 }, (_, i) => names[i % 4]!)]);
  const [reply, bytes] = measured(node, 'SORT_RO', 'list', 'BY', 'by:*', 'ALPHA');
  expect(reply).toEqual(['none', 'a', 'b', 'c'].flatMap((name) => Array<string>(100).fill(name)));
  expect(bytes).toBeLessThan(8 * MiB);
});

test('texts of any length keep their bytes, and count the equal ones of a comparison', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const texts = new Texts(1);
  const model: Buffer[] = [];
  for (let i = 0; i < 300; i++) {
    const repeated = i > 0 && random.chance(0.2) ? random.below(i) : undefined;
    if (repeated === undefined) {
      const length = random.pick([0, 1, 100, 4 * KiB, 128 * KiB, 128 * KiB + 1]);
      const bytes = Buffer.alloc(length + 2, random.below(4));
      texts.add(bytes, 1, length + 1);
      model.push(bytes.subarray(1, length + 1));
    } else {
      texts.repeat(repeated);
      model.push(model[repeated]!);
    }
  }
  for (const [i, text] of model.entries()) {
    const { bytes, start, end } = texts.at(i);
    expect(text.equals(bytes.subarray(start, end)), `seed ${seed}`).toBe(true);
    for (const j of [i, Math.max(0, i - 1), random.below(model.length)]) {
      const other = model[j]!;
      texts.comparedBytes = 0;
      expect([Math.sign(texts.compare(i, j)), texts.comparedBytes], `seed ${seed}`).toEqual([
        text.compare(other),
        text[0] === other[0] ? Math.min(text.length, other.length) : 0,
      ]);
    }
  }
});
