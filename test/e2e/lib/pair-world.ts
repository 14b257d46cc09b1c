// Two clusters in which several features run at once, for the test of pairs: the first with three members, the second
// with one. They are a primary and its standby, or two shards.
import fs from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';
import { Cluster, tempDir } from './cluster.ts';
import { runHoldfast, type TestNode } from './node-process.ts';
import { ErrorReply, type Reply, RespClient } from './resp.ts';
import { until } from './until.ts';

export const PASSWORD = 'of-the-operator';
/** Errors after which another node, or the same one later, takes the command. Users reach other shards with a delay. */
const PASSING = /^(CLUSTERDOWN|LOADING|MOVED|OOM|READONLY|TRYAGAIN|UNCERTAIN|WRONGPASS) /;

export type ArgList = readonly (string | number)[];

/** Feature as one run uses it. The run calls the hooks of its features in the order of their list. */
export interface Feature {
  /** Returns the directives for a node, by the places of its cluster and of itself. */
  directives?(cluster: number, node: number, port: number): readonly string[];
  /** Runs once the nodes serve. */
  begin?(): Promise<void>;
  /** Has one more write acknowledged. Runs again and again, also while a node is killed. */
  write?(): Promise<void>;
  /** Makes the feature's own great change, such as a switchover. A kill and all checks follow. */
  change?(): Promise<void>;
  /** The change is a restore, during which nobody writes. */
  readonly replacesClusters?: true;
  /** Runs after a restore. */
  restored?(): Promise<void>;
  /** Checks the feature's promise. No write is under way. */
  check(): Promise<void>;
  /** Runs last, and may leave the clusters useless. */
  end?(): Promise<void>;
}

export const addressOf = ({ port }: { readonly port: number }): string => `127.0.0.1:${port}`;

export const hasData = ({ directives }: TestNode): boolean => !directives.includes('--member-data');

export class World {
  readonly dir = tempDir();
  /** Clusters that run. */
  clusters: Cluster[] = [];
  /** Cluster whose leader the next kill strikes. */
  victim = 0;
  /** Node that was killed last. */
  killed: TestNode | undefined;
  /** Rises when the clusters are replaced by restored ones. */
  generation = 0;
  /** Arguments of AUTH for the application's clients. */
  login: readonly string[] = [PASSWORD];
  /** Options that let a command read the object store. */
  readonly storeOptions = ['--store', path.join(this.dir, 'objects')];
  readonly #made: Cluster[] = [];
  #turn = 0;

  async start(features: readonly Feature[]): Promise<void> {
    fs.mkdirSync(path.join(this.dir, 'objects'));
    for (const [place, nodes] of [3, 1].entries()) {
      const cluster = await Cluster.make({
        nodes,
        ownStores: true,
        directives: [
          ...['--requirepass', PASSWORD, '--enable-debug-command', 'yes'],
          ...['--object-store', path.join(this.dir, 'objects'), '--archive-interval-seconds', '1'],
        ],
        nodeDirectives: (node, port) => [
          ...['--snapshotter', node === 0 ? 'yes' : 'no'],
          ...features.flatMap((feature) => feature.directives?.(place, node, port) ?? []),
        ],
      });
      this.#made.push(cluster);
      this.clusters.push(cluster);
    }
    await this.boot();
  }

  /** Initialises and starts all nodes. */
  async boot(): Promise<void> {
    for (const node of this.clusters.flatMap(({ nodes }) => nodes)) {
      await node.init();
      node.start();
    }
    await this.serving();
  }

  async serving(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.waitReady()));
  }

  cluster(place: number): Cluster {
    return this.#made[place]!;
  }

  /** Members with data. */
  get nodes(): TestNode[] {
    return this.clusters.flatMap(({ nodes }) => nodes.filter(hasData));
  }

  /** Returns a function that gives the members with data in turn. Each such function begins at another. */
  inTurn(): () => TestNode {
    let turn = this.#turn++;
    return () => this.nodes[turn++ % this.nodes.length]!;
  }

  /** Sends a command to one node as the application. */
  async sendTo(node: TestNode, args: ArgList, login = this.login): Promise<Reply> {
    const client = await RespClient.connect(node.port);
    try {
      const loggedIn = await client.send('AUTH', ...login);
      return loggedIn instanceof ErrorReply ? loggedIn : await client.send(...args);
    } finally {
      client.close();
    }
  }

  /** Sends a command, which must be safe to repeat, to one node after another until one takes it. */
  async insist(args: ArgList, pick = this.inTurn(), login = this.login): Promise<Reply> {
    const { reply } = await until(`an answer to ${args.join(' ').slice(0, 80)}`, async () => {
      const reply = await this.sendTo(pick(), args, login);
      if (reply instanceof ErrorReply && PASSING.test(reply.text)) throw new Error(reply.text);
      return { reply };
    });
    return reply;
  }

  /** Kills the leader of a cluster, and starts it again once the others, if there are any, have taken over. */
  async kill(): Promise<void> {
    const cluster = this.cluster(this.victim);
    const leader = await until('a leader with data', async () => {
      const found = await cluster.leader();
      return hasData(found) && found;
    });
    await leader.kill9();
    this.killed = leader;
    await Promise.all(cluster.alive.filter(hasData).map((node) => node.waitReady()));
    leader.start();
    await this.serving();
  }

  /** Runs a command of holdfast that must succeed, and returns its output. */
  async run(...args: string[]): Promise<string> {
    const { exit, output } = await runHoldfast(args);
    expect(exit.code, `holdfast ${args.join(' ')}\n${output}`).toBe(0);
    return output;
  }

  /** Returns the options that name a node as the operator. */
  to(node: TestNode, option = '--to'): string[] {
    return [option, addressOf(node), '--password', PASSWORD];
  }

  logs(): string {
    return this.#made.map((cluster) => cluster.logs(3000)).join('\n');
  }

  async dispose(): Promise<void> {
    await Promise.all(this.#made.map((cluster) => cluster.dispose()));
    // A snapshotter may still be on its way out.
    fs.rmSync(this.dir, { recursive: true, force: true, maxRetries: 10 });
  }
}
