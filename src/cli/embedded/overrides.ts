// Directives that `holdfast local`, `holdfast chaos` and `startCluster` set for their nodes, and what becomes of a
// value that the user gives for one of them.
//
// What must hold: such a value is honoured or refused, never dropped. A node gets its arguments only from `argsOf`,
// which takes only the directives of OVERRIDES.
import { OperationalError } from '../../base/errors.ts';
import { sourceText, type LoadedConfig } from '../../server/config/config-file.ts';
import type { DirectiveName } from '../../server/config/directives.ts';
import { directiveVariables } from '../../server/config/environment.ts';

type Rule =
  /** The user's value takes the place of the cluster's. */
  | 'default'
  /** The same, but the value is the first node's port, and the other nodes take the ports after it. */
  | 'first port'
  /** The value must differ between nodes, so only a single node takes the user's. */
  | 'one node'
  /** The value must differ between shards, so only a cluster without shards takes the user's. */
  | 'one cluster'
  /** The cluster depends on its own value. The text says what the user can do. */
  | { readonly instead: string };

const BY_SHARDS: Rule = { instead: 'leave out --shards to set it' };

export const OVERRIDES = {
  port: { instead: 'give it once, as the option --port' },
  dir: { instead: 'give it once, as the option --dir' },
  'member-data': { instead: 'leave out --witnesses to set it' },
  shard: BY_SHARDS,
  'shard-slots': BY_SHARDS,
  'shard-seeds': BY_SHARDS,
  'node-id': 'one node',
  peers: 'one node',
  'peer-port': 'one node',
  unixsocket: 'one node',
  'http-port': 'first port',
  'tls-port': 'first port',
  'sentinel-port': 'first port',
  'memcached-port': 'first port',
  bind: 'default',
  'cluster-id': 'one cluster',
  'cluster-secret': 'default',
  'object-store': 'default',
  snapshotter: 'default',
  loglevel: 'default',
  'tls-cert-file': 'default',
  'tls-key-file': 'default',
  'tls-ca-cert-file': 'default',
  'tls-auth-clients': 'default',
  'tls-cluster': 'default',
} as const satisfies Partial<Record<DirectiveName, Rule>>;

export type OverrideName = keyof typeof OVERRIDES;
/** Values that a cluster wants for a node. */
export type Overrides = Readonly<Partial<Record<OverrideName, string>>>;
/** Directives that the user has given, in any spelling, by a file or on the command line. */
export type Given = Pick<LoadedConfig, 'values' | 'sources'>;

export interface NodePlace {
  /** Number of nodes on this machine whose ports come before this node's. */
  readonly nodesBefore: number;
  readonly isAlone: boolean;
  /** File with the nodes' `cluster-secret`. */
  readonly secretFile: string | undefined;
}

/** Throws if the user has given this directive. */
export function refuseGiven({ sources }: Given, name: DirectiveName, advice: string): void {
  if (!sources.has(name)) return;
  throw new OperationalError(
    'CONFIG',
    `${sourceText(sources.get(name))}: the cluster sets the directive ${name} itself; ${advice}`,
  );
}

/** Returns a node's arguments, to follow the user's. Throws if the user has given a value that can't be honoured. */
export function argsOf(overrides: Overrides, given: Given, { nodesBefore, isAlone, secretFile }: NodePlace): string[] {
  const args = secretFile === undefined || given.sources.has('cluster-secret') ? [] : ['--include', secretFile];
  for (const [name, rule] of Object.entries(OVERRIDES) as [OverrideName, Rule][]) {
    const [value, isGiven] = [overrides[name], given.sources.has(name)];
    if (rule === 'one node' && !isAlone) refuseGiven(given, name, 'its nodes cannot share one value');
    if (rule === 'one cluster' && overrides.shard !== undefined)
      refuseGiven(given, name, 'its shards cannot share one value');
    if (rule === 'first port') {
      const first = Number(isGiven ? given.values[name] : (value ?? 0));
      if (first !== 0) args.push(`--${name}`, String(first + nodesBefore));
    } else if (value !== undefined) {
      if (typeof rule === 'object') refuseGiven(given, name, rule.instead);
      if (!isGiven) args.push(`--${name}`, value);
    }
  }
  return args;
}

/** Returns a warning if the environment has directives. They are meant for one node, and reach none of a cluster. */
export function environmentWarning(variables: NodeJS.ProcessEnv): string | undefined {
  const names = directiveVariables(variables);
  if (names.length === 0) return undefined;
  return `the nodes of this cluster take no directives from the environment, and ignore ${names.join(', ')}`;
}
