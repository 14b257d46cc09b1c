// Serves HOLDFAST CHANGES. Owns the node's recorder and the consumers that wait.
//
// What must hold:
// - A reply has every wanted change between the position that was asked for and the one that it returns, in log order
//   and in whole records. So the position moves on even if nothing was wanted, and never over changes that are unknown.
// - A position that this node has not reached waits. A position from another cluster is refused: a restored cluster
//   has other entries at the same indexes.
// - The buffer reaches up to apply without a hole. It begins anew after a snapshot has taken over or the recorder has
//   failed; changes from before it come from a replay (older-changes.ts).
// - All nodes record while one of them has a consumer, so that a change of node needs no replay. Otherwise none does.
// - A consumer has no state here between its calls, so a slow one costs nothing.
import { LocalFault } from '../../../base/assert.ts';
import { crc32Hex } from '../../../base/crc32.ts';
import { errorText } from '../../../base/errors.ts';
import type { Timer } from '../../../base/interfaces/clock.ts';
import { isBefore, isSamePlace, type LogPlace } from '../../../base/log-place.ts';
import { denialText, scopeOf } from '../../../commands/acl/denials.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { Errors } from '../../../commands/errors.ts';
import type { ServerHost } from '../../../server/host.ts';
import { COUNT, NOTHING, type Topic } from '../../../server/peer-topics.ts';
import { type ChangesApi, type ChangesQuery, type ChangesStart, positionText, startText } from '../machine/command.ts';
import { ChangeBuffer, type Page } from './change-buffer.ts';
import { ChangeWriter } from './change-writer.ts';
import { OlderChanges } from './older-changes.ts';
import { PickedChanges } from './page-reply.ts';
import { ChangeRecorder } from './recorder.ts';

type Host = Pick<
  ServerHost,
  | 'blocked'
  | 'ceiling'
  | 'clientMemory'
  | 'effects'
  | 'engine'
  | 'flush'
  | 'group'
  | 'log'
  | 'monotonicMs'
  | 'options'
  | 'questions'
  | 'table'
>;

/** Topic by which a node tells the others how many milliseconds ago it had a consumer. */
const CONSUMER_TOPIC: Topic<number, null> = { name: 'changes-followed', question: COUNT, answer: NOTHING };
const NOTIFY_MS = 1000;
/** Longest wait for older changes without BLOCK. */
const OLDER_WAIT_MS = 5000;
/** Longest delay that a timer supports. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Call of HOLDFAST CHANGES that is not answered yet. */
interface Call {
  readonly query: ChangesQuery;
  /** Moves on while the call waits and nothing is wanted. */
  start: ChangesStart;
  isOver: boolean;
  timer: Timer | undefined;
}

export class ChangeStream implements ChangesApi {
  readonly #server: Host;
  /** Tag of this cluster in positions. */
  readonly #cluster: string;
  readonly #older: OlderChanges;
  readonly #writer: ChangeWriter;
  /** Calls that wait, by session. */
  readonly #waiting = new Map<number, Call>();
  /** Place of apply when the waiting calls were last woken. */
  #wokenAt: LogPlace = { index: 0, record: 0 };
  /** Time of the last call on this node, and on any. */
  #askedMs = -Infinity;
  #readMs = -Infinity;
  #notifiedMs = -Infinity;
  /** Undefined while nobody reads. */
  recorder: ChangeRecorder | undefined;

