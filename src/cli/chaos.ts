// Runs `holdfast chaos`: a run with faults on a cluster (src/cli/chaos), and its verdict.
import { randomInt } from 'node:crypto';
import path from 'node:path';
import { errorText, OperationalError } from '../base/errors.ts';
import { greatest } from '../base/extremes.ts';
import { ChaosShards } from '../features/shards/cli/chaos.ts';
import { LOCAL_SHARDS_MAX, shardName, shardPlan } from '../features/shards/cli/local.ts';
import { ChaosPair } from '../features/standby/cli/chaos.ts';
import { VERSION } from '../node/version.ts';
import { createDirectory, writeFile } from '../platform/create.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { removeWhole } from '../platform/remove-whole.ts';
import { bar, ProgressLine } from '../platform/terminal.ts';
import { parseObjectStoreUrl } from '../snapshots/stores/object-store-url.ts';
import type { SharedDirs } from './chaos/fault-controls.ts';
import { FAULT_NAMES, type FaultName } from './chaos/faults.ts';
import { type BeginLine, type EndLine, HistoryFile, readHistory } from './chaos/history-file.ts';
import { isLinkFault, LINK_FAULT_NAMES } from './chaos/link-faults.ts';
import { hasSecondHost, HOST, SECOND_HOST } from './chaos/network.ts';
import { ChaosNodes } from './chaos/nodes.ts';
import { reportPage } from './chaos/report-page.ts';
import { RunDatabase } from './chaos/run-database.ts';
import { RunSummarizer } from './chaos/run-summary.ts';
import {
  type AnyFaultName,
  ChaosRun,
  WORKLOAD_NAMES,
  type RunOptions,
  type Tested,
  type WorkloadName,
} from './chaos/run.ts';
import { dirNeededBy, isSickFault, SICK_FAULT_NAMES } from './chaos/sick-faults.ts';
import { Target, type TargetCommands } from './chaos/target.ts';
import { freePorts, HTTP_PORT_OFFSET } from './embedded/free-ports.ts';
import { type ClusterPlan, witnessesMax, SECRET_FILE } from './embedded/nodes.ts';
import { takeSize } from './size-option.ts';

const UNITS = { '': 1000, s: 1000, m: 60_000, h: 3_600_000 } as const;
const SEED_MAX = 2 ** 32 - 1;
const NODES_MAX = 7;
const PROGRESS_MS = 250;

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);

function durationOf(text: string): number {
  const [, number = '', unit = ''] = /^(\d{1,9})([smh]?)$/.exec(text.toLowerCase()) ?? [];
  const ms = Number(number) * UNITS[unit as keyof typeof UNITS];
  if (number === '' || ms === 0) throw wrong(`--duration must be a time such as 90s, 30m or 2h, not '${text}'`);
  return ms;
}

function numberOf(name: string, text: string, min: number, max: number): number {
  if (!/^\d{1,10}$/.test(text) || Number(text) < min || Number(text) > max)
    throw wrong(`--${name} must be a whole number from ${min} to ${max}, not '${text}'`);
  return Number(text);
}

function listOf<Name extends string>(
  option: string,
  text: string | undefined,
  names: readonly Name[],
): readonly Name[] {
  if (text === undefined) return names;
  return text.split(',').map((item) => {
    const name = names.find((each) => each === item.trim().toLowerCase());
    if (name === undefined)
      throw wrong(`--${option} must be a list of ${names.join(', ')}; '${item.trim()}' is unknown`);
    return name;
  });
}

function makeFolder(dir: string, seed: number): string {
  const folder = path.resolve(dir, `${new Date().toISOString().slice(0, 19).replaceAll(':', '-')}-seed-${seed}`);
  try {
    createDirectory(folder, { recursive: true });
    return folder;
  } catch (thrown) {
    throw new OperationalError('DATA_DIR', `${folder} cannot be created: ${errorText(thrown)}`, { cause: thrown });
  }
}

interface TargetOptions {
  readonly addresses: string;
  readonly commands: TargetCommands | undefined;
  /** None without the commands. */
  readonly faults: readonly FaultName[];
}

