// Runs the searches of a transaction that only reads, in slices before its EXEC. Each search sweeps by itself, and then
// follows the changes until all are current. They end in one step, and EXEC runs with their answers.
//
// What must hold: all replies of an EXEC show one moment. If it has other commands too, they run before any of the
// searched indexes has changed again.
import { Args } from '../../../resp/args.ts';
import { parseMultibulk } from '../../../resp/multibulk.ts';
import type { CommandSpec } from '../../../commands/spec.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { ExecPreparer } from '../../../server/service.ts';
import type { SessionView } from '../../../server/sessions/session-view.ts';
import type { QueuedCommands } from '../../../server/sessions/transaction.ts';
import { QUESTIONS, type QuestionName } from '../machine/api.ts';
import type { IndexDefinition } from '../machine/catalog.ts';
import { SearchError, shown, wordsFrom } from '../machine/words.ts';
import type { Index } from './index/index.ts';
import { ready, type Work } from './pace.ts';
import {
  type Answer,
  catchUp,
  type Inquiry,
  type Part,
  type Question,
  type Site,
  type Surroundings,
} from './question.ts';
import type { Questions, Readable } from './questions.ts';
import { TIMEOUT_MS_DEFAULT } from './request.ts';
import { Run, type Runs, type Scope, type Task } from './runs.ts';

/** Length of the slice in which the searches end, if other commands must see the same moment. */
const LAST_SLICE_MS = 30;
/** Most times that the searches run. In the last, those whose answers need a pause fail. */
const ROUNDS_MAX = 3;
/** Price of parsing a search and each of its bytes, in units of Pace. */
const [SEARCH_UNITS, BYTE_UNITS] = [1000, 10];
/** Heap of a parsed search for each of its bytes. */
const HEAP_PER_BYTE = 8;

const isQuestion = ({ name }: CommandSpec): boolean => (QUESTIONS as readonly string[]).includes(name);

const failing =
  (error: Error): Answer =>
  () => {
    throw error;
  };

/** Search of a transaction. */
interface Queued {
  readonly name: QuestionName;
  readonly index: Readable;
  /** Offset of the command in the transaction's bytes. */
  readonly at: number;
  answer?: Answer;
}

interface Preparation {
  /** Searches by the offset of their first argument. */
  readonly searches: ReadonlyMap<number, Queued>;
  readonly hasOthers: boolean;
  readonly round: number;
  /** Each index with its `changes` at the moment of the answers. */
  moment: ReadonlyArray<readonly [name: string, index: Index, changes: number]>;
}

/** Takes a question through its stages. Its SearchError becomes its answer, so that the other searches go on. */
class Guarded implements Inquiry<Answer> {
  readonly #surroundings: Surroundings;
  #state: { readonly question: Question; readonly inquiry: Inquiry<Part<unknown>> } | undefined;
  #error: SearchError | undefined;

  constructor(site: Site, questionOf: () => Question) {
    this.#surroundings = site;
    try {
      const question = questionOf();
      this.#state = { question, inquiry: question.inquire(site) };
    } catch (thrown) {
      this.#fail(thrown);
    }
  }

  get timeoutMs(): number {
    return this.#state?.question.timeoutMs ?? 0;
  }

