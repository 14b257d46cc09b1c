// Reads the command line of `holdfast key`.
import { OperationalError } from '../../base/errors.ts';
import type { Moment } from '../../base/moment.ts';
import type { RespAddress } from '../../client/resp-client.ts';
import { hasOption, takeFlag, takeOption, takeWaitMs } from '../../platform/options.ts';
import { environmentConfig } from '../../node/environment-config.ts';
import { parseMoment } from '../moment.ts';
import { takeIgnoreCheckpoints } from '../second-copy.ts';
import { takeSize } from '../size-option.ts';
import { takeTarget } from '../target.ts';
import { ARCHIVE_WAIT_MS } from './past-state.ts';

const LINES_DEFAULT = 100;
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', a: '\x07', b: '\b' };
/** Options without a value that `takeTarget` reads. */
const TARGET_FLAGS = ['--tls', '--any-name', '--askpass'];

export const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);

export interface KeyOrder {
  readonly verb: 'show' | 'restore';
  /** Name of the key, or the pattern. */
  readonly key: Buffer;
  readonly isPattern: boolean;
  readonly db: number;
  readonly at: Moment;
  readonly waitMs: number;
  readonly bytesMax: number | undefined;
  readonly ignoresCheckpoints: boolean;
  readonly linesMax: number;
  readonly isRaw: boolean;
  /** Returns the name under which a key comes back. */
  readonly rename: (name: Uint8Array) => Uint8Array;
  readonly ttlSeconds: number | undefined;
  readonly replaces: boolean;
  readonly isDryRun: boolean;
  /** Live node; undefined only for show. */
  readonly node: RespAddress | undefined;
  /** Arguments for `chooseStore`. */
  readonly store: string[];
}

export async function keyOrderOf([verb, ...args]: readonly string[], nowMs: number): Promise<KeyOrder> {
  if (verb !== 'show' && verb !== 'restore')
    throw wrong(`key ${verb ?? ''} is not a command; use key show or key restore`);
  const bytesOf = takeFlag(args, 'escaped') ? unescaped : (text: string): Buffer => Buffer.from(text);
  const pattern = takeOption(args, 'match');
  const key = pattern ?? (args[0]?.startsWith('--') === false ? args.shift() : undefined);
  if (key === undefined) throw wrong(`key ${verb} needs a key as its first word, or --match PATTERN`);
  const isShow = verb === 'show';
  const isPattern = pattern !== undefined;
  const other = isShow ? undefined : takeOption(args, 'as');
  const order: Omit<KeyOrder, 'node' | 'store'> = {
    verb,
    key: bytesOf(key),
    isPattern,
    db: takeCount(args, 'db') ?? 0,
    at: targetOf(takeOption(args, 'at'), nowMs),
    waitMs: takeWaitMs(args, ARCHIVE_WAIT_MS / 1000),
    bytesMax: takeSize(args, 'memory'),
    ignoresCheckpoints: takeIgnoreCheckpoints(args),
    linesMax: (isShow ? takeCount(args, 'limit') : undefined) ?? LINES_DEFAULT,
    isRaw: isShow && takeFlag(args, 'raw'),
    rename: renaming(other === undefined ? undefined : bytesOf(other), isPattern),
    ttlSeconds: isShow ? undefined : takeCount(args, 'ttl'),
    replaces: !isShow && takeFlag(args, 'replace'),
    isDryRun: !isShow && takeFlag(args, 'dry-run'),
  };
  if (order.isRaw && isPattern) throw wrong('--raw prints one string: it cannot be used with --match');
  const places = await takePlaces(args, verb);
  if (!isShow && places.node === undefined)
    throw wrong("key restore needs --to HOST:PORT, or a node's configuration file");
  return { ...order, ...places };
}

/** A node's configuration names both the node and the store. --to and --store take its place for one of them. */
async function takePlaces(args: string[], verb: string): Promise<Pick<KeyOrder, 'node' | 'store'>> {
  const store = ['store', 'key-file', 'cluster', 'cluster-name', 'shard'].flatMap((name) => {
    const value = takeOption(args, name);
    return value === undefined ? [] : [`--${name}`, value];
  });
  const isValue = (i: number): boolean =>
    args[i - 1]?.startsWith('--') === true && !args[i - 1]!.includes('=') && !TARGET_FLAGS.includes(args[i - 1]!);
  const alone = args.findIndex((arg, i) => !arg.startsWith('--') && !isValue(i));
  const file = takeOption([...args], 'config') ?? args[alone];
  if (file !== undefined && !hasOption(args, 'config')) args.splice(alone, 0, '--config');
  const node = await takeTarget(args);
  if (args[0] !== undefined) throw wrong(`key ${verb} does not accept '${args[0]}' here; see holdfast key --help`);
  if (hasOption(store, 'store')) return { node, store };
  if (file !== undefined) return { node, store: [file, ...store] };
  if (environmentConfig() === undefined) throw wrong(`key ${verb} needs --store URL, or a node's configuration file`);
  return { node, store };
}

function targetOf(text: string | undefined, nowMs: number): Moment {
  const target = parseMoment('at', text, nowMs);
  if (target.kind === 'time' && target.timeMs > nowMs)
    throw wrong(`--at ${text ?? ''} is in the future; check its zone`);
  return target;
}

function takeCount(args: string[], option: string): number | undefined {
  const text = takeOption(args, option);
  if (text !== undefined && !/^\d{1,10}$/.test(text)) throw wrong(`--${option} must be a whole number, not '${text}'`);
  return text === undefined ? undefined : Number(text);
}

function renaming(other: Buffer | undefined, isPattern: boolean): KeyOrder['rename'] {
  if (other === undefined || !isPattern) return (name) => other ?? name;
  const star = other.indexOf('*');
  if (star < 0 || other.includes('*', star + 1))
    throw wrong("with --match, --as needs one * in place of the key's name, such as 'old:*'");
  return (name) => Buffer.concat([other.subarray(0, star), name, other.subarray(star + 1)]);
}

/** Reads the escapes that redis-cli and `log query` print. */
function unescaped(text: string): Buffer {
  const bytes = Buffer.from(text)
    .toString('latin1')
    .replace(/\\(?:x([\dA-Fa-f]{2})|([^]))/g, (_, hex: string | undefined, letter: string) =>
      hex === undefined ? (ESCAPES[letter] ?? letter) : String.fromCharCode(Number.parseInt(hex, 16)),
    );
  return Buffer.from(bytes, 'latin1');
}
