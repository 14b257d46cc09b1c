// What the console's page makes of keys and values, as its modules have it: browsers load them as they are, and so does
// this test.
import { expect, test } from 'vitest';

/** A module of the page. They have their types in comments, which `npm run typecheck` looks at in `console/`. */
const load = async <Module>(name: string): Promise<Module> => (await import(`../../../console/${name}.js`)) as Module;
type Bytes = string | { readonly base64: string };

const { clipped, shown, wholeCharacters } = await load<{
  clipped: (text: string, most: number) => string;
  shown: (value: unknown) => string;
  wholeCharacters: (stretch: Bytes) => { part: Bytes; size: number };
}>('format');
const { searchOf } = await load<{ searchOf: (typed: string) => { key: string; match: string } | undefined }>('search');
const { linkOf, addressOf } = await load<{
  linkOf: (db: number, key: Bytes) => string;
  addressOf: (hash: string) => { at: unknown };
}>('links');
const { foldersAlong, Listing } = await load<{
  foldersAlong: (path: string) => object[];
  Listing: new (path: string) => {
    readonly match: Bytes;
    readonly folders: { path: string }[];
    add(names: Bytes[]): void;
    hides(name: Bytes): boolean;
  };
}>('folders');
const { elementsOf, indented, matchesText } = await load<{
  matchesText: (matches: string) => string;
  elementsOf: (array: string) => string[];
  indented: (text: string) => string | undefined;
}>('json-text');
const { wordsOf, replyText } = await load<{
  wordsOf: (line: string) => Bytes[] | undefined;
  replyText: (reply: unknown) => string;
}>('words');
type Answer = { fields: string[]; columns: number[][] };
const { aligned, Samples } = await load<{
  aligned: (times: number[], otherTimes: number[], values: (number | null)[]) => (number | null)[];
  Samples: new () => {
    readonly since: number;
    add(answers: Record<string, Answer | undefined>): Record<string, Record<string, number[]>>;
  };
}>('samples');

const bytes = (text: string | Buffer): Bytes => ({ base64: Buffer.from(text).toString('base64') });

test('a long text is divided between its characters, whatever their size', () => {
  const text = Buffer.from('aä€😀'.repeat(20));
  for (let most = 4; most < 12; most++) {
    let read = '';
    for (let at = 0; at < text.length;) {
      const stretch = text.subarray(at, at + most);
      const isText = !stretch.toString('utf8').includes('\ufffd');
      const { part, size } = wholeCharacters(isText ? stretch.toString('utf8') : bytes(stretch));
      read += shown(part);
      at += size;
    }
    expect(read).toBe(text.toString('utf8'));
  }
});

test('bytes that are no text are shown as redis-cli shows them; text that was cut stays text', () => {
  expect(shown(bytes(Buffer.from([0xff, 0, 0x41])))).toBe('\\xff\\x00A');
  expect(shown('a\0b\n')).toBe('a\\x00b\n');
  expect(
    shown(
      bytes(Buffer.concat([Buffer.from('größe '), Buffer.from('ö').subarray(0, 1), Buffer.from('... (7 more bytes)')])),
    ),
  ).toBe('größe \\xc3... (7 more bytes)');
  expect(wholeCharacters(bytes(Buffer.from([0xe2, 0x82]))).size).toBe(2);
  expect(clipped('a😀b', 2)).toBe('a… (3 more)');
  expect(clipped('ab', 2)).toBe('ab');
});

test('a search finds parts of names, patterns, and names that look like patterns', () => {
  expect(searchOf('  ')).toBeUndefined();
  expect(searchOf('hello')).toEqual({ key: 'hello', match: '*hello*' });
  expect(searchOf('user:*')).toEqual({ key: 'user:*', match: 'user:*' });
  expect(searchOf('odd*?[key]')).toMatchObject({ key: 'odd*?[key]' });
  expect(searchOf('list[')).toEqual({ key: 'list[', match: '*list\\[*' });
});

test('each key has an address, whatever its bytes', () => {
  for (const key of ['a', 'user:1/ü?#%', bytes(Buffer.from([0xff, 0x25, 0x41]))])
    expect(addressOf(linkOf(3, key)).at).toEqual({ db: 3, key });
  for (const hash of ['', '#keys', '#keys/0/', '#members']) expect(addressOf(hash).at).toBeUndefined();
});

