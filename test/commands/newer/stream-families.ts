// Random commands on streams for servers after Redis 7.0. No outcome depends on a clock: ids lie in the future, so `*`
// only counts on and no receipt expires; entries are idle only by XCLAIM TIME, each at another time long ago.
import { REDIS_8, VALKEY_9 } from '../../../scripts/newer-servers.mjs';
import type { Prng } from '../../../src/base/prng.ts';
import type { Command, Family } from './compare.ts';

export const STREAM_KEYS = ['x0', 'x1'];
const FUTURE_MS = 9_000_000_000_000;
const LONG_IDLE_MS = 1_000_000_000;
const HIGHEST = '9223372036854775807';

class StreamCommands {
  readonly #random: Prng;
  #ms = FUTURE_MS;
  #claims = 0;

  constructor(random: Prng) {
    this.#random = random;
  }

  #key = (): string => this.#random.pick(this.#random.chance(0.03) ? ['string', 'none'] : STREAM_KEYS);
  #group = (): string => this.#random.pick(['g1', 'g1', 'g1', 'g2']);
  #consumer = (): string => this.#random.pick(['alice', 'bob', '', `c${this.#random.below(9)}`]);
  #maybe = (chance: number, ...args: Command): Command => (this.#random.chance(chance) ? args : []);
  #odd = (usual: string | number, ...odd: Command): string | number =>
    this.#random.chance(0.04) ? this.#random.pick(odd) : usual;

  #id = (): string | number =>
    this.#odd(`${this.#ms - this.#random.below(6)}-${this.#random.below(3)}`, 'x', '+', '0', this.#ms, `${this.#ms}-*`);

