// Secrets by which the nodes of a cluster, its shards and its snapshotters know each other.

/**
 * The cluster-secret and, while that is being replaced, cluster-secret-previous. Whoever connects proves the current
 * one first, and the previous one only if that is refused. Whoever accepts takes either. So a peer that has proved the
 * previous one has not got the current one yet.
 */
export type ClusterSecrets = readonly [current: string, previous?: string];

/** Value of cluster-secret-previous while a cluster gets its first secret: peers without one are still let in. */
export const NO_SECRET = 'none';

export function clusterSecretsOf(
  values: Readonly<Record<'cluster-secret' | 'cluster-secret-previous', string>>,
): ClusterSecrets {
  const { 'cluster-secret': current, 'cluster-secret-previous': previous } = values;
  const old = previous === NO_SECRET ? '' : previous;
  return previous === '' || old === current ? [current] : [current, old];
}

/** Returns the secrets for the next try after the first of these was refused; undefined: none is left. */
export const afterRefusal = ([, previous]: ClusterSecrets): ClusterSecrets | undefined =>
  previous === undefined ? undefined : [previous];
