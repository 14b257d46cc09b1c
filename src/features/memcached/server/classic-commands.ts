// memcached's classic text commands, except retrievals (text-protocol.ts). Errors and their order are those of
// memcached 1.6.18.
import { ITEM_BYTES_MAX } from '../../../store/keyspace/item.ts';
import { parseUnsigned } from '../machine/options.ts';
import { Status } from '../machine/outcomes.ts';
import { FAILED } from './outcome.ts';
import {
  type Answer,
  flushArgs,
  inTurn,
  KEY_BYTES_MAX,
  LOGIN_BYTES_MAX,
  MEMCACHED_VERSION,
  QUIT,
  type Request,
  type RequestHost,
  statsArgs,
  storeArgs,
  tooLarge,
} from './request.ts';
import {
  BAD_CHUNK,
  BAD_FORMAT,
  ERROR,
  errorLine,
  line,
  NOT_NUMBER,
  type Parsed,
  parseExptime,
  parseFlags,
  parseLength,
  says,
  silence,
  TOO_LARGE,
  UNAUTHENTICATED,
  unlessFailed,
} from './text-lines.ts';

type Tokens = readonly string[];

export const BAD_EXPTIME = 'CLIENT_ERROR invalid exptime argument';

/** Key that libraries give their login. */
const LOGIN_KEY = 'auth';

/** Modes of MEMCACHED STORE, by command. */
const STORE_MODES: ReadonlyMap<string, string> = new Map([
  ['set', 'S'],
  ['add', 'E'],
  ['replace', 'R'],
  ['append', 'A'],
  ['prepend', 'P'],
  ['cas', 'C'],
]);

/** Returns an answer with this text for success. The other statuses have memcached's own texts. */
const statusLine = (success: string): Answer =>
  unlessFailed(({ status }, output) => output.rawText(`${status === Status.ok ? success : status}\r\n`));

const stored = statusLine('STORED');
const deleted = statusLine('DELETED');
const touched = statusLine('TOUCHED');
const flushed = statusLine('OK');

const counted = unlessFailed(({ status, bytes, start, end }, output) => {
  if (status === Status.ok) output.raw(bytes, start, end);
  else output.rawText(status === Status.notNumber ? NOT_NUMBER : status);
  output.rawText('\r\n');
});

const loggedIn: Answer = ({ status, error }, output) => {
  if (status !== FAILED) output.rawText('STORED\r\n');
  else output.rawText(error.startsWith('WRONGPASS ') ? 'CLIENT_ERROR authentication failure\r\n' : errorLine(error));
};

const isSilent = (tokens: Tokens): boolean => tokens.at(-1) === 'noreply';
const orSilence = (tokens: Tokens, answer: Answer): Answer => (isSilent(tokens) ? silence : answer);
const refuse = (tokens: Tokens, text: string): Request => inTurn(orSilence(tokens, line(text)));

function store(tokens: Tokens, mode: string): Parsed {
  const fixed = mode === 'C' ? 6 : 5;
  if (tokens.length !== fixed && tokens.length !== fixed + 1) return says(ERROR);
  const key = tokens[1]!;
  const flags = parseFlags(tokens[2]!);
  const exptime = parseExptime(tokens[3]!);
  const length = parseLength(tokens[4]!);
  const cas = mode === 'C' ? parseUnsigned(tokens[5]!) : 0n;
  if (length === undefined) return refuse(tokens, BAD_FORMAT);
  if (key.length > KEY_BYTES_MAX || flags === undefined || exptime === undefined || cas === undefined) {
    // memcached reads the data as commands, and so answers a client that wants no reply.
    return isSilent(tokens) ? { length, request: inTurn(silence) } : says(BAD_FORMAT);
  }
  if (length > ITEM_BYTES_MAX)
    return { length, request: tooLarge(key, mode === 'S', orSilence(tokens, line(TOO_LARGE))) };
  const kind = mode === 'C' ? 'cas' : 'set';
  return {
    length,
    finish: (value) =>
      value === undefined
        ? refuse(tokens, BAD_CHUNK)
        : { kind, args: storeArgs(key, value, mode, flags, exptime, cas), answer: orSilence(tokens, stored) },
  };
}

function count(tokens: Tokens, kind: 'incr' | 'decr'): Request {
  if (tokens.length !== 3 && tokens.length !== 4) return says(ERROR);
  if (tokens[1]!.length > KEY_BYTES_MAX) return refuse(tokens, BAD_FORMAT);
  const delta = parseUnsigned(tokens[2]!);
  if (delta === undefined) return refuse(tokens, 'CLIENT_ERROR invalid numeric delta argument');
  const args = ['MEMCACHED', 'COUNT', tokens[1]!, kind === 'incr' ? 'MI' : 'MD', `D${delta}`];
  return { kind, args, answer: orSilence(tokens, counted) };
}

function touch(tokens: Tokens): Request {
  if (tokens.length !== 3 && tokens.length !== 4) return says(ERROR);
  if (tokens[1]!.length > KEY_BYTES_MAX) return refuse(tokens, BAD_FORMAT);
  const exptime = parseExptime(tokens[2]!);
  if (exptime === undefined) return refuse(tokens, BAD_EXPTIME);
  const args = ['MEMCACHED', 'FETCH', tokens[1]!, `T${exptime}`];
  return { kind: 'touch', args, answer: orSilence(tokens, touched) };
}

