// Transactions of searches, which run in slices while other clients write.
import { expect, test } from 'vitest';
import { errorWith } from '../../lib/error-with.ts';
import { after, type Asker, slicingLeader, vectorOf } from './asker.ts';

const COUNT = 'FT.SEARCH i dog LIMIT 0 0';

/** Returns two clients of a node with 300 documents. The reader has sent the commands, and its EXEC is running. */
function running(commands: readonly string[], before: readonly string[] = []): { reader: Asker; writer: Asker } {
  const writer = after(
    [
      'FT.CREATE i SCHEMA t TEXT last TAG v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
      ['EVAL', "for i = 1, 300 do redis.call('HSET', i, 't', 'dog') end", 0],
      'FT.INFO i',
    ],
    slicingLeader(1000),
  );
  const reader = after([...before, 'MULTI', ...commands], writer.node);
  writer.node.clock.holdsTurns = true;
  reader.send('EXEC');
  writer.node.clock.oneTurn();
  expect(reader.hasReply).toBe(false);
  return { reader, writer };
}

const counts = (length: number): string[] => Array.from({ length }, () => COUNT);

test.each([[[]], [['DBSIZE']]])('a hundred searches let a writer go on, and show one moment with %j', (others) => {
  const { reader, writer } = running([
    'FT.TAGVALS i last',
    'FT.AGGREGATE i dog GROUPBY 0 REDUCE COUNT 0 AS n',
    `FT.HYBRID i SEARCH cat VSIM @v ${vectorOf(0)} LOAD 1 @last`,
    ...counts(100),
    ...others,
  ]);
  const script = "redis.call('HSET', ARGV[1], 't', 'dog') redis.call('HSET', 1, 'last', ARGV[1], 'v', 'AAAA')";
  for (let size = 301; !reader.hasReply && size < 3000; size++) writer.ask('EVAL', script, 0, size);
  expect(reader.hasReply).toBe(true);
  const [[last], ...rest] = reader.reply() as [[string], ...unknown[]];
  expect(Number(last)).toBeGreaterThan(320);
  expect(rest).toEqual([
    [1, ['n', last]],
    expect.arrayContaining([[['last', last]]]),
    ...counts(100).map(() => [Number(last)]),
    ...others.map(() => Number(last)),
  ]);
});

const groupings = Array.from({ length: 20 }, () => 'FT.AGGREGATE i dog GROUPBY 0 REDUCE COUNT 0 AS n');

test('answers that take many slices still show the moment of the other commands', () => {
  const { reader, writer } = running(['DBSIZE', ...groupings, 'DBSIZE']);
  let size = 300;
  while (!reader.hasReply && size < 3000) writer.ask('HSET', ++size, 't', 'dog');
  const [seen, ...rest] = reader.reply() as [number, ...unknown[]];
  expect(rest).toEqual([...groupings.map(() => [1, ['n', String(seen)]]), seen]);
  expect(size).toBeGreaterThan(seen + 1);
});

test('an index that is dropped behind that moment fails only the searches', () => {
  const { reader, writer } = running(['DBSIZE', ...groupings]);
  while (reader.socket.received.length === 0) writer.node.clock.oneTurn();
  writer.ask('FT.DROPINDEX i');
  expect(reader.reply()).toEqual([300, ...groupings.map(() => errorWith('TRYAGAIN'))]);
});

test('an expired key behind a search makes all of it run again', () => {
  const reader = after(['FT.CREATE i SCHEMA t TEXT', 'HSET 1 t dog', 'SET k v PX 5', 'MULTI', COUNT, 'GET k', COUNT]);
  reader.node.clock.pass(10);
  expect([reader.ask('EXEC'), reader.ask('PING')]).toEqual([[[1], null, [1]], 'PONG']);
});

test('searches that fall behind the writes still end', () => {
  const { reader, writer } = running(counts(200));
  const script = "for i = 1, 5 do redis.call('HSET', (ARGV[1] * 5 + i) % 300 + 1, 'other', ARGV[1]) end";
  for (let i = 0; !reader.hasReply && i < 20_000; i++) writer.ask('EVAL', script, 0, i);
  expect([reader.hasReply, reader.reply()]).toEqual([true, counts(200).map(() => [300])]);
});

test('many transactions leave room for a single search', () => {
  const { reader, writer } = running(counts(20));
  reader.reply();
  const others = Array.from({ length: 10 }, () => after(['MULTI', ...counts(20)], writer.node));
  for (const other of others) other.send('EXEC');
  for (let turn = 0; turn < others.length; turn++) writer.node.clock.oneTurn();
  expect([writer.ask(COUNT), others.some(({ hasReply }) => hasReply)]).toEqual([[300], false]);
  for (const other of others) expect(other.reply()).toHaveLength(20);
});

test('a bad search fails alone, and session commands run once', () => {
  const { reader } = running([
    'FT.SEARCH i (',
    'FT.SEARCH none *',
    'CLIENT GETNAME',
    'CLIENT SETNAME me',
    ...counts(5),
  ]);
  expect(reader.reply()).toEqual([
    errorWith('offset'),
    errorWith('no such index'),
    null,
    'OK',
    ...counts(5).map(() => [300]),
  ]);
});

test('a write behind EXEC waits for it', () => {
  const { reader } = running(counts(20));
  reader.send('DEL 1');
  expect(reader.reply()).toEqual(counts(20).map(() => [300]));
});

test.each([
  ['FT.DROPINDEX i', 'no such index'],
  ['FLUSHALL', 'no such index'],
  ['FT.ALTER i SCHEMA ADD n NUMERIC', 'TRYAGAIN'],
  ['ACL SETUSER u resetkeys ~other', 'NOPERM'],
])('after %s meanwhile, the searches get "%s"', (command, error) => {
  const { reader, writer } = running(counts(20), ['ACL SETUSER u on nopass +@all ~*', 'AUTH u x']);
  writer.ask(command);
  expect(reader.reply()).toEqual(counts(20).map(() => errorWith(error)));
});

test('an alias that moves meanwhile fails no search', () => {
  const searches = counts(20).map((search) => search.replace(' i ', ' alias '));
  const { reader, writer } = running(searches, ['FT.ALIASADD alias i', 'FT.CREATE new SCHEMA t TEXT']);
  expect([writer.ask('FT.ALIASUPDATE alias new'), reader.hasReply]).toEqual(['OK', false]);
  expect(reader.reply()).toEqual(searches.map(() => [300]));
});

test('a watched key that changes meanwhile aborts it', () => {
  const { reader, writer } = running(counts(20), ['WATCH other']);
  writer.ask('SET other 1');
  expect(reader.reply()).toBeNull();
});

test('a client that leaves ends its searches', () => {
  const { reader, writer } = running(counts(500));
  reader.socket.destroy();
  writer.node.clock.oneTurn();
  writer.node.clock.pass(200);
  expect(writer.ask('INFO search')).toContain('search_waiting:0');
});
