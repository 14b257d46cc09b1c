// Generates calls of every command with arguments of every kind: a short valid call, of which one part is made long.
import type { Prng } from '../../../src/base/prng.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { READS, WRITES } from '../../snapshots/any-command.ts';
import type { Reply } from './resp.ts';

export type ArgList = (string | number)[];

/** An argument as COMMAND DOCS of redis-server describes it. */
interface Argument {
  readonly name: string;
  readonly type: string;
  readonly token: string | undefined;
  readonly flags: readonly string[];
  readonly parts: readonly Argument[];
}
export type Grammar = ReadonlyMap<string, { readonly group: string; readonly parts: readonly Argument[] }>;

/**
 * Matches the commands that are never called. They run long self-tests, stop or block the server, close or silence the
 * connection, name files or other hosts, or delete the data.
 */
const LEFT_OUT =
  /^(pfselftest|shutdown|debug|migrate|replicaof|slaveof|sync|psync|replconf|monitor|multi|exec|discard|flushall|flushdb|swapdb|save|bgsave|bgrewriteaof|wait|waitaof|sentinel\|.*|holdfast\|.*|memcached\|.*|module\|.*|cluster\|(meet|failover|forget|replicate|reset)|client\|(reply|pause|kill)|config\|rewrite|acl\|(load|save)|script\|(debug|kill)|function\|kill)$/;

const TEXTS: Readonly<Record<string, (length: number) => string>> = {
  equal: (length) => 'x'.repeat(length),
  'almost equal': (length) => `${'x'.repeat(length - 1)}y`,
  digits: (length) => '1'.repeat(length),
  decimals: (length) => `0.${'3'.repeat(length - 2)}`,
  zeros: (length) => `${'0'.repeat(length - 1)}1`,
  exponent: (length) => `1e${'0'.repeat(length - 3)}x`,
  'line ends': (length) => '\r\n'.repeat(length / 2),
  spaces: (length) => `${' '.repeat(length - 1)}1`,
  stars: (length) => `${'*x'.repeat(length / 2 - 1)}y`,
  questions: (length) => `*${'?'.repeat(length - 2)}y`,
  classes: (length) => `${'[x-'.repeat(length / 3)}`,
  backslashes: (length) => '\\'.repeat(length),
  brackets: (length) => '['.repeat(length),
  parentheses: (length) => `return ${'('.repeat(length)}`,
  objects: (length) => '{"a":'.repeat(length / 5),
  negations: (length) => `return ${'not '.repeat(length / 4)}1`,
  sums: (length) => `return 1${' - 1 * 2'.repeat(length / 8)}`,
  zeroBytes: (length) => '\0'.repeat(length),
  highBytes: (length) => '\xff\x91'.repeat(length / 2),
};

/** Scripts that take two arguments. */
const SCRIPTS = [
  'tonumber(ARGV[1])',
  'ARGV[1] == ARGV[2] .. ""',
  'ARGV[1] < ARGV[2]',
  'cjson.decode(ARGV[1])',
  'cjson.encode(ARGV)',
  'cmsgpack.unpack(ARGV[1])',
  'cmsgpack.pack(ARGV)',
  'string.find(ARGV[1], ARGV[2], 1, true)',
  'string.find(ARGV[1], "x-y")',
  'string.gsub(ARGV[1], "%s+$", "")',
  'string.gsub(ARGV[1], ".", "%0%0")',
  'string.format("%s%q", ARGV[1], ARGV[2])',
  'string.reverse(ARGV[1])',
  'string.upper(ARGV[1])',
  'ARGV[1] + 1',
  'loadstring(ARGV[1])',
  'redis.sha1hex(ARGV[1])',
  'struct.unpack("s", ARGV[1])',
  'redis.error_reply(ARGV[1])',
  'redis.status_reply(ARGV[1])',
  '{err = ARGV[1]}',
  'table.concat(ARGV, ARGV[1])',
  'redis.log(redis.LOG_DEBUG, ARGV[1])',
  'string.byte(ARGV[1], 1, 7000)',
  '({pcall(error, ARGV[1])})[2]',
  'redis.sha1hex(ARGV[1]:rep(10))',
  'bit.tohex(ARGV[1])',
  'string.len(ARGV[1] .. ARGV[2])',
].map((expression) => `local r for i = 1, 20 do r = ${expression} end return r`);

