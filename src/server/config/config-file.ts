// Reads the configuration: a file in redis.conf's syntax, the files that it includes, then the environment's
// directives (environment.ts), then the command line's. Collects all mistakes, so that the operator sees them at once.
// Nothing starts while there is one.
//
// Syntax: arguments separated by blanks; "…" with \n \r \t \b \a \" \\ \xHH (a byte), '…' with \'; a line that begins
// with # is a comment. Names may be in upper or lower case. `include <path>` reads another file at this point; a
// relative path starts at the including file. With * ? [ it includes all matching files, if any, sorted by name.
// `--include path` works too.
// A later line wins. A directive that accumulates adds to earlier lines; its first use in the environment or on the
// command line starts anew.
import { unreachable } from '../../base/assert.ts';
import { OperationalError, errorText } from '../../base/errors.ts';
import { editDistance, nearestName } from '../../base/nearest-name.ts';
import { optionArgOf } from '../../base/option-arg.ts';
import { globMatchText } from '../../commands/common/glob.ts';
import { byteAsText, bytesOf, fileText, joined, LINE_END, strayByte } from './config-text.ts';
import {
  DIRECTIVE_NAMES,
  defaultValues,
  directive,
  directiveNamed,
  directiveNamesAndAliases,
  successorOf,
  type ConfigValues,
  type DirectiveName,
} from './directives.ts';
import { directivesIn, nameOf, variableOf, type Assignment, type Environment } from './environment.ts';
import { fateOf, isAlsoTaken, isRepeated } from './redis-directives.ts';
import { implyDefaults, logDiskBytesOn, relationMistakes } from './relations.ts';
import { mayBeSecret } from './secrets.ts';
import { unmeantAsGiven, unmeantInFile } from './unmeant-text.ts';
import type { GivenUser } from './user-lines.ts';

/** File access for the server. `read` and `replace` throw the system's errors. */
export interface ConfigFiles {
  read(path: string): Uint8Array;
  /** Replaces the file atomically and durably: temporary file, fsync, rename, fsync of the directory. */
  replace(path: string, bytes: Uint8Array): void;
  /** Returns no names if there is no such directory. */
  names(directory: string): readonly string[];
  /** Resolves `path` from the directory of the file `from`. The result is absolute, without . or .. */
  resolve(from: string, path: string): string;
  /** Returns the size of the disk that has or will have this directory; undefined: unknown. */
  diskBytes?(directory: string): number | undefined;
  /** Absent: only files and the command line count. */
  environment?(): Environment;
}

export type ConfigSource =
  | { readonly kind: 'default' }
  | { readonly kind: 'file'; readonly file: string; readonly line: number }
  | { readonly kind: 'environment'; readonly variable: string }
  | { readonly kind: 'host name' }
  | { readonly kind: 'command line' };

/** Returns the place where a directive was given, as an error names it. */
export function sourceText(source: ConfigSource | undefined): string {
  if (source?.kind === 'environment') return source.variable;
  return source === undefined ? 'default' : source.kind === 'file' ? `${source.file}:${source.line}` : source.kind;
}

export interface LoadedConfig {
  readonly values: ConfigValues;
  readonly sources: ReadonlyMap<DirectiveName, ConfigSource>;
  /** File that CONFIG REWRITE writes; undefined: none. */
  readonly file: string | undefined;
  /** Redis's directives without a meaning here, as given. */
  readonly passedOver: readonly string[];
  /** Values of the directives that Holdfast lacks, such as dbfilename, by their names in lower case. No secrets. */
  readonly ignoredValues: ReadonlyMap<string, string>;
  /** Users from the file or its aclfile, a line each. */
  readonly users: readonly string[];
  /** Users that variables or flags give. */
  readonly usersAboveFile: readonly string[];
  /** Directives whose value is the environment's: from a variable, a file that one names, or the host name. */
  readonly ofEnvironment: ReadonlySet<DirectiveName>;
  /** Directives whose value is the environment's or the command line's, whatever the file says. */
  readonly aboveFile: ReadonlySet<DirectiveName>;
  /** Variables HOLDFAST_… that name no directive, each with a guess at what was meant. */
  readonly unknownVariables: readonly string[];
  /** Variables HOLDFAST_…_FILE whose file ends in a line of blanks, which is ignored. */
  readonly variablesWithBlankLines: readonly string[];
}

