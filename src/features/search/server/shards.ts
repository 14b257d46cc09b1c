// Searches of a cluster with shards: the asked node gets a part from each shard, and merges them. Each shard answers
// from its own moment, and says which slots were open there then.
//
// What must hold: parts are merged only if they cover each slot exactly once.
import { errorText, OperationalError } from '../../../base/errors.ts';
import { begun, type Job } from '../../../base/job.ts';
import { sha1Hex } from '../../../base/sha.ts';
import { parseSlotRanges, SLOTS, type SlotRange, slotRangesText } from '../../../base/slot-ranges.ts';
import { plain, type RespValue } from '../../../resp/reply-parser.ts';
import type { Reply } from '../../../resp/reply.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { Connection, Arg } from '../../../server/links/connection.ts';
import { allResults, runJob, sleep, type TaskHost } from '../../../server/links/jobs.ts';
import type { IndexDefinition } from '../machine/catalog.ts';
import { SearchError } from '../machine/arg-reader.ts';
import { TIMED_OUT } from './runs.ts';

type Host = TaskHost & Pick<ServerHost, 'monotonicMs' | 'topology'>;

/** Time for which a search is tried again: a new index reaches the other shards, or one of them elects a leader. */
const PATIENCE_MS = 3000;
const RETRY_MS = 50;
const IDLE_CONNECTIONS_MAX = 8;

/** Part that one shard has found, with the slots that its search covered. The question says what the texts are. */
export interface PackedPart<Text = Uint8Array> {
  readonly slots: readonly SlotRange[];
  readonly total: number;
  readonly texts: readonly Text[];
}

type Covering = Pick<PackedPart, 'slots'>;

export function replyPart(reply: Reply, { slots, texts, total }: PackedPart): void {
  reply.array(2 + texts.length);
  reply.bulkText(slotRangesText(slots));
  reply.integer(total);
  for (const text of texts) reply.bulk(text, 0, text.length);
}

function partOf(reply: RespValue): PackedPart<Buffer> {
  const [head, total, ...rest] = reply.kind === 'array' ? reply.items : [];
  const texts = [head, ...rest].map((item) => (item?.kind === 'bulk' ? Buffer.from(item.bytes) : undefined));
  if (total?.kind !== 'integer' || !texts.every((text) => text !== undefined))
    throw new OperationalError('PEER', 'another shard has sent a malformed page');
  return { slots: parseSlotRanges(texts[0]!.toString()) ?? [], total: Number(total.value), texts: texts.slice(1) };
}

function coversAll(parts: readonly Covering[]): boolean {
  let next = 0;
  for (const [first, last] of parts.flatMap(({ slots }) => slots).sort(([a], [b]) => a - b))
    next = first === next ? last + 1 : NaN;
  return next === SLOTS;
}

/** Connection, and the term of its shard when it was opened. */
interface Line {
  readonly connection: Connection;
  readonly shard: string;
  readonly term: number;
  /** Time at which the question on it is given up; undefined: it has none. */
  untilMs: number | undefined;
}

/** Question that waits for a connection to its shard, or for the reply. */
interface Asked {
  readonly shard: string;
  readonly term: number;
  readonly untilMs: number;
  readonly fail: (error: Error) => void;
  /** Last time at which the shard's leader was known to answer, but not before the question. */
  ledMs: number;
}

/** The error may pass: a shard was not reached, or was not ready. */
class Passing extends Error {}

export class OtherShards {
  readonly #server: Host;
  readonly #lines = new Set<Line>();
  readonly #asked = new Set<Asked>();

  constructor(server: Host) {
    this.#server = server;
  }

