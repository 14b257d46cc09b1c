// Keyspace notifications, beside redis-server: every command that writes, with all that it can do to a key.
import { expect, onTestFinished, test } from 'vitest';
import { REDIS_8 } from '../../scripts/newer-servers.mjs';
import { formatNotificationClasses, parseNotificationClasses } from '../../src/base/notification-classes.ts';
import { Prng } from '../../src/base/prng.ts';
import { READS, WRITES } from '../snapshots/any-command.ts';
import { besideBoth, besideNewer } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { isNotInRedis, isNotInRedis8, usesLaterOption } from './newer-than-redis.ts';
import { OneNode } from './one-node.ts';
import type { Oracle } from './oracle.ts';
import { parseReply } from './recorded-reply.ts';

/** DUMP of the string 1. */
const PAYLOAD = '\\x00\\xc0\\x01\\x0a\\x00\\x26\\x78\\xe7\\xb6\\xd1\\x01\\x11\\xfc';

const SCRIPTS: readonly string[] = [
  // strings
  'set s 1; set s 2; set s 3 EX 100; set s 4 KEEPTTL; set s 5 PXAT 99999999999999; set s 6 XX GET; set s 7 NX; set q 1 XX',
  'setnx s 1; setnx s 2; setex s 10 1; psetex s 10000 1; psetex t 10000 1; getset s 3; getset new 3',
  'mset a 1 b 2 a 3; msetnx c 1 d 2; msetnx c 1 e 2; append a x; append f x; setrange a 5 y; setrange g 0 ""; setrange g 3 z',
  'incr n; incrby n 5; decr n; decrby n 3; incrbyfloat n 1.5; incrbyfloat m 1.5; incr a b',
  'set a 1; getdel a; getdel a; set a 1; getex a; getex a EX 100; getex a PERSIST; getex a PERSIST; getex a EXAT 1; getex a EX 100',
  'setbit b 5 1; setbit b 5 1; bitfield b SET u8 0 5; bitfield b GET u8 0; bitfield c INCRBY u8 0 5; bitop AND d b c; bitop AND d no none; bitop AND d no none; bitop OR new b',
  'pfadd h a b; pfadd h a b; pfadd h; pfadd k; pfmerge h2 h k; pfmerge h2 h; pfcount h h2',
  // hashes
  'hset h a 1 b 2 c 3; hset h a 1; hmset h a 2 d 3; hsetnx h a 1; hsetnx h e 1; hincrby h n 5; hincrbyfloat h n 1.5; hdel h a nosuch; hdel h nosuch; hdel h b c d e n; hincrby i n 1; hincrbyfloat j n 1; hsetnx k a 1',
  // lists
  'lpush l a b; rpush l c d; lpushx l e; rpushx l f; lpushx no e; linsert l BEFORE a x; linsert l AFTER nosuch x; lset l 0 y; lrem l 0 nosuch; lrem l 0 y; ltrim l 0 3; ltrim l 0 9; lpop l; rpop l; lpop l 0; lpop l 9; lpop l',
  'rpush l a; lrem l 0 a; rpush l a; ltrim l 5 6; rpush l a; rpop l',
  'rpush l a b c d; lmove l m LEFT RIGHT; lmove l m RIGHT LEFT; rpoplpush l m; rpoplpush l l; rpoplpush l m; rpoplpush l m; lmove m m LEFT RIGHT; rpush o a; lmove o o LEFT LEFT; rpoplpush o o',
  'rpush l a b c d; lmpop 2 no l LEFT; lmpop 1 l RIGHT COUNT 9; lmpop 1 l LEFT',
  'rpush l a b c d e f; blpop l 0; brpop l 0; blmpop 0 1 l LEFT; blmove l m LEFT RIGHT 0; brpoplpush l m 0; blpop l 0',
  // sets
  'sadd s a b c; sadd s a; srem s a nosuch; srem s nosuch; srem s b c; sadd s a; spop s; sadd s a b; spop s 5; spop s; sadd s a; spop s 0',
  'sadd s a b; sadd t a; smove s t b; smove s t a; smove s t a; smove t u a; smove t t b; smove t t no',
  'sadd a 1 2 3; sadd b 2 3 4; sinterstore c a b; sunionstore c a b; sdiffstore c a b; sinterstore c a no; sinterstore c a no; sunionstore c no; set d x; sunionstore d a; sdiffstore d a a',
  // sorted sets
  'zadd z 1 a 2 b; zadd z 1 a; zadd z 2 a; zadd z XX 1 no; zadd z INCR 5 a; zadd z NX INCR 5 a; zincrby z 1 a; zincrby y 1 a; zrem z no; zrem z a; zrem z b',
  'zadd z 1 a 2 b 3 c 4 d 5 e 6 f; zremrangebyrank z 0 0; zremrangebyscore z 2 2; zremrangebylex z [c [c; zremrangebyscore z 100 200; zpopmin z; zpopmax z; zpopmax z; zpopmin z; zadd z 1 a; zremrangebyrank z 0 -1',
  'zadd z 1 a 2 b 3 c 4 d 5 e; zmpop 1 z MIN; zmpop 2 no z MAX COUNT 2; bzpopmin z 0; bzpopmax z 0; zadd z 1 a 2 b; bzmpop 0 1 z MAX COUNT 5',
  'zadd a 1 x 2 y; zadd b 1 y; zunionstore c 2 a b; zinterstore c 2 a b; zdiffstore c 2 a b; zinterstore c 2 a no; zinterstore c 2 a no; zrangestore c a 0 -1; zrangestore c a 5 6; zrangestore c a 5 6',
  'geoadd g 13.361389 38.115556 p; geoadd g 13.361389 38.115556 p; geosearchstore h g FROMLONLAT 13 38 BYRADIUS 200 km; geosearchstore h g FROMLONLAT 0 0 BYRADIUS 1 km; geosearchstore h g FROMLONLAT 0 0 BYRADIUS 1 km; georadius g 13 38 200 km STORE h; georadius g 0 0 1 km STORE h; georadiusbymember g p 1 km STOREDIST h; georadius g 13 38 200 km',
  // streams
  'xadd s 1-1 a b; xadd s 2-1 a b; xadd s MAXLEN 2 3-1 a b; xadd s MAXLEN 9 4-1 a b; xadd s NOMKSTREAM 5-1 a b; xadd no NOMKSTREAM 5-1 a b; xdel s 4-1; xdel s 4-1; xtrim s MAXLEN 5; xtrim s MAXLEN 1; xsetid s 9-1; xdel s 5-1',
  'xadd s 1-1 a b; xadd s 2-1 a b; xgroup CREATE s g 0; xgroup CREATE new g 0 MKSTREAM; xgroup CREATECONSUMER s g c; xgroup CREATECONSUMER s g c; xreadgroup GROUP g d COUNT 1 STREAMS s >; xreadgroup GROUP g d STREAMS s >; xack s g 1-1; xclaim s g e 0 2-1; xclaim s g e 0 2-1; xautoclaim s g f 0 0; xgroup SETID s g 0; xgroup DELCONSUMER s g c; xgroup DELCONSUMER s g no; xgroup DESTROY s g; xgroup DESTROY s g; del s',
  // keys
  'set a 1; del a no a; set a 1; set b 2; unlink a b; set a 1; expire a 100; expire a 50 GT; pexpire a 100000; expireat a 99999999999; pexpireat a 99999999999999; persist a; persist a; expire a -1; expire a 5; set a 1; pexpireat a 1',
  'set a 1; rename a b; set a 2; rename a b; renamenx b c; set a 1; renamenx a c; rename a a; copy a d; copy a d; copy a d REPLACE; copy a a DB 1; move a 2; move no 2; move d 0; select 2; set a 2; select 0; set a 3; move a 2; select 2; del a',
  `restore r 0 ${PAYLOAD}; restore r 0 ${PAYLOAD} REPLACE; sadd s a; restore s 0 ${PAYLOAD} REPLACE; restore s 1 ${PAYLOAD} REPLACE ABSTTL`,
  'set a 1; sadd b 1; copy a b REPLACE; sadd c 1; rename c a; mset a 1 a 2; sadd d 1; bitop NOT d a; zadd z 1 a; zunionstore a 1 z; zrangestore b z 0 -1; zunionstore z 1 z; setex z 100 1',
  'rpush l 3 1 2; sort l; sort l STORE m; sort no STORE m; sort no STORE m; set s x; sort l STORE s',
  'set a 1; flushdb; set a 1; swapdb 0 1; flushall; touch a; set a 1; touch a; object freq a',
  'get no; exists no no2; mget a b; strlen x; hget h f; llen l; ttl no; type no; object encoding no; smembers s; zscore z a; xlen s; sinter a b; getrange s 0 1; scan 0; xread STREAMS s 0; sort no; zunion 2 a b; dump no; touch no; lrange l 0 1; pfcount h',
  'hset t a 1; set t x; sadd t2 a; sunionstore t2 no; set t2 a; getset t2 b',
  'rpush l a; set l x; hset l a b; lpush l x; rpoplpush no l; smove no l a; incr l',
  'set a 1 PX 1; debug sleep 0.02; get a; set a 1 PX 1; debug sleep 0.02; set a 2 XX; set a 1 PX 1; debug sleep 0.02; del a; set a 1 PX 1; debug sleep 0.02; incr a; set b 1 PX 1; debug sleep 0.02; exists b; set x 1 PX 1; debug sleep 0.02; set x over',
  'multi; set a 1; publish c x; incr a; get no; exec',
  "eval \"redis.call('set',KEYS[1],1) redis.call('incr',KEYS[1]) redis.call('get','no') return redis.call('del',KEYS[1])\" 1 k",
  "set a 1; eval \"return redis.call('rename','a','b')\" 0",
];

