// Schedules the searches of this node, and the work on its indexes, in slices between other commands.
//
// What must hold: a run goes on only while its indexes are filled and settled, and have no document that has expired by
// the time of the call. So its last slice sees the data as any read at that moment would.
import { keySlot } from '../../../commands/cluster/slots.ts';
import { expiredKey } from '../../../server/expiry.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { Handle } from '../../../store/keyspace/types.ts';
import type { IndexDefinition } from '../machine/catalog.ts';
import { SearchError, shown } from '../machine/arg-reader.ts';
import type { Index } from './index/index.ts';
import { Indexes } from './indexes.ts';
import { Pace, type Work } from './pace.ts';
import { HeldBytes } from './query/ranking.ts';
import type { Site, Surroundings } from './question.ts';

/** Times for a search's first try, for all searches in a turn, and for the indexes in a turn. */
const FIRST_MS = 0.5;
const SEARCHES_MS = 4;
const INDEXES_MS = 4;
/** Most searches that run in slices at a time. Each must judge all changes of its index. */
const RUNNING_MAX = 8;
/** Most transactions among them. They may run for minutes, and must leave room for single searches. */
const TRANSACTIONS_MAX = 3;

export interface Scope extends Surroundings {
  /** Sites in the order of the task's definitions. */
  readonly sites: readonly Site[];
  /** Says that the work reads the indexes no more. It may then go on whatever becomes of them. */
  readonly detach: () => void;
}

export interface Task<Result> {
  readonly definitions: readonly IndexDefinition[];
  /** Log time at the call. */
  readonly nowMs: number;
  /** Monotonic time at which it fails. */
  untilMs: number;
  readonly isTransaction?: true;
  /** May be begun several times. */
  readonly work: (scope: Scope) => Work<Result>;
}

/** The run must wait: for the next slice, for a fill, or for the log to delete this expired key. */
type Need = 'slice' | 'fill' | { readonly expired: Handle };

type Done<Result> = (outcome: Result | Error) => void;

interface Begun<Result> {
  readonly work: Work<Result>;
  readonly indexes: readonly Index[];
  readonly slotChanges: number;
  /** Gives back what the work has held. */
  readonly release: () => void;
  isDetached: boolean;
}

export class Run<Result> {
  readonly task: Task<Result>;
  result: Result | undefined;
  done: Done<Result> = () => undefined;
  /** A deletion that the run waits for is under way. */
  isExpiring = false;
  begun: Begun<Result> | undefined;

  constructor(task: Task<Result>) {
    this.task = task;
  }

  /** Frees what the run holds. It would begin anew. */
  reset(): void {
    this.begun?.work.return(undefined as Result);
    this.begun?.release();
    this.begun = undefined;
  }
}

export class Runs {
  readonly indexes: Indexes;
  readonly #server: ServerHost;
  readonly #pace: Pace;
  readonly #held: HeldBytes;
  /** Runs that wait, in the order of their turns. */
  readonly #waiting = new Set<Run<unknown>>();
  /** Waiting runs that have begun. */
  readonly #running = new Set<Run<unknown>>();
  #isScheduled = false;
  #isStopped = false;

  constructor(server: ServerHost, unitsPerMs?: number, exactVectorsMax?: number) {
    this.#server = server;
    this.#held = new HeldBytes(server.readMemory.hasFree);
    this.#pace = new Pace(() => server.monotonicMs(), unitsPerMs);
    this.indexes = new Indexes(server, this.#pace, this.#wake, exactVectorsMax);
  }

  get size(): number {
    return this.#waiting.size;
  }

  #count(run: Run<unknown>): void {
    this.#running[run.begun === undefined ? 'delete' : 'add'](run);
  }

