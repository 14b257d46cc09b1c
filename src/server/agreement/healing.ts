// Takes this member out of service when a checkpoint casts doubt on its data (src/engine/machine/checkpoints.ts), and
// brings it back. A member that has dropped out still votes, and applies the log until it gives its data up.
//
// What must hold:
// - The member drops out before it applies the next entry. It then has no client from before, and answers LOADING.
// - It gives its data up only if a majority has outvoted it, an operator says so, or it has started empty and its
//   digest could decide nothing. It saves them first.
// - After the second time that it is outvoted within a day, only an operator brings it back, also after a restart.
import { errorText } from '../../base/errors.ts';
import type { DivergenceApi } from '../../commands/api.ts';
import type { Divergence } from '../../engine/machine/checkpoints.ts';
import { digestText } from '../../engine/machine/machine.ts';
import type { ServerHost } from '../host.ts';
import type { Gaps } from '../pubsub/gaps.ts';
import type { DivergenceNote } from './divergence-note.ts';
import type { Ballot } from './tally.ts';

type Host = Pick<
  ServerHost,
  'engine' | 'group' | 'log' | 'monotonicMs' | 'options' | 'sessions' | 'snapshots' | 'startedAtMs' | 'wallMs'
>;

const DAY_MS = 24 * 3_600_000;
/** Longest wait for the log to end the waits of this member's former clients, and to take their elements back. */
const SETTLE_MS_MAX = 2000;
/** Interval of the requests for a new snapshot, which may get lost. */
const ASK_MS = 1000;
/** Time for which a client may stay connected to a member that is out, at least; at most it is twice as long. */
const STAY_MS = 1000;
const REMIND_MS = 600_000;

const REJOIN = 'HOLDFAST DIVERGENCE REJOIN';
const IF_NONE_SERVES = 'if no member serves, use restore-from-survivor with ignore-checkpoints';

/**
 * Phases by which the data are replaced. settling: apply goes on, until the former clients' waits have ended.
 * stopping: consensus is asked to stop apply. stopped: the data wait until they are saved. loading: they are dropped.
 */
type HealingPhase = 'settling' | 'stopping' | 'stopped' | 'loading';

export class Healing implements DivergenceApi {
  readonly #server: Host;
  readonly #gaps: Gaps;
  readonly #askForSnapshot: (afterIndex: number) => void;
  #note: DivergenceNote | undefined;
  #replacement: { phase: HealingPhase; readonly sinceMs: number } | undefined;
  /** Progress of the copy for a bug report. One is made each time that the member drops out with a new note. */
  #copy: 'none' | 'writing' | 'ended' = 'none';
  #cancelCopy: (() => void) | undefined;
  #takeovers = 0;
  /** True while the divergence is one that this member has met in the entries from before its first start. */
  #hasInheritedIt = false;
  #loggedReason: string | undefined;
  /** Clients at the last look while this member was out, and the time of that. */
  #visitors: { readonly ids: ReadonlySet<number>; readonly atMs: number } | undefined;
  #askedMs = -Infinity;
  #remindedMs = -Infinity;

  /** `askForSnapshot` asks all members for a snapshot behind this index. */
  constructor(server: Host, gaps: Gaps, askForSnapshot: (afterIndex: number) => void) {
    this.#server = server;
    this.#gaps = gaps;
    this.#askForSnapshot = askForSnapshot;
    this.#note = server.options.divergence?.note;
  }

  /** Note of the last divergence, until an operator clears it. */
  get note(): DivergenceNote | undefined {
    return this.#note?.isCleared === false ? this.#note : undefined;
  }

  get dataStatus(): Ballot['dataStatus'] {
    const kind = this.#server.engine.machine.divergence?.kind;
    if (kind === 'outvoted' || this.#replacement !== undefined || this.#staysOut) return 'abstains';
    if (kind === undefined) return 'serves';
    return kind === 'contradicted' ? kind : 'doubted';
  }

  get #staysOut(): boolean {
    return this.#note?.staysOut === true;
  }

