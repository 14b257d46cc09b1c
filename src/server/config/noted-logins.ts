// Keeps the users' part of a node's note (changed-lines.ts): which line each user has, and which changes the node has seen.
//
// What must hold:
// - A user's line that is missing keeps its noted value, so its return is no edit.
// - After a restore, a user that can log in is as its line says, or as this node has last seen it, or an alert names it.
import type { Alert } from '../../base/alert.ts';
import { DEFAULT_USER } from '../../commands/acl/user.ts';
import { lineName } from '../../commands/stamps.ts';
import { IN_EFFECT_MS, userOfLine } from '../../engine/machine/line-edits.ts';
import type { ServerHost } from '../host.ts';
import type { Login } from '../sessions/last-logins.ts';
import { loginOf } from '../sessions/login-keeper.ts';
import type { CurrentNote, Lines, LineValue, Note, NotedLine, Seen } from './line-note.ts';
import {
  changeTimes,
  DEFAULT_LINE,
  hasUsers,
  isInEffect,
  linesAfter,
  type LoginLine,
  type LoginLines,
  LoginReader,
  madeMsOf,
  stateOfLine,
} from './login-lines.ts';

type Host = Pick<ServerHost, 'accounts' | 'engine' | 'log' | 'options' | 'table'>;

/** Most users that an alert names. */
const NAMED_MAX = 10;

export function namesOf(lines: readonly string[]): string {
  const names = lines.slice(0, NAMED_MAX).map((line) => Buffer.from(line, 'latin1').toString());
  return names.join(', ') + (lines.length > NAMED_MAX ? ` and ${lines.length - NAMED_MAX} more` : '');
}

export class NotedLogins {
  readonly #server: Host;
  readonly #current: CurrentNote;
  readonly #newId: () => string;
  readonly #reader: LoginReader;
  /** Noted lines of users, with their rules. */
  readonly #lines: Map<string, LoginLine>;
  /** Noted lines of users that the configuration lacks, although that removes nobody. */
  readonly #missing: Set<string>;

