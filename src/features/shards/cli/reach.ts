// Finds the shards from any one node, and connects to them with the operator's login and TLS settings.
import { OperationalError } from '../../../base/errors.ts';
import { atLeader } from '../../../cli/members-command.ts';
import { takeTarget } from '../../../cli/target.ts';
import { CommandRefused, RespClient, type RespAddress } from '../../../client/resp-client.ts';
import { endpointOf } from '../../../server/announced.ts';
import { type ReportedMember, seenAt } from '../../../server/cluster-report.ts';
import { leaderOf, parseReports, type ShardReport } from '../server/report.ts';

const ANSWER_MS_MAX = 10_000;

export const wrongUse = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);

export const unknownShard = (name: string, shards: readonly ShardReport[]): OperationalError =>
  wrongUse(`no shard is named '${name}'; the shards are ${shards.map((shard) => shard.name).join(', ')}`);

/** Reads the options that name a node. Call it last: it refuses any other option. */
export async function takeOnlyTarget(args: string[], verb: string): Promise<RespAddress> {
  const target = await takeTarget(args);
  if (target === undefined) throw wrongUse(`shards ${verb} needs --to host:port, a member of any shard`);
  if (args.length > 0) throw wrongUse(`shards ${verb} does not take '${args[0]}'`);
  return target;
}

/** Returns the report of the node's own cluster, which may not serve as its shard, and then those of the others. */
export async function askReports(target: RespAddress): Promise<ShardReport[]> {
  const ask = async (client: RespClient): Promise<ShardReport[]> => {
    client.limitSilence(ANSWER_MS_MAX);
    const reports = parseReports(await client.askText('HOLDFAST', 'SHARDS'), client.address);
    return reports.map((report) => seenAt(report, client.host));
  };
  return RespClient.during(target, ANSWER_MS_MAX, ask).catch((thrown: unknown) => {
    // A member that serves no data knows no other shard, but its leader may.
    if (thrown instanceof CommandRefused && thrown.reply.startsWith('LOADING ')) return atLeader(target, ask);
    throw thrown;
  });
}

/** Returns the reports of all shards, sorted by name. A shard that does not answer has no leader. */
export async function askShards(target: RespAddress): Promise<ShardReport[]> {
  return (await askReports(target))
    .filter(({ standing }) => standing === undefined || standing === 'copy')
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function addressOfMember({ path: _socket, ...target }: RespAddress, member: ReportedMember): RespAddress {
  return { ...target, ...endpointOf(member, target.tls !== undefined) };
}

export function addressOfLeader(target: RespAddress, report: ShardReport): RespAddress {
  const leader = leaderOf(report);
  if (leader === undefined)
    throw new OperationalError('PEER', `shard ${report.name} has no leader that answers; try again when it has one`);
  return addressOfMember(target, leader);
}

/** Connects to the shard's leader. */
export const connectShard = (target: RespAddress, report: ShardReport): Promise<RespClient> =>
  RespClient.connect(addressOfLeader(target, report));
