// Knows the cluster's logins on a node whose own users are missing or outdated: a witness, or a node that loads or has
// no leader. Such a node keeps the logins that it last knew in the note `logins.json`, and asks the members for newer
// ones:
//   {cluster, index, users: [[name, Login]…]}
//
// What must hold:
// - The note lists the logins that were valid after the entry `index`. It gives way only to a later one.
// - The note and the answers have only hashes that the log has too. A node's own requirepass is in neither.
// - A login waits for the connected members, but never needs them: an operator must get in to repair the cluster.
import { isCount, isRecord } from '../../base/checks.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import { sha1Hex } from '../../base/sha.ts';
import { NoteFile, type NotePlace } from '../config/note-file.ts';
import type { Outcome, PeerQuestions } from '../peer-questions.ts';
import { jsonCodec, type Topic } from '../peer-topics.ts';

export const LOGINS_FILE = 'logins.json';
/** Longest wait of a login for a starting node's first connection to a member, and for the members' answers. */
export const CONNECT_MS_MAX = 2000;
const ANSWER_MS_MAX = 1000;
const CONNECT_POLL_MS = 20;
const POLL_MS = 1000;

/** Ways in which a user logs in. A user that is off has none. */
export interface Login {
  /** SHA-256 hashes. any: no password is needed. own: each node's own requirepass applies. */
  readonly passwords: readonly string[] | 'any' | 'own';
  /** True if the user may do everything. */
  readonly isFree: boolean;
}

export type Logins = ReadonlyArray<readonly [name: string, login: Login]>;

/** `users` is null until the cluster has set a user. */
export interface LoginsAt {
  readonly index: number;
  readonly users: Logins | null;
}

interface Question {
  /** Digest of the logins that the asker has. An answer leaves them out if they are the same. */
  readonly digest: string;
  /** True if a login waits, so the answer must cover every change that was acknowledged. */
  readonly isForLogin: boolean;
}
type Answer = Pick<LoginsAt, 'index'> & Partial<LoginsAt>;
type Note = LoginsAt & { readonly cluster: string };

function isNamedLogin(value: unknown): boolean {
  if (!Array.isArray(value) || typeof value[0] !== 'string' || !isRecord(value[1])) return false;
  const { passwords, isFree } = value[1];
  const areHashes = Array.isArray(passwords) && passwords.every((hash) => typeof hash === 'string');
  return typeof isFree === 'boolean' && (areHashes || passwords === 'any' || passwords === 'own');
}

function isAnswer(value: unknown): value is Answer {
  const { index, users = null } = Object(value) as Record<string, unknown>;
  return isCount(index) && (users === null || (Array.isArray(users) && users.every(isNamedLogin)));
}

const isNote = (value: unknown): value is Note => isAnswer(value) && value.users !== undefined && 'cluster' in value;
const isQuestion = (value: unknown): value is Question => isRecord(value) && typeof value['digest'] === 'string';

export const LOGINS_TOPIC: Topic<Question, Answer> = {
  name: 'logins',
  question: jsonCodec(isQuestion),
  answer: jsonCodec(isAnswer),
};

export const loginsDigest = (users: Logins | null): string => sha1Hex(JSON.stringify(users));

export interface LastLoginsOptions {
  readonly place: NotePlace;
  readonly clock: Clock;
  readonly questions: Pick<PeerQuestions, 'ask' | 'connected'>;
  /** False on a single node, which has nobody to wait for. */
  readonly hasOthers: boolean;
  /** True in a restored cluster that has overruled each node's requirepass. Without a note, no login is then known. */
  readonly guardsDefault?: boolean;
  /** Returns whether the node needs the members' news now. */
  readonly isOutdated: () => boolean;
}

export class LastLogins {
  readonly file: NoteFile<Note>;
  readonly #options: LastLoginsOptions;
  #index = 0;
  #users: Logins | null = null;
  #byName = new Map<string, Login>();
  #digest = loginsDigest(null);
  /** Time until which a login waits for the first connection; 0 once there was one. */
  #connectsUntilMs: number;
  /** Logins that wait for the next round of questions. */
  readonly #waiting: Array<() => void> = [];
  #isAsking = false;

  constructor(options: LastLoginsOptions) {
    this.#options = options;
    this.file = new NoteFile(options.place, LOGINS_FILE);
    this.#connectsUntilMs = options.hasOthers ? options.clock.monotonicMs() + CONNECT_MS_MAX : 0;
    // This writes the note again, with the present key of the disk.
    this.take(
      this.file.load(isNote) ?? (options.guardsDefault === true ? { index: 1, users: [] } : { index: 0, users: null }),
    );
    options.clock.after(POLL_MS, this.#poll);
  }

  get index(): number {
    return this.#index;
  }

  get digest(): string {
    return this.#digest;
  }

  /** False until the cluster has set a user, as far as this node knows. */
  get hasUsers(): boolean {
    return this.#users !== null;
  }

  find(name: string): Login | undefined {
    return this.#byName.get(name);
  }

  /** Keeps these logins, unless the known ones are later. */
  take({ index, users }: LoginsAt): void {
    if (index < this.#index) return;
    this.#index = index;
    const digest = users === this.#users ? this.#digest : loginsDigest(users);
    if (digest === this.#digest) return;
    [this.#users, this.#byName, this.#digest] = [users, new Map(users), digest];
    this.file.save({ cluster: this.#options.place.clusterId, index, users });
  }

  answerTo({ digest }: Question): Answer {
    return digest === this.#digest ? { index: this.#index } : { index: this.#index, users: this.#users };
  }

  /** Asks the members, and calls `done` in a later turn. Returns false instead if there is nobody to ask. */
  refreshes(done: () => void): boolean {
    if (this.#options.questions.connected.length === 0 && !this.#awaitsConnection) return false;
    this.#waiting.push(done);
    this.#askForWaiting();
    return true;
  }

  /** Asks the members without holding up a login. Call it when one has connected. */
  readonly catchUp = (): void => {
    if (this.#options.questions.connected.length > 0) this.#connectsUntilMs = 0;
    if (this.#options.isOutdated()) this.#ask(false, () => undefined);
  };

  readonly #poll = (): void => {
    this.catchUp();
    this.file.retry();
    this.#options.clock.after(POLL_MS, this.#poll);
  };

  get #awaitsConnection(): boolean {
    const { clock, questions } = this.#options;
    return questions.connected.length === 0 && clock.monotonicMs() < this.#connectsUntilMs;
  }

  /** Runs one round at a time. A login that comes during a round waits for the next, which began after it. */
  #askForWaiting(): void {
    if (this.#isAsking || this.#waiting.length === 0) return;
    this.#isAsking = true;
    const { clock } = this.#options;
    const next = (): void => {
      this.#isAsking = false;
      this.#askForWaiting();
    };
    if (this.#awaitsConnection) return void clock.after(CONNECT_POLL_MS, next);
    const waiting = this.#waiting.splice(0);
    this.#ask(true, () =>
      clock.endOfTurn(() => {
        for (const done of waiting) done();
        next();
      }),
    );
  }

  #ask(isForLogin: boolean, done: () => void): void {
    const { questions } = this.#options;
    const asked = this.#users;
    const answered = ({ answers }: Outcome<Answer>): void => {
      for (const { index, users = asked } of answers.values()) this.take({ index, users });
      done();
    };
    const options = { to: questions.connected, waitMs: ANSWER_MS_MAX };
    questions.ask(LOGINS_TOPIC, { digest: this.#digest, isForLogin }, answered, options);
  }
}
