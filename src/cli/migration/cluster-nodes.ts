// Reads CLUSTER NODES of a Redis or Valkey Cluster, and finds its masters in the answers of several nodes.
import { OperationalError } from '../../base/errors.ts';
import { SlotSet } from '../../base/slot-set.ts';

export interface ClusterNode {
  readonly id: string;
  /** Empty if the node has not learnt its address. */
  readonly host: string;
  readonly port: number;
  /** Announced name, or empty. */
  readonly hostname: string;
  /** The line is about the node that answered. */
  readonly isSelf: boolean;
  readonly epoch: number;
  /** Empty for a replica. */
  readonly slots: SlotSet;
  /** A slot that is migrating or importing. Only a node's own line has it. */
  readonly movingSlot: number | undefined;
}

/** `from` names the node in messages. */
export function parseNodes(text: string, from: string): ClusterNode[] {
  const lines = text.split(/\r?\n/).filter((line) => line !== '');
  return lines.map((line) => {
    const [id = '', address = '', flagsText = '', , , , epoch, , ...ranges] = line.split(' ');
    const [endpoints = '', hostname = ''] = address.split(',');
    const endpoint = endpoints.split('@')[0]!;
    const colon = endpoint.lastIndexOf(':');
    const flags = flagsText.split(',');
    const slots = SlotSet.parse(ranges.filter((range) => !range.startsWith('[')).join(' '));
    if (slots === undefined || colon < 0 || !/^\d+$/.test(epoch ?? ''))
      throw new OperationalError('PEER', `${from} answered CLUSTER NODES with the line: ${line.slice(0, 200)}`);
    const moving = ranges.find((range) => range.startsWith('['));
    return {
      id,
      host: endpoint.slice(0, colon),
      port: Number(endpoint.slice(colon + 1)),
      hostname,
      isSelf: flags.includes('myself'),
      epoch: Number(epoch),
      slots: flags.includes('master') ? slots : SlotSet.NONE,
      movingSlot: moving === undefined ? undefined : parseInt(moving.slice(1), 10),
    };
  });
}

/**
 * Returns the masters that have slots, by their first slot. Gossip lags, so a node's own report counts before that of
 * others. Of two that claim the same slots, the one with the later epoch has replaced the other.
 */
export function mastersOf(lines: readonly ClusterNode[]): ClusterNode[] {
  const nodes = new Map<string, ClusterNode>();
  for (const node of lines) {
    const known = nodes.get(node.id);
    if (known === undefined || node.isSelf || (!known.isSelf && node.epoch > known.epoch)) nodes.set(node.id, node);
  }
  const masters = new Map<string, ClusterNode>();
  for (const node of nodes.values())
    if (!node.slots.isEmpty && node.epoch > (masters.get(node.slots.text)?.epoch ?? -1))
      masters.set(node.slots.text, node);
  return [...masters.values()].sort((a, b) => a.slots.ranges[0]![0] - b.slots.ranges[0]![0]);
}
