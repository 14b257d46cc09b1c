// Reads the URL of a live redis-server or Valkey: redis://[[user]:password@]host[:port], or rediss:// for TLS.
import { OperationalError } from '../base/errors.ts';
import { textOf, type RespAddress, type RespClient } from '../client/resp-client.ts';
import { takeSecret } from './password.ts';
import { takeCredentials } from './target.ts';

export const isServerUrl = (arg: string | undefined): arg is string => arg !== undefined && /^rediss?:\/\//.test(arg);

/** Takes the options for TLS (`--prefix-cacert` and so on) and the password out of the arguments. */
export async function serverOf(url: string, prefix: 'source-' | 'target-', args: string[]): Promise<RespAddress> {
  const credentials = takeCredentials(args, prefix);
  let parsed: URL;
  try {
    parsed = new URL(url);
  } catch (thrown) {
    // Don't show the URL: it may have a password.
    throw new OperationalError(
      'CONFIG',
      'command line: the URL is invalid; write redis://user:password@host:port, with %XX for special ' +
        'characters of the password',
      { cause: thrown },
    );
  }
  const { hostname, pathname, port, protocol } = parsed;
  if (hostname === '' || (pathname !== '' && pathname !== '/'))
    throw new OperationalError(
      'CONFIG',
      'command line: write redis://user:password@host:port, without a database: all databases are copied',
    );
  const user = decoded(parsed.username, 'user');
  const isTls = protocol === 'rediss:';
  if (!isTls && Object.keys(credentials.options).length > 0)
    throw new OperationalError(
      'CONFIG',
      `command line: --${prefix}cacert, --${prefix}cert and --${prefix}key need rediss://`,
    );
  const secret = await takeSecret(args, prefix);
  if (secret !== undefined && parsed.password !== '')
    throw new OperationalError(
      'CONFIG',
      'command line: the password is given both in the URL and by an option; give only one',
    );
  const host = hostname.replace(/^\[(.*)\]$/, '$1');
  return {
    host,
    givenHost: host,
    port: port === '' ? 6379 : Number(port),
    user: user === '' ? undefined : user,
    password: secret ?? decoded(parsed.password, 'password'),
    ...(isTls ? { tls: () => credentials } : {}),
  };
}

/** Shows no part of the text in its error. */
function decoded(text: string, what: 'user' | 'password'): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new OperationalError(
      'CONFIG',
      `command line: the ${what} in the URL has a % that does not begin the code of a UTF-8 character; write %25 for %`,
    );
  }
}

export async function infoOf(client: RespClient, ...sections: readonly string[]): Promise<ReadonlyMap<string, string>> {
  return infoIn(await client.askText('INFO', ...sections));
}

/** Returns the fields of a reply to INFO. */
export function infoIn(text: string): ReadonlyMap<string, string> {
  const lines = text.split(/\r?\n/).filter((line) => /^[^:#]+:/.test(line));
  return new Map(lines.map((line) => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 1)]));
}

/** Returns the keys of each database that has any. */
export const keysOf = async (client: RespClient): Promise<Map<number, number>> =>
  keysIn(await infoOf(client, 'keyspace'));

export function keysIn(info: ReadonlyMap<string, string>): Map<number, number> {
  const keys = new Map<number, number>();
  for (const [name, value] of info)
    if (/^db\d+$/.test(name)) keys.set(Number(name.slice(2)), Number(/^keys=(\d+)/.exec(value)?.[1]));
  return keys;
}

export async function databasesOf(client: RespClient): Promise<number> {
  const reply = await client.ask('CONFIG', 'GET', 'databases');
  const value = reply.kind === 'array' ? reply.items[1] : undefined;
  return value === undefined ? 16 : Number(textOf(value));
}
