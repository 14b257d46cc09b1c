// A seeded random stream of set commands against this node and a live redis-server: the same replies, members in any
// order, and in the end the same DEBUG DIGEST. What SPOP and SRANDMEMBER pick is checked by how many, and by what is
// left.
import { expect } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { DatasetDigest } from '../../src/commands/server/debug-digest.ts';
import { besideBoth, eachSeed, expectSame } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { Harness } from './harness.ts';
import { parseReply, type ReplyValue } from './recorded-reply.ts';

/** Seeds that failed once. */
const REGRESSIONS: readonly number[] = [3014649693];
const COMMANDS_PER_SEED = 12_000;
const FRESH_SEEDS = 2;
/** As on both sides: low, so that sets of all forms are about. */
const INTS_MAX = 24;

type Command = (string | number)[];

class Stream {
  readonly #random: Prng;

  constructor(seed: number) {
    this.#random = new Prng(seed);
  }

  key(): string {
    return this.#random.chance(0.02) ? this.#random.pick(['', 's\r\n', 'str', 'hash']) : `s${this.#random.below(8)}`;
  }

  keys(longest: number): string[] {
    return Array.from({ length: this.#random.between(1, longest) }, () => this.key());
  }

  member(): string {
    const random = this.#random;
    if (random.chance(0.02))
      return random.pick([
        '',
        '0',
        '-0',
        '01',
        '\x00',
        '9223372036854775807',
        '-9223372036854775808',
        '9223372036854775808',
        'f\xff',
        'M'.repeat(65),
        'M'.repeat(4100),
      ]);
    if (random.chance(0.05))
      return String(random.pick([32767, 32768, -32768, -32769, 2147483647, 2147483648, -2147483649]));
    return random.chance(0.8)
      ? String(random.below(random.pick([10, 30, 200])) - 5)
      : `m${random.below(random.pick([10, 300]))}`;
  }

  members(longest: number): string[] {
    return Array.from({ length: this.#random.between(1, longest) }, () => this.member());
  }

  count(): string | number {
    const random = this.#random;
    return random.chance(0.1)
      ? random.pick(['x', '', '-1', '9223372036854775807', '0', '-0', '9223372036854775808'])
      : random.below(40);
  }

  /** What follows the last command, before anything else. */
  readonly #queued: Command[] = [];

  /** Of a set that was just made: what is left after picks differs, but not how much. */
  #pop(): Command {
    const more = this.#random.chance(0.7) ? [this.count()] : [];
    this.#queued.push(['DEL', 'pop'], ['SADD', 'pop', ...this.members(30)], ['SPOP', 'pop', ...more], ['SCARD', 'pop']);
    return ['SCARD', 'pop'];
  }

  next(): Command {
    const random = this.#random;
    const queued = this.#queued.shift();
    if (queued !== undefined) return queued;
    const command = random.pick(this.#makers)();
    if (random.chance(0.01)) command.push(random.pick(['x', 'COUNT', '']));
    if (random.chance(0.01) && command.length > 1) command.pop();
    // After subtracting several sets the encoding may differ (test/redis-suite/README.md), so both choose it anew.
    if (command[0] === 'SDIFFSTORE' && command.length > 4) this.#queued.push(['SUNIONSTORE', command[1]!, command[1]!]);
    if (random.chance(0.2)) command[0] = String(command[0]).toLowerCase();
    return command;
  }

  readonly #makers: readonly (() => Command)[] = [
    () => ['SADD', this.key(), this.member()],
    () => ['SADD', this.key(), ...this.members(6)],
    () => ['SADD', this.key(), ...this.members(this.#random.chance(0.1) ? 150 : 3)],
    () => ['SREM', this.key(), ...this.members(10)],
    () => ['SMOVE', this.key(), this.key(), this.member()],
    () => ['SISMEMBER', this.key(), this.member()],
    () => ['SMISMEMBER', this.key(), ...this.members(5)],
    () => ['SCARD', this.key()],
    () => ['SMEMBERS', this.key()],
    () => this.#pop(),
    () => ['SPOP', 'absent', ...(this.#random.chance(0.7) ? [this.count()] : [])],
    () => ['SRANDMEMBER', this.key(), ...(this.#random.chance(0.7) ? [this.count()] : [])],
    () => ['SRANDMEMBER', this.key(), this.#random.pick(['-9223372036854775808', '-3', '0', 'x'])],
    () => [this.#random.pick(['SUNION', 'SINTER', 'SDIFF']), ...this.keys(4)],
    () => [this.#random.pick(['SUNIONSTORE', 'SINTERSTORE', 'SDIFFSTORE']), this.key(), ...this.keys(4)],
    () => {
      const keys = this.keys(3);
      return [
        'SINTERCARD',
        this.#random.chance(0.1) ? this.count() : keys.length,
        ...keys,
        ...(this.#random.chance(0.4) ? ['LIMIT', this.count()] : []),
      ];
    },
    () => [
      'SSCAN',
      this.key(),
      this.#random.pick(['0', '0', 'x']),
      'COUNT',
      100_000,
      ...(this.#random.chance(0.3) ? ['MATCH', this.#random.pick(['*', '1*', 'm?'])] : []),
    ],
    () => ['OBJECT', 'ENCODING', this.key()],
    () => ['TYPE', this.key()],
    () => [this.#random.pick(['RENAME', 'RENAMENX']), this.key(), this.key()],
    () => ['COPY', this.key(), this.key(), ...(this.#random.chance(0.5) ? ['REPLACE'] : [])],
    () => (this.#random.chance(0.2) ? ['DEL', this.key()] : ['SCARD', this.key()]),
    () => (this.#random.chance(0.1) ? ['SET', 'str', 'x'] : ['GET', this.key()]),
    () => (this.#random.chance(0.1) ? ['HSET', 'hash', 'x', 'y'] : ['HGET', this.key(), 'x']),
    () => ['SCAN', '0', 'COUNT', 100_000, 'TYPE', 'set'],
    () => ['EXPIRE', this.key(), 100_000],
  ];
}

const sorted = (value: ReplyValue): ReplyValue =>
  Array.isArray(value) ? [...value].map((one) => JSON.stringify(sorted(one))).sort() : value;

/** Replies that may differ, made the same. Both sides go through it. */
function normalise(command: Command, wire: string): string {
  if (wire.startsWith('-')) return wire;
  const name = String(command[0]).toUpperCase();
  const reply = parseReply(wire);
  if (name === 'SPOP' || name === 'SRANDMEMBER')
    return Array.isArray(reply) ? `${wire[0]}${reply.length} members` : reply === null ? 'null' : 'a member';
  return Array.isArray(reply) ? `${wire[0]}${JSON.stringify(sorted(reply))}` : wire;
}

besideBoth('sets', ['--set-max-intset-entries', String(INTS_MAX)], (redis, dialect) => {
  const isRedis8 = dialect === AS_REDIS_8;
  eachSeed(REGRESSIONS, isRedis8 ? FRESH_SEEDS : 1, async (seed) => {
    const oracle = redis();
    const stream = new Stream(seed);
    const ours = new Harness({ dialect, protocol: seed % 2 === 0 ? 2 : 3 });
    ours.settings['set-max-intset-entries'] = INTS_MAX;
    if (isRedis8) {
      // With a higher threshold, the form of a stored result would depend on the order of a hash table.
      ours.settings['set-max-listpack-entries'] = INTS_MAX;
      await oracle.one('CONFIG', 'SET', 'set-max-listpack-entries', INTS_MAX);
    }
    await oracle.wire([['HELLO', seed % 2 === 0 ? 2 : 3], ['FLUSHALL']]);
    ours.nowMs = Date.now();
    const changesBefore = await oracle.changes();
    const commands = Array.from({ length: COMMANDS_PER_SEED }, () => stream.next());
    const theirs = await oracle.wire(commands);
    commands.forEach((command, i) => {
      expectSame(normalise(command, ours.wire(...command)), normalise(command, theirs[i]!), seed, commands, i);
    });
    expect(ours.keyspace.digest(), `seed ${seed}: digest`).toEqual(ours.keyspace.digestSlow());
    // Random samples leave different members there.
    ours.run('DEL', 'pop');
    await oracle.one('DEL', 'pop');
    expect(ours.dirtyTotal, `seed ${seed}: changes counted`).toBe((await oracle.changes()) - changesBefore);
    expect(new DatasetDigest(ours.keyspace).all(), `seed ${seed}: the same data`).toBe(
      parseReply(await oracle.one('DEBUG', 'DIGEST')),
    );
    ours.run('FLUSHALL');
    while (ours.keyspace.rehashStep(1000));
    expect(ours.keyspace.usedBytes).toBe(0);
  });
});
