// Plays an episode, first on Redis and then on Holdfast. On Redis, a PING on every connection follows each step, and
// shows whom the step has blocked, woken or closed. On Holdfast nothing comes between the steps but the waits for those
// outcomes, so that a follower which lags is caught.
import { PATIENCE_MS, within } from '../../lib/until.ts';
import { HEAD_STARTS } from './allowed.ts';
import { CLOSED, Connection, type Transcript } from './connection.ts';
import { CONNECTIONS, episodeText, mayBlock, PLACEHOLDERS, type Episode, type Step } from './episode.ts';
import { stringOf } from './reply-text.ts';
import type { Server } from './server.ts';

type State = 'idle' | 'blocked' | 'closed';

export interface Recording {
  readonly transcripts: readonly Transcript[];
  /** The state of each connection after each step; undefined for a step that was skipped. */
  readonly states: (readonly State[] | undefined)[];
  /** Reason why the episode broke off. */
  fault?: { readonly kind: string; readonly detail: string };
  /** Longest time that a step waited for its replies. */
  slowestMs: number;
}

/** A client counts as stuck once its node has passed so many writes through the log without serving or closing it. */
const STUCK_AFTER_WRITES = 10;
const ALL = Array.from({ length: CONNECTIONS }, (_, connection) => connection);

/** Resolves true once the event happens, or false after the time, which is only the interval of a poll. */
function happensWithin(event: Promise<unknown>, intervalMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, intervalMs, false);
    void event.then(() => {
      clearTimeout(timer);
      resolve(true);
    });
  });
}

class Play {
  readonly recording: Recording = {
    transcripts: ALL.map(() => ({ answers: [], pushes: [] })),
    states: [],
    slowestMs: 0,
  };
  readonly #server: Server;
  readonly #clients: { connection: Connection; id: string }[] = [];
  readonly #names: Map<string, string>;

  constructor(server: Server) {
    this.#server = server;
    this.#names = new Map(server.adminIds.map((id) => [id, '']));
  }

