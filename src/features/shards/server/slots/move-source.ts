// Gives slots to another shard, one batch in each attempt: copies their keys while they are served, closes them, sends
// the last changes, and has the receiver open them. docs/protocols.md has the steps and every point of a crash.
//
// What must hold:
// - OPEN is sent only by the process that began the attempt, after it has applied CLOSE and the receiver has
//   acknowledged all changes before it.
// - An attempt with closed slots ends only by the receiver's verdict. Any leader may ask for it, by REFUSE.
// - CLOSE, OPEN and END have log times in this order, so the logs up to any one time have each slot in some shard.
import type { Job } from '../../../../base/job.ts';
import { MiB } from '../../../../base/limits.ts';
import { linkCodeOf, receiverFault } from '../../../../base/refusals/frozen-link.ts';
import type { SlotSet } from '../../../../base/slot-set.ts';
import { HOLD_MS } from '../../../../commands/pops/kept-pops.ts';
import type { ServerHost } from '../../../../server/host.ts';
import type { Arg } from '../../../../server/links/connection.ts';
import { type JobHost, REST_MS, sleep } from '../../../../server/links/jobs.ts';
import { onceOf } from '../../../once/machine/records.ts';
import { ownershipOf } from '../../machine/part.ts';
import { type Giving, type Move, parseOwnership } from '../../machine/record.ts';
import type { Ownership } from '../../machine/state.ts';
import { addressesOf, ENDS_APART_MS_MAX } from '../../machine/steps.ts';
import { askShard, logHandover } from './job-steps.ts';
import type { ShardNetwork } from './shard-options.ts';
import { type CopyStep, type Failure, SlotCopy, STEP_SIZE, TOO_BUSY } from './slot-copy.ts';
import type { SlotGate } from './slot-gate.ts';

/** Data in a batch: the work that a failed attempt loses. */
const BATCH_BYTES = 64 * MiB;
/** Most batches for all slots of a shard, since each costs two passes over all keys. */
const BATCHES_MAX = 64;
/** Steps after the pass within which the changes must have caught up. Those that gain on large keys do not count. */
const CATCH_UP_STEPS_MAX = 64;
/** Time of a step that is short enough for clients to wait for the changes made meanwhile. */
const BRIEF_STEP_MS = 100;
/** Time for which a step is sent again after its first failure. A failover of the receiver takes less. */
const PATIENCE_MS = 3000;
const RETRY_MS = 20;
/** The same two times while the receiver waits for a snapshot to free its log. A new attempt would fill it again. */
export const ROOM_PATIENCE_MS = 300_000;
const ROOM_RETRY_MS = 500;
/** Time for which a step is sent again that the receiver has no memory for. Keys may expire there, or be deleted. */
const MEMORY_PATIENCE_MS = 30_000;
/** Longest wait for kept pops. It outlasts the silence after which those of a lost node return. */
const POPS_PATIENCE_MS = 30_000;
/** Errors that another attempt would get too. */
const FINAL = /^-(?:ERR|OOM|IDSFULL|NOPERM|REFUSED) /;
/** Errors after which the same step may succeed. */
const PASSING = /^-(?!STALE )/;

const INSTALL: CopyStep = { args: ['INSTALL'], isEmpty: false, isLast: true };

const INTERRUPTED: Failure = { text: 'the leader changed during an attempt', isFinal: false };
const NOT_CLOSED: Failure = { text: 'the attempt was ended before its slots were closed', isFinal: false };
const POPS_KEPT: Failure = {
  text: `pops of these slots have stayed unconfirmed for ${POPS_PATIENCE_MS / 1000} s (reliable-pops): kept_pops in INFO stats counts them`,
  isFinal: false,
};

export type MoveSourceHost = JobHost & Pick<ServerHost, 'effects' | 'sessions'>;

export class MoveSource {
  readonly #server: MoveSourceHost;
  readonly #gate: SlotGate;
  readonly #network: ShardNetwork;
  /** Most slots in a batch: halved when their keys change too fast, doubled after a success. */
  #slotsMax = Infinity;
  /** Number of steps so far that have waited for room in a receiver's log. */
  #roomWaits = 0;
  /** Time at which a receiver last had no room. */
  #lastNoRoomMs = -Infinity;
  stepSize = STEP_SIZE;

