// Makes an edit of a node's configuration take effect on the whole cluster. The node keeps a note of its replicated lines
// (line-note.ts), and logs those that have changed since its last start. Apply judges them
// (src/engine/machine/line-edits.ts).
//
// What must hold:
// - The note has an edit's id before the edit is logged, and keeps it until it is applied. So a node that crashes logs the
//   edit again, and apply knows whether it has counted.
// - The note is written before CONFIG REWRITE replaces the file, and then takes both versions of the file for unchanged.
// - A start counts only once the node has a leader. Until then a wrong edit can be taken back without a trace.
// - A late line catches up with the earliest missed edit of its value, so that the edits behind that one stay late too.
// - The lines at a first start are no edits. Only after a restore, a line counts that protects the backup more than the
//   setting of the restored moment does.
import type { Alert } from '../../base/alert.ts';
import { protectsMore } from '../../base/backup-policy.ts';
import { errorText, OperationalError } from '../../base/errors.ts';
import { randomHex } from '../../base/interfaces/entropy.ts';
import {
  isReplicatedSetting,
  REPLICATED_SETTING_NAMES,
  settingNamesAt,
  type SettingList,
} from '../../base/replicated-settings.ts';
import { lineName } from '../../commands/stamps.ts';
import { type CountedEdit, countedEdits, heedsLine, missedEdits, valueHash } from '../../engine/machine/line-edits.ts';
import { type LineEdit, putLineEdits, putSettings, RecordKind } from '../../engine/machine/record-codec.ts';
import { hasLineEdits } from '../../old/settings.ts';
import type { ServerHost } from '../host.ts';
import type { Service } from '../service.ts';
import type { LineKeeper } from './config.ts';
import {
  editedNote,
  firstNote,
  type Had,
  type Lines,
  type Note,
  NOTE_FILE,
  type NotedLine,
  parseNote,
  rewrittenNote,
  startedNote,
} from './line-note.ts';

type Host = Pick<ServerHost, 'engine' | 'log' | 'monotonicMs' | 'options' | 'services'>;
type Overruled = ReturnType<Host['options']['config']['overruled']>;

const ID_DIGITS = 16;
/** Pause before a record or a write that has failed is tried again. */
const RETRY_MS = 2000;
/** Longest wait for the changes that other shards have made while this node was down. */
const SHARDS_MS_MAX = 5000;

const lineOf = (setting: string): string => lineName('setting', setting);
const linesOf = (settings: SettingList): Lines => new Map(settings.map(([name, value]) => [lineOf(name), value]));

export class ChangedLines implements Service, LineKeeper {
  readonly #server: Host;
  /** Monotonic time of the node's start. */
  readonly #bornMs: number;
  /** True if this is the first start in a restored directory. */
  readonly #followsRestore: boolean;
  #note: Note;
  /** Note that the file has, or was last meant to get. */
  #saved: Note | undefined;
  /** The node's start in log time, and the monotonic time at which it first had a leader. */
  #start: { readonly logMs: number; readonly ledMs: number } | undefined;
  /** Progress of the record with the edits. */
  #record: 'none' | 'sent' | 'applied' = 'none';
  /** Time at which to send that record again; 0 unless it has failed. */
  #resendMs = 0;
  /** Time at which to write the note again, after a failure. */
  #resaveMs = Infinity;

