// Schedules the searches of this node, and the work on its indexes, in slices between other commands.
//
// What must hold: a run goes on only while its index is filled and settled, and has no document that has expired by the
// time of the call. So its last slice sees the data as any read at that moment would.
import { keySlot } from '../../../commands/cluster/slots.ts';
import { expiredKey } from '../../../server/expiry.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { Handle } from '../../../store/keyspace/types.ts';
import type { IndexDefinition } from '../machine/catalog.ts';
import { SearchError, shown } from '../machine/words.ts';
import type { Site } from './find.ts';
import type { Index } from './index/index.ts';
import { Indexes } from './indexes.ts';
import { Pace, type Work } from './pace.ts';
import { HeldBytes } from './query/ranking.ts';

/** Times for a search's first try, for all searches in a turn, and for the indexes in a turn. */
const FIRST_MS = 0.5;
const SEARCHES_MS = 4;
const INDEXES_MS = 4;
/** Work that a search in a transaction may do, where it cannot pause. */
const UNPAUSED_MS = 20;
/** Most searches that run in slices at a time. Each must judge all changes of its index. */
const RUNNING_MAX = 8;

export interface Task<Result> {
  readonly definition: IndexDefinition;
  /** Log time at the call. */
  readonly nowMs: number;
  /** Monotonic time at which it fails. */
  readonly untilMs: number;
  /** May be begun several times. It calls `detach` once it reads the index no more, and may then go on for any time. */
  readonly work: (site: Site, detach: () => void) => Work<Result>;
}

/** The run must wait: for the next slice, for a fill, or for the log to delete this expired key. */
type Need = 'slice' | 'fill' | { readonly expired: Handle };

type Done<Result> = (outcome: Result | Error) => void;

export class Run<Result> {
  readonly task: Task<Result>;
  result: Result | undefined;
  done: Done<Result> = () => undefined;
  /** A deletion that the run waits for is under way. */
  isExpiring = false;
  begun:
    | { readonly work: Work<Result>; readonly index: Index; readonly slotChanges: number; isDetached: boolean }
    | undefined;

  constructor(task: Task<Result>) {
    this.task = task;
  }

  /** Frees what the run holds. It would begin anew. */
  reset(): void {
    this.begun?.work.return(undefined as Result);
    this.begun = undefined;
  }
}

export class Runs {
  readonly indexes: Indexes;
  readonly #server: ServerHost;
  readonly #pace: Pace;
  readonly #held = new HeldBytes();
  /** Runs that wait, in the order of their turns. */
  readonly #waiting = new Set<Run<unknown>>();
  #isScheduled = false;
  #isStopped = false;

