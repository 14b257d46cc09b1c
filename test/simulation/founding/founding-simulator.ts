// Runs one seed of nodes that all start by `holdfast start`, as the pods of a StatefulSet: they found a cluster, lose
// their volumes at any moment and get them back, and the cluster grows and shrinks. ledger.ts checks safety. Once the
// faults stop, the cluster must become whole without an operator, unless a majority of its directories is lost or
// replaced. Only returned volumes of an earlier cluster need one, who deletes them.
import { type Configuration, isMemberOf } from '../../../src/base/configuration.ts';
import type { Inquiry, NodeAddress, InquiryAnswer } from '../../../src/base/inquiry.ts';
import { Prng } from '../../../src/base/prng.ts';
import type { Naming } from '../../../src/log/consensus/incarnations.ts';
import { descentOf } from '../../../src/log/founding/descent.ts';
import type { NewMember } from '../../../src/log/founding/start-options.ts';
import { quorumOf } from '../../../src/log/raft/membership.ts';
import { quorumHas } from '../../../src/log/raft/quorum.ts';
import { SimNetwork } from '../network.ts';
import { Scheduler } from '../scheduler.ts';
import type { RunOptions, RunResult } from '../simulator.ts';
import { Trace, Violation } from '../trace.ts';
import { Inits } from './inits.ts';
import { Ledger } from './ledger.ts';
import { Orders } from './orders.ts';
import { Pod } from './pod.ts';
import { RedisFiles } from './redis-files.ts';
import { Returns } from './returns.ts';
import { ARCHIVE_MS, SimStore } from './store.ts';
import { Strangers } from './strangers.ts';
import { Trial } from './trial.ts';

const PODS = 5;
const ANSWER_MS_MAX = 3000;
/** Longer than the pause after a restore that has failed. */
const HEAL_LIMIT_MS = 90_000;
/** Faults, each as often as its weight. */
const LOSSES = ['wipe', 'wipe', 'return', 'return'];
const MASS_LOSSES = ['wipe all', 'wipe others', 'return several'];
const FAULTS = [...LOSSES, ...MASS_LOSSES, 'kill', 'kill', 'isolate', 'outage', 'resize', 'resize'];
const ORDERS = ['order', 'order', 'order', 'take back'];

export class FoundingSimulator {
  readonly scheduler = new Scheduler();
  readonly store: SimStore | undefined;
  readonly ledger: Ledger;
  readonly pods: readonly Pod[];
  readonly returns: Returns;
  readonly orders: Orders;
  readonly trial: Trial;
  readonly redisFiles: RedisFiles;
  readonly counts = {
    founds: 0,
    joins: 0,
    rejoins: 0,
    wipes: 0,
    resizes: 0,
    'set aside': 0,
    'operator steps': 0,
    'volumes returned': 0,
  };
  /** Setting restore-if-empty, and the number of pods, for processes that start from now on. */
  mayRestore: boolean;
  #replicas: number;
  /** Size that the operator is giving the cluster. */
  #wanted: number;
  readonly #options: RunOptions;
  readonly #prng: Prng;
  readonly #inits: Inits;
  readonly #strangers: Strangers;
  readonly #events = new Trace();
  readonly #networks = new Map<string, { readonly network: SimNetwork; readonly ids: number[] }>();
  readonly #isolated = new Set<Pod>();
  /** Chances that a fault strikes at a step of a founding, and that an inquiry is slow. */
  readonly #aimChance: number;
  readonly #slowChance: number;
  /** Chance that the operator acts in place of a fault. */
  readonly #orderChance: number;
  #isFaulty = true;
  #faults = 0;
  #writes = 0;
  /** Cluster for which a directory was made last. */
  #newest = '';

