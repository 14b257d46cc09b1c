// Work of a standby's leader: pulls pages from a node of the primary and logs each as a step, asks the primary to yield
// when a promotion is wanted, and takes over once it has.
//
// What must hold:
// - A step names the state that its page was pulled for. After any failure the work begins again at the machine's
//   state, so no page is applied twice or skipped.
// - The data are deleted for a copy only after every reachable node has said that it lacks the changes, or when
//   the state says that one is due.
// - A cluster that has yielded keeps its data until its successor has taken over at exactly that place.
import { OperationalError } from '../../../base/errors.ts';
import type { Job } from '../../../base/job.ts';
import { isSamePlace, type LogPlace } from '../../../base/log-place.ts';
import { Errors } from '../../../commands/errors.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { Connection } from '../../../server/links/connection.ts';
import { type JobHost, sleep } from '../../../server/links/jobs.ts';
import { submitStep } from '../../../server/links/steps.ts';
import { ROOM_PATIENCE_MS } from '../../../server/sessions/held-writes.ts';
import type { PulledPage } from '../machine/api.ts';
import type { StandbyStep } from '../machine/cluster-role.ts';
import { clusterArgs } from '../machine/commands.ts';
import { clusterRoleOf } from '../machine/part.ts';
import {
  ADDRESSES_MAX,
  type StandbyReport,
  type StandbyState,
  type Handover,
  type OtherCluster,
  type Position,
} from '../machine/state.ts';
import { type CopyLink, loadFullCopy, shortageText } from './full-copy.ts';
import { mismatchWith, ownCluster } from './own-cluster.ts';
import { pagesOf, Refusal, reportOf, send, withAnyNode, withNode } from './remote.ts';

type Host = JobHost & Pick<ServerHost, 'ceiling' | 'group' | 'snapshots'>;

/** Pause after a page without changes. */
const IDLE_MS = 20;
/** Least time between two requests of a standby that has caught up. Each costs the primary as much as 100 writes. */
const PACE_MS = 10;
/** Longest time without a step, since all nodes tell the lag from the last one. */
const HEARTBEAT_MS = 500;
/** Interval at which the primary is notified of this standby, and asked for its members. */
const REPORT_MS = 60_000;
/** Time for which one node of a successor is asked whether it has taken over. */
const TAKEOVER_WAIT_MS = 5000;
/** Pause before a primary with kept pops is asked to yield again. Each request is an entry in both logs. */
const KEPT_RETRY_MS = 50;

/** End of a visit to one node. ended: the state has changed, or the connection broke after it had worked. */
type Outcome = 'ended' | 'lacks-changes';

/** Replicates from the primary until something changes. `first` picks the address to begin with. */
export function* replicateFromPrimary(server: Host, primary: OtherCluster, first: number): Job {
  const { addresses } = primary;
  const inTurn = addresses.map((_, i) => addresses[(first + i) % addresses.length]!);
  let lacking: string | undefined;
  try {
    yield* withAnyNode(server, inTurn, primary, function* (remote): Job {
      if ((yield* new Visit(server, remote).run(false)) === 'ended') return;
      lacking ??= remote.address;
      throw new OperationalError('PEER', `${remote.address} lacks the changes`);
    });
  } catch (thrown) {
    if (lacking === undefined) throw thrown;
    yield* withNode(server, lacking, primary, (remote) => new Visit(server, remote).run(true));
  }
}

/** Returns no pages if the node does not have the changes. */
function* unlessGone(asked: Job<PulledPage[]>): Job<PulledPage[]> {
  try {
    return yield* asked;
  } catch (thrown) {
    if (thrown instanceof Refusal && thrown.errorPrefix === 'GONE') return [];
    throw thrown;
  }
}

/** Work over one connection. */
class Visit implements CopyLink {
  readonly #server: Host;
  readonly remote: Connection;
  /** State that the next step is made for. */
  #state: StandbyState;
  #steppedMs = -Infinity;
  #reportedMs = -Infinity;
  #isStreaming = false;

  constructor(server: Host, remote: Connection) {
    this.#server = server;
    this.remote = remote;
    this.#state = clusterRoleOf(server.engine.machine).state;
  }

  get primary(): OtherCluster {
    const { role } = this.#state;
    if (role.kind === 'primary') throw new OperationalError('PEER', 'this cluster has become a primary');
    return role.primary;
  }

  get position(): Position | undefined {
    const { role, handover } = this.#state;
    if (role.kind === 'follower') return role.position;
    return handover && { ...handover.place, cluster: this.#server.options.clusterId };
  }

  get #needsCopy(): boolean {
    const { role } = this.#state;
    return role.kind === 'follower' && role.needsCopy === true;
  }

