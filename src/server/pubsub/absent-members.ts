// Decides whether PUBSUB may count a member that is not connected as having no subscribers. A lock that is held by a
// subscription gets a second holder if that count is too low.
//
// A member that has lost its leader closes its subscribers, and takes no new ones (gaps.ts). It may still reach the
// leader although it does not reach this node, so the leader judges.
//
// What must hold:
// - The leader vouches for a member only if that has stopped cleanly, or has been away from it, within its own term, for
//   as long as the slowest member needs to close its subscribers.
// - It vouches only after a majority has confirmed it. So a node that is itself cut off gets no such answer.
// - A frozen member closes nothing in time. So the leader logs its absence before it vouches, and the member closes its
//   subscribers when it applies that record, or skips it by a snapshot. No other process needs to survive for that.
import { greatest } from '../../base/extremes.ts';
import type { MemberVersion } from '../../base/interfaces/link.ts';
import { RecordKind } from '../../engine/machine/record-codec.ts';
import { lacksAbsentRecords } from '../../old/arrivals.ts';
import type { ServerHost } from '../host.ts';
import type { Outcome } from '../peer-questions.ts';
import { jsonCodec, NOTHING, type Topic } from '../peer-topics.ts';
import { LINEARIZABLE } from '../sessions/waiting-reads.ts';
import { type Gaps, leaderlessMsOf } from './gaps.ts';
import type { Absences } from './pubsub.ts';

type Host = Pick<
  ServerHost,
  'after' | 'engine' | 'group' | 'monotonicMs' | 'options' | 'profiles' | 'questions' | 'servePeer'
>;

const isNames = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every((name) => typeof name === 'string');

/** Asks the leader for the names of the members that have no subscribers any more. */
const EMPTY_TOPIC: Topic<null, string[]> = { name: 'empty-members', question: NOTHING, answer: jsonCodec(isNames) };
/** Says that the sender has closed its subscribers, and stops. */
const LEAVES_TOPIC: Topic<null, null> = { name: 'leaves', question: NOTHING, answer: NOTHING };

const LEADER_WAIT_MS = 2000;
/**
 * Absence after which a member has closed its subscribers, in units of the time for which it keeps them without a leader.
 * It takes about one unit to notice the loss. The last half covers the replies before the close, and slow clocks.
 */
const ABSENCE_UNITS = 2.5;

type Respond = (empty: string[]) => void;

/** Member that has been away from the leader for long enough to count as empty. */
interface Absence {
  readonly id: number;
  /** Beginning of the absence within the leader's term, which tells it from the member's earlier ones. */
  readonly sinceMs: number;
}

const errorFor = (names: readonly string[]): string =>
  `TRYAGAIN ${names.length === 1 ? `member ${names[0]} is` : `members ${names.join(', ')} are`} not connected, ` +
  'and may still have subscribers';

export class AbsentMembers implements Absences {
  readonly #server: Host;
  readonly #gaps: Gaps;
  /** Other members with data; undefined until consensus has named them. */
  #others: readonly MemberVersion[] | undefined;
  /** Times since which members have not been connected, by Raft id. */
  readonly #awaySinceMs = new Map<number, number>();
  /** Members that have announced their stop in this term, and have not connected again. */
  readonly #leavers = new Set<number>();
  /** `sinceMs` of each member's last absence that the log has. */
  readonly #loggedMs = new Map<number, number>();
  /** Questions that wait for the record of an absence. */
  readonly #waiting = new Set<Respond>();
  #isLogging = false;
  /** Term that this node leads, or 0, and the time at which it has noticed that. */
  #led = { term: 0, sinceMs: 0 };

