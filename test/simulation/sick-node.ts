// Makes one node of three sick, and checks the service during that fault: clients of the other two are served within
// five seconds, and then with a median write within twice the usual one. These runs have no other faults.
import { Prng } from '../../src/base/prng.ts';
import type { Trouble } from '../../src/base/health.ts';
import type { Operation } from './checkers/history.ts';
import type { SimNode } from './node.ts';
import type { RunOptions, Simulator } from './simulator.ts';
import { Violation } from './trace.ts';
import { Client } from './workload.ts';

const BEGINS_MS = 3000;
const LASTS_MS = 7500;
const GAP_MS_MAX = 5000;
const PROBE_MS = 20;
/** With a tier, each write reads a value that has reached the disk since it was written. */
const COLD_KEYS = 8;
const COLD_BYTES = 600;
const BUSY_TURN_MS = 3000;
const BUSY_COMMAND_MS = 10;

interface Illness {
  readonly strike: (node: SimNode, sim: Simulator) => void;
  /** Trouble that the sick node must find in itself. */
  readonly trouble?: Trouble;
  /** True if the sick node must find that it cannot serve, and have closed its client's connection. */
  readonly turnsAway?: boolean;
  readonly needs?: Pick<RunOptions, 'snapshots' | 'tier'>;
  /** True if the leader must stay. With `strikesAll` no node is healthy, so only that is checked. */
  readonly keepsLeader?: boolean;
  readonly strikesAll?: boolean;
  /** True if the node is only busy: it must report no trouble, and all clients may wait for it. */
  readonly isOverload?: boolean;
}

const slowLog = (ms: number) => (node: SimNode) => void (node.disk.extraMs = ms);
const hangLog = ({ disk, sim }: SimNode): void => void (disk.slowUntilMs = sim.scheduler.nowMs + LASTS_MS);
const hangEngine = ({ life }: SimNode): void => life!.engineThread.stall(LASTS_MS);
const untilEnd = ({ scheduler }: Simulator): number => Math.max(0, BEGINS_MS + LASTS_MS - scheduler.nowMs);
const delay = (disk: 'tiers' | 'snapshots', ms: number) => (node: SimNode, sim: Simulator) =>
  void sim[disk].extraMs.set(node.id, () => Math.min(ms, untilEnd(sim)));
const cut =
  (inwards: boolean, outwards: boolean) =>
  (node: SimNode, { nodes, network }: Simulator) => {
    for (const { id } of nodes.filter((other) => other !== node)) {
      if (inwards) network.block(id, node.id);
      if (outwards) network.block(node.id, id);
    }
  };

/** Gives the engine turns of BUSY_TURN_MS, in each of which thousands of ready sockets have one short command each. */
function overload(node: SimNode, sim: Simulator): void {
  const { engine, engineThread } = node.life!;
  const turnMs = Math.min(BUSY_TURN_MS, untilEnd(sim));
  if (turnMs === 0) return;
  engineThread.stall(turnMs, 'computing');
  for (let ms = 0; ms < turnMs; ms += BUSY_COMMAND_MS) sim.scheduler.after(ms, () => engine.serves());
  sim.scheduler.after(turnMs + 1, () => overload(node, sim));
}

