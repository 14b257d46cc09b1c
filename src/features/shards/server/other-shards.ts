// Keeps this node in touch with the other shards. Each second it sends every one its own report, and gets back theirs
// with all that they know. So one address of any shard leads to all, and a shard whose addresses have all changed is
// found again as soon as it calls. Owns the links and the map of slots.
//
// What must hold:
// - Nothing here decides who may serve a slot; each shard's log does.
// - Clients, publications and users go only to the clusters that are this one's shards (listed-shards.ts).
// - A shard below the floor gets no work: no step of a move, item or publication. Reports and the roster's questions go
//   on, since they show when it has risen, and keep a second cluster from serving its slots.
import { clusterSecretsOf } from '../../../base/cluster-secrets.ts';
import { addressOf, type Endpoint, endpointText } from '../../../base/endpoint.ts';
import { errorText, OperationalError } from '../../../base/errors.ts';
import type { ClientSocket } from '../../../base/interfaces/client-listener.ts';
import type { Clock } from '../../../base/interfaces/clock.ts';
import type { Entropy } from '../../../base/interfaces/entropy.ts';
import type { Logger } from '../../../base/interfaces/logger.ts';
import { begun, type Job } from '../../../base/job.ts';
import { isUnknownTopic, UNKNOWN_TOPIC } from '../../../base/refusals/frozen-link.ts';
import type { SlotRange } from '../../../base/slot-ranges.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';
import { endpointOf, shownAddress } from '../../../server/announced.ts';
import { seenAt } from '../../../server/cluster-report.ts';
import type { Config } from '../../../server/config/config.ts';
import { isKnownByTlsPort } from '../../../server/config/directives.ts';
import type { Connection, Dial, Arg } from '../../../server/links/connection.ts';
import { whyClusterTooOld } from '../../../server/links/floor.ts';
import { runJob, type TaskHost } from '../../../server/links/jobs.ts';
import type { OtherShardsApi, TextOrError } from '../machine/api.ts';
import { areRelated, clusterKey, holdersOf, type ShardId } from '../machine/lines.ts';
import type { Roster } from '../machine/roster.ts';
import { listedShards } from './listed-shards.ts';
import { ShardLogins } from './login.ts';
import { askNow, bulkTextOf } from './replies.ts';
import { idOf, parseReports, type ShardReport, whyShardTooOld } from './report.ts';
import { type Opened, ShardLink } from './shard-link.ts';
import { ShardsFile } from './shards-file.ts';
import { SlotMap } from './slot-map.ts';
import { Turns } from './turns.ts';

interface OtherShardsOptions {
  readonly config: Config;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly logger: Logger;
  readonly clusterId: string;
  readonly dial?: Dial | undefined;
}

/** This node's own shard. */
export interface OwnShard {
  /** Returns 'loading' until the node may speak for its shard. */
  state(): 'loading' | 'follower' | 'leader';
  report(): Job<ShardReport>;
  slots(): readonly SlotRange[];
  roster(): Roster;
  id(): string;
  /** Asks the other members for their `knownReports`. */
  askMembers(): Job<Iterable<string>>;
  /** Returns the host of a client. */
  hostOf(session: number): string;
}

/** Answers another shard's node, which runs on the host `from`. An error that it throws becomes the reply. */
export type ShardAnswer = (args: readonly Buffer[], from: string) => string | Job<string>;

