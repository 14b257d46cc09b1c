// A seeded random stream of sorted-set commands against this node and a live redis-server: the replies must be the same
// bytes, in RESP2 and RESP3, in both forms of the value and across the change from one to the other; and after each
// batch the values are the same, the digest is the slow one, and at the end no memory is left.
import { expect } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { besideBoth, eachSeed } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { Harness } from './harness.ts';
import { withUpstreamFaults } from './upstream-faults.ts';
import type { Oracle } from './oracle.ts';
import { parseReply, type ReplyValue } from './recorded-reply.ts';

/** Seeds that failed once. */
const REGRESSIONS: readonly number[] = [1974411347];
const COMMANDS_PER_SEED = 8_000;
const FRESH_SEEDS = 4;

type Command = (string | number)[];

const KEYS = ['za', 'zb', 'zc', 'zd', 'str', 'none'];
const SCORES = [
  '0',
  '-0',
  '1',
  '-1',
  '1.5',
  '0.1',
  '-2.5e3',
  '1e300',
  '-1e300',
  'inf',
  '-inf',
  '+inf',
  '3',
  '3',
  '17',
  '1e17',
  '4611686018427387904',
  '9.3e18',
  '0x1p3',
  '1e-300',
  '123456789.125',
];
const ODD_SCORES = ['nan', 'abc', '', ' 1', '1e400', '1e-400', '1x', '(1', '+', '0x'];

class Stream {
  readonly #random: Prng;
  readonly #members: number;

  constructor(seed: number) {
    this.#random = new Prng(seed);
    this.#members = this.#random.pick([6, 30, 300]);
  }