const ILLNESSES = {
  'log 10 ms slower': { strike: slowLog(10), keepsLeader: true },
  'log 300 ms slower': { strike: slowLog(300), trouble: 'slow-disk' },
  'log hangs': { strike: hangLog, trouble: 'hung-disk' },
  'log holds its thread': { strike: ({ life }) => life!.consensusThread.stall(LASTS_MS), turnsAway: true },
  'engine hangs': { strike: hangEngine, trouble: 'stuck-engine' },
  'volume frozen': { strike: (node) => [hangLog, hangEngine].forEach((hang) => hang(node)), trouble: 'stuck-engine' },
  // If few writes meet cold values, the others are served without a handover.
  'tier 300 ms slower': { strike: delay('tiers', 300), needs: { tier: true } },
  'tier hangs': { strike: delay('tiers', LASTS_MS), trouble: 'stuck-engine', turnsAway: true, needs: { tier: true } },
  'store 300 ms slower': { strike: delay('snapshots', 300), keepsLeader: true, needs: { snapshots: true } },
  'store hangs': { strike: delay('snapshots', LASTS_MS), keepsLeader: true, needs: { snapshots: true } },
  'long read': { strike: ({ life }) => life!.engineThread.stall(LASTS_MS, 'computing') },
  overload: { strike: overload, keepsLeader: true, isOverload: true },
  'cut off': { strike: cut(true, true), turnsAway: true },
  'cut inwards': { strike: cut(true, false), turnsAway: true },
  'cut outwards': { strike: cut(false, true), turnsAway: true },
  'all logs 300 ms slower': { strike: slowLog(300), keepsLeader: true, strikesAll: true },
  'all logs 2.5 s slower': { strike: slowLog(2500), keepsLeader: true, strikesAll: true },
  'all tiers 300 ms slower': {
    strike: delay('tiers', 300),
    keepsLeader: true,
    strikesAll: true,
    needs: { tier: true },
  },
  'all engines hang': { strike: hangEngine, keepsLeader: true, strikesAll: true },
} satisfies Record<string, Illness>;

type IllnessName = keyof typeof ILLNESSES;
export const ILLNESS_NAMES = Object.keys(ILLNESSES) as IllnessName[];

export interface SickChoice {
  readonly illness: IllnessName;
  readonly role: 'leader' | 'follower';
}

/** With `true` the seed chooses. */
function choose(seed: number, wish: true | SickChoice): SickChoice {
  if (wish !== true) return wish;
  const prng = new Prng(seed, 1081);
  return { illness: prng.pick(ILLNESS_NAMES), role: prng.chance(0.7) ? 'leader' : 'follower' };
}

/** Returns the options of a run whose only fault is the sick node. */
export function withSickNode(options: RunOptions): RunOptions {
  if (options.sick === undefined) return options;
  const illness: Illness = ILLNESSES[choose(options.seed, options.sick).illness];
  return {
    ...illness.needs,
    verdict: true,
    nodes: 3,
    faults: [],
    chaosMs: BEGINS_MS + LASTS_MS + 10,
    timing: { tickMs: 50, electionTicks: 10, heartbeatTicks: 1 },
    logOnly: false,
    membership: false,
    fatalRecords: false,
    filling: false,
    network: { meanMs: 1, lossChance: 0, slowChance: 0 },
    ...options,
    workload: { thinkMs: 30, ...options.workload },
  };
}

/** Client of one node that sends a write whenever the last one is answered. */
class Probe {
  readonly node: SimNode;
  readonly acknowledged: Operation[] = [];
  /** Connections that the node has closed during the illness. */
  closes = 0;
  readonly troubles = new Set<Trouble | undefined>();
  readonly #client: Client;
  #operation: Operation | undefined;

  constructor(node: SimNode, prng: Prng) {
    this.node = node;
    this.#client = new Client(node.sim.workload, 100 + node.id, prng);
    this.#client.calm = true;
    this.#client.reconnects = false;
    this.#turn();
  }

