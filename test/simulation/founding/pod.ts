// A node that runs `holdfast start` under a supervisor: its volume, and its process with the real starter and the real
// consensus. It does what src/node/start/prepare.ts does with files and sockets.
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import {
  type BackupPoint,
  type Inquiry,
  type NodeAddress,
  type InquiryAnswer,
  isMemberAnswer,
} from '../../../src/base/inquiry.ts';
import type { Logger } from '../../../src/base/interfaces/logger.ts';
import { begun, type Job, sleepOn } from '../../../src/base/job.ts';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import type { Prng } from '../../../src/base/prng.ts';
import type { RecoveryOrder } from '../../../src/base/recovery-order.ts';
import { Consensus } from '../../../src/log/consensus/consensus.ts';
import { WitnessEngine } from '../../../src/log/consensus/witness-engine.ts';
import { memberAnswer } from '../../../src/log/founding/member-answer.ts';
import { type Fate, fateAtStart, fateByPeers, type OwnDirectory } from '../../../src/log/founding/own-directory.ts';
import type { NewMember, StartOptions } from '../../../src/log/founding/start-options.ts';
import { Starter } from '../../../src/log/founding/starter.ts';
import { initialConfiguration, seedConfiguration } from '../../../src/log/raft/membership.ts';
import { NodeTime, SimThread } from '../clock.ts';
import { SimDisk } from '../disk.ts';
import { SimTransport } from '../network.ts';
import type { FoundingSimulator } from './founding-simulator.ts';
import { Writer } from './writer.ts';

const LABEL = { name: 'shop', shard: '' };
const ASK_AGAIN_MS = 1000;

interface Directory extends NewMember {
  readonly id: number;
  readonly disk: SimDisk;
  rejoining: boolean;
  isReplaced?: boolean;
  /** True once its volume was lost and has come back. */
  hasReturned?: boolean;
}

/** Contents of a volume that a pod has lost. */
export type Volume = Pick<Pod, 'incarnation' | 'directory' | 'wasRemoved' | 'successor'>;

export interface Process {
  readonly thread: SimThread;
  /** Members in the configuration that it was started with. */
  readonly peers: readonly NodeAddress[];
  readonly mayRestore: boolean;
  readonly order: RecoveryOrder | undefined;
  readonly replaced: readonly string[];
  answer?: (inquiry: Inquiry) => InquiryAnswer | undefined;
  consensus?: Consensus;
  transport?: SimTransport;
  writer?: Writer;
}

export class Pod {
  readonly address: NodeAddress;
  readonly hasData: boolean;
  readonly #sim: FoundingSimulator;
  readonly #prng: Prng;
  readonly #time: NodeTime;
  // The volume.
  incarnation: string | undefined;
  directory: Directory | undefined;
  /** Incarnation of the node that is to take the place of `directory`. */
  successor: string | undefined;
  wasRemoved = false;
  /** An operator's restore. It is put back on the volume whenever that is lost, as by an init container. */
  restored: StartOptions['restored'];
  /** Volumes that were lost, and directories that were set aside. Each may come back. */
  readonly lost: Volume[] = [];

  process: Process | undefined;
  reason = '';

  constructor(sim: FoundingSimulator, name: string, hasData: boolean, prng: Prng) {
    this.#sim = sim;
    this.#prng = prng;
    this.address = { name, host: name, peerPort: 16379, clientPort: 6379 };
    this.hasData = hasData;
    this.#time = new NodeTime(sim.scheduler, 1, prng.unit() * 1e6, 0);
  }

