// A document's text in parts, as snapshots write it.
import { expect, test } from 'vitest';
import { ByteWriter } from '../../../src/base/byte-writer.ts';
import { MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { UNMETERED } from '../../../src/features/json/machine/meter.ts';
import { Parser } from '../../../src/features/json/machine/parse.ts';
import { printPart, TEXT_BYTES_PER_BYTE, textBytesOf } from '../../../src/features/json/machine/print-parts.ts';
import { KeyedHash } from '../../../src/store/memory/hash.ts';
import { RdbOutput } from '../../../src/store/rdb/output.ts';
import { presentKeys } from '../../../src/store/rdb/writer.ts';
import { Harness } from '../../commands/harness.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { contents, load, write } from '../../snapshots/files.ts';

const SCALARS = [null, false, true, 0, -12.5, '', 'plain', 'é"\\\n\x01', '\x02'.repeat(40)];

function randomValue(random: Prng, depth: number): unknown {
  const kind = random.between(0, depth === 0 ? 0 : 2);
  if (kind === 0) return SCALARS[random.between(0, SCALARS.length - 1)];
  const items = Array.from({ length: random.between(0, 4) }, () => randomValue(random, depth - 1));
  return kind === 1 ? items : Object.fromEntries(items.map((item, i) => ['n\t'.repeat(i * i), item]));
}

test('the parts of any size add up to the text', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const parser = new Parser(new KeyedHash(new Uint8Array(16)), false);
  for (let round = 0; round < 300; round++) {
    const text = Buffer.from(JSON.stringify(randomValue(random, 4)));
    const packed = new ByteWriter();
    packed.latin1('key');
    const at = packed.length;
    parser.parse(text, 0, text.length, packed, UNMETERED);
    const document = { bytes: packed.bytes, at };
    expect(textBytesOf(document), `seed ${seed}`).toBe(text.length);
    expect(text.length).toBeLessThanOrEqual(TEXT_BYTES_PER_BYTE * (packed.length - at));
    for (const step of [1, 2, 3, 7, 30, packed.length]) {
      const out = new ByteWriter();
      for (let from = at; from < packed.length; from += step) printPart(out, document, from, from + step);
      expect(out.view().toString(), `seed ${seed}, step ${step}`).toBe(text.toString());
    }
  }
});

test.each([
  ['booleans', `[${'false,'.repeat(3 * MiB)}{}]`],
  ['one escaped string', `"${'\\u0001'.repeat(3 * MiB - 4)}"`],
])('a large document of %s is written in steps, and loads again', (_, text) => {
  const node = new Harness();
  expect(node.run('JSON.SET', 'k', '$', text)).toBe('OK');
  const output = new RdbOutput();
  const keys = presentKeys(node.keyspace);
  expect(keys.begin(0, 0, output)).toBe(true);
  expect(output.position).toBeLessThan(7 * MiB);
  const file = write(node.keyspace);
  expect(Buffer.from(file).includes(text)).toBe(true);
  expect(contents(load(file, {}, 100_000).keyspace).join() === contents(node.keyspace).join()).toBe(true);
});
