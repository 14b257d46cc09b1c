// Chooses, among the clusters that a node has heard of, those that are the other shards of its own.
import { areRelated } from '../machine/lines.ts';
import type { Roster } from '../machine/roster.ts';
import { idOf, type ShardReport } from './report.ts';

interface Known {
  readonly report: ShardReport;
  /** Undefined while its leader answers. */
  readonly lostMs: number | undefined;
}

/**
 * Returns them by name. A restored copy has none: it would send the clients of a trial to production. For a name that is
 * not on the roster yet, the first cluster counts for as long as it answers.
 */
export function listedShards<Cluster extends Known>(
  own: string,
  roster: Pick<Roster, 'copy' | 'holderOf' | 'lines'>,
  known: readonly Cluster[],
): Map<string, Cluster> {
  const listed = new Map<string, Cluster>();
  if (roster.copy !== undefined) return listed;
  for (const cluster of known) {
    const { name, lines = [], standing } = cluster.report;
    const holder = roster.holderOf(name);
    const rival = listed.get(name);
    const isBetter = rival === undefined || (rival.lostMs !== undefined && cluster.lostMs === undefined);
    const mayBe = name !== own && standing === undefined && areRelated(roster.lines, lines);
    if (holder === undefined ? mayBe && isBetter : holder === idOf(cluster.report)) listed.set(name, cluster);
  }
  return listed;
}
