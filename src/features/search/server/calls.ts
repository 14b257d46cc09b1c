// Answers the commands that read an index: at once if that is quick, otherwise as reads that wait.
import { errorText } from '../../../base/errors.ts';
import { begun, type Job } from '../../../base/job.ts';
import { sha1Hex } from '../../../base/sha.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { Errors } from '../../../commands/errors.ts';
import type { Reply } from '../../../resp/reply.ts';
import type { ServerHost } from '../../../server/host.ts';
import { runJob } from '../../../server/links/jobs.ts';
import type { SearchApi } from '../machine/api.ts';
import { checkRights, definitionsOf, type IndexDefinition, indexNamed } from '../machine/catalog.ts';
import type { Schema } from '../machine/schema.ts';
import { SearchError, shown, wordsFrom } from '../machine/words.ts';
import { aggregateRequestOf } from './aggregate/request.ts';
import { aggregate, replyRows } from './aggregate/run.ts';
import { find, type Page, type Site } from './find.ts';
import type { Index } from './index/index.ts';
import type { Held } from './indexes.ts';
import type { Work } from './pace.ts';
import { replyInfo, replyPage } from './replies.ts';
import { type SearchRequest, searchRequestOf } from './request.ts';
import { Run, type Runs, type Task } from './runs.ts';
import { merged, type OtherShards, type ShardPage, replyPart } from './shards.ts';

const COUNT_ALL = ['*', 'LIMIT', '0', '0'];

type Readable = Held & { readonly schema: Schema };

export class Calls implements SearchApi {
  readonly #server: ServerHost;
  readonly #runs: Runs;
  readonly #others: OtherShards;
  /** Functions that cancel the work for each waiting session. */
  readonly #waiting = new Map<number, () => void>();

  constructor(server: ServerHost, runs: Runs, others: OtherShards) {
    this.#server = server;
    this.#runs = runs;
    this.#others = others;
  }

  /** Cancels the work for clients that have left or were unblocked. */
  tick(): void {
    for (const session of this.#waiting.keys()) if (!this.#server.blocked.has(session)) this.#cancel(session);
  }

  #cancel(session: number): void {
    this.#waiting.get(session)?.();
    this.#waiting.delete(session);
  }