  async record(episode: Episode): Promise<void> {
    await Promise.all(ALL.map((at) => this.#open(at)));
    for (const [number, step] of episode.entries()) {
      if (this.#client(step.connection).connection.awaited !== undefined) {
        this.recording.states.push(undefined);
        continue;
      }
      this.#send(number, step);
      await this.#settle(step.connection, 1);
      const states = await Promise.all(ALL.map((at) => this.#probe(at)));
      this.recording.states.push(states);
      await this.#reopen(number, states);
    }
    await this.#finish();
  }

  async follow(episode: Episode, model: Recording): Promise<void> {
    await Promise.all(ALL.map((at) => this.#open(at)));
    for (const [number, step] of episode.entries()) {
      const states = model.states[number];
      if (states === undefined) continue;
      const earlier = episode.filter((_, i) => i < number && model.states[i] !== undefined);
      const starts = Object.values(HEAD_STARTS).filter((start) => start.precedes(step, earlier));
      for (const start of starts) await this.#timed(start.give(this.#server, step));
      this.#send(number, step);
      await this.#timed(this.#settle(step.connection, states[step.connection] === 'blocked' ? 1 : 100));
      for (const at of ALL) {
        const state = await this.#reach(at, states[at] as State);
        if (state === states[at]) continue;
        const kind = `a client is ${state}, and on Redis ${states[at]}`;
        this.recording.fault = { kind, detail: `c${at} after step ${number}` };
        return;
      }
      await this.#reopen(number, states);
    }
    await this.#timed(this.#finish());
  }

  /** Returns a copy of the recording, since the closing of the connections is no part of it. */
  end(): Recording {
    const recording = structuredClone(this.recording);
    for (const client of this.#clients) client?.connection.close();
    return recording;
  }

  async #timed(wait: Promise<unknown>): Promise<void> {
    const startMs = performance.now();
    await wait;
    this.recording.slowestMs = Math.max(this.recording.slowestMs, performance.now() - startMs);
  }

  #client(at: number): { connection: Connection; id: string } {
    return this.#clients[at] as { connection: Connection; id: string };
  }

  async #open(at: number): Promise<void> {
    const connection = await Connection.open(this.#server.portOf(at), this.recording.transcripts[at] as Transcript);
    const client = (this.#clients[at] = { connection, id: '' });
    client.id = stringOf(await connection.probe('CLIENT', 'ID'));
    this.#names.set(client.id, `c${at}`);
  }

  async #reopen(step: number, states: readonly State[]): Promise<void> {
    for (const at of ALL.filter((each) => states[each] === 'closed')) {
      this.recording.transcripts[at]?.answers.push({ step, command: [CLOSED], text: CLOSED });
      await this.#open(at);
    }
  }

  #send(number: number, { connection, commands }: Step): void {
    const expand = (argument: string): string => {
      const [, what, at] = /^@(id|addr)(\d)$/.exec(argument) ?? [];
      if (at === undefined) return PLACEHOLDERS.get(argument) ?? argument;
      const client = this.#client(Number(at));
      return what === 'id' ? client.id : client.connection.address;
    };
    this.#client(connection).connection.send(number, commands, expand, this.#names);
  }

  #stateOf(at: number): State {
    const { connection } = this.#client(at);
    return connection.isClosed ? 'closed' : connection.awaited === undefined ? 'idle' : 'blocked';
  }

  /** Waits until a connection has all its replies, or is blocked. */
  async #settle(at: number, intervalMs: number): Promise<void> {
    const { connection, id } = this.#client(at);
    while (!(await happensWithin(connection.answered, intervalMs))) {
      const { awaited } = connection;
      if (awaited === undefined || !mayBlock(awaited)) continue;
      if ((await this.#server.isBlocked(at, id)) && connection.awaited === awaited) return;
    }
  }

  /** Collects the pushes that Redis has for a connection, and returns its state. */
  async #probe(at: number): Promise<State> {
    const { connection, id } = this.#client(at);
    if (connection.awaited !== undefined && (await this.#server.isBlocked(at, id))) return 'blocked';
    await connection.probe('PING');
    return this.#stateOf(at);
  }

  /** Waits until a connection is in the state that it has on Redis, or is stuck. Returns its state. */
  async #reach(at: number, wanted: State): Promise<State> {
    const { connection } = this.#client(at);
    if (wanted === 'blocked' || this.#stateOf(at) === wanted) return this.#stateOf(at);
    const event = wanted === 'closed' ? connection.closed : connection.answered;
    for (let writes = 0; writes < STUCK_AFTER_WRITES && !(await happensWithin(event, 30)); writes++)
      await this.#server.passLog(at);
    return this.#stateOf(at);
  }

  /** Collects the last pushes. A client that is still blocked must get the reply of a timeout. */
  async #finish(): Promise<void> {
    for (const at of ALL.slice(0, CONNECTIONS / 2)) await this.#server.passMessages(at);
    const finish = async (at: number): Promise<void> => {
      const { connection, id } = this.#client(at);
      await this.#server.catchUp(at);
      if (connection.awaited !== undefined) await this.#server.ask(at, 'CLIENT', 'UNBLOCK', id);
      await connection.answered;
      if ((await connection.probe('PING')) === undefined)
        this.recording.fault = { kind: 'a client is closed at the end', detail: `c${at}` };
    };
    await Promise.all(ALL.map(finish));
    await Promise.all(ALL.slice(0, CONNECTIONS / 2).map((at) => this.#server.passMessages(at)));
    await Promise.all(ALL.map((at) => this.#client(at).connection.probe('PING')));
  }
}

/** Plays an episode on Redis, which must be empty. */
export async function record(redis: Server, episode: Episode): Promise<Recording> {
  const play = new Play(redis);
  try {
    const what = (): string => `Redis to end '${episodeText(episode.slice(0, play.recording.states.length + 1))}'`;
    await within(what, PATIENCE_MS, play.record(episode));
  } catch (thrown) {
    play.end();
    throw thrown;
  }
  return play.end();
}

/** Plays an episode on an empty cluster, as it went on Redis. A lost connection or a hang is a fault of the recording. */
export async function follow(cluster: Server, episode: Episode, model: Recording): Promise<Recording> {
  const play = new Play(cluster);
  try {
    await within('the episode to end', PATIENCE_MS, play.follow(episode, model));
  } catch (thrown) {
    play.recording.fault = { kind: 'the episode broke off', detail: String(thrown) };
  }
  return play.end();
}
