// A client that sends long pipelines of reads and writes, mostly to a follower, and does not wait for replies between
// their chunks. Changes of the read level, errors, blocking commands and commands outside the log stand among them.
//
// A command counts as invoked when its last byte is sent, and bytes travel without delay. So the history checker finds
// any read that is served by a ticket from before its arrival. Such a read is stale only while its node lacks an
// acknowledged write, and no write of its own connection stands before it. So the client holds its node's consensus
// thread back now and then, and some pipelines hardly write.
//
// Rules, beside those of checkers/history.ts:
// - A command outside the log gets its own reply, in its place.
// - A read behind a command that has timed out sees all that was acknowledged before the timeout.
import type { Operation } from '../checkers/history.ts';
import { Commands } from '../commands.ts';
import { Violation } from '../trace.ts';
import {
  Caller,
  type Clients,
  isError,
  other,
  pickLife,
  read,
  type Request,
  textOf,
  transaction,
  write,
} from './caller.ts';

const CHUNKS_MAX = 8;
const CHUNK_COMMANDS_MAX = 12;
const PAUSE_MS_MAX = 200;
const PATIENCE_MS = 2500;
const BLOCK_MS_MAX = 40;
const WRITE_SHARES = [0, 0, 0.05, 0.3, 0.5];
/** Share of the chunks after which a follower falls behind, and the longest time that it does. */
const LAG_SHARE = 0.4;
const LAG_MS_MAX = 40;
/** Part of a timeout that has surely not passed on any node's clock, which may be fast. */
const TIMEOUT_SHARE = 0.9;

