// Shards on this machine, for `holdfast local --shards` and `holdfast chaos --shards`: each is a cluster in a folder of
// its own, and their ports lie in one row.
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { clusterSecretsOf } from '../../../base/cluster-secrets.ts';
import { OperationalError } from '../../../base/errors.ts';
import { shareOfSlots, slotRangesText } from '../../../base/slot-ranges.ts';
import { type ClusterPlan, holdsNodes, type NodePlan, planNodes, SECRET_FILE } from '../../../cli/embedded/nodes.ts';
import { openLink } from '../../../client/link.ts';
import { filesWithoutEnvironment } from '../../../node/config-files.ts';
import { loadConfig } from '../../../node/load-config.ts';
import { ownClientAddress } from '../../../node/snapshotter/members.ts';

export const LOCAL_SHARDS_MAX = 16;

const MEETING_MS_MAX = 10_000;
const POLL_MS = 50;

export const shardName = (place: number): string => `s${place + 1}`;

function shardsIn(dir: string): number {
  let count = 0;
  while (holdsNodes(path.join(dir, shardName(count)))) count++;
  return count;
}

/** Throws if the directory has nodes that would not be started. `shards`: 0 for a cluster without shards. */
export function demandShards(dir: string, shards: number): void {
  const there = shardsIn(dir);
  const error =
    there > shards
      ? `${there} shard${there === 1 ? '' : 's'}; start it with --shards ${there}`
      : shards > 0 && holdsNodes(dir)
        ? 'a cluster without shards; start it without --shards'
        : undefined;
  if (error !== undefined) throw new OperationalError('CONFIG', `${dir} holds ${error}, or use another directory`);
}

/**
 * Returns the plan of one shard. `all` has the directory and the first port of all shards, `seedPort` is the first
 * node's port for other shards, and the first `dealtTo` shards start with equal parts of the slots.
 */
export function shardPlan(
  all: ClusterPlan,
  { shard, shards, dealtTo }: { readonly shard: number; readonly shards: number; readonly dealtTo: number },
  seedPort: number,
  seedHost = '127.0.0.1',
): ClusterPlan {
  const { dir, nodes, port, snapshots, overrides } = all;
  const places = Array.from({ length: shards * nodes }, (_, i) => i).filter((i) => Math.floor(i / nodes) !== shard);
  const seeds = places.map((i) => `${seedHost}:${seedPort + i}`);
  const slots = shard < dealtTo ? slotRangesText([shareOfSlots(shard, dealtTo)]) : '';
  const isNew = !Array.from({ length: shards }, (_, i) => path.join(dir, shardName(i))).some(holdsNodes);
  return {
    ...all,
    dir: path.join(dir, shardName(shard)),
    port: port + shard * nodes,
    among: { secretFile: path.join(dir, SECRET_FILE), nodesBefore: shard * nodes, ...(isNew && { newRoot: dir }) },
    overrides: {
      shard: shardName(shard),
      'shard-slots': slots,
      'shard-seeds': seeds.join(','),
      ...(snapshots && { 'object-store': path.join(dir, 'objects') }),
      ...overrides,
    },
  };
}

/** Plans all nodes, shard by shard. Slots are dealt only at the first start: later shards begin without any. */
export function planShards(all: ClusterPlan, shards: number, seedPort: number): NodePlan[] {
  const dealtTo = shardsIn(all.dir) || shards;
  return Array.from({ length: shards }, (_, shard) =>
    planNodes(shardPlan(all, { shard, shards, dealtTo }, seedPort)).map((plan) => ({
      ...plan,
      name: `${shardName(shard)}/${plan.name}`,
    })),
  ).flat();
}

/** Waits until each node has the whole map: some libraries fail for good on one with gaps. */
export async function untilShardsMeet(plans: readonly NodePlan[]): Promise<void> {
  const untilMs = performance.now() + MEETING_MS_MAX;
  for (const { args } of plans.filter(({ hasData }) => hasData)) {
    const { values } = loadConfig(filesWithoutEnvironment, undefined, args);
    const ask = async (): Promise<string> => {
      const options = { secrets: clusterSecretsOf(values), msMax: MEETING_MS_MAX };
      using client = (await openLink(ownClientAddress(values), options)).client;
      client.limitSilence(MEETING_MS_MAX);
      return await client.askText('CLUSTER', 'INFO');
    };
    // A node that refuses this login can't be asked; its own log says if it finds no other shard.
    while (performance.now() < untilMs && (await ask().catch(() => '')).includes('cluster_state:fail'))
      await pause(POLL_MS);
  }
}
