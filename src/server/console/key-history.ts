// Shows the past changes and values of a key in the console, and brings a value back. Another process replays the
// archive for each; this file decides what the user may see, and writes as that user.
//
// What must hold: at most one replay runs on a node. A user sees the past only of keys that it may DUMP now.
import { isCount } from '../../base/checks.ts';
import { errorText } from '../../base/errors.ts';
import type { ServerHost } from '../host.ts';
import { commandFromJson, textOrBytes } from './json-replies.ts';
import { type Answer, type Body, denialFor } from './key-write.ts';
import type { ArgList } from './local-client.ts';
import type { Login } from './logins.ts';

interface PastKey {
  readonly db: number;
  readonly key: Uint8Array;
  /** Entry that the archive should have. */
  readonly liveIndex: number;
}

export type ReplayQuestion =
  | (PastKey & { readonly kind: 'changes'; readonly fromMs: number })
  | (PastKey & { readonly kind: 'content'; readonly index: number })
  | (PastKey & { readonly kind: 'value'; readonly index: number; readonly ttlSeconds: number | undefined });

export interface PastChange {
  readonly time: string;
  readonly index: number;
  /** Name of the client's command, or EXPIRED or EVICTED. */
  readonly cause: string;
  readonly command: string;
  readonly after: string;
  readonly sender: string;
}

/** Beginning of a past value, for people to read. */
export interface PastContent {
  readonly kind: 'content';
  /** Name that TYPE replies; `none` if the key did not exist. */
  readonly type: string;
  /** Type, size and deadline in words. */
  readonly summary: string;
  /** The parts of each element. A string or a document is one element of one part. */
  readonly elements: readonly (readonly Uint8Array[])[];
  readonly isWhole: boolean;
}

export type ReplayAnswer =
  | PastContent
  | {
      readonly kind: 'changes';
      /** Newest first. */
      readonly changes: readonly PastChange[];
      /** Number of older changes that are left out. */
      readonly more: number;
      /** Log time at which the archive ends, if the node has later entries. */
      readonly endsMs: number | undefined;
    }
  | {
      readonly kind: 'value';
      readonly payload: Uint8Array;
      readonly deadlineMs: number;
      readonly expiredFields: number;
    }
  | { readonly kind: 'error'; readonly text: string };

export interface ReplayProgress {
  readonly kind: 'progress';
  readonly phase: string;
  readonly done: number;
  readonly total: number;
}

export interface Replay {
  /** Settles once the process has ended, and never rejects. */
  readonly answer: Promise<ReplayAnswer>;
  progress(): ReplayProgress | undefined;
  stop(): void;
}

export type StartReplay = (question: ReplayQuestion) => Replay;

/** Longest TTL: about 300 years. */
const TTL_SECONDS_MAX = 1e10;

const failure = (status: number, error: string): Answer => [status, { error }];
const EXISTS = failure(409, 'A key of that name exists now. Nothing was written.');

function bytesOf(json: unknown): Uint8Array | undefined {
  const [key] = commandFromJson([json]) ?? [];
  return typeof key === 'string' ? Buffer.from(key) : key;
}

export class KeyHistory {
  readonly #server: Pick<ServerHost, 'engine' | 'table'>;
  readonly #start: StartReplay | undefined;
  #running: { readonly user: string; readonly replay: Replay } | undefined;

  /** `start`: undefined if the node has no object store. */
  constructor(server: Pick<ServerHost, 'engine' | 'table'>, start: StartReplay | undefined) {
    this.#server = server;
    this.#start = start;
  }

  progress(login: Login): object {
    return this.#own(login)?.progress() ?? {};
  }

  stop(login: Login): void {
    this.#own(login)?.stop();
  }

