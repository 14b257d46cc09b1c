// Finds Redis's dump and append-only files in a data directory. A user who keeps Redis's configuration and volume
// expects those data, and Holdfast does not load them.
//
// What must hold: no cluster begins empty beside such files. A restart, a rejoin and a restore are never refused.
import fs from 'node:fs';
import path from 'node:path';
import { OperationalError } from '../base/errors.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { LoadedConfig } from '../server/config/config-file.ts';

type Configured = Pick<LoadedConfig, 'ignoredValues'>;

/** Files in the folder that Redis has written since 7.0, whatever appendfilename was. */
const APPEND_ONLY_PART = /\.(?:manifest|base\.rdb|base\.aof|incr\.aof)$/;

/** Returns undefined also for a path that this user cannot reach: whoever opens the directory reports that. */
function statOf(file: string): fs.Stats | undefined {
  try {
    return fs.statSync(file, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

function hasAppendOnlyParts(folder: string): boolean {
  try {
    return fs.readdirSync(folder).some((name) => APPEND_ONLY_PART.test(name));
  } catch (thrown) {
    // A folder that cannot be read counts: it often belongs to the user of Redis.
    return (thrown as NodeJS.ErrnoException).code !== 'ENOENT' && statOf(folder)?.isDirectory() === true;
  }
}

/**
 * Returns the paths of Redis's files and of its append-only folder. The default names count beside the configured
 * ones, and `appendonly` does not matter: Redis may have run with other arguments than the file has. Never throws.
 */
export function redisFilesIn(dir: string, { ignoredValues }: Configured): string[] {
  const pathsOf = (directive: string, usual: string): string[] =>
    [ignoredValues.get(directive) ?? usual, usual].map((name) => path.resolve(dir, name));
  const files = [...pathsOf('dbfilename', 'dump.rdb'), ...pathsOf('appendfilename', 'appendonly.aof')];
  const folders = pathsOf('appenddirname', 'appendonlydir');
  return [
    ...new Set([...files.filter((file) => statOf(file)?.isFile() === true), ...folders.filter(hasAppendOnlyParts)]),
  ];
}

/** Returns why no cluster is founded beside these files, and what to do; '' if there are none. */
export const redisFilesText = (files: readonly string[]): string =>
  files.length === 0
    ? ''
    : `Redis has left its data in ${files.join(', ')}, which Holdfast does not load, so a new cluster would be empty; ` +
      'move these files away or set another dir, start Holdfast, and load them with holdfast import: only the ' +
      'append-only files if Redis was writing those, and otherwise the dump. If they stayed, ' +
      'a backup job would go on copying them, although they never change again';

/** Throws if one of the directories has such files. */
export function demandNoRedisFiles(dirs: readonly string[], configured: Configured): void {
  const files = [...new Set(dirs.flatMap((dir) => redisFilesIn(dir, configured)))];
  if (files.length > 0) throw new OperationalError('DATA_DIR', redisFilesText(files));
}

/** Warns of such files beside a node that has its own data. */
export function logRedisFiles(loaded: LoadedConfig, logger: Logger): void {
  const files = redisFilesIn(loaded.values.dir, loaded);
  if (files.length > 0)
    logger.warn(
      { files: files.join(', ') },
      'ignored data files of Redis in dir: move them away, so that no backup job copies stale data',
    );
}
