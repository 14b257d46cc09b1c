// Makes an edit of a node's configuration take effect on the whole cluster. The node keeps a note (line-note.ts) of its
// replicated settings and its users (login-lines.ts), and logs those that have changed since its last start. Apply
// judges them (src/engine/machine/line-edits.ts).
//
// What must hold:
// - The note has an edit's id before the edit is logged, and keeps it until it is applied. So a node that crashes logs the
//   edit again, and apply knows whether it has counted.
// - The note is written before CONFIG REWRITE replaces the file, and then takes both versions of the file for unchanged.
// - A start counts only once the node has a leader. Until then a wrong edit can be taken back without a trace.
// - A late line catches up with the earliest missed edit of its value, so that the edits behind that one stay late too.
// - The lines at a first start are no edits. Only after a restore, a line counts that protects the backup more than the
//   setting of the restored moment does.
// - A user's line that is missing keeps its noted value, so its return is no edit.
import type { Alert } from '../../base/alert.ts';
import { must } from '../../base/assert.ts';
import { protectsMore } from '../../base/backup-policy.ts';
import { OperationalError } from '../../base/errors.ts';
import { randomHex } from '../../base/interfaces/entropy.ts';
import { isReplicatedSetting, settingNamesAt, type SettingList } from '../../base/replicated-settings.ts';
import { DEFAULT_USER } from '../../commands/acl/user.ts';
import { lineName } from '../../commands/stamps.ts';
import {
  type CountedEdit,
  countedEdits,
  heedsLine,
  IN_EFFECT_MS,
  missedEdits,
  userOfLine,
  valueHash,
} from '../../engine/machine/line-edits.ts';
import { type LineEdit, putLineEdits, putSettings, RecordKind } from '../../engine/machine/record-codec.ts';
import { hasLineEdits } from '../../old/settings.ts';
import type { ServerHost } from '../host.ts';
import type { Service } from '../service.ts';
import type { Login } from '../sessions/last-logins.ts';
import { loginOf, notePlaceOf } from '../sessions/login-keeper.ts';
import type { LineKeeper } from './config.ts';
import {
  editedNote,
  firstNote,
  type Had,
  isNote,
  type Lines,
  type LineValue,
  type Note,
  NOTE_FILE,
  type NotedLine,
  rewrittenNote,
  type Seen,
  startedNote,
} from './line-note.ts';
import {
  changeTimes,
  DEFAULT_LINE,
  isInEffect,
  linesAfter,
  type LoginLine,
  type LoginLines,
  LoginReader,
  madeMsOf,
  stateOfLine,
} from './login-lines.ts';
import { type NoteCipher, NoteFile } from './note-file.ts';

type Host = Pick<ServerHost, 'accounts' | 'engine' | 'log' | 'monotonicMs' | 'options' | 'services' | 'table'>;
type Edited = NotedLine & { readonly line: string; readonly edits: readonly string[] };
type Overruled = ReturnType<Host['options']['config']['overruled']>;

const ID_DIGITS = 16;
/** Pause before a record that has failed is tried again. */
const RETRY_MS = 2000;
/** Longest wait for the changes that other shards have made while this node was down. */
const SHARDS_MS_MAX = 5000;

/** Most users that an alert names. */
const NAMED_MAX = 10;

const lineOf = (setting: string): string => lineName('setting', setting);
const linesOf = (settings: SettingList): Lines => new Map(settings.map(([name, value]) => [lineOf(name), value]));
/** Returns the name that a line has in a record: a setting's own, or a user's with its kind. */
const recordName = (line: string): string => (userOfLine(line) === undefined ? line.slice(lineOf('').length) : line);

function namesOf(lines: readonly string[]): string {
  const names = lines.slice(0, NAMED_MAX).map((line) => Buffer.from(line, 'latin1').toString());
  return names.join(', ') + (lines.length > NAMED_MAX ? ` and ${lines.length - NAMED_MAX} more` : '');
}

