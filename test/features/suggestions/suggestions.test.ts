// The FT.SUG commands: beside replies and a payload that were recorded from RediSearch 1.2.2, and beside a plain list.
import { expect, test } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { Harness } from '../../commands/harness.ts';
import { errorWith } from '../../lib/error-with.ts';
import { modulePayload } from '../../lib/module-values.ts';
import { freshSeed } from '../../lib/seeds.ts';

const utf8 = (text: string): string => Buffer.from(text).toString('latin1');

const RECORDED =
  '\x07\x81\xb6\xb8\x9e\xb7*^\xd0\x01\x02\x05\x05\x04hel\0\x04\0\0\0\xa0\x99\x99\xb9?\x05\x01\0\x05\x0chello world\0' +
  '\x04\0\0\0\0\0\0\xf0?\x05\x02p\x7f\x05\x05Help\0\x04\0\0\0\0\0\0\x04@\x05\x01\0\x05\x07\xc3\x84rger\0' +
  '\x04\0\0\0\0\0\xc0r@\x05\x01\0\x05\x07yellow\0\x04\0\0\0\0\0\0D@\x05\x01\0\0\n\x009P,\x07\xfe\x1b\xfeT';

function filled(): Harness {
  const node = new Harness();
  const added = [
    ['hello world', 1, 'PAYLOAD', 'p'],
    ['Help', 2.5],
    ['hel', 0.1],
    [utf8('Ärger'), 300],
    ['yellow', 40],
  ];
  expect(added.map((args) => node.runList(['FT.SUGADD', 'd', ...args]))).toEqual([1, 2, 3, 4, 5]);
  return node;
}

test.each([
  ['hel WITHSCORES WITHPAYLOADS', 'hel,2147483648,,Help,1.7677669525146484,,hello world,0.3333333432674408,p'],
  ['är WITHSCORES', 'Ärger,173.205078125'],
  ['hello FUZZY WITHSCORES', 'yellow,3.82785964012146,hello world,0.37796446681022644'],
  ['he TRIM', 'Help,hello world'],
])('FT.SUGGET %s', (args, reply) => {
  expect((filled().runList(['FT.SUGGET', 'd', ...utf8(args).split(' ')]) as string[]).join()).toBe(utf8(reply));
});

test('payloads of both versions of RediSearch are restored, and version 1 is written', () => {
  const node = filled();
  expect(node.run('RESTORE', 'recorded', 0, RECORDED)).toBe('OK');
  expect(node.run('DUMP', 'recorded')).toBe(node.run('DUMP', 'd'));
  const items = [1, 'Word\0', { double: 2 }, 'more\0'];
  expect(node.run('RESTORE', 'newer', 0, modulePayload('trietype0', 2, [...items, 0]))).toBe('OK');
  expect(node.run('DUMP', 'newer')).toBe(modulePayload('trietype0', 1, items));
});

test.each([
  [[0]],
  [[2, 'a\0', { double: 1 }, '\0']],
  [[1, 'a\0', { double: NaN }, '\0']],
  [[1, '', { double: 1 }, '']],
])('the damaged payload %j is refused', (items) => {
  expect(new Harness().run('RESTORE', 'd', 0, modulePayload('trietype0', 1, items))).toEqual(errorWith('Bad data'));
});

test('no dictionary enters an older log', () => {
  const node = new Harness({ dialect: { machineVersion: 11, forms: 'redis-7' } });
  expect(node.run('RESTORE', 'd', 0, RECORDED)).toEqual(errorWith('does not have yet'));
  expect(node.run('HOLDFAST', 'PART', 'd', 'id', 0, 'FT.SUGADD', 'a', 1, '')).toEqual(errorWith('does not fit'));
  expect(node.run('EVAL', "return redis.call('FT.SUGADD', 'd', 'a', 1)", 0)).toEqual(errorWith('Unknown'));
});

test.each<[string, ...Array<string | number>]>([
  ['invalid score', 'FT.SUGADD', 'd', 'a', 'much'],
  ['invalid score', 'FT.SUGADD', 'd', 'a', 'nan'],
  ['not a number', 'FT.SUGADD', 'd', 'top', '-inf', 'INCR'],
  ['Unknown argument `DECR`', 'FT.SUGADD', 'd', 'a', 1, 'DECR'],
  ['Invalid payload', 'FT.SUGADD', 'd', 'a', 1, 'PAYLOAD'],
  ['16 MiB', 'FT.SUGADD', 'd', 'a', 1, 'PAYLOAD', 'p'.repeat(16 * MiB + 1)],
  ['MAX', 'FT.SUGGET', 'd', 'a', 'MAX', 0],
  ['200 bytes', 'FT.SUGGET', 'd', 'a'.repeat(201)],
  ['WRONGTYPE', 'FT.SUGLEN', 'string'],
  ['WRONGTYPE', 'ZCARD', 'd'],
])('%s: %s changes nothing', (error, ...args) => {
  const node = filled();
  node.run('SET', 'string', 1);
  node.run('FT.SUGADD', 'd', 'top', 'inf');
  const before = node.run('DUMP', 'd');
  expect(node.runList(args)).toEqual(errorWith(error));
  expect(node.run('DUMP', 'd')).toBe(before);
});

