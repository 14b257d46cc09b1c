// Makes an edit of a node's configuration take effect on the whole cluster. The node keeps a note (line-note.ts) of its
// replicated settings and its users (noted-logins.ts), and logs those that have changed since its last start. Apply
// judges them (src/engine/machine/line-edits.ts).
//
// What must hold:
// - The note has an edit's id before the edit is logged, and keeps it until it is applied. So a node that crashes logs the
//   edit again, and apply knows whether it has counted.
// - The note is written before CONFIG REWRITE replaces the file, and then takes both versions of the file for unchanged.
// - A start counts only once the node has a leader. Until then a wrong edit can be taken back without a trace.
// - A late line catches up with the earliest missed edit of its value, so that the edits behind that one stay late too.
// - The lines at a first start are no edits, except after a restore. Then a line counts that protects the backup more
//   than the setting of the restored moment does, and so does a user's line that differs from the old cluster's note.
import type { Alert } from '../../base/alert.ts';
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
import { notePlaceOf } from '../sessions/login-keeper.ts';
import type { LineKeeper } from './config.ts';
import {
  carriedNote,
  CurrentNote,
  editedNote,
  firstNote,
  type Inquiry,
  isNote,
  type Lines,
  type LineValue,
  type Note,
  NOTE_FILE,
  type NotedLine,
  rewrittenNote,
  startedNote,
} from './line-note.ts';
import { MembersPassword } from './members-password.ts';
import { type NoteCipher, NoteFile } from './note-file.ts';
import { namesOf, NotedLogins } from './noted-logins.ts';

type Host = Pick<
  ServerHost,
  'accounts' | 'engine' | 'log' | 'monotonicMs' | 'options' | 'questions' | 'services' | 'table'
>;
type Edited = NotedLine & { readonly line: string; readonly edits: readonly string[] };
type Overruled = ReturnType<Host['options']['config']['overruled']>;

const ID_DIGITS = 16;
/** Pause before a record that has failed is tried again. */
const RETRY_MS = 2000;
/** Longest wait for the changes that other shards have made while this node was down. */
const SHARDS_MS_MAX = 5000;

const lineOf = (setting: string): string => lineName('setting', setting);
const linesOf = (settings: SettingList): Lines => new Map(settings.map(([name, value]) => [lineOf(name), value]));
/** Returns the name that a line has in a record: a setting's own, or a user's with its kind. */
const recordName = (line: string): string => (userOfLine(line) === undefined ? line.slice(lineOf('').length) : line);

const ADVICE_ON_SETTINGS =
  "If you want the line's value, give it by CONFIG SET. Otherwise correct the line, or run CONFIG REWRITE there";
const adviceOnUsers = (hasAclfile: boolean): string =>
  `An old login may still work. If you want what the lines say, give it by ${hasAclfile ? 'ACL LOAD, ' : ''}` +
  `ACL SETUSER, ACL DELUSER or CONFIG SET. Otherwise correct the lines${hasAclfile ? ', or run ACL SAVE there' : ''}`;

/** Facts about how the node's data directory came to be. */
export interface DirectoryOrigin {
  readonly isRestored: boolean;
  /** True if the directory was made for a cluster that ran already, and the node has yet to catch up. */
  readonly isNewMember: boolean;
  /** True if the node's log was empty at its start. */
  readonly isEmpty: boolean;
}

export class ChangedLines implements Service, LineKeeper {
  readonly #server: Host;
  /** Monotonic time of the node's start. */
  readonly #bornMs: number;
  /** True if this is the first start in a restored directory. */
  readonly #followsRestore: boolean;
  readonly #file: NoteFile<Note>;
  /** Note of the cluster that this one has replaced; undefined after the first start. */
  readonly #former: Note | undefined;
  readonly #current: CurrentNote;
  readonly #logins: NotedLogins;
  readonly #membersPassword: MembersPassword;
  /** True if the inquiry is noted before the start counts, so that a restart meanwhile opens nothing. */
  readonly #notesEarly: boolean;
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

