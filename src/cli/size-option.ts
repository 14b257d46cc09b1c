// Reads a size from the command line, written as in a configuration file.
import { OperationalError } from '../base/errors.ts';
import { takeOption } from '../platform/options.ts';
import { parseBytes } from '../server/config/config-kinds.ts';

/** Takes `--name SIZE` out of the arguments, and returns bytes. */
export function takeSize(args: string[], name: string): number | undefined {
  const text = takeOption(args, name);
  if (text === undefined) return undefined;
  const bytes = parseBytes(text);
  if (bytes === undefined)
    throw new OperationalError('CONFIG', `command line: --${name} must be a size such as 4gb, not '${text}'`);
  return bytes;
}
