// Clients of the job queues. A worker draws a node and a habit for each connection.
import type { Prng } from '../../../src/base/prng.ts';
import { plain, ReplyParser } from '../../../src/resp/reply-parser.ts';
import { TAKE_DUE } from '../../server/pops/scripts.ts';
import type { Plain } from '../checkers/model.ts';
import type { Life } from '../node.ts';
import type { Simulator } from '../simulator.ts';
import { Violation } from '../trace.ts';
import { encodeCommand } from '../workload.ts';
import { CELERY_LISTS, IDLE_LIST, IDLE_SORTED_SET, type Ledger, LISTS, Route, SORTED_SETS } from './ledger.ts';
import { type Reader, Tcp } from './tcp.ts';

/** Silence after which a client closes its connection. */
const PATIENCE_MS = 2500;
/** Longer than a leader waits for a silent node. */
const LONG_PAUSE_MS = 12_000;

/** Surroundings that the clients share. */
export interface Site {
  readonly sim: Simulator;
  readonly prng: Prng;
  readonly ledger: Ledger;
  /** Connections whose node's process still runs. */
  readonly routes: Set<Route>;
  readonly isStopped: () => boolean;
}

/** Connection to a node, with the commands that wait for their replies. */
export class Connection implements Reader {
  readonly route: Route;
  readonly tcp: Tcp;
  /** Called once, when the client has closed its socket. */
  onLeft: () => void = () => undefined;
  readonly #site: Site;
  readonly #parser = new ReplyParser();
  readonly #waiting: ((reply: Plain) => void)[] = [];
  #patientUntilMs = 0;

  /** Connects to any node that serves; undefined if there is none. */
  static open(site: Site, windowBytes = Infinity): Connection | undefined {
    const lives = site.sim.nodes.flatMap(({ life }) => (life?.serves === true ? [life] : []));
    return lives.length === 0 ? undefined : new Connection(site, site.prng.pick(lives), windowBytes);
  }

  constructor(site: Site, life: Life, windowBytes = Infinity) {
    this.#site = site;
    this.route = new Route(site.ledger, life);
    this.tcp = this.route.tcp = new Tcp(life, site.prng, windowBytes, this.route, this);
    site.routes.add(this.route);
  }

  trace(text: string): void {
    this.#site.sim.trace(`w${this.tcp.id} n${this.tcp.life.node.id} ${text}`);
  }

  /** Runs `task` later, unless the client has left by then. */
  after(delayMs: number, task: () => void): void {
    this.#site.sim.scheduler.after(delayMs, () => this.tcp.hasLeft || task());
  }

  /** Sends the commands in one chunk. */
  send(commands: readonly (readonly string[])[], onReply: (reply: Plain) => void): void {
    this.trace(`→ ${commands.map((args) => args.join(' ')).join(' | ')}`);
    this.#waiting.push(...commands.map(() => onReply));
    this.tcp.send(commands.map(encodeCommand).join(''));
    this.bePatient(PATIENCE_MS);
  }

