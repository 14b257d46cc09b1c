// Follows each job through the log, the node's socket and its worker, and judges at the end of the run. It takes the
// rules from docs/guarantees.md#reliable-pops, and never asks a node what it has decided.
//
// Rules for the keys of queue libraries, which `reliable-pops` covers by default:
// - A job is in its queue, or a worker has received it. The one exception needs two things. The node was allowed to
//   confirm: its kernel had taken the whole reply, and then came input, an orderly close, or a second without a reset.
//   And the worker closed its socket without reading the reply, or the reply was lost with the node's machine.
// - A job is doubled only by a return with a cause: a reset before the next input; a close that has dropped output
//   which was sent together with the reply; or a fault that has ended the node's process or has kept it silent for ten
//   seconds. Elections and clean restarts are no such faults.
//
// Rules for other keys:
// - A job is never doubled, and no pop that a worker has received ever returns.
// - A job that is pushed while a node is silent is not lost to a worker that waits there, unless the leader changes
//   before the log has decided on that pop.
import type { WaitingSession } from '../../../src/engine/machine/waiters.ts';
import { PayloadReader, PopVerdict, readClient, type RecordView } from '../../../src/engine/machine/record-codec.ts';
import { plain, ReplyParser } from '../../../src/resp/reply-parser.ts';
import type { Guests } from '../checkers/history.ts';
import type { Plain } from '../checkers/model.ts';
import type { Life } from '../node.ts';
import type { Scheduler } from '../scheduler.ts';
import { Violation } from '../trace.ts';
import type { Tap, Tcp } from './tcp.ts';

/** Keys that a Celery worker with the queue `mail` names in its BRPOP. */
export const CELERY_LISTS = ['mail', 'mail\x06\x163'];
/** The default covers every pop that the workers send to these keys, and none that they send to the plain ones. */
const SURE_LISTS = ['rq:queue:list', 'queue:default', ...CELERY_LISTS];
const SURE_SORTED_SETS = ['rq:queue:zset', 'schedule'];
export const LISTS = [...SURE_LISTS, 'plain:list', 'coupon:queue:1'];
export const SORTED_SETS = [...SURE_SORTED_SETS, 'plain:zset'];
/** Keys that are empty until a node has fallen silent, so that idle workers wait for them. */
export const IDLE_LIST = 'plain:idle-list';
export const IDLE_SORTED_SET = 'plain:idle-zset';

/** The page's second and ten seconds, on the fastest clock that a node can have. */
const SECOND_MS = 980;
const SILENCE_MS = 10 * SECOND_MS;

interface Job {
  readonly name: string;
  readonly key: string;
  /** Time at which the push was sent. */
  readonly sentMs: number;
  isPushed: boolean;
  /** Number of replies in which a worker has read the job. */
  receipts: number;
  readonly takes: Take[];
}

type Returner = 'its process' | 'a later process' | 'the leader';

/** Pop of one job in the log. */
interface Take {
  readonly route: Route;
  readonly poppedMs: number;
  /** Set if the command had waited: the term of the entry that has served it. */
  readonly wakeTerm: number | undefined;
  /** First record that has confirmed or returned the pop. */
  decided?: { readonly atMs: number; readonly term: number };
  /** Time at which the kernel had the whole reply. */
  writtenMs?: number;
  /** True if the node had read the end of the input before that. */
  isAfterEnd?: boolean;
  /** True once the kernel has also taken the output behind the reply. */
  isDrained?: boolean;
  /** Event that has allowed the node to confirm. */
  confirmedBy?: 'input' | 'a close' | 'a second';
  /** True if input came while no output waited, so that the node had to confirm. */
  mustStay?: boolean;
  isReceived?: boolean;
  /** `waitedMs`: age of the oldest pop that the same process had kept then. */
  returned?: { readonly atMs: number; readonly by: Returner; readonly waitedMs: number };
}

const isSure = ({ key }: Job): boolean => SURE_LISTS.includes(key) || SURE_SORTED_SETS.includes(key);
const jobNamesIn = (reply: Plain): string[] =>
  Array.isArray(reply) ? reply.flatMap(jobNamesIn) : typeof reply === 'string' && /^j\d+$/.test(reply) ? [reply] : [];
const originOf = ({ node, boot, session }: WaitingSession): string => `${node}:${boot}:${session}`;
const idOf = (pop: WaitingSession): string => `${originOf(pop)}:${pop.sequence}`;

/** Events of one connection, as far as they decide about its pops. */
export class Route implements Tap {
  readonly life: Life;
  tcp: Tcp | undefined;
  /** Latest take of each job. */
  readonly takes = new Map<string, Take>();
  resetMs = Infinity;
  /** Time at which the node closed the socket, or its process ended. */
  closedMs = Infinity;
  origin = '';
  readonly #ledger: Ledger;
  readonly #output = new ReplyParser();
  /** Takes whose reply is written, and that no input has followed for certain. */
  #open: Take[] = [];
  #hasInputEnded = false;

