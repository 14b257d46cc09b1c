// Gives a single node a cluster-secret if its configuration has none, since its peer port serves the whole log. The
// secret is a line of configuration in the data directory, where the node's tools find it.
//
// What must hold:
// - A secret in the configuration wins, and CONFIG REWRITE never copies the node's own into it.
// - Only the sole member of a cluster makes a secret. Other members would not know it.
// - A node whose configuration has a password never gives its secret up.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { errorText, OperationalError } from '../base/errors.ts';
import { replaceSynced } from '../platform/fsync.ts';
import { type ConfigFiles, type LoadedConfig, quoteArg, readGiven } from '../server/config/config-file.ts';
import type { ConfigValues } from '../server/config/directives.ts';

export const OWN_SECRET_FILE = 'own-secret.conf';

export const SECRET_NEEDED =
  'a cluster of several nodes with a password needs a cluster-secret, or anybody on this machine could read its data ' +
  'through the peer ports: set the same long random cluster-secret on every node';

const fileIn = (dir: string): string => path.resolve(dir, OWN_SECRET_FILE);

export const newSecret = (): string => randomBytes(32).toString('hex');

export const isSecretGiven = ({ sources, values }: LoadedConfig): boolean =>
  sources.has('cluster-secret') && values['cluster-secret'] !== '';

const hasPassword = ({ values, users }: LoadedConfig): boolean =>
  values.requirepass !== '' || values.aclfile !== '' || users.length > 0;

/** Returns whether a new cluster with this many members must not be founded: see SECRET_NEEDED. */
export const lacksSecret = (loaded: LoadedConfig, members: number): boolean =>
  members > 1 && hasPassword(loaded) && loaded.values['cluster-secret'] === '';

/** Returns '' if there is no secret that this process can read. A tool that needs one is refused by the node. */
export function readOwnSecret(files: ConfigFiles, { dir }: Readonly<ConfigValues>): string {
  try {
    return readGiven(files, fileIn(dir), []).values['cluster-secret'];
  } catch (thrown) {
    if (thrown instanceof OperationalError) return '';
    throw thrown;
  }
}

export function writeOwnSecret(dir: string, secret: string): void {
  const comment = '# The node in this directory uses this secret while its configuration has none.';
  replaceSynced(fileIn(dir), `${fileIn(dir)}.tmp`, `${comment}\ncluster-secret ${quoteArg(secret)}\n`);
}

const withSecret = (loaded: LoadedConfig, secret: string): LoadedConfig => ({
  ...loaded,
  values: { ...loaded.values, 'cluster-secret': secret },
  sources: new Map([...loaded.sources].filter(([name]) => name !== 'cluster-secret')),
  ofEnvironment: new Set([...loaded.ofEnvironment, 'cluster-secret']),
});

/** Adds the secret from the data directory to a configuration that has none. */
export function withOwnSecret(files: ConfigFiles, loaded: LoadedConfig): LoadedConfig {
  const secret = isSecretGiven(loaded) ? '' : readOwnSecret(files, loaded.values);
  return secret === '' ? loaded : withSecret(loaded, secret);
}

/**
 * Makes the secret of a node whose directory names this many `members`, and returns the configuration with it. A single
 * node without a password drops its secret once `peers` names others, so that they can join.
 */
export function settleOwnSecret(
  loaded: LoadedConfig,
  members: number | undefined,
  warn: (error: string) => void,
): LoadedConfig {
  if (members !== 1 || isSecretGiven(loaded)) return loaded;
  const { dir, peers, 'cluster-secret': known } = loaded.values;
  const secret = peers.length > 1 && !hasPassword(loaded) ? '' : known || newSecret();
  if (secret === known) return loaded;
  try {
    if (secret === '') fs.rmSync(fileIn(dir));
    else writeOwnSecret(dir, secret);
  } catch (thrown) {
    // A node must start on a full disk. Its children get the secret all the same.
    warn(errorText(thrown));
  }
  return withSecret(loaded, secret);
}
