// Indexes with the other features of a node: expiry, transactions, rights, memory, snapshots, the change stream, standbys.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { errorWith } from '../../lib/error-with.ts';
import { ManualNode, resp } from '../../server/manual-node.ts';
import { reloaded } from '../slots/manual-shards.ts';
import { pair } from '../standby/regions.ts';
import { after, Asker, slicingLeader, vectorOf } from './asker.ts';

const CREATE = 'FT.CREATE i PREFIX 1 d: SCHEMA t TAG';

const fill = (asker: Asker, count: number, tag = "'x'"): unknown =>
  asker.ask('EVAL', `for i = 1, ${count} do redis.call('HSET', 'd:' .. i, 't', ${tag}) end`, 0);
const infoOf = ({ node }: Asker, name: string): number =>
  Number(new RegExp(`^${name}:(.*)\r$`, 'm').exec(node.server.info(undefined, ['search', 'memory']))![1]);

test('a search has expired keys and fields deleted through the log before it answers', () => {
  const asker = after([
    CREATE,
    'HSET d:1 t x',
    'PEXPIRE d:1 50',
    'HSET d:2 t x u y',
    'HPEXPIRE d:2 50 FIELDS 1 t',
    'HSET d:3 t x',
  ]);
  expect(asker.keys('i', '@t:{x}')).toEqual(['d:1', 'd:2', 'd:3']);
  asker.node.clock.pass(100);
  asker.send('FT.SEARCH i @t:{x} NOCONTENT');
  asker.node.clock.pass(1);
  expect([asker.hasReply, asker.node.proposals.length]).toEqual([false, 1]);
  expect(asker.reply()).toEqual([1, 'd:3']);
  expect(asker.ask('FT.SEARCH i -@t:{x}')).toEqual([1, 'd:2', ['u', 'y']]);
});

test.each([
  [['COPY d:1 d:2', 'RENAME d:1 other'], ['d:2']],
  [['MOVE d:1 1'], []],
  [['SWAPDB 0 1', 'HSET d:2 t x'], ['d:2']],
  [['SWAPDB 0 1', 'SWAPDB 1 0'], ['d:1']],
  [['SELECT 1', 'HSET d:2 t x', 'FLUSHDB', 'SELECT 0'], ['d:1']],
  [['HSET other t x', 'RENAME other d:2', 'HDEL d:1 t'], ['d:2']],
  [['SET s x', 'RENAME s d:1'], []],
])('the index follows %j', (commands, keys) => {
  expect(after([CREATE, 'HSET d:1 t x', ...commands]).keys('i', '@t:{x}')).toEqual(keys);
});

test('FLUSHALL drops the indexes, and another database has none', () => {
  const asker = after([CREATE, 'HSET d:1 t x', 'FLUSHALL']);
  expect([asker.ask('FT._LIST'), infoOf(asker, 'search_used_memory')]).toEqual([[], 0]);
  asker.ask('SELECT 1');
  expect(asker.ask(CREATE)).toEqual(errorWith('only in database 0'));
});

describe('no write reads an index', () => {
  test.each(['FT.SEARCH i *', 'FT.INFO i', 'FT.AGGREGATE i *', 'FT.TAGVALS i t'])('%s', (command) => {
    const asker = after([CREATE, 'MULTI', command]);
    expect(asker.ask('EXEC')).toEqual([expect.any(Array)]);
    for (const each of ['MULTI', 'HSET d:1 t x', command]) asker.ask(each);
    expect(asker.ask('EXEC')).toEqual([1, errorWith('transaction that writes')]);
    for (const name of ['EVAL', 'EVAL_RO'])
      expect(asker.ask(name, 'return redis.call(unpack(ARGV))', 0, ...command.split(' '))).toEqual(
        errorWith('not allowed'),
      );
    expect(asker.ask(`HOLDFAST ONCE ${asker.node.machine.timeMs}-a ${command}`)).toEqual(errorWith('ERR'));
  });
});

test('a search waits for the fill, and says how far that is when its time is up', () => {
  const asker = new Asker(slicingLeader(100));
  fill(asker, 500);
  asker.node.clock.holdsTurns = true;
  asker.ask(CREATE);
  const hasty = new Asker(asker.node);
  hasty.send('FT.SEARCH i * LIMIT 0 0 TIMEOUT 1');
  asker.send('FT.SEARCH i * LIMIT 0 0');
  asker.node.clock.pass(200);
  expect(hasty.reply()).toEqual(errorWith("TRYAGAIN this node is still filling the index 'i'"));
  expect(asker.reply()).toEqual([500]);
});

