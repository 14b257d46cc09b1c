// Does what the slot state asks of a shard's leader. It reads only the machine, so a new leader goes on wherever the
// last one stopped.
import type { Job } from '../../../../base/job.ts';
import { LeaderJobs, REST_MS, sleep } from '../../../../server/links/jobs.ts';
import { ownershipOf } from '../../machine/part.ts';
import { strandedKeysError } from '../../machine/steps.ts';
import { logHandover } from './job-steps.ts';
import { MoveSource, type MoveSourceHost, ROOM_PATIENCE_MS } from './move-source.ts';
import { RosterKeeper } from './roster-keeper.ts';
import type { ShardOptions } from './shard-options.ts';
import type { SlotGate } from './slot-gate.ts';
import { askOthers } from './unconfirmed-slots.ts';

/** Silence of a source after which its attempt is refused, so that its keys go and other sources get their turn. */
const TAKING_IDLE_MS = 10_000;
/** Interval between questions to the other shards while slots are unconfirmed. */
const CONFIRM_MS = 100;
/** Time after which slots that stay unconfirmed are logged. */
const UNCONFIRMED_LOG_MS = 5000;

export class SlotKeeper {
  readonly #server: MoveSourceHost;
  readonly #shard: ShardOptions;
  /** Jobs that may wait for other shards, and jobs that other shards may wait for. */
  readonly #jobs: readonly LeaderJobs[];
  readonly source: MoveSource;
  readonly #roster: RosterKeeper;
  /** Why the slots are still unconfirmed, as of the last questions. */
  #unconfirmedReason: string | undefined;
  /** Time since when this cluster has not served as its shard. */
  #outsideSinceMs: number | undefined;
  /** Progress of the attempt that this shard takes part in, and when it was first seen. */
  #taking = { attempt: 0, steps: 0, seenMs: 0 };
  #logged = '';