  bePatient(ms: number): void {
    const untilMs = this.#site.sim.scheduler.nowMs + ms;
    if (untilMs <= this.#patientUntilMs) return;
    this.#patientUntilMs = untilMs;
    this.after(ms, () => {
      if (this.#patientUntilMs === untilMs && this.#waiting.length > 0) this.leave();
    });
  }

  readLater(ms: number): void {
    this.tcp.stopReading();
    this.bePatient(ms + PATIENCE_MS);
    this.after(ms, () => this.tcp.readOn());
  }

  leave(how: 'leave' | 'abort' = 'leave'): void {
    if (this.tcp.hasLeft) return;
    this.trace(`${how}s`);
    this.tcp[how]();
    this.onLeft();
  }

  read(bytes: Uint8Array): void {
    this.#parser.feed(bytes);
    for (let value = this.#parser.next(); value !== undefined; value = this.#parser.next()) {
      const reply = plain(value) as Plain;
      this.trace(`← ${JSON.stringify(reply).slice(0, 80)}`);
      const onReply = this.#waiting.shift();
      if (onReply === undefined) throw new Violation('protocol', `nobody has asked for ${JSON.stringify(reply)}`);
      onReply(reply);
    }
  }

  ended(): void {
    this.trace('is closed');
    this.leave();
  }
}

/** Pushes a few jobs every `gapMs` on average, without waiting for the replies. */
export function produce(site: Site, gapMs: number, former?: Connection): void {
  const { prng, sim } = site;
  if (site.isStopped()) return former?.leave();
  if (prng.chance(0.05)) former?.leave();
  const connection = former?.tcp.hasLeft === false ? former : Connection.open(site);
  if (connection !== undefined) push(site, connection, prng.pick([...LISTS, ...SORTED_SETS]));
  sim.scheduler.after(2 * gapMs * prng.unit(), () => produce(site, gapMs, connection));
}

export function push({ ledger, prng }: Site, connection: Connection, key: string, then?: () => void): void {
  const jobs = Array.from({ length: 1 + prng.below(5) }, () => ledger.newJob(key));
  const args = [...SORTED_SETS, IDLE_SORTED_SET].includes(key)
    ? ['ZADD', key, ...jobs.flatMap((job) => [String(prng.below(8) / 2), job])]
    : [prng.pick(['LPUSH', 'RPUSH']), key, ...jobs];
  connection.send([args], (reply) => {
    if (typeof reply === 'number') ledger.pushed(args);
    then?.();
  });
}

/** Connects a worker that waits for one of the idle keys, and leaves after its reply. */
export function waitIdly(site: Site, life: Life): void {
  const connection = new Connection(site, life);
  const pop = site.prng.pick([
    ['BLPOP', IDLE_LIST, '0'],
    ['BRPOP', IDLE_LIST, '0'],
    ['BLMPOP', '0', '1', IDLE_LIST, 'LEFT', 'COUNT', '2'],
    ['BZPOPMIN', IDLE_SORTED_SET, '0'],
    ['BZPOPMAX', IDLE_SORTED_SET, '0'],
    ['BZMPOP', '0', '1', IDLE_SORTED_SET, 'MAX', 'COUNT', '2'],
  ]);
  connection.send([pop], (reply) => {
    site.ledger.received(connection.route, reply);
    connection.leave();
  });
  if (site.prng.chance(0.5)) connection.bePatient(LONG_PAUSE_MS + PATIENCE_MS);
}

/** Keys that a command takes from. So each key is either always covered by `reliable-pops`, or never. */
function keysOf(command: string): string[] {
  if (command === 'EVAL') return ['schedule', 'plain:zset'];
  if (command.includes('Z')) return ['rq:queue:zset', 'plain:zset'];
  return ['rq:queue:list', 'plain:list', command === 'BRPOP' ? 'queue:default' : 'coupon:queue:1'];
}

function anyPop(prng: Prng): string[] {
  const isList = prng.chance(0.65);
  const keys = (command: string): string[] => prng.shuffle(keysOf(command)).slice(0, 1 + prng.below(3));
  const [name, end] = isList
    ? prng.pick([
        ['LPOP', 'LEFT'],
        ['RPOP', 'RIGHT'],
      ] as const)
    : prng.pick([
        ['ZPOPMIN', 'MIN'],
        ['ZPOPMAX', 'MAX'],
      ] as const);
  if (!isList && prng.chance(0.4)) return ['EVAL', TAKE_DUE, '1', keys('EVAL')[0]!, String(prng.below(5))];
  const [count, timeout] = [String(1 + prng.below(3)), prng.pick(['0.05', '0.3', '0.3', '0'])];
  if (isList && prng.chance(0.35)) return ['BRPOP', ...(prng.chance(0.6) ? CELERY_LISTS : ['queue:default']), timeout];
  const multiple = isList ? 'LMPOP' : 'ZMPOP';
  const [some, blocking] = [keys(name), [`B${name}`, ...keys(`B${name}`), timeout]];
  const rest = [String(some.length), ...some, end, 'COUNT', count];
  return prng.pick([
    [name, some[0]!],
    [name, some[0]!, count],
    [multiple, ...rest],
    blocking,
    blocking,
    [`B${multiple}`, timeout, ...rest],
  ]);
}

const HABITS = [
  'stays',
  'stays',
  'closes',
  'half-closes',
  'quits',
  'gives up',
  'resets',
  'reads slowly',
  'is killed',
] as const;
type Habit = (typeof HABITS)[number];

export class Worker {
  /** True once the worker has stopped. */
  isDone = false;
  readonly #site: Site;

  constructor(site: Site) {
    this.#site = site;
  }

  connect(): void {
    const site = this.#site;
    const { prng, sim } = site;
    this.isDone = site.isStopped();
    if (this.isDone) return;
    const again = (): void => void sim.scheduler.after(prng.unit() * 100, () => this.connect());
    const habit = prng.pick(HABITS);
    const isNarrow = prng.chance(habit === 'reads slowly' ? 0.8 : 0.15);
    const connection = Connection.open(site, isNarrow ? 4 + prng.below(60) : Infinity);
    if (connection === undefined) return again();
    connection.onLeft = again;
    connection.trace(habit);
    this.#round(connection, habit, prng.chance(0.5) ? 1 : 4, habit === 'stays' ? 1 + prng.below(12) : 1);
  }

  /** Sends up to `depth` pops, in one chunk or one by one, and goes on when all are answered. */
  #round(connection: Connection, habit: Habit, depth: number, rounds: number): void {
    const { ledger, prng } = this.#site;
    const pops = Array.from({ length: 1 + prng.below(depth) }, () => anyPop(prng));
    if (habit === 'quits') pops.push(['QUIT']);
    let unanswered = pops.length;
    const onReply = (reply: Plain): void => {
      ledger.received(connection.route, reply);
      if (--unanswered > 0) return;
      if (habit === 'closes') return connection.leave();
      connection.after(prng.unit() * (prng.chance(0.05) ? 1500 : 40), () => {
        if (rounds > 1 && !this.#site.isStopped()) this.#round(connection, habit, depth, rounds - 1);
        else connection.leave(habit === 'resets' ? 'abort' : 'leave');
      });
    };
    const send = (): void => {
      connection.send(pops.splice(0, prng.chance(0.5) ? 1 : depth + 1), onReply);
      if (pops.length > 0) connection.after(prng.unit() * 10, send);
      else if (habit === 'half-closes') connection.tcp.shutDown();
    };
    send();
    this.#disturb(connection, habit);
  }

  #disturb(connection: Connection, habit: Habit): void {
    const { prng } = this.#site;
    const { life } = connection.tcp;
    const soonMs = prng.unit() * prng.pick([1, 10, 100]);
    if (habit === 'gives up') connection.after(soonMs, () => connection.leave());
    else if (habit === 'resets' && prng.chance(0.7)) connection.after(soonMs, () => connection.leave('abort'));
    else if (habit === 'reads slowly') {
      const pauseMs = prng.chance(0.02) ? LONG_PAUSE_MS : prng.unit() * prng.pick([100, 1500]);
      connection.readLater(pauseMs);
      if (prng.chance(0.3)) connection.after(prng.unit() * pauseMs, () => connection.leave());
    } else if (habit === 'is killed')
      // This is what CLIENT KILL does.
      life.engineThread.post(soonMs, () => {
        for (const session of life.server.sessions.values()) if (session.socket === connection.tcp) session.close();
        life.server.flush();
      });
  }
}