  /** Shards without slots have nothing to find, and need not be up. */
  get #terms(): Map<string, number> {
    const others = this.#server.topology.others?.all() ?? [];
    return new Map(others.filter(({ slots }) => slots.length > 0).map(({ report }) => [report.name, report.term]));
  }

  /** Ends connections that may lead to a former leader, which could be cut off, and questions that take too long. */
  tick(nowMs: number): void {
    if (this.#asked.size > 0) this.#giveUpOnSilent(nowMs);
    if (this.#lines.size === 0) return;
    const terms = this.#terms;
    for (const line of this.#lines)
      if (line.connection.closed || terms.get(line.shard) !== line.term || nowMs >= (line.untilMs ?? Infinity))
        this.#close(line);
  }

  /** A shard that hangs or is cut off closes no connection, so only its missing reports tell it from a slow search. */
  #giveUpOnSilent(nowMs: number): void {
    const others = this.#server.topology.others?.all() ?? [];
    const led = new Set(others.filter(({ isLed }) => isLed).map(({ report }) => report.name));
    for (const asked of this.#asked) {
      if (led.has(asked.shard)) asked.ledMs = nowMs;
      if (nowMs - asked.ledMs < PATIENCE_MS) continue;
      this.#asked.delete(asked);
      asked.fail(new SearchError(`TRYAGAIN shard ${asked.shard} does not answer`));
      for (const line of this.#lines) if (line.shard === asked.shard) this.#close(line);
    }
  }

  stop(): void {
    for (const line of this.#lines) this.#close(line);
  }

  #close(line: Line): void {
    this.#lines.delete(line);
    line.connection.close();
  }

  #ask(shard: string, term: number, args: readonly Arg[], untilMs: number): Job<RespValue> {
    return begun<RespValue>((done) => {
      const asked = { shard, term, untilMs, fail: done, ledMs: this.#server.monotonicMs() };
      this.#asked.add(asked);
      runJob(this.#server, this.#send(asked, args), (outcome) => {
        this.#asked.delete(asked);
        done(outcome);
      });
    });
  }

  *#send(asked: Asked, args: readonly Arg[]): Job<RespValue> {
    const { shard, term, untilMs } = asked;
    const idle = (): Line[] =>
      [...this.#lines].filter((each) => each.shard === shard && each.untilMs === undefined && !each.connection.closed);
    const line = idle()[0] ?? { connection: yield* this.#server.topology.others!.connect(shard), shard, term, untilMs };
    line.untilMs = untilMs;
    this.#lines.add(line);
    if (!this.#asked.has(asked)) {
      // The client has its error already, and must not find documents deleted after that.
      this.#close(line);
      throw new Passing(`shard ${shard} was reached too late`);
    }
    // A connection that fails is closed, and `tick` drops its line.
    const reply = yield* begun<RespValue>((done) => line.connection.ask(args, done));
    const isPassing = reply.kind === 'error' && !reply.text.startsWith('ERR ');
    if (isPassing || idle().length >= IDLE_CONNECTIONS_MAX) this.#close(line);
    line.untilMs = undefined;
    if (reply.kind !== 'error') return reply;
    throw isPassing
      ? new Passing(`shard ${shard} says: ${reply.text}`)
      : new SearchError(`${reply.text} (shard ${shard})`);
  }

  /** Returns a job for each shard, which asks it and reads its reply. */
  #questions<Result>(args: readonly Arg[], untilMs: number, read: (reply: RespValue) => Result): Job<Result>[] {
    function* reading(question: Job<RespValue>): Job<Result> {
      return read(yield* question);
    }
    return Array.from(this.#terms, ([shard, term]) => reading(this.#ask(shard, term, args, untilMs)));
  }

  *#patiently<Result>(untilMs: number, attempt: () => Job<Result>): Job<Result> {
    const server = this.#server;
    for (let patientMs = Infinity; ;) {
      try {
        return yield* attempt();
      } catch (thrown) {
        if (!(thrown instanceof Passing || thrown instanceof OperationalError)) throw thrown;
        const nowMs = server.monotonicMs();
        patientMs = Math.min(patientMs, nowMs + PATIENCE_MS);
        if (nowMs + 2 * RETRY_MS >= untilMs) throw new SearchError(`${TIMED_OUT}: ${errorText(thrown)}`);
        if (nowMs >= patientMs) throw new SearchError(`TRYAGAIN ${errorText(thrown)}`);
      }
      yield* sleep(server, RETRY_MS);
      if (server.topology.others !== undefined) yield* server.topology.others.refresh();
    }
  }

  /** `args` are those of HOLDFAST, as latin1. `own` runs this shard's part, which comes first in the result. */
  search<Own extends Covering>(
    args: readonly string[],
    untilMs: number,
    own: () => Job<Own>,
  ): Job<[Own, ...PackedPart<Buffer>[]]> {
    const question = ['HOLDFAST', ...args].map((arg) => Buffer.from(arg, 'latin1'));
    return this.#patiently(untilMs, () => this.#searchOnce(question, untilMs, own()));
  }

  *#searchOnce<Own extends Covering>(
    question: readonly Arg[],
    untilMs: number,
    own: Job<Own>,
  ): Job<[Own, ...PackedPart<Buffer>[]]> {
    const parts = yield* allResults<Covering>(this.#server, [own, ...this.#questions(question, untilMs, partOf)]);
    if (!coversAll(parts)) throw new Passing('the answers of the shards do not cover each slot exactly once');
    return parts as [Own, ...PackedPart<Buffer>[]];
  }

  /** Has the other shards delete the documents of an index, in all slots but those that `own` gives in the end. */
  *purge({ name, text }: IndexDefinition, untilMs: number, own: () => readonly SlotRange[]): Job {
    const question = ['HOLDFAST', 'SEARCHPURGE', Buffer.from(name, 'latin1'), sha1Hex(text)];
    if (this.#server.topology.others?.isSeeking() === true) yield* this.#server.topology.others.refresh();
    yield* this.#patiently(untilMs, () => this.#purgeOnce(question, untilMs, own));
  }

  *#purgeOnce(question: readonly Arg[], untilMs: number, own: () => readonly SlotRange[]): Job {
    const purges = this.#questions(question, untilMs, (reply) => parseSlotRanges(String(plain(reply))) ?? []);
    const purged = yield* allResults(this.#server, purges);
    if (!coversAll([own(), ...purged].map((slots) => ({ slots }))))
      throw new Passing('slots have moved while the shards deleted the documents');
  }
}
