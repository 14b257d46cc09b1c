// Plans which members move to which machines. A machine is a host name, as the members' addresses have it.
//
// The plan first parts members of one shard that share a machine, then evens out the number of members on each. Every
// action lowers one of the two measures without raising the first, so it ends.
import type { ReportedMember } from '../../../server/cluster-report.ts';
import type { ShardReport } from '../server/report.ts';

export type Place = Pick<ReportedMember, 'name' | 'host' | 'plainPort' | 'tlsPort' | 'peerPort'>;

export interface SpreadAction {
  readonly shard: string;
  readonly from: Place;
  readonly to: Place;
}

export interface Member {
  readonly shard: string;
  readonly place: Place;
}

interface Placed extends Member {
  /** The member leads, or is the result of an earlier action: moving it costs more. */
  readonly isCostly: boolean;
}

const portsOf = ({ plainPort, tlsPort, peerPort }: Place): number[] => [plainPort, tlsPort, peerPort].filter(Boolean);

/** Keeps the member's ports, or shifts them all alike until no member on the host has one of them. */
function placeOn(host: string, { shard, place }: Member, used: readonly Member[]): Place {
  const taken = new Set(used.flatMap((other) => (other.place.host === host ? portsOf(other.place) : [])));
  let shift = 0;
  while (portsOf(place).some((port) => taken.has(port + shift))) shift++;
  const names = new Set(used.flatMap((other) => (other.shard === shard ? [other.place.name] : [])));
  let number = names.size + 1;
  while (names.has(`n${number}`)) number++;
  const shifted = (port: number): number => (port === 0 ? 0 : port + shift);
  const { plainPort, tlsPort, peerPort } = place;
  return {
    name: `n${number}`,
    host,
    plainPort: shifted(plainPort),
    tlsPort: shifted(tlsPort),
    peerPort: shifted(peerPort),
  };
}

function bestMove(
  members: readonly Placed[],
  hosts: readonly string[],
  witnesses: readonly Member[],
): readonly [Placed, string] | undefined {
  const count = (host: string, shard?: string): number =>
    members.filter((member) => member.place.host === host && member.shard === (shard ?? member.shard)).length;
  let best: readonly [Placed, string] | undefined;
  let bestGain = 0;
  for (const member of members) {
    const { shard, place, isCostly } = member;
    for (const host of hosts) {
      if (witnesses.some((other) => other.shard === shard && other.place.host === host)) continue;
      const parting = count(place.host, shard) - count(host, shard) - 1;
      const evening = count(place.host) - count(host) - 1;
      if (parting < 0 || (parting === 0 && evening <= 0)) continue;
      const gain = 2 * (parting * 2 * members.length + evening) - Number(isCostly);
      if (gain > bestGain) [best, bestGain] = [[member, host], gain];
    }
  }
  return best;
}

/** `witnesses`: members without data. They stay where they are, and no other member of their shard joins them. */
export function planSpread(
  reports: readonly ShardReport[],
  newHosts: readonly string[],
  witnesses: readonly Member[] = [],
): SpreadAction[] {
  let members: readonly Placed[] = reports.flatMap(({ name: shard, members: all, leader }) =>
    all.map((place) => ({ shard, place, isCostly: place.id === leader })),
  );
  const hosts = [...new Set([...members.map(({ place }) => place.host), ...newHosts])];
  // Names and ports are not used twice: a removed member's directory and process may still be there.
  const used = [...members, ...witnesses];
  const actions: SpreadAction[] = [];
  for (let move = bestMove(members, hosts, witnesses); move !== undefined; move = bestMove(members, hosts, witnesses)) {
    const [member, host] = move;
    const moved = { shard: member.shard, place: placeOn(host, member, used), isCostly: true };
    actions.push({ shard: member.shard, from: member.place, to: moved.place });
    members = members.map((other) => (other === member ? moved : other));
    used.push(moved);
  }
  return actions;
}
