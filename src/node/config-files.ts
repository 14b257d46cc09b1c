import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { Logger } from '../base/interfaces/logger.ts';
import { replaceSynced } from '../platform/fsync.ts';
import type { ConfigFiles, LoadedConfig } from '../server/config/config-file.ts';

/** For clusters that a command or a program makes for itself: variables meant for one node must not reach them. */
export const filesWithoutEnvironment: ConfigFiles = {
  read: (file) => fs.readFileSync(file),
  replace: (file, bytes) => replaceSynced(file, `${file}.${process.pid}.tmp`, bytes),
  names: (directory) =>
    fs.statSync(directory, { throwIfNoEntry: false })?.isDirectory() === true ? fs.readdirSync(directory) : [],
  diskBytes: (directory) => {
    // The directory may have yet to be made.
    let there = directory;
    while (!fs.existsSync(there) && path.dirname(there) !== there) there = path.dirname(there);
    const { blocks, bsize } = fs.statfsSync(there);
    return blocks === 0 ? undefined : blocks * bsize;
  },
  resolve: (from, file) => path.resolve(from === '' ? process.cwd() : path.dirname(from), file),
};

export const nodeConfigFiles: ConfigFiles = {
  ...filesWithoutEnvironment,
  environment: () => ({ variables: process.env, hostName: os.hostname() }),
};

/** Logs the parts of the configuration that have no effect. */
export function logIgnored(
  { passedOver, unknownVariables, variablesWithBlankLines }: LoadedConfig,
  logger: Logger,
): void {
  if (passedOver.length > 0)
    logger.info({ directives: passedOver.join(', ') }, 'ignored Redis directives that have no effect in Holdfast');
  if (unknownVariables.length > 0)
    logger.warn({ variables: unknownVariables.join(', ') }, 'ignored environment variables that name no directive');
  if (variablesWithBlankLines.length > 0)
    logger.warn(
      { variables: variablesWithBlankLines.join(', ') },
      'ignored a line of blanks at the end of a file that a variable names',
    );
}