  async changes(login: Login, { db, key: name, fromMs }: Body): Promise<Answer> {
    const key = bytesOf(name);
    if (key === undefined || !isCount(db) || !isCount(fromMs))
      return failure(400, 'A history needs a database, a key and a time.');
    const answer = await this.#replay(login, { kind: 'changes', db, key, fromMs, liveIndex: this.#liveIndex });
    if (!('changes' in answer)) return answer as Answer;
    // Commands name other keys, as in MONITOR, and senders are other clients, as in CLIENT LIST.
    const seesCommands = this.#refusal(login, ['MONITOR'], db) === undefined;
    const seesSenders = this.#refusal(login, ['CLIENT', 'LIST'], db) === undefined;
    const changes = answer.changes.map((change) => ({
      ...change,
      command: seesCommands ? change.command : '',
      sender: seesSenders ? change.sender : '',
    }));
    return [200, { ...answer, changes }];
  }

  async content(login: Login, { db, key: name, index }: Body): Promise<Answer> {
    const key = bytesOf(name);
    if (key === undefined || !isCount(db) || !isCount(index))
      return failure(400, 'A past value needs a database, a key and an entry of the log.');
    const answer = await this.#replay(login, { kind: 'content', db, key, index, liveIndex: this.#liveIndex });
    if (!('elements' in answer)) return answer as Answer;
    return [200, { ...answer, elements: answer.elements.map((parts) => parts.map(textOrBytes)) }];
  }

  async bringBack(login: Login, { db, key: name, as = name, index, replace, ttl }: Body): Promise<Answer> {
    const [key, other] = [bytesOf(name), bytesOf(as)];
    if (key === undefined || other === undefined || !isCount(db) || !isCount(index))
      return failure(400, 'Bringing back needs a database, a key and an entry of the log.');
    if (ttl !== undefined && !(isCount(ttl) && ttl <= TTL_SECONDS_MAX))
      return failure(400, 'A TTL must be a whole number of seconds.');
    const refused = this.#refusal(login, ['RESTORE', other, '0', ''], db);
    if (refused !== undefined) return failure(403, refused);
    const question = { kind: 'value', db, key, index, ttlSeconds: ttl, liveIndex: this.#liveIndex } as const;
    const answer = await this.#replay(login, question);
    if (!('payload' in answer)) return answer as Answer;
    const { deadlineMs, expiredFields, payload } = answer;
    const restore = ['RESTORE', other, String(deadlineMs), payload, 'ABSTTL', ...(replace === true ? ['REPLACE'] : [])];
    try {
      const [reply] = await login.ask([restore], db);
      if (reply?.kind !== 'error') return [200, { expiredFields }];
      return reply.text.startsWith('BUSYKEY') ? EXISTS : failure(409, reply.text);
    } catch (thrown) {
      return failure(409, `UNCERTAIN ${errorText(thrown)}`);
    }
  }

  get #liveIndex(): number {
    return this.#server.engine.machine.appliedIndex;
  }

  #own({ user }: Login): Replay | undefined {
    return this.#running?.user === user ? this.#running.replay : undefined;
  }

  /** Returns the answer to the question, or a failure. */
  async #replay(login: Login, question: ReplayQuestion): Promise<ReplayAnswer | Answer> {
    const refused = this.#readFailure(login, question);
    if (refused !== undefined) return refused;
    if (this.#start === undefined) return failure(409, 'This node has no object store, so it has no history.');
    if (this.#running !== undefined)
      return failure(429, 'This node is already replaying its archive. Try again when that has ended.');
    const replay = this.#start(question);
    this.#running = { user: login.user, replay };
    const answer = await replay.answer;
    this.#running = undefined;
    // The user's rights may have changed meanwhile.
    return this.#readFailure(login, question) ?? (answer.kind === 'error' ? failure(409, answer.text) : answer);
  }

  #readFailure(login: Login, { db, key }: PastKey): Answer | undefined {
    const { machine } = this.#server.engine;
    if (login.isOver) return failure(401, 'Log in first.');
    if (!machine.bootstrapped) return failure(503, 'This node is still loading.');
    if (db >= machine.keyspace.databases) return failure(400, `There is no database ${db}.`);
    const refused =
      (db === 0 ? undefined : this.#refusal(login, ['SELECT', String(db)], db)) ??
      this.#refusal(login, ['DUMP', key], db);
    return refused === undefined ? undefined : failure(403, refused);
  }

  #refusal(login: Login, command: ArgList, db: number): string | undefined {
    return denialFor(this.#server, login, command, db);
  }
}
