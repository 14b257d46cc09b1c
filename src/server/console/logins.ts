// Manages logins to the console. A login is a cookie that can't be guessed, and a client of the node, logged in as the
// user: so the node decides what the user may do, and when the login ends. Also counts failed attempts.
import type { ClientEvents } from '../../base/interfaces/client-listener.ts';
import type { HttpRequest } from '../../base/interfaces/http.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import type { ServerHost } from '../host.ts';
import type { SessionView } from '../sessions/session-view.ts';
import { LocalClient, type ArgList } from './local-client.ts';
import { RecentAnswers } from './recent-answers.ts';

type Host = Pick<ServerHost, 'accounts' | 'monotonicMs' | 'options' | 'sessions'>;

/** Limit of logins. One more ends the one unused for longest. */
export const LOGINS_MAX = 64;
export const LOGIN_IDLE_MS_MAX = 30 * 60_000;
/** Failed attempts from one address within TRIES_MS. */
export const TRIES_MAX = 10;
export const TRIES_MS = 60_000;
/** Addresses whose attempts are counted. */
const TRIERS_MAX = 1000;
const TOKEN_DIGITS = 64;
const ID_DIGITS = 16;
export const CLIENT_NAME = 'holdfast-console';

export class Login {
  readonly token: string;
  /** Name by which a page tells its own login from a later one in the same browser. Unlike the token, it is no secret. */
  readonly id: string;
  readonly answers = new RecentAnswers();
  usedMs: number;
  /** Connection that logged in. Whatever ends it, such as an expired token, ends the login. */
  readonly #own: LocalClient;
  /** Connection for questions, replaced after an answer that was too long. */
  #client: LocalClient;
  readonly #logins: Logins;
  readonly account: SessionView['account'];
  /** Database selected on `#client`. */
  #db = 0;
  /** Settles after the last question: each needs the connection alone, and two pages may ask at once. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(logins: Logins, server: Host, client: LocalClient, account: SessionView['account']) {
    this.#logins = logins;
    this.token = server.accounts.secret(TOKEN_DIGITS);
    this.id = server.accounts.secret(ID_DIGITS);
    this.#own = client;
    this.#client = client;
    this.account = account;
    this.usedMs = server.monotonicMs();
  }

  get user(): string {
    return Buffer.from(this.account.name, 'latin1').toString('utf8');
  }

  /** The node has ended the login: the user was deleted, or the connection killed. */
  get isOver(): boolean {
    return this.#own.closing || this.#client.closing;
  }

  /** Runs commands with no others between them. If the database is refused, none runs, and each gets that error. */
  ask(commands: readonly ArgList[], db = 0): Promise<readonly RespValue[]> {
    return this.inTurn(db, commands, (client) => client.ask(commands));
  }

  /** Lends the connection to `ask`. If the database is refused, returns that error for each of `commands` instead. */
  inTurn<Result>(
    db: number,
    commands: readonly ArgList[],
    ask: (client: LocalClient) => Promise<Result>,
  ): Promise<Result | readonly RespValue[]> {
    const answer = this.#turn.then(async () => {
      if (this.#client.isDeaf) {
        if (this.#client !== this.#own) this.#client.destroy();
        this.#client = this.another();
        this.#db = 0;
      }
      const client = this.#client;
      if (db === 0 && this.#db !== 0) {
        this.#logins.leaveDatabase(client);
        this.#db = 0;
      } else if (db !== this.#db) {
        const [selected] = await client.ask([['SELECT', String(db)]]);
        if (selected?.kind === 'error') return commands.map(() => selected);
        this.#db = db;
      }
      try {
        return await ask(client);
      } finally {
        this.#logins.endTransaction(client);
      }
    });
    this.#turn = answer.catch(() => undefined);
    return answer;
  }

  another(): LocalClient {
    return this.#logins.open(this.#own, this.account);
  }

  close(): void {
    this.#client.destroy();
    this.#own.destroy();
  }
}

type Place = Pick<LocalClient, 'remoteAddr' | 'localAddr' | 'isLoopback'>;

export class Logins {
  readonly #server: Host;
  readonly #events: ClientEvents;
  readonly #byToken = new Map<string, Login>();
  readonly #tries = new Map<string, { count: number; readonly untilMs: number }>();

  constructor(server: Host, events: ClientEvents) {
    this.#server = server;
    this.#events = events;
  }

