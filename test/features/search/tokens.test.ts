// How texts become tokens, and what searches make of them: separators, languages, scorers and highlights.
import { describe, expect, test } from 'vitest';
import { LANGUAGES } from '../../../src/features/search/machine/languages.ts';
import { errorWith } from '../../lib/error-with.ts';
import { elect, followerOfOldLog } from '../../server/old-node.ts';
import { after, type Asker, utf8 } from './asker.ts';

const CREATE = 'FT.CREATE i SCHEMA t TEXT';
const TEXT = utf8('“quoted” word—dash John’s no\u00a0break café 東京都、大阪 kept\\—whole');

test.each([
  ...[
    'quoted',
    'dash',
    'john',
    'John’s',
    '“quoted”',
    '"word—dash"',
    'word—da*',
    'break',
    'CAFÉ',
    '大阪',
    'kept\\—whole',
  ].map((query) => [query, ['k']] as const),
  ...['caf', '東京', 'whole', '"dash—word"', '—'].map((query) => [query, []] as const),
])("with Unicode's punctuation, %s finds %j", (query, keys) => {
  expect(after([CREATE, ['HSET', 'k', 't', TEXT]]).keys('i', utf8(query))).toEqual(keys);
});

test.each(['ΚΟΣ*', '*ΚΟΣ*'])('%s finds both forms of the sigma', (query) => {
  const asker = after([CREATE, utf8('HSET a t ΚΟΣ'), utf8('HSET b t ΚΟΣΜΑ'), utf8('HSET c t ΚΟΤΑ')]);
  expect(asker.keys('i', utf8(query))).toEqual(['a', 'b']);
});

test('an index of an older machine version keeps its tokens', () => {
  const node = followerOfOldLog(11, [CREATE.split(' '), ['HSET', 'k', 't', TEXT]]);
  elect(node);
  node.commitAll();
  const asker = after(['FT.CREATE young SCHEMA t TEXT'], node);
  expect([asker.keys('i', 'dash'), asker.keys('i', utf8('word—dash')), asker.keys('young', 'dash')]).toEqual([
    [],
    ['k'],
    ['k'],
  ]);
  asker.ask('HSET other t dog');
  const scored = (index: string, scorer: string): unknown => asker.keys(index, 'dog', 'WITHSCORES', 'SCORER', scorer);
  expect(scored('i', 'BM25')).toEqual(scored('i', 'BM25STD'));
  expect(scored('young', 'BM25')).not.toEqual(scored('young', 'BM25STD'));
});

describe('languages', () => {
  test.each([
    ['german', 'Häuser', 'Hauses'],
    ['french', 'chevaux', 'cheval'],
    ['spanish', 'corriendo', 'corrieron'],
    ['russian', 'Книгами', 'книги'],
  ])('in %s, %s is found by %s', (language, text, query) => {
    const asker = after([CREATE, `FT.CREATE own LANGUAGE ${language} SCHEMA t TEXT`, utf8(`HSET k t ${text}`)]);
    expect([asker.keys('own', utf8(query)), asker.keys('i', utf8(query))]).toEqual([['k'], []]);
  });

  test('each stemmer takes odd tokens, and another language is refused', () => {
    const asker = after([['HSET', 'k', 't', `${TEXT} \xff\xfe 1 ${'e'.repeat(5000)} ${utf8('😀 İ ß')}`]]);
    for (const language of LANGUAGES) {
      asker.ask(`FT.CREATE ${language} LANGUAGE ${language} SCHEMA t TEXT`);
      expect(asker.keys(language, 'quoted \xff\xfe'), language).toEqual(['k']);
    }
    expect(asker.ask('FT.CREATE i LANGUAGE chinese SCHEMA t TEXT')).toEqual(errorWith("'chinese' is not supported"));
  });

  test.each([
    ['LANGUAGE_FIELD l SCHEMA t TEXT', 'HSET k t Kindern', 'HSET k l german'],
    ['ON JSON LANGUAGE_FIELD $.l SCHEMA $.t TEXT', 'JSON.SET k $ {"t":"Kindern"}', 'JSON.SET k $.l "german"'],
  ])('a document changes its language: %s', (definition, write, change) => {
    const asker = after([`FT.CREATE i ${definition}`, write]);
    expect(asker.keys('i', 'Kindes', 'LANGUAGE', 'german')).toEqual([]);
    asker.ask(change);
    expect(asker.keys('i', 'Kindes', 'LANGUAGE', 'german')).toEqual(['k']);
  });
});