  /** Reason why this member has dropped out, and what an operator can do: one line of ASCII without "=". */
  get whyOut(): string | undefined {
    const { divergence } = this.#server.engine.machine;
    const at = `at entry ${(this.#staysOut ? this.#note : (divergence ?? this.#note))?.index}`;
    if (this.#replacement !== undefined)
      return `this node's data differed ${at}, and it will load those of the other members by itself; only ${IF_NONE_SERVES}`;
    if (this.#staysOut)
      return `this node's data differed from the majority's ${at}, for the second time within a day: check its machine, then send it ${REJOIN}`;
    if (divergence === undefined) return undefined;
    if (divergence.kind === 'undecided')
      return `the members' data differ ${at}, and no majority of them agrees: if members are missing, bring them back; otherwise use restore-from-survivor`;
    const other = divergence.kind === 'disputed' ? "the leader's" : "the log's checkpoint";
    return `this node's data differ from ${other} ${at}, and no majority decides yet: bring back the missing members; if a leader serves, ${REJOIN} replaces them with its data; ${IF_NONE_SERVES}`;
  }

  /** Acts on the machine's divergence. Call it at the start, after each checkpoint and after each new machine. */
  review(): void {
    const { engine, options, startedAtMs } = this.#server;
    const { divergence, timeMs } = engine.machine;
    if (this.#takeovers !== engine.takeovers) {
      this.#takeovers = engine.takeovers;
      this.#replacement = undefined;
      this.stopSaving();
    }
    const differs = divergence !== undefined && divergence.kind !== 'undecided';
    const isNew = differs && divergence.index > (this.#note?.index ?? 0);
    if (isNew) this.#record(divergence);
    this.#hasInheritedIt = differs && (this.#hasInheritedIt || (options.startsEmpty === true && timeMs < startedAtMs));
    if (divergence?.kind === 'outvoted' && !this.#staysOut) this.#beginReplacement();
    this.#announce();
    // Dropping out has ended the snapshot that this node was writing: a keyspace allows one at a time.
    if (isNew && this.#copy === 'none') this.#saveData();
  }

  #record({ kind, index, own, logged }: Divergence): void {
    const nowMs = this.#server.wallMs();
    const lastMs = this.#note?.outvotedMs ?? 0;
    const isOutvoted = kind === 'outvoted';
    const digests = { own: digestText(own), logged: digestText(logged) };
    const staysOut = this.#staysOut || (isOutvoted && this.#replacement === undefined && nowMs - lastMs < DAY_MS);
    const { agreedIndex } = this.#server.engine.machine;
    const outvotedMs = isOutvoted ? nowMs : lastMs;
    this.#note = { index, agreedIndex, isOutvoted, ...digests, outvotedMs, staysOut, isCleared: false };
    this.#remindedMs = this.#server.monotonicMs();
    this.#server.log.error({ index, ...digests }, "this node's data differ from the other members': please report it");
    const error = this.#write(this.#note);
    if (error !== undefined) this.#server.log.warn({ error }, 'the note of this divergence will not survive a restart');
  }

  /** Stores a note, and returns the reason if that fails. */
  #write(note: DivergenceNote): string | undefined {
    try {
      this.#server.options.divergence?.write(note);
      return undefined;
    } catch (thrown) {
      return errorText(thrown);
    }
  }

  /** Drops out or comes back, as the present state asks. */
  #announce(): void {
    const { engine, log, sessions } = this.#server;
    const reason = this.whyOut;
    if (reason === this.#loggedReason) return;
    this.#loggedReason = reason;
    if (reason === undefined)
      log.info({}, "this node's data agree with the other members' again: it serves once it has caught up");
    else log.error({ reason }, 'this node has dropped out');
    if (engine.isOut === (reason !== undefined)) return;
    if (reason === undefined) this.#gaps.missed('this node had dropped out');
    else this.#gaps.sendAway(sessions.values());
    this.stopSaving();
    if (this.#copy === 'ended') this.#copy = 'none';
    engine.setOut(reason !== undefined);
  }

  #saveData(): void {
    const { engine, options } = this.#server;
    if (options.divergence === undefined) return;
    this.#copy = 'writing';
    this.#cancelCopy = options.divergence.saveData(engine.machine, () => {
      this.#cancelCopy = undefined;
      this.#copy = engine.isOut ? 'ended' : 'none';
    });
  }

  /** Ends the copy for a bug report, since its data are gone or have turned out to be right. */
  stopSaving(): void {
    this.#cancelCopy?.();
  }

  #beginReplacement(): void {
    this.#replacement ??= { phase: 'settling', sinceMs: this.#server.monotonicMs() };
  }