function targetOf(args: string[], faults: string | undefined, nodes: string | undefined): TargetOptions | undefined {
  const [addresses, start, stop] = ['target', 'start', 'stop'].map((name) => takeOption(args, name));
  if (addresses === undefined) {
    if (start !== undefined || stop !== undefined) throw wrong('--start and --stop need --target');
    return undefined;
  }
  if ((start === undefined) !== (stop === undefined)) throw wrong('--start and --stop must be given together');
  const misplaced = [
    faults === undefined ? undefined : '--faults',
    nodes === undefined ? undefined : '--nodes',
    args[0],
  ].find((item) => item !== undefined);
  if (misplaced !== undefined) throw wrong(`${misplaced} cannot be used with --target`);
  if (start === undefined || stop === undefined) return { addresses, commands: undefined, faults: [] };
  return { addresses, commands: { start, stop }, faults: ['kill-leader'] };
}

/** How many clusters there are. */
interface Shape {
  /** 0: none. */
  readonly shards: number;
  /** Nodes of each cluster of the standby; 0: there is none. */
  readonly standbyNodes: number;
}

function takeShape(args: string[], nodes: number): Shape {
  const [shards, standbyNodes] = [takeOption(args, 'shards'), takeOption(args, 'standby-nodes')];
  const hasStandby = takeFlag(args, 'standby');
  if (standbyNodes !== undefined && !hasStandby) throw wrong('--standby-nodes needs --standby');
  return {
    shards: shards === undefined ? 0 : numberOf('shards', shards, 2, LOCAL_SHARDS_MAX),
    standbyNodes: hasStandby ? numberOf('standby-nodes', standbyNodes ?? String(nodes), 1, NODES_MAX) : 0,
  };
}

function workloadsOf(
  named: string | undefined,
  isTarget: boolean,
  { shards, standbyNodes }: Shape,
): readonly WorkloadName[] {
  const names = listOf('workloads', named, WORKLOAD_NAMES);
  const reasons: Partial<Record<WorkloadName, string>> = {
    ...(shards > 0 && { changes: '--shards: each shard has its own change stream' }),
    ...(shards > 0 && standbyNodes > 0 && { search: 'both --shards and --standby: it would read from standbys too' }),
  };
  const refused = named === undefined ? undefined : names.find((name) => name in reasons);
  if (refused !== undefined) throw wrong(`the workload ${refused} cannot be used with ${reasons[refused]}`);
  // A target may be a redis-server, which has no HOLDFAST ONCE, and no search or one with another order of ties.
  const unfit = isTarget ? ['once', 'search'] : Object.keys(reasons);
  return names.filter((name) => named !== undefined || !unfit.includes(name));
}

/** Directives whose defaults the check of the service assumes. */
const SERVICE_DIRECTIVES = ['follower-writes', 'election-timeout-ms', 'http-port'];

/**
 * Returns the folders that the nodes' directives name, if the run keeps them busy. A store in a bucket has none. Returns
 * undefined if the service during a fault cannot be checked.
 */
function sharedDirsOf(directives: readonly string[], hasBallast: boolean): SharedDirs | undefined {
  const valueOf = (name: string): string | undefined => takeOption([...directives], name) || undefined;
  if (SERVICE_DIRECTIVES.some((name) => valueOf(name) !== undefined)) return undefined;
  const tier = hasBallast ? valueOf('tier-dir') : undefined;
  const url = valueOf('snapshotter') === 'yes' ? valueOf('object-store') : undefined;
  const store = url === undefined ? undefined : parseObjectStoreUrl(url);
  return {
    tier: tier && path.resolve(tier),
    store: store?.kind === 'directory' ? path.resolve(store.path) : undefined,
  };
}

interface Layout {
  readonly hasLinks: boolean;
  readonly isOneCluster: boolean;
  /** True if the nodes read under the lease, which assumes that no clock stops. */
  readonly usesLease: boolean;
  /** Undefined if no node can be made sick. */
  readonly sickDirs: SharedDirs | undefined;
}

/** Returns what the run lacks for this fault, if anything. */
function lackOf(name: AnyFaultName, { hasLinks, isOneCluster, sickDirs }: Layout): string | undefined {
  if (name === 'overload' && !isOneCluster) return 'one cluster, without --shards or --standby';
  if (isLinkFault(name) && !hasLinks) return `--standby, or --shards and the local address ${SECOND_HOST}`;
  if (!isSickFault(name)) return undefined;
  if (sickDirs === undefined)
    return `Linux, and one cluster of at least three nodes with the defaults of ${SERVICE_DIRECTIVES.join(', ')}`;
  const dir = dirNeededBy(name);
  if (dir === undefined || sickDirs[dir] !== undefined) return undefined;
  return dir === 'tier' ? '--tier-dir and --ballast' : '--object-store with a folder, and --snapshotter yes';
}

