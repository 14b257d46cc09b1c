// Nodes with a memcached port and I/O threads.
import { HTTP_PORT_OFFSET } from '../../../src/cli/embedded/free-ports.ts';
import type { ClusterOptions } from './cluster.ts';

/** The nodes have no HTTP port, so its number is free. */
export const cachePort = ({ port }: { readonly port: number }): number => port + HTTP_PORT_OFFSET;

export const CACHE_NODES: ClusterOptions = {
  ownStores: true,
  // A busy machine must not cause an election while the libraries run.
  directives: ['--io-threads', '2', '--election-timeout-ms', '1000', '--uncertain-after-ms', '60000'],
  nodeDirectives: (_place, port) => ['--memcached-port', String(cachePort({ port })), '--log-keep-bytes', '0'],
};
