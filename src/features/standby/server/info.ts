// Tells how this cluster stands towards others, for INFO and metrics. All but the backlog is the same on every node.
import type { MetricsText } from '../../../server/info/metrics-text.ts';
import { type StandbyState, type LastWhole, nameOf } from '../machine/state.ts';

/** Time without a step after which the link counts as down. */
const SILENT_MS = 5000;

export interface StandbyInfo {
  readonly state: StandbyState;
  /** Log time. */
  readonly nowMs: number;
  readonly backlogBytes: number;
}

type Field = readonly [string, string | number];

/** Undefined for a cluster that has no primary. */
function linkOf({ state: { role, problem }, nowMs }: StandbyInfo): 'up' | 'down' | 'copying' | undefined {
  if (role.kind !== 'follower') return role.kind === 'yielded' ? 'down' : undefined;
  if (problem !== undefined || nowMs - role.heardMs > SILENT_MS) return 'down';
  return role.position === undefined || role.isStaging === true ? 'copying' : 'up';
}

/** Undefined without a whole copy. */
function lagOf({ state: { role }, nowMs }: StandbyInfo): { seconds: number; entries: number } | undefined {
  if (role.kind !== 'follower' || role.position === undefined) return undefined;
  return { seconds: Math.max(0, nowMs - role.asOfMs) / 1000, entries: role.behindEntries };
}

const lastWholeOf = ({ state: { role } }: StandbyInfo): LastWhole | undefined =>
  role.kind === 'follower' ? role.lastWhole : undefined;

export function standbyFields(info: StandbyInfo): Field[] {
  const { role, cutOver, epoch, fencing, leaving, problem } = info.state;
  const lag = lagOf(info);
  const lastWhole = lastWholeOf(info);
  const standbys = role.kind === 'primary' ? role.followers : [];
  const fields: ReadonlyArray<readonly [string, string | number | undefined]> = [
    ['follow_role', role.kind],
    ['follow_epoch', epoch],
    ['follow_primary', role.kind === 'primary' ? undefined : nameOf(role.primary)],
    ['follow_link', linkOf(info)],
    ['follow_lag_seconds', lag && Math.floor(lag.seconds)],
    ['follow_lag_entries', lag?.entries],
    ['follow_awaited_pops', role.kind === 'follower' ? role.awaitedPops : undefined],
    ['follow_copies', role.kind === 'follower' ? role.copies : undefined],
    [
      'follow_data',
      role.kind === 'follower' ? (role.position ? 'whole' : role.isPartial ? 'partial' : 'none') : undefined,
    ],
    ['follow_restorable_index', lastWhole?.index],
    ['follow_restorable_time', lastWhole && Math.floor(lastWhole.asOfMs / 1000)],
    ['follow_fencing', fencing && nameOf(fencing.cluster)],
    ['follow_fencing_id', fencing?.cluster.id],
    ['follow_leaving_id', leaving?.id],
    ['follow_problem', problem],
    ['cut_over_to', cutOver?.target],
    ['follow_backlog_bytes', info.backlogBytes],
    ['follow_followers', standbys.length],
    ...standbys.map((standby, i): Field => {
      const seconds = Math.floor(Math.max(0, info.nowMs - standby.heardMs) / 1000);
      return [`follower${i}`, `id=${standby.id},addr=${nameOf(standby)},reported=${seconds}`];
    }),
  ];
  return fields.filter((field): field is Field => field[1] !== undefined);
}

export function writeStandbyMetrics(text: MetricsText, info: StandbyInfo): void {
  const { role, fencing } = info.state;
  const link = linkOf(info);
  const lag = lagOf(info);
  const lastWhole = lastWholeOf(info);
  text.family('holdfast_follow_role', 'gauge', 'Role of this cluster: primary, follower, yielded or fenced', [
    { labels: { role: role.kind }, value: 1 },
  ]);
  text.one(
    'holdfast_follow_link_up',
    'gauge',
    '1 if this cluster has a whole copy and its link to the primary is up; absent unless it is a standby',
    link && Number(link === 'up'),
  );
  text.one(
    'holdfast_follow_lag_seconds',
    'gauge',
    "Age of the moment up to which a standby has all of its primary's writes",
    lag?.seconds,
  );
  text.one(
    'holdfast_follow_lag_entries',
    'gauge',
    "Entries of the primary's log that a standby lacked at the last contact",
    lag?.entries,
  );
  text.one(
    'holdfast_follow_restorable_timestamp_seconds',
    'gauge',
    "Moment of the primary that a standby's backups can bring back; present only while it has given up its whole state",
    lastWhole && lastWhole.asOfMs / 1000,
  );
  text.one(
    'holdfast_follow_fencing',
    'gauge',
    '1 while the primary that this cluster replaced has not been reached',
    Number(fencing !== undefined),
  );
}