  constructor(server: Host, { isRestored, isNewMember, isEmpty }: DirectoryOrigin, cipher?: NoteCipher) {
    this.#server = server;
    this.#bornMs = server.monotonicMs();
    this.#file = new NoteFile(notePlaceOf(server, cipher), NOTE_FILE);
    const { clusterId, config } = server.options;
    const loaded = this.#file.loadOfAnyCluster(isNote);
    const [found, early] = loaded?.version === 0 ? [undefined, loaded] : [loaded, undefined];
    const stored = (this.#saved = found?.cluster === clusterId ? found : undefined);
    this.#former = stored === undefined ? found : undefined;
    this.#followsRestore = isRestored && stored === undefined;
    const before = stored ?? (found && carriedNote(found, clusterId));
    this.#current = new CurrentNote(before ?? firstNote(clusterId, new Map()));
    this.#logins = new NotedLogins(server, this.#current, this.#newId);
    const lines = new Map([...linesOf(config.givenSettings), ...this.#logins.values]);
    const settings = new Set(stored && settingNamesAt(stored.version).map(lineOf));
    const isCovered = (name: string): boolean => settings.has(name) || userOfLine(name) !== undefined;
    this.#current.note = before ? editedNote(before, lines, isCovered, this.#newId) : firstNote(clusterId, lines);
    if (early !== undefined) this.#current.change({ password: early.password });
    this.#logins.noteStart();
    const first = isNewMember ? 'holds-clients' : isEmpty || isRestored ? 'serves' : undefined;
    const inquiry = this.#logins.password !== undefined ? undefined : loaded === undefined ? first : loaded.inquiry;
    this.#current.change({ inquiry });
    this.#notesEarly = early !== undefined || (loaded === undefined && inquiry === 'holds-clients');
    this.#noteEarly();
    this.#membersPassword = new MembersPassword({
      server,
      inquiry,
      ownPassword: () => (server.engine.machine.users.isDefaultSet ? undefined : this.#logins.password),
      advanced: this.#inquiryAdvanced,
    });
    config.lineKeeper = this;
  }

  get #note(): Note {
    return this.#current.note;
  }

  readonly #newId = (): string => randomHex(this.#server.options.entropy, ID_DIGITS);

  readonly #inquiryAdvanced = (inquiry: Inquiry | undefined, password: string | undefined): void => {
    this.#current.change({ inquiry });
    if (password !== undefined) this.#logins.lostPassword = password;
    this.#noteEarly();
  };

  #noteEarly(): void {
    const { cluster, inquiry, password } = this.#note;
    if (this.#notesEarly && this.#saved === undefined)
      this.#file.save({ ...firstNote(cluster, new Map()), inquiry, password });
  }

  get isLogging(): boolean {
    return this.awaitsPassword || (this.#resendMs === 0 && this.#edited.length > 0 && !this.#awaitsUpgrade);
  }

  /** True in a cluster that was restored to a moment before its upgrade: its log can take no edit yet. */
  get #awaitsUpgrade(): boolean {
    const { isBehind, machine } = this.#server.engine;
    return !isBehind && !hasLineEdits(machine.version);
  }

  get lostPassword(): string | undefined {
    return this.#logins.lostPassword;
  }

