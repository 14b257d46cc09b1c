// Causes faults. Their promises resolve when they are over: the cluster is then healthy again, or about to be.
import fs from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import type { Prng } from '../../base/prng.ts';
import { writeFatalCommand } from './fatal-command.ts';
import { replaceMember, wipeMember } from './member-faults.ts';
import type { Trouble } from './network.ts';
import type { Changed, ChaosNodes, Cluster } from './nodes.ts';
import { overload } from './overload.ts';
import { leaveLogAhead } from './witness-faults.ts';

/** Longest pause, longer than an election. */
const HOLD_MS_MAX = 4000;
const SUSPENDED_MS_MIN = 500;
/** Time after a suspension until the peers' packets arrive, which TCP sends again ever more rarely. */
const RESENT_MS = { min: 100, max: 600 };
/** Length of a network fault: nodes may give up silent connections. */
export const NETWORK_MS = { min: 500, max: 8000 };
export const DELAY_MS_MAX = 150;
/** Time that a node runs with changed settings. */
const CHANGED_MS = { min: 2000, max: 8000 };
const READY_MS_MAX = 5000;
const SYNCS_MAX = 500;
const SYNC_MS_MAX = 300;
const SKEW_SECONDS_MAX = 7200;
const FAKETIME = ['/usr/lib/x86_64-linux-gnu', '/usr/lib/aarch64-linux-gnu', '/usr/lib']
  .map((dir) => `${dir}/faketime/libfaketimeMT.so.1`)
  .find((file) => fs.existsSync(file));
export const LOSS_CHANCE = 0.02;

/** Returns the leader half of the time. */
async function victim(nodes: Cluster, random: Prng): Promise<number> {
  const any = random.below(nodes.members.length);
  return random.chance(0.5) ? ((await nodes.leader()) ?? any) : any;
}

/** Ends nodes at the same time, and starts them again after a while. */
async function crash(nodes: Cluster, random: Prng, victims: readonly number[], signal: NodeJS.Signals): Promise<void> {
  await Promise.all(victims.map((node) => nodes.stop(node, signal)));
  await pause(random.below(HOLD_MS_MAX));
  await Promise.all(victims.map(async (node) => nodes.start(node)));
}

/** Runs a node with changed settings for a while, then ends it by `kill -9` and starts it as before. */
async function runChanged(
  nodes: ChaosNodes,
  random: Prng,
  begins: (victims: readonly number[]) => void,
  changed: Changed,
): Promise<void> {
  const node = await victim(nodes, random);
  begins([node]);
  nodes.signal(node, 'SIGTERM');
  await nodes.ended(node);
  nodes.start(node, changed);
  if (random.chance(0.5)) await lead(nodes, node);
  await pause(random.between(CHANGED_MS.min, CHANGED_MS.max));
  nodes.signal(node, 'SIGKILL');
  await nodes.ended(node);
  nodes.start(node);
}

async function lead(nodes: ChaosNodes, node: number): Promise<void> {
  // A failing disk may keep the node from ever being ready.
  await Promise.race([nodes.ready(node), pause(READY_MS_MAX)]);
  // Ignore errors: the node was behind, or the leader has changed.
  await nodes.askLeader('HOLDFAST', 'TRANSFER', nodes.nameOf(node)).catch(() => undefined);
}

/** Serves any cluster: a target's leader is stopped and started by the operator's commands. */
export async function killLeader(
  nodes: Cluster,
  random: Prng,
  begins: (victims: readonly number[]) => void,
): Promise<void> {
  const leader = await nodes.leader();
  if (leader === undefined) return;
  begins([leader]);
  await crash(nodes, random, [leader], 'SIGKILL');
}

const all = (nodes: Cluster): number[] => nodes.members.map((_, node) => node);

/** Disturbs the connections from one node to all others, or from them to it. */
export function roads(nodes: ChaosNodes, node: number, way: 'out' | 'in', trouble: Trouble): void {
  for (const other of all(nodes))
    if (other !== node) nodes.network.trouble(way === 'out' ? node : other, way === 'out' ? other : node, trouble);
}

async function healed(nodes: ChaosNodes, random: Prng): Promise<void> {
  await pause(random.between(NETWORK_MS.min, NETWORK_MS.max));
  nodes.network.heal();
}

/** `begins`: receives the nodes concerned, for the history. */
type Fault = (nodes: ChaosNodes, random: Prng, begins: (victims: readonly number[]) => void) => Promise<void>;

