// Answers the commands that read an index: at once if that is quick, otherwise as reads that wait.
import { begun, type Job } from '../../../base/job.ts';
import { sha1Hex } from '../../../base/sha.ts';
import type { CommandContext } from '../../../commands/context.ts';
import type { ServerHost } from '../../../server/host.ts';
import { runJob } from '../../../server/links/jobs.ts';
import { QUESTIONS, type QuestionName, type SearchApi } from '../machine/api.ts';
import { definitionsOf, type IndexDefinition } from '../machine/catalog.ts';
import { SearchError, ArgReader, textArgs } from '../machine/arg-reader.ts';
import type { IndexCursors } from './cursors.ts';
import { type Outcome, replyOutcome } from './outcome.ts';
import type { Work } from './pace.ts';
import { type Answer, type Part, type Question, resultOf } from './question.ts';
import type { Questions } from './questions.ts';
import { Run, type Runs, type Scope, type Task } from './runs.ts';
import { COUNT_ALL } from './search.ts';
import { type OtherShards, type PackedPart, replyPart } from './shards.ts';
import type { Transactions } from './transactions.ts';

type OwnPart = Part<unknown> & Pick<PackedPart, 'slots'>;

/** Returns the arguments by which other shards are asked. */
function requestOf(name: QuestionName, index: IndexDefinition, args: readonly string[]): string[] {
  const place = [sha1Hex(index.text), index.name];
  if (name === 'ft.info') return ['SEARCHPART', ...place, ...COUNT_ALL];
  return name === 'ft.search' ? ['SEARCHPART', ...place, ...args] : ['SEARCHROWS', ...place, name, ...args];
}

export class Calls implements SearchApi {
  readonly #server: ServerHost;
  readonly #runs: Runs;
  readonly #others: OtherShards;
  readonly #questions: Questions;
  readonly #transactions: Transactions;
  /** Functions that cancel the work for each waiting session. */
  readonly #waiting = new Map<number, () => void>();

  constructor(server: ServerHost, runs: Runs, others: OtherShards, questions: Questions, transactions: Transactions) {
    this.#server = server;
    this.#runs = runs;
    this.#others = others;
    this.#questions = questions;
    this.#transactions = transactions;
  }

  /** Cancels the work for clients that have left or were unblocked. */
  tick(): void {
    for (const session of this.#waiting.keys()) if (!this.#server.blocked.has(session)) this.#cancel(session);
  }

  #cancel(session: number): void {
    this.#waiting.get(session)?.();
    this.#waiting.delete(session);
  }

