// Finds the directives among the environment's variables: HOLDFAST_NODE_ID is node-id, and HOLDFAST_X_FILE names a file
// with the value of X, unless x-file is a directive itself.
//
// What must hold:
// - Other programs set variables with our prefix too, so an unknown name is no error, unless a directive once had it.
// - No text from here shows a value: it may be a secret.
import { errorText } from '../../base/errors.ts';
import { fileText, LINE_END, strayByte } from './config-text.ts';
import { directiveNamed, successorOf } from './directives.ts';
import { fateOf } from './redis-directives.ts';

export type Variables = Readonly<Record<string, string | undefined>>;

export interface Environment {
  readonly variables: Variables;
  readonly hostName: string;
}

export interface Assignment {
  readonly variable: string;
  /** Name of a directive, an alias, or `include`. */
  readonly name: string;
  readonly value: string;
  /** The value came from a file, which may hold a secret whatever the directive. */
  readonly isFromFile: boolean;
}

export interface EnvironmentDirectives {
  /** An `include` comes first, so that the other variables override its file. */
  readonly assignments: readonly Assignment[];
  /** Variables that name no directive. */
  readonly unknown: readonly string[];
  /** Variables whose file ends in a line of blanks, which is ignored. */
  readonly withBlankLines: readonly string[];
  readonly mistakes: readonly string[];
}

const PREFIX = 'HOLDFAST_';
const FILE_SUFFIX = '-file';
/** Variables by which our own processes, tests and benchmarks talk to each other. */
const OWN = /^HOLDFAST_(PARENT|PIPE|SNAPSHOTTER_(CHILD|PASSWORD)|DIST|DIST_BUILT|STALL_PROBE)$/;
/** Variables that Kubernetes sets for each Service, such as holdfast or holdfast-tls, besides NAME_PORT=tcp://…. */
const OF_SERVICE = /_SERVICE_(HOST$|PORT$|PORT_)|_PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?$/;
const SERVICE_URL = /^(tcp|udp|sctp):\/\//;

export const variableOf = (name: string): string => PREFIX + name.toUpperCase().replaceAll('-', '_');
export const nameOf = (variable: string): string => variable.slice(PREFIX.length).toLowerCase().replaceAll('_', '-');

/** An empty variable counts as not set: that is what templates make of a value that was left out. */
function isMeantAsDirective(variable: string, value: string): boolean {
  if (!variable.startsWith(PREFIX) || value === '' || OWN.test(variable) || OF_SERVICE.test(variable)) return false;
  return !(variable.endsWith('_PORT') && SERVICE_URL.test(value));
}

/** Returns the names of the variables that are meant as directives. */
export function directiveVariables(variables: Variables): string[] {
  return Object.keys(variables).filter((name) => isMeantAsDirective(name, variables[name] ?? ''));
}

/** Returns the variables for a node that must take no directive from them. */
export function withoutDirectives(variables: Variables): Variables {
  return Object.fromEntries(
    Object.entries(variables).filter(([name, value]) => !isMeantAsDirective(name, value ?? '')),
  );
}

const isKnown = (name: string): boolean =>
  name === 'include' || directiveNamed(name) !== undefined || fateOf(name, []).kind !== 'unknown';

function withoutLineEnds(text: string): string {
  let end = text.length;
  while (text[end - 1] === '\n' || text[end - 1] === '\r') end--;
  return text.slice(0, end);
}

type Read = (path: string) => Uint8Array;

function valueIn(path: string, read: Read): string | { readonly error: string } {
  let bytes: Uint8Array;
  try {
    bytes = read(path);
  } catch (thrown) {
    // The system's message has the path, and that may be the secret itself, given to the wrong variable.
    return { error: `cannot read the file that it names: ${/^[^,:]*(:[^,:]*)?/.exec(errorText(thrown))![0]}` };
  }
  const text = fileText(bytes);
  if (typeof text !== 'string') return { error: `${path}: ${text.error}` };
  if (strayByte(text) !== undefined) return { error: `${path} is not valid UTF-8` };
  const value = withoutLineEnds(text);
  return value === '' ? { error: `${path} is empty` } : value;
}

/** Removes the last lines if they have only blanks, which an editor does not show. `--password-file` ignores them too. */
function withoutBlankLines(value: string): string {
  const end = value.trimEnd().length;
  const lineEnd = value.slice(end).search(LINE_END);
  return end === 0 || lineEnd < 0 ? value : value.slice(0, end + lineEnd);
}

export function directivesIn(variables: Variables, read: Read): EnvironmentDirectives {
  const assignments: Assignment[] = [];
  const unknown: string[] = [];
  const withBlankLines: string[] = [];
  const mistakes: string[] = [];
  const setBy = new Map<string, string>();
  for (const variable of Object.keys(variables).sort()) {
    const given = withoutLineEnds(variables[variable] ?? '');
    if (!isMeantAsDirective(variable, given)) continue;
    const whole = nameOf(variable);
    const isFromFile = !isKnown(whole) && whole.endsWith(FILE_SUFFIX);
    const name = isFromFile ? whole.slice(0, -FILE_SUFFIX.length) : whole;
    if (!isKnown(name)) {
      const successor = successorOf(name);
      if (successor === undefined) unknown.push(variable);
      else mistakes.push(`${variable}: rename it to ${variableOf(isFromFile ? successor + FILE_SUFFIX : successor)}`);
      continue;
    }
    const canonical = directiveNamed(name) ?? name;
    const rival = setBy.get(canonical);
    setBy.set(canonical, variable);
    const text = isFromFile ? valueIn(given, read) : given === '""' ? '' : given;
    const value = isFromFile && typeof text === 'string' ? withoutBlankLines(text) : text;
    if (value !== text) withBlankLines.push(variable);
    if (rival !== undefined) mistakes.push(`${variable}: ${rival} also sets ${canonical}; set only one`);
    else if (typeof value !== 'string') mistakes.push(`${variable}: ${value.error}`);
    else if (name === 'include') assignments.unshift({ variable, name, value, isFromFile });
    else assignments.push({ variable, name, value, isFromFile });
  }
  return { assignments, unknown, withBlankLines, mistakes };
}