/** Commands outside the log, with a pattern of the reply as JSON. */
const OTHERS: readonly (readonly [args: string[], reply: RegExp])[] = [
  [['TIME'], /^\["\d+","\d+"\]$/],
  [['TIME'], /^\["\d+","\d+"\]$/],
  [['INFO', 'cluster'], /^"# Cluster/],
  [['INFO', 'keyspace'], /^"# Keyspace/],
  [['PING'], /^"PONG"$/],
  [['CONFIG', 'GET', 'hz'], /^\["hz",/],
  [['UNSUBSCRIBE', 'nothing'], /^\["unsubscribe",/],
  [['PUBLISH', 'nobody', 'listens'], /^0$/],
  [['NONSENSE'], /^"-/],
  [['GET'], /^"-/],
  [['LRANGE', 'q0', 'no', 'number'], /^"-/],
];

interface Step extends Request {
  /** Pattern of the reply, unless that is an error. */
  readonly reply?: RegExp;
  readonly level?: Operation['level'];
  readonly blocksMs?: number;
}

export class Pipeliner {
  readonly #clients: Clients;
  readonly #commands: Commands;
  #caller: Caller | undefined;
  /** Steps that are drawn and not completely sent, and the bytes of the first that are sent. */
  #unsent: Step[] = [];
  #sentBytes = 0;
  readonly #steps = new Map<Operation, Step>();
  /** Highest position that was acknowledged before a blocking command could time out. */
  readonly #beforeTimeout = new Map<Operation, number>();
  #drawn = 0;
  #writeShare = 0;

  constructor(clients: Clients) {
    const { workload } = clients.sim;
    this.#clients = clients;
    this.#commands = new Commands({ ...workload.profile, bulkShare: 0 }, clients.prng, workload);
  }

  /** Ends the present connection, and sends the next pipeline on a new one after a pause. */
  start(): void {
    const { sim, prng } = this.#clients;
    this.#caller?.close();
    this.#caller = undefined;
    sim.scheduler.after(prng.unit() * PAUSE_MS_MAX, () => {
      if (!sim.workload.stopped) this.#connect();
    });
  }

  #connect(): void {
    const { sim, prng } = this.#clients;
    const life = pickLife(this.#clients, 'follower');
    if (life === undefined) return this.start();
    const caller = (this.#caller = new Caller(life, (operation) => {
      if (operation === undefined) this.#sendChunk(caller, 2 + prng.below(CHUNKS_MAX - 1));
      else this.#answered(caller, operation);
    }));
    this.#unsent = [];
    this.#sentBytes = 0;
    this.#drawn = 0;
    this.#writeShare = prng.pick(WRITE_SHARES);
    this.#steps.clear();
    this.#beforeTimeout.clear();
    this.#watch(caller, sim.scheduler.nowMs + PATIENCE_MS);
  }

  #watch(caller: Caller, untilMs: number): void {
    const { scheduler, workload } = this.#clients.sim;
    scheduler.after(100, () => {
      if (this.#caller !== caller) return;
      if (caller.line.isOpen && !workload.stopped && scheduler.nowMs < untilMs) this.#watch(caller, untilMs);
      else this.start();
    });
  }

  // --- sending

  /** Sends some commands and, unless this is the last chunk, perhaps a part of the next. */
  #sendChunk(caller: Caller, chunksLeft: number): void {
    const { sim, prng } = this.#clients;
    if (this.#caller !== caller || sim.workload.stopped) return;
    const count = 1 + prng.below(CHUNK_COMMANDS_MAX);
    while (this.#unsent.length <= count) this.#unsent.push(...this.#draw());
    const steps = this.#unsent.splice(0, chunksLeft === 1 ? Infinity : count);
    const next = this.#unsent[0] === undefined || prng.chance(0.5) ? '' : textOf(this.#unsent[0]);
    const part = next.slice(0, Math.floor(prng.unit() * next.length));
    caller.line.send(steps.map(textOf).join('').slice(this.#sentBytes) + part);
    this.#sentBytes = part.length;
    if (caller.waiting.length > 0) this.#clients.count('chunks behind unanswered commands');
    for (const step of steps) this.#invoke(caller, step);
    if (prng.chance(LAG_SHARE)) sim.scheduler.after(this.#gapMs(), () => this.#holdBack(caller));
    if (chunksLeft > 1) sim.scheduler.after(this.#gapMs(), () => this.#sendChunk(caller, chunksLeft - 1));
  }

  /** Some gaps are shorter than a round of read index, and some longer than a commit. */
  #gapMs(): number {
    const { sim, prng } = this.#clients;
    return prng.unit() * prng.pick([2 * sim.network.profile.meanMs, LAG_MS_MAX]);
  }

  #holdBack({ line: { life } }: Caller): void {
    const { sim, prng } = this.#clients;
    if (!life.cell.current.selfIsLeader && !sim.workload.stopped) life.consensusThread.stall(prng.unit() * LAG_MS_MAX);
  }

  #invoke(caller: Caller, step: Step): void {
    const { history, scheduler } = this.#clients.sim;
    const operation = caller.invoke(step);
    this.#steps.set(operation, step);
    caller.session.level = step.level ?? caller.session.level;
    if (step.blocksMs === undefined) return;
    scheduler.after(step.blocksMs * TIMEOUT_SHARE - 1, () =>
      this.#beforeTimeout.set(operation, history.reportedPosition),
    );
  }

  #draw(): Step[] {
    const { sim, prng } = this.#clients;
    const commands = this.#commands;
    if (prng.chance(this.#writeShare))
      return prng.chance(0.9)
        ? [write(...commands.write(this.#drawn++))]
        : transaction('exec', ['SET', commands.key(), sim.workload.uniqueValue()], ['GET', commands.key()]);
    const choice = prng.unit();
    if (choice < 0.75) return [read(...commands.read())];
    if (choice < 0.78) return transaction('read-exec', ['GET', commands.key()], ['GET', commands.key()]);
    if (choice < 0.84) return this.#weakerReads();
    if (choice < 0.87) return [this.#blocking()];
    const [args, reply] = prng.pick(OTHERS);
    return [{ ...other(...args), reply }];
  }

  /** Returns a few commands at a weaker level, and then a linearizable read. */
  #weakerReads(): Step[] {
    const { sim, prng } = this.#clients;
    // A node that is behind takes a ticket for this index, and that is good before it has caught up.
    const index = Math.min(this.#caller!.line.life.machine.appliedIndex + 1, sim.checker.lastIndex);
    const level = prng.pick([['EVENTUAL'], ['BOUNDED', '1000'], ['CAUSAL', String(index)]]);
    return [
      { ...other('HOLDFAST', 'READ', ...level), level: 'eventual' },
      ...(prng.chance(this.#writeShare) ? [write(...this.#commands.write(this.#drawn++))] : []),
      ...Array.from({ length: prng.below(3) }, () => read(...this.#commands.read())),
      { ...other('HOLDFAST', 'READ', 'LINEARIZABLE'), level: 'linearizable' },
      read(...this.#commands.read()),
    ];
  }

  #blocking(): Step {
    const { sim, prng } = this.#clients;
    const blocksMs = 5 + prng.below(BLOCK_MS_MAX);
    if (this.#writeShare === 0 || prng.chance(0.5))
      return { ...other('XREAD', 'BLOCK', String(blocksMs), 'STREAMS', 'nothing', '$'), reply: /^null$/, blocksMs };
    // The last digits make the record unique.
    const seconds = (blocksMs / 1000 + sim.workload.uniqueNumber() * 1e-9).toFixed(9);
    return { ...write('BLPOP', 'q0', seconds), blocksMs };
  }

  // --- receiving

  #answered(caller: Caller, operation: Operation): void {
    const { count } = this.#clients;
    const step = this.#steps.get(operation)!;
    const { reply } = operation;
    // The level of the later commands is not the one that the history has been told.
    if (step.level !== undefined && isError(reply)) return this.start();
    if (!isError(reply) && step.reply?.test(JSON.stringify(reply)) === false)
      throw new Violation('protocol', `${caller.name} got ${JSON.stringify(reply)} for ${step.commands.join(';')}`);
    if (step.kind === 'read' && !isError(reply)) count('pipelined reads');
    const position = reply === null ? this.#beforeTimeout.get(operation) : undefined;
    if (position !== undefined) {
      count('timeouts in pipelines');
      for (const later of caller.waiting) later.after = Math.max(later.after, position);
    }
    if (caller.waiting.length > 0 || this.#unsent.length > 0) return;
    count('pipelines');
    this.start();
  }
}