/**
 * Returns whether the node has an object store of its own in its data directory (src/node/store-options.ts): if
 * object-store is not set. Setting it to nothing means no store.
 */
export function hasOwnStore({ values, sources }: Pick<LoadedConfig, 'values' | 'sources'>): boolean {
  return values['object-store'] === '' && !sources.has('object-store');
}

const INCLUDE_DEPTH_MAX = 16;
const NOT_SHOWN = '(not shown)';

/** Splits a line into arguments, or returns its mistake. Adds each to `written` as the line has it. */
export function splitArgs(line: string, written: string[] = []): readonly string[] | { readonly error: string } {
  const args: string[] = [];
  let at = 0;
  for (;;) {
    while (at < line.length && /\s/.test(line[at]!)) at++;
    if (at >= line.length) return args;
    const start = at;
    const quote = line[at];
    if (quote === '"' || quote === "'") {
      const quoted = quote === '"' ? readDoubleQuoted(line, at + 1) : readSingleQuoted(line, at + 1);
      if (quoted === undefined) return { error: `the ${quote} at column ${at + 1} is not closed` };
      if (quoted.end < line.length && !/\s/.test(line[quoted.end]!))
        return { error: `a space must follow the closing ${quote} at column ${quoted.end}` };
      args.push(quoted.text);
      at = quoted.end;
    } else {
      while (at < line.length && !/\s/.test(line[at]!)) at++;
      args.push(line.slice(start, at));
    }
    written.push(line.slice(start, at));
  }
}

interface Quoted {
  readonly text: string;
  readonly end: number;
}

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07' };

function readDoubleQuoted(line: string, start: number): Quoted | undefined {
  let text = '';
  for (let at = start; at < line.length; at++) {
    const c = line[at]!;
    if (c === '"') return { text: joined(text), end: at + 1 };
    if (c !== '\\' || at + 1 >= line.length) {
      text += c;
      continue;
    }
    const hex = /^x([0-9a-fA-F]{2})/.exec(line.slice(at + 1, at + 4));
    if (hex !== null) {
      text += byteAsText(parseInt(hex[1]!, 16));
      at += 3;
    } else {
      const escaped = line[++at]!;
      text += ESCAPES[escaped] ?? escaped;
    }
  }
  return undefined;
}

function readSingleQuoted(line: string, start: number): Quoted | undefined {
  let text = '';
  for (let at = start; at < line.length; at++) {
    const c = line[at]!;
    if (c === "'") return { text, end: at + 1 };
    if (c === '\\' && line[at + 1] === "'") {
      text += "'";
      at++;
    } else {
      text += c;
    }
  }
  return undefined;
}

