// Makes this node's report of its own shard.
import { ALL_SLOTS, type SlotRange } from '../../../base/slot-ranges.ts';
import type { GroupMember } from '../../../commands/api.ts';
import { clientAddressOf } from '../../../server/announced.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { ShardReport } from './report.ts';

type Host = Pick<ServerHost, 'accounts' | 'engine' | 'options' | 'profiles' | 'sharing' | 'slotKeeper'>;

/** Returns the slots whose clients belong here. */
export function ownSlots({ engine, options }: Host): readonly SlotRange[] {
  const { values } = options.config;
  const { isSharded, owned } = engine.machine.ownership;
  if (isSharded) return owned.ranges;
  return values.shard === '' ? ALL_SLOTS : values['shard-slots'];
}

/**
 * Returns the id by which other shards know this cluster. The same configuration gives the same cluster id, so the time
 * at which it became a shard is added.
 */
export function ownRosterId({ engine, options }: Pick<Host, 'engine' | 'options'>): string {
  const { roster, sinceMs } = engine.machine.ownership;
  return roster.id ?? (sinceMs === 0 ? options.clusterId : `${options.clusterId}-${sinceMs.toString(36)}`);
}

/** Leaves out members with the log only, which take no clients. `ownPort` stands for a client port that the system chose. */
export function ownReport(server: Host, members: readonly GroupMember[], ownPort = 0): ShardReport {
  const { engine, options } = server;
  const { values } = options.config;
  const { machine } = engine;
  return {
    name: values.shard,
    clusterId: options.clusterId,
    reporter: options.nodeId,
    leader: engine.leader,
    term: engine.term,
    index: machine.appliedIndex,
    members: members
      .filter(({ hasData }) => hasData)
      .map((member) => {
        const { id, name, host, role, clientPort, peerPort, matchIndex, connected, rejoining } = member;
        const port = clientPort === 0 && id === options.nodeId ? ownPort : clientPort;
        const { plainPort, tlsPort } = clientAddressOf({ host, clientPort: port }, values);
        const announced = server.profiles.of(id)?.announced;
        const health = !connected ? 'fail' : role === 'voter' && !rejoining ? 'online' : 'loading';
        return {
          id,
          name,
          host,
          role,
          plainPort,
          tlsPort,
          peerPort,
          matchIndex,
          health,
          silentMs: member.lagMs,
          ...(announced && { announced }),
        };
      }),
    slots: ownSlots(server),
    items: server.sharing?.items.digest ?? '',
    keys: machine.bootstrapped ? machine.keyspace.database(0).size : 0,
    usedBytes: machine.bootstrapped ? machine.keyspace.usedBytes : 0,
    ...stateOf(server),
  };
}

function stateOf(server: Host): Partial<ShardReport> {
  const { doubt, orders, owned, roster, standing } = server.engine.machine.ownership;
  const closed = doubt?.slots.common(owned).ranges ?? [];
  const waiting = server.slotKeeper?.waitingReason;
  return {
    ...(orders.length > 0 && { moves: orders.map(({ to, slots }) => ({ to, slots: slots.ranges })) }),
    ...(closed.length > 0 && { closed }),
    ...(waiting !== undefined && { waiting }),
    ...(standing !== undefined && { standing }),
    ...(roster.copy?.of !== undefined && { predecessor: roster.copy.of }),
    isOpen: server.accounts.isOpen,
    rosterId: ownRosterId(server),
    ...(roster.lines.length > 0 && { lines: roster.lines }),
  };
}