  /** `current` still has the note of the last start. */
  constructor(server: Host, current: CurrentNote, newId: () => string) {
    this.#server = server;
    this.#current = current;
    this.#newId = newId;
    this.#reader = new LoginReader(server);
    ({ lines: this.#lines, missing: this.#missing } = linesAfter(current.note, this.#reader.atStart));
  }

  /** Values that the note is to have for the users. */
  get values(): Lines {
    const values = new Map<string, LineValue>();
    for (const [name, { value }] of this.#lines) values.set(name, value);
    for (const name of this.#missing) values.set(name, this.#current.line(name).value);
    return values;
  }

  /** Completes the note once it has this start's edits. */
  noteStart(): void {
    const { note } = this.#current;
    for (const name of this.#lines.keys()) {
      const line = this.#current.line(name);
      const madeMs = line.madeMs ?? (line.edits && madeMsOf(note.seen[name], line.value));
      note.lines[name] = { ...line, madeMs, missingMs: undefined };
    }
    const seen = Object.fromEntries(Object.entries(note.seen).map(([name, { timeMs }]) => [name, { timeMs }]));
    this.#current.change({ seen, password: this.#reader.passwordAtStart ?? note.password });
    this.#noteHidden(this.#reader.atStart);
  }

  noteMissing(startedMs: number): void {
    for (const name of this.#missing) {
      const line = this.#current.line(name);
      this.#current.update(name, { ...line, missingMs: line.missingMs ?? startedMs });
    }
  }

  #noteHidden(given: LoginLines | undefined): void {
    const hidden = given?.get(DEFAULT_LINE)?.hides;
    if (hidden !== undefined && hidden !== this.#current.note.hidden) this.#current.change({ hidden });
  }

  #readAgain(): LoginLines | undefined {
    const given = this.#reader.now();
    this.#noteHidden(given);
    return given;
  }

  find(line: string): LoginLine | undefined {
    return this.#lines.get(line);
  }

  /** Returns whether the cluster's user is as its line says; false without a line. */
  isInEffect(line: string): boolean {
    const given = this.#lines.get(line);
    return given !== undefined && isInEffect(this.#server.engine.machine.users, userOfLine(line)!, given);
  }

  isMissing(line: string): boolean {
    return this.#missing.has(line);
  }

  /** Slow hash of the password that guards this node until the cluster has set the user default. */
  get password(): string | undefined {
    return this.#reader.passwordAtStart ?? this.#current.note.password;
  }

  get lostPassword(): string | undefined {
    return this.#reader.passwordAtStart === undefined ? this.#current.note.password : undefined;
  }

  set lostPassword(password: string | undefined) {
    this.#current.change({ password });
    this.#server.accounts.configured();
  }

  /** Returns the login that an edit gives, until that edit is in the log. */
  editedLogin(name: string): Login | 'none' | undefined {
    const line = lineName('user', name);
    const [noted, given] = [this.#current.note.lines[line], this.#lines.get(line)];
    if (noted?.edits === undefined || noted.madeMs === IN_EFFECT_MS || given === undefined) return undefined;
    return loginOf(stateOfLine(given));
  }

  /**
   * Notes for each user that has changed whether its line was edited before. An edited line that the change has put in
   * effect, as ACL LOAD does, becomes the noted one.
   */
  seeChanges(): void {
    const { stamps, users } = this.#server.engine.machine;
    const times = changeTimes(stamps);
    const before = this.#current.note.seen;
    if (times.every(([name, timeMs]) => before[name]?.timeMs === timeMs)) return;
    const given = this.#readAgain();
    const lines = given && linesAfter(this.#current.note, given).lines;
    const seen: Record<string, Seen> = {};
    for (const [name, timeMs] of times) {
      const [line, noted] = [lines?.get(name), this.#current.note.lines[name]];
      seen[name] = before[name]?.timeMs === timeMs ? before[name] : { timeMs };
      if (seen[name] === before[name] || line === undefined) continue;
      if (line.value === noted?.value && !this.#missing.has(name)) continue;
      if (noted?.edits === undefined && isInEffect(users, userOfLine(name)!, line))
        this.#takeLine(name, line, { madeMs: IN_EFFECT_MS, edits: [this.#newId()] });
      else seen[name] = { timeMs, edited: line.value };
    }
    this.#current.change({ seen });
  }

  /** Makes a user's line the noted one, so that the next start finds no edit. */
  #takeLine(name: string, line: LoginLine, more: Pick<NotedLine, 'edits' | 'madeMs'> = {}): void {
    const { lines, sinceMs } = this.#current.note;
    this.#lines.set(name, line);
    this.#missing.delete(name);
    this.#current.update(name, { value: line.value, sinceMs: lines[name]?.sinceMs ?? sinceMs, ...more });
  }

  /** Notes the requirepass that CONFIG REWRITE has written. */
  takeRewritten(): void {
    const password = this.#readAgain()?.get(DEFAULT_LINE);
    if (password === undefined || password.value === this.#current.note.lines[DEFAULT_LINE]?.value) return;
    if (isInEffect(this.#server.engine.machine.users, DEFAULT_USER, password)) this.#takeLine(DEFAULT_LINE, password);
  }

  /** Notes the lines that ACL SAVE has written. */
  takeSaved(): void {
    const given = this.#readAgain();
    if (given === undefined) return;
    for (const name of [...this.#lines.keys(), ...this.#missing]) {
      if (given.has(name)) continue;
      this.#lines.delete(name);
      this.#missing.delete(name);
      delete this.#current.note.lines[name];
    }
    for (const [name, line] of given) this.#takeLine(name, line);
    this.#current.change({ restored: undefined });
  }

  #changedMs(line: string): number {
    return this.#server.engine.machine.stamps.find('user', userOfLine(line)!)?.timeMs ?? 0;
  }

  /**
   * Notes the restored users that differ from the files, although no edit accounts for that. A command may have made
   * them so, or the restore may lack a revocation: only the operator can tell. `former`: the old cluster's note.
   */
  noteRestored(former: Note | undefined): void {
    const { users } = this.#server.engine.machine;
    const namesAll = hasUsers(this.#reader.atStart);
    const differs = (name: string): boolean => {
      const line = lineName('user', name);
      if (!users.find(name)!.state.isOn || this.#current.note.lines[line]?.edits !== undefined) return false;
      // A restore keeps the time of a user's last change, or takes a millisecond off it.
      if (former !== undefined && (former.seen[line]?.timeMs ?? 0) <= this.#changedMs(line) + 1) return false;
      return this.#lines.has(line) ? !this.isInEffect(line) : namesAll && name !== DEFAULT_USER;
    };
    const lines = users.setNames.filter(differs).map((name) => lineName('user', name));
    if (lines.length === 0) return;
    this.#current.change({ restored: Object.fromEntries(lines.map((line) => [line, this.#changedMs(line)])) });
    this.#server.log.warn(
      { users: namesOf(lines) },
      "the restored users differ from this node's files, and apply: check them for logins and rights that only the files have revoked",
    );
  }

  /** Lines that `noteRestored` has found, and whose users nobody has changed since. */
  get differingRestored(): string[] {
    const found = Object.entries(this.#current.note.restored ?? {});
    return found.flatMap(([line, timeMs]) => (this.#changedMs(line) === timeMs ? line : []));
  }

  /** Returns the alert for missing lines, until a command has changed their users. */
  missingAlerts(): Alert[] {
    const { engine, options } = this.#server;
    const { users } = engine.machine;
    const { aclfile, 'node-id': member } = options.config.values;
    const isLeft = (line: string): boolean => {
      const user = users.find(userOfLine(line)!);
      if (user === undefined) return false;
      if (user === users.default && (!users.isDefaultSet || (user.isFree && user.state.needsNoPassword))) return false;
      return this.#changedMs(line) < (this.#current.line(line).missingMs ?? Infinity);
    };
    const lines = new Set(this.#missing.values().filter(isLeft));
    if (this.lostPassword !== undefined) lines.add(DEFAULT_LINE);
    const texts = [
      ...(lines.size === 0
        ? []
        : [`The configuration of ${member} has lost logins, which stay in force: ${namesOf([...lines])}`]),
      ...(aclfile !== '' && !this.#reader.isReadable()
        ? [`The aclfile of ${member} is missing, or its files have an error`]
        : []),
    ];
    if (texts.length === 0) return [];
    const advice =
      'Put the users or the requirepass back, and restart the node. Or decide by a command: ACL DELUSER removes a ' +
      `user, ACL SETUSER keeps one, ${aclfile === '' ? '' : 'ACL SAVE writes the aclfile, '}` +
      'and CONFIG SET requirepass sets a password or none';
    return [{ name: 'logins-missing', severity: 'warning', member, text: texts.join('. '), advice }];
  }
}
