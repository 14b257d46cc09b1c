// First line of a script or library, "#!lua name=… flags=…", with Redis's error texts.
import { Args } from '../../resp/args.ts';
import { InlineStatus, rewriteInline } from '../../resp/inline.ts';

/** In the order of FUNCTION LIST. */
export const SCRIPT_FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'] as const;
export type ScriptFlag = (typeof SCRIPT_FLAGS)[number];

export const isScriptFlag = (text: string): text is ScriptFlag => (SCRIPT_FLAGS as readonly string[]).includes(text);

export interface ScriptHead {
  /** Undefined without such a line: the script may do what scripts always could. */
  readonly flags: readonly ScriptFlag[] | undefined;
  /** Code without the line, but with its line end, so that line numbers stay. */
  readonly code: string;
}

export interface LibraryHead {
  readonly engine: string;
  readonly name: string;
  readonly code: string;
}

/** Splits the line like an inline command. Returns nothing if a quote is open. */
function tokensOf(line: string): string[] {
  const args = new Args();
  if (rewriteInline(args, Buffer.from(line, 'latin1'), line.length) !== InlineStatus.command) return [];
  return Array.from({ length: args.count }, (_, i) => args.latin1(i));
}

/** Returns errors as text. */
export function scriptHead(source: string): ScriptHead | string {
  if (!source.startsWith('#!')) return { flags: undefined, code: source };
  const end = source.indexOf('\n');
  if (end === -1) return 'Invalid script shebang';
  const [engine, ...options] = tokensOf(source.slice(0, end));
  if (engine === undefined) return 'Invalid engine in script shebang';
  if (engine !== '#!lua') return `Unexpected engine in script shebang: ${engine}`;
  const flags: ScriptFlag[] = [];
  for (const option of options) {
    if (!option.startsWith('flags=')) return `Unknown lua shebang option: ${option}`;
    if (option === 'flags=') continue;
    for (const flag of option.slice('flags='.length).split(',')) {
      if (!isScriptFlag(flag)) return `Unexpected flag in script shebang: ${flag}`;
      flags.push(flag);
    }
  }
  return { flags, code: source.slice(end) };
}

/** Returns errors as text. */
export function libraryHead(source: string): LibraryHead | string {
  if (!source.startsWith('#!')) return 'Missing library metadata';
  const end = source.indexOf('\n');
  const [engine, ...options] = end === -1 ? [] : tokensOf(source.slice(0, end));
  if (engine === undefined) return 'Invalid library metadata';
  let name: string | undefined;
  for (const option of options) {
    if (!/^name=/i.test(option)) return `Invalid metadata value given: ${option}`;
    if (name !== undefined) return 'Invalid metadata value, name argument was given multiple times';
    name = option.slice('name='.length);
  }
  if (name === undefined) return 'Library name was not given';
  return { engine: engine.slice(2), name, code: source.slice(end) };
}