test('a key exists only while it has a suggestion', () => {
  const node = new Harness();
  for (const args of [
    ['a', 0],
    ['', 1],
    ['a'.repeat(256), 1],
  ])
    expect(node.runList(['FT.SUGADD', 'd', ...args])).toBe(0);
  expect([node.run('EXISTS', 'd'), node.run('FT.SUGGET', 'd', 'a')]).toEqual([0, []]);
  node.run('FT.SUGADD', 'd', 'a', 1);
  expect([node.run('FT.SUGDEL', 'd', 'A'), node.run('FT.SUGDEL', 'd', 'a'), node.run('EXISTS', 'd')]).toEqual([
    0, 1, 0,
  ]);
});

test('light suggestions are not visited if enough heavy ones match', () => {
  const node = new Harness();
  for (let i = 1; i <= 20_000; i++) node.run('FT.SUGADD', 'd', `word${i}`, 1e6 / i);
  node.settings['script-steps-max'] = 10_000;
  expect(node.run('EVAL', "return redis.call('FT.SUGGET', 'd', 'w', 'MAX', 2)", 0)).toEqual(['word1', 'word2']);
});

/** Returns the fewest edits that make `prefix` a prefix of `text`. */
const edits = (prefix: string, text: string): number =>
  prefix === '' || text === ''
    ? prefix.length
    : Math.min(
        edits(prefix.slice(1), text.slice(1)) + Number(prefix[0] !== text[0]),
        edits(prefix.slice(1), text) + 1,
        edits(prefix, text.slice(1)) + 1,
      );

test('after random writes, the completions are the best of all suggestions', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const sample = (length: number): string => Array.from({ length }, () => random.pick([...'aabAяЯю中'])).join('');
  const node = new Harness();
  const model = new Map<string, { weight: number; payload: string | null }>();
  for (let step = 0; step < 1500; step++) {
    const [text, score] = [sample(random.between(1, 4)), random.pick([1, 1, -1, 0.25, 31, 32, 5000])];
    const [old, increments, payload] = [model.get(text), random.chance(0.5), random.pick(['', `p${step}`])];
    if (random.chance(0.3)) expect(node.run('FT.SUGDEL', 'd', utf8(text))).toBe(Number(model.delete(text)));
    else {
      model.set(text, {
        weight: score + (increments ? (old?.weight ?? 0) : 0),
        payload: payload || (old?.payload ?? null),
      });
      const args = ['FT.SUGADD', 'd', utf8(text), score, 'PAYLOAD', payload, ...(increments ? ['INCR'] : [])];
      expect(node.runList(args), `seed ${seed}`).toBe(model.size);
    }
    if (step % 10 > 0) continue;
    const [prefix, isFuzzy, count] = [sample(random.below(5)), random.chance(0.5), random.pick([1, 5, 1000])];
    const all = new Map<unknown, readonly [number, string | null]>();
    for (const [each, kept] of model) {
      const errors = edits(prefix.toLowerCase(), each.toLowerCase());
      const weight = Math.fround(each === prefix.toLowerCase() ? 2 ** 31 : kept.weight * Math.exp(-2 * errors));
      const scored = Math.fround(weight / Math.sqrt(1 + Math.abs(each.length - utf8(prefix).length)));
      if (errors <= Number(isFuzzy)) all.set(utf8(each), [scored, kept.payload]);
    }
    const options = ['WITHSCORES', 'WITHPAYLOADS', 'MAX', count, ...(isFuzzy ? ['FUZZY'] : [])];
    const reply = node.runList(['FT.SUGGET', 'd', utf8(prefix), ...options]) as unknown[];
    const texts = [...new Set(reply.filter((_, i) => i % 3 === 0))];
    const best = Array.from(all.values(), ([scored]) => scored).sort((a, b) => b - a);
    expect(
      texts.map((each) => all.get(each)?.[0]),
      `seed ${seed}`,
    ).toEqual(best.slice(0, count));
    expect(texts.map((_, i) => [Number(reply[3 * i + 1]), reply[3 * i + 2]])).toEqual(
      texts.map((each) => all.get(each)),
    );
  }
});
