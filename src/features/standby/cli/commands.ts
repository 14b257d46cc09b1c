// Runs `holdfast standby` and `holdfast promote`. The clusters do the work: each command logs one wish, and then only
// watches, so it may end at any moment and run again. For shards it does so with all of them at once.
import { OperationalError } from '../../../base/errors.ts';
import type { Arg } from '../../../client/resp-client.ts';
import { takeFlag, takeOption } from '../../../platform/options.ts';
import { print } from '../../../platform/terminal.ts';
import { SILENCE_MS } from '../../../server/pops/silent-nodes.ts';
import { PROMOTE_MS_DEFAULT, PROMOTE_MS_MAX } from '../machine/commands.ts';
import {
  addressesFrom,
  type StandbyReport,
  type StandbyState,
  nameOf,
  type OtherCluster,
  type Primary,
  type Standby,
  type Takeover,
} from '../machine/state.ts';
import { type AnyMember, sentence, withClusters, withEach, wrong } from './any-member.ts';
import { cannotSwitchOver, demandOfShards, lacksData, wouldLoseKeys } from './readiness.ts';

const POLL_MS = 20;
const COPY_POLL_MS = 100;
/** Wait beyond the deadline of a promotion, for a request that left just before it. */
const LATE_MS = 2000;
/** Longest wait for the old primary to become a standby, or to be fenced. */
const OTHER_SIDE_MS = 5000;

/** Longest time for which a shard in a failover tries to switch over. Unconfirmed pops take about a second. */
const TRY_SWITCHOVER_MS = 3000;

const AGAIN = 'Run the command again to finish';
const IF_GONE: Readonly<Record<string, string>> = {
  force: 'If a shard here is gone for good, stop its primary, and use holdfast shards replace or forget',
  detach: 'If a shard here is gone for good, send its primary HOLDFAST LINK FORGET with the id from INFO following',
};

const timeText = (ms: number): string => new Date(ms).toISOString();

export async function standbyCommand(args: readonly string[]): Promise<void> {
  const [primary = '', ...rest] = args;
  // The text is not repeated, since it may be a URL with a password.
  if (!addressesFrom(primary)?.length)
    throw wrong("standby needs the primary's address first: standby host:port[,host:port ...] --to host:port");
  const follow = ['FOLLOW', primary, ...(takeFlag(rest, 'primary-tls') ? ['TLS'] : [])];
  const mayDelete = takeFlag(rest, 'flush');
  await withClusters(rest, 'standby', async (clusters) => {
    // The shards refuse this too, but only after the operator was advised to add --flush.
    if (clusters.some((cluster) => cluster.shard !== '' && cluster.isAt(primary.split(','))))
      throw wrong(`${primary} belongs to these very shards; a standby is a second set of shards`);
    const reports = await demandOfShards(clusters, mayDelete ? () => undefined : wouldLoseKeys);
    const standbys = clusters.filter((cluster) => reports.get(cluster)?.state.role.kind === 'follower');
    // FLUSH makes a standby load a new copy. If some shards are no standbys yet, the operator means only those.
    const spared = standbys.length < clusters.length ? standbys : [];
    await withEach(
      clusters,
      (cluster) => cluster.order(mayDelete && !spared.includes(cluster) ? [...follow, 'FLUSH'] : follow),
      (isPartial) => (isPartial ? `only some shards are standbys now. ${AGAIN}` : 'no shard has become a standby'),
    );
    const who = clusters[0]!.shard === '' ? 'this cluster is' : 'this set of shards is';
    print(
      `${who} now a standby of ${primary}, and stays one if you interrupt this command. Waiting until it has all data.`,
    );
    await withEach(clusters, untilCopied, () => 'not every shard has its data');
  });
}

async function untilCopied(cluster: AnyMember): Promise<void> {
  const hasCopy = ({ position, primary, isStaging, needsCopy }: Standby): boolean =>
    position?.cluster === primary.id && isStaging !== true && needsCopy !== true;
  const { state, nowMs } = await cluster.watch(COPY_POLL_MS, ({ shard, state: { role } }) =>
    role.kind === 'follower' ? hasCopy(role) && shard?.isClosed !== true : role.kind !== 'yielded',
  );
  if (state.role.kind !== 'follower')
    throw new OperationalError('PEER', `this cluster is no longer a standby: its role is now ${state.role.kind}`);
  const seconds = (Math.max(0, nowMs - state.role.asOfMs) / 1000).toFixed(1);
  cluster.print(`it serves reads, and is ${seconds} s behind. INFO following shows how it goes on.`);
}

