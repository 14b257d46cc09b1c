// A seeded random stream of bitmap commands against this node and a live redis-server: the same replies, byte for byte.
import { expect } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { DatasetDigest } from '../../src/commands/server/debug-digest.ts';
import { besideBoth, eachSeed, expectSame } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { Harness } from './harness.ts';
import { parseReply } from './recorded-reply.ts';

/** Seeds that failed once. */
const REGRESSIONS: readonly number[] = [1689607046];
const COMMANDS_PER_SEED = 15_000;
const FRESH_SEEDS = 1;

type Command = (string | number)[];

class Stream {
  readonly #random: Prng;

  constructor(seed: number) {
    this.#random = new Prng(seed);
  }

  key(): string {
    return this.#random.chance(0.02) ? this.#random.pick(['', 'list']) : `b${this.#random.below(6)}`;
  }

  offset(): string | number {
    const random = this.#random;
    if (random.chance(0.02)) return random.pick(['-1', 'x', '4294967296', '', '9223372036854775807']);
    return random.below(random.pick([8, 70, 900]));
  }

  index(): string | number {
    const random = this.#random;
    if (random.chance(0.03)) return random.pick(['x', '-9223372036854775808', '9223372036854775807', '-0']);
    return random.below(random.pick([3, 12, 120])) * random.pick([1, -1]);
  }

  #field(): Command {
    const random = this.#random;
    const type = random.chance(0.03)
      ? random.pick(['u64', 'i65', 'x8', 'u0', 'i', 'I8', 'u08'])
      : random.pick(['i', 'u']) + String(random.between(1, random.pick([4, 16, 63])));
    const at = random.chance(0.3) ? `#${random.below(20)}` : this.offset();
    const value = random.chance(0.1)
      ? random.pick(['9223372036854775807', '-9223372036854775808', 'x', '-1'])
      : random.below(500) - 250;
    return random.pick<Command>([
      ['GET', type, at],
      ['SET', type, at, value],
      ['INCRBY', type, at, value],
      ['OVERFLOW', random.pick(['WRAP', 'SAT', 'FAIL', 'sat', 'NO'])],
    ]);
  }

  next(): Command {
    const random = this.#random;
    const command = random.pick(this.#makers)();
    if (random.chance(0.01)) command.push(random.pick(['x', 'BIT', '']));
    if (random.chance(0.01) && command.length > 1) command.pop();
    return command;
  }

  readonly #range = (): Command => {
    const random = this.#random;
    return random.pick<Command>([
      [],
      [this.index()],
      [this.index(), this.index()],
      [this.index(), this.index(), random.pick(['BIT', 'BYTE', 'bit', 'x'])],
    ]);
  };

  readonly #makers: readonly (() => Command)[] = [
    () => ['SETBIT', this.key(), this.offset(), this.#random.pick([0, 1, 1, '2'])],
    () => ['GETBIT', this.key(), this.offset()],
    () => ['BITCOUNT', this.key(), ...this.#range()],
    () => ['BITPOS', this.key(), this.#random.pick([0, 1, 0, 1, 2, 'x']), ...this.#range()],
    () => [
      'BITOP',
      this.#random.pick(['AND', 'OR', 'XOR', 'NOT', 'and', 'NAND']),
      this.key(),
      ...Array.from({ length: this.#random.between(1, 3) }, () => this.key()),
    ],
    () => ['BITFIELD', this.key(), ...Array.from({ length: this.#random.below(4) }, () => this.#field()).flat()],
    () => ['BITFIELD', this.key(), ...this.#field()],
    () => ['BITFIELD_RO', this.key(), ...Array.from({ length: this.#random.below(3) }, () => this.#field()).flat()],
    () => [
      'SET',
      this.key(),
      this.#random.pick(['', '123', '\xff\xff\xff', '\xff'.repeat(40), '\0'.repeat(50), 'foobar']),
    ],
    () => ['APPEND', this.key(), this.#random.pick(['', '\xf0', 'a'])],
    () => ['GET', this.key()],
    () => ['STRLEN', this.key()],
    () => (this.#random.chance(0.3) ? ['DEL', this.key()] : ['TYPE', this.key()]),
    () => (this.#random.chance(0.1) ? ['LPUSH', 'list', 'x'] : ['EXPIRE', this.key(), 1000]),
  ];
}

besideBoth('bitmaps', [], (redis, dialect) => {
  eachSeed(dialect === AS_REDIS_8 ? REGRESSIONS : [], FRESH_SEEDS, async (seed) => {
    const oracle = redis();
    const stream = new Stream(seed);
    const ours = new Harness({ dialect });
    await oracle.one('FLUSHALL');
    ours.nowMs = Date.now();
    const changesBefore = await oracle.changes();
    const commands = Array.from({ length: COMMANDS_PER_SEED }, () => stream.next());
    const theirs = await oracle.wire(commands);
    commands.forEach((command, i) => {
      expectSame(ours.wire(...command), theirs[i]!, seed, commands, i);
    });
    expect(ours.keyspace.digest(), `seed ${seed}: digest`).toEqual(ours.keyspace.digestSlow());
    expect(ours.dirtyTotal, `seed ${seed}: changes counted`).toBe((await oracle.changes()) - changesBefore);
    expect(new DatasetDigest(ours.keyspace).all(), `seed ${seed}: the same data`).toBe(
      parseReply(await oracle.one('DEBUG', 'DIGEST')),
    );
  });
});
