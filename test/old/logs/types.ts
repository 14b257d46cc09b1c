import { LENGTH } from '../../../src/commands/stream/layout.ts';
import { streamsOf } from '../../../src/commands/stream/values.ts';
import { zsetsOf } from '../../../src/commands/zset/values.ts';
import type { KeyspaceContext } from '../../../src/store/keyspace/keyspace-context.ts';
import { ROOT_COUNT } from '../../../src/store/keyspace/value-kinds.ts';
import type { LogWriter, OldLog } from '../log.ts';

const LOWEST = '-9223372036854775808';
const TRIANGLE = 'BYPOLYGON 3 0 0 0 2 2 0';

function run(log: LogWriter, ...lines: string[]): void {
  for (const line of lines) log.command(line.split(' '));
}

function call(log: LogWriter, ...lines: string[]): void {
  for (const line of lines) log.call(...line.split(' '));
}

/** Gives a list and a stream of a few elements this length. Real values of 3,000,000,000 take many gigabytes. */
export function prepareLengths({ keyspace }: LogWriter['machine'], length: number): void {
  const db = keyspace.database(0);
  const [list, stream] = ['list', 'stream'].map((key) => db.find(Buffer.from(key), 0, key.length)) as [number, number];
  const { records } = (db as unknown as { internals: KeyspaceContext }).internals;
  records.rootWords(list)[records.rootAt(list) + ROOT_COUNT] = length;
  const streams = streamsOf(keyspace);
  streams.words(stream)[streams.root(stream) + LENGTH] = length;
}

