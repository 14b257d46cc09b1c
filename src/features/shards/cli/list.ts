// Runs `holdfast shards list`.
import { endpointText } from '../../../base/endpoint.ts';
import { slotCount, slotRangesText, slotRangesWhere, type SlotRange, SLOTS } from '../../../base/slot-ranges.ts';
import type { RespAddress } from '../../../client/resp-client.ts';
import { takeFlag } from '../../../platform/options.ts';
import { print, sizeText, tableText } from '../../../platform/terminal.ts';
import { endpointOf } from '../../../server/announced.ts';
import type { ReportedMember } from '../../../server/cluster-report.ts';
import { loginGaps, type ShardReport, splitOfRoles, whyShardTooOld } from '../server/report.ts';
import { askShards, takeOnlyTarget } from './reach.ts';

const RANGES_SHOWN = 4;
/** Looks at the slots before a fault counts: reports are of different moments, so a moving slot may be in none or two. */
const CHECKS = 3;

export function briefly(ranges: readonly SlotRange[]): string {
  const more = ranges.length - RANGES_SHOWN;
  return `${slotRangesText(ranges.slice(0, RANGES_SHOWN))}${more > 0 ? ` and ${more} more ranges` : ''}`;
}

/** Names the slots that are in none of all shards' ranges, or in several. */
export function slotProblems(ranges: readonly SlotRange[]): string[] {
  const owners = new Uint8Array(SLOTS);
  for (const [first, last] of ranges) for (let slot = first; slot <= last; slot++) owners[slot]!++;
  const unowned = slotRangesWhere((slot) => owners[slot] === 0);
  const contested = slotRangesWhere((slot) => owners[slot]! > 1);
  return [
    ...(unowned.length > 0 ? [`no shard has the slots ${briefly(unowned)}`] : []),
    ...(contested.length > 0 ? [`several shards have the slots ${briefly(contested)}`] : []),
  ];
}

const shardProblems = (reports: readonly ShardReport[]): string[] => [
  ...reports.filter(({ leader }) => leader === 0).map(({ name }) => `shard ${name} has no leader that answers`),
  ...reports.flatMap(({ name, waiting }) => (waiting === undefined ? [] : `shard ${name}: ${waiting}`)),
  ...reports.flatMap((report) => whyShardTooOld(report) ?? []),
  ...loginGaps(reports).map((name) => `shard ${name} needs no login, unlike others; set requirepass there`),
  ...slotProblems(reports.flatMap(({ slots }) => slots)),
  ...[splitOfRoles(reports) ?? []].flat(),
];

/** Returns the shards' reports. Asks again while they show a problem, which a move of slots may only feign. */
export async function askShardsAgain(target: RespAddress): Promise<ShardReport[]> {
  let shards = await askShards(target);
  for (let attempt = 1; attempt < CHECKS && shardProblems(shards).length > 0; attempt++)
    shards = await askShards(target);
  return shards;
}

const PAIRED_NOTES: Record<NonNullable<ShardReport['pairedAs']>, string> = {
  primary: 'these shards have a standby, so no slots can move',
  standby: 'these shards take no writes; INFO following names their primary',
  fenced: 'these shards take no writes, since a failover has replaced them; INFO following names their successor',
};

const KINDS = { copy: 'a restored copy of', replaced: 'another cluster with the name of', removed: 'the removed' };

function outsiderText({ name, clusterId, members, standing }: ShardReport): string {
  const kind = standing === undefined ? 'a cluster of other shards, as' : KINDS[standing];
  return `${kind} shard ${name} runs at ${endpointText(endpointOf(members[0]!, false))} (${clusterId}), and gets no clients from here`;
}

function memberText(member: ReportedMember, leader: number): string {
  const state =
    member.id === leader ? ' (leader)' : { online: '', loading: ' (joining)', fail: ' (down)' }[member.health];
  return `${member.name}=${endpointText(endpointOf(member, false))}${state}`;
}

export async function listShards(args: readonly string[]): Promise<void> {
  const rest = [...args];
  const isJson = takeFlag(rest, 'json');
  const target = await takeOnlyTarget(rest, 'list');
  const shards = await askShardsAgain(target);
  const problems = shardProblems(shards);
  if (problems.length > 0) process.exitCode = 1;
  if (isJson) return print(JSON.stringify({ problems, shards }));
  const rows = shards.map(({ name, slots, keys, usedBytes, members, leader }) => [
    name,
    String(slotCount(slots)),
    briefly(slots),
    String(keys),
    sizeText(usedBytes),
    members.map((member) => memberText(member, leader)).join(', '),
  ]);
  print(tableText([['shard', 'slots', 'ranges', 'keys', 'memory', 'members'], ...rows]));
  for (const problem of problems) print(`problem: ${problem}`);
  for (const [role, text] of Object.entries(PAIRED_NOTES))
    if (shards.every(({ pairedAs }) => pairedAs === role)) print(`note: ${text}`);
  for (const outsider of shards.flatMap(({ outsiders = [] }) => outsiders)) print(`note: ${outsiderText(outsider)}`);
}