  #fail(thrown: unknown): Answer {
    if (!(thrown instanceof SearchError)) throw thrown;
    this.close();
    return failing((this.#error = thrown));
  }

  isCurrent(): boolean {
    return this.#state?.inquiry.isCurrent() !== false;
  }

  *refresh(): Work {
    try {
      if (this.#state !== undefined) yield* this.#state.inquiry.refresh();
    } catch (thrown) {
      this.#fail(thrown);
    }
  }

  end(): Work<Answer> {
    if (this.#state === undefined) return ready(failing(this.#error!));
    try {
      return this.#answer(this.#state.question, this.#state.inquiry.end());
    } catch (thrown) {
      return ready(this.#fail(thrown));
    }
  }

  *#answer(question: Question, ending: Work<Part<unknown>>): Work<Answer> {
    try {
      const part = yield* ending;
      this.close();
      return yield* question.answer([part], this.#surroundings);
    } catch (thrown) {
      return this.#fail(thrown);
    }
  }

  close(): void {
    this.#state?.inquiry.close();
    this.#state = undefined;
  }
}

function withoutPause(work: Work<Answer>): Answer {
  const step = work.next();
  if (step.done === true) return step.value;
  return failing(
    new SearchError('ERR this search takes too long for a transaction with other commands: send it alone'),
  );
}

export class Transactions implements ExecPreparer {
  readonly #server: ServerHost;
  readonly #runs: Runs;
  readonly #questions: Questions;
  readonly #prepared = new WeakMap<QueuedCommands, Preparation>();
  readonly #waiting = new Map<SessionView, Run<void>>();
  /** Preparation of the EXEC that is running. */
  #running: Preparation | undefined;

  constructor(server: ServerHost, runs: Runs, questions: Questions) {
    this.#server = server;
    this.#runs = runs;
    this.#questions = questions;
  }

  /** Cancels the work for clients that have left. */
  tick(): void {
    for (const [session, run] of this.#waiting)
      if (session.closing && this.#waiting.delete(session)) this.#runs.cancel(run);
  }

  isNeededFor({ specs }: QueuedCommands): boolean {
    return specs.some(isQuestion);
  }

  prepare(session: SessionView, queued: QueuedCommands, nowMs: number): ((done: () => void) => void) | undefined {
    if (this.#server.engine.machine.slots.isPartial) return undefined;
    const before = this.#prepared.get(queued);
    if (before !== undefined && this.#isValid(before)) return void (this.#running = before);
    const searches = this.#searchesOf(session, queued);
    const preparation: Preparation = {
      searches,
      hasOthers: !queued.specs.every(isQuestion),
      round: 1 + (before?.round ?? 0),
      moment: [],
    };
    this.#prepared.set(queued, preparation);
    const task: Task<void> = {
      definitions: [...new Map(Array.from(searches.values(), ({ index }) => [index.name, index])).values()],
      nowMs,
      untilMs: this.#server.monotonicMs() + TIMEOUT_MS_DEFAULT,
      work: (scope) => this.#answerAll(task, preparation, queued.bytes, scope),
    };
    return (done) => {
      const run = new Run(task);
      this.#waiting.set(session, run);
      this.#runs.finish(run, (outcome) => {
        this.#waiting.delete(session);
        if (outcome instanceof Error) {
          preparation.moment = [];
          for (const search of searches.values()) search.answer = failing(outcome);
        }
        if (!session.closing) this.#server.guard(session, done);
      });
    };
  }

  ended(): void {
    this.#running = undefined;
  }

  /** Returns the answer for a command of the running EXEC. Throws a SearchError. */
  answerOf(args: Args, { name, text }: IndexDefinition): Answer {
    const search = this.#running?.searches.get(args.start(0));
    if (search?.index.name !== name || search.index.text !== text)
      throw new SearchError(`TRYAGAIN the index ${shown(name)} was changed or dropped meanwhile`);
    return search.answer!;
  }

  #isValid({ hasOthers, moment }: Preparation): boolean {
    const { timeMs } = this.#server.engine.machine;
    return (
      !hasOthers ||
      moment.every(
        ([name, index, changes]) =>
          this.#runs.indexes.get(name)?.index === index &&
          index.changes === changes &&
          index.expiringBefore(timeMs) === 0,
      )
    );
  }

  #searchesOf({ account }: SessionView, { bytes, specs }: QueuedCommands): Map<number, Queued> {
    const { definitions, scripting, users, version } = this.#server.engine.machine;
    const [args, user] = [new Args(), account.isFree ? undefined : account];
    const searches = new Map<number, Queued>();
    let next = 0;
    for (const command of specs) {
      const at = next;
      next = parseAt(args, bytes, at);
      if (!isQuestion(command)) continue;
      try {
        const asker = { args, command, machineVersion: version, scripting, sessionId: 0, user, users };
        const index = this.#questions.indexAt(asker, definitions, 1);
        searches.set(args.start(0), { name: command.name as QuestionName, index, at });
      } catch (thrown) {
        // The command meets the error again when it runs, and replies it.
        if (!(thrown instanceof SearchError)) throw thrown;
      }
    }
    return searches;
  }

  *#answerAll(task: Task<void>, preparation: Preparation, bytes: Uint8Array, { hold, pace, sites }: Scope): Work {
    const siteOf = new Map(task.definitions.map(({ name }, i) => [name, sites[i]!]));
    const searches = [...preparation.searches.values()];
    const inquiries: Guarded[] = [];
    const args = new Args();
    try {
      for (const { at, index, name } of searches) {
        const length = parseAt(args, bytes, at) - at;
        hold(HEAP_PER_BYTE * length);
        const inquiry = new Guarded(siteOf.get(index.name)!, () => this.#questions.of(name, index, wordsFrom(args, 2)));
        inquiries.push(inquiry);
        // Each search gets time of its own, so that their number is no reason to fail.
        task.untilMs = this.#server.monotonicMs() + Math.max(TIMEOUT_MS_DEFAULT, inquiry.timeoutMs);
        yield* inquiry.refresh();
        if (pace.spend(SEARCH_UNITS + BYTE_UNITS * length)) yield;
      }
      yield* catchUp(inquiries, pace);
      preparation.moment = Array.from(siteOf, ([name, { index }]) => [name, index, index.changes]);
      const endings = inquiries.map((inquiry) => inquiry.end());
      if (preparation.hasOthers) pace.extend(LAST_SLICE_MS);
      for (const [i, ending] of endings.entries()) {
        searches[i]!.answer = preparation.round < ROUNDS_MAX ? yield* ending : withoutPause(ending);
        if (!preparation.hasOthers && pace.spend(SEARCH_UNITS)) yield;
      }
    } finally {
      for (const inquiry of inquiries) inquiry.close();
    }
  }
}

/** Returns the end of the queued command. */
const parseAt = (args: Args, bytes: Uint8Array, at: number): number =>
  parseMultibulk(args, bytes, at, bytes.length, 0x7fff_ffff, 0x7fff_ffff);