  cron(nowMs: number): void {
    if (this.#yieldsAsNewcomer) {
      this.#beginReplacement();
      this.#announce();
    }
    this.#replace(nowMs);
    this.#sendVisitorsAway(nowMs);
    const { note } = this;
    if (note === undefined || nowMs - this.#remindedMs < REMIND_MS) return;
    this.#remindedMs = nowMs;
    this.#server.log.warn(
      { index: note.index },
      "this node's data have differed from the other members': see the manual, then send HOLDFAST DIVERGENCE CLEAR",
    );
  }

  /**
   * Closes the connections that stay while another member could serve them. Libraries take LOADING for a state that
   * passes, and look for another node only once their connection ends. Snapshotters and operators may stay.
   */
  #sendVisitorsAway(nowMs: number): void {
    const { engine, group, sessions } = this.#server;
    if (!engine.isOut || !group.leaderServes) return void (this.#visitors = undefined);
    const { ids, atMs } = this.#visitors ?? { ids: new Set(), atMs: -Infinity };
    if (nowMs - atMs < STAY_MS) return;
    const all = Array.from(sessions.values());
    this.#gaps.sendAway(all.filter(({ id, lastSpec }) => ids.has(id) && lastSpec?.group !== 'holdfast'));
    this.#visitors = { ids: new Set(all.map(({ id }) => id)), atMs: nowMs };
  }

  /** True if this member has started empty, and so has no clients' results to keep, and can be part of no majority. */
  get #yieldsAsNewcomer(): boolean {
    const { group } = this.#server;
    if (!this.#hasInheritedIt || this.dataStatus === 'abstains' || !group.leaderServes) return false;
    return this.dataStatus === 'contradicted' || group.others.length === 1;
  }

  #replace(nowMs: number): void {
    const { engine, snapshots } = this.#server;
    const replacement = this.#replacement;
    if (replacement === undefined) return;
    if (replacement.phase === 'settling' && (this.#isSettled || nowMs - replacement.sinceMs >= SETTLE_MS_MAX)) {
      if (engine.snapshotInstall.unload(() => (replacement.phase = 'stopped'))) replacement.phase = 'stopping';
    }
    if (replacement.phase === 'settling' || replacement.phase === 'stopping') return;
    if (nowMs - this.#askedMs >= ASK_MS) {
      this.#askedMs = nowMs;
      this.#askForSnapshot(engine.machine.appliedIndex - 1);
    }
    if (replacement.phase === 'loading' || this.#copy === 'writing') return;
    replacement.phase = 'loading';
    engine.snapshotInstall.reload(() => snapshots.working.length === 0);
  }

  /** True once no pop can go to a former client of this node any more. Only this node would put its element back. */
  get #isSettled(): boolean {
    const { machine, origin, unappliedBytes } = this.#server.engine;
    return unappliedBytes() === 0 && Array.from(machine.waiters).every(({ node }) => node !== origin.node);
  }

  // --- DivergenceApi

  rejoin(): string | undefined {
    const { engine, group } = this.#server;
    if (!engine.isOut) return 'ERR this node has not dropped out';
    // An undecided verdict takes the leader out too, but its report of that may still be on its way.
    if (!group.leaderServes || engine.machine.divergence?.kind === 'undecided')
      return 'ERR no leader serves, so no member could give this node its data: use restore-from-survivor';
    const error = this.#staysOut ? this.#change({ staysOut: false }) : undefined;
    if (error !== undefined) return error;
    this.#beginReplacement();
    this.#announce();
    return undefined;
  }

  clear(): string | undefined {
    const reason = this.whyOut;
    return reason === undefined ? this.#change({ isCleared: true }) : `ERR ${reason}`;
  }

  #change(fields: Partial<DivergenceNote>): string | undefined {
    if (this.#note === undefined) return undefined;
    const note = { ...this.#note, ...fields };
    const error = this.#write(note);
    if (error !== undefined) return `ERR the note cannot be stored: ${error.replace(/[\r\n]/g, ' ')}`;
    this.#note = note;
    return undefined;
  }
}