  #note(text: string): void {
    this.#sim.trace(`${this.address.name} ${text}`);
  }

  kill(): void {
    if (this.process === undefined) return;
    this.#note('ends');
    this.process.thread.kill();
    this.process.transport?.close();
    this.directory?.disk.crash(this.#prng);
    this.process = undefined;
  }

  wipe(): void {
    this.kill();
    this.#note('loses its volume');
    this.#putAway();
    this.wasRemoved = false;
  }

  #putAway(): void {
    const { incarnation, directory, wasRemoved, successor } = this;
    if (incarnation !== undefined) this.lost.push({ incarnation, directory, wasRemoved, successor });
    this.incarnation = this.directory = this.successor = undefined;
  }

  /** Incarnation under which this pod answers as empty. */
  get emptyIncarnation(): string | undefined {
    return this.directory === undefined ? this.incarnation : this.successor;
  }

  /** Mounts one of the lost volumes in place of the present one. */
  takeBack(volume: Volume): void {
    this.wipe();
    this.#note(`has its volume ${volume.incarnation} again`);
    this.lost.splice(this.lost.indexOf(volume), 1);
    Object.assign(this, volume);
    if (this.directory !== undefined) this.directory.hasReturned = true;
    this.#sim.counts['volumes returned']++;
    this.#sim.noteRevivals();
  }

  #setAside(): void {
    this.#note('sets its directory aside');
    this.#sim.counts['set aside']++;
    this.#putAway();
    this.wasRemoved = true;
  }

  start(): void {
    if (this.process !== undefined) return;
    const sim = this.#sim;
    const thread = new SimThread('main', sim.scheduler, this.#prng, this.#time);
    const process = (this.process = {
      thread,
      peers: sim.present.map(({ address }) => address),
      mayRestore: sim.mayRestore,
      order: sim.orders.current,
      replaced: sim.orders.replaced,
    });
    this.#note('starts');
    if (this.directory?.isReplaced === true && this.directory.clusterId !== process.order?.clusterId) this.#setAside();
    if (this.directory === undefined) return this.#wait(process);
    this.#run(process, this.#startWith(process, this.directory));
  }

  #run({ thread }: Process, job: Job): void {
    const wake = (): void => {
      const next = job.next();
      if (next.done !== true) next.value(() => thread.post(0, wake));
    };
    wake();
  }

  *#startWith(process: Process, { clusterId, id }: Directory): Job {
    const sim = this.#sim;
    let hasLeader = false;
    let replacedBy: string | undefined;
    const askAll = (peers: readonly NodeAddress[]): Job<(InquiryAnswer | string)[]> => this.#askAll(peers);
    const own = (peers: readonly NodeAddress[]): OwnDirectory => ({
      clusterId,
      nodeId: id,
      replacedBy: (found) => (replacedBy = found),
      *askAll() {
        const answers = yield* askAll(peers);
        hasLeader ||= answers.filter(isMemberAnswer).some((one) => one.leads && one.clusterId === clusterId);
        return answers;
      },
    });
    const others = process.peers.filter((peer) => peer !== this.address);
    let successor: string | undefined;
    const backups = sim.store?.backupsFor(process.thread, (found) => (successor = found));
    let fate: Fate = yield* fateAtStart(own(others), process.order, backups, (reason) => {
      this.#note(`waits: ${(this.reason = reason)}`);
      sim.orders.counts['successors awaited']++;
      return sleepOn(process.thread.clock, ASK_AGAIN_MS);
    });
    if (fate === 'replaced') return this.#wait(process, replacedBy);
    this.successor = undefined;
    if (fate === 'removed') {
      this.#setAside();
      return this.#wait(process);
    }
    if (successor !== undefined && !hasLeader) sim.orders.servesBeside(clusterId, successor);
    this.#serve(process);
    while (fate === 'unknown') {
      yield* sleepOn(process.thread.clock, ASK_AGAIN_MS);
      fate = yield* fateByPeers(own(process.peers), backups);
    }
    if (fate === 'replaced') process.thread.post(1, () => this.kill());
  }

  *#askAll(peers: readonly NodeAddress[]): Job<(InquiryAnswer | string)[]> {
    const inquiry = { from: this.address, incarnation: this.incarnation!, wish: 'look' } as const;
    const asked = peers.map((to) => begun<InquiryAnswer | string>((done) => this.#sim.ask(this, to, inquiry, done)));
    const answers: (InquiryAnswer | string)[] = [];
    for (const job of asked) answers.push(yield* job);
    return answers;
  }

  /** Stands for the restore from this directory: takes the committed entries that it has. */
  #ownData({ thread }: Process, { clusterId, disk }: Directory): Job<BackupPoint> {
    const index = Math.min(disk.durable.hardState.commit, this.#sim.ledger.clusters.get(clusterId)!.log.length);
    const point = { clusterId, index, term: 1, timeMs: 0, digest: `${clusterId}@${index}` };
    return begun((done) => thread.post(this.#prng.unit() * 300, () => done(point)));
  }

  #newIncarnation(): string {
    const hex = Array.from({ length: 4 }, () => this.#prng.uint32().toString(16).padStart(8, '0')).join('');
    return incarnationFrom(hex, this.hasData);
  }

  #make(member: NewMember): Directory {
    const { id } = member.members.find(({ name }) => name === this.address.name)!;
    const disk = new SimDisk({ meanMs: 1, slowChance: 0.02, slowMs: 100 }, {});
    this.#note(`${member.way} ${member.clusterId} as ${id}`);
    return (this.directory = { ...member, id, disk, rejoining: member.way === 'rejoins' });
  }

  /** Makes the directory as `holdfast init` does, without asking anybody. */
  init(member: NewMember): void {
    this.incarnation = this.#newIncarnation();
    this.#make(member);
  }

  #wait(process: Process, successor?: string): void {
    const sim = this.#sim;
    const former = this.directory;
    const incarnation =
      former === undefined
        ? (this.incarnation ??= this.#newIncarnation())
        : (this.successor ??= this.#newIncarnation());
    sim.redisFiles.mounted(incarnation);
    sim.orders.waits(incarnation, process, former?.clusterId);
    const starter = new Starter({
      self: this.address,
      peers: process.peers,
      size: process.peers.length,
      label: LABEL,
      clusterId: '',
      mayRestore: process.mayRestore,
      order: process.order,
      replaced: process.replaced,
      former: former && {
        clusterId: former.clusterId,
        successor,
        restore: () => this.#ownData(process, former),
        resume: () => {
          this.#note('goes back to its directory');
          sim.trial.resumed(successor);
          delete process.answer;
          this.#run(process, this.#startWith(process, former));
        },
      },
      restored: former === undefined ? this.restored : undefined,
      incarnation,
      objection: () => (this.wasRemoved && former === undefined ? 'it was removed' : ''),
      redisFiles: () => sim.redisFiles.textFor(incarnation),
      backups: sim.store?.backupsFor(process.thread),
      clock: process.thread.clock,
      timeText: String,
      ask: (to, inquiry, done) => sim.ask(this, to, inquiry, done),
      create: (member) => {
        sim.redisFiles.creates(member, incarnation);
        sim.trial.creates(member, former !== undefined);
        if (former !== undefined) {
          this.successor = undefined;
          this.#setAside();
          this.incarnation = incarnation;
        }
        this.#make(member).disk.onReplacement = (node) => sim.returns.replacementStored(this, node);
        delete process.answer;
        process.thread.post(this.#prng.unit() * 100, () => this.#serve(process));
        sim.created(this, member);
      },
      waits: (reason) => {
        if (reason !== this.reason) this.#note(`waits: ${reason}`);
        this.reason = reason;
        sim.redisFiles.waits(reason);
      },
    });
    process.answer = (inquiry) => starter.answer(inquiry);
    starter.start();
  }

  #serve(process: Process): void {
    const sim = this.#sim;
    const directory = this.directory!;
    const incarnation = this.incarnation!;
    const { thread } = process;
    const { clock } = thread;
    const { id, clusterId, members, isLate, founding, replaces, rejoining } = directory;
    const write = (fields: object, message: string): void => this.#note(`${message} ${JSON.stringify(fields)}`);
    const logger: Logger = { debug: () => undefined, info: write, warn: write, error: write };
    const identity = { nodeId: id, incarnation, rejoining, machineVersion: MACHINE_VERSION };
    const transport = (process.transport = new SimTransport(
      sim.networkFor(clusterId, id),
      identity,
      thread,
      () => undefined,
    ));
    const onStopped = (): void => void thread.post(1, () => this.kill());
    if (this.hasData) process.writer = new Writer(clusterId, thread, sim.ledger, onStopped);
    const consensus = (process.consensus = new Consensus({
      id,
      incarnation,
      rejoining,
      configuration: isLate ? seedConfiguration(members) : initialConfiguration(members),
      founders: founding?.founders,
      store: directory.disk.open(sim.scheduler, this.#prng, thread),
      transport,
      link: process.writer ?? new WitnessEngine({ clock, logger, onStopped }),
      discard: () => undefined,
      clock,
      cell: { publish: () => undefined },
      logger,
      random: (bound) => this.#prng.below(bound),
      leaveMs: this.#prng.pick([0, 300]),
      tickMs: 20,
      electionTicks: 8,
      heartbeatTicks: 2,
      leaseDriftMs: 10,
      readConsistency: 'quorum',
      rejoin: (reason) => {
        // A late heartbeat may speak of the directory that a returned one has displaced.
        if (directory.hasReturned !== true)
          throw new Error(`${this.address.name} has lost entries under its incarnation: ${reason}`);
        directory.rejoining = true;
        transport.rejoinAs((this.incarnation = this.#newIncarnation()));
        return this.incarnation;
      },
      onReplaced: () => (directory.isReplaced = true),
      onRejoined: () => {
        directory.rejoining = false;
        transport.setRejoining(false);
      },
    }));
    process.answer = (inquiry) =>
      memberAnswer({ name: this.address.name, label: LABEL, clusterId, founding, replaces }, inquiry, consensus);
    consensus.start();
  }
}