  constructor(server: Host, isRestored: boolean) {
    this.#server = server;
    this.#bornMs = server.monotonicMs();
    const { clusterId, config } = server.options;
    const lines = linesOf(config.givenSettings);
    const stored = (this.#saved = this.#load());
    const covered = new Set(settingNamesAt(stored?.version ?? 0).map(lineOf));
    this.#followsRestore = isRestored && stored === undefined;
    this.#note =
      stored === undefined
        ? firstNote(clusterId, lines)
        : editedNote(stored, lines, (name) => covered.has(name), this.#newId);
    config.lineKeeper = this;
  }

  readonly #newId = (): string => randomHex(this.#server.options.entropy, ID_DIGITS);

  get isLogging(): boolean {
    return this.#resendMs === 0 && this.#edited.length > 0;
  }

  /** Settings whose edits are still to be logged. */
  get #edited(): Array<NotedLine & { readonly name: string; readonly edits: readonly string[] }> {
    return REPLICATED_SETTING_NAMES.flatMap((name) => {
      const line = this.#note.lines[lineOf(name)];
      return line?.edits === undefined ? [] : { ...line, name, edits: line.edits };
    });
  }

  applied(): void {
    if (this.#start === undefined || this.#record === 'applied') this.#review();
  }

  stateChanged(): void {
    this.applied();
  }

  tick(nowMs: number): void {
    this.#review();
    if (nowMs >= this.#resaveMs) this.#save();
  }

  #review(): void {
    const { engine } = this.#server;
    const { version } = engine.machine;
    if (engine.loading || engine.leader === 0 || !hasLineEdits(version)) return;
    const nowMs = this.#server.monotonicMs();
    if (this.#start === undefined || version > this.#note.version) {
      const isFirst = this.#start === undefined;
      this.#start ??= { logMs: engine.logClock.nowMs() - Math.ceil(nowMs - this.#bornMs), ledMs: nowMs };
      this.#note = startedNote(this.#note, Math.max(version, this.#note.version), this.#start.logMs);
      if (isFirst && this.#followsRestore) this.#editProtectingLines(this.#start.logMs);
    }
    if (this.#record === 'applied') this.#settle(this.#start.logMs);
    if (!engine.isBehind) this.#forgetAgreed();
    this.#assumeEdits();
    if (this.#note !== this.#saved) this.#save();
    if (this.#record === 'sent' || nowMs < this.#resendMs || this.#edited.length === 0) return;
    const isCutOff = this.#lacksSharedItems;
    if (!isCutOff || nowMs - this.#start.ledMs >= SHARDS_MS_MAX) this.#send(this.#start.logMs, isCutOff);
  }

  get #lacksSharedItems(): boolean {
    return this.#server.services.some((service) => service.lacksSharedItems?.() === true);
  }

  #update(name: string, line: NotedLine, had?: Had): void {
    const note = this.#note;
    this.#note = {
      ...note,
      lines: { ...note.lines, [name]: line },
      had: { ...note.had, ...(had && { [name]: had }) },
    };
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
    const settings = edited.map(({ name, value }) => [name, value] as const);
    const edits = edited.map(({ name, madeMs = startedMs, sinceMs, edits: ids }): LineEdit => {
      const { known = '', assumed = '' } = this.#note.had[lineOf(name)] ?? {};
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
    const { engine, log, options } = this.#server;
    const { role, stamps } = engine.machine;
    const differing = new Set(options.config.overruled().map(({ directive }) => directive));
    for (const { name, value, edits } of this.#edited) {
      const counted = countedEdits(stamps, lineOf(name));
      const own = counted.find(({ id }) => id === edits.at(-1));
      const caughtUp = (...had: Array<string | undefined>): string | undefined =>
        own?.id ?? missedEdits(counted, [...had, ...edits]).find(({ hash }) => hash === valueHash(value))?.id;
      const { known, assumed } = this.#note.had[lineOf(name)] ?? {};
      const reached = caughtUp(known, assumed);
      const sinceMs = Math.max(startedMs, counted.at(-1)?.timeMs ?? 0);
      const isOverruled = heedsLine(role, name) && (differing.has(name) || this.#lacksSharedItems);
      this.#update(
        lineOf(name),
        { value, sinceMs, isAhead: reached === undefined, isOverruled },
        { known: caughtUp(known) ?? known, assumed: reached ?? assumed },
      );
      if (own !== undefined && !differing.has(name))
        log.info({ directive: name }, 'a changed line of the configuration now applies to all nodes');
    }
    this.#record = 'none';
  }

  /**
   * Ends the alert for lines that the cluster has come to agree with. A later CONFIG SET does not raise it again. Until
   * the shards are level, another one may still have a change that wins.
   */
  #forgetAgreed(): void {
    for (const [name, line] of Object.entries(this.#note.lines)) {
      if (line.isOverruled !== true || this.#overruled.some(({ directive }) => lineOf(directive) === name)) continue;
      if (!this.#lacksSharedItems) this.#update(name, { ...line, isOverruled: false });
    }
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
    const { engine, options } = this.#server;
    if (engine.loading) return [];
    const member = options.config.values['node-id'];
    const told = (overruled: Overruled, what: string): string[] => {
      const lines = overruled.map(
        ({ directive, given, inForce }) => `${directive} is ${inForce || '""'}, not ${given || '""'}`,
      );
      return lines.length === 0 ? [] : [`${what}: ${lines.join('; ')}`];
    };
    const doubted = options.config.overruled().filter(({ directive }) => this.#isDoubted(directive));
    const texts = [
      ...told(this.#overruled, `A changed line of ${member} has no effect, since the cluster has a newer change`),
      ...told(doubted, `A line of ${member} is overruled by that of a member whose configuration may be outdated`),
    ];
    if (texts.length === 0) return [];
    return [
      {
        name: 'line-overruled',
        severity: 'warning',
        member,
        text: texts.join('. '),
        advice:
          "If you want the line's value, give it by CONFIG SET. Otherwise correct the line, or run CONFIG REWRITE there",
      },
    ];
  }

  rewrite(settings: SettingList, write: () => void): void {
    if (this.#edited.length > 0)
      throw new OperationalError('CONFIG', 'the changed lines of the configuration are not in the log yet; try again');
    const lines = linesOf(settings);
    // A node without a note writes none before its start counts.
    const hasFile = this.#saved !== undefined;
    if (hasFile) this.#write(rewrittenNote(this.#note, lines, true));
    try {
      write();
      this.#note = rewrittenNote(this.#note, lines, false);
    } finally {
      if (hasFile) this.#save();
    }
  }

  get #file(): string {
    return `${this.#server.options.config.values.dir}/${NOTE_FILE}`;
  }

  #load(): Note | undefined {
    const { clusterId, config } = this.#server.options;
    try {
      if (!config.files.names(config.values.dir).includes(NOTE_FILE)) return undefined;
      const note = parseNote(Buffer.from(config.files.read(this.#file)).toString());
      return note.cluster === clusterId ? note : undefined;
    } catch (thrown) {
      this.#server.log.warn(
        { file: this.#file, error: errorText(thrown) },
        "the note of this node's lines cannot be read, so no changed line takes effect at this start",
      );
      return undefined;
    }
  }

  #write(note: Note): void {
    this.#server.options.config.files.replace(this.#file, Buffer.from(`${JSON.stringify(note)}\n`));
  }

  /** Writes the note. A node must work on a full disk, and an edit that is logged again is then late. */
  #save(): void {
    this.#saved = this.#note;
    try {
      this.#write(this.#note);
      this.#resaveMs = Infinity;
    } catch (thrown) {
      if (this.#resaveMs === Infinity)
        this.#server.log.warn(
          { file: this.#file, error: errorText(thrown) },
          "the note of this node's lines cannot be saved; will retry",
        );
      this.#resaveMs = this.#server.monotonicMs() + RETRY_MS;
    }
  }
}