  #taskOf<Result>(
    { nowMs }: CommandContext,
    index: IndexDefinition,
    { timeoutMs }: Question,
    work: Task<Result>['work'],
  ): Task<Result> {
    return { definitions: [index], nowMs, untilMs: this.#server.monotonicMs() + timeoutMs, work };
  }

  ask(context: CommandContext): void {
    const { args, mayWait, reply, slots } = context;
    const name = context.command!.name as QuestionName;
    const index = this.#questions.indexAt(context, definitionsOf(context), 1);
    if (!mayWait && slots.isPartial)
      throw new SearchError('ERR an index cannot be read in a transaction in a cluster with shards');
    if (!mayWait) return this.#transactions.reply(reply, args, index);
    const texts = textArgs(args, 2);
    const question = this.#questions.of(name, index, texts);
    if (slots.isPartial) return this.#askAll(context, index, question, requestOf(name, index, texts));
    const work = function* (scope: Scope): Work<Answer> {
      const part = yield* resultOf(question.inquire(scope.sites[0]!));
      scope.detach();
      return yield* question.answer([part], scope);
    };
    this.#answer(context, this.#taskOf(context, index, question, work));
  }

  /** A run begins anew if the open slots change, so those at its end are the ones that it has covered. */
  *#ownPart(question: Question, { sites }: Scope): Work<OwnPart> {
    const part = yield* resultOf(question.inquire(sites[0]!));
    return { ...part, slots: this.#server.engine.machine.slots.open.ranges };
  }

  #askAll(context: CommandContext, index: IndexDefinition, question: Question, request: readonly string[]): void {
    const [runs, others] = [this.#runs, this.#others];
    const task = this.#taskOf(context, index, question, (scope) => this.#ownPart(question, scope));
    // The job begins in a later turn, and tries again after errors: the client may be gone by then.
    let isCancelled = false;
    let cancelRun = (): void => undefined;
    const finished = <Result>(each: Task<Result>): Job<Result> =>
      begun((done) => {
        if (isCancelled) return done(new SearchError('ERR the search was cancelled'));
        const run = new Run(each);
        cancelRun();
        cancelRun = () => runs.cancel(run);
        runs.finish(run, done);
      });
    function* job(): Job<Answer> {
      const [own, ...packed] = yield* others.search(request, task.untilMs, () => finished(task));
      function* work(scope: Scope): Work<Answer> {
        const parts: Array<Part<unknown>> = [own];
        for (const { texts, total } of packed)
          parts.push({ total, items: yield* question.packing.unpack(texts, scope) });
        return yield* question.answer(parts, scope);
      }
      return yield* finished({ ...task, definitions: [], work });
    }
    this.#wait(context, (done) => {
      runJob(this.#server, job(), done);
      return () => {
        isCancelled = true;
        cancelRun();
      };
    });
  }

  part(context: CommandContext): void {
    const { args } = context;
    if (!context.session.isLink) throw new SearchError('NOPERM only other shards may send this command');
    const index = this.#questions.indexAt(context, definitionsOf(context), 3);
    if (sha1Hex(index.text) !== args.latin1(2))
      throw new SearchError('TRYAGAIN it has another definition of the index');
    const texts = textArgs(args, 4);
    const asked = args.is(1, 'SEARCHPART') ? 'ft.search' : texts.shift();
    const name = QUESTIONS.find((each) => each === asked);
    if (name === undefined) throw new SearchError('ERR this release lacks the command');
    const question = this.#questions.of(name, index, texts);
    this.#answer(
      context,
      this.#taskOf(context, index, question, (scope) => this.#packedPart(question, scope)),
    );
  }

  *#packedPart(question: Question, scope: Scope): Work<Answer> {
    const { items, slots, total } = yield* this.#ownPart(question, scope);
    scope.detach();
    const texts = yield* question.packing.pack(items, scope);
    return (reply) => replyPart(reply, { slots, total, texts });
  }

  #cursorsOf(context: CommandContext): IndexCursors {
    // A transaction runs again if it meets an expired key, and would then skip a page.
    if (!context.mayWait) throw new SearchError('ERR FT.CURSOR cannot be part of a transaction');
    return this.#questions.cursors.of(this.#questions.indexAt(context, definitionsOf(context), 2));
  }

  readCursor(context: CommandContext): void {
    const cursors = this.#cursorsOf(context);
    const args = new ArgReader(textArgs(context.args, 3));
    const id = args.integer('the cursor');
    let count = 0;
    while (!args.isOver) {
      if (args.takes('COUNT')) count = args.integer('COUNT');
      // redis-py may send MAXIDLE here, which Redis ignores too.
      else if (args.takes('MAXIDLE')) args.number('MAXIDLE');
      else throw args.unknown();
    }
    cursors.read(context.reply, id, count || undefined);
  }

  deleteCursor(context: CommandContext): void {
    this.#cursorsOf(context).delete(new ArgReader(textArgs(context.args, 3)).integer('the cursor'));
    context.reply.ok();
  }

  #answer(context: CommandContext, task: Task<Answer>): void {
    const run = new Run(task);
    const need = this.#runs.attempt(run);
    if (need === undefined) return run.result!(context.reply);
    if (typeof need === 'object') return context.noteExpired(context.db, need.expired);
    this.#wait(context, (done) => {
      this.#runs.finish(run, done);
      return () => this.#runs.cancel(run);
    });
  }

  /** Makes the command wait for work that `start` begins. That returns the function which cancels it. */
  #wait(context: CommandContext, start: (done: (outcome: Outcome) => void) => () => void): void {
    const server = this.#server;
    const { sessionId } = context;
    let ended: { readonly outcome: Outcome } | undefined;
    this.#cancel(sessionId);
    const cancel = start((outcome) => {
      if (this.#waiting.get(sessionId) !== cancel) return;
      ended = { outcome };
      this.#cancel(sessionId);
      server.blocked.reads.wake(sessionId);
    });
    this.#waiting.set(sessionId, cancel);
    const tryRead = ({ reply }: CommandContext): boolean => {
      if (ended === undefined) return false;
      server.sessions.get(sessionId)?.sawState();
      replyOutcome(reply, ended.outcome, server.log);
      return true;
    };
    context.waitsHere = { keys: [], timeoutMs: 0, tryRead };
  }
}
