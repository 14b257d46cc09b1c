// Login of a snapshotter at a node's client port, by the cluster-secret. It does not depend on users, since a
// snapshotter that is locked out stops the backups, and lets the log fill the disk.
//
//   HOLDFAST SNAPSHOTTERLOGIN           → the node's challenge
//   HOLDFAST SNAPSHOTTERLOGIN <proof>   → OK
//
// What must hold: the secret is never sent, a challenge counts once, an empty secret proves nothing, and no proof is
// valid for a peer's handshake or a shard's login.
import type { ClusterSecrets } from './cluster-secrets.ts';
import { hmacHex } from './sha.ts';

export const CHALLENGE_DIGITS = 32;

/** Returns the secrets by which a snapshotter may log in, in the order in which it tries them. */
export const loginSecretsOf = (secrets: ClusterSecrets): string[] =>
  secrets.filter((secret): secret is string => secret !== undefined && secret !== '');

/** Returns the key that stands in for a missing cluster-secret (src/server/sessions/snapshotter-keys.ts). */
export const snapshotterKeyOf = (processPassword: string): string =>
  hmacHex(processPassword, 'holdfast snapshotter key');

export const snapshotterProof = (secret: string, challenge: string): string =>
  hmacHex(secret, `holdfast snapshotter\n${challenge}`);