const NEWER_SCRIPTS: readonly string[] = [
  'set a 1 PXAT 5; del a; set a 1; set a 2 EXAT 1 GET; del a',
  'hset h a 1 a 2 "" 3 ,|:\\xff 4; hset new\\x0aline a 1; hset h new\\x0aline 1; hdel h no a a ""',
  'hset h a 1; hsetex h PX 50 FIELDS 2 b 1 c 1; debug sleep 0.06; hincrby h b 1; hsetnx h c 1',
  'hset h a 1; hsetex h PX 50 FIELDS 2 b 1 c 1; debug sleep 0.06; hgetex h EX 100 FIELDS 2 a b; hgetdel h FIELDS 2 a c',
  'hset h a 1; expire h 100; hpexpire h 50 FIELDS 1 a; debug sleep 0.06; hgetdel h FIELDS 1 a',
];

const command = (line: string): string[] =>
  Array.from(line.matchAll(/"((?:[^"\\]|\\.)*)"|(\S+)/g), ([, quoted, plain]) =>
    (quoted ?? plain ?? '').replace(/\\x(..)/g, (_, hex: string) => String.fromCharCode(parseInt(hex, 16))),
  );

/** keyspace-notifications in docs/compatibility.md. */
const MEANT: ReadonlySet<string> = new Set(['ltrim l 0 9']);

