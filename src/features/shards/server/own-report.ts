// Makes this node's report of its own shard.
import { isJointSetting, REPLICATED_SETTING_NAMES, ReplicatedSettings } from '../../../base/replicated-settings.ts';
import { sha1Hex } from '../../../base/sha.ts';
import type { SlotRange } from '../../../base/slot-ranges.ts';
import { storeAddressOf } from '../../../base/store-address.ts';
import type { GroupMember } from '../../../commands/api.ts';
import type { ServerHost } from '../../../server/host.ts';
import { reportedMembers } from '../../../server/topology.ts';
import { ownershipOf } from '../machine/part.ts';
import type { ShardReport } from './report.ts';

type Host = Pick<ServerHost, 'accounts' | 'engine' | 'joint' | 'options' | 'profiles'>;

const DEFAULTS = new ReplicatedSettings();
const HASH_DIGITS = 8;

/** Returns the slots whose clients belong here. */
export function ownSlots({ engine, options }: Pick<Host, 'engine' | 'options'>): readonly SlotRange[] {
  const { isSharded, owned } = ownershipOf(engine.machine);
  return isSharded ? owned.ranges : options.config.values['shard-slots'];
}

/**
 * Returns the id by which other shards know this cluster. The same configuration gives the same cluster id, so the time
 * at which it became a shard is added.
 */
export function ownRosterId({ engine, options }: Pick<Host, 'engine' | 'options'>): string {
  const { roster, sinceMs } = ownershipOf(engine.machine);
  return roster.id ?? (sinceMs === 0 ? options.clusterId : `${options.clusterId}-${sinceMs.toString(36)}`);
}

/** `items`: digest of the common items. `waiting`: why slots are closed. */
export function ownReport(
  server: Host,
  members: readonly GroupMember[],
  items: string,
  waiting: string | undefined,
): ShardReport {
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
    members: reportedMembers(server, members),
    slots: ownSlots(server),
    items,
    ...(machine.bootstrapped && !engine.loading && { directives: directivesOf(server) }),
    keys: machine.bootstrapped ? machine.keyspace.database(0).size : 0,
    usedBytes: machine.bootstrapped ? machine.keyspace.usedBytes : 0,
    machineVersion: machine.version,
    ...stateOf(server, waiting),
  };
}

/** Hashes what all shards must share. That includes the backup's store and name, which a restore of all shards needs. */
function directivesOf({ engine, joint, options: { config } }: Host): Record<string, string> {
  const { settings } = engine.machine;
  const changed = REPLICATED_SETTING_NAMES.filter((name) => !isJointSetting(name) && settings[name] !== DEFAULTS[name]);
  const values = Object.entries({
    ...Object.fromEntries(changed.map((name) => [name, settings[name]])),
    'snapshot-retention': config.joint('snapshot-retention'),
    'backup-encryption': joint.backupPolicy.encryption === 'yes',
    'object-store': storeAddressOf(config.values['object-store']),
    'cluster-name': config.values['cluster-name'],
  });
  return Object.fromEntries(values.map(([name, value]) => [name, sha1Hex(String(value)).slice(0, HASH_DIGITS)]));
}

function stateOf(server: Host, waiting: string | undefined): Partial<ShardReport> {
  const { unconfirmed, orders, owned, roster, standing } = ownershipOf(server.engine.machine);
  const { role } = server.engine.machine;
  const closed = unconfirmed?.slots.common(owned).ranges ?? [];
  return {
    ...(orders.length > 0 && { moves: orders.map(({ to, slots }) => ({ to, slots: slots.ranges })) }),
    ...(closed.length > 0 && { closed }),
    ...(waiting !== undefined && { waiting }),
    ...(standing !== undefined && { standing }),
    ...(roster.copy?.of !== undefined && { predecessor: roster.copy.of }),
    ...(role.isPaired && {
      pairedAs: role.isFenced ? 'fenced' : role.isPrimary ? 'primary' : 'standby',
    }),
    isOpen: server.accounts.isOpen,
    rosterId: ownRosterId(server),
    ...(roster.lines.length > 0 && { lines: roster.lines }),
  };
}