test.for([
  ['FT.SEARCH i @t:{x} LIMIT 0 0', 50, errorWith('Timeout limit was reached')],
  ['FT.HYBRID i SEARCH @t:{x} VSIM @v abcd', 0, expect.arrayContaining([20, []])],
  ['FT.HYBRID i SEARCH @t:{x} VSIM @v abcd', 50, expect.arrayContaining([20, ['Timeout limit was reached (VSIM)']])],
  ['FT.HYBRID i SEARCH @t:{x} VSIM @v abcd', 1100, errorWith('Timeout limit was reached')],
] as Array<[string, number, unknown]>)(
  '%s with a TIMEOUT of 40 ms, after a pause of %i',
  ([search, pauseMs, reply]) => {
    const asker = after([`${CREATE} v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2`], slicingLeader(500));
    fill(asker, 100);
    asker.node.clock.holdsTurns = true;
    asker.send(`${search} TIMEOUT 40`);
    asker.node.clock.pass(pauseMs);
    expect(asker.reply()).toEqual(reply);
  },
);

describe('rights', () => {
  const signedIn = (rules: string): Asker =>
    after([
      'FT.CREATE i PREFIX 2 d: e: SCHEMA t TAG',
      'HSET d:1 t x',
      `ACL SETUSER u on nopass +@all ${rules}`,
      'AUTH u x',
    ]);

  test.each([
    '~d:*',
    '~d:* ~e:1*',
    '~d:* %W~e:*',
    '~d:* ~e:',
    '~d:* (+@all ~e:*)',
    '~* -@search',
    'db=0 (+@all ~* db=1)',
  ])('%s are too few', (rules) => {
    const asker = signedIn(rules);
    for (const command of [
      'FT.SEARCH i *',
      'FT.AGGREGATE i *',
      'FT.INFO i',
      'FT.TAGVALS i t',
      'FT.HYBRID i SEARCH x VSIM @v x',
      'FT.CURSOR READ i 1',
      'FT.CURSOR DEL i 1',
      'FT.DROP i KEEPDOCS',
      'FT.DROPINDEX i',
      'FT.CREATE j SCHEMA t TAG',
    ])
      expect(asker.ask(command), command).toEqual(errorWith('NOPERM'));
  });

  test.each(['%R~d:* ~e:*', '~[de]:* -del', '(+@search -del ~*)'])('%s allow searches, but not DD', (rules) => {
    const asker = signedIn(rules);
    for (const drop of ['FT.DROPINDEX i DD', 'FT.DROP i']) expect(asker.ask(drop)).toEqual(errorWith('NOPERM'));
    expect(asker.keys('i', '*')).toEqual(['d:1']);
  });
});

test('DD deletes by prefix and type, and the change stream has each key', () => {
  const asker = after(['HSET d:1 t x', 'HSET d:2 u y', 'SET d:3 x', 'HSET e:1 t x', CREATE]);
  const [position] = asker.ask('HOLDFAST CHANGES FROM $') as [string];
  asker.ask('FT.DROPINDEX i DD');
  const [, changes] = asker.ask(`HOLDFAST CHANGES FROM ${position}`) as [string, string[][]];
  expect(changes.map((change) => String(change[6])).sort()).toEqual(['DEL,d:1', 'DEL,d:2']);
  expect((asker.ask('KEYS *') as string[]).sort()).toEqual(['d:3', 'e:1']);
});