  constructor(server: MoveSourceHost, shard: ShardOptions, gate: SlotGate) {
    this.#server = server;
    this.#shard = shard;
    this.#jobs = [
      new LeaderJobs(server, {
        next: () => this.#outwardJob(),
        subject: () => ownershipOf(server.engine.machine).standing,
      }),
      new LeaderJobs(server, { next: () => this.#inwardJob() }),
      new LeaderJobs(server, { next: () => this.#rosterJob() }),
    ];
    this.#roster = new RosterKeeper(server, shard.network, shard.ownId ?? (() => server.options.clusterId));
    this.source = new MoveSource(server, shard.network, gate);
  }

  stop(): void {
    for (const jobs of this.#jobs) jobs.stop();
  }

  /** Must be called after entries are applied, and regularly. */
  reconcile(): void {
    const { engine } = this.#server;
    const { timeMs } = engine.machine;
    const ownership = ownershipOf(engine.machine);
    if (ownership.wantedTimeMs > timeMs) engine.logClock.observe(ownership.wantedTimeMs);
    if (!engine.isLeader || engine.loading) return;
    if (ownership.isSharded && ownership.name !== this.#shard.name && this.#isNews(ownership.name))
      this.#server.log.error({ shard: ownership.name }, 'the directive shard differs from the name in the log');
    for (const jobs of this.#jobs) jobs.reconcile();
    this.#warnIfOutside();
  }

  /** Why slots are closed for longer than a move takes, or why this cluster does not serve as its shard. */
  get waitingReason(): string | undefined {
    const { isLeader, machine } = this.#server.engine;
    const { unconfirmed, name, roster, standing } = ownershipOf(machine);
    const obstacle = isLeader ? this.#roster.obstacle : undefined;
    if (roster.replacing !== undefined) return obstacle ?? `this cluster is taking the place of shard ${name}`;
    switch (standing) {
      case 'copy':
        return `this is a restored copy of shard ${name}${obstacle === undefined ? '' : `, and ${obstacle}`}; it opens once all shards are restored, or after holdfast shards replace`;
      case 'replaced':
        return `shard ${name} is the cluster ${roster.holderOf(name)}, not this one; stop this one, or run holdfast shards replace`;
      case 'removed':
        return `shard ${name} was removed; stop this cluster`;
      case undefined:
        if (roster.isNew && obstacle !== undefined) return obstacle;
        return (
          unconfirmed && ((isLeader ? this.#unconfirmedReason : undefined) ?? 'the other shards have yet to answer')
        );
    }
  }

  #warnIfOutside(): void {
    const { standing } = ownershipOf(this.#server.engine.machine);
    const nowMs = this.#server.monotonicMs();
    this.#outsideSinceMs = standing && (this.#outsideSinceMs ?? nowMs);
    if (standing === undefined || (standing === 'copy' && nowMs - this.#outsideSinceMs! < UNCONFIRMED_LOG_MS)) return;
    const reason = this.waitingReason!;
    if (this.#isNews(reason)) this.#server.log.warn({ reason }, 'this cluster does not serve as its shard');
  }

  #rosterJob(): Job | undefined {
    return ownershipOf(this.#server.engine.machine).isSharded ? this.#roster.tick() : undefined;
  }

  #outwardJob(): Job | undefined {
    const { isSharded, giving, unconfirmed, move, standing, strays } = ownershipOf(this.#server.engine.machine);
    if (!isSharded) return this.#becomeShard();
    if (standing !== undefined) return undefined;
    // A shard may be fenced during a move, and then takes no further step of it.
    if ((giving ?? move) !== undefined && this.#server.engine.machine.role.isPaired) return undefined;
    if (giving !== undefined) return this.source.settle(giving);
    if (unconfirmed !== undefined) return this.#confirmSlots();
    // A sweep begins anew with every batch that leaves, so it goes first.
    return move === undefined || strays !== undefined ? undefined : this.source.give(move);
  }

  #inwardJob(): Job | undefined {
    const { announcedSilenceMs, name, strays, taking } = ownershipOf(this.#server.engine.machine);
    // The copy of its primary deletes the strays of a standby.
    if (strays !== undefined && !this.#server.engine.machine.role.isPaired) return logHandover(this.#server, 'SWEEP');
    if (taking === undefined) return undefined;
    const { attempt, from, steps } = taking;
    const nowMs = this.#server.monotonicMs();
    if (attempt !== this.#taking.attempt || steps !== this.#taking.steps)
      this.#taking = { attempt, steps, seenMs: nowMs };
    // A step that is refused for lack of room leaves no trace in the log, but its source goes on sending it.
    const { seenMs } = this.#taking;
    const { logQuota, machine } = this.#server.engine;
    const stepRefusedMs = logQuota.refusedMs.get(machine.table.lookupName('holdfast|receive')!) ?? -Infinity;
    const refusedMs = Math.min(stepRefusedMs, seenMs + ROOM_PATIENCE_MS);
    const isPatient = nowMs - Math.max(seenMs, refusedMs) < TAKING_IDLE_MS + announcedSilenceMs;
    return isPatient || this.#isStepArriving(nowMs)
      ? undefined
      : logHandover(this.#server, 'REFUSE', name, from, attempt);
  }

  /** Returns whether another shard is in the middle of a command: a step may take long on a slow link. */
  #isStepArriving(nowMs: number): boolean {
    for (const { decoder, isLink, lastActiveMs } of this.#server.sessions.values()) {
      if (!isLink || decoder.bufferedBytes === 0 || nowMs - lastActiveMs >= TAKING_IDLE_MS) continue;
      this.#taking.seenMs = lastActiveMs;
      return true;
    }
    return false;
  }

  *#becomeShard(): Job {
    const { name, firstSlots, hasSeeds = false } = this.#shard;
    const { machine } = this.#server.engine;
    const reason =
      machine.role.writeRefusal === undefined
        ? strandedKeysError(machine, firstSlots)?.replace(/^ERR /, '')
        : 'it takes no writes: promote it first';
    if (reason === undefined)
      return yield* logHandover(this.#server, hasSeeds ? 'JOIN' : 'SHARD', name, firstSlots.text);
    if (this.#isNews(reason))
      this.#server.log.error({ shard: name, reason }, 'this cluster cannot become a shard, and serves no keys');
    yield* sleep(this.#server, REST_MS);
  }

  *#confirmSlots(): Job {
    const { engine, log } = this.#server;
    const ownership = ownershipOf(engine.machine);
    const startedMs = this.#server.monotonicMs();
    const claimed = ownership.owned;
    while (ownership.unconfirmed !== undefined && ownership.giving === undefined) {
      const reason = (this.#unconfirmedReason = yield* askOthers(this.#server, this.#shard.network, ownership));
      if (reason === undefined) continue;
      if (this.#server.monotonicMs() - startedMs >= UNCONFIRMED_LOG_MS && this.#isNews(reason))
        log.warn({ reason }, 'slots stay closed until all other shards have answered');
      yield* sleep(this.#server, CONFIRM_MS);
    }
    const lost = claimed.without(ownership.owned);
    if (!lost.isEmpty) log.warn({ slots: lost.text }, 'another shard has these slots, so this one gives them up');
    if (ownership.unconfirmed === undefined)
      log.info({ slots: ownership.owned.text }, 'no other shard has these slots');
  }

  #isNews(reason: string): boolean {
    const isNews = reason !== this.#logged;
    this.#logged = reason;
    return isNews;
  }
}
