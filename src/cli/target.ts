// Reads from the command line which node a command is for: --to HOST:PORT or --config FILE, the login, and redis-cli's
// options for TLS. With neither, it is the node that the environment configures, as inside its container.
import { readFileSync } from 'node:fs';
import type { SecureContextOptions } from 'node:tls';
import { errorText, OperationalError } from '../base/errors.ts';
import { parseAddress, type RespAddress } from '../client/resp-client.ts';
import { nodeConfigFiles } from '../node/config-files.ts';
import { environmentConfig } from '../node/environment-config.ts';
import { loadConfig } from '../node/load-config.ts';
import { ownClientAddress } from '../node/snapshotter/members.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { savedText } from '../platform/text-file.ts';
import type { TlsCredentials } from '../platform/tls-dial.ts';
import { takeSecret } from './password.ts';

/** Same variable as redis-cli's. */
const PASSWORD_VARIABLE = 'REDISCLI_AUTH';

/** Returns undefined if no node is named. */
export async function takeTarget(args: string[], option: 'to' | 'from' = 'to'): Promise<RespAddress | undefined> {
  const at = takeOption(args, option);
  const config = takeOption(args, 'config');
  // An address alone may be any server's, which must not get the password of the environment's node.
  const loaded =
    config !== undefined ? loadConfig(nodeConfigFiles, config, []) : at === undefined ? environmentConfig() : undefined;
  if (at === undefined && loaded === undefined) return undefined;
  const credentials = takeCredentials(args, '');
  const isTls = takeFlag(args, 'tls');
  if (!isTls && Object.keys(credentials.options).length > 0)
    throw new OperationalError('CONFIG', 'command line: --cacert, --cert and --key need --tls');
  const own = loaded === undefined ? undefined : ownClientAddress(loaded.values);
  const named = at === undefined ? own! : { ...parseAddress(at, ''), tls: own?.tls };
  return {
    ...named,
    ...(isTls ? { tls: () => credentials, givenHost: named.host } : {}),
    ...(await takeLogin(args, own)),
  };
}

type Login = Pick<RespAddress, 'user' | 'password' | 'passwordFrom'>;

/** `own`: login from the named configuration. */
async function takeLogin(args: string[], own: Login | undefined): Promise<Login> {
  const user = takeOption(args, 'user');
  const shown = takeOption(args, 'password');
  const secret = await takeSecret(args, '');
  if (shown !== undefined && secret !== undefined)
    throw new OperationalError(
      'CONFIG',
      'command line: --password: another option also gives the password; give only one',
    );
  const password = shown ?? secret;
  if (password !== undefined) return { user, password };
  return user === undefined && own !== undefined
    ? { user: own.user, password: own.password }
    : { user, ...passwordInEnvironment() };
}

function passwordInEnvironment(): Login {
  const password = process.env[PASSWORD_VARIABLE] ?? '';
  return password === '' ? { password } : { password, passwordFrom: PASSWORD_VARIABLE };
}

/** Takes `--prefix-cacert` and the other options for TLS out of the arguments, and reads their files. */
export function takeCredentials(args: string[], prefix: string): TlsCredentials {
  const options = {
    ...fileOf(args, `${prefix}cacert`, 'ca'),
    ...fileOf(args, `${prefix}cert`, 'cert'),
    ...fileOf(args, `${prefix}key`, 'key'),
  };
  const flag = `${prefix}any-name`;
  if (!takeFlag(args, flag)) {
    const advice = `dial a name that the certificate has, or add --${flag} if the CA of --${prefix}cacert signs only for your own servers`;
    return { options, nameCheck: { advice } };
  }
  if (options.ca === undefined) throw new OperationalError('CONFIG', `command line: --${flag} needs --${prefix}cacert`);
  return { options };
}

function fileOf(args: string[], option: string, name: 'ca' | 'cert' | 'key'): SecureContextOptions {
  const file = takeOption(args, option);
  if (file === undefined) return {};
  try {
    return { [name]: savedText(readFileSync(file)) };
  } catch (thrown) {
    throw new OperationalError('CONFIG', `command line: --${option}: ${file} cannot be read: ${errorText(thrown)}`, {
      cause: thrown,
    });
  }
}
