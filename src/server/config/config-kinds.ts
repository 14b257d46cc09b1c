// Kinds of directives: how values are read, checked and written. Error texts are those of Redis's CONFIG SET;
// `expected` explains the same in messages about the file.
import { formatNotificationClasses, parseNotificationClasses } from '../../base/notification-classes.ts';
import {
  POPS_AUTO,
  POPS_NONE,
  RELIABLE_POPS_BYTES_MAX,
  REPLICATED_SETTING_ALIASES,
  REPLICATED_SETTING_RANGES,
  ReplicatedSettings,
  type IntegerSettingName,
} from '../../base/replicated-settings.ts';
import { strayByte } from './config-text.ts';
import { CURLY_QUOTE } from './unmeant-text.ts';

export type Parsed<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: string };

export type DirectiveGroup =
  'cluster' | 'network' | 'clients' | 'storage' | 'snapshots' | 'memory' | 'encodings' | 'operation' | 'fixed';

/**
 * Says how the members come to agree on a directive.
 * - node: they need not. Each has its own value.
 * - replicated: the value is machine state (src/base/replicated-settings.ts), and CONFIG SET writes a log record.
 * - compared: each has its own value, and a difference is an alert (src/server/info/directive-alerts.ts).
 */
export type DirectiveScope = 'node' | 'replicated' | 'compared';

export interface Directive<T> {
  readonly group: DirectiveGroup;
  readonly scope: DirectiveScope;
  readonly defaultValue: T;
  /** CONFIG SET may change the directive. */
  readonly runtime: boolean;
  /** CONFIG SET accepts only the present value: Holdfast has no other. */
  readonly fixed: boolean;
  /** CONFIG GET needs the full name, and the example file leaves the directive out. */
  readonly hidden: boolean;
  /** The value is a secret. No log or message shows it; CONFIG GET gives it only by name, to a user with all rights. */
  readonly sensitive: boolean;
  /** Takes several arguments; CONFIG SET splits its value at spaces. */
  readonly multiple: boolean;
  /** Lines of the file add up instead of replacing each other. */
  readonly accumulates: boolean;
  readonly aliases: readonly string[];
  /** Name that the directive once had. It is an error even as a variable, where unknown names are only logged. */
  readonly refusedName?: string;
  readonly docs: string;
  readonly expected: string;
  /** `before`: the value so far, for directives that add to it or change a part. */
  parse(this: void, args: readonly string[], before: T | undefined): Parsed<T>;
  /** Returns the text for CONFIG GET. */
  format(this: void, value: T): string;
  /** Returns the arguments after the name in the file, one list for each line. */
  lines(this: void, value: T): ReadonlyArray<readonly string[]>;
}

/** Values of a set of directives, by name. */
export type ValuesOf<Directives> = {
  -readonly [Name in keyof Directives]: Directives[Name] extends Directive<infer T> ? T : never;
};

export interface Mistake<Name> {
  readonly directive: Name;
  readonly problem: string;
}

/** Rules that relate a feature's directives to others. */
export interface DirectiveRules<Values> {
  /** Changes defaults that follow from other directives. Runs once, when all sources are read. */
  implyDefaults?(values: Values, isGiven: (name: keyof Values) => boolean): void;
  /** `hasObjectStore`: true also for the store in the data directory, which no directive names. */
  mistakes(values: Readonly<Values>, node: { readonly hasObjectStore: boolean }): Iterable<Mistake<keyof Values>>;
}

export interface Options {
  readonly group: DirectiveGroup;
  readonly scope: DirectiveScope;
  readonly docs: string;
  readonly runtime?: boolean;
  readonly hidden?: boolean;
  readonly sensitive?: boolean;
  readonly aliases?: readonly string[];
  readonly refusedName?: string;
}

export interface Peer {
  readonly id: string;
  readonly host: string;
  readonly peerPort: number;
  /** Client port; undefined: the same as this node's. */
  readonly clientPort: number | undefined;
}

export interface BufferLimit {
  readonly hardBytes: number;
  readonly softBytes: number;
  readonly softSeconds: number;
}
export interface BufferLimits {
  readonly normal: BufferLimit;
  readonly replica: BufferLimit;
  readonly pubsub: BufferLimit;
}

