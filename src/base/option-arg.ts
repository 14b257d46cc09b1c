// Reads the argument of a command line that names an option or a directive.

export interface OptionArg {
  readonly name: string;
  /** Text after the first =; undefined: the argument has none, and any value follows as the next argument. */
  readonly value: string | undefined;
}

/** Reads `--name` or `--name=value`. Returns undefined for any other argument. */
export function optionArgOf(arg: string): OptionArg | undefined {
  if (!arg.startsWith('--') || arg.length === 2) return undefined;
  const equals = arg.indexOf('=', 3);
  if (equals < 0) return { name: arg.slice(2), value: undefined };
  return { name: arg.slice(2, equals), value: arg.slice(equals + 1) };
}