/** Quotes an argument so that reading the file gives the same argument. */
export function quoteArg(arg: string): string {
  if (arg !== '' && !/[\s"'\\#\x00-\x1f\x7f]/.test(arg) && unmeantInFile(arg) === undefined) return arg;
  const escaped = arg.replace(/[\\"\x00-\x1f\x7f]/g, (c) => {
    if (c === '\\' || c === '"') return `\\${c}`;
    if (c === '\n') return '\\n';
    if (c === '\r') return '\\r';
    if (c === '\t') return '\\t';
    return `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`;
  });
  return `"${unmeantInFile(`"${escaped}"`) === undefined ? escaped : escaped.replace(/[${]/g, '\\$&')}"`;
}

/** Guesses which directive a misspelled name means. */
export function nearestDirective(name: string): string | undefined {
  const shown = [...directiveNamesAndAliases()].filter(([, canonical]) => !directive(canonical).hidden);
  return nearestName(
    successorOf(name) ?? name,
    shown.map(([known]) => known),
  );
}

class Loader {
  readonly values: ConfigValues = defaultValues();
  readonly sources = new Map<DirectiveName, ConfigSource>();
  readonly included = new Set<DirectiveName>();
  readonly mistakes: string[] = [];
  readonly passedOver = new Set<string>();
  readonly ignoredValues = new Map<string, string>();
  readonly users: GivenUser[] = [];
  unknownVariables: readonly string[] = [];
  variablesWithBlankLines: readonly string[] = [];
  readonly #files: ConfigFiles;

  constructor(files: ConfigFiles) {
    this.#files = files;
  }

  readFile(path: string, from: string, above: readonly string[]): void {
    let bytes: Uint8Array;
    try {
      bytes = this.#files.read(path);
    } catch (thrown) {
      this.mistakes.push(`${from}: cannot read ${path}: ${errorText(thrown)}`);
      return;
    }
    const text = fileText(bytes);
    if (typeof text !== 'string') {
      this.mistakes.push(`${path}: ${text.error}`);
      return;
    }
    const chain = [...above, path];
    text.split(LINE_END).forEach((line, i) => this.#line(line, path, i + 1, chain));
  }

  #line(line: string, file: string, number: number, chain: readonly string[]): void {
    const trimmed = line.trim();
    if (trimmed === '' || trimmed.startsWith('#')) return;
    const where = `${file}:${number}`;
    const written: string[] = [];
    const args = splitArgs(trimmed, written);
    // Lines of users have passwords too. Like any name that is no directive's, `user` counts as a secret's.
    const first = /^\S*/.exec(trimmed)![0];
    const isSecret = first.toLowerCase() !== 'include' && mayBeSecret(first);
    if ('error' in args) {
      this.mistakes.push(
        `${where}: ${args.error}: ${isSecret ? `${/^[\w-]*/.exec(first)![0]} ${NOT_SHOWN}` : trimmed}`,
      );
      return;
    }
    const [name = '', ...rest] = args;
    const stray = strayByte(args.join(' '));
    const comment = rest.findIndex((arg, place) => place > 0 && arg.startsWith('#'));
    if (stray !== undefined) {
      this.mistakes.push(
        `${where}: ${strayByte(name) === undefined ? `${name}: ` : ''}the byte \\x${stray.toString(16)} is not ` +
          'valid UTF-8: save the file as UTF-8',
      );
    } else if (comment > 0 && name.toLowerCase() !== 'user') {
      this.mistakes.push(
        `${where}: ${name}: a comment must be on a line of its own: ${isSecret ? NOT_SHOWN : rest.slice(comment).join(' ')}`,
      );
    } else if (this.#refuseUnmeant(name, written.slice(1), where, unmeantInFile)) return;
    else if (name.toLowerCase() === 'include') this.include(rest, file, where, chain);
    else this.set(name, rest, where, { kind: 'file', file, line: number }, chain.length > 1);
  }

  /** Returns whether an argument is a mistake. Directives that have no effect may hold anything. */
  #refuseUnmeant(name: string, args: readonly string[], where: string, judge: typeof unmeantInFile): boolean {
    const lower = name.toLowerCase();
    if (directiveNamed(name) === undefined && lower !== 'user' && lower !== 'include') return false;
    const reason = args.map((arg) => judge(arg, lower === 'user')).find((found) => found !== undefined);
    if (reason !== undefined) this.mistakes.push(`${where}: ${name}: ${reason}`);
    return reason !== undefined;
  }

  /** `file`: the including one; empty: the command line. */
  include(args: readonly string[], file: string, where: string, chain: readonly string[]): void {
    const [path] = args;
    if (path === undefined || args.length > 1) {
      this.mistakes.push(`${where}: include takes one path, ${args.length} words were given`);
      return;
    }
    const target = this.#files.resolve(file, path);
    for (const found of /[*?[]/.test(path) ? this.#matching(target) : [target]) this.#includeOne(found, where, chain);
  }

  #matching(pattern: string): readonly string[] {
    const [root = '', ...parts] = pattern.split('/');
    let found = [root];
    for (const part of parts) {
      const matches = (name: string): boolean =>
        globMatchText(part, name, false) && (part.startsWith('.') || !name.startsWith('.'));
      found = found.flatMap((directory) => {
        const names = this.#files.names(directory === '' ? '/' : directory).filter(matches);
        return [...names].sort().map((name) => `${directory}/${name}`);
      });
    }
    return found;
  }

  #includeOne(target: string, where: string, chain: readonly string[]): void {
    if (chain.includes(target)) {
      this.mistakes.push(`${where}: circular include: ${[...chain, target].join(' → ')}`);
    } else if (chain.length >= INCLUDE_DEPTH_MAX) {
      this.mistakes.push(`${where}: includes are nested more than ${INCLUDE_DEPTH_MAX} deep`);
    } else {
      this.readFile(target, where, chain);
    }
  }

  readEnvironment({ variables }: Environment): void {
    const { assignments, unknown, withBlankLines, mistakes } = directivesIn(variables, (path) =>
      this.#files.read(path),
    );
    for (const mistake of mistakes) this.mistakes.push(mistake);
    for (const assignment of assignments) this.#assign(assignment);
    this.unknownVariables = unknown.map(withGuess);
    this.variablesWithBlankLines = withBlankLines;
  }

  #assign({ variable, name, value, isFromFile }: Assignment): void {
    const known = directiveNamed(name);
    // A value of one argument is taken as it is, so that a password needs no quotes.
    const takesSeveral = value !== '' && name !== 'include' && (known === undefined || directive(known).multiple);
    const args = takesSeveral ? splitArgs(value) : [value];
    if ('error' in args) this.mistakes.push(`${variable}: ${args.error}`);
    // The file of a secret is no template, and what generates one may put any text there.
    else if (!isFromFile && this.#refuseUnmeant(name, args, variable, unmeantAsGiven)) return;
    else if (name === 'include') this.include(args, '', variable, []);
    else if (!takesSeveral && LINE_END.test(value)) this.mistakes.push(`${variable}: the value must be a single line`);
    else if (isFromFile && known !== undefined && !directive(known).parse(args, undefined).ok)
      this.mistakes.push(`${variable}: ${name}: given: ${NOT_SHOWN}; expected: ${directive(known).expected}`);
    else this.set(name, args, variable, { kind: 'environment', variable }, false);
  }

  readCommandLine(args: readonly string[]): void {
    for (const [name = '', ...rest] of commandLineDirectives(args, this.mistakes)) {
      if (this.#refuseUnmeant(name, rest, 'command line', unmeantAsGiven)) continue;
      if (name.toLowerCase() === 'include') this.include(rest, '', 'command line', []);
      else this.set(name, rest, 'command line', { kind: 'command line' }, false);
    }
  }

  /** Lets all nodes have the same configuration, if their hosts are named as the members are. */
  nameAfterHost({ hostName }: Environment): void {
    const name = [hostName, hostName.split('.')[0]].find((one) => this.values.peers.some(({ id }) => id === one));
    if (name === undefined || this.sources.has('node-id')) return;
    this.values['node-id'] = name;
    this.sources.set('node-id', { kind: 'host name' });
  }

  set(given: string, args: readonly string[], where: string, source: ConfigSource, included: boolean): void {
    const name = directiveNamed(given);
    if (name === undefined) return this.#setForeign(given, args, where);
    const declaration = directive(name);
    const earlier = this.sources.get(name);
    // The environment and the command line replace earlier values instead of adding to them.
    const before = earlier?.kind === source.kind ? this.values[name] : undefined;
    const parsed = declaration.parse(args, before);
    if (!parsed.ok && isAlsoTaken(name, args)) {
      this.passedOver.add(
        `${given} (${declaration.fixed ? 'always ' : ''}${declaration.format(declaration.defaultValue) || '""'})`,
      );
      return;
    }
    this.sources.set(name, source);
    if (included) this.included.add(name);
    if (parsed.ok) {
      (this.values as Record<string, unknown>)[name] = parsed.value;
      return;
    }
    const shown = declaration.sensitive ? NOT_SHOWN : args.length === 0 ? 'nothing' : args.map(quoteArg).join(' ');
    this.mistakes.push(`${where}: ${given}: ${parsed.error}; given: ${shown}; expected: ${declaration.expected}`);
  }

  #setForeign(given: string, args: readonly string[], where: string): void {
    if (given.toLowerCase() === 'user') {
      this.users.push({ where, args: [given, ...args.map((arg) => Buffer.from(bytesOf(arg)).toString('latin1'))] });
      return;
    }
    const fate = fateOf(given, args);
    if (fate.kind === 'passed over') {
      this.passedOver.add(given);
      if (isRepeated(given.toLowerCase())) this.ignoredValues.set(given.toLowerCase(), args.join(' '));
    } else if (fate.kind === 'refused') {
      this.mistakes.push(`${where}: ${given}: Holdfast does not support this Redis directive: ${fate.why}`);
    } else {
      const nearest = nearestDirective(given);
      // `requirepass=secret` is one argument.
      const shown = given.replace(/[=:][^]*/, (rest) => `${rest[0]}${NOT_SHOWN}`);
      this.mistakes.push(
        `${where}: ${shown}: unknown directive${nearest === undefined ? '' : `; did you mean ${nearest}?`}`,
      );
    }
  }

  /** Returns the place of the setting, for messages. */
  where(name: DirectiveName): string {
    return sourceText(this.sources.get(name));
  }
}

function withGuess(variable: string): string {
  const name = nameOf(variable);
  const ofFile = name.endsWith('-file') ? nearestDirective(name.slice(0, -'-file'.length)) : undefined;
  const guesses = [nearestDirective(name), ofFile && `${ofFile}-file`].filter((one) => one !== undefined);
  const [guess] = guesses.sort((a, b) => editDistance(name, a) - editDistance(name, b));
  return guess === undefined ? variable : `${variable} (did you mean ${variableOf(guess)}?)`;
}

/** Splits `--name value … --name=value …` into a list of arguments for each directive. */
function commandLineDirectives(args: readonly string[], mistakes: string[]): string[][] {
  const directives: string[][] = [];
  for (const arg of args) {
    const option = optionArgOf(arg);
    if (option !== undefined) directives.push(option.value === undefined ? [option.name] : [option.name, option.value]);
    else if (directives.length > 0) directives[directives.length - 1]!.push(arg);
    else mistakes.push(`command line: ${arg}: expected --directive before it`);
  }
  return directives;
}

/** Returns the users as lines for the log, in their order, and adds their mistakes to `mistakes`. */
export type UsersReader = (read: {
  readonly values: Readonly<ConfigValues>;
  readonly users: readonly GivenUser[];
  readonly mistakes: string[];
}) => readonly string[];

/** Reads the configuration as loadConfig does (load-config.ts), but leaves the users to the caller. */
export function readConfig(
  files: ConfigFiles,
  file: string | undefined,
  args: readonly string[],
  usersOf: UsersReader,
): LoadedConfig {
  const loader = new Loader(files);
  const path = file === undefined ? undefined : files.resolve('', file);
  if (path !== undefined) loader.readFile(path, 'command line', []);
  const ofFile = new Set(loader.sources.values());
  const usersOfFile = loader.users.length;
  const environment = files.environment?.();
  if (environment !== undefined) loader.readEnvironment(environment);
  const ofVariables = new Set([...loader.sources.values()].filter((source) => !ofFile.has(source)));
  loader.readCommandLine(args);
  if (environment !== undefined) loader.nameAfterHost(environment);
  const users = usersOf(loader);
  implyDefaults(loader.values, (name) => loader.sources.has(name));
  const diskBytes = loader.sources.has('log-disk-bytes-max')
    ? undefined
    : files.diskBytes?.(files.resolve('', loader.values.dir));
  if (diskBytes !== undefined) loader.values['log-disk-bytes-max'] = logDiskBytesOn(diskBytes, loader.values);
  // Relations are checked only if every value could be read.
  if (loader.mistakes.length === 0) {
    for (const { directive: name, problem } of relationMistakes(loader.values, hasOwnStore(loader))) {
      loader.mistakes.push(`${loader.where(name)}: ${name}: ${problem}`);
    }
  }
  const { values, sources, unknownVariables } = loader;
  failWith(loader.mistakes, unknownVariables);
  const ofEnvironment = new Set(
    [...sources].filter(([, source]) => ofVariables.has(source) || source.kind === 'host name').map(([name]) => name),
  );
  return {
    values,
    sources,
    file: path,
    passedOver: [...loader.passedOver],
    ignoredValues: loader.ignoredValues,
    users,
    usersAboveFile: values.aclfile === '' ? users.slice(usersOfFile) : [],
    ofEnvironment,
    aboveFile: new Set([...sources].filter(([, source]) => !ofFile.has(source)).map(([name]) => name)),
    unknownVariables,
    variablesWithBlankLines: loader.variablesWithBlankLines,
  };
}

/** Reads a part of a configuration. Skips the relations between directives, which may hold only for the whole. */
export function readGiven(
  files: ConfigFiles,
  file: string | undefined,
  args: readonly string[],
): Pick<LoadedConfig, 'values' | 'sources'> & { readonly users: readonly GivenUser[] } {
  const loader = new Loader(files);
  if (file !== undefined) loader.readFile(files.resolve('', file), 'command line', []);
  loader.readCommandLine(args);
  failWith(loader.mistakes);
  return loader;
}

/** `unknownVariables`: named too, since a misspelled one may be the cause. */
function failWith(mistakes: readonly string[], unknownVariables: readonly string[] = []): void {
  if (mistakes.length === 0) return;
  const head =
    mistakes.length === 1 ? 'the configuration has an error' : `the configuration has ${mistakes.length} errors`;
  const note = unknownVariables.length === 0 ? '' : `\nignored unknown variables: ${unknownVariables.join(', ')}`;
  throw new OperationalError('CONFIG', `${head}:\n${mistakes.map((mistake) => `  ${mistake}`).join('\n')}${note}`);
}

/** Skips the relations between directives: they may hold only together with the command line. */
function readFileAlone(files: ConfigFiles, file: string): Loader {
  const loader = new Loader(files);
  loader.readFile(file, file, []);
  failWith(loader.mistakes);
  return loader;
}

const REWRITE_SIGNATURE = '# Generated by CONFIG REWRITE';

/** Directives that a file will give once `write` has replaced it. */
export interface Rewrite extends Pick<LoadedConfig, 'values' | 'sources'> {
  readonly write: () => void;
}

/**
 * Prepares to write the values from `currentOf` into the file. Comments, order and correct lines stay. A changed
 * directive is replaced in its place; one that is missing, or set by an included file, is added at the end, where it
 * wins. Throws unless the new text gives these values when it is read. The directives in `untouched` stay as the file
 * has them.
 */
export function prepareRewrite(
  files: ConfigFiles,
  file: string,
  currentOf: (name: DirectiveName) => unknown,
  untouched: ReadonlySet<DirectiveName> = new Set(),
): Rewrite {
  const before = fileText(files.read(file));
  if (typeof before !== 'string') throw new OperationalError('CONFIG', `${file}: ${before.error}`);
  const old = readFileAlone(files, file);
  const differs = (loader: Loader, name: DirectiveName): boolean => {
    const { format } = directive(name);
    return !untouched.has(name) && format(loader.values[name]) !== format(currentOf(name));
  };
  const changed = DIRECTIVE_NAMES.filter((name) => differs(old, name));
  if (changed.length === 0) return { values: old.values, sources: old.sources, write: () => undefined };
  const bytes = bytesOf(rewriteText(before, changed, old.included, currentOf));
  const preview: ConfigFiles = {
    read: (path) => (path === file ? bytes : files.read(path)),
    replace: () => unreachable(),
    names: (directory) => files.names(directory),
    resolve: (from, path) => files.resolve(from, path),
  };
  const again = readFileAlone(preview, file);
  const wrong = DIRECTIVE_NAMES.filter((name) => differs(again, name));
  if (wrong.length > 0)
    throw new OperationalError('CONFIG', `${wrong.join(', ')}: set in an included file, which ${file} cannot override`);
  return { values: again.values, sources: again.sources, write: () => files.replace(file, bytes) };
}

function rewriteText(
  before: string,
  changed: readonly DirectiveName[],
  included: ReadonlySet<DirectiveName>,
  currentOf: (name: DirectiveName) => unknown,
): string {
  const lineEnd = LINE_END.exec(before)?.[0] ?? '\n';
  const lines: Array<string | undefined> = before.split(LINE_END);
  if (lines[lines.length - 1] === '') lines.pop();
  const placesByName = new Map<DirectiveName, number[]>();
  lines.forEach((line = '', i) => {
    const args = line.trim().startsWith('#') ? [] : splitArgs(line.trim());
    const name = 'error' in args || args[0] === undefined ? undefined : directiveNamed(args[0]);
    if (name !== undefined) placesByName.set(name, [...(placesByName.get(name) ?? []), i]);
  });
  const appended: string[] = [];
  for (const name of changed) {
    const wanted = directive(name)
      .lines(currentOf(name))
      .map((args) => [name, ...args.map(quoteArg)].join(' '));
    for (const place of placesByName.get(name) ?? []) lines[place] = included.has(name) ? undefined : wanted.shift();
    for (const line of wanted) appended.push(line);
  }
  const kept = lines.filter((line) => line !== undefined);
  if (appended.length > 0 && !kept.includes(REWRITE_SIGNATURE)) kept.push(REWRITE_SIGNATURE);
  return `${[...kept, ...appended].join(lineEnd)}${lineEnd}`;
}
