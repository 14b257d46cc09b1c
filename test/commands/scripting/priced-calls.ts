// Calls of every command that scripts may call, and values of several shapes for them to work on.
import { Prng } from '../../../src/base/prng.ts';
import { CallableCommands } from '../../../src/commands/scripting/callable.ts';
import type { CommandSpec } from '../../../src/commands/spec.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { LOCAL_READS, READS, type Arg, WRITES } from '../../snapshots/any-command.ts';

export interface Shape {
  readonly name: string;
  readonly elements: number;
  /** Bytes that each element has besides its name. Strings and documents are as long as all elements together. */
  readonly padding: number;
}

export const SHAPES: readonly Shape[] = [
  { name: 'small', elements: 14, padding: 0 },
  { name: 'packed', elements: 120, padding: 30 },
  { name: 'many', elements: 2000, padding: 0 },
  { name: 'wide', elements: 140, padding: 2000 },
];

/** First letters of the keys in any-command.ts, and of those with places and with numbers. */
export const PREFIXES = ['s', 'h', 'z', 'set', 'l', 'x', 'hll', 'bf', 'j', 'sug', 'geo', 'numbers'];

const times = (count: number, make: (i: number) => Arg[]): Arg[] =>
  Array.from({ length: count }, (_, i) => make(i)).flat();

/** Returns the commands that make one value of each kind, named by its prefix. */
export function valuesOf({ elements, padding }: Shape): Arg[][] {
  // The first elements are those that the calls name.
  const name = (letter: string, i: number): string => `${letter}${i}${i < 7 ? '' : '-'.repeat(padding)}`;
  const element = (i: number): Arg[] => [i % 2 === 0 ? i / 2 : name('e', i >> 1)];
  const rest = JSON.stringify(times(elements, (i) => [name('v', i)]));
  return [
    ['SET', 's', 'v'.repeat(elements * (10 + padding))],
    ['HSET', 'h', ...times(elements, (i) => [name('f', i), i])],
    ['ZADD', 'z', ...times(elements, (i) => [i, name('m', i)])],
    ['SADD', 'set', ...times(elements, element)],
    ['RPUSH', 'l', ...times(elements, element)],
    ['RPUSH', 'numbers', ...times(elements, (i) => [(i * 7919) % elements])],
    ...Array.from({ length: elements }, (_, i) => ['XADD', 'x', `${i + 1}-0`, 'f', name('v', i)]),
    ['XGROUP', 'CREATE', 'x', 'g1', 0],
    ['XGROUP', 'CREATE', 'x', 'g2', 0],
    ['XREADGROUP', 'GROUP', 'g1', 'alice', 'STREAMS', 'x', '>'],
    ['PFADD', 'hll', ...times(elements, element)],
    ['BF.RESERVE', 'bf', '0.01', 10 * elements],
    ...Array.from({ length: elements }, (_, i) => ['FT.SUGADD', 'sug', name('m', i), 1 + (i % 50)]),
    ['JSON.SET', 'j', '$', `{"n":1,"s":"x","t":true,"list":[1,2,3],"o":{},"rest":${rest}}`],
    ['GEOADD', 'geo', ...times(elements, (i) => [13 + i / elements, 37 + ((i * 7) % 100) / 100, name('m', i)])],
  ];
}

