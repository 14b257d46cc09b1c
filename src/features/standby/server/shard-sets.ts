// Pairs a shard with its namesake in another set of shards: says what the other side must know, and checks that both
// sets fit.
import { endpointText } from '../../../base/endpoint.ts';
import { hasKeysIn } from '../../../commands/pops/kept-pops.ts';
import { endpointOf } from '../../../server/announced.ts';
import { seenAt } from '../../../server/cluster-report.ts';
import type { ServerHost } from '../../../server/host.ts';
import { whyClusterTooOld } from '../../../server/links/floor.ts';
import { areRelated, holderOf, holdersOf } from '../../shards/machine/lines.ts';
import { ownershipOf } from '../../shards/machine/part.ts';
import { ADDRESSES_MAX, isAddress, type ShardFacts } from '../machine/state.ts';

type Host = Pick<ServerHost, 'engine' | 'topology'>;

/**
 * Returns undefined unless the cluster is a shard. `localHost` stands in for members that know
 * themselves only as loopback.
 */
export function shardFacts(
  { engine: { machine }, topology }: Host,
  localHost: string,
  isTls: boolean,
): ShardFacts | undefined {
  const { isSharded, name, roster, unconfirmed } = ownershipOf(machine);
  if (!isSharded) return undefined;
  const reports = topology.others?.all().map(({ report, isLed }) => ({ ...seenAt(report, localHost), isLed })) ?? [];
  const others = holdersOf(roster.lines).flatMap((holder) => {
    if (holder.name === name) return [];
    const {
      members = [],
      machineVersion = 0,
      isLed = false,
    } = reports.find((report) => report.name === holder.name) ?? {};
    const addresses = members.map((member) => endpointText(endpointOf(member, isTls))).filter(isAddress);
    return { name: holder.name, addresses: addresses.slice(0, ADDRESSES_MAX), machineVersion, isLed };
  });
  return { name, lines: roster.lines, others, hasKeys: hasKeysIn(machine, 0), isClosed: unconfirmed !== undefined };
}

const namesOf = ({ name, others }: ShardFacts): string =>
  [name, ...others.map((other) => other.name)].sort().join(', ');

/** Returns why one set of shards cannot be the standby of the other, which has a node at `address`. */
export function mismatchOfSets(own: ShardFacts, address: string, primary: ShardFacts): string | undefined {
  const newcomer = [own, primary].find(({ lines, name }) => holderOf(lines, name) === undefined);
  if (newcomer !== undefined)
    return `shard ${newcomer.name} ${newcomer === own ? 'here' : `at ${address}`} has not joined its shards; holdfast shards says why`;
  if (namesOf(own) !== namesOf(primary))
    return `the shards at ${address} are ${namesOf(primary)}, and these are ${namesOf(own)}; a standby needs the same names`;
  if (areRelated(own.lines, primary.lines))
    return `${address} belongs to these very shards; the shard-seeds of a standby must name only its own shards`;
  for (const [side, { others }] of [
    ['standby', own],
    ['primary', primary],
  ] as const) {
    for (const { machineVersion, name } of others) {
      const what = `shard ${name} of the ${side}`;
      const obstacle =
        machineVersion === 0
          ? `${what} has not told its machine version: start it, or upgrade it`
          : whyClusterTooOld(what, machineVersion);
      if (obstacle !== undefined) return obstacle;
    }
  }
  // The other shards would give up their data, and this one's namesake could not.
  const silent = primary.others.find(({ isLed }) => !isLed);
  return silent && `shard ${silent.name} of the primary has no leader that answers`;
}