/** These commands look up no key of their own, and would change what later ones may do. */
const WITHOUT_MISSES = /^(acl|script|function|holdfast|cluster|eval|fcall)/;
const CALLS_OF_EACH = 4;

type Connection = Pick<Oracle, 'wire'>;

/** Who changes keys, and who is notified, in the databases of one server. */
class Pair {
  readonly #writer: Connection;
  readonly #listener: Connection;
  #ends = 0;

  constructor(writer: Connection, listener: Connection) {
    this.#writer = writer;
    this.#listener = listener;
  }

  async begin(classes: string): Promise<void> {
    await this.#writer.wire([
      ['config', 'set', 'notify-keyspace-events', classes],
      ['debug', 'set-active-expire', '0'],
    ]);
    await this.#listener.wire([['psubscribe', '__*']]);
  }

  /** The channels and messages that these commands bring about. */
  async received(commands: readonly string[][]): Promise<string[]> {
    const end = `__key end ${++this.#ends}`;
    await this.#writer.wire([...commands]);
    await this.#writer.wire([['publish', end, '']]);
    const received: string[] = [];
    for (;;) {
      const [frame = ''] = await this.#listener.wire([], 1);
      const [, , channel = '', message = ''] = parseReply(frame) as string[];
      if (channel === end) return received;
      received.push(`${channel} ${message}`);
    }
  }
}

