// Public API of the package: a cluster inside a program or a test. The package ships this file's declarations, so they
// must import nothing; the code is loaded with the first cluster.

export interface ClusterOptions {
  /** Number of nodes, 1 to 7. One node answers like three and starts sooner; with three one may fail. Default: 1. */
  readonly nodes?: number;
  /**
   * Directory for the data and their snapshots. It stays after `close`, and the next cluster in it continues with them.
   * Without it the data are in a temporary directory, which is deleted with the cluster.
   */
  readonly directory?: string;
  /**
   * Directives of the configuration, for every node: `{ requirepass: 'secret', maxmemory: '100mb' }`. An array means
   * several arguments. Directives for the nodes' names, addresses, directories and log files are refused.
   */
  readonly directives?: Readonly<Record<string, string | number | boolean | ReadonlyArray<string | number>>>;
}

export interface ClusterNode {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  /** Id of the node's process. */
  readonly pid: number;
  /** URL for clients, with the password if there is one: `redis://127.0.0.1:12345`. */
  readonly url: string;
}

export interface Cluster {
  /** Nodes of the cluster. Each accepts reads and writes. */
  readonly nodes: readonly ClusterNode[];
  /** Address of the first node. */
  readonly host: string;
  readonly port: number;
  readonly url: string;
  /** Directory with the nodes' data and logs. */
  readonly directory: string;
  /**
   * Ends all nodes. Resolves once they have ended and the temporary directory is deleted. With the directive
   * `object-store`, it first archives the last writes there, and rejects if that fails.
   */
  close(): Promise<void>;
}

/**
 * Starts a cluster on free ports of this machine. Resolves once every node answers. The nodes are separate processes,
 * which end with this one, however it ends. They do not keep it running.
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const { systemError } = await import('../../../scripts/node-version.mjs');
  const error = systemError();
  if (error !== undefined) throw new Error(error);
  const { launch } = await import('./launch.ts');
  return launch(options);
}
