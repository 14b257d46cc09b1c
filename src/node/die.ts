// Ends a node that can't go on.
import { errorText } from '../base/errors.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import { writeToStderr } from '../platform/log-output.ts';

export function die(logger: Logger, reason: string, error?: Error): never {
  logger.error({ reason, ...(error === undefined ? {} : { error }) }, 'this node is exiting');
  writeToStderr(`holdfast: ${errorText(reason)}\n`);
  process.exit(1);
}
