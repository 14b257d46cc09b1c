// Random queries in tiny slices, with random writes between the slices, beside a scan of plain JavaScript values.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { Asker, slicingLeader, vectorOf, type Arg } from './asker.ts';

interface Document {
  tags?: string[];
  n?: number;
  words?: string[];
  v?: number[];
}
type Condition = readonly [text: string, holds: (document: Document) => boolean];

const VECTOR = 'VECTOR FLAT 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2';
const SCHEMAS = {
  HASH: `tags TAG n NUMERIC INDEXMISSING words TEXT NOSTEM v ${VECTOR}`,
  JSON: `$.tags[*] AS tags TAG $.n AS n NUMERIC INDEXMISSING $.words AS words TEXT NOSTEM $.v AS v ${VECTOR}`,
};

class Trial {
  readonly random: Prng;
  readonly writer: Asker;
  readonly documents = new Map<string, Document>();
  readonly #type: keyof typeof SCHEMAS;

  constructor(seed: number, type: keyof typeof SCHEMAS) {
    this.random = new Prng(seed);
    this.writer = new Asker(slicingLeader(this.random.between(200, 800)));
    this.#type = type;
  }

  #some<Item>(max: number, item: () => Item): Item[] {
    return Array.from({ length: this.random.between(1, max) }, item);
  }

  /** Rare terms come and go, so they are freed and used again during searches. */
  #term(): string {
    return `w${this.random.between(0, this.random.between(0, 1) === 0 ? 4 : 400)}`;
  }

  #vector(): number[] {
    return [0, 1, 2].map(() => this.random.between(-30, 30));
  }

  write(): void {
    const { documents, random, writer } = this;
    const [key, other] = [0, 1].map(() => `d:${random.between(0, 150)}`) as [string, string];
    const kind = random.between(0, 9);
    if (kind === 0) {
      writer.ask(...(random.between(0, 1) === 0 ? ['DEL', key] : ['SET', key, 'x']));
      documents.delete(key);
    } else if (kind === 1 && documents.has(key) && key !== other) {
      writer.ask('RENAME', key, other);
      documents.set(other, documents.get(key)!).delete(key);
    } else if (kind < 5 && documents.has(key)) {
      const n = (documents.get(key)!.n = random.between(0, 20));
      writer.ask(...(this.#type === 'HASH' ? ['HSET', key, 'n', n] : ['JSON.SET', key, '$.n', n]));
    } else this.#replace(key);
  }

  #replace(key: string): void {
    const whole = {
      tags: this.#some(3, () => this.#term()),
      n: this.random.between(0, 20),
      words: this.#some(8, () => this.#term()),
      v: this.#vector(),
    };
    const document: Document = Object.fromEntries(Object.entries(whole).filter(() => this.random.between(0, 7) > 0));
    const { n, tags, v, words } = document;
    const fields = Object.entries({
      other: 'x',
      tags: tags?.join(),
      n,
      words: words?.join(' '),
      v: v && vectorOf(...v),
    });
    const json = JSON.stringify({ ...document, words: words?.join(' ') });
    // A script, so that no search sees the key between its deletion and its new value.
    const script = "redis.call('DEL', KEYS[1]) return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))";
    const rest =
      this.#type === 'JSON'
        ? ['JSON.SET', '$', json]
        : ['HSET', ...fields.filter(([, value]) => value !== undefined).flat()];
    this.writer.ask('EVAL', script, 1, key, ...(rest as Arg[]));
    this.documents.set(key, document);
  }

  #condition(depth: number): Condition {
    const [a, b, low] = [this.#term(), this.#term(), this.random.between(0, 15)];
    const kind = this.random.between(0, depth === 0 ? 7 : 13);
    if (kind < 8)
      return (
        [
          [`@tags:{${a}|${b}}`, ({ tags = [] }) => tags.includes(a) || tags.includes(b)],
          [`@tags:{${a}*}`, ({ tags = [] }) => tags.some((tag) => tag.startsWith(a))],
          [`@n:[(${low} ${low + 8}]`, ({ n = NaN }) => n > low && n <= low + 8],
          ['ismissing(@n)', ({ n }) => n === undefined],
          [a, ({ words = [] }) => words.includes(a)],
          [`*${low}`, ({ words = [] }) => words.some((term) => term.endsWith(String(low)))],
          [`"${a} ${b}"`, ({ words = [] }) => ` ${words.join(' ')} `.includes(` ${a} ${b} `)],
          ['@v:[VECTOR_RANGE 900 $v]', ({ v }) => v !== undefined && squaresOf(v) <= 900],
        ] satisfies Condition[]
      )[kind]!;
    const [x, y] = [this.#condition(depth - 1), this.#condition(depth - 1)];
    if (kind < 10) return [`(${x[0]}) (${y[0]})`, (document) => x[1](document) && y[1](document)];
    if (kind < 12) return [`(${x[0]})|(${y[0]})`, (document) => x[1](document) || y[1](document)];
    return [`-(${x[0]})`, (document) => !x[1](document)];
  }

  /** Returns a search, and the function that gives its right answer at any moment. */
  search(): { args: Arg[]; scan: () => unknown[] } {
    const [text, holds] = this.#condition(2);
    const [isNearest, offset, count] = [
      this.random.between(0, 2) === 0,
      this.random.between(0, 3),
      this.random.between(0, 12),
    ];
    const rankOf = ({ n = -1, v = [] }: Document): number => (isNearest ? squaresOf(v) : -n);
    const order = isNearest ? [`(${text})=>[KNN 10 @v $v]`] : [text, 'SORTBY', 'n', 'DESC'];
    const scan = (): unknown[] => {
      const all = [...this.documents]
        .filter(([, document]) => holds(document) && (!isNearest || document.v !== undefined))
        .sort(([a, x], [b, y]) => rankOf(x) - rankOf(y) || (a < b ? -1 : 1))
        .slice(0, isNearest ? 10 : Infinity);
      return [
        all.length,
        ...all.slice(offset, offset + count).flatMap(([key, { n }]) => [key, n === undefined ? [] : ['n', String(n)]]),
      ];
    };
    const options = ['RETURN', 1, 'n', 'LIMIT', offset, count, 'PARAMS', 2, 'v', vectorOf(1, 2, 3), 'DIALECT', 2];
    return { args: ['FT.SEARCH', 'i', ...order, ...options], scan };
  }
}

const squaresOf = (vector: readonly number[]): number => vector.reduce((sum, each, i) => sum + (each - i - 1) ** 2, 0);

test.each(['HASH', 'JSON'] as const)('a search on %s equals a scan at the moment of its reply', (type) => {
  const seed = freshSeed();
  const trial = new Trial(seed, type);
  const { random, writer } = trial;
  const readers = [0, 1, 2].map(() => new Asker(writer.node));
  const { clock } = writer.node;
  let slices = 0;
  for (let round = 0; round < 150; round++) {
    if (round % 50 === 0) {
      writer.ask('FT.DROPINDEX i');
      for (let i = 0; i < 200; i++) trial.write();
      clock.holdsTurns = true;
      writer.ask(`FT.CREATE i ON ${type} PREFIX 1 d: SCHEMA ${SCHEMAS[type]}`);
    }
    const open = new Map(readers.map((reader) => [reader, trial.search()]));
    for (const [reader, { args }] of open) reader.send(...args);
    // A write takes turns of its own, in which a search may end before or after it.
    for (
      let before = new Map([...open.keys()].map((reader) => [reader, open.get(reader)!.scan()]));
      open.size > 0;
      slices++
    ) {
      if (random.between(0, 2) === 0 && slices % 1000 < 900) trial.write();
      else clock.oneTurn();
      for (const [reader, { scan, args }] of open) {
        if (reader.hasReply) {
          expect([before.get(reader), scan()], `seed ${seed}: ${args.join(' ')}`).toContainEqual(reader.reply());
          open.delete(reader);
        }
      }
      before = new Map([...open].map(([reader, { scan }]) => [reader, scan()]));
    }
  }
  expect(slices).toBeGreaterThan(300);
  expect(writer.node.threw).toEqual([]);
});
