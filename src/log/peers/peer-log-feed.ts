// Log feed from the peer ports of a cluster's members: one connection at a time, as an observer (peer-handshake.ts).
// Switches to the next member when one disappears, refuses, has no leader, or stays behind the reader.
//
// What must hold:
// - Entries are returned only after FeedOrder has checked them: the log's next ones, whole, committed. A member that
//   sends anything else is left for another.
// - FeedOrder moves on only for an answer that is returned: every reason to leave a member is judged before that.
// - At most two answers are held: one that is being fetched or waits for the reader, and one that the reader has.
// - No single member ends the feed: an error is thrown only when every member was tried since the last useful answer, and
//   one of them gave a reason that does not pass (the log is cut, another secret, another cluster, not a log).
import { assert } from '../../base/assert.ts';
import type { ClusterSecrets } from '../../base/cluster-secrets.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Entropy } from '../../base/interfaces/entropy.ts';
import type { FeedBatch, FeedStatus, LogFeed } from '../../base/interfaces/log-feed.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { decodeAnswer, encodeFetch, FeedOrder, type NamedAnswer } from './feed-messages.ts';
import {
  ObserverConnection,
  type ConnectionFailure,
  type FeedMember,
  type ObserverTimings,
} from './observer-connection.ts';
import type { PeerTls } from './peer-dial.ts';

export interface FeedTimings extends ObserverTimings {
  /** Time after which a stuck member (`whyStuck`) is left, if there is another. */
  readonly stuckMs: number;
  readonly backoffMinMs: number;
  readonly backoffMaxMs: number;
}

const TIMINGS_DEFAULT: FeedTimings = {
  handshakeTimeoutMs: 5000,
  idleTimeoutMs: 15_000,
  stuckMs: 5000,
  backoffMinMs: 50,
  backoffMaxMs: 2000,
};

export interface PeerLogFeedOptions {
  /** Returns the present members, at least one, in the order in which they are tried. */
  readonly members: () => readonly FeedMember[];
  /** Asked before each connection. */
  readonly secrets: () => ClusterSecrets;
  /**
   * Id of the cluster; '' if it is not known: then the first member that answers tells it, and members of others are
   * refused.
   */
  readonly clusterId: string;
  /** Name of this observer, for members' messages. */
  readonly name: string;
  readonly tls?: PeerTls | undefined;
  readonly entropy: Entropy;
  readonly logger: Logger;
  readonly timings?: Partial<FeedTimings>;
}

/** Reason why a member was left. Only `cut` and `refused` can become an error of the feed. */
interface Failure {
  readonly kind: ConnectionFailure['kind'] | 'cut';
  readonly text: string;
  /** Status of the member, if its log is cut. */
  readonly status?: FeedStatus;
}

export class PeerLogFeed implements LogFeed {
  readonly #options: PeerLogFeedOptions;
  readonly #timings: FeedTimings;
  #clusterId: string;
  #status: FeedStatus | undefined;
  #closed = false;
  #running = false;
  #connection: ObserverConnection | undefined;
  /** Number of the member to try next. */
  #next = 0;
  /** Reason why each member (keyOf) was left since the last answer of any. */
  #failures = new Map<string, Failure>();
  /** Number of rounds over all members without an answer. */
  #rounds = 0;
  /** Time when the answering member was first seen stuck; 0: it is not. */
  #stuckSinceMs = 0;
  #endPause: (() => void) | undefined;

  constructor(options: PeerLogFeedOptions) {
    this.#options = options;
    this.#timings = { ...TIMINGS_DEFAULT, ...options.timings };
    this.#clusterId = options.clusterId;
  }

  get clusterId(): string {
    return this.#clusterId;
  }

  status(): FeedStatus | undefined {
    return this.#status;
  }