  constructor(options: RunOptions) {
    const { seed } = options;
    const prng = (this.#prng = new Prng(seed, 1));
    this.#options = options;
    const hasStore = prng.chance(0.7) || this.#losesAllEarly;
    this.store = hasStore ? new SimStore(this.scheduler, new Prng(seed, 2), new Prng(seed, 6).chance(0.2)) : undefined;
    this.orders = new Orders(this, new Prng(seed, 4));
    this.trial = new Trial(this, new Prng(seed, 7));
    this.#inits = new Inits(this, new Prng(seed, 10));
    this.#strangers = new Strangers(this, new Prng(seed, 11));
    this.redisFiles = new RedisFiles(this.scheduler, new Prng(seed, 8), options.redisFiles);
    this.ledger = new Ledger(this.store, (founding) => this.orders.served(founding));
    this.mayRestore = prng.chance(0.6) && !this.#losesAllEarly;
    const drawn = prng.chance(0.7) ? 3 : 5;
    this.#replicas = this.#wanted = options.nodes ?? drawn;
    const witness = prng.chance(0.3) ? prng.below(3) : -1;
    this.pods = Array.from({ length: PODS }, (_, i) => new Pod(this, `n${i}`, i !== witness, new Prng(seed, 100 + i)));
    this.returns = new Returns(this, new Prng(seed, 3), this.#onlyLosses ? 1 : prng.pick([0, 0.2, 0.6]));
    this.#aimChance = this.#onlyLosses ? 0 : prng.pick([0, 0.1, 0.4]);
    this.#slowChance = prng.pick([0, 0.05, 0.3]);
    // A generator of its own, so that seeds without orders keep their faults.
    const drawnChance = options.faults === undefined ? new Prng(seed, 5).pick([0, 0, 0.15, 0.4]) : 0;
    this.#orderChance = options.orders === undefined ? drawnChance : 0.3 * Number(options.orders);
  }

  /** True with the option `faults: ['replace']`, which aims all faults at the replacement of single volumes. */
  get #onlyLosses(): boolean {
    return this.#options.faults?.includes('replace') === true;
  }

  /** True with the option `faults: ['crash-all']`, which holds the archive back, so that all volumes are lost first. */
  get #losesAllEarly(): boolean {
    return this.#options.faults?.includes('crash-all') === true;
  }

