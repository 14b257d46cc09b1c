// This cluster as another one sees it, and what the two must have in common.
import { hostSeenAt } from '../../../base/endpoint.ts';
import { tlsPortOf } from '../../../server/config/directives.ts';
import type { ServerHost } from '../../../server/host.ts';
import { whyClusterTooOld } from '../../../server/links/floor.ts';
import { ownershipOf } from '../../shards/machine/part.ts';
import { ADDRESSES_MAX, type StandbyReport, isAddress, type OtherCluster } from '../machine/state.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'options'>;

/** `localHost` stands in for members that know themselves only as loopback. */
export function ownCluster({ group, options }: Host, localHost: string, isTls: boolean): OtherCluster {
  const addresses = group
    .status()
    .members.filter(({ hasData }) => hasData)
    .map(({ host, clientPort }) => {
      const reached = hostSeenAt(host, localHost);
      const port = isTls ? tlsPortOf(options.config.values, clientPort) : clientPort;
      return `${reached.includes(':') ? `[${reached}]` : reached}:${port}`;
    });
  return { id: options.clusterId, addresses: addresses.filter(isAddress).slice(0, ADDRESSES_MAX), isTls, learns: true };
}

const kindOf = (shard = ''): string => (shard === '' ? 'no shard' : `shard ${shard}`);

/** Returns why this cluster cannot apply the commands of that one. */
export function mismatchWith(
  { engine: { machine } }: Host,
  address: string,
  report: StandbyReport,
): string | undefined {
  const { databases } = machine.keyspace;
  const { name } = ownershipOf(machine);
  const tooOld = whyClusterTooOld(address, report.machineVersion);
  if (tooOld !== undefined) return tooOld;
  if (report.isShard === true && report.shard === undefined) return `${address} has yet to become a shard`;
  if ((report.shard?.name ?? '') !== name)
    return `${address} is ${kindOf(report.shard?.name)}, and this cluster is ${kindOf(name)}`;
  if (report.databases !== databases)
    return `${address} has ${report.databases} databases, and this cluster has ${databases} (directive databases)`;
  if (report.machineVersion > machine.version)
    return `${address} has machine version ${report.machineVersion}, and this cluster has ${machine.version}: upgrade this cluster, and run holdfast upgrade --finish`;
  return undefined;
}