  get #members(): readonly FeedMember[] {
    const members = this.#options.members();
    assert(members.length > 0, 'a feed needs a member to follow');
    return members;
  }

  close(): void {
    this.#closed = true;
    this.#connection?.end({ kind: 'lost', text: 'the feed is closed' });
    this.#endPause?.();
  }

  async *entries(from: number): AsyncGenerator<FeedBatch, void, undefined> {
    assert(!this.#running, 'a feed allows only one reader at a time');
    this.#running = true;
    this.#failures = new Map();
    const order = new FeedOrder(from);
    try {
      // The next batch is fetched while the reader is busy with this one.
      let coming = this.#answered(order);
      for (;;) {
        const answer = await coming;
        if (answer === undefined) return;
        coming = this.#answered(order);
        // The reader gets a rejection after it has taken this batch.
        coming.catch(() => undefined);
        yield { entries: answer.entries, commitIndex: answer.commitIndex };
      }
    } finally {
      this.#running = false;
      const status = this.#status;
      this.#drop({ kind: 'lost', text: 'the reader has stopped' });
      this.#status = status;
    }
  }

  /** Returns the next answer with entries, from any member; undefined once the feed is closed or not read any more. */
  async #answered(order: FeedOrder): Promise<NamedAnswer | undefined> {
    while (!this.#closed && this.#running) {
      const connection = this.#connection ?? (await this.#connect());
      if (connection === undefined) continue;
      if (!this.#members.some((member) => keyOf(member) === keyOf(connection.member))) {
        await this.#leave(connection, { kind: 'lost', text: 'it is no longer a member' });
        continue;
      }
      const outcome = await connection.ask(encodeFetch(order.next));
      const answer = 'failure' in outcome ? undefined : decodeAnswer(outcome.head, outcome.body);
      const failure = 'failure' in outcome ? outcome.failure : this.#take(order, connection.member, answer);
      if (failure !== undefined) {
        if (!this.#closed && this.#running) await this.#leave(connection, failure);
        continue;
      }
      if (typeof answer === 'object' && answer.entries.length > 0) return answer;
    }
    return undefined;
  }

  /** Checks an answer; returns why its member must be left, or undefined. */
  #take(order: FeedOrder, member: FeedMember, answer: NamedAnswer | string | undefined): Failure | undefined {
    if (typeof answer !== 'object') return { kind: 'refused', text: `${member.name}: ${answer}` };
    const { nodeName, leads, firstIndex, commitIndex } = answer;
    this.#status = { nodeName, leader: leads, firstIndex, commitIndex };
    if (order.next < firstIndex) {
      return {
        kind: 'cut',
        status: this.#status,
        text: `entry ${order.next} is no longer in the log of ${nodeName}, which begins at ${firstIndex}`,
      };
    }
    const stuck = whyStuck(answer, order.next);
    if (stuck === undefined) this.#stuckSinceMs = 0;
    else if (this.#hasWaitedLong(answer)) return { kind: 'lost', text: `${nodeName} ${stuck}` };
    const error = order.take(answer);
    if (error !== undefined) return { kind: 'refused', text: `${nodeName} sent an invalid log: ${error}` };
    // Otherwise two members that are behind would take turns at erasing the news that all other logs are cut.
    if (stuck !== undefined && answer.hasLeader) return undefined;
    this.#rounds = 0;
    this.#failures.clear();
    return undefined;
  }

  /** Returns true if the member has long been stuck, has nothing more to give, and another could be asked. */
  #hasWaitedLong({ entries }: NamedAnswer): boolean {
    this.#stuckSinceMs ||= performance.now();
    if (entries.length > 0 || this.#members.length === 1) return false;
    return performance.now() - this.#stuckSinceMs > this.#timings.stuckMs;
  }

  /** Connects to the next member; returns undefined if that fails. */
  async #connect(): Promise<ObserverConnection | undefined> {
    const members = this.#members;
    const member = members[this.#next % members.length] as FeedMember;
    const connection = new ObserverConnection(member, {
      ...this.#options,
      secrets: this.#options.secrets(),
      clusterId: this.#clusterId,
      timings: this.#timings,
    });
    this.#connection = connection;
    const failure = await connection.opened;
    if (failure !== undefined) {
      await this.#leave(connection, failure);
      return undefined;
    }
    if (this.#clusterId === '') this.#clusterId = connection.clusterId;
    this.#options.logger.info(
      { member: member.name, address: `${member.host}:${member.port}` },
      'tailing the log of this member',
    );
    return connection;
  }

  #drop({ text }: Failure): void {
    this.#connection?.end({ kind: 'lost', text });
    this.#connection = undefined;
    this.#status = undefined;
    this.#stuckSinceMs = 0;
    this.#endPause?.();
  }

  async #leave(connection: ObserverConnection, failure: Failure): Promise<void> {
    const { logger } = this.#options;
    this.#drop(failure);
    const { member } = connection;
    // Members compact their logs at different times, and the reader gets LOG_CUT if none has its entry.
    const level = ({ lost: 'debug', cut: 'info', refused: 'warn' } as const)[failure.kind];
    logger[level](
      { member: member.name, address: `${member.host}:${member.port}`, reason: failure.text },
      'stopped tailing the log of this member',
    );
    this.#failures.set(keyOf(member), failure);
    this.#next++;
    const members = new Set(this.#members.map(keyOf));
    for (const key of this.#failures.keys()) if (!members.has(key)) this.#failures.delete(key);
    if (this.#failures.size < members.size) return;
    const last = this.#last('cut') ?? this.#last('refused');
    if (last !== undefined) {
      // The reader finds in the status where the log begins.
      this.#status = last.status;
      throw feedError(last);
    }
    this.#failures.clear();
    const { backoffMinMs, backoffMaxMs } = this.#timings;
    const ceilingMs = Math.min(backoffMaxMs, backoffMinMs * 2 ** Math.min(this.#rounds++, 20));
    await this.#pause(ceilingMs * (0.5 + this.#options.entropy.uint32() / 0x2_0000_0000));
  }

  #last(kind: Failure['kind']): Failure | undefined {
    return [...this.#failures.values()].reverse().find((failure) => failure.kind === kind);
  }

  #pause(ms: number): Promise<void> {
    if (this.#closed || !this.#running) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(() => this.#endPause?.(), ms);
      this.#endPause = () => {
        clearTimeout(timer);
        this.#endPause = undefined;
        resolve();
      };
    });
  }
}

/**
 * Returns why the member may never get entry `next`, or undefined. A follower that is empty, or behind the reader, may be
 * waiting for the very snapshot that the reader has to make.
 */
function whyStuck({ hasLeader, leads, commitIndex }: NamedAnswer, next: number): string | undefined {
  if (!hasLeader) return 'has no leader';
  return !leads && commitIndex < Math.max(1, next - 1) ? `is behind, at entry ${commitIndex}` : undefined;
}

const keyOf = ({ name, host, port }: FeedMember): string => `${name} ${host}:${port}`;

function feedError({ kind, text }: Failure): OperationalError {
  return kind === 'cut'
    ? new OperationalError('LOG_CUT', `${text}: start from a newer snapshot`)
    : new OperationalError('PEER', `no member can serve its log: ${text}`);
}
