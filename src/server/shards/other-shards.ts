// Keeps this node in touch with the other shards. Each second it sends every one its own report, and gets back theirs
// with all that they know. So one address of any shard leads to all, and a shard whose addresses have all changed is
// found again as soon as it calls. Owns the links and the map of slots.
//
// What must hold: nothing here decides who may serve a slot; each shard's log does.
import { errorText, OperationalError } from '../../base/errors.ts';
import type { ClientSocket } from '../../base/interfaces/client-listener.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { Entropy } from '../../base/interfaces/entropy.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { SlotRange } from '../../base/slot-ranges.ts';
import type { OtherShardsApi, TextOrError } from '../../commands/shard.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import { endpointOf, shownAddress } from '../announced.ts';
import type { Config } from '../config/config.ts';
import { shardsUseTls } from '../config/directives.ts';
import { type Endpoint, endpointText } from '../config/shard-directives.ts';
import { addressOf, askNow, bulkTextOf, type DialShard, type ShardConnection, type Word } from './connection.ts';
import { ShardLogins } from './login.ts';
import { parseReports, seenAt, type ShardReport } from './report.ts';
import { type Opened, ShardLink } from './shard-link.ts';
import { ShardsFile } from './shards-file.ts';
import { SlotMap } from './slot-map.ts';

export interface OtherShardsOptions {
  readonly config: Config;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly logger: Logger;
  readonly clusterId: string;
  readonly dialShard?: DialShard;
}

/** This node's own shard. */
export interface OwnShard {
  /** Returns 'loading' until the node may speak for its shard. */
  state(): 'loading' | 'follower' | 'leader';
  report(): Promise<ShardReport>;
  slots(): readonly SlotRange[];
  /** Asks the other members what they `tell`. */
  askMembers(): Promise<Iterable<string>>;
  /** Returns the host of a client. */
  hostOf(session: number): string;
  /** Sends the replies to clients. */
  flush(): void;
}

/** Answers another shard's node, which runs on the host `from`. An error that it throws becomes the reply. */
export type ShardAnswer = (words: readonly Buffer[], from: string) => string | Promise<string>;

/** Intervals between reports: normally, and while a shard has just been lost or the first is sought. */
const REPORT_MS = 1000;
const SEEKING_MS = 100;
/** Longest wait for a connection or a reply. */
const ANSWER_MS_MAX = 3000;
/** Longest wait of a client for fresh reports. */
const BRIEF_MS = 500;
/** Election timeouts for which a lost shard is expected to have a new leader soon. */
const SEEKING_ELECTIONS = 4;
/** Silence after which a shard without slots is forgotten. It is known again once it calls. */
const FORGET_MS = 60_000;

export class OtherShards implements OtherShardsApi {
  readonly #options: OtherShardsOptions;
  readonly #own: OwnShard;
  readonly name: string;
  readonly logins: ShardLogins;
  readonly #links = new Map<string, ShardLink>();
  readonly #map = new SlotMap();
  readonly #file: ShardsFile;
  readonly #topics = new Map<string, ShardAnswer>();
  /** Exchanges under way, and the next ones, by shard or seed; '': with the own members. */
  readonly #running = new Map<string, Promise<void>>();
  readonly #queued = new Map<string, Promise<void>>();
  /** Seeds that have answered since the start. */
  readonly #answered = new Set<Endpoint>();
  /** Shards and seeds whose failure has been logged. */
  readonly #warned = new Set<string>();
  readonly #startedMs: number;
  #reportedMs = -Infinity;
  #led = false;
  /** Another shard has answered since the start. */
  #hasMet = false;