  constructor(ledger: Ledger, life: Life) {
    this.#ledger = ledger;
    this.life = life;
  }

  get #nowMs(): number {
    return this.life.node.sim.scheduler.nowMs;
  }

  opened(session: number): void {
    this.origin = `${this.life.node.id}:${this.life.boot}:${session}`;
    this.#ledger.routes.set(this.origin, this);
  }

  written(bytes: Uint8Array, isAll: boolean): void {
    this.#output.feed(bytes);
    for (let value = this.#output.next(); value !== undefined; value = this.#output.next())
      for (const name of jobNamesIn(plain(value) as Plain)) {
        const take = this.takes.get(name);
        // The reply to LRANGE names jobs too.
        if (take === undefined) continue;
        take.writtenMs = this.#nowMs;
        take.isAfterEnd = this.#hasInputEnded;
        this.#open.push(take);
        this.#ledger.onWritten(this.life);
      }
    if (isAll) for (const take of this.#open) take.isDrained = true;
  }

  input(isAllWritten: boolean): void {
    for (const take of this.#open) {
      take.confirmedBy ??= 'input';
      take.mustStay = isAllWritten;
    }
    if (isAllWritten) this.#open = [];
  }

  inputEnded(): void {
    this.#hasInputEnded = true;
  }

  reset(): void {
    this.resetMs = this.#nowMs;
  }

  closed(isOrderly: boolean): void {
    this.closedMs = Math.min(this.closedMs, this.#nowMs);
    for (const take of this.#open.splice(0)) {
      // A node that stops counts as closing in order. A connection that the worker had left has ended earlier.
      const mayConfirm = (isOrderly || this.life.stopping) && !(take.isAfterEnd === true && this.tcp!.hasLeft);
      if (mayConfirm) take.confirmedBy ??= 'a close';
      if (Math.min(this.resetMs, this.#nowMs) - take.writtenMs! >= SECOND_MS) take.confirmedBy ??= 'a second';
    }
  }
}

export class Ledger implements Guests {
  /** Connections by `node:boot:session`. */
  readonly routes = new Map<string, Route>();
  readonly counts: Record<string, number> = {};
  /** Called when a kernel has taken the reply with a job. */
  onWritten: (life: Life) => void = () => undefined;
  term = 0;
  /** Times in which a process has certainly sent nothing to the other nodes. */
  readonly silences = new Map<Life, { readonly fromMs: number; untilMs: number }>();
  readonly #scheduler: Scheduler;
  readonly #hasFaults: boolean;
  readonly #jobs = new Map<string, Job>();
  /** Takes from keys that the setting covers, by the id of their pop, until a record confirms or returns them. */
  readonly #kept = new Map<string, Take[]>();
  /** Takes from other keys by commands that have waited, likewise. */
  readonly #wakes = new Map<string, Take[]>();

  constructor(scheduler: Scheduler, hasFaults: boolean) {
    this.#scheduler = scheduler;
    this.#hasFaults = hasFaults;
  }

  count(name: string, more = 1): void {
    this.counts[name] = (this.counts[name] ?? 0) + more;
  }

  newJob(key: string): string {
    const name = `j${this.#jobs.size + 1}`;
    this.#jobs.set(name, { name, key, sentMs: this.#scheduler.nowMs, isPushed: false, receipts: 0, takes: [] });
    return name;
  }

  /** Notes the jobs of a push that is in the log, or was acknowledged. */
  pushed(args: readonly string[]): void {
    for (const name of jobNamesIn([...args])) this.#jobs.get(name)!.isPushed = true;
  }

  received(route: Route, reply: Plain): void {
    for (const name of jobNamesIn(reply)) {
      const take = route.takes.get(name);
      if (take === undefined) throw new Violation('durability', `${route.origin} gets ${name}, but has no such pop`);
      take.isReceived = true;
      const job = this.#jobs.get(name)!;
      job.receipts++;
      if (!isSure(job) && take.returned !== undefined) throw new Violation('job doubled', storyOf(job));
    }
  }

  // --- the log

  has(client: WaitingSession): boolean {
    return this.routes.has(originOf(client));
  }

  answered(client: WaitingSession, args: readonly string[], reply: Plain): void {
    if (typeof reply === 'number') return this.pushed(args);
    const route = this.routes.get(originOf(client))!;
    for (const name of jobNamesIn(reply)) {
      const job = this.#jobs.get(name)!;
      const take = { route, poppedMs: this.#scheduler.nowMs, wakeTerm: args.length === 0 ? this.term : undefined };
      job.takes.push(take);
      route.takes.set(name, take);
      const open = isSure(job) ? this.#kept : take.wakeTerm === undefined ? undefined : this.#wakes;
      open?.set(idOf(client), [...(open.get(idOf(client)) ?? []), take]);
    }
  }

  claimsPutBack(args: readonly string[]): boolean {
    const jobs = jobNamesIn([...args]).map((name) => this.#jobs.get(name)!);
    const sure = jobs.find(isSure);
    if (sure !== undefined) throw new Violation('job doubled', `${sure.name} is kept, and a script puts it back`);
    this.count('plain jobs put back', jobs.length);
    return jobs.length > 0;
  }

  popsDecided(record: RecordView): void {
    const reader = new PayloadReader(record.bytes, record.payload, record.end);
    const isConfirmed = reader.uint32() === PopVerdict.confirmed;
    const { nowMs } = this.#scheduler;
    const kept = [...this.#kept.values()].flat();
    for (let left = reader.uint32(); left > 0; left--) {
      const pop = readClient(reader);
      const by = pop.node !== record.node ? 'the leader' : pop.boot === record.boot ? 'its process' : 'a later process';
      for (const take of this.#kept.get(idOf(pop)) ?? []) {
        const oldest = kept.find(({ route }) => route.life === take.route.life)!;
        if (!isConfirmed) take.returned = { atMs: nowMs, by, waitedMs: nowMs - oldest.poppedMs };
        this.count(isConfirmed ? 'jobs confirmed' : `jobs returned by ${by}`);
      }
      this.#kept.delete(idOf(pop));
      for (const take of this.#wakes.get(idOf(pop)) ?? []) {
        take.decided = { atMs: nowMs, term: this.term };
        this.count(isConfirmed ? 'woken jobs released' : `woken jobs returned by ${by}`);
        if (isConfirmed) continue;
        if (take.isReceived === true) throw new Violation('job doubled', `${idOf(pop)} was received, and returns`);
        take.returned = { atMs: nowMs, by, waitedMs: nowMs - take.poppedMs };
      }
      this.#wakes.delete(idOf(pop));
    }
  }

  // --- the verdict

  /** `queues` has the content of each key, once nothing is kept and no worker is left. */
  check(queues: ReadonlyMap<string, Plain>): void {
    const queued = new Map([...queues].map(([key, reply]) => [key, jobNamesIn(reply)]));
    for (const job of this.#jobs.values()) {
      const copies = job.receipts + queued.get(job.key)!.filter((name) => name === job.name).length;
      if (job.isPushed) this.count(isSure(job) ? 'reliable jobs' : 'plain jobs');
      if (!isSure(job) && job.takes.some((take) => this.#isInSilence(job, take)))
        this.count('jobs popped for a silent node');
      if (copies > 1) this.#checkDoubled(job, copies);
      else if (copies === 0 && job.isPushed) this.#checkLost(job);
    }
  }

  /** Returns whether the job has woken a worker of a node that was silent throughout, under one leader. */
  #isInSilence({ sentMs }: Job, { decided, poppedMs, route, wakeTerm }: Take): boolean {
    const silence = this.silences.get(route.life);
    if (silence === undefined || wakeTerm !== (decided?.term ?? this.term)) return false;
    return silence.fromMs < sentMs && (decided?.atMs ?? poppedMs) < silence.untilMs;
  }

  #checkLost(job: Job): void {
    const take = job.takes.at(-1);
    if (take !== undefined && !isSure(job)) {
      if (this.#isInSilence(job, take)) throw new Violation('job lost', `a silent node has swallowed ${storyOf(job)}`);
      return this.count('plain jobs lost');
    }
    const tcp = take?.route.tcp;
    if (take?.confirmedBy === undefined || take.returned !== undefined || !(tcp!.isCut || tcp!.hasLeft))
      throw new Violation('job lost', storyOf(job));
    this.count(`jobs confirmed by ${take.confirmedBy}, and ${tcp!.isCut ? 'lost in the network' : 'left unread'}`);
  }

  #checkDoubled(job: Job, copies: number): void {
    const causes = isSure(job) ? job.takes.flatMap((take) => this.#causeOfDouble(take) ?? []) : [];
    if (copies > 1 + causes.length) throw new Violation('job doubled', `${copies} copies of ${storyOf(job)}`);
    for (const cause of causes.slice(0, copies - 1)) this.count(`jobs doubled by ${cause}`);
  }

  #causeOfDouble({ isDrained, isReceived, mustStay, returned, route }: Take): string | undefined {
    if (returned === undefined) return undefined;
    // A node that stops may leave the return after a reset to its next process.
    if (isReceived === true && mustStay !== true && route.resetMs <= returned.atMs) return 'a reset';
    if (isReceived === true && isDrained !== true && route.closedMs <= returned.atMs) return 'dropped output';
    if (!this.#hasFaults || returned.by === 'its process') return undefined;
    if (returned.by === 'a later process') return isReceived === true ? 'a restart' : undefined;
    return returned.waitedMs >= SILENCE_MS ? 'silence' : undefined;
  }
}

function storyOf({ name, key, takes }: Job): string {
  const stories = takes.map(({ route: { origin, resetMs, closedMs }, ...take }) =>
    JSON.stringify({ origin, ...take, resetMs, closedMs }, (_, value: unknown) =>
      typeof value === 'number' ? (value === Infinity ? undefined : Math.round(value * 10) / 10) : value,
    ),
  );
  return `${name} of ${key}, popped ${takes.length} times: ${stories.join(', ')}`;
}