/** Meaningful values for arguments, by the argument's name. */
const NAMED: Readonly<Record<string, readonly string[]>> = {
  username: ['ann'],
  rule: ['on', '~a*', '+get', '-@write', '(+set ~c)', '>word', '&news'],
  protover: ['2', '3'],
  'command-name': ['get', 'zadd'],
  command: ['get', 'zadd'],
  password: ['word'],
};
const KEY_PREFIXES: Readonly<Record<string, string>> = {
  string: 's',
  bitmap: 's',
  hash: 'h',
  list: 'l',
  set: 'set',
  'sorted-set': 'z',
  geo: 'z',
  stream: 'x',
  hyperloglog: 'hll',
  bf: 'bf',
};

const isWhole = (arg: string | number | undefined): boolean => /^-?\d{1,9}$/.test(String(arg));
const isPairs = (reply: Reply | undefined): reply is readonly Reply[] => Array.isArray(reply);
function fieldsOf(reply: Reply | undefined): Map<string, Reply> {
  const pairs = isPairs(reply) ? reply : [];
  return new Map(
    pairs.flatMap((name, i): [string, Reply][] => (i % 2 === 0 ? [[textOf(name), pairs[i + 1] ?? null]] : [])),
  );
}
const textOf = (reply: Reply | undefined): string => (typeof reply === 'string' ? reply : '');
const items = (reply: Reply | undefined): readonly Reply[] => (isPairs(reply) ? reply : []);

function argumentOf(reply: Reply): Argument {
  const fields = fieldsOf(reply);
  const token = fields.get('token');
  return {
    name: textOf(fields.get('name')),
    type: textOf(fields.get('type')),
    token: token === undefined ? undefined : textOf(token),
    flags: items(fields.get('flags')).map(textOf),
    parts: items(fields.get('arguments')).map(argumentOf),
  };
}

/** Reads the reply to COMMAND DOCS. */
export function grammarOf(docs: Reply): Grammar {
  const grammar = new Map<string, { group: string; parts: Argument[] }>();
  const add = (all: Reply | undefined): void => {
    for (const [name, about] of fieldsOf(all)) {
      const fields = fieldsOf(about);
      grammar.set(name, { group: textOf(fields.get('group')), parts: items(fields.get('arguments')).map(argumentOf) });
      add(fields.get('subcommands'));
    }
  };
  add(docs);
  return grammar;
}

const arities = new Map(
  DEFINITION.table.specs.flatMap(
    ({ name, arity, subcommands }) =>
      subcommands?.map((sub) => [`${name}|${sub.name}`, sub.arity] as const) ?? [[name, arity] as const],
  ),
);

/** The full names of the commands that `anyCall` can call. */
export function callable(grammar: Grammar): string[] {
  return [...arities.keys()].filter(
    (name) => !LEFT_OUT.test(name) && (name in WRITES || name in READS || grammar.has(name)),
  );
}

function valueOf({ type, name }: Argument, group: string, random: Prng): string | number {
  const named = NAMED[name];
  if (named !== undefined) return random.pick(named);
  switch (type) {
    case 'key':
      return `${KEY_PREFIXES[group] ?? random.pick(['s', 'h', 'z', 'set', 'l', 'x'])}${random.below(8)}`;
    case 'integer':
      return random.pick([0, 1, 2, -1, 10, 1000]);
    case 'double':
      return random.pick([1.5, -3, 100]);
    case 'unix-time':
      return 4_000_000_000_000;
    case 'pattern':
      return random.pick(['*', 's*', '*x*']);
    default:
      return random.pick(['f1', 'm1', 'x', '1', 'abc', '0-0', '-', '+']);
  }
}

/**
 * Generates arguments from their description. If `many` is above 0, one repeatable argument appears that many times,
 * and its count argument matches.
 */