/** The default, and the name `sick`, leave out the faults that the run cannot have, or need not withstand. */
function faultsOf(named: string | undefined, layout: Layout): readonly AnyFaultName[] {
  if (named === 'none') return [];
  const isPossible = (name: AnyFaultName): boolean => lackOf(name, layout) === undefined;
  const all = [...FAULT_NAMES, ...SICK_FAULT_NAMES, ...LINK_FAULT_NAMES];
  if (named === undefined) return all.filter((name) => isPossible(name) && !(name === 'suspend' && layout.usesLease));
  return listOf('faults', named, [...all, 'sick']).flatMap((name) => {
    const lack = lackOf(name === 'sick' ? 'cut-off' : name, layout);
    if (lack !== undefined) throw wrong(`the fault ${name} needs ${lack}`);
    return name === 'sick' ? SICK_FAULT_NAMES.filter(isPossible) : [name];
  });
}

/**
 * Returns the address of the proxies between clusters; undefined: no proxies. A node announces its real port to other
 * clusters, which leads to its proxy only if that has the same port on another address. A standby also works without.
 */
async function linkHostOf({ shards, standbyNodes }: Shape): Promise<string | undefined> {
  if (standbyNodes + shards === 0) return undefined;
  if (await hasSecondHost()) return SECOND_HOST;
  if (standbyNodes > 0 && shards > 0) throw wrong(`--standby with --shards needs the local address ${SECOND_HOST}`);
  return standbyNodes > 0 ? HOST : undefined;
}

async function startNodes(
  given: Omit<ClusterPlan, 'port'>,
  { shards, standbyNodes }: Shape,
  linkHost: string | undefined,
  sickDirs: SharedDirs | undefined,
): Promise<Tested> {
  const plan = { ...given, port: await freePorts((given.nodes + standbyNodes) * Math.max(shards, 1)) };
  if (standbyNodes > 0 && linkHost !== undefined)
    return ChaosPair.start(plan, standbyNodes, linkHost, (region) =>
      shards === 0
        ? [['', region]]
        : Array.from({ length: shards }, (_, shard) => [
            shardName(shard),
            shardPlan(region, { shard, shards, dealtTo: shards }, region.port, linkHost),
          ]),
    );
  if (shards > 0) return ChaosShards.start(plan, shards, linkHost);
  if (sickDirs === undefined) return ChaosNodes.start(plan);
  const directives = ['--http-port', String(plan.port + HTTP_PORT_OFFSET), ...plan.directives];
  return ChaosNodes.start({ ...plan, directives }, undefined, sickDirs);
}

