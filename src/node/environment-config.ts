// Loads the configuration that a command finds inside a node's container, where no file is named.
import type { LoadedConfig } from '../server/config/config-file.ts';
import { nodeConfigFiles } from './config-files.ts';
import { loadConfig } from './load-config.ts';

/** Directives that tell of a node. Others, such as loglevel, may be set in any shell. */
const OF_A_NODE = ['dir', 'port', 'tls-port', 'unixsocket', 'peers', 'node-id', 'object-store'] as const;

/** Returns undefined if no variable tells of a node. */
export function environmentConfig(): LoadedConfig | undefined {
  const loaded = loadConfig(nodeConfigFiles, undefined, []);
  return OF_A_NODE.some((name) => loaded.ofEnvironment.has(name)) ? loaded : undefined;
}