  /** True if `holdfast init` makes the directories. Options that concern `holdfast start` turn that off. */
  get #usesInit(): boolean {
    const { seed, init, orders, redisFiles, faults } = this.#options;
    return init ?? ((orders ?? redisFiles ?? faults) === undefined && new Prng(seed, 9).chance(0.1));
  }

  get present(): readonly Pod[] {
    return this.pods.slice(0, this.#replicas);
  }

  trace(text: string): void {
    this.#events.add(this.scheduler.nowMs, text);
    this.#options.onTrace?.(`${this.scheduler.nowMs.toFixed(3).padStart(11)} ${text}`);
  }

  run(): RunResult {
    let failure: Error | undefined;
    try {
      if (this.#usesInit) this.#inits.run();
      else this.#runStarts();
    } catch (thrown) {
      failure = thrown instanceof Error ? thrown : new Error(String(thrown));
    }
    return {
      seed: this.#options.seed,
      nodes: this.#replicas,
      steps: this.scheduler.steps,
      simulatedMs: this.scheduler.nowMs,
      entries: [...this.ledger.clusters.values()].reduce((sum, { log }) => sum + log.length, 0),
      traceHash: this.#events.hash,
      counts: {
        ...this.ledger.counts,
        ...this.orders.counts,
        ...this.trial.counts,
        ...this.redisFiles.counts,
        ...this.#inits.counts,
        ...this.#strangers.counts,
        ...this.counts,
      },
      faults: this.#faults,
      failure,
      tail: this.#events.tail(),
    };
  }

  #runStarts(): void {
    this.#begin();
    this.runFor(this.#options.chaosMs ?? 5000 + this.#prng.unit() * 25_000);
    this.#heal();
    if (this.#orderChance > 0 && this.trial.run()) this.#recoverOnce();
    this.#strangers.run();
  }

  // --- For the pods

  /** Returns the network of a cluster: nodes of different ones refuse each other. */
  networkFor(clusterId: string, id: number): SimNetwork {
    const profile = {
      meanMs: 2,
      lossChance: 0.01,
      duplicateChance: 0.01,
      slowChance: 0.005,
      slowMs: 200,
      reorder: false,
    };
    const own = this.#networks.get(clusterId) ?? {
      network: new SimNetwork(this.scheduler, this.#prng, profile, () => undefined),
      ids: [],
    };
    this.#networks.set(clusterId, own);
    if (!own.ids.includes(id)) {
      own.network.add(id, own.ids);
      own.ids.push(id);
    }
    this.#partition();
    return own.network;
  }

  ask(from: Pod, to: NodeAddress, inquiry: Inquiry, done: (answer: InquiryAnswer | string) => void): void {
    const { thread } = from.process!;
    const target = this.pods.find(({ address }) => address.name === to.name)!;
    const delayMs = (): number =>
      this.#prng.unit() * (this.#isFaulty && this.#prng.chance(this.#slowChance) ? 2000 : 5);
    let isOver = false;
    const end = (answer: InquiryAnswer | string): void => {
      if (!isOver) done(answer);
      isOver = true;
    };
    thread.post(ANSWER_MS_MAX, () => end('no answer'));
    this.scheduler.after(delayMs(), () => {
      if (this.#isolated.has(from) || this.#isolated.has(target)) return;
      const answer = this.trial.answerAt(target) ?? target.process?.answer?.(inquiry) ?? 'nothing listens';
      thread.post(delayMs(), () => end(answer));
      if (inquiry.wish !== 'look') this.#aimAt(this.#prng.pick([from, target]), 20);
    });
  }

  created(pod: Pod, { way, clusterId, founding }: NewMember): void {
    this.counts[way]++;
    if (founding !== undefined) {
      this.orders.founded(founding);
      this.ledger.founded(founding, this.mayRestore, pod.restored !== undefined || founding.replaces !== undefined);
    }
    this.#newest = clusterId;
    this.noteRevivals();
    for (const { address, directory } of this.ledger.hasRevival ? [] : this.pods) {
      if (directory === undefined || directory.clusterId === clusterId || directory.hasReturned) continue;
      if (this.orders.concerns(clusterId) || this.orders.concerns(directory.clusterId)) continue;
      // A removed member may keep its directory for ever, also beside a later cluster.
      const other = this.ledger.clusters.get(directory.clusterId)!;
      if (isMemberOf(other.configuration, directory.id))
        throw new Violation(
          'two clusters',
          `${pod.address.name} ${way} ${clusterId} while ${address.name} is a member of ${directory.clusterId}`,
        );
    }
    if (way === 'founds') this.ledger.finished(clusterId);
    this.#aimAt(pod, 400);
    // An order is hardest to take back between the first directory of the new cluster and its majority.
    if (founding?.replaces !== undefined && this.#prng.chance(0.15))
      this.scheduler.after(this.#prng.unit() * 100, () => this.strikes() && this.orders.takeBack());
    // Between its first write and its first archive, only its record shows that a cluster has run.
    if (way === 'founds' && this.#prng.chance(this.#aimChance / 3))
      this.scheduler.after(ARCHIVE_MS * (0.5 + this.#prng.unit()), () => this.strikes() && this.#wipeAll(false));
  }

  /** Tells the ledger which directories of earlier clusters have come back. */
  noteRevivals(): void {
    const returned = this.pods.flatMap(({ directory }) => (directory?.hasReturned === true ? [directory] : []));
    for (const { clusterId } of returned) {
      if (clusterId === this.#newest) continue;
      const ids = this.pods.flatMap(({ directory }) => (directory?.clusterId === clusterId ? [directory.id] : []));
      this.ledger.mounted(clusterId, ids);
    }
  }

  // --- Faults, clients and the operator

  #every(meanMs: number, act: () => void): void {
    this.scheduler.after(2 * meanMs * this.#prng.unit(), () => {
      act();
      this.#every(meanMs, act);
    });
  }

  #begin(): void {
    const prng = this.#prng;
    this.trace(`${this.#replicas} pods, store ${this.store !== undefined}, restore-if-empty ${this.mayRestore}`);
    for (const pod of this.pods) this.#every(prng.pick([50, 400]), () => this.present.includes(pod) && pod.start());
    this.#every(60, () => this.write(prng.pick([...this.pods])));
    this.#every(ARCHIVE_MS / 2, () => this.#archive());
    this.#every(200, () => this.#resize());
    this.#every(this.#options.faultGapMs ?? 200 + prng.unit() * 2000, () => this.#fault());
  }

  write(pod: Pod): void {
    pod.process?.writer?.write(++this.#writes);
  }

  #archive(): void {
    if (this.#losesAllEarly && this.#isFaulty) return;
    for (const [id, { log, founding }] of this.ledger.clusters)
      if (this.pods.some(({ directory, process }) => directory?.clusterId === id && process?.writer !== undefined))
        this.store?.archive(id, log.length, founding.backup !== undefined);
  }

  /** Counts a fault, and returns whether it happens. */
  strikes(): boolean {
    if (!this.#isFaulty) return false;
    const number = this.#faults++;
    return this.#options.without?.includes(number) !== true;
  }

  #wipe(pod: Pod): void {
    this.counts.wipes++;
    pod.wipe();
  }

  /** With `restores`, an operator then puts the newest backup on the volumes. */
  #wipeAll(restores: boolean): void {
    const source = [...(this.store?.clusters.values() ?? [])].findLast(({ isRestorable }) => isRestorable);
    const backup = source && {
      clusterId: source.id,
      index: source.lastIndex,
      term: 1,
      timeMs: 0,
      digest: `${source.id}@${source.lastIndex}`,
    };
    const restored = restores && backup !== undefined ? { clusterId: `restored-${this.#faults}`, backup } : undefined;
    // The operator forgets replaces-cluster after every second restore.
    if (restored !== undefined && this.#faults % 2 === 0)
      this.orders.replaced = [...this.orders.replaced, restored.backup.clusterId];
    for (const pod of this.pods) {
      this.#wipe(pod);
      pod.restored = this.present.includes(pod) ? restored : undefined;
    }
  }

  #aimAt(pod: Pod, withinMs: number): void {
    if (!this.#prng.chance(this.#aimChance)) return;
    const wipes = this.#prng.chance(0.6);
    this.scheduler.after(this.#prng.unit() * withinMs, () => {
      if (!this.strikes()) return;
      if (wipes) this.#wipe(pod);
      else pod.kill();
    });
  }

  #fault(): void {
    const prng = this.#prng;
    const pod = prng.pick([...this.present]);
    const isOrder = this.#orderChance > 0 && prng.chance(this.#orderChance);
    const kind = prng.pick(isOrder ? ORDERS : this.#onlyLosses ? LOSSES : FAULTS);
    const lastsMs = prng.unit() * 4000;
    if (!this.strikes()) return;
    this.trace(`--- ${kind} ${pod.address.name}`);
    if (kind === 'kill') pod.kill();
    else if (kind === 'order') this.orders.strike(pod);
    else if (kind === 'take back') this.orders.takeBack();
    else if (kind === 'wipe') this.#wipe(pod);
    else if (kind === 'return') this.returns.strike(pod);
    else if (kind === 'return several') this.returns.strikeSeveral();
    else if (kind === 'wipe all') this.#wipeAll(prng.chance(0.3));
    else if (kind === 'outage' && this.store !== undefined) this.store.outageUntilMs = this.scheduler.nowMs + lastsMs;
    else if (kind === 'resize' && this.#wanted === this.#replicas) this.#wanted = 3 + prng.below(PODS - 2);
    if (kind === 'wipe others') for (const each of this.pods) if (each !== pod) this.#wipe(each);
    if (kind === 'isolate' || kind === 'wipe others') this.isolate(pod, lastsMs);
  }

  isolate(pod: Pod, lastsMs: number): void {
    if (!this.#isFaulty) return;
    this.#isolated.add(pod);
    this.#partition();
    this.scheduler.after(lastsMs, () => {
      this.#isolated.delete(pod);
      this.#partition();
    });
  }

  #partition(): void {
    for (const { network } of this.#networks.values()) {
      network.healAll();
      network.faulty = this.#isFaulty;
    }
    for (const { directory } of this.#isolated) {
      const own = directory && this.#networks.get(directory.clusterId);
      for (const other of own?.ids ?? []) {
        own!.network.block(directory!.id, other);
        own!.network.block(other, directory!.id);
      }
    }
  }

  /** Does what the chart does: pods are added before the cluster grows, and deleted only once it has shrunk. */
  #resize(): void {
    this.#replicas = Math.max(this.#replicas, this.#wanted);
    for (const { process, directory } of this.pods) {
      if (process?.writer?.leads !== true) continue;
      const { raft } = process.consensus!;
      const { members, size = members.length } = raft.configuration;
      if (size !== this.#wanted)
        process.writer.deliver({ type: 'change-members', id: 0, change: { kind: 'resize', size: this.#wanted } });
      else if (this.#wanted < this.#replicas && this.#hasShrunk(directory!.clusterId)) {
        this.trace(`--- the pods beyond ${this.#wanted} are deleted`);
        this.counts.resizes++;
        for (const pod of this.pods.slice(this.#wanted)) pod.kill();
        this.#replicas = this.#wanted;
      }
    }
    // A rolling update gives the pods their new configuration.
    const isOld = ({ process }: Pod): boolean =>
      process !== undefined &&
      (process.peers.length !== this.#replicas ||
        process.mayRestore !== this.mayRestore ||
        process.order !== this.orders.current);
    if (this.#prng.chance(0.2)) this.present.findLast(isOld)?.kill();
  }

  /** Returns true if the cluster has committed the wanted size, with members that all stay. */
  #hasShrunk(clusterId: string): boolean {
    const { members, size = members.length } = this.ledger.clusters.get(clusterId)!.configuration;
    const stay = this.pods.slice(0, this.#wanted).map(({ address }) => address.name);
    return size === this.#wanted && members.every(({ name }) => stay.includes(name));
  }

  // --- The end

  runFor(durationMs: number): void {
    const untilMs = this.scheduler.nowMs + durationMs;
    while (this.scheduler.step(untilMs));
  }

  /** Runs until the cluster is whole and `isDone`. `failure` says what has gone wrong otherwise. */
  awaitWhole(failure: string, isDone = (): boolean => true): void {
    for (let waitedMs = 0; !isDone() || !this.#isWhole(); waitedMs += 100) {
      if (waitedMs > HEAL_LIMIT_MS) throw new Violation('liveness', `${failure}: ${this.#state()}`);
      this.runFor(100);
    }
  }

  endFaults(): void {
    this.trace('--- healing');
    this.#isFaulty = false;
    this.#isolated.clear();
    this.#partition();
    if (this.store !== undefined) this.store.outageUntilMs = 0;
  }

  #heal(): void {
    this.endFaults();
    for (let waitedMs = 0, steps = 0; !this.#isWhole(); waitedMs += 100) {
      this.runFor(100);
      if (waitedMs % 10_000 === 4900) this.#wipeStrangers();
      // A late put between two looks at the store passes for a cluster that runs. The node then asks for a restart.
      if (waitedMs === 6900 && this.store?.hasLatePuts === true)
        for (const pod of this.present)
          if (pod.directory === undefined && pod.reason.includes('still grows')) pod.kill();
      if (waitedMs % 10_000 === 9900 && steps === 0 && this.#needsOperator()) {
        this.trace('--- an operator wipes all volumes, and accepts the loss');
        this.counts['operator steps'] = ++steps;
        this.mayRestore = true;
        this.orders.current = undefined;
        this.#wipeAll(false);
        if (this.store !== undefined && (this.#hasSeveralLines || this.#hasLostOrder)) this.store.clusters.clear();
      }
      if (waitedMs > HEAL_LIMIT_MS)
        throw new Violation('liveness', `the cluster does not become whole: ${this.#state()}`);
    }
    const { acknowledged } = this.ledger.counts;
    this.runFor(5000);
    if (this.ledger.counts.acknowledged === acknowledged)
      throw new Violation('liveness', `no write is taken: ${this.#state()}`);
  }

  /**
   * Among faults few orders come to their end, so the healed cluster has one more disaster, without any. Its order must
   * act unaided, an old volume must then learn of the successor, and the order must not act again when that is lost.
   */
  #recoverOnce(): void {
    const [prng, { orders }] = [this.#prng, this];
    const kept = prng.pick(this.present.filter(({ hasData }) => hasData));
    const { clusterId } = kept.directory!;
    for (const pod of this.pods) pod.restored = undefined;
    orders.current = undefined;
    for (const pod of this.present) if (pod !== kept && prng.chance(0.7)) pod.wipe();
    this.runFor(prng.unit() * 1000);
    const order = orders.give(kept);
    if (!orders.isFeasible) return;
    const isReplaced = (): boolean => this.present.every(({ directory }) => directory?.replaces === clusterId);
    const awaitSuccessor = (what: string): void => {
      this.awaitWhole(what, isReplaced);
      this.runFor(1000);
    };
    const returnOld = (): void => kept.takeBack(kept.lost.findLast((one) => one.directory?.clusterId === clusterId)!);
    awaitSuccessor('the order does not act');
    if (prng.chance(0.5)) orders.current = undefined;
    // While the successor has no leader, only the store shows it.
    if (prng.chance(0.7)) for (const pod of this.present) pod.kill();
    returnOld();
    awaitSuccessor('an old volume does not enter the successor');
    orders.current = order;
    this.#wipeAll(false);
    returnOld();
    this.runFor(5000);
  }

  /** Deletes the directories and restores of other clusters beside one that serves. Only a returned volume or an order that was called off can lead to that. */
  #wipeStrangers(): void {
    const serving = this.present.find(({ process }) => process?.writer?.leads)?.directory?.clusterId;
    if (serving === undefined || this.counts['volumes returned'] + this.orders.counts['orders called off'] === 0)
      return;
    const replaced = this.ledger.clusters.get(serving)!.founding.replaces;
    for (const pod of this.present) {
      // A directory of the cluster that the serving one has replaced must learn that by itself.
      if ([serving, replaced].includes((pod.directory ?? pod.restored)?.clusterId ?? serving)) continue;
      this.#wipe(pod);
      if (pod.restored?.clusterId !== serving) pod.restored = undefined;
    }
  }

  #isWhole(): boolean {
    return this.present.every(({ directory, process }) => {
      const raft = process?.consensus?.raft;
      if (raft === undefined || raft.leader === 0 || directory!.rejoining || !raft.configurationSettled) return false;
      const { voters, members } = raft.configuration;
      return (
        voters.includes(directory!.id) &&
        [voters.length, members.length, this.#replicas].every((n) => n === this.#wanted)
      );
    });
  }

  /** Returns true if directories are lost beyond what a cluster can heal. */
  #needsOperator(): boolean {
    const members = this.present.filter(({ process }) => process?.consensus !== undefined);
    if (this.orders.isFeasible) return false;
    // Any other order that has not acted by now lacks its data, or has led to a cluster that is lost or was called off.
    if (this.orders.counts.orders > 0 && !this.present.some(({ process }) => process?.writer?.leads === true))
      return true;
    if (members.length > 0)
      return members.some(({ directory, process }) =>
        process!
          .consensus!.raft.configurations.slice(-2)
          .some(({ configuration }) => !this.#hasMajority(directory!.clusterId, configuration)),
      );
    const incarnations = this.present.map(({ incarnation }) => incarnation);
    const lostMajority = [...(this.store?.clusters.values() ?? [])].some(({ record }) => {
      const founders = record?.founders ?? [];
      return 2 * founders.filter((one) => !incarnations.includes(one)).length > founders.length;
    });
    const seeded = this.present.filter(({ restored }) => restored !== undefined).length;
    if (seeded > 0) return lostMajority || seeded < this.present.length;
    return (
      this.present.some(({ wasRemoved }) => wasRemoved) || (lostMajority && (!this.mayRestore || this.#hasSeveralLines))
    );
  }

  /** True if an order has begun a cluster that has no backup. Nothing goes back behind such a cluster by itself. */
  get #hasLostOrder(): boolean {
    return [...(this.store?.clusters.values() ?? [])].some(
      ({ record, isRestorable }) => record?.isOrdered === true && !isRestorable,
    );
  }

  /**
   * True if no line of descent is the one, because of a late put, a late archive, an operator's restore, or an order
   * for a cluster that had a successor already.
   */
  get #hasSeveralLines(): boolean {
    const ids = [...(this.store?.clusters.keys() ?? [])];
    const descent = descentOf([...(this.store?.clusters.values() ?? [])], []);
    if (descent.kind !== 'several') return false;
    const { hasLatePuts, hasLateArchives, hasLateOrder } = this.store!;
    return hasLatePuts || hasLateArchives || hasLateOrder || ids.some((id) => id.startsWith('restored-'));
  }

  #hasMajority(clusterId: string, configuration: Configuration): boolean {
    const own = this.present.filter(({ directory }) => directory?.clusterId === clusterId);
    const isReplaced = (id: number, incarnation: string | undefined): boolean =>
      own.some(({ directory }) => {
        const { meta } = directory!.disk.durable;
        const stored = (name: string): string => new TextDecoder().decode(meta.get(name));
        const pending = (JSON.parse(stored('pending-directories') || '[]') as Naming[]).findLast(
          ({ node }) => node === id,
        );
        const logged = pending?.incarnation ?? (meta.has(`pinned-at:${id}`) ? stored(`pin:${id}`) : undefined);
        return logged !== undefined && logged !== incarnation;
      });
    const votes = (id: number): boolean =>
      own.some(
        ({ directory, incarnation }) => directory!.id === id && !directory!.rejoining && !isReplaced(id, incarnation),
      );
    const { founders } = this.ledger.clusters.get(clusterId)!.founding;
    // An operator's restore keeps its id, so the late put of an earlier attempt can overwrite the record.
    const recorded = this.store?.clusters.get(clusterId)?.record?.founders;
    const isOverwritten = recorded?.some((one, i) => one !== founders[i]?.incarnation) === true;
    const mayFinish = (id: number): boolean =>
      !isOverwritten &&
      this.store?.hasLaterThan(clusterId) !== true &&
      this.present.some(
        ({ emptyIncarnation, directory, restored }) =>
          emptyIncarnation !== undefined &&
          founders[id - 1]?.incarnation === emptyIncarnation &&
          // A node with the restore of another cluster waits for an operator.
          (directory !== undefined || (restored?.clusterId ?? clusterId) === clusterId),
      );
    return configuration.voters.length > 0 && quorumHas(quorumOf(configuration), (id) => votes(id) || mayFinish(id));
  }

  #state(): string {
    const stateOf = ({ directory, process, reason }: Pod): string => {
      if (directory === undefined || process?.consensus === undefined) return `waits: ${reason}`;
      const raft = process?.consensus?.raft;
      return `${directory.clusterId}/${directory.id}${directory.rejoining ? ' rejoining' : ''} ${raft?.role} ${JSON.stringify({ ...raft?.configuration, members: undefined })}`;
    };
    return `size ${this.#wanted}; ${this.present.map((pod) => `${pod.address.name} ${stateOf(pod)}`).join('; ')}`;
  }
}