  #hasRoomFor({ isTransaction }: Task<unknown>): boolean {
    if (this.#running.size >= RUNNING_MAX) return false;
    return (
      isTransaction !== true || [...this.#running].filter(({ task }) => task.isTransaction).length < TRANSACTIONS_MAX
    );
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Gives a new run its first slice. Returns what it needs, or undefined once it has its result. */
  attempt<Result>(run: Run<Result>): Need | undefined {
    this.#pace.begin(FIRST_MS);
    let need: Need | undefined;
    try {
      return (need = this.#advance(run));
    } finally {
      if (need !== 'slice' || !this.#hasRoomFor(run.task)) run.reset();
    }
  }

  /** Goes on with a run in later turns. Calls back once, unless it is cancelled. */
  finish<Result>(run: Run<Result>, done: Done<Result>): void {
    run.done = done;
    this.#waiting.add(run as Run<unknown>);
    this.#count(run as Run<unknown>);
    this.#wake();
  }

  cancel<Result>(run: Run<Result>): void {
    this.#waiting.delete(run as Run<unknown>);
    this.#running.delete(run as Run<unknown>);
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
    const { definitions, nowMs } = run.task;
    if (run.begun?.isDetached !== true) {
      const indexes = definitions.map((definition) => this.#indexOf(definition));
      const { changes } = this.#server.engine.machine.slots;
      if (run.begun?.slotChanges !== changes || run.begun.indexes.some((index, i) => index !== indexes[i])) run.reset();
      if (!indexes.every((index) => index !== undefined)) return 'fill';
      // Settling may fail any of the indexes.
      const areThere = (): boolean => definitions.every((definition, i) => this.#indexOf(definition) === indexes[i]);
      if (
        !indexes.every((index, i) => this.#indexOf(definitions[i]!) === index && this.indexes.settle(index)) ||
        !areThere()
      )
        return 'slice';
      for (const index of indexes) {
        const expiring = index.expiringBefore(nowMs);
        if (expiring !== 0) return { expired: index.keyOf(expiring) };
      }
      run.begun ??= this.#begin(run.task, indexes);
    }
    const next = run.begun.work.next();
    if (next.done !== true) return 'slice';
    run.result = next.value;
    return undefined;
  }

  #begin<Result>({ work }: Task<Result>, indexes: readonly Index[]): Begun<Result> {
    const { slots } = this.#server.engine.machine;
    const [held, pace] = [this.#held, this.#pace];
    let heldBytes = 0;
    const hold = (bytes: number): void => {
      heldBytes += bytes;
      held.add(bytes);
    };
    const serves: Site['serves'] = slots.isPartial
      ? ({ bytes, start, end }) => slots.isOpen(keySlot(bytes, start, end))
      : undefined;
    const sites = indexes.map((index) => ({ index, held, hold, pace, serves }));
    const begun: Begun<Result> = {
      work: work({ sites, hold, pace, detach: () => void (begun.isDetached = true) }),
      indexes,
      slotChanges: slots.changes,
      release: () => hold(-heldBytes),
      isDetached: indexes.length === 0,
    };
    return begun;
  }

  #unfilled({ definitions }: Task<unknown>): IndexDefinition | undefined {
    return definitions.find(({ name }) => this.indexes.get(name)?.isFilled !== true);
  }

  /** Returns the error for a run that has not ended in time. */
  #lateError(task: Task<unknown>): SearchError {
    const name = this.#unfilled(task)?.name;
    if (name === undefined) return new SearchError(TIMED_OUT);
    const held = this.indexes.get(name);
    const percent = held === undefined ? 0 : Math.floor(100 * this.indexes.shareOf(held));
    return new SearchError(`TRYAGAIN this node is still filling the index ${shown(name)}: ${percent} % done`);
  }

  tick(nowMs: number): void {
    this.indexes.tick(nowMs);
    for (const run of this.#waiting) if (nowMs >= run.task.untilMs) this.#end(run, this.#lateError(run.task));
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
    for (const run of [...this.#waiting]) {
      if (this.#pace.isDue) return this.#wake();
      if (run.isExpiring || !this.#waiting.has(run) || (run.begun === undefined && !this.#hasRoomFor(run.task)))
        continue;
      try {
        if (nowMs >= run.task.untilMs) throw this.#lateError(run.task);
        this.#waitFor(run, this.#advance(run));
      } catch (thrown) {
        this.#end(run, thrown);
      }
      this.#count(run);
    }
    if ([...this.#waiting].some((run) => this.#mayBegin(run))) this.#wake();
  }

  #mayBegin({ isExpiring, task }: Run<unknown>): boolean {
    return !isExpiring && this.#hasRoomFor(task) && this.#unfilled(task) === undefined;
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