  constructor(server: ServerHost, unitsPerMs?: number) {
    this.#server = server;
    this.#pace = new Pace(() => server.monotonicMs(), unitsPerMs);
    this.indexes = new Indexes(server, this.#pace, this.#wake);
  }

  get size(): number {
    return this.#waiting.size;
  }

  get #running(): number {
    let running = 0;
    for (const { begun } of this.#waiting) if (begun !== undefined) running++;
    return running;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Gives a new run its first slice. Returns what it needs, or undefined once it has its result. */
  attempt<Result>(run: Run<Result>, mayPause: boolean): Need | undefined {
    if (mayPause) this.#pace.begin(FIRST_MS);
    else this.#pace.beginCounted(UNPAUSED_MS);
    const need = this.#advance(run);
    if (need !== undefined && (!mayPause || need !== 'slice' || this.#running >= RUNNING_MAX)) run.reset();
    return need;
  }

  /** Goes on with a run in later turns. Calls back once, unless it is cancelled. */
  finish<Result>(run: Run<Result>, done: Done<Result>): void {
    run.done = done;
    this.#waiting.add(run as Run<unknown>);
    this.#wake();
  }

  cancel<Result>(run: Run<Result>): void {
    this.#waiting.delete(run as Run<unknown>);
    run.reset();
  }

  /** Returns the index of a definition; undefined while it is being filled. */
  #indexOf({ name, text }: IndexDefinition): Index | undefined {
    const held = this.indexes.get(name);
    if (held === undefined && this.#server.engine.loading) return undefined;
    if (held?.text !== text)
      throw new SearchError(`TRYAGAIN the index ${shown(name)} was changed or dropped meanwhile`);
    if (held.failure !== undefined)
      throw new SearchError(`ERR the index ${shown(name)} has failed on this node: ${held.failure.reason}`);
    return held.isFilled ? held.index : undefined;
  }

  #advance<Result>(run: Run<Result>): Need | undefined {
    const { slots } = this.#server.engine.machine;
    const { definition, nowMs, work } = run.task;
    if (run.begun?.isDetached !== true) {
      const index = this.#indexOf(definition);
      if (run.begun !== undefined && (run.begun.index !== index || run.begun.slotChanges !== slots.changes))
        run.reset();
      if (index === undefined) return 'fill';
      // Settling may have failed the index.
      if (!this.indexes.settle(index) || this.#indexOf(definition) !== index) return 'slice';
      const expiring = index.expiringBefore(nowMs);
      if (expiring !== 0) return { expired: index.keyOf(expiring) };
      const serves: Site['serves'] = slots.isPartial
        ? ({ bytes, start, end }) => slots.isOpen(keySlot(bytes, start, end))
        : undefined;
      const detach = (): void => void (run.begun!.isDetached = true);
      run.begun ??= {
        work: work({ index, held: this.#held, serves }, detach),
        index,
        slotChanges: slots.changes,
        isDetached: false,
      };
    }
    const step = run.begun.work.next();
    if (step.done !== true) return 'slice';
    run.begun = undefined;
    run.result = step.value;
    return undefined;
  }

  /** Returns the error for a run that has not ended in time. */
  lateError({ definition: { name } }: Task<unknown>, otherwise: string): SearchError {
    const held = this.indexes.get(name);
    if (held?.isFilled === true) return new SearchError(otherwise);
    const percent = held === undefined ? 0 : Math.floor(100 * this.indexes.shareOf(held));
    return new SearchError(`TRYAGAIN this node is still filling the index ${shown(name)}: ${percent} % done`);
  }

  tick(nowMs: number): void {
    this.indexes.tick(nowMs);
    for (const run of this.#waiting) if (nowMs >= run.task.untilMs) this.#end(run, this.lateError(run.task, TIMED_OUT));
    if (this.#waiting.size > 0) this.#wake();
  }

  #end(run: Run<unknown>, outcome: unknown): void {
    this.cancel(run);
    run.done(outcome);
  }

  readonly #wake = (): void => {
    if (this.#isScheduled || this.#isStopped) return;
    this.#isScheduled = true;
    this.#server.options.clock.endOfTurn(() => {
      this.#isScheduled = false;
      this.#pace.begin(INDEXES_MS);
      if (this.indexes.work()) this.#wake();
      if (this.#waiting.size === 0) return;
      this.#pace.begin(SEARCHES_MS);
      this.#searchSome();
      this.#server.flush();
    });
  };

  /** Each run that has had a turn goes last. */
  #searchSome(): void {
    const nowMs = this.#server.monotonicMs();
    let running = this.#running;
    for (const run of [...this.#waiting]) {
      if (this.#pace.isDue) return this.#wake();
      if (run.isExpiring || !this.#waiting.has(run) || (run.begun === undefined && running >= RUNNING_MAX)) continue;
      running -= Number(run.begun !== undefined);
      try {
        if (nowMs >= run.task.untilMs) throw this.lateError(run.task, TIMED_OUT);
        this.#waitFor(run, this.#advance(run));
      } catch (thrown) {
        this.#end(run, thrown);
      }
      running += Number(run.begun !== undefined);
    }
    if (running < RUNNING_MAX && [...this.#waiting].some((run) => this.#mayBegin(run))) this.#wake();
  }

  #mayBegin({ isExpiring, task }: Run<unknown>): boolean {
    return !isExpiring && this.indexes.get(task.definition.name)?.isFilled === true;
  }

  #waitFor(run: Run<unknown>, need: Need | undefined): void {
    if (need === undefined) return this.#end(run, run.result);
    if (need === 'fill') return;
    if (need === 'slice') {
      this.#waiting.delete(run);
      this.#waiting.add(run);
      return this.#wake();
    }
    const { expiry, keyspace } = this.#server;
    run.isExpiring = true;
    expiry.expire([expiredKey(keyspace, 0, need.expired)], run.task.nowMs, (error) => {
      run.isExpiring = false;
      if (error === undefined) this.#wake();
      else if (this.#waiting.has(run)) this.#end(run, new SearchError(error));
    });
  }
}

export const TIMED_OUT = 'ERR Timeout limit was reached';