export class ChangedLines implements Service, LineKeeper {
  readonly #server: Host;
  /** Monotonic time of the node's start. */
  readonly #bornMs: number;
  /** True if this is the first start in a restored directory. */
  readonly #followsRestore: boolean;
  readonly #file: NoteFile<Note>;
  readonly #reader: LoginReader;
  /** Noted lines of users, with their rules. */
  readonly #logins: Map<string, LoginLine>;
  /** Noted lines of users that the configuration lacks, although that removes nobody. */
  readonly #missing: Set<string>;
  #note: Note;
  /** Lines of this note with edits to log, and those that are overruled. There may be thousands of users to search. */
  #found:
    { readonly note: Note; readonly edited: readonly Edited[]; readonly overruled: readonly string[] } | undefined;
  /** Count of the machine's stamps at the last look at them. */
  #stampsSeen = -1;
  /** Note that the file has, or was last meant to get. */
  #saved: Note | undefined;
  /** The node's start in log time, and the monotonic time at which it first had a leader. */
  #start: { readonly logMs: number; readonly ledMs: number } | undefined;
  /** Progress of the record with the edits. */
  #record: 'none' | 'sent' | 'applied' = 'none';
  /** Time at which to send that record again; 0 unless it has failed. */
  #resendMs = 0;

