// What is added up beside a load is what the load would have given: of the strings of a file with everything in it,
// however it is cut.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { RdbReader } from '../../src/store/rdb/reader.ts';
import { RdbStrings } from '../../src/store/rdb/strings.ts';
import { Harness } from '../commands/harness.ts';
import { freshSeed } from '../lib/seeds.ts';
import { RARE, WRITES } from './any-command.ts';
import { newKeyspace, write } from './files.ts';
import { fill } from './fill.ts';

const noise = (random: Prng, length: number): Buffer =>
  Buffer.from(Uint8Array.from({ length }, () => random.below(256)));

function fileOf(random: Prng, longest: number): Uint8Array {
  const harness = new Harness();
  fill(harness, random, 150);
  harness.db = 2;
  for (const [name, make] of Object.entries(WRITES)) {
    if (RARE.has(name) || /^(eval|fcall|function|script)/.test(name)) continue;
    for (let i = 0; i < 10; i++) harness.wire(...make({ random, timeMs: harness.nowMs, appliedIndex: harness.index }));
  }
  harness.db = 1;
  for (const length of [4095, 4096, 4097, 65_535, 65_536, 65_537, 70_000, longest]) {
    harness.wire('SET', `long ${length}`, noise(random, length));
    harness.wire('HSET', 'hash', noise(random, random.below(length)), noise(random, length));
    harness.wire('ZADD', 'zset', random.below(100), noise(random, length));
    harness.wire('HSET', `hash ${length}`, 'f', noise(random, length));
  }
  harness.wire('BF.INSERT', 'long filter', 'CAPACITY', 100_000, 'ITEMS', 'a', 'b');
  return write(harness.keyspace);
}

describe('strings added up beside a load', () => {
  test('give the digest, in chunks of any length', () => {
    const seed = freshSeed();
    const random = new Prng(seed);
    const file = fileOf(random, 600_000);
    for (const chunkMax of [file.length, 100, 100_000]) {
      const keyspace = newKeyspace();
      const reader = new RdbReader(keyspace, { isSummedElsewhere: true });
      const strings = new RdbStrings();
      for (let at = 0; at < file.length;) {
        const chunk = new Uint8Array(file.subarray(at, at + random.between(1, chunkMax)));
        reader.feed(chunk);
        strings.feed(chunk);
        chunk.fill(0);
        at += chunk.length;
      }
      reader.end();
      const whole = keyspace.digestSlow();
      expect(keyspace.digest()).not.toEqual(whole);
      const sums = strings.sums();
      if (typeof sums === 'string') throw new Error(`seed ${seed}: ${sums}`);
      for (const { database, low, high } of sums) keyspace.database(database).addDigest(low, high);
      expect(keyspace.digest(), `seed ${seed}, pieces up to ${chunkMax}`).toEqual(whole);
    }
  });

  test('say what is wrong with a file that is cut off, or is none of ours', () => {
    const file = fileOf(new Prng(1), 1);
    const sumsOf = (bytes: Uint8Array): unknown => {
      const strings = new RdbStrings();
      strings.feed(bytes);
      return strings.sums();
    };
    expect(sumsOf(file.subarray(0, file.length - 9))).toBe('the file ends too early');
    expect(sumsOf(Buffer.from('REDIS0010\x06\x01a\x01b'))).toBe('type or opcode 6, which no snapshot has, at byte 9');
  });
});