const fail = (error: string): { readonly ok: false; readonly error: string } => ({ ok: false, error });
const done = <T>(value: T): Parsed<T> => ({ ok: true, value });

type Codec<T> = Pick<Directive<T>, 'expected' | 'parse' | 'format'> &
  Partial<Pick<Directive<T>, 'lines' | 'multiple' | 'accumulates' | 'fixed'>>;

export function declare<T>(defaultValue: T, options: Options, codec: Codec<T>): Directive<T> {
  return {
    runtime: false,
    hidden: false,
    sensitive: false,
    fixed: false,
    multiple: false,
    accumulates: false,
    lines: (value) => [[codec.format(value)]],
    ...options,
    ...codec,
    aliases: options.aliases ?? [],
    defaultValue,
  };
}

/** Parses a value of one argument. */
function single<T>(parse: (arg: string) => Parsed<T>): (args: readonly string[]) => Parsed<T> {
  return ([arg, ...more]) => (arg === undefined || more.length > 0 ? fail('wrong number of arguments') : parse(arg));
}

export function bool(defaultValue: boolean, options: Options): Directive<boolean> {
  return declare(defaultValue, options, {
    expected: 'yes or no',
    parse: single((arg) => {
      const lower = arg.toLowerCase();
      return lower === 'yes' || lower === 'no' ? done(lower === 'yes') : fail("argument must be 'yes' or 'no'");
    }),
    format: (value) => (value ? 'yes' : 'no'),
  });
}

function inRange(value: number, min: number, max: number): Parsed<number> {
  return value >= min && value <= max ? done(value) : fail(`argument must be between ${min} and ${max} inclusive`);
}

export function int(defaultValue: number, min: number, max: number, options: Options): Directive<number> {
  return declare<number>(defaultValue, options, {
    expected: max === Number.MAX_SAFE_INTEGER ? `a whole number from ${min}` : `a whole number from ${min} to ${max}`,
    parse: single((arg) =>
      /^(0|-?[1-9][0-9]{0,18})$/.test(arg)
        ? inRange(Number(arg), min, max)
        : fail("argument couldn't be parsed into an integer"),
    ),
    format: String,
  });
}

export function octal(defaultValue: number, max: number, options: Options): Directive<number> {
  const form = /^[0-7]{1,8}$/;
  return declare<number>(defaultValue, options, {
    expected: `an octal number from 0 to ${max.toString(8)}`,
    parse: single((arg) => {
      if (!form.test(arg)) return fail("argument couldn't be parsed as an octal number");
      const value = parseInt(arg, 8);
      return value <= max ? done(value) : fail(`argument must be between 0 and ${max.toString(8)} inclusive`);
    }),
    format: (value) => value.toString(8),
  });
}

const UNITS: Readonly<Record<string, number>> = {
  '': 1,
  b: 1,
  k: 1000,
  kb: 1024,
  m: 1000 ** 2,
  mb: 1024 ** 2,
  g: 1000 ** 3,
  gb: 1024 ** 3,
};

/** Reads bytes with redis.conf's units. */
export function parseBytes(arg: string): number | undefined {
  const match = /^([0-9]{1,20})([a-z]{0,2})$/i.exec(arg);
  const unit = match === null ? undefined : UNITS[match[2]!.toLowerCase()];
  return match === null || unit === undefined ? undefined : Number(match[1]) * unit;
}

/** Writes bytes in the largest unit that divides them, as CONFIG REWRITE does. */
export function formatBytes(bytes: number): string {
  for (const unit of ['gb', 'mb', 'kb'])
    if (bytes > 0 && bytes % UNITS[unit]! === 0) return `${bytes / UNITS[unit]!}${unit}`;
  return String(bytes);
}

export function memory(defaultValue: number, min: number, max: number, options: Options): Directive<number> {
  const upTo = max === Number.MAX_SAFE_INTEGER ? '' : ` to ${formatBytes(max)}`;
  return declare<number>(defaultValue, options, {
    expected: `bytes with an optional unit (b, k, kb, m, mb, g, gb), from ${formatBytes(min)}${upTo}`,
    parse: single((arg) => {
      const bytes = parseBytes(arg);
      return bytes === undefined ? fail('argument must be a memory value') : inRange(bytes, min, max);
    }),
    format: String,
    lines: (value) => [[formatBytes(value)]],
  });
}

