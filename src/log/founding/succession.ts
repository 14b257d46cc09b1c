// Keeps a waiting node away from clusters that an operator has disowned (holdfast disown), such as the trial of a
// recovery. A node that waits with whole data because of such a successor goes back to them.
//
// What must hold:
// - [resumes-if-disowned] A node that waits for a successor goes back to its own directory only once the store has said
//   that this successor is disowned. It gives that directory up only right after the store has said the opposite, unless
//   it is a witness.
// - [disowned-not-entered] No node enters a cluster that the store shows as disowned. If the store does not answer, only
//   a node without data to lose goes ahead: a cluster must be able to replace a volume during an outage.
import { OperationalError } from '../../base/errors.ts';
import { isWitness } from '../../base/incarnation.ts';
import type { MemberAnswer } from '../../base/inquiry.ts';
import { type Job, runOn } from '../../base/job.ts';
import type { Backups, StartOptions } from './start-options.ts';

/** Time for which the store's answer about a cluster stands. */
const ANSWER_KEPT_MS = 3000;
/** Times before the successor's last write is looked up again: if it is known, and if not. */
const LAST_WRITE_KEPT_MS = 300_000;
const LAST_WRITE_RETRY_MS = 30_000;

export class Succession {
  readonly #options: StartOptions;
  readonly #answers = new Map<string, { readonly answer: boolean | string; readonly untilMs: number }>();
  #lastWrite = { text: 'is being looked up', untilMs: -Infinity };

  constructor(options: StartOptions) {
    this.#options = options;
  }

  /** Returns true if the node is to go back to its directory. Throws if it must wait for the store's answer. */
  *mayResume(): Job<boolean> {
    const { former, backups, incarnation } = this.#options;
    if (former?.successor === undefined || backups === undefined) return false;
    const answer = yield* this.#isDisowned(backups, former.successor);
    // A witness may have no access to the store that it names.
    if (typeof answer === 'boolean' || isWitness(incarnation)) return answer === true;
    throw new OperationalError('PEER', `the object store does not say whether that cluster was disowned: ${answer}`);
  }

  /** Asks the store anew before a step that gives the node's directory up, since a restore may have taken long. */
  *demandNotDisowned(): Job {
    this.#answers.delete(this.#options.former?.successor ?? '');
    if (yield* this.mayResume()) throw new OperationalError('PEER', 'that cluster has just been disowned');
  }

  /** Leaves out the members of disowned clusters. Throws if there are no others. */
  *withoutDisowned(members: readonly MemberAnswer[]): Job<readonly MemberAnswer[]> {
    const { backups } = this.#options;
    if (backups === undefined) return members;
    const rest: MemberAnswer[] = [];
    for (const member of members) {
      const hasPredecessor = member.replaces !== undefined || member.founding?.backup !== undefined;
      if (!hasPredecessor || (yield* this.#isDisowned(backups, member.clusterId)) !== true) rest.push(member);
    }
    const [first] = members;
    if (first === undefined || rest.length > 0) return rest;
    throw new OperationalError(
      'PEER',
      `${first.name} runs cluster ${first.clusterId}, which was disowned: stop that node, and empty its directory`,
    );
  }

  /** Returns the reason for waiting, after what an operator must know first if the node has data. */
  explained(reason: string): string {
    const { former, backups, clock } = this.#options;
    if (former?.successor === undefined) return reason;
    const { clusterId, successor } = former;
    const whole = `this node's data of cluster ${clusterId} are whole, but it does not serve them: cluster ${successor} has replaced it`;
    if (backups === undefined) return `${whole}. It waits to enter that cluster: ${reason}`;
    if (clock.monotonicMs() >= this.#lastWrite.untilMs) {
      this.#lastWrite = { ...this.#lastWrite, untilMs: Infinity };
      runOn(clock, this.#lookUpLastWrite(backups, successor));
    }
    return (
      `${whole}, whose last archived write ${this.#lastWrite.text}. If that was only a trial, stop its nodes, and then ` +
      `run holdfast disown ${successor}: this node goes on by itself. Otherwise it waits to enter that cluster: ${reason}`
    );
  }

  *#lookUpLastWrite(backups: Backups, successor: string): Job {
    const keep = (text: string, keptMs: number): void => {
      this.#lastWrite = { text, untilMs: this.#options.clock.monotonicMs() + keptMs };
    };
    try {
      const timeMs = yield* backups.lastArchivedMs(successor);
      if (timeMs === undefined) keep('is unknown, since this node can read no backup of it', LAST_WRITE_RETRY_MS);
      else keep(`was at ${this.#options.timeText(timeMs)}`, LAST_WRITE_KEPT_MS);
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      keep(`is unknown (${thrown.message})`, LAST_WRITE_RETRY_MS);
    }
  }

  *#isDisowned(backups: Backups, clusterId: string): Job<boolean | string> {
    const { clock } = this.#options;
    const known = this.#answers.get(clusterId);
    if (known !== undefined && clock.monotonicMs() < known.untilMs) return known.answer;
    const answer = yield* backups.isDisowned(clusterId);
    this.#answers.set(clusterId, { answer, untilMs: clock.monotonicMs() + ANSWER_KEPT_MS });
    return answer;
  }
}
