// Runs the cluster under test as real processes on this machine.
import fs from 'node:fs';
import path from 'node:path';
import { must } from '../../base/assert.ts';
import { RespClient } from '../../client/resp-client.ts';
import { createDirectory, createFile } from '../../platform/create.ts';
import { PEER_PORT_OFFSET } from '../embedded/free-ports.ts';
import { planNodes, startNode, type ClusterPlan, type NodePlan, type RunningNode } from '../embedded/nodes.ts';
import type { Member } from './client.ts';
import { FaultControls, type SharedDirs } from './fault-controls.ts';
import { HOST, Network } from './network.ts';
import { Suspensions } from './suspension.ts';

const LEADER_MS_MAX = 500;
const ANSWER_MS_MAX = 5000;

/** Directives for the fault `fatal-command`: they permit it, and limit the time of an endless one. */
const FATAL_COMMANDS = ['--enable-debug-command', 'local', '--record-seconds-max', '3'];

/** Changed settings for one start of a node. */
export interface Changed {
  readonly directives?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

export interface Cluster {
  readonly members: readonly Member[];
  /** Members that take clients: the first ones. The others are witnesses. */
  readonly serving: readonly Member[];
  /** Nodes' directories in the run's folder. */
  readonly names: readonly string[];
  nameOf(node: number): string;
  /** Returns the leader, if any node knows it. */
  leader(): Promise<number | undefined>;
  stop(node: number, signal: NodeJS.Signals): Promise<void>;
  start(node: number): void | Promise<void>;
  end(): Promise<void>;
}

export class ChaosNodes implements Cluster {
  readonly members: readonly Member[];
  readonly serving: readonly Member[];
  readonly network: Network;
  /** Addresses of the nodes for each other: host, peer port and client port. */
  readonly addresses: readonly string[];
  /** Client ports under which the members know each other. */
  readonly #announcedPorts: readonly number[];
  /** Time that a node may need to load its data. A wait for a node's start is that much longer. */
  loadingMs = 0;
  /** Controls by node; empty unless the nodes were started to be made sick. */
  readonly controls: FaultControls[] = [];
  readonly #dir: string;
  readonly #suspensions: Suspensions;
  readonly #plans: NodePlan[];
  readonly #running: RunningNode[] = [];

  private constructor(dir: string, plans: NodePlan[], addresses: readonly string[], network: Network) {
    this.#dir = dir;
    this.#suspensions = new Suspensions(path.join(dir, 'clocks'));
    this.addresses = addresses;
    this.#announcedPorts = addresses.map((address) => Number(address.slice(address.indexOf('/') + 1)));
    this.network = network;
    this.#plans = plans;
    this.members = plans.map(({ port }) => ({ host: HOST, port }));
    this.serving = this.members.filter((_, node) => this.hasData(node));
  }