function takeTimeoutMs(args: string[]): number | undefined {
  const text = takeOption(args, 'timeout');
  if (text === undefined) return undefined;
  const ms = Math.round(Number(text) * 1000);
  if (ms > 0 && ms <= PROMOTE_MS_MAX) return ms;
  throw wrong(`--timeout must be a number of seconds up to ${PROMOTE_MS_MAX / 1000}, not '${text}'`);
}

export async function promote(args: readonly string[]): Promise<void> {
  const rest = [...args];
  const ways = ['force', 'detach'].filter((name) => takeFlag(rest, name));
  const mayBeIncomplete = takeFlag(rest, 'incomplete');
  const timeoutMs = takeTimeoutMs(rest);
  if (ways.length + Number(timeoutMs !== undefined) > 1)
    throw wrong('give only one of --force, --detach and --timeout');
  if (mayBeIncomplete && ways.length === 0) throw wrong('--incomplete needs --force or --detach');
  const way = ways.length === 0 ? ['TIMEOUT', timeoutMs ?? PROMOTE_MS_DEFAULT] : ways;
  await withClusters(rest, 'promote', async (clusters) => {
    // A detach must work without a shard that is lost, so that it can be replaced.
    if (ways.length === 0) await demandOfShards(clusters, cannotSwitchOver);
    else if (ways[0] === 'force' && !mayBeIncomplete)
      await demandOfShards(clusters, lacksData, '; to promote the others without it, add --incomplete');
    const advice = [AGAIN, ...ways.map((name) => IF_GONE[name])].join('. ');
    await withEach(
      clusters,
      (cluster) => promoteOne(cluster, [...way, ...(mayBeIncomplete ? ['INCOMPLETE'] : [])]),
      (isPartial) => (isPartial ? `only some shards take writes here. ${advice}` : 'no shard has taken over'),
    );
  });
}

/** Returns true if the shard has switched over. The loss of one primary shard must not cost the others any write. */
async function trySwitchover(cluster: AnyMember, { problem, role }: StandbyState): Promise<boolean> {
  if (problem !== undefined || role.kind !== 'follower' || role.position === undefined) return false;
  const untilMs = performance.now() + TRY_SWITCHOVER_MS;
  await cluster.order(['PROMOTE', 'TIMEOUT', TRY_SWITCHOVER_MS]);
  const { state } = await cluster.watch(
    POLL_MS,
    (each) => each.state.role.kind !== 'follower' || each.state.problem !== undefined || performance.now() > untilMs,
  );
  return state.role.kind === 'primary';
}

/** `way`: the arguments of HOLDFAST PROMOTE. */
async function promoteOne(cluster: AnyMember, way: readonly Arg[]): Promise<void> {
  const isPlanned = way[0] === 'TIMEOUT';
  // A cluster that has just yielded can be promoted again once it is a standby.
  const untilMs = performance.now() + (isPlanned ? OTHER_SIDE_MS : 0);
  const { state, machineVersion, shard } = await cluster.watch(
    POLL_MS,
    (each) => each.state.role.kind !== 'yielded' || performance.now() > untilMs,
  );
  const older = state.role.kind === 'follower' ? olderText(state.role.primary, machineVersion) : undefined;
  if (older !== undefined && isPlanned) cluster.remark('warning', older);
  const lastWhole = state.role.kind === 'follower' ? state.role.lastWhole : undefined;
  if (lastWhole !== undefined)
    cluster.print(
      `this cluster has given up its data for a new copy. Its backups have everything that the primary acknowledged before ${timeText(lastWhole.asOfMs)}: holdfast restore --at ${lastWhole.index}`,
    );
  // A switchover leaves the shard with a standby, and a lost shard beside it could then not be replaced.
  const mayTry = way[0] === 'force' && !way.includes('INCOMPLETE') && shard?.isClosed === false;
  if (state.role.kind === 'primary') cluster.print('this cluster is a primary already.');
  else if (!(mayTry && (await trySwitchover(cluster, state)))) await cluster.order(['PROMOTE', ...way]);
  const { takeover } = await untilPrimary(cluster);
  if (takeover === undefined) return;
  cluster.print(takeoverText(takeover));
  if (takeover.kind !== 'detached') cluster.print(await otherSideText(cluster, takeover));
  else if (takeover.of.isShard === true) cluster.print(await leftSideText(cluster, takeover.of));
}

async function leftSideText(cluster: AnyMember, primary: OtherCluster): Promise<string> {
  const untilMs = performance.now() + OTHER_SIDE_MS;
  const { cluster: id, state } = await cluster.watch(
    POLL_MS,
    ({ state: { leaving } }) => leaving === undefined || performance.now() > untilMs,
  );
  return state.leaving === undefined
    ? `${nameOf(primary)} no longer counts it as a standby.`
    : `${nameOf(primary)} moves no slots until it is reached, or gets HOLDFAST LINK FORGET ${id}. This cluster keeps trying.`;
}

