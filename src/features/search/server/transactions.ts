// Runs the searches of a transaction that only reads, in slices before its EXEC. Each search sweeps by itself, and then
// follows the changes until all are current. They end in one step, and their answers are made in further slices.
//
// What must hold: all replies of an EXEC show one moment. If it has other commands too, it runs in the step in which the
// searches end, and leaves holes for their answers.
import { Args } from '../../../resp/args.ts';
import { parseMultibulk } from '../../../resp/multibulk.ts';
import type { Reply } from '../../../resp/reply.ts';
import type { CommandSpec } from '../../../commands/spec.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { ExecPreparer } from '../../../server/service.ts';
import type { SessionView } from '../../../server/sessions/session-view.ts';
import type { QueuedCommands } from '../../../server/sessions/transaction.ts';
import { QUESTIONS, type QuestionName } from '../machine/api.ts';
import type { IndexDefinition } from '../machine/catalog.ts';
import { SearchError, shown, textArgs } from '../machine/arg-reader.ts';
import { type Outcome, replyOutcome } from './outcome.ts';
import { ready, type Work } from './pace.ts';
import { catchUp, type Inquiry, type Part, type Question, type Site, type Surroundings } from './question.ts';
import type { Questions, Readable } from './questions.ts';
import { TIMEOUT_MS_DEFAULT } from './request.ts';
import { Run, type Runs, type Scope, type Task } from './runs.ts';

/** Price of parsing a search and each of its bytes, in units of Pace. */
const [SEARCH_UNITS, BYTE_UNITS] = [1000, 10];
/** Heap of a parsed search for each of its bytes. */
const HEAP_PER_BYTE = 8;

const isQuestion = ({ name }: CommandSpec): boolean => (QUESTIONS as readonly string[]).includes(name);

/** Search of a transaction. */
interface Queued {
  readonly name: QuestionName;
  readonly index: Readable;
  /** Offset of the command in the transaction's bytes. */
  readonly at: number;
  answer?: Outcome;
}

/** Place in the reply of EXEC for a search that has no answer yet. */
interface Hole {
  readonly search: Queued;
  readonly offset: number;
  readonly protocol: 2 | 3;
}

interface Preparation {
  readonly session: SessionView;
  readonly queued: QueuedCommands;
  /** Searches by the offset of their first argument. */
  readonly searches: ReadonlyMap<number, Queued>;
  readonly holes: Hole[];
  /** Runs the EXEC at once; undefined after that. */
  exec: (() => void) | undefined;
  /** Set once the EXEC has left holes. */
  fill?: ReturnType<SessionView['order']['repliesLater']>;
}

/** Takes a question through its stages. Its SearchError becomes its answer, so that the other searches go on. */
class Guarded implements Inquiry<Outcome> {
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