function argsOf(parts: readonly Argument[], group: string, random: Prng, many: number): ArgList {
  const args: ArgList = [];
  const multiple = parts.filter(({ flags }) => flags.includes('multiple'));
  const long = many > 0 && multiple.length > 0 ? random.pick(multiple) : undefined;
  for (const part of parts) {
    if (part.flags.includes('optional') && part !== long && random.chance(0.5)) continue;
    const times = part === long ? many : part.flags.includes('multiple') ? random.between(1, 3) : 1;
    const isNumbered = part === long && random.chance(0.7);
    if (times > 1 && isWhole(args.at(-1))) args[args.length - 1] = times;
    for (let i = 0; i < times; i++) {
      if (part.token !== undefined && (i === 0 || part.flags.includes('multiple_token'))) args.push(part.token);
      if (part.type === 'pure-token') continue;
      const inner = part.type === 'oneof' ? [{ ...random.pick(part.parts), flags: [] }] : part.parts;
      const value =
        inner.length > 0 ? argsOf(inner, group, random, long === undefined ? many : 0) : [valueOf(part, group, random)];
      for (const arg of value) args.push(isNumbered && typeof arg === 'string' ? arg + i : arg);
    }
  }
  return args;
}

/** Generates a call from redis-server's description of the command. */
const documentedCall = (name: string, grammar: Grammar, random: Prng, many = 0): ArgList => {
  const { parts, group } = grammar.get(name) ?? { parts: [], group: '' };
  return [...name.toUpperCase().split('|'), ...argsOf(parts, group, random, many)];
};

/** Generates a short call of this command, usually valid. */
function shortCall(name: string, grammar: Grammar, random: Prng): ArgList {
  if (name === 'eval' && random.chance(0.7)) return ['EVAL', random.pick(SCRIPTS), 0, 'x', 'x'];
  const make = name.startsWith('acl|') ? undefined : (WRITES[name] ?? READS[name]);
  if (make === undefined || (grammar.has(name) && random.chance(0.4))) return documentedCall(name, grammar, random);
  return make({ random, timeMs: Date.now(), appliedIndex: 1 }).map((arg) =>
    arg instanceof Uint8Array ? Buffer.from(arg).toString('latin1') : arg,
  );
}

/**
 * Repeats some arguments in the middle, identical or numbered, until they fill about `bytes`. Adjusts a preceding
 * count.
 */
function repeated(args: ArgList, from: number, bytes: number, random: Prng): ArgList {
  const first = random.between(from, args.length - 1);
  const slice = args.slice(first, first + random.between(1, 3));
  const times = Math.ceil(bytes / (8 * slice.length));
  const isNumbered = random.chance(0.5);
  const many: ArgList = [];
  for (let i = 0; i < times; i++)
    for (const arg of slice) many.push(isNumbered && typeof arg === 'string' && !/^[A-Z]+$/.test(arg) ? arg + i : arg);
  const head = args.slice(0, first);
  if (first > 1 && isWhole(head[first - 1]) && random.chance(0.7)) head[first - 1] = many.length;
  return [...head, ...many, ...args.slice(first + slice.length)];
}

/** Generates a call with one part of about `bytes`, and says which part that is. */
function longCall(name: string, grammar: Grammar, bytes: number, random: Prng): { how: string; args: ArgList } {
  const takesMany = (arities.get(name) ?? 0) < 0;
  const how = random.pick([
    'short',
    'one',
    'one',
    'two',
    'number',
    ...(takesMany ? ['many', 'many', 'many', 'more'] : []),
  ]);
  if (how === 'many' && grammar.has(name))
    return { how, args: documentedCall(name, grammar, random, Math.ceil(bytes / 8)) };
  const args = shortCall(name, grammar, random);
  const first = name.includes('|') ? 2 : 1;
  if (args.length <= first || how === 'short') return { how: 'short', args };
  if (how === 'many' || how === 'more') return { how, args: repeated(args, first, bytes, random) };
  if (how === 'number')
    return {
      how,
      args: args.map((arg, i) =>
        i >= first && isWhole(arg) && random.chance(0.5) ? random.pick([bytes, -bytes]) : arg,
      ),
    };
  const kind = random.pick(Object.keys(TEXTS));
  const text = TEXTS[kind]!(bytes);
  const at = random.between(first, args.length - 1);
  return {
    how: `${how} of ${kind}`,
    args: args.map((arg, i) => (i === at || (how === 'two' && i === at + 1) ? text : arg)),
  };
}

export interface Call {
  readonly name: string;
  readonly how: string;
  readonly form: 'plain' | 'transaction' | 'script';
  readonly commands: readonly ArgList[];
}

const mayWait = (args: ArgList): boolean => /^B[LRZ]/.test(String(args[0])) || args.includes('BLOCK');