export const FAULTS = {
  async kill(nodes, random, begins) {
    const node = await victim(nodes, random);
    begins([node]);
    await crash(nodes, random, [node], 'SIGKILL');
  },
  'kill-leader': killLeader,
  async 'kill-all'(nodes, random, begins) {
    begins(all(nodes));
    await crash(nodes, random, all(nodes), 'SIGKILL');
  },
  async pause(nodes, random, begins) {
    const node = await victim(nodes, random);
    begins([node]);
    nodes.signal(node, 'SIGSTOP');
    await pause(random.below(HOLD_MS_MAX));
    nodes.signal(node, 'SIGCONT');
  },
  async suspend(nodes, random, begins) {
    const node = await victim(nodes, random);
    begins([node]);
    await nodes.suspend(node, () => {
      roads(nodes, node, 'in', { isCut: true });
      return pause(random.between(SUSPENDED_MS_MIN, HOLD_MS_MAX));
    });
    await pause(random.between(RESENT_MS.min, RESENT_MS.max));
    nodes.network.heal();
  },
  async restart(nodes, random, begins) {
    const node = await victim(nodes, random);
    begins([node]);
    await crash(nodes, random, [node], 'SIGTERM');
  },
  async transfer(nodes, _random, begins) {
    const leader = await nodes.leader();
    if (leader === undefined) return;
    begins([leader]);
    // Ignore errors: no member was up to date, or the leader has changed.
    await nodes.askLeader('HOLDFAST', 'TRANSFER').catch(() => undefined);
  },
  async isolate(nodes, random, begins) {
    if (nodes.members.length === 1) return;
    const node = await victim(nodes, random);
    begins([node]);
    for (const way of ['out', 'in'] as const) roads(nodes, node, way, { isCut: true });
    await healed(nodes, random);
  },
  async 'one-way'(nodes, random, begins) {
    if (nodes.members.length === 1) return;
    const node = await victim(nodes, random);
    begins([node]);
    roads(nodes, node, random.pick(['out', 'in']), { isCut: true });
    await healed(nodes, random);
  },
  async ring(nodes, random, begins) {
    const ring = random.shuffle(all(nodes));
    if (ring.length < 3) return;
    begins(ring);
    ring.forEach((from, i) =>
      ring.forEach((to, j) => {
        const apart = Math.abs(i - j);
        // Three nodes are all neighbours, so one connection is cut.
        if (apart > 1 && (apart < ring.length - 1 || ring.length === 3))
          nodes.network.trouble(from, to, { isCut: true });
      }),
    );
    await healed(nodes, random);
  },
  async slow(nodes, random, begins) {
    if (nodes.members.length === 1) return;
    const node = await victim(nodes, random);
    begins([node]);
    const delayMs = random.between(1, DELAY_MS_MAX);
    for (const way of ['out', 'in'] as const) roads(nodes, node, way, { delayMs });
    await healed(nodes, random);
  },
  async lossy(nodes, random, begins) {
    if (nodes.members.length === 1) return;
    begins(all(nodes));
    for (const node of all(nodes)) roads(nodes, node, 'out', { loss: { chance: LOSS_CHANCE, random } });
    await healed(nodes, random);
  },
  async replace(nodes, random, begins) {
    if (nodes.members.length < 3) return;
    const node = await victim(nodes, random);
    begins([node]);
    await replaceMember(nodes, node, random.below(HOLD_MS_MAX));
  },
  async wipe(nodes, random, begins) {
    if (nodes.members.length < 3) return;
    const node = await victim(nodes, random);
    begins([node]);
    await wipeMember(nodes, node, random.below(HOLD_MS_MAX));
  },
  async 'fatal-command'(nodes, random, begins) {
    begins(all(nodes));
    await writeFatalCommand(nodes, random.pick(['THROW', 'THROW', 'LOOP']));
  },
  async 'log-ahead'(nodes, _random, begins) {
    const leader = await nodes.leader();
    if (leader === undefined || nodes.serving.length === nodes.members.length) return;
    begins([leader]);
    await leaveLogAhead(nodes, leader);
  },
  async overload(nodes, _random, begins) {
    begins(nodes.serving.map((_, node) => node));
    await overload(nodes);
  },
  'disk-fails': (nodes, random, begins) =>
    runChanged(nodes, random, begins, {
      directives: ['--failpoint', `log-fsync-error-after ${random.below(SYNCS_MAX)}`],
    }),
  'disk-slow': (nodes, random, begins) =>
    runChanged(nodes, random, begins, {
      directives: ['--failpoint', `log-fsync-ms ${random.between(1, SYNC_MS_MAX)}`],
    }),
  async clock(nodes, random, begins) {
    if (FAKETIME === undefined) return;
    const seconds = random.between(-SKEW_SECONDS_MAX, SKEW_SECONDS_MAX);
    await runChanged(nodes, random, begins, {
      env: {
        LD_PRELOAD: FAKETIME,
        FAKETIME: `${seconds < 0 ? '' : '+'}${seconds}s`,
        FAKETIME_DONT_FAKE_MONOTONIC: '1',
        NO_FAKE_STAT: '1',
      },
    });
  },
} as const satisfies Readonly<Record<string, Fault>>;

export type FaultName = keyof typeof FAULTS;
export const FAULT_NAMES = Object.keys(FAULTS) as readonly FaultName[];