  #fail(thrown: unknown): Outcome {
    if (!(thrown instanceof SearchError)) throw thrown;
    this.close();
    return (this.#error = thrown);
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

  end(): Work<Outcome> {
    if (this.#state === undefined) return ready(this.#error!);
    try {
      return this.#answer(this.#state.question, this.#state.inquiry.end());
    } catch (thrown) {
      return ready(this.#fail(thrown));
    }
  }

  *#answer(question: Question, ending: Work<Part<unknown>>): Work<Outcome> {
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

export class Transactions implements ExecPreparer {
  readonly #server: ServerHost;
  readonly #runs: Runs;
  readonly #questions: Questions;
  readonly #waiting = new Map<Run<void>, SessionView>();
  /** Preparation of the EXEC that is running. */
  #running: Preparation | undefined;

  constructor(server: ServerHost, runs: Runs, questions: Questions) {
    this.#server = server;
    this.#runs = runs;
    this.#questions = questions;
  }

  /** Cancels the work for clients that have left. */
  tick(): void {
    for (const [run, session] of this.#waiting)
      if (session.closing && this.#waiting.delete(run)) this.#runs.cancel(run);
  }

  isNeededFor({ specs }: QueuedCommands): boolean {
    return specs.some(isQuestion);
  }

  prepare(session: SessionView, queued: QueuedCommands, nowMs: number): ((done: () => void) => void) | undefined {
    if (this.#server.engine.machine.slots.isPartial || this.#running?.queued === queued) return undefined;
    const searches = this.#searchesOf(session, queued);
    return (exec) => {
      const preparation: Preparation = { session, queued, searches, holes: [], exec };
      const task: Task<void> = {
        definitions: [...new Map(Array.from(searches.values(), ({ index }) => [index.name, index])).values()],
        nowMs,
        untilMs: this.#server.monotonicMs() + TIMEOUT_MS_DEFAULT,
        isTransaction: true,
        work: (scope) => this.#answerAll(task, preparation, scope),
      };
      const run = new Run(task);
      this.#waiting.set(run, session);
      this.#runs.finish(run, (outcome) => {
        this.#waiting.delete(run);
        if (outcome instanceof Error) for (const search of searches.values()) search.answer = outcome;
        this.#exec(preparation);
        this.#fill(preparation);
      });
    };
  }

  #exec(preparation: Preparation): void {
    const { exec, session } = preparation;
    preparation.exec = undefined;
    if (exec === undefined || session.closing) return;
    this.#running = preparation;
    this.#server.guard(session, exec);
    this.#running = undefined;
  }

  #fill({ fill, holes, session }: Preparation): void {
    if (fill === undefined || session.closing) return;
    this.#server.guard(session, () =>
      fill((reply, place) => {
        const { protocol, search } = holes[place]!;
        reply.protocol = protocol;
        replyOutcome(reply, search.answer!, this.#server.log);
      }),
    );
  }

  ended(): void {
    const running = this.#running;
    if (running !== undefined && running.holes.length > 0)
      running.fill = running.session.order.repliesLater(running.holes.map(({ offset }) => offset));
  }

  /**
   * Answers a command of the running EXEC, now or later. An alias stands for the index that it named when the searches
   * began, as in a single search. Throws a SearchError.
   */
  reply(reply: Reply, args: Args, { name }: IndexDefinition): void {
    const search = this.#running?.searches.get(args.start(0));
    if (search === undefined)
      throw new SearchError(`TRYAGAIN the index ${shown(name)} was changed or dropped meanwhile`);
    if (search.answer !== undefined) return replyOutcome(reply, search.answer, this.#server.log);
    const { holes, session } = this.#running!;
    if (reply === session.writer) holes.push({ search, offset: reply.pendingBytes!, protocol: reply.protocol });
  }

  #searchesOf({ account }: SessionView, { bytes, specs }: QueuedCommands): Map<number, Queued> {
    const { definitions, old, scripting, users } = this.#server.engine.machine;
    const [args, user] = [new Args(), account.isFree ? undefined : account];
    const searches = new Map<number, Queued>();
    let next = 0;
    for (const command of specs) {
      const at = next;
      next = parseAt(args, bytes, at);
      if (!isQuestion(command)) continue;
      try {
        const asker = { args, command, old, scripting, sessionId: 0, user, users };
        const index = this.#questions.indexAt(asker, definitions, 1);
        searches.set(args.start(0), { name: command.name as QuestionName, index, at });
      } catch (thrown) {
        // The command meets the error again when it runs, and replies it.
        if (!(thrown instanceof SearchError)) throw thrown;
      }
    }
    return searches;
  }

  *#answerAll(task: Task<void>, preparation: Preparation, { hold, pace, sites }: Scope): Work {
    // The work has begun anew, but the moment of the other commands is gone.
    if (preparation.exec === undefined) throw new SearchError('TRYAGAIN this node has rebuilt its indexes meanwhile');
    const { bytes, specs } = preparation.queued;
    const siteOf = new Map(task.definitions.map(({ name }, i) => [name, sites[i]!]));
    const searches = [...preparation.searches.values()];
    const inquiries: Guarded[] = [];
    const args = new Args();
    try {
      for (const { at, index, name } of searches) {
        const length = parseAt(args, bytes, at) - at;
        hold(HEAP_PER_BYTE * length);
        const inquiry = new Guarded(siteOf.get(index.name)!, () => this.#questions.of(name, index, textArgs(args, 2)));
        inquiries.push(inquiry);
        // Each search gets time of its own, so that their number is no reason to fail.
        task.untilMs = this.#server.monotonicMs() + Math.max(TIMEOUT_MS_DEFAULT, inquiry.timeoutMs);
        yield* inquiry.refresh();
        if (pace.spend(SEARCH_UNITS + BYTE_UNITS * length)) yield;
      }
      yield* catchUp(inquiries, pace);
      const endings = inquiries.map((inquiry) => inquiry.end());
      if (!specs.every(isQuestion)) {
        this.#exec(preparation);
        if (preparation.fill === undefined) return;
      }
      for (const [i, ending] of endings.entries()) {
        searches[i]!.answer = yield* ending;
        if (pace.spend(SEARCH_UNITS)) yield;
      }
    } finally {
      for (const inquiry of inquiries) inquiry.close();
    }
  }
}

/** Returns the end of the queued command. */
const parseAt = (args: Args, bytes: Uint8Array, at: number): number =>
  parseMultibulk(args, bytes, at, bytes.length, 0x7fff_ffff, 0x7fff_ffff);
