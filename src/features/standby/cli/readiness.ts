// Checks all shards before a command changes any of them. Each shard has a log of its own, so nothing can change all at
// once; but what can be known beforehand must not leave half of them in another role.
import { OperationalError } from '../../../base/errors.ts';
import type { StandbyReport } from '../machine/state.ts';
import { type AnyMember, withEach } from './any-member.ts';

/** Longest wait for a shard's leader. It outlasts an election, and is short for an operator whose region is gone. */
const LEADER_MS_MAX = 10_000;

/** Returns why the command must not begin, given the report of one shard and those of all. */
type Objection = (report: StandbyReport, all: readonly StandbyReport[]) => string | undefined;

/**
 * Throws unless every shard has a leader, and raises no objection. A cluster without shards judges for itself. `wayOut`
 * is advice for the case that shards without a leader are the only obstacle. Returns the shards' reports.
 */
export async function demandOfShards(
  clusters: readonly AnyMember[],
  objection: Objection,
  wayOut = '',
): Promise<ReadonlyMap<AnyMember, StandbyReport>> {
  const reports = new Map<AnyMember, StandbyReport>();
  if (clusters.every(({ shard }) => shard === '')) return reports;
  const objections = (): string[] =>
    clusters.flatMap((cluster) => {
      const report = reports.get(cluster);
      const text = report && objection(report, [...reports.values()]);
      return text === undefined ? [] : cluster.about(text);
    });
  await withEach(
    clusters,
    async (cluster) => reports.set(cluster, await cluster.report(LEADER_MS_MAX)),
    () => {
      const head = 'nothing was changed, since not every shard has a leader that answers';
      return objections().length === 0 ? head + wayOut : [head, ...objections()].join('\n');
    },
  );
  if (objections().length > 0) throw new OperationalError('PEER', ['nothing was changed', ...objections()].join('\n'));
  return reports;
}

/** Objects to `holdfast standby` without --flush. */
export const wouldLoseKeys: Objection = ({ shard, state: { role } }) =>
  shard?.hasKeys === true && (role.kind === 'primary' || role.kind === 'fenced')
    ? 'it has keys, which a standby would delete: add --flush to allow that'
    : undefined;

/** Objects to a switchover or a failover. A shard that an earlier run of the command has promoted is no obstacle. */
export const lacksData: Objection = ({ shard, state: { role } }, all) => {
  const advice = 'run holdfast standby again, or accept that with --force --incomplete';
  if (role.kind === 'primary') {
    const isAlone = role.followers.length === 0 && role.takeover?.kind !== 'forced';
    const isAnyOther = all.some(({ state }) => state.role.kind !== 'primary');
    return isAlone && isAnyOther ? `it is no standby, and has data of its own: ${advice}` : undefined;
  }
  if (role.kind === 'follower' && role.position === undefined)
    return `it has no whole copy of its primary: wait for one, or accept that with --force --incomplete`;
  return shard?.isClosed === true ? `another shard here still has some of its slots: ${advice}` : undefined;
};

/** Objects to a switchover, which also needs every link. */
export const cannotSwitchOver: Objection = (report, all) => {
  const { role, problem } = report.state;
  if (role.kind === 'fenced') return 'it was replaced in a failover, and is no standby: run holdfast standby --flush';
  // Once some shards have switched over, the others must try for as long as the operator allows.
  const hasBegun = all.some(({ state }) => state.role.kind !== 'follower');
  return lacksData(report, all) ?? (problem === undefined || hasBegun ? undefined : `its link is down: ${problem}`);
};
