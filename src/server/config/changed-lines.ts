// Makes an edit of a node's configuration take effect on the whole cluster. The node keeps a note of its replicated lines
// (line-note.ts), and logs those that have changed since its last start. Apply judges them
// (src/engine/machine/line-edits.ts).
//
// What must hold:
// - The note has an edit's id before the edit is logged, and keeps it until it is applied. So a node that crashes logs the
//   edit again, and apply knows whether it has counted.
// - The note is written before CONFIG REWRITE replaces the file, and then takes both versions of the file for unchanged.
// - A start counts only once the node has a leader. Until then a wrong edit can be taken back without a trace.
// - The lines at a first start are no edits. Only after a restore, a line counts that protects the backup more than the
//   setting of the restored moment does.
import type { Alert } from '../../base/alert.ts';
import { protectsMore } from '../../base/backup-policy.ts';
import { errorText, OperationalError } from '../../base/errors.ts';
import { randomHex } from '../../base/interfaces/entropy.ts';
import { REPLICATED_SETTING_NAMES, settingNamesAt, type SettingList } from '../../base/replicated-settings.ts';
import { lineName } from '../../commands/stamps.ts';
import { heedsLine, lastEditOf } from '../../engine/machine/line-edits.ts';
import { putLineEdits, putSettings, RecordKind } from '../../engine/machine/record-codec.ts';
import { hasLineEdits } from '../../old/settings.ts';
import type { ServerHost } from '../host.ts';
import type { Service } from '../service.ts';
import type { LineKeeper } from './config.ts';
import {
  editedNote,
  firstNote,
  type Lines,
  type Note,
  NOTE_FILE,
  type NotedLine,
  parseNote,
  rewrittenNote,
  startedNote,
} from './line-note.ts';

type Host = Pick<ServerHost, 'engine' | 'log' | 'monotonicMs' | 'options' | 'services'>;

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
      if (isFirst && this.#followsRestore) this.#editProtectingLines();
    }
    if (this.#record === 'applied') this.#settle(this.#start.logMs);
    if (!engine.isBehind) this.#forgetAgreed();
    this.#noteHadEdits();
    if (this.#note !== this.#saved) this.#save();
    if (this.#record === 'sent' || nowMs < this.#resendMs || this.#edited.length === 0) return;
    const lacksItems = this.#server.services.some((service) => service.lacksSharedItems?.() === true);
    if (!lacksItems || nowMs - this.#start.ledMs >= SHARDS_MS_MAX) this.#send(this.#start.logMs);
  }

  #editProtectingLines(): void {
    // The restored log may end with an edit to the same value, which must not make these late.
    this.#noteHadEdits();
    const { engine, options } = this.#server;
    const lines = { ...this.#note.lines };
    for (const [name, value] of options.config.givenSettings) {
      if (!protectsMore(name, Number(value), engine.machine.settings)) continue;
      lines[lineOf(name)] = { value, sinceMs: this.#note.sinceMs, edits: [this.#newId()] };
    }
    this.#note = { ...this.#note, lines };
  }

  /** Notes the edits in the log that this node's lines have caught up with. */
  #noteHadEdits(): void {
    for (const [name, { value, sinceMs, edits }] of Object.entries(this.#note.lines)) {
      const last = lastEditOf(this.#server.engine.machine.stamps, name);
      if (edits !== undefined || last?.value !== String(value) || last.timeMs > sinceMs) continue;
      if (this.#note.had?.[name] !== last.id)
        this.#note = { ...this.#note, had: { ...this.#note.had, [name]: last.id } };
    }
  }

  #send(startedMs: number): void {
    const edited = this.#edited;
    const settings = edited.map(({ name, value }) => [name, value] as const);
    const edits = edited.map(({ name, sinceMs, edits: ids }) => {
      const had = this.#note.had?.[lineOf(name)];
      return { sinceMs, ids: had === undefined ? ids : [had, ...ids] };
    });
    this.#record = 'sent';
    this.#server.engine.submitInternal(
      RecordKind.setting,
      0,
      (builder) => {
        putSettings(builder, settings);
        putLineEdits(builder, { startedMs, edits });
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
    const lines = { ...this.#note.lines };
    for (const { name, value, edits } of this.#edited) {
      const last = lastEditOf(stamps, lineOf(name));
      const isOverruled = differing.has(name) && heedsLine(role, name);
      lines[lineOf(name)] = { value, sinceMs: Math.max(startedMs, last?.timeMs ?? 0), isOverruled };
      if (last?.id === edits.at(-1) && !differing.has(name))
        log.info({ directive: name }, 'a changed line of the configuration now applies to all nodes');
    }
    this.#note = { ...this.#note, lines };
    this.#record = 'none';
  }

  /** Ends the alert for lines that the cluster has come to agree with. A later CONFIG SET does not raise it again. */
  #forgetAgreed(): void {
    for (const [name, line] of Object.entries(this.#note.lines)) {
      if (line.isOverruled !== true || this.#overruled.some(({ directive }) => lineOf(directive) === name)) continue;
      this.#note = { ...this.#note, lines: { ...this.#note.lines, [name]: { ...line, isOverruled: false } } };
    }
  }

  get #overruled(): ReturnType<Host['options']['config']['overruled']> {
    const all = this.#server.options.config.overruled();
    return all.filter(({ directive }) => this.#note.lines[lineOf(directive)]?.isOverruled === true);
  }

  ownAlerts(): readonly Alert[] {
    const { engine, options } = this.#server;
    const overruled = engine.loading ? [] : this.#overruled;
    if (overruled.length === 0) return [];
    const member = options.config.values['node-id'];
    const lines = overruled.map(
      ({ directive, given, inForce }) => `${directive} is ${inForce || '""'}, not ${given || '""'}`,
    );
    return [
      {
        name: 'line-overruled',
        severity: 'warning',
        member,
        text: `A changed line of ${member} has no effect, since the cluster has a newer change: ${lines.join('; ')}`,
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
