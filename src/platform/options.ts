// Takes options that are not directives from the command line.
import { OperationalError } from '../base/errors.ts';
import type { Moment } from '../base/moment.ts';
import { optionArgOf } from '../base/option-arg.ts';

/** FILE is the first argument if it is no directive. */
export function split(args: readonly string[]): { file: string | undefined; directives: string[] } {
  const [first, ...rest] = args;
  if (first === undefined || first.startsWith('--')) return { file: undefined, directives: [...args] };
  return { file: first, directives: rest };
}

const placeOf = (args: readonly string[], name: string): number =>
  args.findIndex((arg) => optionArgOf(arg)?.name === name);

export const hasOption = (args: readonly string[], name: string): boolean => placeOf(args, name) >= 0;

/** Takes `--name value` or `--name=value` out of the arguments; the directives stay. */
export function takeOption(args: string[], name: string): string | undefined {
  const at = placeOf(args, name);
  if (at < 0) return undefined;
  const attached = optionArgOf(args[at]!)?.value;
  if (attached !== undefined) {
    args.splice(at, 1);
    return attached;
  }
  const value = args[at + 1];
  if (value === undefined || value.startsWith('--')) {
    throw new OperationalError('CONFIG', `command line: --${name} needs a value`);
  }
  args.splice(at, 2);
  return value;
}

/** Takes `--wait-seconds N` out of the arguments, and returns milliseconds. */
export function takeWaitMs(args: string[], defaultSeconds: number): number {
  const seconds = takeOption(args, 'wait-seconds') ?? String(defaultSeconds);
  if (!/^\d{1,6}$/.test(seconds))
    throw new OperationalError('CONFIG', `command line: --wait-seconds must be a whole number, not '${seconds}'`);
  return Number(seconds) * 1000;
}

/** Takes `--name`, without a value, out of the arguments. */
export function takeFlag(args: string[], name: string): boolean {
  const at = placeOf(args, name);
  if (at < 0) return false;
  if (args[at] !== `--${name}`) throw new OperationalError('CONFIG', `command line: --${name} takes no value`);
  args.splice(at, 1);
  return true;
}

/** Reads a time of ISO 8601; undefined if the text is none. Requires a zone: without one, the time would depend on the machine. */
export function momentOf(text: string): number | undefined {
  try {
    return Temporal.Instant.from(text).epochMilliseconds;
  } catch {
    return undefined;
  }
}

/** Reads a log index, or a time with its zone: a moment that is the same whenever it is read. */
export function fixedMomentOf(text: string): Moment | undefined {
  if (/^\d{1,15}$/.test(text) && Number(text) > 0) return { kind: 'index', index: Number(text) };
  const timeMs = momentOf(text);
  return timeMs === undefined ? undefined : { kind: 'time', timeMs };
}
