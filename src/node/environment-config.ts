// Loads the configuration that a command finds inside a node's container, where no file is named.
import type { LoadedConfig } from '../server/config/config-file.ts';
import { loadConfig } from '../server/config/load-config.ts';
import { nodeConfigFiles } from './config-files.ts';

/** Returns undefined if no variable sets a directive. */
export function environmentConfig(): LoadedConfig | undefined {
  const loaded = loadConfig(nodeConfigFiles, undefined, []);
  return loaded.ofEnvironment.size === 0 ? undefined : loaded;
}