/** Returns whether nothing was violated. */
export async function chaos(argv: readonly string[]): Promise<boolean> {
  const args = [...argv];
  const reportPath = takeOption(args, 'report');
  if (reportPath !== undefined) {
    process.stdout.write(`${(await writeReport(path.resolve(reportPath))).join('\n')}\n`);
    return true;
  }
  const givenNodes = takeOption(args, 'nodes');
  const nodeCount = numberOf('nodes', givenNodes ?? '3', 1, NODES_MAX);
  const seed = numberOf('seed', takeOption(args, 'seed') ?? String(randomInt(SEED_MAX)), 0, SEED_MAX);
  const faults = takeOption(args, 'faults');
  const durationMs = durationOf(takeOption(args, 'duration') ?? '60s');
  const named = takeOption(args, 'workloads');
  const ballastBytes = takeSize(args, 'ballast') ?? 0;
  const dir = takeOption(args, 'dir') ?? './chaos';
  const target = targetOf(args, faults, givenNodes);
  const witnesses = numberOf('witnesses', takeOption(args, 'witnesses') ?? '0', 0, witnessesMax(nodeCount));
  const shape = takeShape(args, nodeCount);
  const [shards, hasStandby] = [shape.shards, shape.standbyNodes > 0];
  const linkHost = await linkHostOf(shape);
  const workloads = workloadsOf(named, target !== undefined, shape);
  const isOneCluster = shards === 0 && !hasStandby;
  const canSicken = process.platform === 'linux' && nodeCount >= 3 && isOneCluster;
  const sickDirs = canSicken ? sharedDirsOf(args, ballastBytes > 0) : undefined;
  const usesLease = takeOption([...args], 'read-consistency')?.toLowerCase() === 'lease';
  const options: RunOptions = {
    seed,
    durationMs,
    faults:
      target !== undefined
        ? target.faults
        : faultsOf(faults, { hasLinks: linkHost !== undefined, isOneCluster, usesLease, sickDirs }),
    workloads,
    ballastBytes,
  };
  const folder = makeFolder(dir, seed);
  const nodes =
    target === undefined
      ? await startNodes(
          { dir: folder, nodes: nodeCount, witnesses, snapshots: false, directives: args },
          shape,
          linkHost,
          options.faults.some(isSickFault) ? sickDirs : undefined,
        )
      : await Target.of(target.addresses, target.commands);
  const stop = (): void => void nodes.end().then(() => process.exit(1));
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, stop);
  const history = new HistoryFile(path.join(folder, 'history.jsonl'), performance.now());
  history.write({
    begun: new Date().toISOString(),
    release: VERSION,
    seed,
    nodes: nodes.members.length,
    faults: options.faults,
    workloads: options.workloads,
  } satisfies BeginLine);
  const run = new ChaosRun(options, nodes, history);
  const inShards = shards === 0 ? '' : ` in ${shards} shards`;
  const layout = hasStandby ? `${inShards}${shards === 0 ? ' in' : ' of'} a primary and its standby` : inShards;
  process.stdout.write(`seed ${seed}, ${nodes.members.length} node${nodes.members.length === 1 ? '' : 's'}${layout}\n`);
  const progress = new ProgressLine();
  const timer = setInterval(
    () => progress.show(() => `${bar(run.elapsedMs, options.durationMs, summary(run))}`),
    PROGRESS_MS,
  );
  try {
    await run.run();
    history.write({ ended: history.at(performance.now()), undecided: run.counts.undecided } satisfies EndLine);
    await history.end();
  } finally {
    clearInterval(timer);
    progress.clear();
    await nodes.end();
  }
  const made = await writeReport(history.path);
  process.stdout.write(report(run, [history.path, ...made]));
  const isClean = run.findings.count === 0;
  // Only the history and the logs of a clean run are kept.
  if (isClean) for (const name of [...nodes.names, SECRET_FILE]) removeWhole(path.join(folder, name));
  return isClean;
}

function summary({ counts: { answered, refused, unknown }, faults, findings }: ChaosRun): string {
  const times = [...faults.values()].reduce((sum, count) => sum + count, 0);
  return `${answered} answered, ${refused} refused, ${unknown} unknown, ${times} faults, ${findings.count} violations`;
}

function serviceLines({ services }: ChaosRun): string[] {
  if (services.length === 0) return [];
  const counts = (['kept', 'broken', 'undecided'] as const).map(
    (verdict) => `${services.filter((service) => service.verdict === verdict).length} ${verdict}`,
  );
  const gapMs = greatest(services.map((service) => service.gapMs));
  return [
    `service during the fault: ${counts.join(', ')}; longest gap of a healthy node: ${(gapMs / 1000).toFixed(1)} s`,
  ];
}

function report(run: ChaosRun, files: readonly string[]): string {
  const { faults, findings, longestGapMs, counts } = run;
  const lines = [
    summary(run),
    ...(faults.size === 0 ? [] : [`faults: ${[...faults].map(([name, count]) => `${name} ${count}`).join(', ')}`]),
    ...(run.moves === 0 ? [] : [`moves of slots: ${run.moves}`]),
    ...(run.switchovers === 0 ? [] : [`switchovers: ${run.switchovers}`]),
    `longest time without an answer: ${(longestGapMs / 1000).toFixed(1)} s`,
    ...serviceLines(run),
    ...(counts.undecided === 0 ? [] : [`histories too long to check: ${counts.undecided}`]),
    ...findings.lines(),
    findings.count === 0
      ? 'verdict: no guarantee was violated'
      : 'verdict: BROKEN; the nodes, their logs and the history are kept',
    ...files,
  ];
  return `${lines.join('\n')}\n`;
}

/** Writes a run's page and its file for queries beside its history. Returns the files. */
async function writeReport(history: string): Promise<string[]> {
  const page = path.join(path.dirname(history), 'report.html');
  const file = path.join(path.dirname(history), 'run.sqlite');
  const summarizer = new RunSummarizer();
  const database = new RunDatabase(file);
  try {
    for await (const line of readHistory(history)) {
      summarizer.add(line);
      database.add(line);
    }
    database.finish();
  } catch (thrown) {
    database.abandon();
    throw thrown;
  }
  writeFile(page, reportPage(summarizer.finish()));
  return [page, file];
}