export interface BytesOrPercent {
  readonly bytes: number;
  readonly percent: number;
}

export function memoryOrPercent(options: Options): Directive<BytesOrPercent> {
  return declare<BytesOrPercent>({ bytes: 0, percent: 0 }, options, {
    expected: 'bytes with an optional unit (b, k, kb, m, mb, g, gb), or 0% to 100%',
    parse: single((arg) => {
      const percent = /^([0-9]{1,3})%$/.exec(arg)?.[1];
      if (percent !== undefined)
        return Number(percent) <= 100
          ? done({ bytes: 0, percent: Number(percent) })
          : fail('percentage argument must be less or equal to 100');
      const bytes = parseBytes(arg);
      return bytes === undefined ? fail('argument must be a memory or percent value') : done({ bytes, percent: 0 });
    }),
    format: ({ bytes, percent }) => (percent > 0 ? `${percent}%` : String(bytes)),
    lines: ({ bytes, percent }) => [[percent > 0 ? `${percent}%` : formatBytes(bytes)]],
  });
}

export function oneOf<E extends string>(
  defaultValue: NoInfer<E>,
  values: readonly E[],
  options: Options,
): Directive<E> {
  return declare<E>(defaultValue, options, {
    expected: `one of ${values.join(', ')}`,
    parse: single((arg) => {
      const value = values.find((candidate) => candidate === arg.toLowerCase());
      return value === undefined ? fail(`argument(s) must be one of the following: ${values.join(', ')}`) : done(value);
    }),
    format: (value) => value,
  });
}

/** Takes one or more of `values`, and keeps them in that order. */
export function someOf(
  defaultValue: readonly string[],
  values: readonly string[],
  options: Options,
): Directive<readonly string[]> {
  return declare(defaultValue, options, {
    expected: `one or more of ${values.join(', ')}`,
    multiple: true,
    parse: (given) => {
      const lower = given.map((arg) => arg.toLowerCase());
      return lower.length > 0 && lower.every((arg) => values.includes(arg))
        ? done(values.filter((value) => lower.includes(value)))
        : fail(`argument(s) must be one of the following: ${values.join(', ')}`);
    },
    format: (value) => value.join(' '),
    lines: (value) => [value],
  });
}

export function text(
  defaultValue: string,
  options: Options & { readonly form?: RegExp; readonly expected?: string },
): Directive<string> {
  const { form, expected = 'a string', ...rest } = options;
  return declare(defaultValue, rest, {
    expected,
    parse: single((arg) => (form === undefined || form.test(arg) ? done(arg) : fail(`argument must be ${expected}`))),
    format: (value) => value,
  });
}

/** Several arguments, of which the last line wins, as for bind. */
export function textList(defaultValue: readonly string[], options: Options): Directive<readonly string[]> {
  return declare(defaultValue, options, {
    expected: 'one or more words',
    multiple: true,
    parse: (given) => done(given.length === 1 && given[0] === '' ? [] : [...given]),
    format: (value) => value.join(' '),
    lines: (value) => [value.length === 0 ? [''] : value],
  });
}

/**
 * Returns why a file, the environment and CONFIG SET would not all take this for the same single pattern, or why it is
 * probably not meant as one. A pattern that matches no key would leave the keys unprotected without a sign.
 */