/**
 * Says that the cluster cannot be a standby of one of this machine version; undefined if it can, as far as is known.
 */
function olderText(other: OtherCluster, ownVersion: number): string | undefined {
  if ((other.machineVersion ?? ownVersion) >= ownVersion) return undefined;
  return (
    `${nameOf(other)} has machine version ${other.machineVersion}, and cannot replicate from this cluster, which has ` +
    `${ownVersion}. Upgrade it, and run holdfast upgrade --finish: until then it gets no changes, and is no standby.`
  );
}

const awaitedPopsText = (count: number): string =>
  `the primary was waiting for ${count} unconfirmed ${count === 1 ? 'pop' : 'pops'} (reliable-pops). That takes a ` +
  `second, or ${SILENCE_MS / 1000} s after the loss of one of its nodes: try again with a longer --timeout`;

async function untilPrimary(cluster: AnyMember): Promise<Primary> {
  let lateText = 'it has not caught up';
  const { state } = await cluster.watch(POLL_MS, ({ state: { role }, nowMs }) => {
    if (role.kind !== 'follower') return true;
    // The pops may have ended by the time that this command gives up.
    if (role.awaitedPops !== undefined) lateText = awaitedPopsText(role.awaitedPops);
    return nowMs > role.promoteUntilMs + LATE_MS;
  });
  const { role, problem } = state;
  if (role.kind === 'primary') return role;
  const why = problem ?? (role.kind === 'follower' ? lateText : `its role is now ${role.kind}`);
  throw new OperationalError(
    'PEER',
    `this cluster has not taken over in time: ${sentence(why)} If ${nameOf(role.primary)} has stopped its writes already, this ` +
      'cluster takes over as soon as it reaches it; otherwise nothing has changed. If that primary is lost, use --force',
  );
}

function takeoverText({ kind, of, atMs, sinceMs }: Takeover): string {
  const head = `this cluster takes writes since ${timeText(atMs)}`;
  if (kind === 'planned')
    return `${head}, in place of ${nameOf(of)}. Nothing was lost. Nobody could write for at most ${Math.max(0, atMs - sinceMs)} ms.`;
  if (sinceMs === 0) return `${head}. It has the data that it had before, and may lack any write of ${nameOf(of)}.`;
  return `${head}. It has everything that ${nameOf(of)} acknowledged before ${timeText(sinceMs)}; later writes there may be missing.`;
}

async function otherSideText(cluster: AnyMember, { kind, of }: Takeover): Promise<string> {
  const isSettled = ({ state: { role, fencing } }: StandbyReport): boolean =>
    fencing?.cluster.id !== of.id &&
    !(role.kind === 'primary' && role.followers.some(({ id, hasReported }) => id === of.id && !hasReported));
  const older = olderText(of, (await cluster.report()).machineVersion);
  // An older cluster never reports, so there is nothing to wait for.
  const untilMs = performance.now() + (kind === 'planned' && older !== undefined ? 0 : OTHER_SIDE_MS);
  const report = await cluster.watch(
    POLL_MS,
    (each) => isSettled(each) || each.state.problem !== undefined || performance.now() > untilMs,
  );
  const name = nameOf(of);
  const { role } = report.state;
  // The takeover may be long past, if the command was run again.
  if (role.kind === 'primary' && role.followers.some(({ id, hasReported }) => id === of.id && hasReported))
    return `${name} is a standby of this cluster.`;
  if (kind === 'planned' && older !== undefined && !isSettled(report))
    return `${name} refuses writes, and keeps its data. ${older}`;
  if (kind === 'planned')
    return isSettled(report)
      ? `${name} is a standby of this cluster.`
      : `${name} refuses writes, but has not reached this cluster yet: INFO following there says why.`;
  // The report lists the ports of the kind by which this command is connected. A link with TLS should keep it.
  const isTls = of.isTls || cluster.isTls;
  const address = isTls === cluster.isTls ? (report.addresses[0] ?? 'HOST:PORT') : 'HOST:TLS-PORT';
  const next = `To make it a standby${older === undefined ? '' : ', upgrade it first'}: holdfast standby ${address} --to ${name} --flush${isTls ? ' --primary-tls' : ''}`;
  return isSettled(report)
    ? `${name} is fenced, and keeps its data. ${next}`
    : `${name} is not fenced yet: ${sentence(report.state.problem ?? 'no answer')} This cluster keeps trying; until then keep clients away from there. ${next}`;
}