  constructor(server: Host) {
    this.#server = server;
    this.#cluster = crc32Hex(Buffer.from(server.options.clusterId));
    this.#writer = new ChangeWriter(this.#cluster);
    this.#older = new OlderChanges(
      server.options.openReplayer?.('changes-replay', (pid) =>
        server.log.info({ pid }, 'replaying the log for a consumer of older changes'),
      ),
      () => server.monotonicMs(),
      () => {
        this.#wakeAll();
        server.flush();
      },
    );
    server.questions.answerWith(CONSUMER_TOPIC, (agoMs) => {
      this.#readMs = Math.max(this.#readMs, server.monotonicMs() - agoMs);
      this.#record();
      return null;
    });
  }

  get bufferBytes(): number {
    return this.recorder?.buffer.usedBytes ?? 0;
  }

  /** Drops the buffer, which has a hole. The next call or notice begins another. */
  readonly failed = (thrown: unknown): void => {
    if (thrown instanceof LocalFault) throw thrown;
    this.#server.log.error({ error: errorText(thrown) }, 'internal error in the change stream: please report this');
    this.#stop();
  };

  /** Runs before records are applied. */
  watch(): void {
    if (this.recorder !== undefined) this.#record();
  }

  read(context: CommandContext, query: ChangesQuery): void {
    if (query.cluster !== undefined && query.cluster !== this.#cluster)
      return context.reply.error(
        'ERR this position is from another cluster, or from before a restore; read the data again and follow from $',
      );
    const { clock } = this.#server.options;
    const { machine } = this.#server.engine;
    const { start = machine.place, blockMs = OLDER_WAIT_MS } = query;
    const isAhead = 'timeMs' in start && start.timeMs > machine.timeMs;
    const call: Call = { query, start: isAhead ? machine.place : start, isOver: false, timer: undefined };
    this.#asked(this.#server.monotonicMs());
    if (this.#answer(context, call)) return;
    const session = context.sessionId;
    this.#waiting.get(session)?.timer?.cancel();
    this.#waiting.set(session, call);
    if (blockMs > 0)
      call.timer = clock.after(Math.min(blockMs, TIMER_MS_MAX), () => {
        call.isOver = true;
        this.#server.blocked.reads.wake(session);
        this.#server.flush();
      });
    context.waitsHere = {
      keys: [],
      timeoutMs: 0,
      tryRead: (now) => {
        const isAnswered = this.#answer(now, call);
        if (isAnswered) this.#forget(session);
        return isAnswered;
      },
    };
  }

  /** Wakes the waiting calls if apply has moved on. Must not run inside apply. */
  serve(): void {
    if (this.#waiting.size === 0) return;
    const { place } = this.#server.engine.machine;
    if (isSamePlace(place, this.#wokenAt)) return;
    this.#wokenAt = place;
    this.#wakeAll();
  }

  cron(nowMs: number): void {
    for (const session of this.#waiting.keys()) if (!this.#server.blocked.has(session)) this.#forget(session);
    if (this.#waiting.size > 0) this.#asked(nowMs);
    this.#older.cron(nowMs);
    this.#notify(nowMs);
    if (this.#isRead(this.#readMs)) return;
    this.#stop();
    this.#older.clear();
  }

  /** Notifies a node that has just started at once, so that it records while it catches up. */
  peersMet(): void {
    this.#notifiedMs = -Infinity;
    this.#notify(this.#server.monotonicMs());
  }

  #asked(nowMs: number): void {
    this.#askedMs = nowMs;
    this.#readMs = nowMs;
    this.#notify(nowMs);
  }

  #notify(nowMs: number): void {
    if (nowMs - this.#notifiedMs < NOTIFY_MS || !this.#isRead(this.#askedMs)) return;
    this.#notifiedMs = nowMs;
    this.#server.questions.tell(CONSUMER_TOPIC, Math.max(0, Math.round(nowMs - this.#askedMs)));
  }

  #isRead(lastMs: number): boolean {
    return this.#server.monotonicMs() - lastMs < this.#server.options.config.values['changes-idle-seconds'] * 1000;
  }

  /** Has the present keyspace recorded. Must run between two records. */
  #record(): void {
    const { machine } = this.#server.engine;
    if (!machine.bootstrapped || this.recorder?.keyspace === machine.keyspace) return;
    this.#stop();
    const { config } = this.#server.options;
    const { ceiling } = this.#server;
    const { budget } = this.#server.clientMemory;
    // Any client can start the buffer, so it takes only memory that the data leave free.
    const bytesMax = (): number =>
      Math.min(config.values['changes-buffer-bytes'], ceiling.ownBytes === 0 ? Infinity : budget.limitBytes / 2);
    const buffer = new ChangeBuffer(machine.place, machine.timeMs, bytesMax);
    this.recorder = new ChangeRecorder(machine, buffer, this.failed);
    this.#server.effects.add(this.recorder, machine.keyspace);
  }

  #stop(): void {
    if (this.recorder !== undefined) this.#server.effects.remove(this.recorder);
    this.recorder = undefined;
  }

  #wakeAll(): void {
    for (const session of this.#waiting.keys()) this.#server.blocked.reads.wake(session);
  }

  #forget(session: number): void {
    this.#waiting.get(session)?.timer?.cancel();
    this.#waiting.delete(session);
  }

  /** Returns false if the call must wait. */
  #answer(context: CommandContext, call: Call): boolean {
    const { old, reply, user } = context;
    const { place } = this.#server.engine.machine;
    // Rights are judged anew after a wait.
    const selectors = user?.rights(this.#server.table, old).selectorsAllowing('holdfast|changes');
    if (user !== undefined && selectors?.length === 0) {
      reply.error(denialText(user.name, 'holdfast|changes', 'command', 'toplevel', scopeOf(context)));
      return true;
    }
    const picked = new PickedChanges(call.query, selectors);
    const hasMore = (): boolean => 'timeMs' in call.start || isBefore(call.start, place);
    this.#record();
    while (hasMore() && !picked.isFull) {
      const page = this.#pageAt(call.start);
      if (typeof page === 'object') call.start = picked.take(page);
      else if (page === undefined || picked.count > 0) break;
      else {
        reply.error(page);
        return true;
      }
    }
    const mayWait = !call.isOver && !picked.isFull && (hasMore() || call.query.blockMs !== undefined);
    if (picked.count === 0 && mayWait) return false;
    picked.write(reply, startText(call.start, this.#cluster), hasMore(), this.#writer);
    return true;
  }

  /** Returns an error text, or undefined while older changes are on their way. */
  #pageAt(start: ChangesStart): Page | string | undefined {
    const { engine, group } = this.#server;
    const { machine } = engine;
    const buffer = this.recorder?.buffer;
    if (buffer === undefined)
      return group.waitingReason === undefined ? 'LOADING this node has no data yet' : group.explain(Errors.loading);
    if (buffer.has(start)) return buffer.page(start, machine.place);
    // A replay has only whole entries, so a start in the open one waits for its end.
    if ('index' in start && start.index > machine.appliedIndex) return undefined;
    const answer = this.#older.find({
      start,
      untilIndex: machine.appliedIndex,
      firstIndex: group.log.firstIndex,
      dataBytes: machine.keyspace.usedBytes,
    });
    if (answer === undefined) return undefined;
    if (answer.kind === 'page') return answer.page;
    if (answer.kind === 'failed') return `TRYAGAIN older changes cannot be read now: ${answer.reason}`;
    const oldest = answer.oldest !== undefined && isBefore(answer.oldest, buffer.from) ? answer.oldest : buffer.from;
    return `GONE these changes are no longer kept; the oldest position is ${positionText(oldest, this.#cluster)}`;
  }
}