  get awaitsPassword(): boolean {
    if (!this.#membersPassword.holdsClients) return false;
    const { bootstrapped, users } = this.#server.engine.machine;
    return bootstrapped && !users.isDefaultSet;
  }

  get #lists(): { readonly edited: readonly Edited[]; readonly overruled: readonly string[] } {
    const note = this.#note;
    if (this.#found?.note === note) return this.#found;
    const lines = Object.entries(note.lines).filter(([name]) => !this.#logins.isMissing(name));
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
    // Neither password of the user default would work, and the operator needs one to finish the upgrade.
    if (this.#edited.length === 0 || (name === DEFAULT_USER && this.#awaitsUpgrade)) return undefined;
    return this.#logins.editedLogin(name);
  }

  applied(): void {
    const { accounts, engine } = this.#server;
    if (this.awaitsPassword) accounts.configured();
    const hasNews = this.#record === 'applied' || engine.machine.stamps.changes !== this.#stampsSeen;
    if (this.#start === undefined || hasNews) this.#review();
  }

  peersMet(): void {
    this.#membersPassword.ask();
  }

  stateChanged(): void {
    this.#membersPassword.ask();
    this.applied();
  }

  tick(): void {
    this.#membersPassword.ask();
    this.#review();
    this.#file.retry();
  }

  stop(): void {
    if (this.#start !== undefined) this.#look();
  }

  #review(): void {
    const { accounts, engine } = this.#server;
    const { stamps, version } = engine.machine;
    if (engine.loading || engine.leader === 0 || !hasLineEdits(version) || this.awaitsPassword) return;
    const nowMs = this.#server.monotonicMs();
    if (this.#start === undefined || version > this.#note.version) {
      const isFirst = this.#start === undefined;
      this.#start ??= { logMs: engine.logClock.nowMs() - Math.ceil(nowMs - this.#bornMs), ledMs: nowMs };
      this.#current.note = startedNote(this.#note, Math.max(version, this.#note.version), this.#start.logMs);
      this.#logins.noteMissing(this.#start.logMs);
      if (isFirst && this.#former !== undefined) this.#assumeRestoredEdits();
      if (isFirst && this.#followsRestore) this.#editProtectingLines(this.#start.logMs);
      if (isFirst && (this.#followsRestore || this.#former !== undefined)) this.#logins.noteRestored(this.#former);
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
      this.#logins.seeChanges();
    }
    if (users.isDefaultSet && this.#note.password !== undefined) this.#logins.lostPassword = undefined;
    if (this.#note !== this.#saved) this.#save();
  }

  get #lacksSharedItems(): boolean {
    return this.#server.services.some((service) => service.lacksSharedItems?.() === true);
  }

  /** Assumes that a user's line has had the restored edits from before its last start: its own may be of a later time. */
  #assumeRestoredEdits(): void {
    for (const [name, line] of Object.entries(this.#note.lines)) {
      if (userOfLine(name) === undefined) continue;
      const counted = countedEdits(this.#server.engine.machine.stamps, name);
      const { known, assumed } = this.#note.had[name] ?? {};
      const isLater = (id: string | undefined): boolean => id !== undefined && counted.every((one) => one.id !== id);
      const edit = counted.findLast(({ timeMs }) => timeMs <= line.sinceMs);
      if (edit !== undefined && (isLater(known) || isLater(assumed)))
        this.#current.update(name, line, { known, assumed: edit.id });
    }
  }

  #editProtectingLines(startedMs: number): void {
    // The restored log may have an edit to the same value, which must not make these late.
    this.#assumeEdits();
    const { engine, options } = this.#server;
    for (const [name, value] of options.config.givenSettings)
      if (protectsMore(name, Number(value), engine.machine.settings))
        this.#current.update(lineOf(name), { value, sinceMs: startedMs, madeMs: startedMs, edits: [this.#newId()] });
  }

  /**
   * Assumes that a first line has had the last edit to its value before its start, and a line that is ahead the next one.
   * Otherwise every member could take an edit for missed, and no return to its value would count. A user's line has also
   * had an edit that only brings another member's line to the same value.
   */
  #assumeEdits(): void {
    for (const [name, line] of Object.entries(this.#note.lines)) {
      const { value, edits, madeMs = 0, isFirst = false, isAhead = false } = line;
      const isOfUser = edits === undefined && userOfLine(name) !== undefined;
      if (!isFirst && !isAhead && !isOfUser) continue;
      const missed = this.#missedEdits(name);
      const equal = missed.filter(({ hash }) => hash === valueHash(value));
      const first = isFirst ? equal.findLast(({ timeMs }) => timeMs <= madeMs) : undefined;
      const edit = first ?? (isAhead || (isOfUser && equal[0] === missed[0]) ? equal[0] : undefined);
      if (edit === undefined) continue;
      this.#current.update(name, { ...line, isAhead: false }, { ...this.#note.had[name], assumed: edit.id });
    }
  }

  #missedEdits(line: string): CountedEdit[] {
    const { known, assumed } = this.#note.had[line] ?? {};
    return missedEdits(countedEdits(this.#server.engine.machine.stamps, line), [known, assumed]);
  }

  #send(startedMs: number, isCutOff: boolean): void {
    const edited = this.#edited;
    const settings = edited.map(({ line, value }): readonly [string, LineValue] => {
      const rules = this.#logins.find(line)?.rules;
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
      this.#current.update(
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
    if (this.#logins.find(line) !== undefined) return !this.#logins.isInEffect(line);
    return this.#server.options.config.overruled().some(({ directive }) => lineOf(directive) === line);
  }

  /**
   * Ends the alert for lines that the cluster has come to agree with. A later CONFIG SET does not raise it again. Until
   * the shards are level, another one may still have a change that wins.
   */
  #forgetAgreed(): void {
    for (const name of this.#lists.overruled)
      if (!this.#differs(name) && !this.#lacksSharedItems)
        this.#current.update(name, { ...this.#current.line(name), isOverruled: false });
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
    return this.#server.engine.loading ? [] : [...this.#overruledAlerts(), ...this.#logins.missingAlerts()];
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
    const users = this.#lists.overruled.filter((line) => this.#logins.find(line) !== undefined);
    const doubted = config.overruled().filter(({ directive }) => this.#isDoubted(directive));
    const restored = this.#logins.differingRestored;
    const waiting = this.#awaitsUpgrade ? this.#edited.map(({ line }) => line) : [];
    const texts = [
      ...told(
        this.#overruled,
        users,
        `A changed line of ${member} has no effect, since the cluster has a newer change`,
      ),
      ...told(doubted, [], `A line of ${member} is overruled by that of a member whose configuration may be outdated`),
      ...told([], restored, `The files of ${member} are overruled by the restored users`),
      ...told([], waiting, `A changed line of ${member} waits for holdfast upgrade --finish`),
    ];
    if (texts.length === 0) return [];
    const hasUsers = users.length + restored.length + waiting.length > 0;
    const advice = hasUsers ? adviceOnUsers(config.values.aclfile !== '') : ADVICE_ON_SETTINGS;
    return [{ name: 'line-overruled', severity: 'warning', member, text: texts.join('. '), advice }];
  }

  /** Throws while an edit that could change something is not in the log: the files must keep it until then. */
  #demandLogged(): void {
    if (this.#edited.some(({ madeMs }) => madeMs !== IN_EFFECT_MS))
      throw new OperationalError('CONFIG', 'the changed lines of the configuration are not in the log yet; try again');
  }

  rewrite(settings: SettingList, write: () => void): void {
    this.#demandLogged();
    const lines = new Map([...linesOf(settings), ...this.#logins.values]);
    // A node without a note writes none before its start counts.
    const hasFile = this.#saved !== undefined;
    if (hasFile) this.#file.write(rewrittenNote(this.#note, lines, true));
    try {
      write();
      this.#current.note = rewrittenNote(this.#note, lines, false);
      this.#logins.takeRewritten();
    } finally {
      if (hasFile) this.#save();
    }
  }

  /** A crash before the note is written does no harm: the next start then gives the users the rules that they have. */
  saveUsers(write: () => void): void {
    this.#demandLogged();
    write();
    this.#logins.takeSaved();
    if (this.#saved !== undefined) this.#save();
  }

  /** Writes the note. A node must work on a full disk, and an edit that is logged again is then late. */
  #save(): void {
    this.#saved = this.#note;
    this.#file.save(this.#note);
  }
}
