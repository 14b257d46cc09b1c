// A seeded random stream of list commands against this node and a live redis-server: the same replies, byte for byte,
// and in the end the same DEBUG DIGEST. Blocks are small, so that they fill, split and go all the time.
import { expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { DatasetDigest } from '../../src/commands/server/debug-digest.ts';
import { besideBoth, eachSeed, expectSame } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { Harness } from './harness.ts';
import { parseReply } from './recorded-reply.ts';

/** Seeds that failed once. */
const REGRESSIONS: readonly number[] = [];
const COMMANDS_PER_SEED = 15_000;
const FRESH_SEEDS = 3;
const INT64_MIN = '-9223372036854775808';

type Command = (string | number)[];

class Stream {
  readonly #random: Prng;

  constructor(seed: number) {
    this.#random = new Prng(seed);
  }

  key(): string {
    return this.#random.chance(0.02) ? this.#random.pick(['', 'str', 'hash']) : `l${this.#random.below(6)}`;
  }

  element(): string {
    const random = this.#random;
    if (random.chance(0.02))
      return random.pick([
        '',
        '0',
        '-0',
        '01',
        '\x00',
        '9223372036854775807',
        'f\xff',
        'M'.repeat(65),
        'M'.repeat(4100),
        'N'.repeat(9000),
      ]);
    return random.chance(0.5) ? String(random.below(20)) : `e${random.below(random.pick([3, 300]))}`;
  }

  elements(longest: number): string[] {
    return Array.from({ length: this.#random.between(1, longest) }, () => this.element());
  }

  index(): string | number {
    const random = this.#random;
    // Not −2^63, of which LPOS in Redis 7.0 finds no absolute value.
    if (random.chance(0.05))
      return random.pick(['x', '', '-9223372036854775807', '9223372036854775807', '9223372036854775808', '-0', '1.0']);
    return random.below(random.pick([4, 40, 200])) * random.pick([1, -1]);
  }

  /** Redis 8.8.0 cuts the index of LSET in a listpack to 32 bits, and so overwrites another element. */
  #smallIndex(): string | number {
    const index = this.index();
    return Math.abs(Number(index)) >= 2 ** 31 ? 2 ** 31 - 1 : index;
  }

  next(): Command {
    const random = this.#random;
    const command = random.pick(this.#makers)();
    if (random.chance(0.01)) command.push(random.pick(['x', 'COUNT', '']));
    if (random.chance(0.01) && command.length > 1) command.pop();
    if (random.chance(0.2)) command[0] = String(command[0]).toLowerCase();
    return command;
  }

  readonly #end = (): string => this.#random.pick(['LEFT', 'RIGHT', 'LEFT', 'RIGHT', 'left', 'UP']);

  readonly #makers: readonly (() => Command)[] = [
    () => [this.#random.pick(['LPUSH', 'RPUSH']), this.key(), ...this.elements(6)],
    () => [this.#random.pick(['LPUSH', 'RPUSH']), this.key(), ...this.elements(this.#random.chance(0.2) ? 60 : 3)],
    () => [this.#random.pick(['LPUSHX', 'RPUSHX']), this.key(), ...this.elements(3)],
    () => [this.#random.pick(['LPOP', 'RPOP']), this.key()],
    () => [this.#random.pick(['LPOP', 'RPOP']), this.key(), this.index()],
    () => ['LLEN', this.key()],
    () => ['LINDEX', this.key(), this.index()],
    () => ['LSET', this.key(), this.#smallIndex(), this.element()],
    () => ['LSET', this.key(), this.#random.below(10), this.element()],
    () => ['LRANGE', this.key(), this.index(), this.index()],
    () => ['LRANGE', this.key(), 0, -1],
    () => [
      'LTRIM',
      this.key(),
      this.#random.pick([0, 0, 1, this.index()]),
      this.#random.pick([-1, -2, 100, this.index()]),
    ],
    () => ['LREM', this.key(), this.#random.pick([0, 1, -1, 2, -3, this.index()]), this.element()],
    () => [
      'LINSERT',
      this.key(),
      this.#random.pick(['BEFORE', 'AFTER', 'after', 'NEXT']),
      this.element(),
      this.element(),
    ],
    () => ['LINSERT', this.key(), this.#random.pick(['BEFORE', 'AFTER']), this.#random.below(20), this.element()],
    () => ['LPOS', this.key(), this.element(), ...this.#searchOptions()],
    () => ['RPOPLPUSH', this.key(), this.key()],
    () => ['LMOVE', this.key(), this.key(), this.#end(), this.#end()],
    () => {
      const keys = Array.from({ length: this.#random.between(1, 3) }, () => this.key());
      return [
        'LMPOP',
        this.#random.chance(0.1) ? this.index() : keys.length,
        ...keys,
        this.#end(),
        ...(this.#random.chance(0.4) ? ['COUNT', this.index()] : []),
      ];
    },
    () => ['OBJECT', 'ENCODING', this.key()],
    () => [this.#random.pick(['RENAME', 'RENAMENX']), this.key(), this.key()],
    () => ['COPY', this.key(), this.key(), ...(this.#random.chance(0.5) ? ['REPLACE'] : [])],
    () => (this.#random.chance(0.1) ? ['DEL', this.key()] : ['TYPE', this.key()]),
    () => (this.#random.chance(0.1) ? ['SET', 'str', 'x'] : ['GET', this.key()]),
    () => (this.#random.chance(0.1) ? ['HSET', 'hash', 'x', 'y'] : ['EXPIRE', this.key(), 100_000]),
  ];

  #searchOptions(): Command {
    const random = this.#random;
    const options: Command = [];
    if (random.chance(0.4)) options.push('RANK', random.pick([1, 2, -1, -2, 0, this.index()]));
    if (random.chance(0.4)) options.push('COUNT', random.pick([0, 1, 2, this.index()]));
    if (random.chance(0.3)) options.push('MAXLEN', random.pick([0, 1, 10, this.index()]));
    return options;
  }
}

besideBoth('lists', [], (redis, dialect) => {
  const isRedis8 = dialect === AS_REDIS_8;
  // In Redis 8 the name depends on what the list once held; encodings.test.ts compares it.
  const normalise = (wire: string): string =>
    isRedis8 && wire === '$8\r\nlistpack\r\n' ? '$9\r\nquicklist\r\n' : wire;
  eachSeed(REGRESSIONS, isRedis8 ? FRESH_SEEDS : 1, async (seed) => {
    const oracle = redis();
    const stream = new Stream(seed);
    const ours = new Harness({ dialect, protocol: seed % 2 === 0 ? 2 : 3 });
    ours.settings['list-max-listpack-size'] = [5, -1, 1][seed % 3]!;
    await oracle.wire([['HELLO', seed % 2 === 0 ? 2 : 3], ['FLUSHALL']]);
    ours.nowMs = Date.now();
    const changesBefore = await oracle.changes();
    const commands = Array.from({ length: COMMANDS_PER_SEED }, () => stream.next());
    const theirs = await oracle.wire(commands);
    commands.forEach((command, i) => {
      expectSame(normalise(ours.wire(...command)), normalise(theirs[i]!), seed, commands, i);
      if (i % 500 === 0)
        expect(ours.keyspace.digest(), `seed ${seed}, command ${i}: digest`).toEqual(ours.keyspace.digestSlow());
      if (i % 100 === 0) ours.keyspace.defragStep(10_000);
    });
    expect(ours.dirtyTotal, `seed ${seed}: changes counted`).toBe((await oracle.changes()) - changesBefore);
    expect(new DatasetDigest(ours.keyspace).all(), `seed ${seed}: the same data`).toBe(
      parseReply(await oracle.one('DEBUG', 'DIGEST')),
    );
    ours.run('DEL', 'l0', 'l1', 'l2', 'l3', 'l4', 'l5', 'str', 'hash', '');
    while (ours.keyspace.rehashStep(1000));
    // Tables of keys keep their smallest size.
    expect(ours.keyspace.usedBytes).toBeLessThan(1000);
  });

  test('−2^63 and odd numbers to sort are refused or taken alike', async () => {
    const commands = [
      ['FLUSHALL'],
      ['LPOS', 'missing', 'a', 'RANK', INT64_MIN],
      ['LREM', 'missing', INT64_MIN, 'a'],
      // Overflows come last: Redis 7.0 keeps their errno, and fails the next SORT too.
      ...['', ' 1', '1 ', '1\0a', '+1', '0x10', 'inf', 'nan', '1e400', '1e-400'].flatMap((number) => [
        ['RPUSH', number, 3, number],
        ['SORT', number],
      ]),
    ];
    const ours = new Harness({ dialect });
    await redis().one('HELLO', 2);
    expect(commands.map((command) => ours.wire(...command))).toEqual(await redis().wire(commands));
  });
});

test('the default forms refuse a rank of −2^63, and still sort an empty text as 0', () => {
  const node = new Harness();
  expect(node.wire('LPOS', 'missing', 'a', 'RANK', INT64_MIN)).toMatch(/^-ERR value is out of range/);
  node.run('RPUSH', 'l', 1, '', -1);
  expect(node.run('SORT', 'l')).toEqual(['-1', '', '1']);
});