describe('memory', () => {
  test('an index counts as used memory, but not in the digest, and a dropped one gives all back', () => {
    const asker = after(['FT.CREATE other PREFIX 1 e: SCHEMA t TAG']);
    fill(asker, 2000, "'tag' .. i");
    const [digest, usedBytes] = [{ ...asker.node.machine.keyspace.digest() }, infoOf(asker, 'used_memory')];
    const emptyBytes = infoOf(asker, 'search_used_memory');
    asker.ask(CREATE);
    asker.ask('FT.ALTER i SCHEMA ADD t AS words TEXT');
    expect(asker.keys('i', '@t:{tag7} tag7')).toEqual(['d:7']);
    expect(infoOf(asker, 'used_memory') - usedBytes).toBeGreaterThan(100 * KiB);
    expect({ ...asker.node.machine.keyspace.digest() }).toEqual(digest);
    asker.ask('FT.DROPINDEX i');
    expect([infoOf(asker, 'search_used_memory'), infoOf(asker, 'used_memory')]).toEqual([emptyBytes, usedBytes]);
  });

  test('evicted keys leave the index, whose bytes count towards maxmemory', () => {
    const asker = after([CREATE], ManualNode.leader('--maxmemory', '300kb', '--maxmemory-policy', 'allkeys-random'));
    for (let i = 0; i < 3000; i++) expect(asker.ask(`HSET d:${i} t tag${i}`)).toBe(1);
    const keys = (asker.ask('KEYS *') as string[]).sort();
    expect(asker.keys('i', '*')).toEqual(keys);
    expect(keys.length).toBeGreaterThan(500);
    expect(infoOf(asker, 'used_memory')).toBeLessThan(330 * KiB);
  });

  test('the rows that deleted documents leave neither evict keys nor refuse writes', () => {
    const asker = after([
      `${CREATE} v VECTOR FLAT 6 TYPE FLOAT32 DIM 512 DISTANCE_METRIC L2`,
      ['EVAL', "for i = 1, 2000 do redis.call('HSET', 'd:' .. i, 'v', ARGV[1]) end", 0, 'a'.repeat(2048)],
      'FT.INFO i',
      ['EVAL', "for i = 101, 2000 do redis.call('DEL', 'd:' .. i) end", 0],
      'FT.INFO i',
      'CONFIG SET maxmemory 800kb maxmemory-policy allkeys-random',
      'SET k v',
    ]);
    expect(asker.ask('DBSIZE')).toBe(101);
    expect(infoOf(asker, 'used_memory')).toBeLessThan(800 * KiB);
    expect(infoOf(asker, 'search_used_memory')).toBeGreaterThan(MiB);
  });

  test('an index without room fails on its node, which goes on, and fills it once there is room', () => {
    // The empty index fits below this limit's ceiling, so FT.CREATE is not refused.
    const asker = new Asker(ManualNode.leader('--memory-limit', '128mb'));
    fill(asker, 3000, 'i');
    const fields = Array.from({ length: 200 }, (_, i) => `t AS t${i} TAG`);
    expect(asker.ask(`FT.CREATE i SCHEMA ${fields.join(' ')}`)).toBe('OK');
    expect(asker.keys('i', '@t1:{7}')).toEqual(errorWith('has failed on this node: this node lacks the memory'));
    expect([asker.ask('HSET d:0 t 7'), infoOf(asker, 'search_indexes_failed')]).toEqual([1, 1]);
    asker.ask('CONFIG SET memory-limit 2gb');
    asker.node.clock.pass(11_000);
    expect(asker.keys('i', '@t1:{7}')).toEqual(['d:0', 'd:7']);
  });

  test('a pipeline of new indexes stops near maxmemory, and the rest are filled once it is raised', () => {
    const asker = new Asker(ManualNode.leader('--maxmemory', '4mb'));
    fill(asker, 3000, 'i');
    const names = Array.from({ length: 8 }, (_, i) => `i${i}`);
    const fields = Array.from({ length: 10 }, (_, i) => `t AS t${i} TAG`).join(' ');
    const client = asker.node.connect();
    client.sendBytes(...names.map((name) => resp(`FT.CREATE ${name} SCHEMA ${fields}`.split(' '))));
    asker.node.clock.pass(5);
    asker.node.commitAll();
    expect(client.take()).toBe('+OK\r\n'.repeat(names.length));
    const working = (): number => names.filter((name) => Array.isArray(asker.keys(name, '@t0:{7}'))).length;
    expect([working() > 0, working() < names.length]).toEqual([true, true]);
    expect(infoOf(asker, 'used_memory')).toBeLessThan(9 * MiB);
    asker.ask('CONFIG SET maxmemory 0');
    asker.node.clock.pass(11_000);
    expect(working()).toBe(names.length);
  });

  describe('among several indexes', () => {
    /** Under this limit, indexes with 27 fields in all reach the ceiling, and about 42 fit. */
    const LIMIT = '128mb';
    const working = (asker: Asker, names: readonly string[]): string[] =>
      names.filter((name) => Array.isArray(asker.keys(name, '@t0:{7}')));

    /** Creates and fills indexes with these numbers of fields, one after the other. */
    function indexed(limit: string, indexes: Record<string, number>): Asker {
      const asker = new Asker(ManualNode.leader('--memory-limit', limit));
      fill(asker, 3000, 'i');
      for (const [name, length] of Object.entries(indexes)) {
        const fields = Array.from({ length }, (_, i) => `t AS t${i} TAG`);
        expect(asker.ask(`FT.CREATE ${name} SCHEMA ${fields.join(' ')}`)).toBe('OK');
        working(asker, [name]);
      }
      return asker;
    }

    /** Returns a node that fills all indexes together under LIMIT, as after a start. */
    function refilled(indexes: Record<string, number>): Asker {
      const asker = indexed('2gb', indexes);
      for (const command of ['SWAPDB 0 1', `CONFIG SET memory-limit ${LIMIT}`, 'SWAPDB 0 1'])
        expect(asker.ask(command)).toBe('OK');
      return asker;
    }

    test('only the largest fails when all are filled together', () => {
      const asker = refilled({ a: 1, b: 10, large: 50, z: 1 });
      expect(working(asker, ['a', 'b', 'large', 'z'])).toEqual(['a', 'b', 'z']);
    });

    /** Fills two indexes together. Once they are large, the machine has this much free, and never gets more back. */
    function refilledWith(leftBytes: number): Asker {
      let spareBytes = Infinity;
      let isShort = false;
      ManualNode.serverOptions = {
        spareBytes: () => {
          if (isShort && asker.node.server.engine.derivedBytes > 40 * MiB) spareBytes = leftBytes;
          return spareBytes;
        },
      };
      onTestFinished(() => void (ManualNode.serverOptions = {}));
      const asker = indexed('2gb', { a: 30, large: 250 });
      isShort = true;
      asker.ask('SWAPDB 0 1');
      asker.ask('SWAPDB 0 1');
      return asker;
    }

    test("only the largest fails when the machine's memory is short, even if none comes back", () => {
      expect(working(refilledWith(100 * MiB), ['a', 'large'])).toEqual(['a']);
    });

    test("the next one fails too when the machine's memory stays nearly exhausted", () => {
      expect(working(refilledWith(4 * MiB), ['a', 'large'])).toEqual([]);
    });

    test('a new one does not displace a larger one that works, and is filled once that is dropped', () => {
      const asker = indexed(LIMIT, { old: 25, small: 1, young: 22 });
      asker.node.clock.pass(11_000);
      expect(working(asker, ['old', 'small', 'young'])).toEqual(['old', 'small']);
      asker.ask('FT.DROPINDEX old');
      asker.node.clock.pass(11_000);
      expect(working(asker, ['small', 'young'])).toEqual(['small', 'young']);
    });

    test('an index that does not fit beside another is filled once that is dropped', () => {
      const asker = refilled({ a: 26, b: 28, small: 1 });
      expect(working(asker, ['a', 'b', 'small'])).toEqual(['a', 'small']);
      asker.ask('FT.DROPINDEX a');
      asker.node.clock.pass(11_000);
      expect(working(asker, ['b', 'small'])).toEqual(['b', 'small']);
    });
  });
});

