// A seeded random stream of HyperLogLog commands against this node and a live redis-server: the same replies, byte for
// byte, and the same strings in the end. Redis writes what PFCOUNT of one key finds into its value, so that one is
// asked of a copy.
import { expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { DatasetDigest } from '../../src/commands/server/debug-digest.ts';
import { besideBoth, eachSeed, expectSame } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { Harness } from './harness.ts';
import { parseReply } from './recorded-reply.ts';

/** Seeds that failed once: one whose CONFIG SET lacks its value. */
const REGRESSIONS: readonly number[] = [3258724319];
const COMMANDS_PER_SEED = 4000;
const FRESH_SEEDS = 1;

type Command = (string | number)[];

const header = (encoding: number, cache = '\0\0\0\0\0\0\0\0'): string =>
  `HYLL${String.fromCharCode(encoding)}\0\0\0${cache}`;
const ODD_VALUES: readonly string[] = [
  '',
  'HYLL',
  '12',
  header(2) + 'x',
  header(0) + 'short',
  header(1),
  `${header(1)}\x7f\xff`,
  `${header(1, '\x05\0\0\0\0\0\0\0')}\x7f\xff`,
  `${header(1)}\x7f\xffhello`,
  // Runs that nobody makes: of a single register in two bytes, of zeros side by side.
  `${header(1)}\x40\x00\x40\x02\x03\x88\x89\x7f\xf4`,
  `${header(1)}\x80\x84${'\x83'.repeat(200)}\x7c\xdd`,
  header(0) + '\xff'.repeat(12288),
  header(0) + '\x08\x82\x20'.repeat(4096),
  header(0) + '\x34\x0d\xc3'.repeat(4096),
];

class Stream {
  readonly #random: Prng;

  constructor(seed: number) {
    this.#random = new Prng(seed);
  }

  key(): string {
    return this.#random.chance(0.01) ? this.#random.pick(['list', 'odd']) : `h${this.#random.below(8)}`;
  }

  next(): Command[] {
    const command = this.#random.pick(this.#makers)();
    if (this.#random.chance(0.01) && command.length > 1) command.pop();
    return command[0] === 'PFCOUNT' && command.length === 2
      ? [
          ['COPY', command[1]!, 'copy', 'REPLACE'],
          ['PFCOUNT', 'copy'],
          ['DEL', 'copy'],
        ]
      : [command];
  }

  #elements(): Command {
    const random = this.#random;
    const kinds = random.pick([10, 1000, 1e9]);
    return Array.from(
      { length: random.below(random.pick([3, 3, 3, 80])) },
      () => random.pick(['', 'e', 'a longer element ']) + String(random.below(kinds)),
    );
  }

  readonly #makers: readonly (() => Command)[] = [
    ...Array.from({ length: 4 }, () => () => ['PFADD', this.key(), ...this.#elements()]),
    () => ['PFCOUNT', this.key()],
    () => ['PFCOUNT', this.key(), this.key(), ...(this.#random.chance(0.5) ? [this.key()] : [])],
    () => ['PFMERGE', this.key(), ...Array.from({ length: this.#random.below(4) }, () => this.key())],
    () => ['PFDEBUG', this.#random.pick(['ENCODING', 'encoding', 'DECODE', 'nosuch']), this.key()],
    () => ['PFDEBUG', this.#random.chance(0.2) ? this.#random.pick(['TODENSE', 'GETREG']) : 'DECODE', this.key()],
    () => ['GET', this.key()],
    () => (this.#random.chance(0.5) ? ['STRLEN', this.key()] : ['OBJECT', 'ENCODING', this.key()]),
    () => (this.#random.chance(0.3) ? ['DEL', this.key()] : ['EXPIRETIME', this.key()]),
    () => (this.#random.chance(0.1) ? ['LPUSH', 'list', 'x'] : ['EXPIREAT', this.key(), 4_000_000_000]),
    () =>
      this.#random.chance(0.2)
        ? ['CONFIG', 'SET', 'hll-sparse-max-bytes', this.#random.pick([0, 20, 100, 3000, 20_000])]
        : ['EXISTS', this.key()],
  ];
}

besideBoth('HyperLogLog', [], (redis, dialect) => {
  eachSeed(dialect === AS_REDIS_8 ? REGRESSIONS : [], FRESH_SEEDS, async (seed) => {
    const oracle = redis();
    const stream = new Stream(seed);
    const ours = new Harness({ dialect });
    await oracle.wire([['FLUSHALL'], ['CONFIG', 'SET', 'hll-sparse-max-bytes', 3000]]);
    ours.nowMs = Date.now();
    const commands = Array.from({ length: COMMANDS_PER_SEED }, () => stream.next()).flat();
    const theirs = await oracle.wire(commands);
    commands.forEach((command, i) => {
      if (command[0] === 'CONFIG') {
        if (theirs[i] === '+OK\r\n') ours.settings['hll-sparse-max-bytes'] = Number(command[3]);
        return;
      }
      expectSame(ours.wire(...command), theirs[i]!, seed, commands, i);
    });
    expect(ours.keyspace.digest(), `seed ${seed}: digest`).toEqual(ours.keyspace.digestSlow());
    expect(new DatasetDigest(ours.keyspace).all(), `seed ${seed}: the same data`).toBe(
      parseReply(await oracle.one('DEBUG', 'DIGEST')),
    );
  });

  test.each(ODD_VALUES.map((value, i) => [i, value] as const))(
    'a string that somebody has written, %i',
    async (_i, value) => {
      const oracle = redis();
      const ours = new Harness({ dialect });
      await oracle.wire([['FLUSHALL'], ['CONFIG', 'SET', 'hll-sparse-max-bytes', 3000]]);
      for (const command of [
        ['PFCOUNT', 'k'],
        ['PFCOUNT', 'k', 'none'],
        ['PFDEBUG', 'ENCODING', 'k'],
        ['PFADD', 'k', 'e1'],
        ['PFADD', 'k', 'e2'],
        ['GET', 'k'],
        ['PFDEBUG', 'DECODE', 'k'],
        ['PFMERGE', 'k', 'none'],
        ['GET', 'k'],
        ['PFMERGE', 'other', 'k'],
        ['GET', 'other'],
        ['PFDEBUG', 'TODENSE', 'k'],
        ['PFDEBUG', 'GETREG', 'k'],
        ['GET', 'k'],
        ['PFCOUNT', 'k', 'none'],
      ]) {
        // Redis may have changed the value where it found that it is corrupted; each command meets it as it was
        // written.
        for (const args of [['DEL', 'other'], ['SET', 'k', value], command, ['GET', 'k'], ['GET', 'other']]) {
          if (args[0] === 'GET' && command[0] === 'PFCOUNT') continue;
          expect(ours.wire(...args), JSON.stringify(command)).toBe(await oracle.one(...args));
        }
      }
    },
  );

  test('a string with more runs than there are registers', async () => {
    const oracle = redis();
    const ours = new Harness({ dialect });
    await oracle.wire([['FLUSHALL']]);
    const value = `${header(1, '\0\0\0\0\0\0\0\x80')}${'\x80'.repeat(40_000)}`;
    for (const args of [
      ['SET', 'k', value],
      ['PFCOUNT', 'k'],
      ['PFCOUNT', 'none', 'k'],
      ['PFMERGE', 'other', 'k'],
      ['PFDEBUG', 'GETREG', 'k'],
      ['GET', 'k'],
      ['EXISTS', 'other'],
    ]) {
      expect(ours.wire(...args), args[0]).toBe(await oracle.one(...args));
    }
  });
});