  open({ remoteAddr, localAddr, isLoopback }: Place, account?: SessionView['account']): LocalClient {
    const client = new LocalClient({
      events: this.#events,
      clock: this.#server.options.clock,
      remoteAddr,
      localAddr,
      isLoopback,
    });
    const connection = this.#connectionOf(client);
    if (account !== undefined && connection !== undefined) {
      connection.account = account;
      connection.authenticated = true;
      connection.name = CLIENT_NAME;
    }
    return client;
  }

  /** Ends a MULTI or WATCH left open, which would affect the next question. */
  endTransaction(client: LocalClient): void {
    this.#connectionOf(client)?.transaction.discard();
  }

  /** Returns to database 0, as a new connection would. A user who may not select it still needs INFO and the like. */
  leaveDatabase(client: LocalClient): void {
    const connection = this.#connectionOf(client);
    if (connection !== undefined) connection.db = 0;
  }

  #connectionOf(client: LocalClient): SessionView | undefined {
    for (const connection of this.#server.sessions.values()) if (connection.socket === client) return connection;
    return undefined;
  }

  /** Name and password may be empty if the default user needs none. */
  async logIn(
    request: HttpRequest,
    user: string,
    password: string,
  ): Promise<Login | { readonly error: string; readonly isTooOften: boolean }> {
    const from = request.remoteAddr.replace(/:\d+$/, '');
    if (this.#hasTriedEnough(from))
      return { error: `Too many attempts: wait ${TRIES_MS / 1000} seconds.`, isTooOften: true };
    // Behind a proxy on this machine, every client seems to be local.
    const isForwarded = ['forwarded', 'x-forwarded-for', 'x-real-ip'].some(
      (name) => request.headers[name] !== undefined,
    );
    const client = this.open({ ...request, isLoopback: request.isLoopback && !isForwarded });
    const auth = user === '' && password === '' ? [] : ['AUTH', user === '' ? 'default' : user, password];
    let error: string | undefined;
    try {
      const [reply] = await client.ask([['HELLO', '2', ...auth, 'SETNAME', CLIENT_NAME]]);
      if (reply?.kind === 'error') error = reply.text;
    } catch (thrown) {
      error = (thrown as Error).message;
    }
    const connection = this.#connectionOf(client);
    if (error !== undefined || connection === undefined) {
      client.destroy();
      if (auth.length > 0) this.#countTry(from);
      return { error: error ?? 'the node has closed the connection', isTooOften: false };
    }
    this.#makeRoom();
    const login = new Login(this, this.#server, client, connection.account);
    this.#byToken.set(login.token, login);
    return login;
  }

  #hasTriedEnough(from: string): boolean {
    const tries = this.#tries.get(from);
    if (tries === undefined) return false;
    if (this.#server.monotonicMs() < tries.untilMs) return tries.count >= TRIES_MAX;
    this.#tries.delete(from);
    return false;
  }

  #countTry(from: string): void {
    const tries = this.#tries.get(from);
    if (tries !== undefined) {
      tries.count++;
      return;
    }
    const [oldest] = this.#tries.keys();
    if (this.#tries.size >= TRIERS_MAX && oldest !== undefined) this.#tries.delete(oldest);
    this.#tries.set(from, { count: 1, untilMs: this.#server.monotonicMs() + TRIES_MS });
  }

  #makeRoom(): void {
    this.cron();
    if (this.#byToken.size < LOGINS_MAX) return;
    this.end([...this.#byToken.values()].reduce((oldest, login) => (login.usedMs < oldest.usedMs ? login : oldest)));
  }

  find(token: string | undefined): Login | undefined {
    const login = token === undefined ? undefined : this.#byToken.get(token);
    if (login === undefined) return undefined;
    const nowMs = this.#server.monotonicMs();
    if (login.isOver || nowMs - login.usedMs >= LOGIN_IDLE_MS_MAX) {
      this.end(login);
      return undefined;
    }
    login.usedMs = nowMs;
    return login;
  }

  end(login: Login): void {
    this.#byToken.delete(login.token);
    login.close();
  }

  cron(): void {
    const nowMs = this.#server.monotonicMs();
    for (const login of this.#byToken.values())
      if (login.isOver || nowMs - login.usedMs >= LOGIN_IDLE_MS_MAX) this.end(login);
  }
}
