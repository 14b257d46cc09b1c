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
// - A frozen member closes nothing in time. So a node that has counted a member as empty tells it when it is back, and
//   the member closes the subscribers that it has had since then.
import { greatest } from '../../base/extremes.ts';
import type { MemberVersion } from '../../base/interfaces/link.ts';
import type { ServerHost } from '../host.ts';
import type { Outcome } from '../peer-questions.ts';
import { COUNT, jsonCodec, NOTHING, type Topic } from '../peer-topics.ts';
import { LINEARIZABLE } from '../sessions/waiting-reads.ts';
import { type Gaps, leaderlessMsOf } from './gaps.ts';
import type { Absences } from './pubsub.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'monotonicMs' | 'options' | 'profiles' | 'questions' | 'servePeer'>;

const isNames = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every((name) => typeof name === 'string');

/** Asks the leader for the names of the members that have no subscribers any more. */
const EMPTY_TOPIC: Topic<null, string[]> = { name: 'empty-members', question: NOTHING, answer: jsonCodec(isNames) };
/** Says that the sender has closed its subscribers, and stops. */
const LEAVES_TOPIC: Topic<null, null> = { name: 'leaves', question: NOTHING, answer: NOTHING };
/** Says how many milliseconds ago the receiver was last counted as empty. */
const COUNTED_TOPIC: Topic<number, number> = { name: 'counted-empty', question: COUNT, answer: COUNT, acts: true };

const LEADER_WAIT_MS = 2000;
/**
 * Absence after which a member has closed its subscribers, in units of the time for which it keeps them without a leader.
 * It takes about one unit to notice the loss. The last half covers the replies before the close, and slow clocks.
 */
const ABSENCE_UNITS = 2.5;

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
  /** Times at which this node last counted members as empty, until they are told. */
  readonly #countedMs = new Map<number, number>();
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
    questions.answerWith(COUNTED_TOPIC, (agoMs) => {
      gaps.wasCountedEmpty(server.monotonicMs() - agoMs);
      return agoMs;
    });
  }

  check(absent: readonly string[], done: (error: string | undefined) => void): void {
    const { engine, group, questions } = this.#server;
    if (this.#others === undefined && !group.isAlone) return done(errorFor(group.others.map(({ name }) => name)));
    if (absent.length === 0) return done(undefined);
    const conclude = (empty: readonly string[] = []): void => {
      const unsure = absent.filter((name) => !empty.includes(name));
      if (unsure.length > 0) return done(errorFor(unsure));
      for (const { id, name } of this.#others ?? [])
        if (absent.includes(name)) this.#countedMs.set(id, this.#server.monotonicMs());
      done(undefined);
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

  #vouch(respond: (empty: string[]) => void): void {
    const server = this.#server;
    const { reads } = server.engine;
    const empty = this.#emptyMembers();
    if (empty.length === 0 || reads.admit(LINEARIZABLE)) return respond(empty);
    // A ticket's callback may run inside apply.
    reads.take(LINEARIZABLE, (error) =>
      server.options.clock.endOfTurn(() =>
        server.servePeer(() => respond(error === undefined ? this.#emptyMembers() : [])),
      ),
    );
  }

  #emptyMembers(): string[] {
    if (!this.#leads()) return [];
    const { group, options, profiles } = this.#server;
    const ofOthers = group.others.map(({ id }) => profiles.of(id)?.leaderlessMs ?? 0);
    const dueMs =
      this.#server.monotonicMs() - ABSENCE_UNITS * greatest(ofOthers, leaderlessMsOf(options.config.values));
    const isEmpty = ({ id }: MemberVersion): boolean =>
      this.#leavers.has(id) || Math.max(this.#awaySinceMs.get(id) ?? Infinity, this.#led.sinceMs) <= dueMs;
    return (this.#others ?? []).filter(isEmpty).map(({ name }) => name);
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

  cron(nowMs: number): void {
    this.#leads();
    for (const [id, countedMs] of [...this.#countedMs]) {
      if (this.#awaySinceMs.has(id)) continue;
      this.#countedMs.delete(id);
      const answered = ({ absent, silent }: Outcome<number>): void => {
        if (absent.length + silent.length > 0 && !this.#countedMs.has(id)) this.#countedMs.set(id, countedMs);
      };
      this.#server.questions.ask(COUNTED_TOPIC, Math.max(0, Math.ceil(nowMs - countedMs)), answered, { to: [id] });
    }
  }
}
