// Random requests for all three of memcached's protocols: mostly valid, often odd.
//
// They leave out what docs/memcached.md lists as different. Times are far apart, so that no reply depends on a clock.
import type { Prng } from '../../../src/base/prng.ts';
import { numbers, packet } from './packets.ts';

/** Gives the request for one server, with the cas that its key has there. */
export type Written = (cas: bigint) => string;

export interface AnyRequest {
  readonly key: string;
  readonly isBinary: boolean;
  readonly written: Written;
}

export const KEYS = ['a', 'b', 'noreply', 'k'.repeat(250), '\xfe\x01'];
const LONG_KEY = 'k'.repeat(251);
const VALUES = [
  '',
  '0',
  '9',
  '10',
  '007',
  ' 5',
  '5 x',
  '+3',
  '-1',
  '-0',
  '1.5',
  'abc',
  'a\r\nb',
  '\0\xff',
  'v'.repeat(5000),
];
const COUNTERS = ['18446744073709551615', '18446744073709551616', '9223372036854775808'];
const EXPTIMES = [0, 0, 0, 0, 100_000, 100_000, 500_000, 2_592_000, 2_592_001, 2_100_000_000];
const NOT_NUMBERS = ['x', '1x', '-', '1.5', '0x10', '99999999999999999999999'];
/** Stands for the key's cas, for a higher one, and for a lower one. */
const CAS_PLACEHOLDERS: Readonly<Record<string, bigint>> = { '{cas}': 0n, '{more}': 1000n, '{less}': -1n };

class TextMaker {
  readonly #random: Prng;
  readonly #key: string;

  constructor(random: Prng, key: string) {
    this.#random = random;
    this.#key = key;
  }

  #or(...tokens: readonly (string | number)[]): string {
    return String(this.#random.pick(this.#random.chance(0.03) ? NOT_NUMBERS : tokens));
  }

  readonly #exptime = (): string => this.#or(...EXPTIMES, -1, '+100000');
  readonly #flags = (): string => this.#or(0, 1, 65_536, 4_294_967_295, -1, '007');
  readonly #delta = (): string => this.#or(0, 1, 1, 5, 100, -1, '+2', ...COUNTERS);
  readonly #cas = (): string => this.#or('{cas}', '{cas}', '{cas}', '{more}', '{less}', 0, COUNTERS[0]!);

