// Shards on this machine, for `holdfast local --shards` and `holdfast chaos --shards`: each is a cluster in a folder of
// its own, and their ports lie in one row.
import path from 'node:path';
import { OperationalError } from '../../base/errors.ts';
import { shareOfSlots, slotRangesText } from '../../base/slot-ranges.ts';
import { type ClusterPlan, holdsNodes, type NodePlan, planNodes, SECRET_FILE } from './nodes.ts';

export const LOCAL_SHARDS_MAX = 16;

export const shardName = (place: number): string => `s${place + 1}`;

function shardsIn(dir: string): number {
  let count = 0;
  while (holdsNodes(path.join(dir, shardName(count)))) count++;
  return count;
}

/** Throws if the directory has nodes that would not be started. `shards`: 0 for a cluster without shards. */
export function demandShards(dir: string, shards: number): void {
  const there = shardsIn(dir);
  const fault =
    there > shards
      ? `${there} shard${there === 1 ? '' : 's'}; start it with --shards ${there}`
      : shards > 0 && holdsNodes(dir)
        ? 'a cluster without shards; start it without --shards'
        : undefined;
  if (fault !== undefined) throw new OperationalError('CONFIG', `${dir} holds ${fault}, or use another directory`);
}

/**
 * Plans all nodes, shard by shard. `seedPort` is the first node's port for other shards. `peersOf` returns the members'
 * addresses for each other.
 */
export function planShards(
  cluster: ClusterPlan,
  shards: number,
  seedPort: number,
  peersOf?: (shard: number) => string,
): NodePlan[] {
  const { dir, nodes, port, directives } = cluster;
  // Slots are dealt only once. Shards that come later start without any.
  const dealtTo = shardsIn(dir) || shards;
  const seeds = Array.from({ length: shards * nodes }, (_, i) => `127.0.0.1:${seedPort + i}`);
  return Array.from({ length: shards }, (_, shard) => {
    const name = shardName(shard);
    const slots = shard < dealtTo ? slotRangesText([shareOfSlots(shard, dealtTo)]) : '';
    const plans = planNodes({
      ...cluster,
      ...(peersOf === undefined ? {} : { peers: peersOf(shard) }),
      dir: path.join(dir, name),
      port: port + shard * nodes,
      among: { secretFile: path.join(dir, SECRET_FILE), nodesBefore: shard * nodes },
      directives: ['--shard', name, '--shard-slots', slots, '--shard-seeds', seeds.join(','), ...directives],
    });
    return plans.map((plan) => ({ ...plan, name: `${name}/${plan.name}` }));
  }).flat();
}