test("an alias and an index cannot take each other's name", () => {
  const asker = after([CREATE, 'FT.ALIASADD live i']);
  expect(asker.ask('FT.CREATE live SCHEMA t TAG')).toEqual(errorWith('an alias has this name'));
  expect(asker.ask('FT.ALIASADD i live')).toEqual(errorWith('an index has this name'));
});

describe('no step without a pause is long', () => {
  const LARGE = JSON.stringify(Array.from({ length: 100_000 }, () => [1]));
  const paths = Array.from({ length: 64 }, (_, i) => `$..x${i}`);
  const VECTOR = 'v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2';
  const NEAR = ['PARAMS', 2, 'q', vectorOf(0), 'DIALECT', 2];

  test('the paths in one document share a budget, in the index and in results', () => {
    const fields = paths.map((path) => `${path} TAG`).join(' ');
    const asker = after([
      `FT.CREATE i ON JSON SCHEMA ${fields}`,
      'FT.CREATE j ON JSON SCHEMA $..x TAG',
      `JSON.SET d $ ${LARGE}`,
    ]);
    expect([asker.keys('i', '*'), asker.keys('j', '*')]).toEqual([[], ['d']]);
    expect(asker.ask('FT.SEARCH', 'j', '*', 'RETURN', 64, ...paths)).toEqual(errorWith('too much work'));
  });

  test('a neighbour outside the result is not read', () => {
    const asker = after([
      `FT.CREATE i ON JSON SCHEMA $.v AS ${VECTOR}`,
      'JSON.SET near $ {"v":[1]}',
      `JSON.SET far $ {"v":[2],"rest":${LARGE}}`,
    ]);
    const nearest = (count: number): unknown =>
      asker.ask('FT.SEARCH', 'i', `*=>[KNN ${count} @v $q]`, ...NEAR, 'RETURN', 64, ...paths);
    expect([nearest(1), nearest(2)]).toEqual([[1, 'near', []], errorWith('too much work')]);
  });

  test('parameters and operands count at each use', () => {
    const asker = after([CREATE, 'HSET d:1 t x']);
    const given = ['PARAMS', 4, 'p', 'a'.repeat(200 * KiB), 'q', 'a'.repeat(100 * KiB)];
    expect(asker.keys('i', `@t:{${Array(100).fill('$p').join('|')}}`, ...given)).toEqual(errorWith('at each use'));
    const applied = (expression: string): unknown => asker.ask('FT.AGGREGATE', 'i', '*', 'APPLY', expression, ...given);
    expect(applied('contains($p,$q)')).toEqual(errorWith('too long for contains'));
    expect(applied(Array(100).fill('strlen($p)').join('+'))).toEqual(errorWith('for a row'));
  });

  test.each([
    ['a large page', ['*', 'LIMIT', 0, 20_000], 40_001, 5000],
    ['a page with sort keys', ['*', 'NOCONTENT', 'WITHSORTKEYS', 'SORTBY', 't', 'LIMIT', 0, 20_000], 40_001, 7000],
    [
      'neighbours in another order',
      ['*=>[KNN 20000 @v $q]', ...NEAR, 'SORTBY', 't', 'DESC', 'LIMIT', 0, 8000],
      16_001,
      7000,
    ],
  ])('the documents of %s are read in slices', (_, args, length, lookupsMax) => {
    const asker = after([CREATE, `FT.ALTER i SCHEMA ADD ${VECTOR}`]);
    const values = "'t', string.format('%05d', i), 'v', struct.pack('<f', i)";
    asker.ask('EVAL', `for i = 1, 20000 do redis.call('HSET', 'd:' .. i, ${values}) end`, 0);
    expect(asker.keys('i', '@t:{y}')).toEqual([]);
    const { clock, machine } = asker.node;
    const lookups = vi.spyOn(machine.keyspace.database(0), 'find');
    clock.holdsTurns = true;
    let most = 0;
    for (asker.send('FT.SEARCH', 'i', ...args); !asker.hasReply; lookups.mockClear()) {
      clock.oneTurn();
      most = Math.max(most, lookups.mock.calls.length);
    }
    expect(asker.reply()).toHaveLength(length);
    expect(most).toBeGreaterThan(0);
    expect(most).toBeLessThan(lookupsMax);
  });

  test('a large hash that keeps changing in another field does not starve searches', () => {
    const writer = after([CREATE, `HSET d:1 t ${'x'.repeat(2000 * KiB)}`], slicingLeader(1000));
    const reader = new Asker(writer.node);
    writer.node.clock.holdsTurns = true;
    reader.send('FT.SEARCH i * NOCONTENT');
    for (let i = 0; i < 30 && !reader.hasReply; i++) writer.ask('HINCRBY d:1 views 1');
    expect(reader.socket.take()).toContain('d:1');
  });
});