  #ids = (): Command => Array.from({ length: this.#random.between(1, 8) }, this.#id);
  #policy = (): Command => this.#random.pick([[], ['KEEPREF'], ['DELREF'], ['delref'], ['ACKED'], ['ACKED']]);
  #count = (): Command => this.#maybe(0.6, 'COUNT', this.#random.pick([0, 1, 2, 5]));
  #fields = (): Command =>
    this.#random.pick([
      ['a', this.#random.below(4)],
      ['a', 1, 'b', 2],
      ['b', 2, 'a', 1],
    ]);
  #producer = (): Command => [this.#odd(this.#random.pick(['p', 'q']), ''), this.#odd(this.#random.below(7), '')];

  #counted(): Command {
    const ids = this.#ids();
    return ['IDS', this.#odd(ids.length, 0, -1, 'x', ids.length + 1, ids.length - 1, 2 ** 31, HIGHEST), ...ids];
  }

  #trim(): Command {
    const random = this.#random;
    const sign = random.pick([[], ['='], ['~'], ['~', 'LIMIT', random.pick([0, 4, 9])]]);
    const threshold = random.chance(0.6) ? ['MAXLEN', random.pick([0, 4, 12, 25])] : ['MINID', this.#id()];
    return [threshold[0]!, ...sign.slice(0, 1), threshold[1]!, ...sign.slice(1)];
  }

  #add(...options: Command): Command {
    if (this.#random.chance(0.3)) this.#ms++;
    return ['XADD', this.#random.pick(STREAM_KEYS), ...options, `${this.#ms}-*`, ...this.#fields()];
  }

  #readGroup(...options: Command): Command {
    const random = this.#random;
    const from = (): string | number => (random.chance(0.8) ? '>' : random.pick([0, 0, this.#id(), '+']));
    const streams = random.chance(0.7) ? [this.#key(), from()] : [...STREAM_KEYS, from(), from()];
    const head = ['XREADGROUP', 'GROUP', this.#group(), this.#consumer()];
    return [...head, ...this.#count(), ...options, ...this.#maybe(0.1, 'NOACK'), 'STREAMS', ...streams];
  }

  /** Joins groups of arguments in any order, now and then with one twice, one missing or an argument cut off. */
  #shuffled(...groups: Command[]): Command {
    const random = this.#random;
    if (random.chance(0.04)) groups.push(random.pick([...groups, ['x'], ['ACKED']]));
    if (random.chance(0.02)) groups.splice(random.below(groups.length), 1);
    const args: Command = [];
    while (groups.length > 0) args.push(...groups.splice(random.below(groups.length), 1)[0]!);
    return random.chance(0.03) ? args.slice(0, -1) : args;
  }

  /** Commands that Redis 8.8 and Valkey 9.1 both have. */
  readonly common: readonly (() => Command)[] = [
    ...Array.from({ length: 5 }, () => () => this.#add()),
    () => this.#readGroup(),
    () => this.#readGroup(),
    () => [
      'XREAD',
      ...this.#count(),
      'STREAMS',
      this.#key(),
      this.#key(),
      '+',
      this.#random.pick(['+', '$', this.#id()]),
    ],
    () => ['XGROUP', 'CREATE', this.#key(), this.#group(), this.#random.pick([0, '$'])],
    () => [
      'XGROUP',
      this.#random.pick(['CREATECONSUMER', 'DELCONSUMER']),
      this.#key(),
      this.#group(),
      this.#consumer(),
    ],
    () => ['XACK', this.#key(), this.#group(), ...this.#ids()],
    () => [
      ...['XCLAIM', this.#key(), this.#group(), this.#consumer(), this.#random.pick([0, 0, 1e14]), this.#id()],
      ...[
        'TIME',
        1 + ((++this.#claims * 7919) % 10_000_019),
        ...this.#maybe(0.5, 'FORCE'),
        ...this.#maybe(0.3, 'JUSTID'),
      ],
      ...this.#maybe(0.2, 'RETRYCOUNT', this.#random.pick([0, 2 ** 50 + 1])),
    ],
    () => [
      'XAUTOCLAIM',
      this.#key(),
      this.#group(),
      this.#consumer(),
      this.#random.pick([LONG_IDLE_MS, 1e14]),
      this.#id(),
      'COUNT',
      1,
    ],
    () => [
      'XPENDING',
      this.#key(),
      this.#group(),
      ...this.#maybe(0.7, ...this.#maybe(0.3, 'IDLE', this.#random.pick([LONG_IDLE_MS, 1e14])), '-', '+', 30),
    ],
    () => ['XINFO', 'CONSUMERS', this.#key(), this.#group()],
    () => ['XINFO', 'STREAM', this.#key(), ...this.#maybe(0.7, 'FULL', 'COUNT', 0)],
    () =>
      this.#random.pick<Command>([
        ['XTRIM', this.#key(), ...this.#trim()],
        ['XGROUP', 'SETID', this.#key(), this.#group(), this.#random.pick([0, '$'])],
        ['SET', 'string', 'value'],
        this.#random.pick([
          ['XGROUP', 'DESTROY', this.#key(), this.#group()],
          ['DEL', this.#key()],
          ['COPY', ...STREAM_KEYS, 'REPLACE'],
        ]),
      ]),
  ];

  /** Commands for Redis 8.8 only. */
  readonly ofRedis: readonly (() => Command)[] = [
    // Valkey's XREAD with + finds nothing once the last entry was deleted; Redis gives the last that is left.
    () => ['XDEL', this.#key(), this.#id()],
    () => ['XDELEX', this.#key(), ...this.#shuffled(this.#policy(), this.#counted())],
    () => ['XACKDEL', this.#key(), this.#group(), ...this.#shuffled(this.#policy(), this.#counted())],
    () => [
      'XTRIM',
      this.#key(),
      ...this.#shuffled(this.#policy(), this.#random.chance(0.3) ? this.#trim() : ['MAXLEN', 20]),
    ],
    () => this.#add(...this.#shuffled(this.#policy(), this.#maybe(0.3, ...this.#trim()))),
    ...Array.from({ length: 2 }, () => () => [
      ...[
        'XNACK',
        this.#key(),
        this.#group(),
        this.#odd(this.#random.pick(['SILENT', 'silent', 'FAIL', 'FATAL']), 'x'),
      ],
      ...this.#shuffled(
        this.#counted(),
        this.#maybe(0.3, 'FORCE'),
        this.#maybe(0.2, 'RETRYCOUNT', this.#random.pick([0, 5, -1, 'x', HIGHEST])),
      ),
    ]),
    ...Array.from({ length: 2 }, () => () => this.#readGroup('CLAIM', this.#odd(LONG_IDLE_MS, -1, 'x', 1e14, HIGHEST))),
    ...Array.from({ length: 3 }, () => () => [
      ...['XADD', this.#key(), 'NOMKSTREAM'],
      ...this.#shuffled(
        this.#random.chance(0.5) ? ['IDMP', ...this.#producer()] : ['IDMPAUTO', this.#producer()[0]!],
        this.#maybe(0.1, ...this.#policy(), ...this.#trim()),
      ),
      ...[this.#odd('*', `${this.#ms}-*`), ...this.#fields()],
    ]),
    () => ['XIDMPRECORD', this.#key(), ...this.#producer(), this.#id()],
    () => [
      ...['XCFGSET', this.#key()],
      ...this.#shuffled(
        this.#maybe(0.3, 'IDMP-DURATION', this.#random.pick([100, 100, 86_400, 86_401, 0, 'x'])),
        this.#maybe(0.5, 'IDMP-MAXSIZE', this.#random.pick([4, 4, 4, 4, 100, 10_001, -1])),
      ),
    ],
  ];
}

/** Blanks the nodes of the tree, which is another one here. */
export const withoutNodes = (reply: string): string => reply.replace(/(radix-tree-nodes\r\n):\d+/, '$1');

function withoutTimes(reply: string, [name]: Command): string {
  const blanked = withoutNodes(reply)
    .replace(/:\d{13}\r\n/g, ':long\r\n')
    .replace(/\n(idle|inactive)\r\n:\d+/g, '$1');
  return name === 'XPENDING' ? blanked.replace(/\n:\d+\r\n:/g, '\n:short\r\n:') : blanked;
}

/** Blanks a group's lag, which Valkey estimates otherwise than Redis. */
const withoutLag = (reply: string): string => reply.replace(/\n(entries-read|lag)\r\n[^\r]+/g, '$1');

const UNUSED = {
  'idmp-duration': 100,
  'idmp-maxsize': 100,
  'pids-tracked': 0,
  'iids-tracked': 0,
  'iids-added': 0,
  'iids-duplicates': 0,
};
const field = (name: string, value: number): string => `$${name.length}\r\n${name}\r\n:${value}\r\n`;
const UNUSED_FIELDS = Object.entries(UNUSED)
  .map(([name, value]) => field(name, value))
  .join('');

/** Removes the fields of XINFO STREAM that Holdfast leaves out while a stream does not use them. */
export const withoutUnused = (reply: string): string =>
  reply
    .replace(UNUSED_FIELDS, '')
    .replaceAll(field('nacked-count', 0), '')
    .replace(/^[*%]\d+(\r\n\$6\r\nlength)/, '$1')
    .replace(/[*%]\d+(\r\n\$4\r\nname\r\n\$2\r\ng\d)/g, '$1');

/** Small blocks fill and go all the time. */
export const BLOCK_ENTRIES = 4;
const options = ['--stream-node-max-entries', String(BLOCK_ENTRIES)];

/** Returns a source of all commands, including trims in which Redis 8.8.0 has faults. */
export function anyStreamCommands(random: Prng): () => Command {
  const { common, ofRedis } = new StreamCommands(random);
  const makers = [...common, ...ofRedis];
  return () => random.pick(makers)();
}

/** Returns whether Redis 8.8.0 may end this trim early, or keep a block that it has emptied. */
function mayMeetFault(command: Command): boolean {
  const has = (word: string): boolean => command.some((arg) => String(arg).toUpperCase() === word);
  return has('MINID') ? !has('~') || has('DELREF') || has('ACKED') : has('MAXLEN') && has('ACKED');
}

export const REDIS_STREAMS = {
  name: 'streams of Redis 8',
  server: REDIS_8,
  options,
  commands: (random) => {
    const next = anyStreamCommands(random);
    return function allowed(): Command {
      const command = next();
      return mayMeetFault(command) ? allowed() : command;
    };
  },
  comparable: (reply, command) => withoutUnused(withoutTimes(reply, command)),
} satisfies Family;

export const VALKEY_STREAMS = {
  name: 'streams of Valkey 9',
  server: VALKEY_9,
  // These forms leave out the fields of XINFO STREAM that Valkey lacks.
  ownOptions: ['--reply-forms', 'redis-7'],
  commands: (random) => {
    const { common } = new StreamCommands(random);
    return () => random.pick(common)();
  },
  comparable: (reply, command) => withoutLag(withoutTimes(reply, command)),
} satisfies Family;

export const STREAM_FAMILIES: readonly Family[] = [REDIS_STREAMS, VALKEY_STREAMS];