export const LOGS: readonly OldLog[] = [
  {
    name: 'a range by name among members of several scores',
    pins: ['lexRangeByTreeShape'],
    write(log) {
      const members = Array.from({ length: 400 }, (_, i) => [i % 17, `m${(i * 389) % 400}`]);
      log.run('ZADD', 'z', ...members.flat());
      for (const from of ['[m15', '[m2', '[m25', '[m3', '[m35'])
        log.run('ZRANGESTORE', 'to', 'z', from, '[m5', 'BYLEX');
    },
  },
  {
    name: 'deadlines that are too late, or have passed',
    pins: ['lateDeadlineIsLowered', 'setStoresExpiredKey'],
    showsEffects: true,
    write(log) {
      const late = 2n ** 53n;
      run(log, 'MSET a 1 b 1 c 1', `PEXPIREAT a ${late}`, `GETEX b PXAT ${late}`);
      run(log, `SET d 1 PXAT ${late}`, `PSETEX e ${late} 1`, 'SET c 2 PXAT 5', 'SET f 2 EXAT 5');
    },
  },
  {
    name: 'a transaction that goes on after SWAPDB, and flushes',
    pins: ['swapdbFollowsSelectedData'],
    write(log) {
      log.exec([
        ['SET', 'n', 10],
        ['SWAPDB', 0, 1],
        ['INCR', 'n'],
      ]);
      log.command(['INCR', 'n'], { db: 1 });
      run(log, 'FLUSHDB', 'FLUSHALL');
    },
  },
  {
    name: "a script's SCAN in an import's transaction",
    pins: ['importedScanHidesExpiredKeys'],
    write(log) {
      run(log, 'SET gone v PX 5');
      log.timeMs += 10;
      log.exec([
        ['HOLDFAST', 'IMPORTED'],
        ['EVAL', "return redis.call('SCAN', 0)", 0],
      ]);
    },
  },
  {
    name: 'options that came after Redis 7.0',
    pins: [
      'setLacksComparisons',
      'bitopLacksDiffAndOne',
      'scansLackNamesOnly',
      'aggregateLacksCount',
      'geosearchLacksPolygons',
    ],
    write(log) {
      const digest = '0'.repeat(16);
      run(log, 'MSET a 1 b 2', 'HSET h f v', 'SADD s m', 'ZADD z 5 m', 'GEOADD places 0.5 0.5 p');
      run(log, 'SET a 3 IFEQ 1', 'SET a 4 IFNE 1', `SET a 5 IFDEQ ${digest}`, `SET a 6 IFDNE ${digest}`);
      for (const operation of ['XOR', 'DIFF', 'DIFF1', 'ANDOR', 'ONE']) run(log, `BITOP ${operation} ${operation} a b`);
      call(log, 'HSCAN h 0 NOVALUES', 'ZSCAN z 0 NOSCORES', 'SSCAN s 0 NOVALUES', 'SCAN 0 NOSCORES x');
      run(log, 'ZUNIONSTORE union 1 z AGGREGATE COUNT', 'ZINTERSTORE inter 1 z AGGREGATE COUNT');
      run(log, `GEOSEARCHSTORE found places ${TRIANGLE}`);
      call(log, `GEOSEARCH places ${TRIANGLE}`, 'ZRANK z m WITHSCORE', 'ZREVRANK z m WITHSCORE');
    },
  },
  {
    name: 'ranges of strings and bits in scripts',
    pins: ['hugeOffsetsCompareEqual', 'bitRangeIsCheckedLast'],
    write(log) {
      run(log, 'SET k text', 'HSET h f v');
      call(log, `GETRANGE k -9007199254740993 ${LOWEST}`, `BITCOUNT k -9007199254740993 ${LOWEST}`);
      call(log, 'BITCOUNT none 0', 'BITCOUNT h 0', 'BITCOUNT k -1 -2 WORD', 'BITPOS none 1 0 1 WORD');
    },
  },
  {
    name: 'items that are stored around entry 2^36',
    pins: ['casNeverWraps'],
    write(log) {
      log.restart(2 ** 36 - 2);
      for (const key of ['a', 'b', 'c']) log.run('MEMCACHED', 'STORE', key, 'v');
    },
  },
  {
    name: 'options and wrong arguments of commands with FIELDS',
    pins: ['fieldOptionsMustComeFirst', 'fieldArgumentsAreCheckedFirst'],
    write(log) {
      run(log, 'HSET h f v', 'SET s v', 'HEXPIRE h 9 NX NX FIELDS 1 f', 'HEXPIRE h 20 FIELDS 1 f XX');
      run(log, 'HGETEX h FIELDS 1 f EX 30', 'HSETEX h FIELDS 1 g v FNX', 'HPERSIST s FIELDS 2 f');
      call(log, 'HTTL s FIELDS 2 f');
    },
  },
  {
    name: 'HGETEX and HGETDEL of expired fields',
    pins: ['hashGettersKeepExpiredFields'],
    showsEffects: true,
    write(log) {
      run(log, 'HSET h f v g v kept v', 'HPEXPIRE h 5 FIELDS 2 f g');
      log.timeMs += 10;
      run(log, 'HGETEX h FIELDS 1 f', 'HGETDEL h FIELDS 1 g');
    },
  },
  {
    name: 'the lowest integer as a direction in a list',
    pins: ['listsTakeLowestInteger'],
    write(log) {
      run(log, 'RPUSH list a b a', `LREM list ${LOWEST} a`);
      call(log, `LPOS list b RANK ${LOWEST}`);
    },
  },
  {
    name: 'a list and a stream of the longest length',
    pins: ['lengthsAreUnlimited'],
    write(log) {
      if (log.version < 3) return;
      run(log, 'RPUSH list a b', 'RPUSH other c', 'XADD stream 1-1 f v');
      prepareLengths(log.machine, 3_000_000_000);
      run(log, 'RPUSH list x', 'LINSERT list BEFORE a x', 'LMOVE other list LEFT RIGHT', 'XADD stream 2-1 f v');
    },
  },
  {
    name: 'a union that reaches 2^24 members',
    pins: ['storedUnionIsLimited'],
    write(log) {
      // Each union counts from just below the limit, since real members would take a gigabyte.
      const { draft } = zsetsOf(log.machine.keyspace);
      const begin = draft.begin.bind(draft);
      draft.begin = (...args) => {
        begin(...args);
        draft.size = 2 ** 24 - 2;
      };
      run(log, 'ZADD y 1 a 2 b', 'ZADD z 3 c', 'ZUNIONSTORE fits 1 y', 'ZUNIONSTORE larger 2 y z');
    },
  },
  {
    name: 'a stored search that finds a score of -0',
    pins: ['geoStoreLosesMinusZero'],
    settings: [['zset-max-listpack-entries', 2]],
    write(log) {
      run(log, 'ZADD places 1 b 2 c 3 d', 'ZADD places -0 a');
      run(log, 'GEOSEARCHSTORE found places FROMMEMBER a BYRADIUS 1 km ASC');
      call(log, 'ZSCORE places a', 'ZSCORE found a');
    },
  },
];