function* answering(answer: ShardAnswer, args: readonly Buffer[], from: string): Job<string> {
  const given = answer(args, from);
  return typeof given === 'string' ? given : yield* given;
}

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
  readonly #server: TaskHost;
  readonly #options: OtherShardsOptions;
  readonly #own: OwnShard;
  readonly name: string;
  readonly logins: ShardLogins;
  /** Links to all known clusters, by `clusterKey`. */
  readonly #links = new Map<string, ShardLink>();
  /** Links to the clusters that are shards, by name, and the roster's lines by which they were chosen. */
  #listing: { readonly lines: unknown; readonly links: ReadonlyMap<string, ShardLink> } | undefined;
  readonly #map = new SlotMap();
  readonly #file: ShardsFile;
  readonly #topics = new Map<string, ShardAnswer>();
  /** Exchanges by shard or seed; '': with the own members. */
  readonly #turns: Turns;
  /** Seeds that have answered since the start. */
  readonly #answered = new Set<Endpoint>();
  /** Shards and seeds whose failure has been logged, and refusals that have. */
  readonly #warned = new Set<string>();
  readonly #startedMs: number;
  #reportedMs = -Infinity;
  #led = false;
  /** Another shard has answered since the start. */
  #hasMet = false;

  constructor(server: TaskHost & { readonly options: OtherShardsOptions }, own: OwnShard) {
    const { options } = server;
    const { clock, config, entropy } = options;
    this.#server = server;
    this.#options = options;
    this.#turns = new Turns(server);
    this.#own = own;
    this.name = config.values.shard;
    this.logins = new ShardLogins(this.name, clusterSecretsOf(config.values), entropy);
    this.#startedMs = clock.monotonicMs();
    this.#file = new ShardsFile(options);
    for (const report of this.#file.load()) this.#take(report, false);
    this.answerWith('report', (args, from) => this.#answerReport(args, from));
    this.answerWith('cluster', () => own.id());
  }

  // --- what is known

  /** Includes the successor of this cluster, if it was replaced. */
  get #listed(): ReadonlyMap<string, ShardLink> {
    const roster = this.#own.roster();
    if (this.#listing?.lines !== roster.lines) {
      const known = [...this.#links.values()].filter(({ report }) => !this.#isOwn(report));
      this.#listing = { lines: roster.lines, links: listedShards(this.name, roster, known) };
    }
    return this.#listing.links;
  }

  get reports(): ShardReport[] {
    return [...this.#listed.values()].map(({ report }) => report).sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  get knownNames(): Iterable<string> {
    return this.#listed.keys();
  }

  get #hasPolled(): boolean {
    return this.#hasMet || (this.#links.size === 0 && this.hasAllSeeds);
  }

  /** Returns the names of the other shards; undefined until a seed or a remembered address has answered. */
  names(): string[] | undefined {
    return this.#hasPolled ? this.reports.map(({ name }) => name) : undefined;
  }

  clusters(): ShardId[] | undefined {
    const all = Array.from(this.#links.values(), ({ report }) => ({ name: report.name, id: idOf(report) }));
    return this.#hasPolled || all.length > 0 ? all : undefined;
  }

  get hasAllSeeds(): boolean {
    return this.#unmetSeeds.length === 0;
  }

  get #unmetSeeds(): Endpoint[] {
    const { values } = this.#options.config;
    const members = [...this.#listed.values()].flatMap(({ report }) => report.members);
    const linked = new Set(members.map((member) => endpointText(endpointOf(member, isKnownByTlsPort(values)))));
    return values['shard-seeds'].filter((seed) => !this.#answered.has(seed) && !linked.has(endpointText(seed)));
  }

  report(name: string): ShardReport | undefined {
    return this.#listed.get(name)?.report;
  }

  whyTooOld(name: string): string | undefined {
    const report = this.report(name);
    return report && whyShardTooOld(report);
  }

  isLed(name: string): boolean {
    const link = this.#listed.get(name);
    return link !== undefined && link.lostMs === undefined;
  }

  get isSeeking(): boolean {
    const { values } = this.#options.config;
    const sinceMs = this.#options.clock.monotonicMs() - SEEKING_ELECTIONS * values['election-timeout-ms'];
    if (this.#listed.size === 0) return values['shard-seeds'].length > this.#answered.size && this.#startedMs > sinceMs;
    return [...this.#listed.values()].some(({ lostMs }) => lostMs !== undefined && lostMs > sinceMs);
  }

  slotsOf(name: string): readonly SlotRange[] {
    return this.#currentMap().slotsOf(name);
  }

  #currentMap(): SlotMap {
    const oldestFirst = [...this.#listed.values()].sort((a, b) => a.reportedMs - b.reportedMs);
    this.#map.update([...oldestFirst.map(({ report }) => report), { name: this.name, slots: this.#own.slots() }]);
    return this.#map;
  }

  /** Returns the error for a slot that is not this shard's. `goneTo`: the shard that this one gave it to. */
  redirect(slot: number, socket: ClientSocket | undefined, goneTo?: string): string {
    const owner = this.#map.ownerOf(slot);
    const report = (owner === undefined ? undefined : this.report(owner)) ?? this.report(goneTo ?? '');
    if (report === undefined) return 'CLUSTERDOWN Hash slot not served';
    const { leader, members, reporter } = seenAt(report, addressOf(socket?.localAddr ?? '').host);
    const member = members.find(({ id }) => id === (leader || reporter)) ?? members[0]!;
    const { host, port } = endpointOf(
      shownAddress(member, 'cluster', this.#options.config.values),
      socket?.isTls === true,
    );
    return `MOVED ${slot} ${host}:${port}`;
  }

  /** Returns true for a silent cluster that no slot depends on. Told on, it would never be forgotten. */
  #isDispensable(link: ShardLink): boolean {
    return link.lostMs !== undefined && (link.report.slots.length === 0 || !this.#isListed(link));
  }

  /** A copy lists no shard, but must not forget them. */
  #isListed(link: ShardLink): boolean {
    const { name } = link.report;
    return this.#listed.get(name) === link || this.#own.roster().holderOf(name) === idOf(link.report);
  }

  #isRelated({ lines = [] }: ShardReport): boolean {
    return areRelated(this.#own.roster().lines, lines);
  }

  get #reportsToShare(): ShardReport[] {
    const links = [...this.#links.values()].filter((link) => !this.#isDispensable(link));
    return links.map(({ report }) => report).filter((report) => this.#isRelated(report));
  }

  /** Returns what this node knows, for the other members of its shard: other shards call only the leader. */
  knownReports(): string {
    return JSON.stringify(this.#reportsToShare);
  }

  /** Others may still tell of this cluster as it was before it became a shard. */
  #isOwn(report: ShardReport): boolean {
    return report.name === this.name && [this.#options.clusterId, this.#own.id()].includes(idOf(report));
  }

  /** A node that is behind its log does not know its cluster's id, so it may have taken that cluster for another. */
  #dropOwnLink(): void {
    const key = clusterKey({ name: this.name, id: this.#own.id() });
    this.#links.get(key)?.retire();
    this.#links.delete(key);
  }

  #take(report: ShardReport, isDirect: boolean): void {
    if (this.#isOwn(report)) return;
    const [name, id] = [report.name, idOf(report)];
    this.#listing = undefined;
    let link = this.#links.get(clusterKey({ name, id }));
    if (link === undefined) {
      link = new ShardLink(report, {
        server: this.#server,
        isTls: isKnownByTlsPort(this.#options.config.values),
        open: (at) => this.#open(at),
        monotonicMs: () => this.#options.clock.monotonicMs(),
      });
      this.#links.set(clusterKey({ name, id }), link);
    }
    link.take(report, isDirect);
  }

  #isFirstError(name: string): boolean {
    return !this.#warned.has(name) && this.#warned.add(name).has(name);
  }

  // --- asking

  *ask(name: string | ShardId, args: readonly Arg[]): Job<RespValue> {
    return (yield* this.#link(name).ask(args)).reply;
  }

  *connect(name: string | ShardId): Job<Connection> {
    const { connection } = yield* this.#link(name).connect();
    connection.limitSilence(0);
    return connection;
  }

  #link(shard: string | ShardId): ShardLink {
    const link = typeof shard === 'string' ? this.#listed.get(shard) : this.#links.get(clusterKey(shard));
    const tooOld = typeof shard === 'string' ? this.whyTooOld(shard) : undefined;
    if (tooOld !== undefined) throw new OperationalError('PEER', tooOld);
    if (link !== undefined) return link;
    const what = typeof shard === 'string' ? `a shard named '${shard.slice(0, 128)}'` : `the cluster ${shard.id}`;
    throw new OperationalError('PEER', `shard ${this.name} knows no address of ${what}; check shard-seeds`);
  }

  *#open(at: Endpoint): Job<Opened> {
    const { config, dial } = this.#options;
    if (dial === undefined) throw new OperationalError('PEER', 'this node cannot connect to other servers');
    const connection = dial(endpointText(at), {
      isTls: isKnownByTlsPort(config.values),
      connectMsMax: ANSWER_MS_MAX,
      silenceMsMax: ANSWER_MS_MAX,
    });
    try {
      const shard = yield* this.logins.logIn(connection);
      const reply = yield* askNow(connection, ['HOLDFAST', 'SHARDASK', 'cluster']);
      if (reply.kind === 'error' && isUnknownTopic(reply.text))
        throw new OperationalError('PEER', whyClusterTooOld(`shard ${shard}`, undefined)!);
      return { connection, at, shard, id: bulkTextOf(reply, connection.address) };
    } catch (thrown) {
      connection.close();
      throw thrown;
    }
  }

  // --- answering

  answerWith(topic: string, answer: ShardAnswer): void {
    this.#topics.set(topic, answer);
  }

  answer(topic: string, args: readonly Buffer[], session: number, done: (answer: TextOrError) => void): void {
    const answer = this.#topics.get(topic);
    if (answer === undefined) done({ error: `${UNKNOWN_TOPIC} '${topic.slice(0, 128)}'` });
    else this.#deliver(answering(answer, args, this.#own.hostOf(session)), done);
  }

  *#answerReport(args: readonly Buffer[], from: string): Job<string> {
    // Release 0.17 may send an empty list before its own.
    for (const report of parseReports(args.at(-1)?.toString('utf8') ?? '', from))
      this.#take(seenAt(report, from), true);
    return JSON.stringify([yield* this.#own.report(), ...this.#reportsToShare]);
  }

  describe(done: (answer: TextOrError) => void): void {
    this.#deliver(this.#description(), done);
  }

  *#description(): Job<string> {
    yield* this.refreshBriefly();
    const others = this.reports.map((report) => (this.isLed(report.name) ? report : { ...report, leader: 0 }));
    const outsiders = [...this.#links.values()]
      .filter((link) => link.lostMs === undefined && this.#listed.get(link.report.name) !== link)
      .map(({ report }) => report);
    return JSON.stringify([{ ...(yield* this.#own.report()), ...(outsiders.length > 0 && { outsiders }) }, ...others]);
  }

  #deliver(job: Job<string>, done: (answer: TextOrError) => void): void {
    runJob(this.#server, job, (answer) => done(answer instanceof Error ? { error: `ERR ${answer.message}` } : answer));
  }

  // --- exchanging reports

  /** Asks all shards, but does not wait long for one that is silent. */
  *refreshBriefly(): Job {
    const links = [...this.#listed.values()];
    let left = links.length;
    if (left === 0) return;
    yield* begun<void>((done) => {
      const timer = this.#options.clock.after(BRIEF_MS, done);
      for (const link of links)
        this.#refresh(link, () => {
          if (--left > 0) return;
          timer.cancel();
          done();
        });
    });
  }

  #refresh(link: ShardLink, done?: () => void): void {
    this.#turns.run(clusterKey({ name: link.report.name, id: idOf(link.report) }), this.#exchange(link), done);
  }

  announce(): void {
    this.#reportedMs = this.#options.clock.monotonicMs();
    this.#listing = undefined;
    this.#currentMap();
    for (const link of this.#links.values()) this.#refresh(link);
    const listed = [...this.#listed.values()];
    const isAnyUnknown = holdersOf(this.#own.roster().lines).some(
      ({ name }) => name !== this.name && !this.#listed.has(name),
    );
    const isAnyLost = listed.length === 0 || isAnyUnknown || listed.some(({ lostMs }) => lostMs !== undefined);
    if (isAnyLost) this.#turns.run('', this.#askMembers());
    // Seeds that have answered are called again only once a new leader is overdue: they may lead elsewhere by now.
    const seeds = isAnyLost && !this.isSeeking ? this.#options.config.values['shard-seeds'] : this.#unmetSeeds;
    for (const seed of seeds) this.#turns.run(endpointText(seed), this.#greet(seed));
  }

  *#question(): Job<Arg[]> {
    return ['HOLDFAST', 'SHARDASK', 'report', JSON.stringify([yield* this.#own.report()])];
  }

  /** Returns the report that the answering node made itself. */
  #takeAnswer(reply: RespValue, at: Endpoint): ShardReport | undefined {
    const reports = parseReports(bulkTextOf(reply, endpointText(at)), endpointText(at));
    const isRelated = reports[0] !== undefined && this.#isRelated(reports[0]);
    for (const [i, report] of reports.entries()) if (i === 0 || isRelated) this.#take(seenAt(report, at.host), i === 0);
    this.#currentMap();
    this.#hasMet ||= reports[0]?.name !== this.name;
    return reports[0];
  }

  *#exchange(link: ShardLink): Job {
    const { name } = link.report;
    try {
      const { reply, at } = yield* link.ask(yield* this.#question());
      const report = this.#takeAnswer(reply, at);
      if (report !== undefined && report.reporter === report.leader && idOf(report) === idOf(link.report)) {
        link.find();
        this.#warnIfTooOld(link);
        if (this.#listed.get(name) === link && this.#warned.delete(name))
          this.#options.logger.info({ shard: name }, 'the shard answers again');
        return;
      }
      link.lose();
    } catch (thrown) {
      link.lose();
      if (this.#listed.get(name) === link && !this.isSeeking && this.#isFirstError(name))
        this.#options.logger.warn(
          { shard: name, error: errorText(thrown) },
          'another shard does not answer; will retry',
        );
    }
  }

  #warnIfTooOld({ report }: ShardLink): void {
    const problem = whyShardTooOld(report);
    if (problem !== undefined && this.#isFirstError(problem))
      this.#options.logger.warn({ shard: report.name, problem }, 'another shard is too old, and is refused');
  }

  *#askMembers(): Job {
    try {
      for (const json of yield* this.#own.askMembers())
        for (const report of parseReports(json, 'a member')) this.#take(report, false);
    } catch (thrown) {
      this.#options.logger.debug({ error: errorText(thrown) }, "a member's list of shards was ignored");
    }
  }

  *#greet(seed: Endpoint): Job {
    try {
      const { connection } = yield* this.#open(seed);
      try {
        this.#takeAnswer(yield* askNow(connection, yield* this.#question()), seed);
      } finally {
        connection.close();
      }
      this.#answered.add(seed);
    } catch (thrown) {
      const address = endpointText(seed);
      if (this.#links.size === 0 && !this.isSeeking && this.#isFirstError(address))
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
    this.#dropOwnLink();
    this.stateChanged();
    if (this.#own.state() === 'loading' || nowMs - this.#reportedMs < (this.isSeeking ? SEEKING_MS : REPORT_MS)) return;
    for (const [key, link] of this.#links) {
      const { name } = link.report;
      if (!this.#isDispensable(link) || nowMs - link.lostMs! < FORGET_MS) continue;
      link.retire();
      this.#links.delete(key);
      if (this.#listed.get(name) !== link) continue;
      this.#warned.delete(name);
      this.#options.logger.info({ shard: name }, 'forgot a shard that has no slots and does not answer');
    }
    const kept = [...this.#links.values()].filter((link) => this.#isListed(link));
    this.#file.save(
      kept.map(({ report }) => report),
      nowMs,
    );
    this.announce();
  }
}