  constructor(options: OtherShardsOptions, own: OwnShard) {
    const { clock, config, entropy } = options;
    this.#options = options;
    this.#own = own;
    this.name = config.values.shard;
    this.logins = new ShardLogins(this.name, config.values['cluster-secret'], entropy);
    this.#startedMs = clock.monotonicMs();
    this.#file = new ShardsFile(options);
    for (const report of this.#file.load()) this.#take(report, false);
    this.answerWith('report', async (words, from) => {
      for (const report of parseReports(words[0]?.toString('utf8') ?? '', from)) this.#take(seenAt(report, from), true);
      return JSON.stringify([await this.#own.report(), ...this.#worthTelling]);
    });
  }

  // --- what is known

  get reports(): ShardReport[] {
    return [...this.#links.values()].map(({ report }) => report).sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  get knownNames(): Iterable<string> {
    return this.#links.keys();
  }

  /** Returns the names of the other shards; undefined until a seed or a remembered address has answered. */
  names(): string[] | undefined {
    const isAlone = this.#links.size === 0 && this.#options.config.values['shard-seeds'].length === this.#answered.size;
    return this.#hasMet || isAlone ? this.reports.map(({ name }) => name) : undefined;
  }

  report(name: string): ShardReport | undefined {
    return this.#links.get(name)?.report;
  }

  isLed(name: string): boolean {
    const link = this.#links.get(name);
    return link !== undefined && link.lostMs === undefined;
  }

  get isSeeking(): boolean {
    const { values } = this.#options.config;
    const sinceMs = this.#options.clock.monotonicMs() - SEEKING_ELECTIONS * values['election-timeout-ms'];
    if (this.#links.size === 0) return values['shard-seeds'].length > this.#answered.size && this.#startedMs > sinceMs;
    return [...this.#links.values()].some(({ lostMs }) => lostMs !== undefined && lostMs > sinceMs);
  }

  slotsOf(name: string): readonly SlotRange[] {
    return this.#currentMap().slotsOf(name);
  }

  #currentMap(): SlotMap {
    const oldestFirst = [...this.#links.values()].sort((a, b) => a.reportedMs - b.reportedMs);
    this.#map.update([...oldestFirst.map(({ report }) => report), { name: this.name, slots: this.#own.slots() }]);
    return this.#map;
  }

  /** Returns the error for a slot that is not this shard's. `goneTo`: the shard that this one gave it to. */
  redirect(slot: number, socket: ClientSocket | undefined, goneTo?: string): string {
    const owner = this.#map.ownerOf(slot);
    const report = this.report(owner === undefined || owner === this.name ? (goneTo ?? '') : owner);
    if (report === undefined) return 'CLUSTERDOWN Hash slot not served';
    const { leader, members, reporter } = seenAt(report, addressOf(socket?.localAddr ?? '').host);
    const member = members.find(({ id }) => id === (leader || reporter)) ?? members[0]!;
    const { host, port } = endpointOf(
      shownAddress(member, 'cluster', this.#options.config.values),
      socket?.isTls === true,
    );
    return `MOVED ${slot} ${host}:${port}`;
  }

  /** Leaves out lost shards without slots: told on, they would never be forgotten. */
  get #worthTelling(): ShardReport[] {
    return this.reports.filter(({ name, slots }) => slots.length > 0 || this.isLed(name));
  }

  /** Returns what this node knows, for the other members of its shard: other shards call only the leader. */
  tell(): string {
    return JSON.stringify(this.#worthTelling);
  }

  #take(report: ShardReport, isDirect: boolean): void {
    const { name, clusterId } = report;
    if (name === this.name) {
      if (isDirect && clusterId !== this.#options.clusterId && this.#isFirstFault(name))
        this.#options.logger.warn(
          { shard: name, cluster: clusterId },
          "another cluster has this shard's name; it is ignored",
        );
      return;
    }
    let link = this.#links.get(name);
    if (link === undefined) {
      link = new ShardLink(report, {
        isTls: shardsUseTls(this.#options.config.values),
        open: (at) => this.#open(at),
        monotonicMs: () => this.#options.clock.monotonicMs(),
      });
      this.#links.set(name, link);
    }
    link.take(report, isDirect);
  }

  #isFirstFault(name: string): boolean {
    return !this.#warned.has(name) && this.#warned.add(name).has(name);
  }

  // --- asking

  async ask(name: string, words: readonly Word[]): Promise<RespValue> {
    return (await this.#link(name).ask(words)).reply;
  }

  async connect(name: string): Promise<ShardConnection> {
    const { connection } = await this.#link(name).connect();
    connection.limitSilence(0);
    return connection;
  }

  #link(name: string): ShardLink {
    const link = this.#links.get(name);
    if (link !== undefined) return link;
    throw new OperationalError('PEER', `shard ${this.name} knows no other shard named '${name.slice(0, 128)}'`);
  }

  async #open(at: Endpoint): Promise<Opened> {
    const { dialShard } = this.#options;
    if (dialShard === undefined) throw new OperationalError('PEER', 'this node cannot connect to other servers');
    const connection = await dialShard(at, ANSWER_MS_MAX);
    connection.limitSilence(ANSWER_MS_MAX);
    try {
      return { connection, at, shard: await this.logins.logIn(connection) };
    } catch (thrown) {
      connection.close();
      throw thrown;
    }
  }

  // --- answering

  answerWith(topic: string, answer: ShardAnswer): void {
    this.#topics.set(topic, answer);
  }

  answer(topic: string, words: readonly Buffer[], session: number, done: (answer: TextOrError) => void): void {
    const answer = this.#topics.get(topic);
    if (answer === undefined) done({ error: `ERR unknown topic '${topic.slice(0, 128)}'` });
    else void this.#deliver(() => answer(words, this.#own.hostOf(session)), done);
  }

  describe(done: (answer: TextOrError) => void): void {
    void this.#deliver(async () => {
      await this.refreshBriefly();
      const others = this.reports.map((report) => (this.isLed(report.name) ? report : { ...report, leader: 0 }));
      return JSON.stringify([await this.#own.report(), ...others]);
    }, done);
  }

  async #deliver(make: () => string | Promise<string>, done: (answer: TextOrError) => void): Promise<void> {
    let answer: TextOrError;
    try {
      answer = await make();
    } catch (thrown) {
      answer = { error: `ERR ${errorText(thrown)}` };
    }
    done(answer);
    this.#own.flush();
  }

  // --- exchanging reports

  /** Asks all shards, but does not wait long for one that is silent. */
  refreshBriefly(): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.after(BRIEF_MS, resolve);
      void this.refresh().then(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  async refresh(): Promise<void> {
    await Promise.all([...this.#links].map(([name, link]) => this.#inTurn(name, () => this.#exchange(link))));
  }

  announce(): void {
    this.#reportedMs = this.#options.clock.monotonicMs();
    void this.refresh();
    const isAnyLost = this.#links.size === 0 || [...this.#links.values()].some(({ lostMs }) => lostMs !== undefined);
    if (isAnyLost) void this.#inTurn('', () => this.#hearMembers());
    // Seeds that have answered are called again only once a new leader is overdue: they may lead elsewhere by now.
    const needsAll = isAnyLost && !this.isSeeking;
    const { values } = this.#options.config;
    const members = this.reports.flatMap((report) => report.members);
    const linked = new Set(members.map((member) => endpointText(endpointOf(member, shardsUseTls(values)))));
    for (const seed of values['shard-seeds']) {
      const address = endpointText(seed);
      if (needsAll || !(this.#answered.has(seed) || linked.has(address)))
        void this.#inTurn(address, () => this.#greet(seed));
    }
  }

  /** Runs `exchange` after the running one for the same name. All who ask meanwhile share that run. */
  #inTurn(name: string, exchange: () => Promise<void>): Promise<void> {
    const running = this.#running.get(name);
    if (running === undefined) {
      const run = exchange().finally(() => this.#running.delete(name));
      this.#running.set(name, run);
      return run;
    }
    const queued =
      this.#queued.get(name) ??
      running.then(() => {
        this.#queued.delete(name);
        return this.#inTurn(name, exchange);
      });
    this.#queued.set(name, queued);
    return queued;
  }

  async #question(): Promise<Word[]> {
    return ['HOLDFAST', 'SHARDASK', 'report', JSON.stringify([await this.#own.report()])];
  }

  /** Returns the report that the answering node made itself. */
  #takeAnswer(reply: RespValue, at: Endpoint): ShardReport | undefined {
    const reports = parseReports(bulkTextOf(reply, endpointText(at)), endpointText(at));
    reports.forEach((report, i) => this.#take(seenAt(report, at.host), i === 0));
    this.#currentMap();
    this.#hasMet ||= reports[0]?.name !== this.name;
    return reports[0];
  }

  async #exchange(link: ShardLink): Promise<void> {
    const { name } = link.report;
    try {
      const { reply, at } = await link.ask(await this.#question());
      const report = this.#takeAnswer(reply, at);
      if (report?.reporter === report?.leader) {
        link.find();
        if (this.#warned.delete(name)) this.#options.logger.info({ shard: name }, 'the shard answers again');
        return;
      }
      link.lose();
    } catch (thrown) {
      link.lose();
      if (!this.isSeeking && this.#isFirstFault(name))
        this.#options.logger.warn(
          { shard: name, error: errorText(thrown) },
          'another shard does not answer; will retry',
        );
    }
  }

  async #hearMembers(): Promise<void> {
    try {
      for (const json of await this.#own.askMembers())
        for (const report of parseReports(json, 'a member')) this.#take(report, false);
    } catch (thrown) {
      this.#options.logger.debug({ error: errorText(thrown) }, "a member's list of shards was ignored");
    }
  }

  async #greet(seed: Endpoint): Promise<void> {
    try {
      const { connection } = await this.#open(seed);
      try {
        this.#takeAnswer(await askNow(connection, await this.#question()), seed);
      } finally {
        connection.close();
      }
      this.#answered.add(seed);
    } catch (thrown) {
      const address = endpointText(seed);
      if (this.#links.size === 0 && !this.isSeeking && this.#isFirstFault(address))
        this.#options.logger.warn(
          { seed: address, error: errorText(thrown) },
          'a shard seed does not answer; will retry',
        );
    }
  }

  stateChanged(): void {
    const leads = this.#own.state() === 'leader';
    if (leads && !this.#led) this.announce();
    this.#led = leads;
  }

  cron(nowMs: number): void {
    this.stateChanged();
    if (this.#own.state() === 'loading' || nowMs - this.#reportedMs < (this.isSeeking ? SEEKING_MS : REPORT_MS)) return;
    for (const [name, link] of this.#links) {
      if (link.report.slots.length > 0 || nowMs - (link.lostMs ?? nowMs) < FORGET_MS) continue;
      link.retire();
      this.#links.delete(name);
      this.#warned.delete(name);
      this.#options.logger.info({ shard: name }, 'forgot a shard that has no slots and does not answer');
    }
    this.#currentMap();
    this.#file.save(this.reports, nowMs);
    this.announce();
  }
}