test('JSON is indented and keeps every digit, member and character', () => {
  expect(indented('{"id":12345678901234567890,"a":[],"b":{"c":[1.0,"x, {y}: \\"z\\""]}}')).toBe(
    '{\n  "id": 12345678901234567890,\n  "a": [],\n  "b": {\n    "c": [\n      1.0,\n      "x, {y}: \\"z\\""\n    ]\n  }\n}',
  );
  for (const text of ['12', '"a"', '{"a":', '{a}', 'hello']) expect(indented(text)).toBeUndefined();
  const deep = 3000;
  expect(indented('['.repeat(deep) + ']'.repeat(deep))?.length).toBeLessThan(100 * 2 * deep);
});

test('a JSON array is split into the texts of its elements', () => {
  const elements = ['12345678901234567890', '1.0', '"a,]\\"\\\\"', '[]', '[1,[2]]', '{"a":[1,2],"}":{}}', 'null'];
  expect(elementsOf(`[${elements.join(',')}]`)).toEqual(elements);
  for (const empty of ['[]', '']) expect(elementsOf(empty)).toEqual([]);
});

test('a command line has words and quotes as redis-cli has them', () => {
  expect(wordsOf(`  SET  a "b c\\n\\"" 'd \\'e' ""`)).toEqual(['SET', 'a', 'b c\n"', "d 'e", '']);
  expect(wordsOf('GET "\\xff\\x41ä"')).toEqual([
    'GET',
    bytes(Buffer.concat([Buffer.from([0xff, 0x41]), Buffer.from('ä')])),
  ]);
  for (const line of ['GET "a', "GET 'a", 'GET "a"b', 'GET a"b"']) expect(wordsOf(line)).toBeUndefined();
  expect(replyText(['a', 1, null, ['b', { error: 'ERR no' }], []])).toBe(
    '1) a\n2) (integer) 1\n3) (nil)\n4) 1) b\n   2) (error) ERR no\n5) (empty array)',
  );
});

test('a search hit shows all matches of a path, and a single one as itself', () => {
  const cells = ['["a","b,c"]', '["say \\"hi\\""]', '[12345678901234567890]', '[["a","b"]]', '[true]', ''];
  expect(cells.map(matchesText)).toEqual(['["a","b,c"]', 'say "hi"', '12345678901234567890', '["a","b"]', 'true', '']);
});

test('keys with a common prefix make a folder, whatever their bytes', () => {
  const binary = (latin1: string): Bytes => bytes(Buffer.from(latin1, 'latin1'));
  const top = new Listing('');
  top.add(['plain', 'größe:1', 'a*[:x:1', binary('\xff:1'), ':1']);
  expect([top.match, top.folders, top.hides('größe:1')]).toEqual(['*', [], false]);
  top.add([binary('gr\xc3\xb6\xc3\x9fe:\xff'), 'a*[:x:2', 'a*[:', binary('\xff:2')]);
  expect(top.folders).toMatchObject([
    { name: 'a*[:', keys: 3 },
    { name: 'größe:', keys: 2 },
    { name: binary('\xff:'), keys: 2 },
  ]);
  expect(['größe:1', ':1', 'plain'].map((name) => top.hides(name))).toEqual([true, false, false]);
  expect(top.folders.map(({ path }) => new Listing(path).match)).toEqual(['a\\*\\[:*', 'größe:*', binary('\xff:*')]);
  const inner = new Listing('a*[:');
  inner.add(['a*[:x:1', 'a*[:x:2', 'a*[:']);
  expect([inner.folders, inner.hides('a*[:')]).toEqual([[{ path: 'a*[:x:', name: 'x:', keys: 2 }], false]);
  expect(foldersAlong('a::')).toEqual([
    { path: 'a:', name: 'a:' },
    { path: 'a::', name: ':' },
  ]);
});

test('samples of several nodes are put together, each once, and drawn over the same times', () => {
  const samples = new Samples();
  const answer = (...times: number[]): Answer => ({
    fields: ['time', 'reads'],
    columns: [times, times.map((time) => 10 * time)],
  });
  expect(samples.since).toBe(0);
  samples.add({ n1: answer(2, 4), n2: answer(1, 3) });
  expect(samples.since).toBe(3);
  expect(samples.add({ n1: answer(4, 6), n2: undefined })).toEqual({
    n1: { time: [2, 4, 6], reads: [20, 40, 60] },
    n2: { time: [1, 3], reads: [10, 30] },
  });
  expect(aligned([2, 4, 6, 8, 10], [1, 3, 5], [10, null, 50])).toEqual([null, 50, 50, 50, null]);
  expect(aligned([2, 4], [], [])).toEqual([null, null]);
});