  #key(): string {
    return this.#random.chance(0.9) ? this.#random.pick(KEYS.slice(0, 4)) : this.#random.pick(KEYS);
  }

  #member(): string {
    const n = this.#random.below(this.#members);
    if (n % 11 === 0) return String(n * 1_000_003);
    if (n % 29 === 0) return 'long'.repeat(20) + n;
    return n % 7 === 0 ? `m\xff\x00${n}` : `m${n}`;
  }

  #score(): string {
    if (this.#random.chance(0.01)) return this.#random.pick(ODD_SCORES);
    return this.#random.chance(0.5)
      ? this.#random.pick(SCORES)
      : String(this.#random.between(-50, 50) / this.#random.pick([1, 1, 3]));
  }

  #range(): string[] {
    return [0, 1].map(() => (this.#random.chance(0.3) ? '(' : '') + this.#score());
  }

  #lex(): string[] {
    return [0, 1].map(() =>
      this.#random.chance(0.2)
        ? this.#random.pick(['-', '+', 'm', ''])
        : this.#random.pick(['[', '(']) + this.#member(),
    );
  }

  #index(): number {
    return this.#random.between(-12, 12);
  }

  #limit(): Command {
    return this.#random.chance(0.3) ? ['limit', this.#random.between(-1, 5), this.#random.between(-1, 8)] : [];
  }

  #maybe(...args: Command): Command {
    return this.#random.chance(0.3) ? args : [];
  }

  #rangeOptions(): Command {
    const options: Command = [];
    const kind = this.#random.pick(['rank', 'byscore', 'bylex']);
    const ends: Command =
      kind === 'rank' ? [this.#index(), this.#index()] : kind === 'byscore' ? this.#range() : this.#lex();
    if (kind !== 'rank') options.push(kind);
    return [...ends, ...options, ...this.#maybe('rev'), ...(kind === 'rank' ? [] : this.#limit())];
  }

  #sources(): Command {
    const count = this.#random.between(1, 3);
    const keys = Array.from({ length: count }, () => this.#key());
    return [this.#random.chance(0.02) ? this.#random.pick(['0', '-1', 'x', '9']) : count, ...keys];
  }

  #combine(count: number): Command {
    const options: Command = [];
    if (this.#random.chance(0.4)) options.push('weights', ...Array.from({ length: count }, () => this.#score()));
    if (this.#random.chance(0.4)) options.push('aggregate', this.#random.pick(['sum', 'min', 'max', 'x']));
    return options;
  }

  next(): Command {
    const random = this.#random;
    const key = this.#key();
    const pairs = (): Command =>
      Array.from({ length: random.between(1, 3) }, () => [this.#score(), this.#member()]).flat();
    const choice = random.below(40);
    switch (choice) {
      case 0:
      case 1:
      case 2:
      case 3:
      case 4:
      case 5:
      case 6:
        return ['zadd', key, ...pairs()];
      case 7:
      case 8: {
        const flags = ['nx', 'xx', 'gt', 'lt', 'ch', 'incr'].filter(() => random.chance(0.25));
        return ['zadd', key, ...flags, ...(random.chance(0.8) ? [this.#score(), this.#member()] : pairs())];
      }
      case 9:
      case 10:
        return ['zincrby', key, this.#score(), this.#member()];
      case 11:
        return ['zrem', key, this.#member(), this.#member(), this.#member()];
      case 12:
        return ['zscore', key, this.#member()];
      case 13:
        return ['zmscore', key, this.#member(), this.#member()];
      case 14:
        return [random.pick(['zrank', 'zrevrank']), key, this.#member()];
      case 15:
        return [random.pick(['zpopmin', 'zpopmax']), key, ...this.#maybe(random.between(-1, 4))];
      case 16:
        return [
          'zmpop',
          ...this.#sources(),
          random.pick(['min', 'max', 'MAX', 'x']),
          ...this.#maybe('count', random.between(0, 3)),
        ];
      case 17:
      case 18:
        return ['zrange', key, ...this.#rangeOptions(), ...this.#maybe('withscores')];
      case 19:
        return ['zrangestore', this.#key(), key, ...this.#rangeOptions()];
      case 20:
        return [
          random.pick(['zrangebyscore', 'zrevrangebyscore']),
          key,
          ...this.#range(),
          ...this.#maybe('withscores'),
          ...this.#limit(),
        ];
      case 21:
        return [random.pick(['zrangebylex', 'zrevrangebylex']), key, ...this.#lex(), ...this.#limit()];
      case 22:
        return ['zrevrange', key, this.#index(), this.#index(), ...this.#maybe('withscores')];
      case 23:
        return ['zcount', key, ...this.#range()];
      case 24:
        return ['zlexcount', key, ...this.#lex()];
      case 25:
        return random.chance(0.3) ? ['zremrangebyrank', key, this.#index(), this.#index()] : ['zcard', key];
      case 26:
        return random.chance(0.3) ? ['zremrangebyscore', key, ...this.#range()] : ['zcard', key];
      case 27:
        return random.chance(0.3) ? ['zremrangebylex', key, ...this.#lex()] : ['type', key];
      case 28: {
        const sources = this.#sources();
        return [
          random.pick(['zunion', 'zinter']),
          ...sources,
          ...this.#combine(sources.length - 1),
          ...this.#maybe('withscores'),
        ];
      }
      case 29: {
        const sources = this.#sources();
        return [
          random.pick(['zunionstore', 'zinterstore']),
          this.#key(),
          ...sources,
          ...this.#combine(sources.length - 1),
        ];
      }
      case 30:
        return ['zdiff', ...this.#sources(), ...this.#maybe('withscores')];
      case 31:
        return ['zdiffstore', this.#key(), ...this.#sources()];
      case 32:
        return ['zintercard', ...this.#sources(), ...this.#maybe('limit', random.between(-1, 3))];
      case 33:
        return ['object', 'encoding', key];
      case 34:
        return random.pick<Command>([
          ['copy', key, this.#key(), 'replace'],
          ['rename', key, this.#key()],
          ['del', key],
          ['exists', key],
        ]);
      case 35:
        return random.chance(0.2) ? ['set', this.#key(), 'x'] : ['get', key];
      case 36:
        return random.chance(0.2) ? ['expire', key, 100_000] : ['persist', key];
      case 37:
        return ['zrandmember', key, random.pick(['0', 'x', '-9223372036854775808'])];
      case 38:
        return ['zscan', 'nokey', random.pick(['0', '-1', 'x', '5']), ...this.#maybe('count', 0)];
      default:
        return random.pick<Command>([
          ['zadd', key, 'xx', 'nx', 1, 'a'],
          ['zadd', key, 1],
          ['zadd', key, 'incr', 1, 'a', 2, 'b'],
          ['zadd', key, 'gt', 'lt', 1, 'a'],
          ['zadd', key, 'nx', 'gt', 1, 'a'],
          ['zrange', key, 0, -1, 'limit', 0, 5],
          ['zrange', key, '[a', '[b', 'bylex', 'withscores'],
          ['zrange', key, 'a', 1],
          ['zincrby', key, 'x', 'a'],
          ['zpopmin', key, 1, 2],
          ['zpopmin', key, 'x'],
          ['zunion', 1],
          ['zunion', 2, key],
          ['zinter', 1, key, 'weights', 'x'],
          ['zmpop', 1, key, 'min', 'count', 1, 'x'],
          ['zrangebyscore', key, 'x', 1],
          ['zrangebyscore', key, '', ' 5'],
          ['zrangebyscore', key, '-inf', '+inf', 'limit', 'x', 1],
          ['zrangebylex', key, 'a', '[b'],
          ['zrandmember', key, 1, 'x'],
          ['zrandmember', key, '9223372036854775807', 'withscores'],
        ]);
    }
  }
}

/**
 * Without scores the order of members of a lexical range over different scores is nobody's promise: Redis's depends on
 * its skiplist.
 */
function isUnordered(command: Command, scoresDiffer: boolean): boolean {
  return scoresDiffer && command.some((arg) => /lex/i.test(String(arg)));
}

const flat = (value: ReplyValue): ReplyValue[] => (Array.isArray(value) ? value.flatMap(flat) : [value]);

besideBoth('sorted sets', [], (server, dialect) => {
  const isRedis8 = dialect === AS_REDIS_8;
  eachSeed(REGRESSIONS, isRedis8 ? FRESH_SEEDS : 1, async (seed) => {
    const redis = server();
    const random = new Prng(seed, 1);
    const protocol = random.pick([2, 3] as const);
    const node = new Harness({ dialect, protocol });
    node.context.old = withUpstreamFaults(node.context.old);
    const entries = random.pick([0, 5, 128]);
    node.settings['zset-max-listpack-entries'] = entries;
    await redis.wire([['hello', protocol], ['flushall'], ['config', 'set', 'zset-max-listpack-entries', entries]]);
    const stream = new Stream(seed);
    const commands: Command[] = Array.from({ length: COMMANDS_PER_SEED }, () => stream.next());
    for (let from = 0; from < commands.length; from += 200) {
      const batch = commands.slice(from, from + 200);
      for (const command of batch) {
        const scoresDiffer = isLexical(command) && (await differ(redis, command));
        if (isUnordered(command, scoresDiffer)) continue;
        const theirs = await redis.one(...command);
        const ours = node.wire(...command);
        if (ours !== theirs) expect(ours, `seed ${seed}, ${JSON.stringify(command)}`).toBe(theirs);
      }
      for (const key of KEYS) {
        const all: Command[] = [
          ['zrange', key, 0, -1, 'withscores'],
          ['object', 'encoding', key],
          ['zrange', key, 0, -1, 'rev'],
        ];
        for (const command of all)
          expect(node.wire(...command), `seed ${seed}, ${from}`).toBe(await redis.one(...command));
      }
      expect({ ...node.keyspace.digest() }, `seed ${seed}`).toEqual({ ...node.keyspace.digestSlow() });
      expect(flat(node.run('zscan', 'za', 0, 'count', 10_000))).toHaveLength(
        1 + 2 * Number(node.run('zcard', 'za')) || 1,
      );
      if (random.chance(0.1)) {
        await redis.one('del', 'za', 'zb');
        node.run('del', 'za', 'zb');
      }
    }
    node.run('flushall');
    while (node.keyspace.rehashStep(1000));
    expect(node.keyspace.usedBytes, `seed ${seed}`).toBe(0);
    await redis.one('hello', 2);
  });
});

const isLexical = (command: Command): boolean =>
  command.some((arg) => /lex$/i.test(String(arg)) || arg === 'zlexcount');

/** True if the set that a lexical command is about has different scores. */
async function differ(redis: Oracle, command: Command): Promise<boolean> {
  const key = String(command[0] === 'zrangestore' ? command[2] : command[1]);
  if (parseReply(await redis.one('type', key)) !== 'zset') return false;
  const ends = await redis.wire([
    ['zrange', key, 0, 0, 'withscores'],
    ['zrange', key, 0, 0, 'rev', 'withscores'],
  ]);
  const [low, high] = ends.map((reply) => flat(parseReply(reply))[1]);
  return low !== high;
}