  /** Returns a line with more blanks, fewer or more tokens, or another line end, now and then. */
  #line(...tokens: readonly string[]): string {
    const random = this.#random;
    const all = [...tokens];
    if (random.chance(0.02)) all.pop();
    if (random.chance(0.02)) all.push('extra');
    const blank = (): string => (random.chance(0.03) ? '  ' : ' ');
    return all.reduce((line, token) => line + blank() + token) + random.pick(['\r\n', '\r\n', '\r\n', '\n', ' \r\n']);
  }

  /** Returns a length and the block, which may have another length. */
  #block(): readonly [string, string] {
    const random = this.#random;
    const value = random.pick(random.chance(0.9) ? VALUES : COUNTERS);
    const length = value.length + (random.chance(0.04) ? random.pick([-1, 1, 3]) : 0);
    return [this.#or(length), `${value}\r\n`];
  }

  classic(): string {
    const random = this.#random;
    const key = this.#key;
    const maybeSilent = (): string[] => (random.chance(0.15) ? ['noreply'] : []);
    const keys = (): string[] => [key, ...Array.from({ length: random.pick([0, 0, 2, 30]) }, () => random.pick(KEYS))];
    const name = random.pick(
      'set set set add replace append prepend cas cas get gets gat gats incr decr touch delete other'.split(' '),
    );
    switch (name) {
      case 'get':
      case 'gets':
        return this.#line(name, ...keys());
      case 'gat':
      case 'gats':
        return this.#line(name, this.#exptime(), ...keys());
      case 'incr':
      case 'decr':
        return this.#line(name, key, this.#delta(), ...maybeSilent());
      case 'touch':
        return this.#line(name, key, this.#exptime(), ...maybeSilent());
      case 'delete':
        return this.#line(name, key, ...random.pick([[], [], [], ['0'], ['5']]), ...maybeSilent());
      case 'other':
        return `${random.pick(OTHER_LINES)}\r\n`;
      default:
        return this.#store(name);
    }
  }

  #store(name: string): string {
    const [length, block] = this.#block();
    const tokens = [name, this.#key, this.#flags(), this.#exptime(), length, ...(name === 'cas' ? [this.#cas()] : [])];
    const isWellFormed = this.#key !== LONG_KEY && tokens.slice(2).every((token) => /^(\d{1,10}|\{\w+\})$/.test(token));
    return (
      (isWellFormed && this.#random.chance(0.15) ? `${tokens.join(' ')} noreply\r\n` : this.#line(...tokens)) + block
    );
  }

  meta(): string {
    const random = this.#random;
    const name = random.pick(['mg', 'mg', 'mg', 'ms', 'ms', 'md', 'ma']);
    const usual = { mg: 'cfkqstuvONRT', ms: 'ckqCFIMOT', md: 'kqCIIOT', ma: 'ckqtvCDJMNOT' }[name]!;
    const letters = new Set(Array.from({ length: random.below(6) }, () => random.pick([...usual])));
    if (random.chance(0.05)) letters.add(random.pick([...'cfkqstuvCDFIJLMNOPRTxZ\x80']));
    const flags = [...letters].map((letter) => this.#flag(name, letter));
    if (random.chance(0.02)) flags.push(random.pick(['v', 'k', 'T1x']));
    let key = this.#key;
    if (random.chance(0.1)) {
      key = random.chance(0.8) ? Buffer.from(key, 'latin1').toString('base64') : random.pick(ODD_BASE64);
      flags.push('b');
    }
    if (name !== 'ms') return this.#line(name, key, ...flags);
    const [length, block] = this.#block();
    return this.#line(name, key, length, ...flags) + block;
  }

  #flag(name: string, letter: string): string {
    switch (letter) {
      case 'T':
        // memcached forgets the T of an `ma` if it has to move the counter. A time in the past would show that.
        return letter + (name === 'ma' ? this.#or(0, 100_000, 500_000) : this.#exptime());
      case 'N':
        return letter + this.#exptime();
      case 'R':
        return letter + this.#or(0, 10, 300_000, 2_000_000);
      case 'C':
        return letter + this.#cas();
      case 'D':
      case 'J':
        return letter + this.#delta();
      case 'F':
        return letter + this.#flags();
      case 'M':
        return letter + this.#or(...(name === 'ma' ? 'ID+-' : 'SERAP'));
      case 'O':
        return letter + this.#random.pick(['', '123', 'o'.repeat(31)]);
      default:
        return letter;
    }
  }
}

const ODD_BASE64 = ['YQ', 'YQ=', 'Y===', '====', 'Y.Q==', 'YQ==YQ==', 'Y=Q=', '!'];
const OTHER_LINES = [
  ...[
    '',
    ' ',
    'x',
    'mz',
    'mn',
    'mn x',
    'mg',
    'ms',
    'ms a',
    'md',
    'ma',
    'me',
    'me none',
    'get',
    'gat',
    'gat 1',
    'GET a',
  ],
  ...['flush_all', 'flush_all 0', 'flush_all -1', 'flush_all noreply', 'flush_all x', 'flush_all 0 0 0', 'quit'],
  ...['verbosity', 'verbosity 0', 'verbosity x', 'verbosity 0 noreply', 'stats none', 'get a\0b', '  get a', 'delete'],
  ...['POST / HTTP/1.1', `mg a O${'o'.repeat(32)}`, `md none O${'o'.repeat(32)}`, `mg a ${'P '.repeat(18)}`],
];

function binary(random: Prng, key: string): Written {
  const exptime = random.pick(EXPTIMES);
  const value = random.pick(VALUES);
  const counter = numbers(BigInt(random.pick([0, 1, 7, COUNTERS[0]!])), 40n, random.pick([exptime, 0xffff_ffff]));
  const [opcodes, parts] = random.pick([
    [[0x00, 0x09, 0x0c, 0x0d, 0x04, 0x14], { key }],
    [[0x01, 0x01, 0x02, 0x03, 0x11, 0x12, 0x13], { key, value, extras: numbers(random.uint32(), exptime) }],
    [[0x0e, 0x0f, 0x19, 0x1a], { key, value }],
    [[0x05, 0x06, 0x15, 0x16], { key, extras: counter }],
    [[0x1c, 0x1d, 0x1e, 0x23, 0x24], { key, extras: numbers(exptime) }],
    [[0x0a, 0x0a, 0x07, 0x17, 0x08, 0x18, 0x1b, 0x55], {}],
  ] as const);
  const opcode = random.pick(opcodes);
  const odd = random.chance(0.05) && 'key' in parts ? random.pick([{ key: '' }, { extras: 'xx' }]) : {};
  const opaque = random.uint32();
  const offset = random.pick([undefined, undefined, undefined, 0n, 1000n]);
  return (cas) => packet(opcode, { ...parts, ...odd, opaque, cas: offset === undefined ? 0n : cas + offset });
}

export function anyRequest(random: Prng): AnyRequest {
  const key = random.chance(0.02) ? LONG_KEY : random.pick(KEYS);
  if (random.chance(0.25)) return { key, isBinary: true, written: binary(random, key) };
  const maker = new TextMaker(random, key);
  const text = random.chance(0.5) ? maker.classic() : maker.meta();
  const written: Written = (cas) =>
    text.replace(/\{\w+\}/g, (placeholder) => String(cas + CAS_PLACEHOLDERS[placeholder]!));
  return { key, isBinary: false, written };
}
