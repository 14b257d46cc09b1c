// Shows each member's health in INFO and the metrics. Every node shows all members, since one whose engine is stuck
// answers nothing itself.
import { type Health, TROUBLES } from '../../base/health.ts';
import type { MemberState } from '../../base/interfaces/link.ts';
import type { InfoField } from '../service.ts';
import type { MetricsText, Sample } from './metrics-text.ts';

export interface MemberHealth {
  readonly name: string;
  /** Undefined if the member's release reports none. */
  readonly health: Health | undefined;
  /** Committed entries that are not on the member's disk. Only the leader knows that of other members. */
  readonly lagEntries: number | undefined;
}

/** Returns the connected members, this node included. */
export const healthOfMembers = (members: readonly MemberState[], commitIndex: number): MemberHealth[] =>
  members
    .filter(({ connected }) => connected)
    .map(({ name, health, match }) => ({
      name,
      health,
      lagEntries: match < 0 ? undefined : Math.max(0, commitIndex - match),
    }));

/** Returns the fields member_health0, member_health1 and so on. */
export const healthFields = (members: readonly MemberHealth[]): InfoField[] =>
  members.map(({ name, health, lagEntries }, i) => [
    `member_health${i}`,
    `name=${name}` +
      (health === undefined ? '' : `,trouble=${health.trouble},sync_ms=${health.syncMs},engine_ms=${health.engineMs}`) +
      (lagEntries === undefined ? '' : `,lag_entries=${lagEntries}`),
  ]);

export function writeHealthMetrics(text: MetricsText, members: readonly MemberHealth[]): void {
  const samples = (valueOf: (member: MemberHealth) => number | undefined): Sample[] =>
    members.flatMap((member) => {
      const value = valueOf(member);
      return value === undefined ? [] : { labels: { member: member.name }, value };
    });
  text.family(
    'holdfast_member_sync_seconds',
    'gauge',
    "Time of the latest syncs of a member's log; a pending sync counts with its age",
    samples(({ health }) => health && health.syncMs / 1000),
  );
  text.family(
    'holdfast_member_engine_stall_seconds',
    'gauge',
    'Time for which the thread that runs commands on a member has served nobody, unless it computes a write',
    samples(({ health }) => health && health.engineMs / 1000),
  );
  text.family(
    'holdfast_member_trouble',
    'gauge',
    '1 while a member has this trouble',
    members.flatMap(({ name, health }) =>
      TROUBLES.flatMap((trouble) =>
        health === undefined || trouble === 'none'
          ? []
          : { labels: { member: name, trouble }, value: Number(health.trouble === trouble) },
      ),
    ),
  );
  text.family(
    'holdfast_member_lag_entries',
    'gauge',
    "Committed log entries that are not on a member's disk; only the leader knows that of other members",
    samples(({ lagEntries }) => lagEntries),
  );
}
