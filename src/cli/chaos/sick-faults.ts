// Makes one node of a healthy cluster sick, and measures the service during that fault (service-check.ts).
import http from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import type { SharedDirs } from './fault-controls.ts';
import { roads } from './faults.ts';
import type { ServiceLine } from './history-file.ts';
import { until } from './member-faults.ts';
import { HOST } from './network.ts';
import type { ChaosNodes } from './nodes.ts';
import { GAP_MS_MAX, type Interval, judgeService, WINDOW_MS } from './service-check.ts';
import { ServiceProbes } from './service-probes.ts';
import type { Stall } from './stall.ts';

/** A fault goes on for so many windows while the rule is breached: a burst of noise passes, and a defect stays. */
const WINDOWS_MAX = 4;
/** Time after which a probe of Kubernetes fails by default. */
const PAGE_MS_MAX = 1000;
// Not protocol: the check reads the node's log, as an operator would.
const SICK_LINES = /this node (is sick|cannot serve)/;
const EXIT_LINE = 'a disk call takes longer than disk-hang-seconds-max';
/** Time of a hang that outlasts the default of `disk-hang-seconds-max`. */
const LONG_HANG_MS = 33_000;

interface Illness {
  readonly strike: (nodes: ChaosNodes, node: number) => void;
  /** True if the node must say that it is sick even while it serves its own clients. */
  readonly mustSay?: boolean;
  /** True if the fault lasts LONG_HANG_MS. */
  readonly isLong?: boolean;
  readonly needs?: keyof SharedDirs;
  /** True if every turn counts as a fault of the leader. */
  readonly strikesOnlyLeader?: boolean;
}

const stall =
  (part: Stall['part'], ms: Stall['ms']): Illness['strike'] =>
  (nodes, node) =>
    nodes.controls[node]!.stall({ part, ms });

const cut =
  (...ways: readonly ('in' | 'out')[]): Illness['strike'] =>
  (nodes, node) =>
    ways.forEach((way) => roads(nodes, node, way, { isCut: true }));

const ILLNESSES = {
  'log-lags': { strike: stall('syncs', 10) },
  'log-slow': { strike: stall('syncs', 300), mustSay: true },
  'log-hangs': { strike: stall('syncs', 'hangs'), mustSay: true },
  'log-hangs-long': { strike: stall('syncs', 'hangs'), mustSay: true, isLong: true },
  'volume-freezes': { strike: stall('volume', 'hangs'), mustSay: true },
  'engine-hangs': { strike: stall('engine', 'hangs'), mustSay: true },
  'tier-slow': { strike: stall('tier', 300), needs: 'tier' },
  'tier-hangs': { strike: stall('tier', 'hangs'), needs: 'tier' },
  'store-slow': { strike: stall('store', 300), needs: 'store' },
  'store-hangs': { strike: stall('store', 'hangs'), needs: 'store' },
  'store-hangs-all': {
    strike: (nodes) => nodes.controls.forEach((controls) => controls.stall({ part: 'store', ms: 'hangs' })),
    needs: 'store',
    strikesOnlyLeader: true,
  },
  'cut-off': { strike: cut('in', 'out') },
  'cut-in': { strike: cut('in') },
  'cut-out': { strike: cut('out') },
  'output-unread': {
    strike(nodes, leader) {
      for (const controls of nodes.controls) controls.leaveOutputUnread();
      // An election makes the others log.
      nodes.signal(leader, 'SIGSTOP');
    },
    strikesOnlyLeader: true,
  },
} as const satisfies Readonly<Record<string, Illness>>;

export type SickFaultName = keyof typeof ILLNESSES;
export const SICK_FAULT_NAMES = Object.keys(ILLNESSES) as readonly SickFaultName[];
export const isSickFault = (name: string): name is SickFaultName => Object.hasOwn(ILLNESSES, name);
/** Returns the folder without which the fault has nothing to strike. */
export const dirNeededBy = (name: SickFaultName): keyof SharedDirs | undefined => (ILLNESSES[name] as Illness).needs;

