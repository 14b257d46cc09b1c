// Exchanges the members' digests of their last checkpoints, so that the leader can count them (tally.ts). A member
// sends its report to all others whenever it changes, and each answers with its own. The leader asks again while a
// report is missing, or its member is out.
//
// A report is a JSON list: [member, checkpoint's index, digest's low half, high half, data status, has an uncleared
// note, that note says that it was outvoted].
import { isCount, parsedJson } from '../../base/checks.ts';
import type { MemberVersion } from '../../base/interfaces/link.ts';
import type { Verdict } from '../../engine/machine/checkpoints.ts';
import type { ServerHost } from '../host.ts';
import type { Codec, Topic } from '../peer-topics.ts';
import type { Healing } from './healing.ts';
import { type Ballot, type Participant, DATA_STATUSES, type Tally, tally } from './tally.ts';

type Host = Pick<ServerHost, 'engine' | 'log' | 'monotonicMs' | 'options' | 'questions'>;

/**
 * Time for which the leader waits for a connected member, if there is no majority without it. It covers a restart with
 * a short log, and two such waits still let a SAVE end before the snapshotter reports a fault.
 */
export const DIGEST_PATIENCE_MS = 5000;
/** Time for which the leader waits for a member that has gone while its data differed, so that it can restart. */
export const DISSENT_PATIENCE_MS = 15_000;
/** Longest pause between the leader's requests. */
const ASK_MS_MAX = 1000;

interface Report extends Ballot {
  readonly id: number;
  readonly index: number;
  readonly hasNote: boolean;
  readonly wasOutvoted: boolean;
}

const REPORT: Codec<Report> = {
  encode: ({ id, index, digest, dataStatus, hasNote, wasOutvoted }) =>
    JSON.stringify([id, index, digest.low, digest.high, dataStatus, hasNote, wasOutvoted]),
  decode: reportFrom,
};
const TOPIC: Topic<Report, Report> = { name: 'digest', question: REPORT, answer: REPORT };

export class DigestPoll {
  readonly #server: Host;
  readonly #healing: Pick<Healing, 'dataStatus' | 'note'>;
  /** Newest report of each other member. A dissent counts on after its member has gone, until the next checkpoint. */
  readonly #reports = new Map<number, Report>();
  #others: readonly MemberVersion[] = [];
  readonly #connectedAtMs = new Map<number, number>();
  /** Members that were in doubt at their last report of a current checkpoint, and when each was last connected. */
  readonly #dissenters = new Map<number, { readonly seenMs: number; isGivenUp: boolean }>();
  /** Own report as it was last sent, and the time of that. */
  #sent = '';
  #sentMs = -Infinity;
  /** Checkpoint and term in which this node collects reports as the leader, and the time since which it does. */
  #round = { index: 0, term: 0, sinceMs: 0 };

  constructor(server: Host, healing: Pick<Healing, 'dataStatus' | 'note'>) {
    this.#server = server;
    this.#healing = healing;
    server.questions.answerWith(TOPIC, (report) => {
      this.#receive(report);
      return this.#ownReport;
    });
  }