function remove(tokens: Tokens): Request {
  if (tokens.length < 2 || tokens.length > 4) return says(ERROR);
  // The key itself may be "noreply". Old clients send a time of 0 behind it.
  const options = tokens.slice(2);
  if (!['', '0', 'noreply', '0 noreply'].includes(options.join(' ')))
    return refuse(options, `${BAD_FORMAT}.  Usage: delete <key> [noreply]`);
  if (tokens[1]!.length > KEY_BYTES_MAX) return refuse(options, BAD_FORMAT);
  return { kind: 'delete', args: ['MEMCACHED', 'REMOVE', tokens[1]!], answer: orSilence(options, deleted) };
}

function flush(tokens: Tokens, host: RequestHost): Request {
  if (tokens.length > 3) return says(ERROR);
  const exptime = tokens.length === (isSilent(tokens) ? 2 : 1) ? 0 : parseExptime(tokens[1]!);
  if (exptime === undefined) return refuse(tokens, BAD_EXPTIME);
  return { kind: 'flush', args: flushArgs(exptime, host), answer: orSilence(tokens, flushed) };
}

function stats(group: string, host: RequestHost): Request {
  const fields = host.stats(group);
  if (fields === undefined) return says(ERROR);
  const answer = unlessFailed((_outcome, output) => {
    for (const [name, value] of fields()) output.rawText(`STAT ${name} ${value}\r\n`);
    output.rawText(group === 'reset' ? 'RESET\r\n' : 'END\r\n');
  });
  return inTurn(answer, statsArgs(group));
}

/** Returns the request for auto discovery, whose reply begins with `head`. */
export function discovery(head: string, host: RequestHost): Request {
  return inTurn((_outcome, output) => {
    const text = host.nodes();
    output.rawText(`${head} 0 ${text.length}\r\n${text}\r\nEND\r\n`);
  });
}

export function parseClassic(tokens: Tokens, host: RequestHost): Parsed {
  const name = tokens[0] ?? '';
  const mode = STORE_MODES.get(name);
  if (mode !== undefined) return store(tokens, mode);
  switch (name) {
    case 'incr':
    case 'decr':
      return count(tokens, name);
    case 'touch':
      return touch(tokens);
    case 'delete':
      return remove(tokens);
    case 'flush_all':
      return flush(tokens, host);
    case 'stats':
      return stats(tokens[1] ?? '', host);
    case 'config':
      return tokens.join(' ') === 'config get cluster' ? discovery('CONFIG cluster', host) : says(ERROR);
    case 'version':
      return says(`VERSION ${MEMCACHED_VERSION}`);
    case 'verbosity':
      if (tokens.length !== 2 && tokens.length !== 3) return says(ERROR);
      return refuse(tokens, parseFlags(tokens[1]!) === undefined ? BAD_FORMAT : 'OK');
    case 'quit':
      return inTurn(silence, QUIT);
    default:
      // A web page in a local browser may send a request, with commands as its body.
      return isHttp(tokens) ? inTurn(silence, QUIT) : says(ERROR);
  }
}

const isHttp = (tokens: Tokens): boolean => tokens.at(-1)?.startsWith('HTTP/') === true;

/** Parses a line of a client that has yet to log in: by a `set` of any key, with "user password" as its data. */
export function parseLogin(tokens: Tokens, { noUsersError }: RequestHost): Parsed {
  const name = tokens[0] ?? '';
  if (name === 'quit' || isHttp(tokens)) return inTurn(silence, QUIT);
  const notYet = noUsersError === undefined ? undefined : `SERVER_ERROR ${noUsersError}`;
  const request = refuse(tokens, notYet ?? UNAUTHENTICATED);
  const length = parseLength((name === 'ms' ? tokens[2] : STORE_MODES.has(name) ? tokens[4] : undefined) ?? '');
  if (length === undefined) return request;
  if (name !== 'set' || length > LOGIN_BYTES_MAX) return { length, request };
  const finish = (value: Uint8Array | undefined): Request => {
    if (value === undefined) return refuse(tokens, 'CLIENT_ERROR bad command line termination');
    const space = value.indexOf(0x20);
    if (space < 1) return refuse(tokens, notYet ?? 'CLIENT_ERROR bad authentication token format');
    return logIn(tokens, value, space);
  };
  return { length, finish };
}

function logIn(tokens: Tokens, value: Uint8Array, space: number): Request {
  const args = ['AUTH', value.subarray(0, space), value.subarray(space + 1)];
  return { kind: 'auth', args, answer: orSilence(tokens, loggedIn) };
}

/**
 * Returns the login that a `set` is, if any, on a connection that needs none. Only the data tell a login from a value.
 * One with a wrong password must not be stored either, but a value that merely begins with a user's name should be.
 */
export function loginIn(tokens: Tokens, value: Uint8Array, host: RequestHost): Request | undefined {
  const space = value.length > LOGIN_BYTES_MAX ? -1 : value.indexOf(0x20);
  if (space < 1) return undefined;
  const text = Buffer.from(value).toString('latin1');
  const found = host.credentials(text.slice(0, space), text.slice(space + 1));
  const [, key, flags, exptime] = tokens;
  const hasLoginForm = flags === '0' && exptime === '0' && !isSilent(tokens);
  const isLogin =
    key === LOGIN_KEY ? found !== undefined || hasLoginForm : found === 'right' || (found === 'wrong' && hasLoginForm);
  return isLogin ? logIn(tokens, value, space) : undefined;
}
