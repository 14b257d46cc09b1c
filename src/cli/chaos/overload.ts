// Overloads a healthy cluster (eager-clients.ts), and demands that this only slows it: every node stays up and within its
// memory limit, the leader stays, no client is failed for sending too fast, and a modest client of each node is served.
import { setTimeout as pause } from 'node:timers/promises';
import { errorText } from '../../base/errors.ts';
import { greatest } from '../../base/extremes.ts';
import { MiB } from '../../base/limits.ts';
import { errorOf, RespClient, textOf } from '../../client/resp-client.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import type { Member } from './client.ts';
import { CLIENT_NAME, EagerClients, OVERLOAD_KEYS, PREPARATION } from './eager-clients.ts';
import { NotDone, until } from './member-faults.ts';
import type { ChaosNodes } from './nodes.ts';
import { GAP_MS_MAX, type Interval, longestGapMs, stalledMsOf } from './service-check.ts';
import { ServiceProbes } from './service-probes.ts';

const OVERLOAD_MS = 8000;
const SAMPLE_MS = 500;
const ANSWER_MS_MAX = 30_000;
/** The overload is repeated while the rule is breached: a burst of noise passes, and a defect stays. */
const TRIALS_MAX = 3;

/** Observations during one overload. */
export interface OverloadTrial {
  readonly nodes: readonly {
    readonly name: string;
    /** Longest time without an acknowledged write of the modest client; 0 if it had none before either. */
    readonly gapMs: number;
    /** Highest resident size that was seen, and `memory-limit`; 0: none. */
    readonly residentBytes: number;
    readonly limitBytes: number;
  }[];
  readonly elections: number;
  readonly complaints: readonly string[];
  /** Time for which the machine that runs the test has stalled. */
  readonly stalledMs: number;
}

/** Returns the breaches of the rule. A stall of the machine explains an election, and what clients suffer by that. */
export function judgeOverload({ nodes, elections, complaints, stalledMs }: OverloadTrial): string[] {
  const isExplained = elections > 0 && stalledMs > 0;
  const breaches = isExplained ? [] : [...complaints];
  if (elections > 0 && !isExplained) breaches.unshift('the cluster elected a leader');
  for (const { name, gapMs, residentBytes, limitBytes } of nodes) {
    if (gapMs - stalledMs > GAP_MS_MAX)
      breaches.push(`a modest client of ${name} completed no write for ${(gapMs / 1000).toFixed(1)} s`);
    if (limitBytes > 0 && residentBytes > limitBytes)
      breaches.push(`${name} took ${Math.ceil(residentBytes / MiB)} MiB, more than its memory-limit`);
  }
  return breaches;
}

const send = (member: Member, args: readonly string[]): Promise<RespValue> =>
  RespClient.during({ ...member, password: '' }, ANSWER_MS_MAX, (client) => client.sendNow(args));

async function infoNumber(member: Member, section: string, field: string): Promise<number> {
  const info = textOf(await send(member, ['INFO', section]));
  return Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(info)?.[1]);
}

const termOf = async ({ serving }: ChaosNodes): Promise<number> =>
  greatest(await Promise.all(serving.map((member) => infoNumber(member, 'raft', 'raft_term'))));

async function limitOf(member: Member): Promise<number> {
  const reply = await send(member, ['CONFIG', 'GET', 'memory-limit']);
  return reply.kind === 'array' ? Number(textOf(reply.items[1]!)) : 0;
}

/** Returns the highest resident size that the node reports until `isOver`. */
async function peakOf(member: Member, isOver: () => boolean): Promise<number> {
  let bytes = 0;
  for (; !isOver(); await pause(SAMPLE_MS))
    bytes = Math.max(bytes, await infoNumber(member, 'memory', 'used_memory_rss'));
  return bytes;
}

async function observe(nodes: ChaosNodes, probes: ServiceProbes): Promise<OverloadTrial> {
  const { serving } = nodes;
  const limits = await Promise.all(serving.map(limitOf));
  const term = await termOf(nodes);
  await pause(SAMPLE_MS);
  const fault: Interval = { fromMs: performance.now(), toMs: performance.now() + OVERLOAD_MS };
  const clients = new EagerClients(serving, (node) => nodes.nameOf(node));
  let peaks: number[];
  try {
    peaks = await Promise.all(serving.map((member) => peakOf(member, () => performance.now() > fault.toMs)));
  } finally {
    await clients.stop();
  }
  return {
    nodes: probes.writes.map((writes, node) => ({
      name: nodes.nameOf(node),
      // Followers may be told to refuse writes.
      gapMs: writes.some(({ toMs }) => toMs < fault.fromMs) ? longestGapMs(writes, fault) : 0,
      residentBytes: peaks[node]!,
      limitBytes: limits[node]!,
    })),
    elections: (await termOf(nodes)) - term,
    complaints: [...clients.complaints],
    stalledMs: stalledMsOf(probes.machine, fault),
  };
}

/** Deletes the keys once no write of the overload can follow. */
const cleanUp = (nodes: ChaosNodes): Promise<void> =>
  until(nodes, 'the clients and keys of the overload to be gone', async () => {
    for (const member of nodes.serving) {
      if (textOf(await send(member, ['CLIENT', 'LIST'])).includes(`name=${CLIENT_NAME} `)) return false;
      // A node's writes enter the log in order. A follower that refuses this one has forwarded none.
      const error = errorOf(await send(member, ['DEL', ...OVERLOAD_KEYS]));
      if (error !== undefined && !/^(READONLY|MOVED) /.test(error)) throw new Error(error);
    }
    return true;
  });

async function trial(nodes: ChaosNodes): Promise<string[]> {
  await until(nodes, 'all nodes to serve', async () => {
    const replies = await Promise.all(nodes.serving.map((member) => send(member, ['EXISTS', ...OVERLOAD_KEYS])));
    return replies.every((reply) => errorOf(reply) === undefined);
  });
  await nodes.askLeader(...PREPARATION); // at most 4: arguments
  const probes = new ServiceProbes(nodes.serving, `${nodes.dirOf(0)}.probe`);
  let observed: OverloadTrial;
  try {
    observed = await observe(nodes, probes);
  } catch (thrown) {
    throw new NotDone(`a node has ended, or does not answer: ${errorText(thrown)}`);
  } finally {
    await probes.stop();
  }
  await cleanUp(nodes);
  return judgeOverload(observed);
}

/** Runs the fault. Throws NotDone if the cluster has breached the rule in every trial. */
export async function overload(nodes: ChaosNodes): Promise<void> {
  for (let trials = 1; ; trials++) {
    const breaches = await trial(nodes);
    if (breaches.length === 0) return;
    if (trials === TRIALS_MAX) throw new NotDone(breaches.join('; '));
  }
}