  /** Redis words the error of a search differently from the other commands', and libraries look for both. */
  #indexAt(context: CommandContext, i: number, isSearch: boolean): Readable {
    const definitions = definitionsOf(context);
    const name = context.args.length(i) > 4096 ? '' : context.args.latin1(i);
    let definition: IndexDefinition;
    try {
      definition = indexNamed(definitions, name);
    } catch (thrown) {
      throw isSearch && thrown instanceof SearchError ? new SearchError(`${name}: no such index`) : thrown;
    }
    const held = this.#runs.indexes.get(definition.name);
    if (held === undefined) throw new SearchError(Errors.loading);
    const { failure, schema } = held;
    if (schema === undefined)
      throw new SearchError(`ERR the index ${shown(name)} has failed on this node: ${failure!.reason}`);
    checkRights(context, schema, 'reads');
    return { ...held, schema };
  }

  #taskOf<Result>(
    { nowMs }: CommandContext,
    definition: IndexDefinition,
    timeoutMs: number,
    work: Task<Result>['work'],
  ): Task<Result> {
    return { definition, nowMs, untilMs: this.#server.monotonicMs() + timeoutMs, work };
  }

  search(context: CommandContext): void {
    const index = this.#indexAt(context, 1, true);
    this.#search(context, index, wordsFrom(context.args, 2), replyPage);
  }

  info(context: CommandContext): void {
    const index = this.#indexAt(context, 1, false);
    this.#search(context, index, COUNT_ALL, (reply, _request, { total }, own) =>
      replyInfo(reply, index.name, own, total),
    );
  }

  #search(
    context: CommandContext,
    index: Readable,
    words: readonly string[],
    write: (reply: Reply, request: SearchRequest, page: Page, own: Index) => void,
  ): void {
    const request = searchRequestOf(words, index.schema);
    const { isPartial } = context.slots;
    let own: Index | undefined;
    const task = this.#taskOf(context, index, request.timeoutMs, (site) => {
      own = site.index;
      return this.#findPart(site, request, isPartial);
    });
    const answer = (reply: Reply, page: Page): void => write(reply, request, page, own!);
    if (!isPartial) return this.#answer(context, task, answer);
    if (!context.mayWait)
      throw new SearchError('ERR an index cannot be read in a transaction in a cluster with shards');
    this.#wait<Page>(context, answer, (done) => {
      const runs: Array<Run<ShardPage>> = [];
      // The job begins in a later turn, and tries again after errors: the client may be gone by then.
      let isCancelled = false;
      const ownPart = (): Job<ShardPage> =>
        begun((found) => {
          if (isCancelled) return found(new SearchError('ERR the search was cancelled'));
          for (const earlier of runs.splice(0, 1, new Run(task))) this.#runs.cancel(earlier);
          this.#runs.finish(runs[0]!, found);
        });
      runJob(this.#server, this.#others.search(index, words, task.untilMs, ownPart), (parts) =>
        done(parts instanceof Error ? parts : merged(parts, request)),
      );
      return () => {
        isCancelled = true;
        for (const run of runs) this.#runs.cancel(run);
      };
    });
  }

  *#findPart(site: Site, request: SearchRequest, isPart: boolean): Work<ShardPage> {
    const page = yield* find(site, request, isPart);
    return { ...page, slots: this.#server.engine.machine.slots.open.ranges };
  }

  part(context: CommandContext): void {
    if (!context.session.isLink) throw new SearchError('NOPERM only other shards may send this command');
    const index = this.#indexAt(context, 3, false);
    if (sha1Hex(index.text) !== context.args.latin1(2))
      throw new SearchError('TRYAGAIN it has another definition of the index');
    const request = searchRequestOf(wordsFrom(context.args, 4), index.schema);
    this.#answer(
      context,
      this.#taskOf(context, index, request.timeoutMs, (site) => this.#findPart(site, request, true)),
      replyPart,
    );
  }

  aggregate(context: CommandContext): void {
    const index = this.#indexAt(context, 1, true);
    if (context.slots.isPartial) throw new SearchError('ERR FT.AGGREGATE is not supported in a cluster with shards');
    const request = aggregateRequestOf(wordsFrom(context.args, 2), index.schema);
    this.#answer(
      context,
      this.#taskOf(context, index, request.timeoutMs, (site, detach) => aggregate(site, request, detach)),
      replyRows,
    );
  }

  #answer<Result>(context: CommandContext, task: Task<Result>, write: (reply: Reply, result: Result) => void): void {
    const run = new Run(task);
    const need = this.#runs.attempt(run, context.mayWait);
    if (need === undefined) return write(context.reply, run.result!);
    if (typeof need === 'object') return context.noteExpired(context.db, need.expired);
    if (!context.mayWait)
      throw this.#runs.lateError(task, 'ERR this search takes too long for a transaction: send it alone');
    this.#wait(context, write, (done) => {
      this.#runs.finish(run, done);
      return () => this.#runs.cancel(run);
    });
  }

  /** Makes the command wait for work that `start` begins. That returns the function which cancels it. */
  #wait<Result>(
    context: CommandContext,
    write: (reply: Reply, result: Result) => void,
    start: (done: (outcome: Result | Error) => void) => () => void,
  ): void {
    const server = this.#server;
    const { sessionId } = context;
    let ended: { readonly outcome: Result | Error } | undefined;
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
      const { outcome } = ended;
      server.sessions.get(sessionId)?.sawState();
      if (outcome instanceof Error) reply.error(this.#errorOf(outcome));
      else write(reply, outcome);
      return true;
    };
    context.waitsHere = { keys: [], timeoutMs: 0, tryRead };
  }

  #errorOf(thrown: Error): string {
    if (thrown instanceof SearchError) return thrown.message;
    this.#server.log.error(
      { command: 'ft.search', error: thrown.stack ?? errorText(thrown) },
      'internal error in a command: please report this',
    );
    return "ERR internal error in 'ft.search'; it has been logged";
  }
}
