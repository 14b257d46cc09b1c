// Treats the users of a node's configuration as lines of its note (changed-lines.ts): each user of its `user` lines or
// its aclfile, and its requirepass as the line of the user default, unless that user has a line of its own.
//
// What must hold:
// - A noted value is no easier to guess from than the log. The log has a user's rules with their hashes, but need not
//   have the requirepass, so that gets a slow hash.
// - The node reads its files again whenever a user changes. So it knows which of the two came first, the change or an
//   edit of that user's line, and needs no file's time for that.
// - An absence removes a user only while other users are left in the files, and never the user default. Nor does it
//   put the requirepass in force that the line of that user has hidden.
import { errorText } from '../../base/errors.ts';
import { sha256Hex, slowHashHex } from '../../base/sha.ts';
import { applyRules, DEFAULT_USER, hashOfRequirepass, UserState } from '../../commands/acl/user.ts';
import { passwordRules, splitRules, type Users } from '../../commands/acl/users.ts';
import { lineName, SEED_MS, type Stamps } from '../../commands/stamps.ts';
import { IN_EFFECT_MS, OF_REQUIREPASS, REMOVED, userOfLine } from '../../engine/machine/line-edits.ts';
import type { ServerHost } from '../host.ts';
import { readGiven } from './config-file.ts';
import { isOfRequirepass, type LineValue, type Note, type Seen } from './line-note.ts';
import { firstRulesOf, readUserFile, readUsers, type ReadUsers } from './user-lines.ts';

type Host = Pick<ServerHost, 'log' | 'options' | 'table'>;

export const DEFAULT_LINE = lineName('user', DEFAULT_USER);
const DIGEST_DIGITS = 32;

/** Line of a user: its value for the note, and its rules for the log. */
export interface LoginLine {
  readonly value: string;
  readonly rules: string;
  /** Value that the requirepass would have without this line of the user default. */
  readonly hides?: string;
}

/** Lines by their names. */
export type LoginLines = ReadonlyMap<string, LoginLine>;

const REMOVED_LINE: LoginLine = { value: REMOVED, rules: '' };

/** Returns whether the lines have more than a requirepass. */
export const hasUsers = (lines: LoginLines): boolean => lines.values().some(({ value }) => !isOfRequirepass(value));

/** Returns the user that a line makes. For a requirepass, that has only the password. */
export function stateOfLine({ value, rules }: LoginLine): UserState {
  const state = new UserState();
  state.isOn = isOfRequirepass(value);
  applyRules(state, splitRules(rules));
  return state;
}

/** Returns whether the cluster's user is as the line says. */
export function isInEffect(users: Users, name: string, line: LoginLine): boolean {
  const user = name === DEFAULT_USER && !users.isDefaultSet ? undefined : users.find(name);
  if (user === undefined || line.value === REMOVED) return user === undefined && line.value === REMOVED;
  if (!isOfRequirepass(line.value)) return user.state.text() === line.rules;
  return user.state.passwords.includes(stateOfLine(line).passwords[0]!);
}

/**
 * Returns the lines for a note that the given ones follow, with REMOVED_LINE for each user that is gone. `missing`
 * names the noted lines whose absence must change nothing.
 */
export function linesAfter(note: Note, given: LoginLines): { lines: Map<string, LoginLine>; missing: Set<string> } {
  const lines = new Map(given);
  const missing = new Set<string>();
  const isEmpty = !hasUsers(given);
  for (const [name, { value }] of Object.entries(note.lines)) {
    if (userOfLine(name) === undefined) continue;
    const hasLostFile = isEmpty && value !== REMOVED && !isOfRequirepass(value);
    const present = given.get(name)?.value;
    const isGone = present === undefined || (present === note.hidden && !isOfRequirepass(value));
    if (hasLostFile || (name === DEFAULT_LINE && isGone)) {
      missing.add(name);
      lines.delete(name);
    } else if (!given.has(name)) lines.set(name, REMOVED_LINE);
  }
  return { lines, missing };
}

/** Returns the `madeMs` of an edit that is found at a start: the time of the last change that came before it. */
export const madeMsOf = (seen: Seen | undefined, value: LineValue): number =>
  seen?.edited === value ? IN_EFFECT_MS : (seen?.timeMs ?? SEED_MS);

/** Returns the times of the users' last changes, by the names of their lines. */
export const changeTimes = (stamps: Stamps): Array<readonly [line: string, timeMs: number]> =>
  [...stamps].flatMap(({ kind, name, timeMs }) => (kind === 'user' ? [[lineName(kind, name), timeMs] as const] : []));

/** Reads the lines of a node's configuration. */
export class LoginReader {
  readonly #server: Host;
  readonly atStart: LoginLines;
  /** Slow hash of the requirepass at the start; undefined without one. */
  readonly passwordAtStart: string | undefined;
  readonly #startingPassword: string;
  #lastHashed = { hash: '', slow: '' };
  /** False if the last reading has failed. A node may start without its aclfile, and has no users then. */
  #wasReadable: boolean;

  constructor(server: Host) {
    this.#server = server;
    const { users, values } = server.options.config;
    this.#startingPassword = values.requirepass;
    this.#wasReadable = users.length > 0;
    this.atStart = this.#linesOf(users, values.requirepass);
    this.passwordAtStart = values.requirepass === '' ? undefined : this.#slowHashOf(values.requirepass);
  }

  /** Returns the lines with which the node would start now; undefined if it would not start. */
  now(): LoginLines | undefined {
    const read = this.#read();
    this.#wasReadable = read !== undefined;
    return read && this.#linesOf([...read.users, ...this.#server.options.config.usersAboveFile], read.password);
  }

  /** Reads only after a failure, since the alerts ask often and the engine waits for the disk. */
  isReadable(): boolean {
    return this.#wasReadable || this.now() !== undefined;
  }

  #read(): { readonly users: readonly string[]; readonly password: string } | undefined {
    const { log, options, table } = this.#server;
    const { config } = options;
    const { files, values } = config;
    try {
      const given = readGiven(files, config.file || undefined, []);
      const { lines, mistakes }: ReadUsers =
        values.aclfile === ''
          ? readUsers(given.users, firstRulesOf(values), table)
          : readUserFile(values.aclfile, files.read(values.aclfile), firstRulesOf(values), table);
      const password = config.isAboveFile('requirepass') ? this.#startingPassword : given.values.requirepass;
      return mistakes.length === 0 ? { users: lines, password } : undefined;
    } catch (thrown) {
      log.debug({ error: errorText(thrown) }, 'the users of the configuration cannot be read again');
      return undefined;
    }
  }

  #linesOf(users: readonly string[], password: string): LoginLines {
    const lines = new Map<string, LoginLine>();
    for (const line of users) {
      const [, name = '', ...rest] = line.split(' ');
      const rules = rest.join(' ');
      lines.set(lineName('user', name), { value: sha256Hex(rules).slice(0, DIGEST_DIGITS), rules });
    }
    if (password === '') return lines;
    const [own, value] = [lines.get(DEFAULT_LINE), OF_REQUIREPASS + this.#slowHashOf(password)];
    const rules = passwordRules(hashOfRequirepass(password)).join(' ');
    lines.set(DEFAULT_LINE, own === undefined ? { value, rules } : { ...own, hides: value });
    return lines;
  }

  #slowHashOf(password: string): string {
    const hash = hashOfRequirepass(password);
    if (hash !== this.#lastHashed.hash) this.#lastHashed = { hash, slow: slowHashHex(hash) };
    return this.#lastHashed.slow;
  }
}
