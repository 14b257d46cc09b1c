// Serves the console to browsers: its page (console/) and the page's requests. All but those for samples are commands,
// run as the logged-in user.
//
// What must hold: without a login, the console tells only whether one needs a password. A write runs only if the page
// says that it wants one, and never on a standby. An administrative change runs only if the page confirms it. A
// request with an id runs once. A page acts only under the login that it began with.
import { isCount, isRecord } from '../../base/checks.ts';
import type { ClientEvents } from '../../base/interfaces/client-listener.ts';
import type { HttpAnswer, HttpApp, HttpRequest } from '../../base/interfaces/http.ts';
import { clientPortOf, directive, DIRECTIVE_NAMES } from '../config/directives.ts';
import type { ServerHost } from '../host.ts';
import { type AskOptions, missingOf } from '../peer-questions.ts';
import { jsonCodec, NOTHING, TEXT, type Topic } from '../peer-topics.ts';
import { commandError, offersTo, warningOf } from './command-guard.ts';
import { requestError, SAFE_HEADERS } from './guards.ts';
import { History, type HistoryFile } from './history.ts';
import { answerHotKeys, type HotKeysHost, watchHotKeys } from './hot-keys.ts';
import { jsonOf, commandFromJson } from './json-replies.ts';
import { KeyHistory, type StartReplay } from './key-history.ts';
import { KeyWrites } from './key-write.ts';
import type { ArgList } from './local-client.ts';
import { type Login, Logins } from './logins.ts';
import { REQUEST_ID_CHARS_MAX } from './recent-answers.ts';
import { SAMPLE_FIELDS } from './samples.ts';
import { slowCommands } from './slow-commands.ts';
import type { ListSnapshots } from './snapshot-list.ts';

type Host = HotKeysHost &
  Pick<
    ServerHost,
    | 'accounts'
    | 'alerts'
    | 'services'
    | 'engine'
    | 'group'
    | 'info'
    | 'log'
    | 'monotonicMs'
    | 'options'
    | 'clients'
    | 'questions'
    | 'sessions'
    | 'stats'
    | 'table'
    | 'watching'
  >;

const ROOT = '/console/';
/** Topic of questions between nodes, for the charts of all. The question is a page's query. */
const SAMPLES: Topic<string, object> = { name: 'samples', question: TEXT, answer: jsonCodec<object>(isRecord) };
/** Topic of the questions for slow commands. */
const SLOW: Topic<null, object> = { name: 'slow', question: NOTHING, answer: jsonCodec<object>(isRecord) };
/** Longest wait for the other nodes' samples. The page asks for them each second, and draws its own node with them. */
const SAMPLES_MS_MAX = 1000;
export const COMMANDS_MAX = 2000;
const NOT_ALLOWED = 'this request does not allow writes';

export interface Asset {
  readonly type: string;
  readonly body: Uint8Array;
}

export interface ConsoleOptions {
  readonly server: Host;
  readonly events: ClientEvents;
  /** 'index.html' is the page. */
  readonly asset: (name: string) => Asset | undefined;
  readonly historyFile: HistoryFile;
  /** Machine's name for its users. */
  readonly hostName: string;
  /** Absent if the node has no object store. */
  readonly startReplay?: StartReplay | undefined;
  /** Absent if the node has no object store. */
  readonly listSnapshots?: ListSnapshots | undefined;
}

interface Question {
  readonly db: number;
  readonly write: boolean;
  /** The user means the commands that have a warning. Only the command line tells this apart from `write`. */
  readonly confirmed: boolean;
  readonly commands: readonly ArgList[];
}

export class Console implements HttpApp {
  readonly #options: ConsoleOptions;
  readonly #logins: Logins;
  readonly #history: History;
  readonly #keyHistory: KeyHistory;
  readonly #keyWrites: KeyWrites;

