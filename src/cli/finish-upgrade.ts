// Runs `holdfast upgrade --finish`: raises the machine version that machine-version-hold has kept, in a cluster or in
// all shards. There is no way back after that, so it first looks at every shard, and changes none if one is not ready.
import { OperationalError } from '../base/errors.ts';
import { greatest } from '../base/extremes.ts';
import {
  isBelowFloor,
  MACHINE_VERSION,
  MACHINE_VERSION_FLOOR,
  releasesRunning,
  whyTooOld,
} from '../base/machine-version.ts';
import { RespClient, type RespAddress } from '../client/resp-client.ts';
import { slotProblems } from '../features/shards/cli/list.ts';
import { addressOfLeader, askShards } from '../features/shards/cli/reach.ts';
import { print } from '../platform/terminal.ts';
import { infoOf } from './live-server.ts';
import { atLeader } from './members-command.ts';
import { takeTarget } from './target.ts';

const ASK_MS_MAX = 10_000;

const notFinished = (why: string): OperationalError =>
  new OperationalError('CONFIG', `the upgrade cannot be finished, and nothing was changed: ${why}`);

export interface Versions {
  /** Machine versions of the log and of the node's release. */
  readonly version: number;
  readonly versionMax: number;
  /** Lists of members, as INFO has them. */
  readonly heldBy: string;
  readonly waitsFor: string;
}

export async function versionsAt(client: RespClient): Promise<Versions> {
  const info = await infoOf(client, 'raft');
  return {
    version: Number(info.get('machine_version')),
    versionMax: Number(info.get('machine_version_max')),
    heldBy: info.get('machine_version_held_by') ?? '',
    waitsFor: info.get('machine_version_waits_for') ?? '',
  };
}

/** Returns the address of a member for each Raft group, by the group's name in messages. */
async function groupsAt(target: RespAddress): Promise<Map<string, RespAddress>> {
  const info = await RespClient.during(target, ASK_MS_MAX, (client) => infoOf(client, 'shards'));
  if ((info.get('shard_name') ?? '') === '') return new Map([['the cluster', target]]);
  const shards = await askShards(target);
  // A shard that the others have never met would stay behind unnoticed.
  const [problem] = slotProblems(shards.flatMap(({ slots }) => slots));
  if (problem !== undefined)
    throw notFinished(`${problem}, so a shard may be unknown. If none is, send HOLDFAST FINISHUPGRADE to each leader`);
  return new Map(shards.map((shard) => [`shard ${shard.name}`, addressOfLeader(target, shard)]));
}

export async function finishUpgrade(args: string[]): Promise<void> {
  const target = await takeTarget(args);
  if (target === undefined || args.length > 0)
    throw new OperationalError(
      'CONFIG',
      'command line: holdfast upgrade --finish --to host:port [--askpass] [--tls ...]',
    );
  const groups: Array<Versions & { readonly name: string; readonly member: RespAddress }> = [];
  for (const [name, member] of await groupsAt(target))
    groups.push({ name, member, ...(await atLeader(member, versionsAt)) });
  // A leader of the earlier release does not know that it is behind, so this command's own release counts too.
  const newest = greatest(
    groups.map(({ versionMax }) => versionMax),
    MACHINE_VERSION,
  );
  // An unfinished upgrade to the previous release is finished by itself, which leaves the way back to that release.
  const wanted = groups.some(({ version }) => isBelowFloor(version)) ? MACHINE_VERSION_FLOOR : newest;
  const obstacles = groups.flatMap(({ name, version, versionMax, waitsFor }) => {
    if (version >= wanted) return [];
    if (versionMax < wanted)
      return (
        whyTooOld(`the leader of ${name}`, versionMax) ??
        `the leader of ${name} does not run ${releasesRunning(wanted)}`
      );
    return waitsFor === '' ? [] : `${name} waits for ${waitsFor} to be upgraded or started`;
  });
  if (obstacles.length > 0) throw notFinished(obstacles.join('; '));
  for (const { name, member, version } of groups) {
    if (version < wanted) await atLeader(member, (client) => raise(client, wanted));
    print(
      `${name} ${version < wanted ? `has risen to machine version ${wanted}` : `was already at machine version ${version}`}`,
    );
  }
}

/** Raises the leader's log to `wanted`. A leader of a later release would go beyond it, and reaches the floor unasked. */
async function raise(client: RespClient, wanted: number): Promise<void> {
  if ((await versionsAt(client)).versionMax <= wanted) await client.ask('HOLDFAST', 'FINISHUPGRADE');
}