  *run(mayCopy: boolean): Job<Outcome> {
    const report = yield* this.#greet();
    yield* this.#report(report);
    const position = this.position;
    // A primary that has yielded takes no writes, so its last changes must not wait for a copy.
    const isCopyDue = this.#needsCopy && report.state.role.kind === 'primary';
    try {
      if (!isCopyDue && position?.cluster === report.cluster && (yield* this.#stream(position))) return 'ended';
    } catch (thrown) {
      if (!this.#isStreaming || !(thrown instanceof OperationalError)) throw thrown;
      this.#server.log.warn({ problem: thrown.message }, 'the link to the primary is interrupted; connecting again');
      return 'ended';
    }
    if (!mayCopy && !isCopyDue) return 'lacks-changes';
    const { role, handover } = report.state;
    if (role.kind === 'follower' && handover !== undefined) yield* this.#succeed(handover);
    else yield* loadFullCopy(this.#server, this);
    return 'ended';
  }

  /** Checks the node, and moves this cluster's position into the log of a primary that has taken over at it. */
  *#greet(): Job<StandbyReport> {
    const remote = this.remote;
    const untilMs = this.#server.monotonicMs() + TAKEOVER_WAIT_MS;
    for (;;) {
      const report = yield* reportOf(remote, this.primary.id);
      const mismatch = mismatchWith(this.#server, remote.address, report);
      if (mismatch !== undefined) throw new OperationalError('CONFIG', mismatch);
      const { role, epoch } = report.state;
      const takeover = role.kind === 'primary' ? role.takeover : undefined;
      const position = this.position;
      if (
        takeover?.from !== undefined &&
        takeover.from.cluster === position?.cluster &&
        isSamePlace(takeover.from, position)
      ) {
        yield* this.step({
          kind: 'continue',
          position: { ...takeover.place, cluster: report.cluster },
          epoch,
          asOfMs: takeover.atMs,
        });
        return report;
      }
      const isLate = this.#server.monotonicMs() > untilMs;
      if (this.#state.role.kind === 'follower') {
        const isSuccessor = role.kind === 'follower' && position?.cluster === role.primary.id;
        if (!isSuccessor || isLate) return report;
      } else if (isLate) throw new OperationalError('PEER', `${remote.address} has not taken over from this cluster`);
      yield* sleep(this.#server, IDLE_MS);
    }
  }

  /** Notifies the primary of this standby, so that it keeps a backlog, and learns its members and version. */
  *#report({ addresses: members, machineVersion }: StandbyReport): Job {
    const primary = this.primary;
    yield* send(this.remote, ['LINK', 'JOIN', ...this.#ownArgs]);
    this.#reportedMs = this.#server.monotonicMs();
    const learned = [...new Set([...primary.addresses.slice(0, 1), ...members])].slice(0, ADDRESSES_MAX);
    const addresses = primary.learns ? learned : primary.addresses;
    if (addresses.join() !== primary.addresses.join() || machineVersion !== primary.machineVersion)
      yield* this.step({ kind: 'primary', primary: { ...primary, addresses, machineVersion } });
  }

  *reportIfDue(): Job {
    if (this.#server.monotonicMs() - this.#reportedMs >= REPORT_MS)
      yield* this.#report(yield* reportOf(this.remote, this.primary.id));
  }

  get #ownArgs(): string[] {
    return clusterArgs(ownCluster(this.#server, this.remote.localHost, this.primary.isTls));
  }

  /** Applies changes until the primary has yielded. Returns false if the node lacks them from the start. */
  *#stream(from: Position): Job<boolean> {
    const pullFrom = ({ index, record }: LogPlace): Job<PulledPage[]> => pagesOf(this.remote, ['FROM', index, record]);
    for (let next = pullFrom(from); ;) {
      const pages = yield* unlessGone(next);
      const last = pages.at(-1);
      if (last?.head.position === undefined) return this.#isStreaming;
      yield* this.#dropStaged(from);
      const { position, behindEntries, handover } = last.head;
      if (handover !== undefined) {
        yield* this.apply(pages);
        yield* this.#succeed(handover);
        return true;
      }
      const hasChanges = pages.some(({ commands }) => commands.length > 0);
      if (behindEntries === 0 && this.#wantsPromotion) {
        // The step shows that this cluster still has a majority, before the primary stops for it.
        yield* this.apply(pages);
        yield* this.#askToYield();
        next = pullFrom(position);
      } else if (behindEntries > 0) {
        next = pullFrom(position);
        yield* this.apply(pages);
      } else if (hasChanges || this.#server.monotonicMs() - this.#steppedMs >= HEARTBEAT_MS) {
        const dueMs = this.#server.monotonicMs() + PACE_MS;
        yield* this.apply(pages);
        yield* sleep(this.#server, Math.max(0, dueMs - this.#server.monotonicMs()));
        next = pullFrom(position);
      } else {
        yield* sleep(this.#server, IDLE_MS);
        next = pullFrom(position);
      }
      if (!this.#isStreaming)
        this.#server.log.info({ primary: this.remote.address, index: position.index }, 'replicating from the primary');
      this.#isStreaming = true;
      yield* this.reportIfDue();
      if (this.#needsCopy) return true;
    }
  }

  /** Ends a copy that an earlier leader was staging. That drops all parts, so it cannot share a step with a page. */
  *#dropStaged(position: Position): Job {
    const { epoch, role } = this.#state;
    if (role.kind === 'follower' && role.isStaging === true)
      yield* this.step({ kind: 'continue', position, epoch, asOfMs: role.asOfMs });
  }

  get #wantsPromotion(): boolean {
    const { logClock, machine } = this.#server.engine;
    const { role } = clusterRoleOf(machine).state;
    return role.kind === 'follower' && logClock.nowMs() < role.promoteUntilMs;
  }

  *#askToYield(): Job {
    const nowMs = this.#server.engine.logClock.nowMs();
    try {
      if (this.#wantsPromotion) yield* send(this.remote, ['LINK', 'YIELD', ...this.#ownArgs, this.#state.epoch, nowMs]);
    } catch (thrown) {
      // The primary now holds back new pops, and yields when it is asked after the kept ones have ended.
      if (!(thrown instanceof Refusal && thrown.errorPrefix === 'KEPT')) throw thrown;
      yield* sleep(this.#server, KEPT_RETRY_MS);
    }
  }

  /** Takes over from a primary that has yielded, or turns to the cluster that does. */
  #succeed(handover: Handover): Job {
    const isChosen = handover.to.id === this.#server.options.clusterId;
    // The successor has at least the version of its former primary, but may have less than this cluster.
    const primary = { ...handover.to, machineVersion: this.primary.machineVersion };
    return this.step(isChosen ? { kind: 'takeover', handover } : { kind: 'primary', primary });
  }

  *apply(pages: readonly PulledPage[]): Job {
    for (const { head, commands } of pages) {
      // Log time never lags the primary's, so that no key which has expired there lives on after a promotion.
      this.#server.engine.logClock.observe(head.asOfMs);
      yield* this.step({ kind: 'page', head: { ...head, handover: undefined } }, commands);
    }
    this.#steppedMs = this.#server.monotonicMs();
  }

  *step(step: StandbyStep, commands?: Uint8Array): Job {
    const { engine } = this.#server;
    const shortage = shortageText(this.#server, commands?.length ?? 0);
    if (shortage !== undefined) throw new OperationalError('CONFIG', shortage);
    // A standby cannot refuse its primary's writes, so it falls behind instead.
    const error = step.kind === 'page' && (commands?.length ?? 0) > 0 ? this.#server.ceiling.copyError() : undefined;
    if (error !== undefined) throw new OperationalError('CONFIG', error);
    const { steps } = this.#state;
    yield* this.#submit(['HOLDFAST', 'STEP', steps, JSON.stringify(step)], commands);
    this.#state = clusterRoleOf(engine.machine).state;
    if (this.#state.steps !== steps + 1) throw new OperationalError('PEER', 'the role of this cluster has changed');
  }

  /** Logs a step. One that lacks room has changed nothing, and is logged again once the leader has measured anew. */
  *#submit(guard: ReadonlyArray<string | number>, commands?: Uint8Array): Job {
    const server = this.#server;
    const { room } = server.engine.machine;
    for (let isRetry = false; ; isRetry = true) {
      try {
        return yield* submitStep(server.engine, guard, commands);
      } catch (thrown) {
        // Not protocol: this node has made the error.
        if (!(thrown instanceof OperationalError) || thrown.message !== Errors.stepLacksRoom) throw thrown;
        if (isRetry) throw new OperationalError('CONFIG', server.ceiling.changesError);
      }
      const untilMs = server.monotonicMs() + ROOM_PATIENCE_MS;
      while (room.isGrantOwed && server.monotonicMs() < untilMs) yield* sleep(server, IDLE_MS);
    }
  }
}