test('each scorer has its formula', () => {
  const asker = after([CREATE, 'HSET a t dog,dog,cat,owl', 'HSET b t cat,owl', 'HSET c t owl']);
  const scoresBy = (scorer: string): number[] =>
    (asker.keys('i', 'dog|cat', 'WITHSCORES', 'SCORER', scorer) as string[]).filter((_, i) => i % 2 === 1).map(Number);
  const [a = NaN, b = NaN] = scoresBy('BM25STD');
  // The rarity of dog is 2, and that of cat 1.
  const expected = {
    TFIDF: [5 / 2, 1],
    'TFIDF.DOCNORM': [5 / 4, 1 / 2],
    BM25: [1 + 1 / 3, 1 / 3],
    DISMAX: [2, 1],
    DOCSCORE: [1, 1],
    'BM25STD.NORM': [1, b / a],
    'BM25STD.TANH': [Math.tanh(a / 4), Math.tanh(b / 4)],
  };
  for (const [scorer, scores] of Object.entries(expected))
    expect(scoresBy(scorer), scorer).toEqual(scores.map((score): unknown => expect.closeTo(score, 6)));
});

test.each(['dog cat', 'cat|dog', '~(dog|cat|none)'])(
  'TFIDF divides by the distance between the words of %s',
  (query) => {
    const texts = Array.from({ length: 40 }, (_, i) => [
      'HSET',
      i,
      't',
      ['dog', ...Array(39 - i).keys(), 'cat'].join(),
    ]);
    const best = after([CREATE, ...texts]).keys('i', query, 'WITHSCORES', 'SCORER', 'TFIDF', 'LIMIT', 0, 3);
    expect((best as string[]).map(Number)).toEqual([39, 2, 38, 1, 37, 2 / 3]);
  },
);

describe('HIGHLIGHT and SUMMARIZE', () => {
  const shown = (asker: Asker, query: string, options: string): unknown =>
    (asker.ask('FT.SEARCH', 'i', query, 'RETURN', 1, 't', ...options.split(' ')) as string[][])[2]![1];
  const FILLER = 'filler '.repeat(30);

  test.each([
    ['“Dogs” ran', 'dog', 'HIGHLIGHT', '“<b>Dogs</b>” ran'],
    ['red rose, ripe', 'ro* | -ripe', 'HIGHLIGHT FIELDS 1 t TAGS [ ]', 'red [rose], ripe'],
    [
      `${FILLER}one dog two ${FILLER}old cat sat ${FILLER}`,
      'dog cat',
      'SUMMARIZE LEN 2 SEPARATOR | HIGHLIGHT',
      'one <b>dog</b> two|old <b>cat</b> sat|',
    ],
    [`dog ${FILLER}my cat\n\n dog ran ${FILLER}`, 'dog cat', 'SUMMARIZE FRAGS 1 LEN 2', 'my cat dog ran... '],
  ])('case %#, in a hash and in a document', (text, query, options, expected) => {
    const hash = after([CREATE, ['HSET', 'k', 't', utf8(text)]]);
    const json = after([
      'FT.CREATE i ON JSON SCHEMA $.t AS t TEXT',
      ['JSON.SET', 'k', '$', utf8(JSON.stringify({ t: text }))],
    ]);
    for (const asker of [hash, json]) expect(shown(asker, query, options)).toBe(utf8(expected));
  });

  test('a large text is marked whole', () => {
    const asker = after([CREATE, ['HSET', 'k', 't', 'dog cat '.repeat(20_000)]]);
    expect(shown(asker, 'dog', 'HIGHLIGHT')).toBe('<b>dog</b> cat '.repeat(20_000));
  });
});
