// A seeded random stream of geo commands against this node and a live redis-server: the same replies, byte for byte,
// and the same scores in the end.
//
// Distances that are stored are full doubles, whose last digit depends on the C library's sine in Redis: they are
// compared as numbers.
import { expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { besideBoth, eachSeed } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { Harness } from './harness.ts';

/** Seeds that failed once. */
const REGRESSIONS: readonly number[] = [];
const COMMANDS_PER_SEED = 6000;
const FRESH_SEEDS = 2;
const DISTANCE_KEY = 'distances';
/**
 * Where many members are at the same place. Which of these COUNT leaves out is Redis's secret, so it is not asked for
 * there.
 */
const ODD_KEY = 'odd';

type Command = (string | number)[];

class Stream {
  readonly #random: Prng;

  constructor(seed: number) {
    this.#random = new Prng(seed);
  }

  next(): Command[] {
    const command = this.#random.pick(this.#makers)();
    if (this.#random.chance(0.02) && command.length > 1) command.splice(this.#random.below(command.length), 1);
    if (this.#random.chance(0.01))
      command.splice(
        this.#random.between(1, command.length),
        0,
        this.#random.pick(['ANY', 'x', 'STORE', 'COUNT', 'WITHDIST', 'NX', 'CH', '-1', 'nan']),
      );
    return [command];
  }

  #key(): string {
    return this.#random.chance(0.02) ? this.#random.pick(['none', 'text']) : `g${this.#random.below(4)}`;
  }

  /** Around a few towns, or anywhere; seldom no place at all. */
  #place(): [string, string] {
    const random = this.#random;
    if (random.chance(0.02)) return [random.pick(['181', 'x', '1e300', 'inf']), random.pick(['0', '86', ''])];
    const [longitude, latitude, around] = random.pick([
      [13.36, 38.11, 1],
      [13.36, 38.11, 0.05],
      [-73.9, 40.7, 0.3],
      [179.9, -17, 0.4],
      [20, 84, 3],
      [0, 0, 180],
      [0, 0, 180],
    ] as const);
    const near = (center: number, spread: number, max: number): string =>
      String(Math.max(-max, Math.min(max, center + (random.below(2e9) / 1e9 - 1) * spread)));
    return [near(longitude, around, 180), near(latitude, around / 2.2, 85)];
  }

  #member(): string {
    return `m${this.#random.below(this.#random.pick([60, 60, 400]))}`;
  }

  /** Seldom a set that is searched: results are smaller. */
  #target(): string {
    return this.#random.chance(0.05) ? this.#key() : `r${this.#random.below(2)}`;
  }

  #length(): string {
    const random = this.#random;
    return random.chance(0.03)
      ? random.pick(['0', '-1', 'x', 'inf', '1e300'])
      : String(random.below(1000) * 10 ** random.between(-3, 5));
  }

  #unit(): string {
    return this.#random.chance(0.01) ? 'mm' : this.#random.pick(['m', 'km', 'KM', 'ft', 'mi']);
  }

  #options(with_: boolean): Command {
    const random = this.#random;
    const options: Command[] = [
      ['ASC'],
      ['DESC'],
      ['COUNT', random.below(30)],
      ['COUNT', random.between(1, 30), 'ANY'],
    ];
    if (with_) options.push(['WITHDIST'], ['WITHCOORD'], ['WITHHASH'], ['WITHDIST', 'WITHHASH']);
    return Array.from({ length: random.below(4) }, () => random.pick(options)).flat();
  }

  #area(): Command {
    const random = this.#random;
    const center = random.chance(0.5) ? ['FROMMEMBER', this.#member()] : ['FROMLONLAT', ...this.#place()];
    const shape = random.chance(0.5)
      ? ['BYRADIUS', this.#length(), this.#unit()]
      : ['BYBOX', this.#length(), this.#length(), this.#unit()];
    return random.chance(0.9) ? [...center, ...shape] : [...shape, ...center];
  }

  /** STOREDIST goes to a key of its own. */
  #stored(): Command {
    return this.#random.pick([[], [], ['STORE', this.#target()], ['STOREDIST', DISTANCE_KEY]]);
  }

  readonly #makers: readonly (() => Command)[] = [
    ...Array.from({ length: 3 }, () => () => [
      'GEOADD',
      this.#key(),
      ...Array.from({ length: this.#random.between(1, 4) }, () => [...this.#place(), this.#member()]).flat(),
    ]),
    () => [
      'GEOADD',
      this.#key(),
      this.#random.pick(['NX', 'XX', 'CH', 'nx']),
      ...this.#random.pick([[], ['CH']]),
      ...this.#place(),
      this.#member(),
    ],
    () => ['GEODIST', this.#key(), this.#member(), this.#member(), ...(this.#random.chance(0.5) ? [this.#unit()] : [])],
    () => ['GEOHASH', this.#key(), this.#member(), this.#member()],
    () => ['GEOPOS', this.#key(), this.#member(), this.#member()],
    () => ['GEOSEARCH', this.#key(), ...this.#area(), ...this.#options(true)],
    () => ['GEOSEARCH', this.#key(), ...this.#area(), ...this.#options(true)],
    () => ['GEOSEARCHSTORE', this.#target(), this.#key(), ...this.#area(), ...this.#options(false)],
    () => ['GEOSEARCHSTORE', DISTANCE_KEY, this.#key(), ...this.#area(), ...this.#options(false), 'STOREDIST'],
    () => [
      'GEORADIUS',
      this.#key(),
      ...this.#place(),
      this.#length(),
      this.#unit(),
      ...this.#options(false),
      ...this.#stored(),
    ],
    () => ['GEORADIUS_RO', this.#key(), ...this.#place(), this.#length(), this.#unit(), ...this.#options(true)],
    () => [
      'GEORADIUSBYMEMBER',
      this.#key(),
      this.#member(),
      this.#length(),
      this.#unit(),
      ...this.#options(false),
      ...this.#stored(),
    ],
    () => ['GEORADIUSBYMEMBER_RO', this.#key(), this.#member(), this.#length(), this.#unit(), ...this.#options(true)],
    () => ['ZRANGE', this.#random.chance(0.3) ? this.#key() : this.#target(), 0, -1, 'WITHSCORES'],
    () => [
      'GEOADD',
      ODD_KEY,
      this.#random.pick(['180', '-180', '0', '1e-9']),
      this.#random.pick(['85.05112878', '-85.05112878', '0', '-1e-9']),
      this.#member(),
    ],
    () => [
      'GEOSEARCH',
      ODD_KEY,
      ...this.#area(),
      ...this.#random.pick([[], ['ASC'], ['DESC']]),
      'WITHHASH',
      'WITHCOORD',
      'WITHDIST',
    ],
    () => [this.#random.pick(['GEOHASH', 'GEOPOS', 'GEODIST']), ODD_KEY, this.#member(), this.#member()],
    () => [
      'ZADD',
      ODD_KEY,
      this.#random.pick(['0', '-5', '1.5', '3471579339700058', '9007199254740991', '1e17', '1e300', '-inf', 'inf']),
      this.#member(),
    ],
    () => ['ZRANGE', DISTANCE_KEY, 0, -1, 'WITHSCORES'],
    () => ['OBJECT', 'ENCODING', this.#target()],
    () => (this.#random.chance(0.02) ? ['DEL', this.#key()] : ['SET', 'text', 'x']),
  ];
}

/** Numbers of a reply, to be compared as such; the rest of it as text. */
function split(reply: string): { text: string; numbers: number[] } {
  const numbers: number[] = [];
  const text = reply.replace(/\$\d+\r\n(-?\d+(?:\.\d+)?(?:e[+-]\d+)?)\r\n/g, (_, number: string) => {
    numbers.push(Number(number));
    return '#';
  });
  return { text, numbers };
}

const isNear = (a: number, b: number): boolean => Math.abs(a - b) <= Math.abs(b) * 1e-15 * 4;

besideBoth('geo', [], (redis, dialect) => {
  const isRedis8 = dialect === AS_REDIS_8;
  eachSeed(REGRESSIONS, isRedis8 ? FRESH_SEEDS : 1, async (seed) => {
    const oracle = redis();
    const stream = new Stream(seed);
    const ours = new Harness({ dialect });
    await oracle.wire([['FLUSHALL']]);
    const commands = Array.from({ length: COMMANDS_PER_SEED }, () => stream.next()).flat();
    const theirs = await oracle.wire(commands);
    commands.forEach((command, i) => {
      const reply = ours.wire(...command);
      if (reply === theirs[i]) return;
      const trail = `seed ${seed}, command ${i}: ${JSON.stringify(command)}\n`;
      if (command[0] !== 'ZRANGE' || command[1] !== DISTANCE_KEY) expect(reply, trail).toBe(theirs[i]!);
      const [own, other] = [split(reply), split(theirs[i]!)];
      expect(own.text, trail).toBe(other.text);
      expect(
        own.numbers.every((number, n) => isNear(number, other.numbers[n]!)),
        trail,
      ).toBe(true);
    });
    expect(ours.keyspace.digest(), `seed ${seed}: digest`).toEqual(ours.keyspace.digestSlow());
  });

  test('errors, in their order', async () => {
    const oracle = redis();
    const ours = new Harness({ dialect });
    const setup: Command[] = [
      ['FLUSHALL'],
      ['GEOADD', 'g', 13.361389, 38.115556, 'a', 15.087269, 37.502669, 'b'],
      ['SET', 'text', 'x'],
    ];
    const from = ['FROMLONLAT', 15, 37];
    const by = ['BYRADIUS', 200, 'km'];
    const commands: Command[] = [
      ['GEOADD', 'g', 1, 2],
      ['GEOADD', 'g', 1, 2, 'm', 3],
      ['GEOADD', 'g', 'NX', 'XX', 1, 2, 'm'],
      ['GEOADD', 'g', 'CH', 'CH', 'CH'],
      ['GEOADD', 'g', 'GT', 1, 2, 'm'],
      ['GEOADD', 'g', 181, 2, 'm'],
      ['GEOADD', 'g', 1, -86.5, 'm'],
      ['GEOADD', 'g', '1e25', '-inf', 'm'],
      ['GEOADD', 'g', 'x', 2, 'm'],
      ['GEOADD', 'text', 'x', 2, 'm'],
      ['GEOADD', 'text', 1, 2, 'm'],
      ['GEODIST', 'g', 'a', 'b', 'x'],
      ['GEODIST', 'text', 'a', 'b', 'x'],
      ['GEODIST', 'g', 'a', 'b', 'm', 'm'],
      ['GEODIST', 'text', 'a', 'b'],
      ['GEODIST', 'g', 'a', 'c'],
      ['GEODIST', 'none', 'a', 'c'],
      ['GEOPOS', 'g'],
      ['GEOPOS', 'g', 'a', 'c'],
      ['GEOPOS', 'none', 'a'],
      ['GEOHASH', 'none', 'a', 'b'],
      ['GEOHASH', 'text', 'a'],
      ['GEOPOS', 'text'],
      ['GEORADIUS', 'g', 15, 37, 'x', 'km'],
      ['GEORADIUS', 'g', 15, 37, -1, 'km'],
      ['GEORADIUS', 'g', 15, 37, 1, 'kmm'],
      ['GEORADIUS', 'none', 15, 37, 1, 'kmm'],
      ['GEORADIUS', 'text', 15, 37, 1, 'kmm'],
      ['GEORADIUS', 'g', 15, 37, 200, 'km', 'STORE'],
      ['GEORADIUS', 'g', 15, 37, 200, 'km', 'STORE', 'r', 'WITHDIST'],
      ['GEORADIUS', 'g', 15, 37, 200, 'km', 'COUNT', 0],
      ['GEORADIUS', 'g', 15, 37, 200, 'km', 'COUNT'],
      ['GEORADIUS', 'g', 15, 37, 200, 'km', 'ANY'],
      ['GEORADIUS', 'g', 15, 37, 200, 'km', 'COUNT', 'x'],
      ['GEORADIUS', 'none', 15, 37, 200, 'km', 'STORE', 'text'],
      ['EXISTS', 'text'],
      ['GEORADIUS_RO', 'g', 15, 37, 200, 'km', 'STORE', 'r'],
      ['GEORADIUSBYMEMBER', 'g', 'c', 1, 'km'],
      ['GEORADIUSBYMEMBER', 'none', 'c', 'x', 'km'],
      ['GEORADIUSBYMEMBER', 'none', 'c', 1, 'km', 'x'],
      ['GEOSEARCH', 'g', ...from, 'ASC', 'WITHDIST'],
      ['geoSearch', 'g', ...by, 'ASC', 'WITHDIST'],
      ['GEOSEARCH', 'g', ...from, ...by, 'BYBOX', 1, 1, 'm'],
      ['GEOSEARCH', 'g', ...from, 'FROMMEMBER', 'a', ...by],
      ['GEOSEARCH', 'g', 'FROMMEMBER', 'c', ...by],
      ['GEOSEARCH', 'none', 'FROMMEMBER', 'c', ...by],
      ['GEOSEARCH', 'g', ...from, 'BYBOX', 'x', 'y', 'm'],
      ['GEOSEARCH', 'g', ...from, 'BYBOX', 1, 'y', 'm'],
      ['GEOSEARCH', 'g', ...from, 'BYBOX', 1, -1, 'x'],
      ['GEOSEARCH', 'g', ...from, ...by, 'STOREDIST'],
      ['GEOSEARCHSTORE', 'r', 'g', ...from, ...by, 'STORE', 'x'],
      ['GEOSEARCHSTORE', 'r', 'g', ...from, ...by, 'WITHHASH'],
      ['GEOSEARCHSTORE', 'text', 'none', ...from, ...by],
      ['EXISTS', 'text'],
      ['GEOSEARCHSTORE', 'g', 'g', 'FROMMEMBER', 'a', 'BYRADIUS', 1, 'm'],
      ['ZRANGE', 'g', 0, -1, 'WITHSCORES'],
    ];
    for (const protocol of [2, 3] as const) {
      const [node, theirs] = [
        protocol === 2 ? ours : new Harness({ dialect, protocol }),
        await oracle.wire([['HELLO', protocol], ...setup, ...commands, ['HELLO', 2]]),
      ];
      for (const command of setup) node.wire(...command);
      commands.forEach((command, i) =>
        expect(node.wire(...command), JSON.stringify(command)).toBe(theirs[i + 1 + setup.length]),
      );
    }
  });
});