/** Returns the status of a node's page. silent: no answer has come in time. gone: the connection has failed. */
function statusOf(nodes: ChaosNodes, node: number, path: string): Promise<number | 'silent' | 'gone'> {
  return new Promise((resolve) => {
    const options = { host: HOST, port: nodes.httpPortOf(node), path, agent: false };
    http
      .get({ ...options, signal: AbortSignal.timeout(PAGE_MS_MAX) }, (reply) => resolve(reply.resume().statusCode!))
      .on('error', ({ name }) => resolve(name === 'AbortError' ? 'silent' : 'gone'));
  });
}

/** Waits until no earlier fault has any effect, and then lets the probes measure for a window. */
async function baseline(nodes: ChaosNodes): Promise<Interval> {
  await until(nodes, 'all nodes to be ready and to vote', async () => {
    const statuses = await Promise.all([
      ...nodes.members.map((_, node) => statusOf(nodes, node, '/voting')),
      ...nodes.serving.map((_, node) => statusOf(nodes, node, '/ready')),
    ]);
    return statuses.every((status) => status === 200);
  });
  const fromMs = performance.now();
  await pause(WINDOW_MS);
  return { fromMs, toMs: performance.now() };
}

/** `loggedBefore`: length of the node's log when the fault began. */
async function howItSays(nodes: ChaosNodes, node: number, loggedBefore: number): Promise<ServiceLine['said']> {
  const logged = nodes.controls[node]!.logged().slice(loggedBefore);
  if (SICK_LINES.test(logged) || logged.includes(EXIT_LINE)) return 'log line';
  const status = await statusOf(nodes, node, '/ready');
  // A node that has crashed has not said that it is sick.
  if (status === 200 || status === 'gone') return undefined;
  return status === 'silent' ? '/ready is silent' : '/ready fails';
}

export interface SickOutcome extends Interval {
  readonly node: number;
  readonly leader: number;
  readonly service: ServiceLine;
}

/** Runs the fault. Even turns strike the leader, and odd turns a follower with data. */
export async function sicken(nodes: ChaosNodes, name: SickFaultName, turn: number): Promise<SickOutcome> {
  const probes = new ServiceProbes(nodes.serving, `${nodes.dirOf(0)}.probe`);
  try {
    return await trial(nodes, ILLNESSES[name], turn, probes);
  } finally {
    await probes.stop();
  }
}

async function trial(nodes: ChaosNodes, illness: Illness, turn: number, probes: ServiceProbes): Promise<SickOutcome> {
  const baselines = [await baseline(nodes)];
  const leader = await nodes.leader();
  if (leader === undefined) throw new Error('there is no leader');
  const node = turn % 2 === 0 || illness.strikesOnlyLeader === true ? leader : (leader + 1) % nodes.serving.length;
  if (!nodes.hasData(node)) throw new Error('a witness leads');
  const loggedBefore = nodes.controls[node]!.logged().length;
  const fault = { fromMs: performance.now(), toMs: 0 };
  let said: ServiceLine['said'];
  const judge = (): ServiceLine =>
    judgeService({
      fault,
      baselines,
      // Commands never wait for the store, so its faults excuse no node.
      healthy: probes.writes.filter((_, other) => other !== node || illness.needs === 'store'),
      sick: probes.writes[node]!,
      machine: probes.machine,
      mustSay: illness.mustSay === true,
      said,
    });
  try {
    illness.strike(nodes, node);
    await pause(illness.isLong === true ? LONG_HANG_MS : GAP_MS_MAX);
    for (let windows = 0; windows < WINDOWS_MAX; windows++) {
      await pause(WINDOW_MS);
      said = await howItSays(nodes, node, loggedBefore);
      fault.toMs = performance.now();
      if (judge().verdict === 'kept') break;
    }
  } finally {
    for (const controls of nodes.controls) controls.heal();
    nodes.network.heal();
    nodes.signal(node, 'SIGCONT');
  }
  // After a long hang the node may be about to end itself, and not have said so yet.
  if (illness.isLong === true || nodes.controls[node]!.logged().includes(EXIT_LINE, loggedBefore)) {
    await nodes.stop(node, 'SIGKILL');
    nodes.start(node);
  }
  // The machine may have become slower for good since the first baseline.
  if (judge().verdict !== 'kept') baselines.push(await baseline(nodes));
  return { ...fault, node, leader, service: judge() };
}