test('a snapshot has the definitions', () => {
  const { machine } = after([CREATE, 'FT.ALIASADD other i']).node;
  expect([...reloaded(machine).definitions.texts.keys()]).toEqual(['index i', 'alias other']);
});

test('a standby gets documents and definitions, by its copy and afterwards, and keeps them at its promotion', async () => {
  const { regions, a, b } = await pair();
  for (const command of [
    'FT.CREATE gone SCHEMA t TAG',
    'FT.CREATE i ON JSON SCHEMA $.n AS n NUMERIC',
    'JSON.MSET x $ {"n":1} y $ {"n":2}',
  ])
    a.ask(command);
  const c = regions.add('c');
  c.ask('FT.CREATE own SCHEMA t TAG');
  await regions.becomeStandby(c, a);
  for (const command of ['HSET h t x', 'FT.DROPINDEX gone DD', 'JSON.NUMINCRBY x $.n 5']) a.ask(command);
  for (const standby of [b, c]) {
    await regions.caughtUp(standby, a);
    expect([standby.ask('FT._LIST'), standby.digest]).toEqual([['i'], a.digest]);
    expect(standby.ask('FT.SEARCH i * NOCONTENT SORTBY n')).toEqual([2, 'y', 'x']);
    expect(standby.ask('FT.DROPINDEX i')).toMatch(/^READONLY/);
  }
  a.ask('FLUSHALL');
  a.ask(CREATE);
  await regions.caughtUp(b, a);
  await regions.ask(b, 'HOLDFAST PROMOTE');
  await regions.until('the promotion', () => b.role === 'primary');
  b.ask('HSET d:1 t x');
  expect(b.ask('FT.SEARCH i @t:{x} NOCONTENT')).toEqual([1, 'd:1']);
});
