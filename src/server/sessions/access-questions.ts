// Asks the other members for their access clocks, before OBJECT IDLETIME or OBJECT FREQ runs. Each node counts the reads
// of its own clients, and the command answers for all. EXEC cannot wait while it runs, so the question always comes first.
//
// What must hold:
// - A member answers once it has applied every write that was acknowledged before the question. So its clock belongs to
//   the present key, and not to one that has been replaced. A member that cannot catch up answers as it is.
// - A member that does not answer is left out: its clients can only have made a key more recent or more frequent.
// - A question changes no access clock, and reads no cold value.
import { isCount, isRecord } from '../../base/checks.ts';
import { keyId } from '../../base/key-id.ts';
import type { AccessApi, SessionApi } from '../../commands/api.ts';
import { accessFigure, bestAccessFigure } from '../../commands/keys/object.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import type { AccessPolicy } from '../../store/keyspace/access.ts';
import { KEY_BYTES_MAX } from '../access-reports.ts';
import type { ServerHost } from '../host.ts';
import { jsonCodec, type Topic } from '../peer-topics.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'catchUps' | 'engine' | 'group' | 'keyspace' | 'questions'>;

/** Most keys in one question. A transaction with more asks several times in a row. */
export const KEYS_PER_QUESTION = 64;

/** Database, and key as latin1. */
type Name = readonly [db: number, key: string];

interface Clocks {
  readonly policy: AccessPolicy;
  /** `accessFigure` of each key of the question; null if the member lacks the key. */
  readonly figures: ReadonlyArray<number | null>;
}

const isName = (value: unknown): value is Name =>
  Array.isArray(value) && isCount(value[0]) && typeof value[1] === 'string';

const isClocks = (value: unknown): value is Clocks =>
  isRecord(value) &&
  (value['policy'] === 'lru' || value['policy'] === 'lfu') &&
  Array.isArray(value['figures']) &&
  value['figures'].every((figure) => figure === null || isCount(figure));

const ACCESS_TOPIC: Topic<readonly Name[], Clocks> = {
  name: 'access',
  question: jsonCodec((value): value is readonly Name[] => Array.isArray(value) && value.every(isName)),
  answer: jsonCodec(isClocks),
};

/** Question for one command or transaction. */
interface Asked {
  /** `commandEndBytes` of that command. */
  readonly endBytes: number;
  readonly policy: AccessPolicy;
  /** Best figure of the other members, by `keyId`. */
  readonly figures: Map<string, number>;
  isComplete: boolean;
}

export class AccessQuestions implements AccessApi {
  readonly #server: Host;
  /** Last question of each connection. */
  readonly #asked = new WeakMap<SessionApi, Asked>();

  constructor(server: Host) {
    this.#server = server;
    server.questions.answerLater(ACCESS_TOPIC, (names, _from, respond) =>
      server.catchUps.run(() => respond(this.#clocksOf(names))),
    );
  }

  /** Returns whether a command with `asksAccess`, or an EXEC, must wait for the other members, and asks them once. */
  stalls(session: SessionView, spec: CommandSpec, args: Args): boolean {
    const { engine, group } = this.#server;
    const { transaction } = session;
    const asks = spec.name === 'exec' ? transaction.asksAccess : !transaction.active;
    if (!asks) return false;
    if (group.isAlone || !engine.machine.bootstrapped) {
      this.#asked.delete(session);
      return false;
    }
    // The members must see the connection's earlier writes, and an earlier OBJECT still needs its answers.
    if (!session.order.idle) return true;
    let asked = this.#asked.get(session);
    if (asked?.endBytes !== session.commandEndBytes) {
      const { policy } = this.#server.keyspace;
      asked = { endBytes: session.commandEndBytes, policy, figures: new Map(), isComplete: false };
      this.#asked.set(session, asked);
      const names = transaction.active ? this.#queuedNames(session) : namesOf(session.db, args);
      this.#ask(session, asked, names, 0);
    }
    return !asked.isComplete;
  }

  ofOthers(session: SessionApi, db: number, key: string): number | undefined {
    const asked = this.#asked.get(session);
    return asked?.policy === this.#server.keyspace.policy ? asked.figures.get(keyId(db, key)) : undefined;
  }

  #queuedNames(session: SessionView): Name[] {
    const names: Name[] = [];
    let { db } = session;
    session.transaction.some((spec, args) => {
      const selected = spec.name === 'select' ? args.integer(1) : -1;
      if (selected >= 0 && selected < this.#server.keyspace.databases) db = selected;
      if (spec.asksAccess === true) for (const name of namesOf(db, args)) names.push(name);
      return false;
    });
    return names;
  }

  /** Asks about the names from `first` on. Members that have failed to answer are not asked about the rest. */
  #ask(session: SessionView, asked: Asked, names: readonly Name[], first: number, to?: readonly number[]): void {
    if (first >= names.length || to?.length === 0 || session.closing) {
      asked.isComplete = true;
      return session.progressed();
    }
    const part = names.slice(first, first + KEYS_PER_QUESTION);
    const done = ({ answers }: { readonly answers: ReadonlyMap<number, Clocks> }): void => {
      for (const { policy, figures } of answers.values()) {
        // A new policy reaches the members at slightly different times.
        if (policy !== asked.policy) continue;
        part.forEach(([db, key], i) => {
          const [id, figure] = [keyId(db, key), figures[i]];
          if (typeof figure === 'number')
            asked.figures.set(id, bestAccessFigure(policy, figure, asked.figures.get(id)));
        });
      }
      this.#ask(session, asked, names, first + part.length, [...answers.keys()]);
    };
    this.#server.questions.ask(ACCESS_TOPIC, part, done, { to });
  }

  /** A node that replays its log has no answer: it has just touched keys that were written long ago. */
  #clocksOf(names: readonly Name[]): Clocks | undefined {
    const { loading, machine } = this.#server.engine;
    if (loading || !machine.bootstrapped) return undefined;
    const { keyspace } = machine;
    const figures = names.map(([db, key]) => {
      const h = db < keyspace.databases ? keyspace.database(db).find(Buffer.from(key, 'latin1'), 0, key.length) : 0;
      return h === 0 ? null : accessFigure(keyspace, h);
    });
    return { policy: keyspace.policy, figures };
  }
}

/** Returns the key of OBJECT, unless it is too long to be sent. */
const namesOf = (db: number, args: Args): Name[] =>
  args.end(2) - args.start(2) > KEY_BYTES_MAX ? [] : [[db, args.latin1(2)]];