  /** Other members whose divergence no operator has cleared yet. */
  get diverged(): ReadonlyArray<{ readonly name: string; readonly wasOutvoted: boolean }> {
    return this.#others.flatMap(({ id, name }) => {
      const report = this.#reports.get(id);
      return report?.hasNote === true ? { name, wasOutvoted: report.wasOutvoted } : [];
    });
  }

  /** Returns whether this member, or another one that is connected, has dropped out. */
  isOut(member: number): boolean {
    const { engine, options } = this.#server;
    if (member === options.nodeId) return engine.isOut;
    return this.#connectedAtMs.has(member) && (this.#reports.get(member)?.dataStatus ?? 'serves') !== 'serves';
  }

  peersMet(others: readonly MemberVersion[]): void {
    this.#others = others;
    const connected = others.filter(({ machineVersion }) => machineVersion > 0).map(({ id }) => id);
    for (const id of this.#connectedAtMs.keys()) if (!connected.includes(id)) this.#connectedAtMs.delete(id);
    for (const id of this.#reports.keys()) if (!others.some((other) => other.id === id)) this.#reports.delete(id);
    for (const id of connected.filter((one) => !this.#connectedAtMs.has(one))) {
      this.#connectedAtMs.set(id, this.#server.monotonicMs());
      this.#sent = '';
    }
  }

  cron(nowMs: number): void {
    const { engine, questions } = this.#server;
    const index = engine.machine.lastCheckpointIndex;
    if (index !== this.#round.index || engine.term !== this.#round.term)
      this.#round = { index, term: engine.term, sinceMs: nowMs };
    this.#noteDissenters(index, nowMs);
    const own = this.#ownReport;
    const isMissing = ({ id, hasData }: MemberVersion): boolean =>
      hasData !== false && this.#connectedAtMs.has(id) && (this.#reports.get(id)?.index !== index || this.isOut(id));
    const asksAgain =
      engine.isLeader &&
      nowMs - this.#sentMs >= Math.min(ASK_MS_MAX, this.#sentMs - this.#round.sinceMs) &&
      this.#others.some(isMissing);
    const text = REPORT.encode(own);
    if (text === this.#sent && !asksAgain) return;
    this.#sent = text;
    this.#sentMs = nowMs;
    questions.tell(TOPIC, own, (_, report) => this.#receive(report));
  }

  #noteDissenters(index: number, nowMs: number): void {
    for (const { id, index: its, dataStatus } of this.#reports.values()) {
      const dissents =
        its === index ? dataStatus === 'doubted' || dataStatus === 'contradicted' : this.#dissenters.has(id);
      if (!dissents) this.#dissenters.delete(id);
      else if (this.#connectedAtMs.has(id)) this.#dissenters.set(id, { seenMs: nowMs, isGivenUp: false });
      else if (its !== index) this.#giveUpIfLate(id, nowMs);
    }
  }

  /** Warns once when the wait for a dissenter ends. Beside a witness the leader's data then become final. */
  #giveUpIfLate(member: number, nowMs: number): void {
    const dissenter = this.#dissenters.get(member);
    if (dissenter === undefined || dissenter.isGivenUp || nowMs - dissenter.seenMs < DISSENT_PATIENCE_MS) return;
    dissenter.isGivenUp = true;
    this.#server.log.warn(
      { member: this.#others.find(({ id }) => id === member)?.name },
      'a member whose data differed has stayed away: it no longer keeps the others from confirming their data',
    );
  }

  /** Returns what a checkpoint would carry now; undefined while this leader should log none. Call it after `cron`. */
  verdict(nowMs: number): (Verdict & Tally) | undefined {
    const { index, digest } = this.#server.engine.machine.checkpoint;
    const { dataStatus } = this.#healing;
    if (index === 0) return dataStatus === 'serves' ? { index, digest, basis: 'leader', isUrgent: false } : undefined;
    const result = tally(
      { digest, dataStatus },
      this.#others.map((other) => this.#participant(other, index, nowMs)),
    );
    return result && { index, ...result };
  }

  #participant({ id, hasData, isLearner }: MemberVersion, index: number, nowMs: number): Participant {
    const report = this.#reports.get(id);
    const connectedAtMs = this.#connectedAtMs.get(id);
    const isConnected = connectedAtMs !== undefined;
    const dissenter = this.#dissenters.get(id);
    return {
      isVoter: isLearner !== true,
      hasData: hasData !== false,
      isConnected,
      isAwaited:
        (isConnected && nowMs - Math.max(connectedAtMs, this.#round.sinceMs) < DIGEST_PATIENCE_MS) ||
        (dissenter !== undefined && nowMs - dissenter.seenMs < DISSENT_PATIENCE_MS),
      // A member that has given its data up reaches no further checkpoint.
      ballot: report?.index === index || (isConnected && report?.dataStatus === 'abstains') ? report : undefined,
    };
  }

  get #ownReport(): Report {
    const { engine, options } = this.#server;
    const { index, digest } = engine.machine.checkpoint;
    const { dataStatus, note } = this.#healing;
    const [hasNote, wasOutvoted] = [note !== undefined, note?.isOutvoted === true];
    return { id: options.nodeId, index, digest, dataStatus, hasNote, wasOutvoted };
  }

  #receive(report: Report | undefined): void {
    if (report !== undefined) this.#reports.set(report.id, report);
  }
}

function reportFrom(text: string): Report | undefined {
  const fields = parsedJson(text);
  if (!Array.isArray(fields)) return undefined;
  const [id, index, low, high, status, hasNote, wasOutvoted] = fields as unknown[];
  const dataStatus = DATA_STATUSES.find((one) => one === status);
  if (!isCount(id) || !isCount(index) || !isCount(low) || !isCount(high) || dataStatus === undefined) return undefined;
  return { id, index, digest: { low, high }, dataStatus, hasNote: hasNote === true, wasOutvoted: wasOutvoted === true };
}
