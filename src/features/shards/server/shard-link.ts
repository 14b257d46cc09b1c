// Link from this node to one other cluster: its newest report, and one shared connection that follows its leader.
//
// What must hold: a report gives way only to one of the cluster's leader, or to a later one. So a
// member that is cut off, or a third shard with old news, never turns the map back.
import { type Endpoint, endpointText } from '../../../base/endpoint.ts';
import { errorText, OperationalError } from '../../../base/errors.ts';
import { begun, type Job } from '../../../base/job.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';
import { endpointOf } from '../../../server/announced.ts';
import type { Connection, Arg } from '../../../server/links/connection.ts';
import { runJob, type TaskHost } from '../../../server/links/jobs.ts';
import { askNow } from './replies.ts';
import { idOf, leaderOf, type ShardReport } from './report.ts';

export interface Opened {
  readonly connection: Connection;
  /** Shard that the server belongs to. */
  readonly shard: string;
  /** Id of its cluster. */
  readonly id: string;
  readonly at: Endpoint;
}

export interface LinkOptions {
  readonly server: TaskHost;
  readonly isTls: boolean;
  /** Connects and logs in. */
  open(at: Endpoint): Job<Opened>;
  monotonicMs(): number;
}

interface Shared extends Opened {
  /** Commands that wait for their replies. */
  asked: number;
  /** Another member leads: the connection ends with its last reply. */
  isRetired: boolean;
}

export class ShardLink {
  readonly #options: LinkOptions;
  #report: ShardReport;
  #shared: Shared | undefined;
  /** Commands that wait for the shared connection while it is being opened. */
  readonly #waiting: Array<(outcome: Shared | Error) => void> = [];
  /** Addresses that did not answer as the leader since one last did, the latest last. They are tried last. */
  #passedOver: string[] = [];
  /** Address of the last shared connection. */
  #askedAt = '';
  /** Time at which `report` arrived. */
  reportedMs: number;
  /** Time since which no leader of the shard is known to answer; undefined: one does. */
  lostMs: number | undefined;

  constructor(report: ShardReport, options: LinkOptions) {
    this.#report = report;
    this.#options = options;
    this.reportedMs = this.lostMs = options.monotonicMs();
  }

  get report(): ShardReport {
    return this.#report;
  }

  /** `isDirect`: the report comes straight from its reporter. */
  take(report: ShardReport, isDirect: boolean): void {
    const known = this.#report;
    const isOfLeader = isDirect && report.reporter === report.leader && report.term >= known.term;
    const isLater = report.term > known.term || (report.term === known.term && report.index > known.index);
    if (!isOfLeader && !isLater) return;
    if (report.index < known.index) report = { ...report, slots: known.slots, index: known.index };
    this.#report = report;
    this.reportedMs = this.#options.monotonicMs();
    if (report.leader !== known.leader) this.#passedOver = [];
    const leader = leaderOf(report);
    const at = this.#shared?.at;
    if (leader && at && endpointText(endpointOf(leader, this.#options.isTls)) !== endpointText(at)) this.retire();
  }

  /** Notes that the leader has answered. */
  find(): void {
    this.lostMs = undefined;
    this.#passedOver = [];
  }

  /** Notes that no member has answered, or one that does not lead. The next connection goes to another. */
  lose(): void {
    this.lostMs ??= this.#options.monotonicMs();
    const others = this.#passedOver.filter((address) => address !== this.#askedAt);
    this.#passedOver = [...others, this.#askedAt].slice(-this.#report.members.length);
    this.retire();
  }

  /** Opens a connection to the leader, else to any member. */
  *connect(): Job<Opened> {
    const { name, leader, members } = this.#report;
    const wanted = idOf(this.#report);
    const rank = (at: Endpoint, id: number): number =>
      2 * this.#passedOver.indexOf(endpointText(at)) + Number(id !== leader);
    const candidates = members
      .map((member) => ({ id: member.id, at: endpointOf(member, this.#options.isTls) }))
      .sort((a, b) => rank(a.at, a.id) - rank(b.at, b.id));
    const errors: string[] = [];
    for (const { at } of candidates) {
      try {
        const opened = yield* this.#options.open(at);
        if (opened.shard === name && opened.id === wanted) return opened;
        opened.connection.close();
        errors.push(
          `${endpointText(at)} belongs to ${opened.shard === name ? 'another cluster of that name' : `shard ${opened.shard}`}`,
        );
      } catch (thrown) {
        errors.push(errorText(thrown));
      }
    }
    throw new OperationalError('PEER', `shard ${name} cannot be reached: ${errors.join('; ')}`);
  }

  /** Sends a command on the shared connection. Returns the reply and the address that gave it. */
  *ask(args: readonly Arg[]): Job<{ readonly reply: RespValue; readonly at: Endpoint }> {
    const shared = yield* this.#share();
    this.#askedAt = endpointText(shared.at);
    try {
      return { reply: yield* askNow(shared.connection, args), at: shared.at };
    } finally {
      if (--shared.asked === 0 && shared.isRetired) shared.connection.close();
    }
  }

  /** Returns the shared connection with one more command counted, so that `retire` leaves it open for that command. */
  *#share(): Job<Shared> {
    if (this.#shared?.connection.closed === false) {
      this.#shared.asked++;
      return this.#shared;
    }
    return yield* begun<Shared>((done) => {
      if (this.#waiting.push(done) === 1) this.#open();
    });
  }

  #open(): void {
    runJob(this.#options.server, this.connect(), (opened) => {
      const waiting = this.#waiting.splice(0);
      const outcome =
        opened instanceof Error ? opened : (this.#shared = { ...opened, asked: waiting.length, isRetired: false });
      for (const done of waiting) done(outcome);
    });
  }

  /** Gives up the shared connection, without losing the replies that are on their way. */
  retire(): void {
    const shared = this.#shared;
    if (shared === undefined) return;
    this.#shared = undefined;
    shared.isRetired = true;
    if (shared.asked === 0) shared.connection.close();
  }
}