  constructor(options: ConsoleOptions) {
    this.#options = options;
    this.#logins = new Logins(options.server, options.events);
    this.#history = new History(options.server, options.historyFile);
    this.#keyHistory = new KeyHistory(options.server, options.startReplay);
    this.#keyWrites = new KeyWrites(options.server);
    this.#history.start(() => this.#logins.cron());
    const { questions } = options.server;
    questions.answerWith(SAMPLES, (query) => this.#samples(new URLSearchParams(query)));
    questions.answerWith(SLOW, () => this.#slow);
    answerHotKeys(options.server);
  }

  owns(path: string): boolean {
    return path === '/' || path.startsWith(ROOT);
  }

  async answer(request: HttpRequest): Promise<HttpAnswer> {
    const error = requestError(request, this.#names);
    if (error !== undefined) return json(403, { error });
    const { method, path } = request;
    const name = path === '/' ? 'index.html' : path.slice(ROOT.length);
    if (method === 'POST' && name === 'login') return this.#logIn(request);
    if (method === 'GET') {
      const asset = this.#options.asset(name);
      if (asset !== undefined)
        return { status: 200, headers: { ...SAFE_HEADERS, 'content-type': asset.type }, body: asset.body };
    }
    const login = this.#loginOf(request);
    if (method === 'GET' && name === 'who')
      return json(
        200,
        login === undefined ? { needsPassword: !this.#options.server.accounts.isOpen } : this.#who(login),
      );
    if (login === undefined) return json(401, { error: 'Log in first.' });
    const run = async (): Promise<HttpAnswer> =>
      (await this.#answerUser(login, request, name)) ??
      json(404, { error: `There is no ${method} ${path.slice(0, 100)}.` });
    const id = request.headers['idempotency-key'];
    if (id === undefined) return run();
    if (id.length > REQUEST_ID_CHARS_MAX)
      return json(400, { error: `A request's id may have ${REQUEST_ID_CHARS_MAX} characters.` });
    return (
      login.answers.once(id, run) ??
      json(409, { error: 'UNCERTAIN the request arrived twice and ran once, but its reply is no longer kept' })
    );
  }

  /** All tabs share the cookie, so another tab may have replaced the login that this page names. */
  #loginOf(request: HttpRequest): Login | undefined {
    const login = this.#logins.find(tokenOf(request));
    const named = request.headers['holdfast-login'];
    return named === undefined || named === login?.id ? login : undefined;
  }

  /** Names of this machine for browsers. */
  get #names(): ReadonlySet<string> {
    const {
      hostName,
      server: {
        group,
        options: {
          config: { values },
        },
      },
    } = this.#options;
    const names = [
      hostName,
      ...values['http-names'],
      ...values['http-bind'],
      ...group.status().members.map(({ host }) => host),
    ];
    return new Set(names.map((name) => name.toLowerCase()));
  }

  #who(login: Login): object {
    const {
      server: {
        options: {
          config: { values },
          nodeId,
        },
        engine,
        group,
        table,
      },
    } = this.#options;
    return {
      login: login.id,
      user: login.user,
      ...offersTo(login.account, table, engine.machine.old, this.#readOnly !== undefined),
      node: group.member(nodeId)?.name ?? values['node-id'],
      // Both ports are equally far apart on all members.
      httpPortOffset: values['http-port'] - clientPortOf(values),
      historyIsNotKept: this.#history.notKept,
      ...this.#ofFeatures,
    };
  }

  get #ofFeatures(): { readonly primary?: string } {
    return this.#options.server.services.reduce<object>((all, service) => ({ ...all, ...service.describe?.() }), {});
  }

  /** Reason why nobody may write here, if there is one. */
  get #readOnly(): string | undefined {
    const { primary } = this.#ofFeatures;
    return primary === undefined ? undefined : `this cluster is read-only: its primary is at ${primary}`;
  }

  async #logIn(request: HttpRequest): Promise<HttpAnswer> {
    const { user = '', password = '' } = objectOf(request.body) ?? {};
    if (typeof user !== 'string' || typeof password !== 'string')
      return json(400, { error: 'A login needs a user and a password.' });
    const login = await this.#logins.logIn(request, user, password);
    if ('error' in login) return json(login.isTooOften ? 429 : 403, { error: login.error });
    const isEncrypted = request.headers['x-forwarded-proto'] === 'https';
    return json(200, this.#who(login), {
      'set-cookie': `${cookieName(request)}=${login.token}; Path=${ROOT}; HttpOnly; SameSite=Strict${isEncrypted ? '; Secure' : ''}`,
    });
  }

  async #answerUser(login: Login, request: HttpRequest, name: string): Promise<HttpAnswer | undefined> {
    const { server } = this.#options;
    switch (`${request.method} ${name}`) {
      case 'POST logout':
        this.#logins.end(login);
        return json(200, {}, { 'set-cookie': `${cookieName(request)}=; Path=${ROOT}; Max-Age=0` });
      case 'POST run':
        return this.#run(login, objectOf(request.body));
      case 'POST select':
        return this.#select(login, objectOf(request.body)?.['db']);
      case 'POST hot-keys': {
        const found = await watchHotKeys(login.account, server);
        return typeof found === 'string' ? json(403, { error: found }) : json(200, found);
      }
      case 'GET directives':
        return json(
          200,
          DIRECTIVE_NAMES.filter((one) => !directive(one).hidden).map((one) => {
            const { group, docs, runtime, scope, fixed, sensitive, defaultValue, format } = directive(one);
            return {
              name: one,
              group,
              docs,
              canChange: runtime && !fixed,
              replicated: scope === 'replicated',
              fixed,
              sensitive,
              defaultText: format(defaultValue),
            };
          }),
        );
      case 'GET clients':
        return this.#clientsOfAll(login);
      case 'GET snapshots':
        return this.#snapshots(login);
      case 'GET slow':
        return this.#slowOfAll(login);
      case 'GET samples':
      case 'GET alerts': {
        // Charts and alerts show data of INFO, so they need its permission.
        const [info] = await login.ask([['INFO', 'server']]);
        if (info?.kind === 'error') return json(403, { error: info.text });
        const { query } = request;
        if (name === 'alerts') return json(200, await new Promise((resolve) => server.alerts.gather(resolve)));
        const others = query.has('others')
          ? await this.#askOthers(SAMPLES, query.toString(), { waitMs: SAMPLES_MS_MAX })
          : {};
        return json(200, { ...this.#samples(query), ...others });
      }
      default:
        return this.#answerKeyBrowser(login, request, name);
    }
  }

  async #answerKeyBrowser(login: Login, request: HttpRequest, name: string): Promise<HttpAnswer | undefined> {
    const body = objectOf(request.body) ?? {};
    const readOnly = this.#readOnly;
    switch (`${request.method} ${name}`) {
      case 'POST may':
        return jsonOfPair(this.#keyWrites.may(login, body));
      case 'GET write-id':
        return json(200, this.#keyWrites.newId(login));
      case 'POST write':
        return jsonOfPair(await this.#keyWrites.write(login, body, readOnly));
      case 'POST key-history':
        return jsonOfPair(await this.#keyHistory.changes(login, body));
      case 'POST past-value':
        return jsonOfPair(await this.#keyHistory.content(login, body));
      case 'POST bring-back':
        if (readOnly !== undefined) return json(400, { error: `Bringing a key back writes, and ${readOnly}.` });
        return jsonOfPair(await this.#keyHistory.bringBack(login, body));
      case 'GET replay':
        return json(200, this.#keyHistory.progress(login));
      case 'POST replay-stop':
        this.#keyHistory.stop(login);
        return json(200, {});
      default:
        return undefined;
    }
  }

  /** Tells the command line whether the user can use a database. Each later request names its own. */
  async #select(login: Login, db: unknown): Promise<HttpAnswer> {
    if (!isCount(db)) return json(400, { error: 'A database must be a whole number.' });
    return json(200, { replies: (await login.ask([['SELECT', String(db)]], db)).map(jsonOf) });
  }

  async #snapshots(login: Login): Promise<HttpAnswer> {
    const [reply] = await login.ask([['HOLDFAST', 'SNAPSHOTS']]);
    if (reply?.kind === 'error') return json(403, { error: reply.text });
    return json(200, (await this.#options.listSnapshots?.()) ?? { snapshots: [] });
  }

  get #slow(): { readonly commands: readonly object[] } {
    return { commands: slowCommands(this.#options.server.watching.logs.slow) };
  }

  /** Users are the same on all nodes, so the permission for this node's slow log holds for theirs. */
  async #slowOfAll(login: Login): Promise<HttpAnswer> {
    const [reply] = await login.ask([['SLOWLOG', 'GET', '0']]);
    if (reply?.kind === 'error') return json(403, { error: reply.text });
    return json(200, { ...this.#slow, ...(await this.#askOthers(SLOW, null)) });
  }

  /** Returns the lines of CLIENT LIST by node. No client has the id 0, so that command only checks the permission. */
  async #clientsOfAll(login: Login): Promise<HttpAnswer> {
    const [reply] = await login.ask([['CLIENT', 'LIST', 'ID', '0']]);
    if (reply?.kind === 'error') return json(403, { error: reply.text });
    const { clients, group } = this.#options.server;
    const outcome = await clients.listAll();
    const nodes = Array.from(outcome.answers, ([id, lines]) => ({
      node: group.member(id)?.name ?? String(id),
      lines: lines.map(({ text }) => text),
    }));
    return json(200, { nodes, missing: missingOf(outcome) });
  }

  #samples(query: URLSearchParams): object {
    const hours = Number(query.get('hours') ?? 0);
    return {
      fields: SAMPLE_FIELDS,
      columns: hours > 0 ? this.#history.kept(hours) : this.#history.live(Number(query.get('since') ?? 0)),
    };
  }

  /** Returns the answers by node, and the names of the members that gave none. */
  async #askOthers<Question>(
    topic: Topic<Question, object>,
    question: Question,
    options?: AskOptions,
  ): Promise<object> {
    const { group, questions } = this.#options.server;
    const outcome = await questions.outcomeOf(topic, question, options);
    const named = Array.from(
      outcome.answers,
      ([id, answer]) => [group.member(id)?.name ?? String(id), answer] as const,
    );
    return { others: Object.fromEntries(named), missing: missingOf(outcome) };
  }

  async #run(login: Login, body: Readonly<Record<string, unknown>> | undefined): Promise<HttpAnswer> {
    const question = questionOf(body);
    if (typeof question === 'string') return json(400, { error: question });
    const { commands, confirmed, db, write } = question;
    const { table } = this.#options.server;
    const noWrites = this.#readOnly ?? (write ? undefined : NOT_ALLOWED);
    const error = commands.map((args) => commandError(table, args, noWrites)).find((one) => one !== undefined);
    if (error !== undefined) return json(400, { error });
    const warning = commands.map((args) => warningOf(table, args)).find((one) => one !== undefined);
    if (warning !== undefined && !confirmed) return json(428, { error: warning });
    try {
      const replies = await login.ask(commands, db);
      return json(200, { replies: replies.map(jsonOf) });
    } catch (thrown) {
      const { message } = thrown as Error;
      if (login.isOver) return json(401, { error: message });
      // The replies were too long. A write has run all the same, so the page must not take this for a refusal.
      const hasWrites = commands.some((args) => commandError(table, args, NOT_ALLOWED) !== undefined);
      return hasWrites ? json(409, { error: `UNCERTAIN ${message}` }) : json(413, { error: message });
    }
  }
}

function questionOf(body: Readonly<Record<string, unknown>> | undefined): Question | string {
  const { commands, db = 0, write = false, confirmed = write } = body ?? {};
  if (!Array.isArray(commands) || commands.length === 0 || commands.length > COMMANDS_MAX)
    return `A request must have 1 to ${COMMANDS_MAX} commands.`;
  const parsed = commands.map(commandFromJson);
  if (!parsed.every((one) => one !== undefined)) return 'A command must be a list of strings.';
  if (typeof db !== 'number' || !Number.isInteger(db) || db < 0) return 'A database must be a whole number.';
  return { db, write: write === true, confirmed: confirmed === true, commands: parsed };
}

function objectOf(body: Uint8Array): Readonly<Record<string, unknown>> | undefined {
  try {
    const value = JSON.parse(Buffer.from(body).toString('utf8')) as unknown;
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}

function json(status: number, value: unknown, headers: Readonly<Record<string, string>> = {}): HttpAnswer {
  return {
    status,
    headers: { ...SAFE_HEADERS, 'content-type': 'application/json; charset=utf-8', ...headers },
    body: JSON.stringify(value),
  };
}

const jsonOfPair = ([status, value]: readonly [number, unknown]): HttpAnswer => json(status, value);

/** Contains the port: a host's cookies go to all its ports, and several nodes may run there. */
const cookieName = ({ localAddr }: HttpRequest): string =>
  `holdfast-${localAddr.slice(localAddr.lastIndexOf(':') + 1)}`;

function tokenOf(request: HttpRequest): string | undefined {
  const name = `${cookieName(request)}=`;
  return request.headers['cookie']
    ?.split(/;\s*/)
    .find((one) => one.startsWith(name))
    ?.slice(name.length);
}