/** Generates a random call: once or repeated, and alone, in a transaction or in a script. */
export function anyCall(names: readonly string[], grammar: Grammar, bytes: number, random: Prng): Call {
  const name = random.pick(names);
  const { how, args } = longCall(name, grammar, bytes, random);
  const length = args.reduce<number>((sum, arg) => sum + String(arg).length + 8, 0);
  const times = random.chance(0.3) ? Math.min(50, Math.ceil(2 ** 21 / length)) : 1;
  // A blocking command goes into a transaction or script, where it does not block. Subscriptions stay outside, because
  // redis-server refuses them there.
  const form = name.endsWith('subscribe')
    ? 'plain'
    : random.pick(
        mayWait(args) ? (['transaction', 'script'] as const) : (['plain', 'plain', 'transaction', 'script'] as const),
      );
  if (form === 'script')
    return {
      name,
      how,
      form,
      commands: [['EVAL', `local r for i = 1, ${times} do r = redis.pcall(unpack(ARGV)) end return r`, 0, ...args]],
    };
  const commands = Array.from({ length: times }, () => args);
  return { name, how, form, commands: form === 'transaction' ? [['MULTI'], ...commands, ['EXEC']] : commands };
}

const shown = (arg: string | number): string =>
  String(arg).length > 90
    ? `${JSON.stringify(String(arg).slice(0, 16))}…${String(arg).length} bytes`
    : JSON.stringify(arg);

/** Describes a call in one short line. */
export function described({ commands, form }: Call): string {
  const args = commands[form === 'transaction' ? 1 : 0] ?? [];
  const more = args.length > 14 ? ` … ${args.length} words` : '';
  return `${commands.length > 1 ? `${commands.length} times ` : ''}${form}: ${args.slice(0, 14).map(shown).join(' ')}${more}`;
}

/** Returns commands that fill the keys used by calls with values of about `bytes`. */
export function filling(bytes: number): ArgList[] {
  const count = Math.ceil(bytes / 16);
  const commands: ArgList[] = [['FLUSHALL']];
  const fill = (head: ArgList, element: (i: number) => ArgList): void => {
    for (let from = 0; from < count; from += 10_000) {
      commands.push([
        ...head,
        ...Array.from({ length: Math.min(10_000, count - from) }, (_, i) => element(from + i)).flat(),
      ]);
    }
  };
  ['equal', 'equal', 'almost equal', 'digits', 'zeroBytes', 'stars'].forEach((kind, i) =>
    commands.push(['SET', `s${i}`, TEXTS[kind]!(bytes)]),
  );
  fill(['HSET', 'h0'], (i) => [`f${i}`, i]);
  fill(['HSET', 'h1'], (i) => [`f${i}`, `value ${i}`]);
  fill(['ZADD', 'z0'], (i) => [i, `m${i}`]);
  fill(['ZADD', 'z1'], (i) => [1, `m${i}`]);
  fill(['SADD', 'set0'], (i) => [i]);
  fill(['SADD', 'set1'], (i) => [`e${i}`]);
  fill(['RPUSH', 'l0'], (i) => [i]);
  fill(['RPUSH', 'l1'], () => ['e1']);
  fill(['PFADD', 'hll0'], (i) => [i]);
  fill(['MSET'], (i) => [`many${i}`, i]);
  commands.push(['RPUSH', 'l2', ...['equal', 'almost equal', 'digits'].map((kind) => TEXTS[kind]!(bytes))]);
  commands.push(['HSET', 'h2', 'f1', TEXTS['equal']!(bytes), 'f2', TEXTS['digits']!(bytes)]);
  commands.push([
    'GEOADD',
    'z2',
    ...Array.from({ length: Math.min(count, 10_000) }, (_, i): ArgList => [
      13 + i / 5000,
      37 + i / 7000,
      `m${i}`,
    ]).flat(),
  ]);
  commands.push([
    'EVAL',
    `for i = 1, ${Math.ceil(count / 4)} do redis.call('XADD', 'x0', i .. '-0', 'f1', i) end redis.call('XGROUP', 'CREATE', 'x0', 'g1', '0') redis.call('XREADGROUP', 'GROUP', 'g1', 'alice', 'STREAMS', 'x0', '>') return 1`,
    0,
  ]);
  return commands;
}