besideBoth('notifications', ['--databases', '4'], (oracle, dialect) => {
  test('every command notifies as in redis-server', async () => {
    const node = await OneNode.startAs(dialect, '--databases', '4', '--enable-debug-command', 'yes');
    onTestFinished(() => node.stop());
    const redis = new Pair(oracle(), await oracle().connect());
    const holdfast = new Pair(node.connect(), node.connect());
    for (const pair of [redis, holdfast]) await pair.begin(dialect === AS_REDIS_8 ? 'KEAnmocSTIV' : 'KEAnm');
    const differences: string[] = [];
    for (const script of dialect === AS_REDIS_8 ? [...SCRIPTS, ...NEWER_SCRIPTS] : SCRIPTS) {
      const lines = script.split(/; (?=[a-z])/);
      const steps = lines[0] === 'multi' ? [lines] : lines.map((line) => [line]);
      for (const step of [['flushall', 'select 0'], ...steps]) {
        const [theirs, ours] = [await redis.received(step.map(command)), await holdfast.received(step.map(command))];
        if ((ours.join() === theirs.join()) === MEANT.has(step.join('; ')))
          differences.push(
            `${step.join('; ')} in ${script.slice(0, 60)}\n  redis:    ${theirs.join(', ')}\n  holdfast: ${ours.join(', ')}`,
          );
      }
    }
    expect(differences).toEqual([]);
  });

  test('every command reports the same missing keys', async () => {
    const node = await OneNode.startAs(dialect, '--databases', '4', '--enable-debug-command', 'yes');
    onTestFinished(() => node.stop());
    const redis = new Pair(oracle(), await oracle().connect());
    const holdfast = new Pair(node.connect(), node.connect());
    for (const pair of [redis, holdfast]) await pair.begin('Em');
    const at = { random: new Prng(1), timeMs: Date.now(), appliedIndex: 1 };
    const differences = new Map<string, string>();
    for (const [name, make] of Object.entries({ ...WRITES, ...READS })) {
      if (WITHOUT_MISSES.test(name) || (dialect === AS_REDIS_8 ? isNotInRedis8 : isNotInRedis)(name)) continue;
      for (let i = 0; i < CALLS_OF_EACH; i++) {
        const args = make(at).map((arg) =>
          arg instanceof Uint8Array ? Buffer.from(arg).toString('latin1') : `${arg}`,
        );
        if (dialect !== AS_REDIS_8 && usesLaterOption(args)) continue;
        // In a transaction no command blocks.
        const step = [['flushall'], ['multi'], args, ['exec']];
        const [theirs, ours] = [await redis.received(step), await holdfast.received(step)];
        if (ours.join() !== theirs.join())
          differences.set(name, `${args.join(' ')}: ${ours.join()}, and not ${theirs.join()}`);
      }
    }
    expect([...differences.values()]).toEqual([]);
  });
});

besideNewer(REDIS_8, 'classes of notifications', [], (oracle) => {
  test('CONFIG takes and shows the same classes', async () => {
    const node = await OneNode.startAs(AS_REDIS_8);
    onTestFinished(() => node.stop());
    const letters = Array.from({ length: 90 }, (_, i) => String.fromCharCode(33 + i));
    // Redis 8.8.0 does not show n, o and c beside A.
    const calls = [...letters, 'VITSacondmtEKexzhsl$', 'VITSamEKA'].flatMap((classes) => [
      ['config', 'set', 'notify-keyspace-events', classes],
      ['config', 'get', 'notify-keyspace-events'],
    ]);
    expect(await node.connect().wire(calls)).toEqual(await oracle().wire(calls));
  });
});

test('classes are written as Redis writes them', () => {
  const again = (text: string): string => formatNotificationClasses(parseNotificationClasses(text)!);
  expect(['', 'KEA', 'AKEnm', 'Kx', 'g$lshzxetdKE', 'Knl'].map(again)).toEqual([
    '',
    'AKE',
    'AnKEm',
    'xK',
    'AKE',
    'lnK',
  ]);
  expect(parseNotificationClasses('KEy')).toBe(undefined);
});
