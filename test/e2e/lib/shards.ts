// Several shards of real processes, each a Cluster.
import { afterAll, beforeAll, beforeEach, onTestFailed, onTestFinished } from 'vitest';
import { shareOfSlots, slotRangesText } from '../../../src/base/slot-ranges.ts';
import { keySlot } from '../../../src/commands/cluster/slots.ts';
import { Cluster, type ClusterOptions } from './cluster.ts';
import type { TestNode } from './node-process.ts';
import { until } from './until.ts';

export const SHARD_SECRET = 'secret of the shards';

export interface ShardsOptions extends Pick<ClusterOptions, 'directives' | 'nodeDirectives' | 'ownStores'> {
  /** Number of nodes of each shard. */
  readonly nodes: readonly number[];
}

/** Returns a key whose slot the shard at `place` has at first. */
export function keyOfShard(place: number, shards: number, prefix = 'key'): string {
  const [first, last] = shareOfSlots(place, shards);
  for (let i = 0; ; i++) {
    const slot = slotOfKey(`${prefix}:${i}`);
    if (slot >= first && slot <= last) return `${prefix}:${i}`;
  }
}

export const slotOfKey = (key: string): number => keySlot(Buffer.from(key), 0, Buffer.byteLength(key));

/** Shards s1, s2, … with equal parts of the slots. Each knows one address of the one before it; s1 knows none. */
export class Shards {
  readonly clusters: Cluster[] = [];

  async start({ nodes, directives = [], ...others }: ShardsOptions): Promise<void> {
    for (const [place, count] of nodes.entries()) {
      const slots = slotRangesText([shareOfSlots(place, nodes.length)]);
      await this.add({ ...others, nodes: count, directives: ['--shard-slots', slots, ...directives] });
    }
    await Promise.all(this.clusters.map((cluster) => cluster.initAndStart()));
    await this.whole();
  }

  /** Makes one more shard, without starting it. */
  async add(options: ClusterOptions): Promise<Cluster> {
    const seed = this.clusters.at(-1)?.node(0).port;
    const cluster = await Cluster.make({
      ...options,
      directives: [
        ...['--shard', `s${this.clusters.length + 1}`, '--cluster-secret', SHARD_SECRET],
        ...(seed === undefined ? [] : ['--shard-seeds', `127.0.0.1:${seed}`]),
        ...(options.directives ?? []),
      ],
    });
    this.clusters.push(cluster);
    return cluster;
  }

  shard(place: number): Cluster {
    const cluster = this.clusters[place];
    if (cluster === undefined) throw new Error(`there is no shard at place ${place}`);
    return cluster;
  }

  get alive(): TestNode[] {
    return this.clusters.flatMap((cluster) => cluster.alive);
  }

  /** Waits until every running node knows a leader for every slot. */
  async whole(): Promise<void> {
    for (const node of this.alive)
      await until(`port ${node.port} to know all shards`, async () =>
        String(await node.ask('CLUSTER', 'INFO')).includes('cluster_slots_ok:16384'),
      );
  }

  logs(): string {
    return this.clusters.map((cluster) => cluster.logs(3000)).join('\n');
  }

  async dispose(): Promise<void> {
    await Promise.all(this.clusters.map((cluster) => cluster.dispose()));
  }
}

/** Starts shards for the running test, and removes them afterwards. */
export async function startShards(options: ShardsOptions): Promise<Shards> {
  const shards = new Shards();
  onTestFailed(() => console.error(shards.logs()));
  onTestFinished(() => shards.dispose());
  await shards.start(options);
  return shards;
}

/** Shares shards among the tests of a file. Each test begins with every node up and no keys. */
export function sharedShards(options: ShardsOptions): Shards {
  const shards = new Shards();
  beforeAll(() => shards.start(options));
  beforeEach(async () => {
    onTestFailed(() => console.error(shards.logs()));
    await Promise.all(shards.clusters.map((cluster) => cluster.renew()));
    await shards.whole();
  });
  afterAll(() => shards.dispose());
  return shards;
}