  /**
   * Resolves when all nodes serve. With `linkHost`, other clusters reach the client ports by proxies there. With
   * `sickDirs` the nodes get their `controls`.
   */
  static async start(plan: ClusterPlan, linkHost?: string, sickDirs?: SharedDirs): Promise<ChaosNodes> {
    const { dir, nodes: count, port, directives } = plan;
    createDirectory(dir, { recursive: true });
    const [host, isLinked] = [linkHost ?? HOST, linkHost !== undefined];
    const network = new Network(host);
    const addresses: string[] = [];
    for (let i = 0; i < count; i++) {
      // Raft ids start at 1, in the order of the names.
      network.identify(i, i + 1);
      const announcedPort = isLinked ? await network.leadFromOutside(i, port + i) : port + i;
      addresses.push(`${host}:${await network.lead(i, port + i + PEER_PORT_OFFSET)}/${announcedPort}`);
    }
    const peers = addresses.map((address, i) => `n${i + 1}=${address}`).join(',');
    const plans = planNodes({
      ...plan,
      peers,
      // A single node gets no `peers` otherwise, and would tell its own port.
      overrides: { ...plan.overrides, ...(isLinked && count === 1 && { peers }) },
      directives: [
        '--object-store',
        '',
        ...(host === HOST ? [] : ['--peer-bind', HOST]),
        ...FATAL_COMMANDS,
        ...directives,
      ],
    });
    const nodes = new ChaosNodes(dir, plans, addresses, network);
    try {
      for (const node of plans.keys()) {
        if (sickDirs) nodes.controls.push(new FaultControls(nodes.dirOf(node), nodes.#logFileOf(node), sickDirs));
        nodes.start(node);
      }
      await Promise.all(nodes.#running.map(({ ready }) => ready));
    } catch (thrown) {
      await nodes.end();
      throw thrown;
    }
    return nodes;
  }

  start(node: number, { directives = [], env = {} }: Changed = {}): void {
    const plan = must(this.#plans[node]);
    const controls = this.controls[node];
    const inherited = this.#suspensions.prepared(process.env);
    const log = createFile(controls?.outputPath ?? this.#logFileOf(node), 'a');
    try {
      this.#running[node] = startNode({ ...plan, args: [...plan.args, ...directives] }, log, {
        ...(controls?.prepared(inherited) ?? inherited),
        ...env,
      });
    } finally {
      fs.closeSync(log);
    }
    this.#plans[node] = { ...plan, create: undefined };
  }

  /** Addresses of the members with data, for another cluster. */
  get outerAddresses(): string[] {
    return this.serving.map((_, node) => `${this.network.host}:${this.#announcedPorts[node]}`);
  }

  get names(): string[] {
    return this.#plans.map(({ name }) => name);
  }

  nameOf(node: number): string {
    return must(this.#plans[node]).name;
  }

  hasData(node: number): boolean {
    return must(this.#plans[node]).hasData;
  }

  dirOf(node: number): string {
    return path.join(this.#dir, this.nameOf(node));
  }

  #logFileOf(node: number): string {
    return `${this.dirOf(node)}.log`;
  }

  httpPortOf(node: number): number {
    return must(this.#plans[node]).httpPort;
  }

  signal(node: number, signal: NodeJS.Signals): void {
    must(this.#running[node]).process.kill(signal);
  }

  /** Stops the node's process and its monotonic clock until `meanwhile` has ended. */
  suspend(node: number, meanwhile: () => Promise<unknown>): Promise<void> {
    return this.#suspensions.suspend(must(this.#running[node]).process, meanwhile);
  }

  async stop(node: number, signal: NodeJS.Signals): Promise<void> {
    this.signal(node, signal);
    await this.ended(node);
  }

  /** Resolves when the node answers reads, or has ended. */
  ready(node: number): Promise<void> {
    return must(this.#running[node]).ready.catch(() => undefined);
  }

  ended(node: number): Promise<string> {
    return must(this.#running[node]).ended;
  }

  async leader(): Promise<number | undefined> {
    for (const member of this.members) {
      const port = await leaderPort(member);
      // A leader names itself by its own port.
      const leader = this.#announcedPorts.findIndex(
        (announced, node) => announced === port || this.members[node]?.port === port,
      );
      if (leader >= 0) return leader;
    }
    return undefined;
  }

  /** Rejects if the reply is an error. */
  async askLeader(...args: readonly string[]): Promise<string> {
    const leader = await this.leader();
    if (leader === undefined) throw new Error('there is no leader');
    return RespClient.during({ ...must(this.members[leader]), password: '' }, ANSWER_MS_MAX, (client) =>
      client.askText(...args),
    );
  }

  async end(): Promise<void> {
    for (const { process: child } of this.#running) child.kill('SIGKILL');
    await Promise.all(this.#running.map(({ ended }) => ended));
    for (const controls of this.controls.splice(0)) controls.close();
    this.#suspensions.close();
    this.network.close();
  }
}

/** Returns undefined if the node does not answer or knows no leader. */
async function leaderPort(member: Member): Promise<number | undefined> {
  try {
    const info = await RespClient.during({ ...member, password: '' }, LEADER_MS_MAX, (client) =>
      client.askText('INFO', 'raft'),
    );
    const port = /^raft_leader_addr:.*:(\d+)\r$/m.exec(info)?.[1];
    return port === undefined ? undefined : Number(port);
  } catch {
    return undefined;
  }
}