  constructor(server: Host, isRestored: boolean, cipher?: NoteCipher) {
    this.#server = server;
    this.#bornMs = server.monotonicMs();
    this.#file = new NoteFile(notePlaceOf(server, cipher), NOTE_FILE);
    this.#reader = new LoginReader(server);
    const { clusterId, config } = server.options;
    const stored = (this.#saved = this.#file.load(isNote));
    this.#followsRestore = isRestored && stored === undefined;
    const before = stored ?? firstNote(clusterId, new Map());
    ({ lines: this.#logins, missing: this.#missing } = linesAfter(before, this.#reader.atStart));
    const lines = new Map(linesOf(config.givenSettings));
    for (const [name, { value }] of this.#logins) lines.set(name, value);
    for (const name of this.#missing) lines.set(name, before.lines[name]!.value);
    const settings = new Set(settingNamesAt(before.version).map(lineOf));
    const isCovered = (name: string): boolean => settings.has(name) || userOfLine(name) !== undefined;
    const note = stored === undefined ? firstNote(clusterId, lines) : editedNote(stored, lines, isCovered, this.#newId);
    for (const name of this.#logins.keys()) {
      const line = note.lines[name]!;
      const madeMs = line.madeMs ?? (line.edits && madeMsOf(note.seen[name], line.value));
      note.lines[name] = { ...line, madeMs, missingMs: undefined };
    }
    const seen = Object.fromEntries(Object.entries(note.seen).map(([name, { timeMs }]) => [name, { timeMs }]));
    this.#note = { ...note, seen, password: this.#reader.passwordAtStart ?? note.password };
    this.#noteHidden(this.#reader.atStart);
    config.lineKeeper = this;
  }

  #noteHidden(given: LoginLines | undefined): void {
    const hidden = given?.get(DEFAULT_LINE)?.hides;
    if (hidden !== undefined && hidden !== this.#note.hidden) this.#note = { ...this.#note, hidden };
  }

  #readAgain(): LoginLines | undefined {
    const given = this.#reader.now();
    this.#noteHidden(given);
    return given;
  }

  readonly #newId = (): string => randomHex(this.#server.options.entropy, ID_DIGITS);

  get isLogging(): boolean {
    return this.#resendMs === 0 && this.#edited.length > 0;
  }

  get lostPassword(): string | undefined {
    return this.#reader.passwordAtStart === undefined ? this.#note.password : undefined;
  }

  get #lists(): { readonly edited: readonly Edited[]; readonly overruled: readonly string[] } {
    const note = this.#note;
    if (this.#found?.note === note) return this.#found;
    const lines = Object.entries(note.lines).filter(([name]) => !this.#missing.has(name));
    const edited = lines.flatMap(([line, noted]) => (noted.edits ? { ...noted, line, edits: noted.edits } : []));
    const overruled = lines.flatMap(([line, { isOverruled }]) => (isOverruled === true ? line : []));
    this.#found = { note, edited, overruled };
    return this.#found;
  }

  /** Lines whose edits are still to be logged. */
  get #edited(): readonly Edited[] {
    return this.#lists.edited;
  }

  newerLogin(name: string): Login | 'none' | undefined {
    if (this.#edited.length === 0) return undefined;
    const line = lineName('user', name);
    const [noted, given] = [this.#note.lines[line], this.#logins.get(line)];
    if (noted?.edits === undefined || noted.madeMs === IN_EFFECT_MS || given === undefined) return undefined;
    return loginOf(stateOfLine(given));
  }

  applied(): void {
    const { stamps } = this.#server.engine.machine;
    if (this.#start === undefined || this.#record === 'applied' || stamps.changes !== this.#stampsSeen) this.#review();
  }

  stateChanged(): void {
    this.applied();
  }

  tick(): void {
    this.#review();
    this.#file.retry();
  }

  stop(): void {
    if (this.#start !== undefined) this.#look();
  }

  #review(): void {
    const { accounts, engine } = this.#server;
    const { stamps, version } = engine.machine;
    if (engine.loading || engine.leader === 0 || !hasLineEdits(version)) return;
    const nowMs = this.#server.monotonicMs();
    if (this.#start === undefined || version > this.#note.version) {
      const isFirst = this.#start === undefined;
      this.#start ??= { logMs: engine.logClock.nowMs() - Math.ceil(nowMs - this.#bornMs), ledMs: nowMs };
      this.#note = startedNote(this.#note, Math.max(version, this.#note.version), this.#start.logMs);
      for (const name of this.#missing) {
        const line = this.#noted(name);
        this.#update(name, { ...line, missingMs: line.missingMs ?? this.#start.logMs });
      }
      if (isFirst && this.#followsRestore) this.#editProtectingLines(this.#start.logMs);
    }
    if (this.#record === 'applied') this.#settle(this.#start.logMs);
    if (!engine.isBehind) this.#forgetAgreed();
    if (this.#note !== this.#saved) this.#look();
    else if (stamps.changes !== this.#stampsSeen) this.#file.paced(() => this.#look());
    // The users that seed a cluster come first, or one edited user would be all that it gets.
    if (this.#record === 'sent' || nowMs < this.#resendMs || this.#edited.length === 0 || !accounts.knowsUsers) return;
    const isCutOff = this.#lacksSharedItems;
    if (!isCutOff || nowMs - this.#start.ledMs >= SHARDS_MS_MAX) this.#send(this.#start.logMs, isCutOff);
  }

  /** Brings the note up to the machine's stamps, and saves it. */
  #look(): void {
    const { stamps, users } = this.#server.engine.machine;
    this.#assumeEdits();
    // The record that is on its way settles all edits, so none may be added meanwhile.
    if (this.#record === 'none') {
      this.#stampsSeen = stamps.changes;
      this.#seeChanges();
    }
    if (users.isDefaultSet && this.#note.password !== undefined) {
      this.#note = { ...this.#note, password: undefined };
      this.#server.accounts.configured();
    }
    if (this.#note !== this.#saved) this.#save();
  }

  /**
   * Notes for each user that has changed whether its line was edited before. An edited line that the change has put in
   * effect, as ACL LOAD does, becomes the noted one.
   */
  #seeChanges(): void {
    const { stamps, users } = this.#server.engine.machine;
    const times = changeTimes(stamps);
    const before = this.#note.seen;
    if (times.every(([name, timeMs]) => before[name]?.timeMs === timeMs)) return;
    const given = this.#readAgain();
    const lines = given && linesAfter(this.#note, given).lines;
    const seen: Record<string, Seen> = {};
    for (const [name, timeMs] of times) {
      const [line, noted] = [lines?.get(name), this.#note.lines[name]];
      seen[name] = before[name]?.timeMs === timeMs ? before[name] : { timeMs };
      if (seen[name] === before[name] || line === undefined) continue;
      if (line.value === noted?.value && !this.#missing.has(name)) continue;
      if (noted?.edits === undefined && isInEffect(users, userOfLine(name)!, line))
        this.#takeLine(name, line, { madeMs: IN_EFFECT_MS, edits: [this.#newId()] });
      else seen[name] = { timeMs, edited: line.value };
    }
    this.#note = { ...this.#note, seen };
  }

  /** Makes a user's line the noted one, so that the next start finds no edit. */
  #takeLine(name: string, line: LoginLine, more: Pick<NotedLine, 'edits' | 'madeMs'> = {}): void {
    this.#logins.set(name, line);
    this.#missing.delete(name);
    this.#update(name, { value: line.value, sinceMs: this.#note.lines[name]?.sinceMs ?? this.#note.sinceMs, ...more });
  }

  #noted(name: string): NotedLine {
    return must(this.#note.lines[name], 'the note has the line');
  }

  get #lacksSharedItems(): boolean {
    return this.#server.services.some((service) => service.lacksSharedItems?.() === true);
  }

  #update(name: string, line: NotedLine, had?: Had): void {
    this.#note.lines[name] = line;
    if (had !== undefined) this.#note.had[name] = had;
    // A new object tells that the note has changed.
    this.#note = { ...this.#note };
  }

  #editProtectingLines(startedMs: number): void {
    // The restored log may have an edit to the same value, which must not make these late.
    this.#assumeEdits();
    const { engine, options } = this.#server;
    for (const [name, value] of options.config.givenSettings)
      if (protectsMore(name, Number(value), engine.machine.settings))
        this.#update(lineOf(name), { value, sinceMs: startedMs, madeMs: startedMs, edits: [this.#newId()] });
  }

  /**
   * Assumes that a first line has had the last edit to its value before its start, and a line that is ahead the next one.
   * Otherwise every member could take an edit for missed, and no return to its value would count.
   */
  #assumeEdits(): void {
    for (const [name, line] of Object.entries(this.#note.lines)) {
      const { value, madeMs = 0, isFirst = false, isAhead = false } = line;
      if (!isFirst && !isAhead) continue;
      const equal = this.#missedEdits(name).filter(({ hash }) => hash === valueHash(value));
      const edit = isAhead ? equal[0] : equal.findLast(({ timeMs }) => timeMs <= madeMs);
      if (edit === undefined) continue;
      this.#update(name, { ...line, isAhead: false }, { ...this.#note.had[name], assumed: edit.id });
    }
  }

  #missedEdits(line: string): CountedEdit[] {
    const { known, assumed } = this.#note.had[line] ?? {};
    return missedEdits(countedEdits(this.#server.engine.machine.stamps, line), [known, assumed]);
  }

  #send(startedMs: number, isCutOff: boolean): void {
    const edited = this.#edited;
    const settings = edited.map(({ line, value }): readonly [string, LineValue] => {
      const rules = this.#logins.get(line)?.rules;
      return [recordName(line), rules === undefined ? value : `${value} ${rules}`];
    });
    const edits = edited.map(({ line, madeMs = startedMs, sinceMs, edits: ids }): LineEdit => {
      const { known = '', assumed = '' } = this.#note.had[line] ?? {};
      return { id: ids.at(-1)!, madeMs, sinceMs, had: [known, ...ids.slice(0, -1)], assumed };
    });
    this.#record = 'sent';
    this.#server.engine.submitInternal(
      RecordKind.setting,
      0,
      (builder) => {
        putSettings(builder, settings);
        putLineEdits(builder, { isCutOff, edits });
      },
      (error) => {
        // This runs inside apply, which must not wait for the disk, so the note is written later.
        this.#record = error === undefined ? 'applied' : 'none';
        if (error === undefined) return;
        if (this.#resendMs === 0)
          this.#server.log.warn({ error }, 'the changed lines of the configuration are not in the log yet; will retry');
        this.#resendMs = this.#server.monotonicMs() + RETRY_MS;
      },
    );
  }

  /** Ends the edits that apply has judged. */
  #settle(startedMs: number): void {
    const { engine, log } = this.#server;
    const { role, stamps } = engine.machine;
    for (const { line, value, edits, madeMs } of this.#edited) {
      const counted = countedEdits(stamps, line);
      const own = counted.find(({ id }) => id === edits.at(-1));
      const caughtUp = (...had: Array<string | undefined>): string | undefined =>
        own?.id ?? missedEdits(counted, [...had, ...edits]).find(({ hash }) => hash === valueHash(value))?.id;
      const { known, assumed } = this.#note.had[line] ?? {};
      const reached = caughtUp(known, assumed);
      const sinceMs = counted.reduce((latest, { timeMs }) => Math.max(latest, timeMs), startedMs);
      const differs = this.#differs(line);
      const isOverruled = heedsLine(role, recordName(line)) && (differs || this.#lacksSharedItems);
      this.#update(
        line,
        { value, sinceMs, isAhead: reached === undefined, isOverruled },
        { known: caughtUp(known) ?? known, assumed: reached ?? assumed },
      );
      if (own !== undefined && !differs && madeMs !== IN_EFFECT_MS)
        log.info({ directive: recordName(line) }, 'a changed line of the configuration now applies to all nodes');
    }
    this.#record = 'none';
  }

  /** Returns whether the cluster has another value than this line. */
  #differs(line: string): boolean {
    const { engine, options } = this.#server;
    const given = this.#logins.get(line);
    if (given !== undefined) return !isInEffect(engine.machine.users, userOfLine(line)!, given);
    return options.config.overruled().some(({ directive }) => lineOf(directive) === line);
  }

  /**
   * Ends the alert for lines that the cluster has come to agree with. A later CONFIG SET does not raise it again. Until
   * the shards are level, another one may still have a change that wins.
   */
  #forgetAgreed(): void {
    for (const name of this.#lists.overruled)
      if (!this.#differs(name) && !this.#lacksSharedItems)
        this.#update(name, { ...this.#noted(name), isOverruled: false });
  }

  get #overruled(): Overruled {
    const all = this.#server.options.config.overruled();
    return all.filter(({ directive }) => this.#note.lines[lineOf(directive)]?.isOverruled === true);
  }

  /** Returns whether the value in force differs from this node's line through a doubtful edit, and not a command. */
  #isDoubted(name: string): boolean {
    const { role, settings } = this.#server.engine.machine;
    const line = this.#note.lines[lineOf(name)];
    if (line === undefined || line.edits !== undefined || line.isOverruled === true) return false;
    if (!isReplicatedSetting(name) || !heedsLine(role, name) || line.value === settings[name]) return false;
    const missed = this.#missedEdits(lineOf(name));
    return missed.some(({ isDoubtful }) => isDoubtful) && missed.at(-1)?.hash === valueHash(settings[name]);
  }

  ownAlerts(): readonly Alert[] {
    return this.#server.engine.loading ? [] : [...this.#overruledAlerts(), ...this.#missingAlerts()];
  }

  #overruledAlerts(): Alert[] {
    const { config } = this.#server.options;
    const member = config.values['node-id'];
    const told = (overruled: Overruled, users: readonly string[], what: string): string[] => {
      const lines = overruled.map(
        ({ directive, given, inForce }) => `${directive} is ${inForce || '""'}, not ${given || '""'}`,
      );
      if (users.length > 0) lines.push(namesOf(users));
      return lines.length === 0 ? [] : [`${what}: ${lines.join('; ')}`];
    };
    const users = this.#lists.overruled.filter((line) => this.#logins.has(line));
    const doubted = config.overruled().filter(({ directive }) => this.#isDoubted(directive));
    const texts = [
      ...told(
        this.#overruled,
        users,
        `A changed line of ${member} has no effect, since the cluster has a newer change`,
      ),
      ...told(doubted, [], `A line of ${member} is overruled by that of a member whose configuration may be outdated`),
    ];
    if (texts.length === 0) return [];
    const advice =
      users.length === 0
        ? "If you want the line's value, give it by CONFIG SET. Otherwise correct the line, or run CONFIG REWRITE there"
        : 'An old login may still work. If you want what the lines say, give it by ACL LOAD, ACL SETUSER, ACL DELUSER ' +
          'or CONFIG SET. Otherwise correct the lines, or run ACL SAVE there';
    return [{ name: 'line-overruled', severity: 'warning', member, text: texts.join('. '), advice }];
  }

  /** Alerts of missing lines, until a command has changed their users. */
  #missingAlerts(): Alert[] {
    const { engine, options } = this.#server;
    const { stamps, users } = engine.machine;
    const { aclfile, 'node-id': member } = options.config.values;
    const isLeft = (line: string): boolean => {
      const name = userOfLine(line)!;
      const user = users.find(name);
      if (user === undefined) return false;
      if (user === users.default && (!users.isDefaultSet || (user.isFree && user.state.needsNoPassword))) return false;
      return (stamps.find('user', name)?.timeMs ?? 0) < (this.#noted(line).missingMs ?? Infinity);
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
      'user, ACL SETUSER keeps one, ACL SAVE writes the aclfile, and CONFIG SET requirepass sets a password or none';
    return [{ name: 'logins-missing', severity: 'warning', member, text: texts.join('. '), advice }];
  }

  /** Throws while an edit that could change something is not in the log: the files must keep it until then. */
  #demandLogged(): void {
    if (this.#edited.some(({ madeMs }) => madeMs !== IN_EFFECT_MS))
      throw new OperationalError('CONFIG', 'the changed lines of the configuration are not in the log yet; try again');
  }

  rewrite(settings: SettingList, write: () => void): void {
    this.#demandLogged();
    const lines = new Map(linesOf(settings));
    for (const name of [...this.#logins.keys(), ...this.#missing]) lines.set(name, this.#noted(name).value);
    // A node without a note writes none before its start counts.
    const hasFile = this.#saved !== undefined;
    if (hasFile) this.#file.write(rewrittenNote(this.#note, lines, true));
    try {
      write();
      this.#note = rewrittenNote(this.#note, lines, false);
      const password = this.#readAgain()?.get(DEFAULT_LINE);
      const isWritten = password !== undefined && isInEffect(this.#server.engine.machine.users, DEFAULT_USER, password);
      if (isWritten && password.value !== lines.get(DEFAULT_LINE)) this.#takeLine(DEFAULT_LINE, password);
    } finally {
      if (hasFile) this.#save();
    }
  }

  /** A crash before the note is written does no harm: the next start then gives the users the rules that they have. */
  saveUsers(write: () => void): void {
    this.#demandLogged();
    write();
    const given = this.#readAgain();
    if (given === undefined) return;
    for (const name of [...this.#logins.keys(), ...this.#missing]) {
      if (given.has(name)) continue;
      this.#logins.delete(name);
      this.#missing.delete(name);
      delete this.#note.lines[name];
    }
    for (const [name, line] of given) this.#takeLine(name, line);
    if (this.#saved !== undefined) this.#save();
  }

  /** Writes the note. A node must work on a full disk, and an edit that is logged again is then late. */
  #save(): void {
    this.#saved = this.#note;
    this.#file.save(this.#note);
  }
}