  #turn(): void {
    const { sim, life, id } = this.node;
    if (sim.workload.stopped) return this.#client.close();
    sim.scheduler.after(PROBE_MS, () => this.#turn());
    this.troubles.add(life?.consensus.trouble);
    if (!this.#client.isConnected) {
      if (sim.scheduler.nowMs >= BEGINS_MS) this.closes++;
      this.#client.connect(life);
    }
    if (!this.#client.idle) return;
    const reply = this.#operation?.reply;
    const isRefused = reply === undefined || (typeof reply === 'string' && reply.startsWith('-'));
    if (!isRefused) this.acknowledged.push(this.#operation!);
    const value = sim.workload.uniqueValue();
    const key = `probe${id}-${this.acknowledged.length % COLD_KEYS}`;
    const cold = ['APPEND', key, this.acknowledged.length < COLD_KEYS ? value.padEnd(COLD_BYTES, '.') : value];
    this.#operation = this.#client.ask('write', sim.tiers.enabled ? cold : ['SET', `probe${id}`, value]);
  }

  medianMs(fromMs: number, toMs: number): number {
    const within = this.acknowledged.filter(({ invokedMs }) => invokedMs >= fromMs && invokedMs < toMs);
    const waits = within.map(({ invokedMs, completedMs }) => completedMs - invokedMs).sort((a, b) => a - b);
    return waits[waits.length >> 1] ?? NaN;
  }

  longestGapMs(fromMs: number, toMs: number): number {
    const times = [
      fromMs,
      ...this.acknowledged.map(({ completedMs }) => completedMs).filter((ms) => ms > fromMs),
      toMs,
    ];
    return times.reduce((longest, ms, i) => Math.max(longest, ms - (times[i - 1] ?? ms)), 0);
  }
}

/** Schedules the illness and its check. */
export function scheduleSickNode(sim: Simulator, wish: true | SickChoice): void {
  const prng = new Prng(sim.seed, 1083);
  const choice = choose(sim.seed, wish);
  const illness: Illness = ILLNESSES[choice.illness];
  // With unequal disks, the loss of the fastest one alone could double the median.
  for (const { disk } of sim.nodes) Object.assign(disk.profile, { meanMs: 1, slowChance: 0 });
  const probes = sim.nodes.map((node) => new Probe(node, prng));
  sim.scheduler.after(BEGINS_MS, () => {
    const sick = sim.nodes.find(({ life }) => life!.cell.current.selfIsLeader === (choice.role === 'leader'))!;
    const { term } = sick.life!.cell.current;
    sim.note(`${choice.illness}: ${choice.role} ${sick.id}`);
    sim.faults.counts[choice.illness] = 1;
    for (const node of illness.strikesAll === true ? sim.nodes : [sick]) illness.strike(node, sim);
    sim.scheduler.after(LASTS_MS - 1, () => {
      const terms = sim.nodes.filter((node) => node !== sick).map(({ life }) => life!.cell.current.term - term);
      const mayMove = illness.keepsLeader !== true && choice.role === 'leader';
      if (!mayMove && terms.some((more) => more > 0)) throw new Violation('service', 'the leadership has moved');
      if (illness.strikesAll !== true && illness.isOverload !== true)
        for (const probe of probes) if (probe.node !== sick) checkService(probe);
      const own = probes.find(({ node }) => node === sick)!;
      if (illness.trouble !== undefined && !own.troubles.has(illness.trouble))
        throw new Violation('service', `node ${sick.id} has not reported ${illness.trouble}`);
      if (illness.isOverload === true) checkOnlyBusy(own);
      if (illness.turnsAway === true) checkTurnedAway(own);
      for (const { disk } of sim.nodes) disk.extraMs = 0;
    });
  });
}

function checkOnlyBusy({ node, closes, troubles }: Probe): void {
  const trouble = [...troubles].find((each) => each !== undefined && each !== 'none');
  if (trouble !== undefined) throw new Violation('service', `busy node ${node.id} has reported ${trouble}`);
  if (closes > 0) throw new Violation('service', `busy node ${node.id} has sent its client away`);
}

function checkTurnedAway({ node, closes }: Probe): void {
  const { availability, roles } = node.life!.server;
  if (availability.canServe || roles.isMaster)
    throw new Violation('service', `node ${node.id} does not say that it cannot serve`);
  if (closes === 0) throw new Violation('service', `node ${node.id} has kept its client`);
}

function checkService(probe: Probe): void {
  if (probe.closes > 0 || !probe.node.life!.server.availability.canServe)
    throw new Violation('service', `healthy node ${probe.node.id} has sent its client away, or cannot serve`);
  const endMs = BEGINS_MS + LASTS_MS;
  const gapMs = probe.longestGapMs(BEGINS_MS, endMs);
  const [usualMs, medianMs] = [probe.medianMs(0, BEGINS_MS), probe.medianMs(BEGINS_MS + GAP_MS_MAX, endMs)];
  if (gapMs <= GAP_MS_MAX && medianMs <= 2 * usualMs) return;
  throw new Violation(
    'service',
    `healthy node ${probe.node.id} took no write for ${gapMs.toFixed(0)} ms, and then needed ${medianMs.toFixed(1)} ms, not ${usualMs.toFixed(1)}`,
  );
}