function patternMistake(pattern: string): string | undefined {
  if (pattern === '') return 'a pattern cannot be empty';
  if (/\s/.test(pattern) || pattern.endsWith('\\'))
    return 'a pattern cannot contain a space or end in a backslash: match that byte with ?';
  if (/^["'#]/.test(pattern)) return `a pattern cannot begin with ${pattern[0]!}: write [${pattern[0]!}] to match it`;
  if (CURLY_QUOTE.test(pattern))
    return 'a pattern cannot begin with a curly quote: leave it out, or match its bytes with ?';
  if (/^(?:yes|no|on|off|true|false)$/i.test(pattern))
    return `the patterns name keys: write auto for job queues, * for all keys, none for no key, or [${pattern[0]!}]${pattern.slice(1)} for that key`;
  if (/(?<!\[),/.test(pattern)) return 'the patterns are separated by spaces: write [,] to match a comma';
  // Node.js gives U+FFFD for bytes of the environment and the command line that are not UTF-8.
  if (strayByte(pattern) !== undefined || pattern.includes('\uFFFD'))
    return 'a pattern must be valid UTF-8: match any other byte with ?';
  return undefined;
}

/**
 * Keywords and glob patterns of `reliable-pops`, kept as one text with single spaces between them. The stored text is
 * empty for `auto`, whereas an empty argument means `none`.
 */
export function keyPatterns(options: Options): Directive<string> {
  const format = (value: string): string => value || POPS_AUTO;
  return declare<string>('', options, {
    expected: `none, or auto and glob patterns without spaces, of up to ${RELIABLE_POPS_BYTES_MAX} bytes together`,
    multiple: true,
    accumulates: true,
    parse: (args, before) => {
      if (args.length === 0) return fail('wrong number of arguments');
      if (args.join(' ') === '') return done(POPS_NONE);
      const given = args.map((arg) => [POPS_AUTO, POPS_NONE].find((keyword) => keyword === arg.toLowerCase()) ?? arg);
      if (given.includes(POPS_NONE))
        return given.length === 1
          ? done(POPS_NONE)
          : fail('the patterns cannot stand beside none: write [n]one for that key');
      const earlier = before === undefined || before === POPS_NONE ? [] : format(before).split(' ');
      const value = [...new Set([...earlier, ...given])].join(' ');
      if (Buffer.byteLength(value) > RELIABLE_POPS_BYTES_MAX)
        return fail(`the patterns must not be longer than ${RELIABLE_POPS_BYTES_MAX} bytes together`);
      const mistake = given.map(patternMistake).find((found) => found !== undefined);
      return mistake === undefined ? done(value === POPS_AUTO ? '' : value) : fail(mistake);
    },
    format,
    lines: (value) => [format(value).split(' ')],
  });
}

/** Classes of keyspace notifications, as letters. */
export function notificationClasses(options: Options): Directive<number> {
  return declare(0, options, {
    expected: 'letters of Ag$lshzxeKEtmdnocaSTIV, or none',
    parse: single((arg) => {
      const classes = parseNotificationClasses(arg);
      return classes === undefined
        ? fail("Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'.")
        : done(classes);
    }),
    format: formatNotificationClasses,
  });
}

/** Lines that are all kept, a text each. */
export function list(options: Options): Directive<readonly string[]> {
  return declare<readonly string[]>([], options, {
    expected: 'words',
    multiple: true,
    accumulates: true,
    parse: (given, before) => done(given.length === 1 && given[0] === '' ? [] : [...(before ?? []), given.join(' ')]),
    format: (value) => value.join(', '),
    lines: (value) => value.map((line) => line.split(' ')),
  });
}

export function fixed(value: string, why: string, aliases: readonly string[] = []): Directive<string> {
  const shown = value === '' ? '""' : value;
  return declare(
    value,
    { group: 'fixed', scope: 'node', runtime: true, aliases, docs: `Always ${shown}: ${why}.` },
    {
      expected: `${shown}, or no such line`,
      fixed: true,
      multiple: true,
      parse: (given) =>
        given.join(' ').toLowerCase() === value ? done(value) : fail(`it is always ${shown} in Holdfast: ${why}`),
      format: (current) => current,
    },
  );
}

const CLASSES: ReadonlyArray<readonly [keyof BufferLimits, string]> = [
  ['normal', 'normal'],
  ['replica', 'slave'],
  ['pubsub', 'pubsub'],
];
const MIB = 1024 * 1024;
const BUFFER_LIMITS_DEFAULT: BufferLimits = {
  normal: { hardBytes: 0, softBytes: 0, softSeconds: 0 },
  replica: { hardBytes: 256 * MIB, softBytes: 64 * MIB, softSeconds: 60 },
  pubsub: { hardBytes: 32 * MIB, softBytes: 8 * MIB, softSeconds: 60 },
};

function parseBufferLimits(given: readonly string[], before: BufferLimits): Parsed<BufferLimits> {
  if (given.length === 0 || given.length % 4 !== 0)
    return fail('Wrong number of arguments in buffer limit configuration.');
  let limits = before;
  for (let i = 0; i < given.length; i += 4) {
    const name = given[i]!.toLowerCase();
    const found = CLASSES.find(([own, redis]) => own === name || redis === name);
    if (found === undefined) return fail('Invalid client class specified in buffer limit configuration.');
    const hardBytes = parseBytes(given[i + 1]!);
    const softBytes = parseBytes(given[i + 2]!);
    if (hardBytes === undefined || softBytes === undefined || !/^[0-9]{1,9}$/.test(given[i + 3]!)) {
      return fail('Error in hard, soft or soft_seconds setting in buffer limit configuration.');
    }
    limits = { ...limits, [found[0]]: { hardBytes, softBytes, softSeconds: Number(given[i + 3]) } };
  }
  return done(limits);
}

export function bufferLimits(options: Options): Directive<BufferLimits> {
  return declare(BUFFER_LIMITS_DEFAULT, options, {
    expected: '<normal|replica|pubsub> <hard bytes> <soft bytes> <soft seconds>, once for each class',
    multiple: true,
    accumulates: true,
    parse: (given, before) => parseBufferLimits(given, before ?? BUFFER_LIMITS_DEFAULT),
    format: (value) =>
      CLASSES.map(
        ([own, redis]) => `${redis} ${value[own].hardBytes} ${value[own].softBytes} ${value[own].softSeconds}`,
      ).join(' '),
    lines: (value) =>
      CLASSES.map(([own]) => [
        own,
        formatBytes(value[own].hardBytes),
        formatBytes(value[own].softBytes),
        String(value[own].softSeconds),
      ]),
  });
}

const PEER_FORM = /^([A-Za-z0-9_-]{1,32})=(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):([0-9]{1,5})(?:\/([0-9]{1,5}))?$/;

function parsePeer(arg: string): Peer | undefined {
  const match = PEER_FORM.exec(arg);
  if (match === null) return undefined;
  const peerPort = Number(match[3]);
  const clientPort = match[4] === undefined ? undefined : Number(match[4]);
  const valid = (port: number | undefined): boolean => port === undefined || (port > 0 && port <= 65535);
  if (!valid(peerPort) || !valid(clientPort)) return undefined;
  return { id: match[1]!, host: match[2]!.replace(/^\[(.*)\]$/, '$1'), peerPort, clientPort };
}

export function formatPeer({ id, host, peerPort, clientPort }: Peer): string {
  return `${id}=${host.includes(':') ? `[${host}]` : host}:${peerPort}${clientPort === undefined ? '' : `/${clientPort}`}`;
}

export function peerList(options: Options): Directive<readonly Peer[]> {
  const form = '<name>=<host>:<peer port>[/<client port>]';
  return declare<readonly Peer[]>([], options, {
    expected: `members as ${form}, separated by commas or spaces`,
    multiple: true,
    accumulates: true,
    parse: (given, before) => {
      const members = given.flatMap((arg) => arg.split(',')).filter((arg) => arg !== '');
      if (members.length === 0) return done([]);
      const peers: Peer[] = [...(before ?? [])];
      for (const member of members) {
        const peer = parsePeer(member);
        if (peer === undefined) return fail(`'${member}' is not of the form ${form}`);
        peers.push(peer);
      }
      return done(peers);
    },
    format: (value) => value.map(formatPeer).join(','),
    lines: (value) => [[value.map(formatPeer).join(',')]],
  });
}

/** Declares a replicated setting, with the default, range and aliases that the machine has for it. */
export function setting(
  name: IntegerSettingName,
  kind: 'count' | 'memory',
  docs: string,
  group: 'encodings' | 'memory' = 'encodings',
): Directive<number> {
  const { min, max } = REPLICATED_SETTING_RANGES[name];
  const aliases = Object.keys(REPLICATED_SETTING_ALIASES).filter((alias) => REPLICATED_SETTING_ALIASES[alias] === name);
  const declare = kind === 'memory' ? memory : int;
  return declare(new ReplicatedSettings()[name], min, max, {
    group,
    scope: 'replicated',
    runtime: true,
    aliases,
    docs,
  });
}
