// Lists of postings beside a plain map, and searches over several of their windows beside the formula of BM25.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import {
  FREQUENCY_BITS,
  FREQUENCY_MAX,
  LIST_WORDS,
  PostingLists,
  WINDOW_SIZE,
} from '../../../src/features/search/server/index/posting-lists.ts';
import { Memory } from '../../../src/store/memory/allocator.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../../../src/store/memory/segments.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { after, Asker, slicingLeader, type Arg } from './asker.ts';

test.each([
  ['full windows', 1, 2 * WINDOW_SIZE + 5],
  ['few in a window', 1500, 300],
])('a list equals a map while it grows and shrinks, and gives all memory back: %s', (_name, stride, length) => {
  const seed = freshSeed();
  const [random, memory, model] = [new Prng(seed), new Memory(), new Map<number, number>()];
  const [lists, record] = [new PostingLists(memory, 0), memory.allocate(4 * LIST_WORDS)];
  memory.words[record >>> SEGMENT_SHIFT]!.fill(0, 2 * (record & UNIT_MASK), 2 * (record & UNIT_MASK) + LIST_WORDS);
  const { usedBytes } = memory;
  const shuffled = (): number[] =>
    Array.from({ length }, (_, i) => [i * stride, random.unit()] as const)
      .sort((a, b) => a[1] - b[1])
      .map(([ordinal]) => ordinal);
  for (const ordinal of [...shuffled(), ...shuffled()]) {
    if (model.delete(ordinal)) lists.remove(record, ordinal);
    else {
      model.set(ordinal, random.pick([1, 2, FREQUENCY_MAX]));
      lists.add(record, ordinal, model.get(ordinal)!);
    }
    if (model.size > 8 && model.size < length && !random.chance(10 / length)) continue;
    const found: number[][] = [];
    for (let window = 0; (window = lists.seek(record, window)) >= 0; window++)
      for (const posting of lists.words.subarray(lists.from, lists.to))
        found.push([window * WINDOW_SIZE + (posting >>> FREQUENCY_BITS), posting & FREQUENCY_MAX]);
    expect(found.join(' '), `seed ${seed}`).toBe([...model].sort((a, b) => a[0] - b[0]).join(' '));
  }
  expect([lists.count(record), lists.bytes, memory.usedBytes]).toEqual([0, 0, usedBytes]);
});

/** Returns BM25 for these terms, with the statistics of these texts. */
function scorerOf(asked: readonly string[], texts: readonly string[][]): (text: readonly string[]) => number {
  const meanLength = texts.reduce((sum, { length }) => sum + length, 0) / texts.length;
  const having = asked.map((term) => texts.filter((text) => text.includes(term)).length);
  const rarities = having.map((count) => Math.log(1 + (texts.length - count + 0.5) / (count + 0.5)));
  return (text) =>
    asked.reduce((sum, term, i) => {
      const frequency = text.filter((each) => each === term).length;
      return sum + (rarities[i]! * frequency * 2.2) / (frequency + 1.2 * (0.25 + (0.75 * text.length) / meanLength));
    }, 0);
}

test('an OR has the best scores of a scan, although documents change while it runs', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const anyTerms = (max: number): string[] =>
    Array.from({ length: random.between(1, max) }, () => `w${Math.floor(500 ** random.unit())}`);
  const texts = Array.from({ length: 2 * WINDOW_SIZE + 500 }, () => anyTerms(12));
  const script = "for _, pair in ipairs(cjson.decode(ARGV[1])) do redis.call('HSET', pair[1], 't', pair[2]) end";
  const writeOf = (keys: number[]): Arg[] => [
    'EVAL',
    script,
    0,
    JSON.stringify(keys.map((key) => [key, texts[key]!.join()])),
  ];
  const writer = after([writeOf([...texts.keys()]), 'FT.CREATE i SCHEMA t TEXT', 'FT.INFO i'], slicingLeader(10_000));
  const reader = new Asker(writer.node);
  writer.node.clock.holdsTurns = true;
  let writes = 0;
  for (let round = 0; round < 12; round++) {
    const asked = [...new Set(anyTerms(8))];
    const scoreOf = scorerOf(asked, texts);
    reader.send(`FT.SEARCH i ${asked.join('|')} NOCONTENT WITHSCORES`);
    // The search may end before or after the last write.
    let before = texts;
    for (; !reader.hasReply; writes++) {
      before = [...texts];
      const keys = Array.from({ length: 10 }, () => random.below(texts.length));
      for (const key of keys) texts[key] = random.chance(0.2) ? [...asked, ...anyTerms(3)] : anyTerms(12);
      writer.ask(...writeOf(keys));
    }
    const found = (reader.reply() as unknown[]).map(Number);
    const isPageOf = (scores: number[]): boolean => {
      const best = scores.filter((score) => score > 0).sort((a, b) => b - a);
      const isAt = (score: number, i: number): boolean =>
        [scores[found[1 + 2 * i]!]!, found[2 + 2 * i]!].every((each) => Math.abs(each - score) < 1e-9);
      return found[0] === best.length && best.slice(0, 10).every(isAt);
    };
    expect(
      [texts, before].some((state) => isPageOf(state.map(scoreOf))),
      `seed ${seed}: ${found.join()}`,
    ).toBe(true);
  }
  expect(writes).toBeGreaterThan(0);
});
