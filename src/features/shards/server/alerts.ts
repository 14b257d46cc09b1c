// Derives the alerts about all shards from their reports, the reply of HOLDFAST SHARDS.
import type { Alert } from '../../../base/alert.ts';
import { isReplicatedSetting } from '../../../base/replicated-settings.ts';
import { slotCount, type SlotRange, slotRangesText, slotRangesWhere, SLOTS } from '../../../base/slot-ranges.ts';
import type { OtherShardsApi } from '../machine/api.ts';
import { type ShardReport, splitOfRoles, whyShardTooOld } from './report.ts';

const RANGES_SHOWN = 3;
const SEE_SHARDS = 'See holdfast shards';
const STANDINGS: Readonly<Record<string, string>> = {
  copy: "is a restored copy that has not taken its shard's place",
  replaced: 'was replaced by a restored copy',
  removed: 'was removed',
};

const alert = (name: string, severity: Alert['severity'], text: string, advice: string): Alert[] => [
  { name, severity, member: '', text, advice },
];

export function gatherShardAlerts(others: Pick<OtherShardsApi, 'describe'>, done: (alerts: Alert[]) => void): void {
  const describe = (then: (reports: ShardReport[]) => void): void =>
    others.describe((answer) => {
      if (typeof answer === 'string') then(JSON.parse(answer) as ShardReport[]);
      else done(alert('shards-unknown', 'warning', `The shards cannot be listed: ${answer.error}`, SEE_SHARDS));
    });
  describe((first) => {
    // A move or a change that has come between the reports of two shards looks like a fault, but only once.
    if (slotAlerts(first).length + roleAlerts(first).length + directiveAlerts(first).length === 0)
      done(shardAlerts(first));
    else describe((second) => done(shardAlerts(second)));
  });
}

/** The first report is this shard's. Its members have alerts of their own. */
export const shardAlerts = (reports: readonly ShardReport[]): Alert[] => [
  ...reports.flatMap((report, i) => stateAlerts(report, i === 0)),
  ...reports.slice(1).flatMap(versionAlerts),
  ...slotAlerts(reports),
  ...roleAlerts(reports),
  ...directiveAlerts(reports),
];

function versionAlerts(report: ShardReport): Alert[] {
  const tooOld = whyShardTooOld(report);
  if (tooOld === undefined) return [];
  const text = `Another shard is refused, since ${tooOld}`;
  return alert('shard-too-old', 'critical', text, `Upgrade shard ${report.name}, and finish that upgrade`);
}

function roleAlerts(reports: readonly ShardReport[]): Alert[] {
  const split = splitOfRoles(reports);
  return split === undefined ? [] : alert('shards-split', 'warning', `In this region, ${split}`, SEE_SHARDS);
}

function directiveAlerts(reports: readonly ShardReport[]): Alert[] {
  // The report of a shard without a leader may be outdated, and one of release 0.17.1 has no directives.
  const shards = reports.filter(
    (one) => one.leader !== 0 && one.standing === undefined && one.directives !== undefined,
  );
  return [...new Set(shards.flatMap(({ directives = {} }) => Object.keys(directives)))].flatMap((directive) => {
    const sides = [...Map.groupBy(shards, ({ directives }) => directives?.[directive]).values()];
    if (sides.length < 2) return [];
    const names = sides.map((side) => side.map(({ name }) => name).join(', ')).join(' against ');
    const advice = isReplicatedSetting(directive)
      ? `Run CONFIG SET ${directive} with the same value on each shard`
      : 'Give each shard the same value in its configuration, and restart the members that you change';
    return alert('shards-differ', 'warning', `The shards do not agree on ${directive}: ${names}`, advice);
  });
}

function stateAlerts(report: ShardReport, isOwn: boolean): Alert[] {
  const { name, standing, leader, closed = [], waiting, members, slots } = report;
  const why = waiting === undefined ? '' : `: ${waiting}`;
  const askThere = `Run holdfast status on a member of ${name}`;
  if (standing !== undefined) {
    const text = `This cluster of shard ${name} ${STANDINGS[standing] ?? `is ${standing}`}${why}`;
    return alert('shard-outsider', 'critical', text, 'Keep clients away from it');
  }
  if (leader === 0) {
    const severity = slots.length > 0 ? 'critical' : 'warning';
    return isOwn ? [] : alert('shard-no-leader', severity, `Shard ${name} has no leader that answers`, askThere);
  }
  if (closed.length > 0)
    return alert(
      'shard-closed',
      'critical',
      `Shard ${name} keeps ${slotCount(closed)} of its slots closed${why}`,
      SEE_SHARDS,
    );
  if (waiting !== undefined) return alert('shard-waiting', 'warning', `Shard ${name} waits${why}`, SEE_SHARDS);
  const faults = members.flatMap((member) =>
    member.health === 'fail'
      ? `${member.name} does not answer`
      : member.isSick === true
        ? `${member.name} is sick`
        : [],
  );
  if (isOwn || faults.length === 0) return [];
  return alert('shard-degraded', 'warning', `In shard ${name}, ${faults.join(', and ')}`, askThere);
}

/** Counts how many of the ranges have each slot. */
function cover(ranges: readonly SlotRange[]): Uint8Array {
  const counts = new Uint8Array(SLOTS);
  for (const [first, last] of ranges) for (let slot = first; slot <= last; slot++) counts[slot]!++;
  return counts;
}

function slotAlerts(reports: readonly ShardReport[]): Alert[] {
  // A cluster that only has a shard's name does not see all that serve.
  if (reports.some(({ standing }) => standing !== undefined)) return [];
  const owners = cover(reports.flatMap(({ slots }) => slots));
  // Reports are of different moments, so a moving slot may be in none or two.
  const moving = cover(reports.flatMap(({ moves = [] }) => moves.flatMap(({ slots }) => slots)));
  const about = (name: string, text: string, test: (owners: number) => boolean): Alert[] => {
    const ranges = slotRangesWhere((slot) => test(owners[slot]!) && moving[slot] === 0);
    const more = ranges.length > RANGES_SHOWN ? ' and more' : '';
    const shown = `${text} ${slotRangesText(ranges.slice(0, RANGES_SHOWN))}${more}`;
    return ranges.length === 0 ? [] : alert(name, 'critical', shown, SEE_SHARDS);
  };
  return [
    ...about('slots-unowned', 'No shard has the slots', (count) => count === 0),
    ...about('slots-contested', 'Several shards have the slots', (count) => count > 1),
  ];
}
