// Request of a memcached client, as the parsers of all three protocols give it: one command for the session, and the
// function that translates its reply. A request with several keys becomes one request for each key.
//
// An answer lives until its reply is sent, so it must not keep the request's line or value.
import { KiB } from '../../../base/limits.ts';
import { RELATIVE_SECONDS_MAX } from '../machine/options.ts';
import type { Outcome } from './outcome.ts';

/** Release whose protocol is spoken. Clients choose their commands by it. */
export const MEMCACHED_VERSION = '1.6.18';
export const KEY_BYTES_MAX = 250;
/** Longest data of a client that has not logged in. */
export const LOGIN_BYTES_MAX = 16 * KiB;
/** Key by which older clients of ElastiCache ask for the nodes. */
export const DISCOVERY_KEY = 'AmazonElastiCache:cluster';

export type ArgList = ReadonlyArray<string | Uint8Array>;
export type Fields = ReadonlyArray<readonly [string, string | number]>;

export interface Output {
  /** Writes one byte for each char. */
  rawText(text: string): void;
  raw(bytes: Uint8Array, start: number, end: number): void;
}

export type Answer = (outcome: Outcome, output: Output) => void;

/** Kind of a request for the statistics; `none` needs no data. */
export type RequestKind = 'get' | 'touch' | 'set' | 'cas' | 'incr' | 'decr' | 'delete' | 'flush' | 'auth' | 'none';

export interface Request {
  readonly kind: RequestKind;
  /** Command; text is latin1. */
  readonly args: ArgList;
  readonly answer: Answer;
}

export interface Protocol {
  /** Consumes and returns the next request; undefined while bytes are missing. */
  next(): Request | undefined;
}

/** Connection and node, as the parsers see them. */
export interface RequestHost {
  /** The connection has a user: by a login, by memcached-user, or because the default user needs no password. */
  readonly isLoggedIn: boolean;
  /** Error in place of a demand to log in, while the node does not know its users: it may turn out to need no login. */
  readonly noUsersError: string | undefined;
  /**
   * Judges "name password" in the first `set` of a connection that has a user without a login. right: a user's
   * password, or a token. wrong: the user has other passwords. none: the user has no password. Undefined: no such user.
   */
  credentials(name: string, password: string): 'right' | 'wrong' | 'none' | undefined;
  /** The client has logged in. */
  readonly hasChosenUser: boolean;
  /** True while a write of this connection is not answered. */
  readonly isWriting: boolean;
  wallMs(): number;
  /** Returns the state of an item that this node has now, which may be outdated; undefined if it has none. */
  itemStateOf(key: string): number | undefined;
  /**
   * Returns the function that gives a group of statistics ('': the general ones) at the time of the reply; undefined
   * for an unknown group.
   */
  stats(group: string): (() => Fields) | undefined;
  /** Returns the text of auto discovery: version and nodes, a line each. */
  nodes(): string;
}

export const NOOP: ArgList = ['MEMCACHED', 'NOOP'];
export const QUIT: ArgList = ['QUIT'];

/** Returns a request whose answer needs no command. It still takes its turn among the replies. */
export const inTurn = (answer: Answer, args: ArgList = NOOP): Request => ({ kind: 'none', args, answer });

/** Returns the command that checks the right to a group of `stats`. */
export const statsArgs = (group: string): ArgList => ['MEMCACHED', group === 'reset' ? 'RESETSTAT' : 'STATS'];

/** Returns the command for `flush_all`. */
export function flushArgs(exptime: number, host: RequestHost): ArgList {
  const isNow = exptime <= 0 || (exptime > RELATIVE_SECONDS_MAX && exptime * 1000 <= host.wallMs());
  return isNow ? ['FLUSHDB'] : ['MEMCACHED', 'FLUSH', String(exptime)];
}

/** Returns the command that stores a value. Options that have their default are left out of the log. */
export function storeArgs(
  key: string,
  value: Uint8Array,
  mode: string,
  flags: number,
  exptime: number,
  cas: bigint,
): Array<string | Uint8Array> {
  const args = ['MEMCACHED', 'STORE', key, value];
  if (mode !== 'S') args.push(`M${mode}`);
  if (flags !== 0) args.push(`F${flags}`);
  if (exptime !== 0) args.push(`T${exptime}`);
  if (cas !== 0n) args.push(`C${cas}`);
  return args;
}

/** Returns the request for a value that is too large. A plain set deletes the old value, which is outdated now. */
export function tooLarge(key: string, deletes: boolean, answer: Answer): Request {
  return deletes ? { kind: 'delete', args: ['MEMCACHED', 'REMOVE', key], answer } : inTurn(answer);
}