/** Calls that visit far more, or far less, than their reply or their value's size shows. Random ones rarely do. */
const EXTREMES = [
  ...['FT.SUGGET sug0 m', 'FT.SUGGET sug0 m12 FUZZY', 'FT.SUGGET sug0 none', 'FT.SUGLEN sug0'],
  `JSON.SET j0 $ [${'0.123456789,'.repeat(200)}1] FPHA FP16`,
  ...[
    'LREM l0 1 0',
    'LREM l0 0 none',
    'LREM l0 -1 none',
    `LREM l0 1 ${'long'.repeat(20)}`,
    'LPOS l0 0',
    'LPOS l0 none',
  ],
  ...[
    'LPOS l0 none MAXLEN 10',
    'LINSERT l0 BEFORE 0 new',
    'LINSERT l0 AFTER none new',
    'LINDEX l0 70',
    'LINDEX l0 900',
  ],
  ...['LSET l0 900 new', 'LRANGE l0 900 901', 'LTRIM l0 1 -1', 'LTRIM l0 0 0', 'LMOVE l0 l0 RIGHT LEFT'],
  ...['BITCOUNT s0 0 1', 'BITPOS s0 0', 'GETRANGE s0 0 1', 'SET s0 v', 'RENAME s0 new', 'EXPIRE s0 100', 'DEL s0'],
  ...['SINTER set0 none', 'SINTERCARD 2 set0 set1 LIMIT 1', 'SDIFF none set0', 'SDIFF set0 set1', 'ZINTER 2 z0 none'],
  ...['ZINTERCARD 2 z0 z1 LIMIT 1', 'ZRANGESTORE new z0 0 0', 'ZRANGESTORE new z0 0 -1', 'ZREMRANGEBYRANK z0 0 900'],
  ...['ZREMRANGEBYRANK z0 0 -2', 'ZPOPMIN z0 1000', 'SPOP set0 1000', 'HGET h0 f0', 'HGET h0 none', 'ZSCORE z0 none'],
  ...['SORT l0 BY nosort LIMIT 0 1', 'SORT numbers0 LIMIT 0 1', 'SORT l0 ALPHA LIMIT 0 1', 'SORT l0 BY w* LIMIT 0 1'],
  ...['KEYS none', 'KEYS *none', 'SCAN 0 COUNT 9999 MATCH none', 'ZSCAN z0 0', 'RESTORE new 0 <dump>'],
  ...['HRANDFIELD h0 -500', 'SRANDMEMBER set0 -500', 'ZRANDMEMBER z0 -500'],
  ...['HSCAN h0', 'SSCAN set0', 'ZSCAN z0'].map((head) => `${head} 0 COUNT 9999 MATCH *none`),
  ...['1 m', '500 km ASC COUNT 1', '500 km COUNT 1 ANY'].map((area) => `GEOSEARCH geo0 FROMMEMBER m0 BYRADIUS ${area}`),
  ...['XPENDING x0 g1 IDLE 99999999 - + 10', 'XGROUP DELCONSUMER x0 g1 alice', 'XAUTOCLAIM x0 g1 bob 99999999 0'],
  ...['XTRIM x0 MAXLEN 1', 'XTRIM x0 MAXLEN 1 DELREF', 'XRANGE x0 99 99', 'XREADGROUP GROUP g2 bob STREAMS x0 >'],
  ...PREFIXES.flatMap((prefix) => [`COPY ${prefix}0 new`, `COPY ${prefix}0 ${prefix}1`, `DUMP ${prefix}0`]),
];

/** Returns the fewest arguments of a command that works on no data. */
function plainCall(name: string, { arity }: CommandSpec): Arg[] {
  const args = name.split('|');
  return [...args, ...Array<string>(Math.max(0, Math.abs(arity) - args.length)).fill('0')];
}

/** Returns calls of all commands that scripts may call: `samples` random ones of each, and the extreme ones. */
export function everyCall(seed: number, samples: number, timeMs: number): string[][] {
  const { table } = DEFINITION;
  const callable = new CallableCommands(table);
  const situation = { random: new Prng(seed), timeMs, appliedIndex: 1 };
  const random = table.specs
    .flatMap((spec) => spec.subcommands ?? [spec])
    .filter((spec) => callable.find(spec) !== undefined)
    .flatMap((spec) => {
      const name = table.fullName(spec);
      const make = WRITES[name] ?? READS[name];
      if (make !== undefined) return Array.from({ length: samples }, () => make(situation));
      if (LOCAL_READS.has(name)) return PREFIXES.map((prefix) => [...name.split('|'), `${prefix}0`]);
      if (spec.keys.first !== 0) throw new Error(`any-command.ts has no call of ${name}`);
      return [plainCall(name, spec)];
    });
  const textOf = (arg: Arg): string => (arg instanceof Uint8Array ? Buffer.from(arg).toString('latin1') : `${arg}`);
  return [...random.map((args) => args.map(textOf)), ...EXTREMES.map((line) => line.split(' '))];
}

/** Returns the keys among the arguments, each with the value that it is a copy of. */
export function keysIn(args: readonly string[]): Array<readonly [key: string, prefix: string]> {
  return args.flatMap((arg) => {
    const prefix = /^([a-z]+)\d$/.exec(arg)?.[1] ?? '';
    return PREFIXES.includes(prefix) ? [[arg, prefix] as const] : [];
  });
}