  constructor(server: MoveSourceHost, network: ShardNetwork, gate: SlotGate) {
    this.#gate = gate;
    this.#server = server;
    this.#network = network;
  }

  get #ownership(): Ownership {
    return ownershipOf(this.#server.engine.machine);
  }

  /** Makes one attempt. */
  *give(move: Move<SlotSet>): Job {
    const { engine } = this.#server;
    const driver = `${engine.origin.node}:${engine.origin.boot}`;
    // Times keep the numbers rising even after this shard was restored to an earlier state.
    const attempt = Math.max(this.#ownership.lastAttempt + 1, engine.logClock.nowMs());
    yield* logHandover(this.#server, 'BEGIN', attempt, this.#batchOf(move.slots).text, driver);
    const { giving } = this.#ownership;
    if (giving?.attempt !== attempt || giving.driver !== driver) return;
    const { effects, options } = this.#server;
    const copy = new SlotCopy(engine.machine, giving.slots, this.stepSize, effects, options.openSpill);
    let failure: Failure | undefined;
    try {
      failure = yield* this.#handOver(giving, copy);
    } finally {
      copy.end();
      this.#gate.closing(undefined);
    }
    if (failure === TOO_BUSY) this.#slotsMax = Math.ceil(giving.slots.size / 2);
    if (failure !== undefined) return yield* this.settle(giving, failure);
    this.#slotsMax *= 2;
    if (!(yield* this.#passOpening(giving))) return yield* this.settle(giving);
    yield* logHandover(this.#server, 'END', attempt, 'opened', 'RETRY', '');
    this.#server.log.info({ to: giving.to, slots: giving.slots.text }, 'slots have moved to another shard');
  }

  #batchOf(slots: SlotSet): SlotSet {
    const { keyspace } = this.#server.engine.machine;
    const share = Math.max(BATCH_BYTES / Math.max(1, keyspace.usedBytes), 1 / BATCHES_MAX);
    return slots.first(Math.min(Math.ceil(share * this.#ownership.owned.size), this.#slotsMax));
  }

  /** Returns undefined once the receiver has opened the slots. */
  *#handOver(giving: Giving<SlotSet>, copy: SlotCopy): Job<Failure | undefined> {
    const { engine } = this.#server;
    const { attempt, slots, to } = giving;
    const isKnown = this.#ownership.roster.holderOf(to) !== undefined || this.#network.names()?.includes(to) !== false;
    if (!isKnown) return { text: `no shard is named ${to}`, isFinal: true };
    const address = [...addressesOf(this.#ownership, to), attempt];
    let steps = 0;
    const send = (step: CopyStep): Job<Failure | undefined> => {
      const args = ['RECEIVE', ...address, ++steps, ...step.args];
      return this.#insist(giving, copy, () => args);
    };
    let failure =
      (yield* this.#insist(giving, copy, () => [
        'HANDOVER',
        'TAKE',
        ...address,
        slots.text,
        engine.logClock.nowMs(),
      ])) ?? (yield* sendAll(() => copy.nextIds(), send));
    // Changes gather during a wait for room. Another round sends them before the slots close, so no client waits.
    for (let waits = -1; failure === undefined && waits !== this.#roomWaits;) {
      waits = this.#roomWaits;
      failure = (yield* this.#catchUp(slots, copy, send)) ?? (yield* sendAll(() => copy.nextIds(), send));
    }
    failure ??= yield* this.#close(giving, copy, send);
    if (failure !== undefined) return failure;

    const lastFailure =
      (yield* sendAll(() => copy.nextKeys(true), send)) ??
      (copy.hasStaged ? yield* send(INSTALL) : undefined) ??
      (yield* sendAll(() => copy.nextIds(), send));
    if (lastFailure !== undefined) return lastFailure;
    const open = [
      'HANDOVER',
      'OPEN',
      ...address,
      steps,
      engine.machine.timeMs,
      onceOf(engine.machine).ids.forgottenBeforeMs,
    ];
    return yield* this.#insist(giving, copy, () => open);
  }

  /** Closes the slots. While pops of theirs are kept, CLOSE only holds back new ones, and is logged again. */
  *#close({ attempt, slots }: Giving<SlotSet>, copy: SlotCopy, send: Send): Job<Failure | undefined> {
    const server = this.#server;
    const { keptPops } = server.engine.machine;
    const untilMs = server.monotonicMs() + POPS_PATIENCE_MS;
    for (let sendsChanges = true; server.monotonicMs() < untilMs;) {
      const { hold } = keptPops;
      this.#gate.closing(slots);
      yield* logHandover(server, 'CLOSE', attempt);
      const { giving, move } = this.#ownership;
      if (giving?.attempt === attempt && giving.isClosed) return undefined;
      if (giving?.attempt !== attempt || move === undefined || keptPops.hold === hold) return NOT_CLOSED;
      this.#gate.closing(undefined);
      for (const renewMs = server.monotonicMs() + HOLD_MS / 3; keptPops.hasIn(slots) && server.monotonicMs() < renewMs;)
        yield* sleep(server, RETRY_MS);
      if (!sendsChanges) continue;
      const failure = yield* this.#catchUp(slots, copy, send);
      if (failure !== undefined) return failure;
      // If the link is so slow that the hold has run out, each further round would let new pops in.
      sendsChanges = keptPops.hold !== undefined;
    }
    return POPS_KEPT;
  }

  /**
   * Sends the keys until one step holds all that is left. Empty steps are sent too: the last one shows that the
   * receiver has a majority just before the slots close. On a slow link much changes during such a step, so more of
   * them follow while they get shorter.
   */
  *#catchUp(slots: SlotSet, copy: SlotCopy, send: Send): Job<Failure | undefined> {
    let lastMs = Infinity;
    for (let late = 0; late < CATCH_UP_STEPS_MAX;) {
      const step = copy.nextKeys(false);
      if (copy.hasPassed && step.isGaining !== true) late++;
      const sentMs = this.#server.monotonicMs();
      const failure = yield* send(step);
      if (failure !== undefined) return failure;
      if (!step.isLast) continue;
      const tookMs = this.#server.monotonicMs() - sentMs;
      if (step.isEmpty || tookMs <= BRIEF_STEP_MS || tookMs > 0.75 * lastMs) return undefined;
      lastMs = tookMs;
    }
    // A single slot cannot be divided: its clients wait longer instead.
    return slots.size > 1 ? TOO_BUSY : undefined;
  }

  /** Sends a step until the receiver has acknowledged it. Steps are numbered, so one may arrive twice. */
  *#insist({ attempt, to }: Giving<SlotSet>, copy: SlotCopy, args: () => readonly Arg[]): Job<Failure | undefined> {
    // Each kind of failure has its own patience, so that neither renews that of the other.
    const failingMs = { room: 0, memory: 0, other: 0 };
    for (let lastMs: number | undefined, hasWaited = false; ;) {
      const { giving, move } = this.#ownership;
      if (giving?.attempt !== attempt || (move === undefined && !giving.isClosed)) return NOT_CLOSED;
      if (copy.failure !== undefined) return copy.failure;
      const reply = yield* askShard(this.#network, to, args());
      if (reply === 'OK') return undefined;
      const error = reply.slice(1);
      const code = linkCodeOf(error);
      const nowMs = this.#server.monotonicMs();
      // Clients wait while the slots are closed, so that time stays short.
      const waitsForRoom = !giving.isClosed && code === 'no-room';
      const waitsForMemory = !giving.isClosed && error.startsWith('OOM ');
      if ((waitsForRoom || waitsForMemory) && !hasWaited) {
        if (waitsForRoom) this.#server.log.warn({ to }, 'a move of slots waits for room in the log of its receiver');
        else this.#server.log.warn({ to, error }, 'a move of slots waits for memory in its receiver');
        this.#roomWaits++;
        hasWaited = true;
      }
      if (waitsForRoom || waitsForMemory) this.#lastNoRoomMs = nowMs;
      failingMs[waitsForRoom ? 'room' : waitsForMemory ? 'memory' : 'other'] += nowMs - (lastMs ?? nowMs);
      lastMs = nowMs;
      const isOver = failingMs.room >= ROOM_PATIENCE_MS || failingMs.other >= PATIENCE_MS;
      const isFinal = waitsForMemory ? failingMs.memory >= MEMORY_PATIENCE_MS : FINAL.test(reply);
      if (isFinal || !PASSING.test(reply) || isOver) return { text: receiverFault(to, error), isFinal };
      // Each try is logged there. A source that waits for its turn must not use up the room that another one needs.
      const isSparing = !giving.isClosed && nowMs - this.#lastNoRoomMs < ROOM_PATIENCE_MS;
      if (code !== 'time-behind') yield* sleep(this.#server, isSparing ? ROOM_RETRY_MS : RETRY_MS);
    }
  }

  /**
   * Brings this log to a time at which the receiver had opened the slots, so that no leader can stamp END earlier.
   * Returns false if the receiver does not answer.
   */
  *#passOpening({ attempt, slots, to }: Giving<SlotSet>): Job<boolean> {
    const { engine, log } = this.#server;
    const receiver = parseOwnership(yield* askShard(this.#network, to, ['SLOTS']));
    const verdict = receiver?.verdicts.find(({ from }) => from === this.#ownership.name);
    if (receiver?.name !== to || (verdict?.attempt ?? 0) < attempt) return false;
    const { timeMs = 0 } = receiver;
    const aheadMs = timeMs - engine.logClock.nowMs();
    // A clock that has jumped there must not expire the keys here.
    if (aheadMs > ENDS_APART_MS_MAX) {
      log.warn({ to, slots: slots.text, aheadMs }, 'the time of the shard that has received slots is far ahead');
      return true;
    }
    while (engine.machine.timeMs < timeMs && this.#ownership.giving?.attempt === attempt) {
      engine.logClock.observe(timeMs);
      // The slots are closed already, so this record changes only the time.
      yield* logHandover(this.#server, 'CLOSE', attempt);
    }
    return true;
  }

  /** Ends an attempt whose outcome this node does not know. If its slots are closed, that needs the receiver. */
  *settle(giving: Giving<SlotSet>, failure = INTERRUPTED): Job {
    const { attempt, slots, to } = giving;
    const { log } = this.#server;
    let verdict = 'none';
    for (let tries = 0; this.#ownership.giving?.attempt === attempt; tries++) {
      const reply = yield* askShard(this.#network, to, [
        'HANDOVER',
        'REFUSE',
        ...addressesOf(this.#ownership, to),
        attempt,
      ]);
      if (reply === 'opened' ? yield* this.#passOpening(giving) : !reply.startsWith('-')) verdict = reply;
      if (verdict !== 'none' || !this.#ownership.giving?.isClosed) break;
      if (tries === 0)
        log.warn({ to, slots: slots.text, error: reply.slice(1) }, 'slots stay closed until their receiver answers');
      yield* sleep(this.#server, RETRY_MS);
    }
    const isNews = verdict !== 'opened' && this.#ownership.move !== undefined && failure.text !== this.#ownership.fault;
    if (isNews) log.warn({ to, slots: slots.text, reason: failure.text }, 'an attempt to move slots has failed');
    yield* logHandover(this.#server, 'END', attempt, verdict, failure.isFinal ? 'STOP' : 'RETRY', failure.text);
    if (failure !== INTERRUPTED && verdict !== 'opened') yield* sleep(this.#server, REST_MS);
  }
}

type Send = (step: CopyStep) => Job<Failure | undefined>;

/** Sends the steps up to the last. An empty one in between is sent too, so that other work gets its turn. */
function* sendAll(next: () => CopyStep, send: Send): Job<Failure | undefined> {
  for (;;) {
    const step = next();
    const failure = step.isEmpty && step.isLast ? undefined : yield* send(step);
    if (failure !== undefined || step.isLast) return failure;
  }
}