  constructor(server: Host, gaps: Gaps) {
    this.#server = server;
    this.#gaps = gaps;
    const { questions } = server;
    questions.answerLater(EMPTY_TOPIC, (_question, _from, respond) => this.#vouch(respond));
    questions.answerWith(LEAVES_TOPIC, (_question, from) => {
      if (this.#leads()) this.#leavers.add(from);
      return null;
    });
  }

  check(absent: readonly string[], done: (error: string | undefined) => void): void {
    const { engine, group, questions } = this.#server;
    if (this.#others === undefined && !group.isAlone) return done(errorFor(group.others.map(({ name }) => name)));
    if (absent.length === 0) return done(undefined);
    const conclude = (empty: readonly string[] = []): void => {
      const unsure = absent.filter((name) => !empty.includes(name));
      done(unsure.length > 0 ? errorFor(unsure) : undefined);
    };
    const { leader } = engine;
    if (engine.isLeader) return this.#vouch(conclude);
    const answered = ({ answers }: Outcome<string[]>): void => conclude(answers.get(leader));
    questions.ask(EMPTY_TOPIC, null, answered, { to: [leader], waitMs: LEADER_WAIT_MS });
  }

  /** Closes this node's subscribers at the end of a clean stop, and says so, so that PUBSUB need not wait. */
  leave(): void {
    this.#gaps.leave();
    this.#server.questions.tell(LEAVES_TOPIC, null);
  }

  #vouch(respond: Respond): void {
    const { engine } = this.#server;
    const absence = this.#absences().find(({ id, sinceMs }) => this.#loggedMs.get(id) !== sinceMs);
    if (absence === undefined || lacksAbsentRecords(engine.machine)) return this.#confirm(respond);
    this.#waiting.add(respond);
    this.#server.after(LEADER_WAIT_MS, () => {
      if (this.#waiting.delete(respond)) respond([]);
    });
    if (this.#isLogging) return;
    this.#isLogging = true;
    const logged = (error: string | undefined): void => {
      this.#isLogging = false;
      if (error === undefined) this.#loggedMs.set(absence.id, absence.sinceMs);
      for (const each of [...this.#waiting]) {
        this.#waiting.delete(each);
        if (error === undefined) this.#vouch(each);
        else each([]);
      }
    };
    engine.submitInternal(RecordKind.absent, 0, (builder) => builder.uint32(absence.id), this.#outsideApply(logged));
  }

  /** Responds once a majority has confirmed that this node still leads. */
  #confirm(respond: Respond): void {
    const { reads } = this.#server.engine;
    const empty = this.#emptyMembers();
    if (empty.length === 0 || reads.admit(LINEARIZABLE)) return respond(empty);
    reads.take(
      LINEARIZABLE,
      this.#outsideApply((error) => respond(error === undefined ? this.#emptyMembers() : [])),
    );
  }

  /** Wraps a callback that the engine may call inside apply. */
  #outsideApply(done: (error: string | undefined) => void): (error: string | undefined) => void {
    const server = this.#server;
    return (error) => server.options.clock.endOfTurn(() => server.servePeer(() => done(error)));
  }

  /** Returns the long absences of members that have not announced their stop. */
  #absences(): Absence[] {
    if (!this.#leads()) return [];
    const { group, options, profiles } = this.#server;
    const ofOthers = group.others.map(({ id }) => profiles.of(id)?.leaderlessMs ?? 0);
    const dueMs =
      this.#server.monotonicMs() - ABSENCE_UNITS * greatest(ofOthers, leaderlessMsOf(options.config.values));
    return [...this.#awaySinceMs]
      .map(([id, awayMs]) => ({ id, sinceMs: Math.max(awayMs, this.#led.sinceMs) }))
      .filter(({ id, sinceMs }) => sinceMs <= dueMs && !this.#leavers.has(id));
  }

  #emptyMembers(): string[] {
    if (!this.#leads()) return [];
    const logged = this.#absences().filter(({ id, sinceMs }) => this.#loggedMs.get(id) === sinceMs);
    const ids = new Set([...this.#leavers, ...logged.map(({ id }) => id)]);
    return (this.#others ?? []).filter(({ id }) => ids.has(id)).map(({ name }) => name);
  }

  /** Returns whether this node leads, and notes a change of that. */
  #leads(): boolean {
    const { engine } = this.#server;
    const term = engine.isLeader ? engine.term : 0;
    if (term !== this.#led.term) {
      this.#led = { term, sinceMs: this.#server.monotonicMs() };
      this.#leavers.clear();
    }
    return term !== 0;
  }

  peersMet(others: readonly MemberVersion[]): void {
    this.#others = others.filter(({ hasData }) => hasData !== false);
    const away = this.#others.filter(({ machineVersion }) => machineVersion === 0).map(({ id }) => id);
    for (const id of away) if (!this.#awaySinceMs.has(id)) this.#awaySinceMs.set(id, this.#server.monotonicMs());
    for (const id of this.#awaySinceMs.keys()) {
      if (away.includes(id)) continue;
      this.#awaySinceMs.delete(id);
      this.#leavers.delete(id);
    }
  }

  cron(): void {
    this.#leads();
  }
}
