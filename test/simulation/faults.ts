// Injects faults. Each kind is on or off for a whole run, so that runs differ in character (swarm testing). An enabled
// kind strikes at random moments. Every fault ends by itself or with `heal`.
//
// Faults stay within the product's stated limits: one node at a time loses its disk, and disks fail only on a minority.
// A lost disk may come back at any later time.
import { Prng } from '../../src/base/prng.ts';
import type { SimNode } from './node.ts';
import type { RunOptions, Simulator } from './simulator.ts';

export const FAULT_KINDS = [
  'crash',
  'crash-minority',
  'crash-all',
  'shutdown',
  'partition',
  'one-way',
  'single-link',
  'ring',
  'isolate-leader',
  'disconnect',
  'slow-link',
  'lossy-link',
  'pause',
  'stall-engine',
  'stall-consensus',
  'wall-jump',
  'slow-disk',
  'disk-failure',
  'disk-full',
  'bit-flip',
  'store-outage',
  'transfer',
  'replace',
] as const;
/**
 * 'old-copy' is used only on request, and without faults that move leadership: no cluster tolerates it until it is
 * detected. 'suspend' and 'hasty-restart' come with the runs of member-clocks.ts.
 */
export type FaultKind = (typeof FAULT_KINDS)[number] | 'old-copy' | 'suspend' | 'hasty-restart';

/** Relative frequency of each kind. */
const WEIGHTS: Record<FaultKind, number> = {
  crash: 6,
  'crash-minority': 2,
  'crash-all': 1,
  shutdown: 3,
  partition: 5,
  'one-way': 4,
  'single-link': 4,
  ring: 2,
  'isolate-leader': 5,
  disconnect: 3,
  'slow-link': 3,
  'lossy-link': 3,
  pause: 4,
  'stall-engine': 5,
  'stall-consensus': 5,
  'wall-jump': 3,
  'slow-disk': 4,
  'disk-failure': 2,
  'disk-full': 2,
  'bit-flip': 1,
  'store-outage': 2,
  transfer: 4,
  replace: 2,
  'old-copy': 1,
  suspend: 16,
  'hasty-restart': 8,
};

const POINT_CHANCE = 0.1;
/**
 * Share of starts that are slow, and their longest duration. A node with much to apply takes part in elections long
 * before it can serve.
 */
const SLOW_START_CHANCE = 0.2;
const SLOW_START_MS_MAX = 6000;
/** By then a node has noticed that its log is an old copy, or has been sent what it lacks. */
const NOTICED_MS = 2000;
/** Longest times after a suspension until the peers' messages arrive, and until the wall clock is right again. */
const RESENT_MS_MAX = 300;
const NTP_MS_MAX = 2000;

export class Faults {
  readonly #sim: Simulator;
  /** Random source for the time and kind of the next fault. */
  readonly #schedule: Prng;
  /** Random source of the current fault alone, so that removing one fault leaves the others unchanged. */
  #prng: Prng;
  readonly #without: ReadonlySet<number>;
  readonly #pointPrng: Prng;
  readonly #crashAt: string | undefined;
  readonly #transferTo: number | undefined;
  readonly #meanGapMs: number;
  readonly enabled: readonly FaultKind[];
  readonly counts: Record<string, number> = {};
  /** Number of faults scheduled so far. */
  struck = 0;
  /** Nodes that noticed that they had lost entries. */
  forgotten = 0;
  /** Logs that did not verify. */
  damaged = 0;
  /** Lost directories that came back. */
  returned = 0;
  #active = false;

  constructor(
    sim: Simulator,
    enabled: readonly FaultKind[],
    meanGapMs: number,
    { crashAt, transferTo, without }: Pick<RunOptions, 'crashAt' | 'transferTo' | 'without'>,
  ) {
    this.#sim = sim;
    this.#schedule = new Prng(sim.seed, 3);
    this.#prng = this.#schedule;
    this.#without = new Set(without);
    this.#pointPrng = new Prng(sim.seed, 6);
    this.#crashAt = crashAt;
    this.#transferTo = transferTo;
    this.enabled = enabled;
    this.#meanGapMs = meanGapMs;
  }

  start(): void {
    if (this.enabled.length === 0) return;
    this.#active = true;
    this.#next();
  }

  /** Marks a point between two related steps, where a crash is especially likely to expose a bug. */
  point(node: SimNode, what: string): void {
    if (
      !this.#active ||
      !this.enabled.includes('crash') ||
      !this.#pointPrng.chance(this.#crashAt === undefined ? POINT_CHANCE : Number(this.#crashAt === what))
    )
      return;
    this.crashSoon(node, what);
  }

  /** Crashes the node after the current event, and starts it again later. */
  crashSoon(node: SimNode, what: string): void {
    const { life } = node;
    this.#sim.scheduler.after(0, () => {
      if (life === undefined || node.life !== life) return;
      this.counts[`crash: ${what}`] = (this.counts[`crash: ${what}`] ?? 0) + 1;
      node.crash();
      this.#restartLater(node);
    });
  }

  /** Returns how long this node's engine takes to apply its log after a start. */
  loadingMs({ id, lives }: SimNode): number {
    const prng = new Prng(this.#sim.seed, 4000 + id * 100_000 + lives);
    return this.#active && prng.chance(SLOW_START_CHANCE) ? prng.unit() * SLOW_START_MS_MAX : 0;
  }

  #next(): void {
    this.#sim.scheduler.after(this.#meanGapMs * 2 * this.#schedule.unit(), () => {
      if (!this.#active) return;
      const kind = this.#pick();
      const number = this.struck++;
      this.#prng = new Prng(this.#sim.seed, 10_000 + number);
      if (!this.#without.has(number)) this.#strike(kind);
      this.#next();
    });
  }

  #pick(): FaultKind {
    const total = this.enabled.reduce((sum, kind) => sum + WEIGHTS[kind], 0);
    let at = this.#schedule.unit() * total;
    for (const kind of this.enabled) {
      at -= WEIGHTS[kind];
      if (at < 0) return kind;
    }
    return this.enabled[0]!;
  }

  /** Ends all faults: restores the links, repairs the disks and starts all nodes. */
  heal(): void {
    this.#active = false;
    const { network, nodes } = this.#sim;
    network.healAll();
    network.faulty = false;
    for (const node of nodes) {
      node.disk.slowUntilMs = 0;
      if (node.disk.failNext) node.crash();
      node.disk.recover();
      // A node that is stopping cleanly finishes its stop; the simulator restarts it.
      if (node.life === undefined) node.bringBack();
    }
  }

  get #up(): SimNode[] {
    return this.#sim.nodes.filter((node) => node.life !== undefined && !node.life.stopping);
  }

  #leader(): SimNode | undefined {
    return this.#up.find((node) => node.life!.cell.current.selfIsLeader);
  }

  #restartLater(node: SimNode): void {
    const delayMs = this.#prng.chance(0.3) ? this.#prng.unit() * 50 : this.#prng.unit() * 2000;
    this.#sim.scheduler.after(delayMs, () => node.start());
  }

  #strike(kind: FaultKind): void {
    const { network, nodes, scheduler } = this.#sim;
    const prng = this.#prng;
    const node = prng.pick(nodes);
    const lastsMs = prng.chance(0.5) ? prng.unit() * 400 : prng.unit() * 3000;
    this.counts[kind] = (this.counts[kind] ?? 0) + 1;
    this.#sim.note(`fault: ${kind} (node ${node.id}, ${lastsMs.toFixed(0)} ms)`);
    switch (kind) {
      case 'crash':
        node.crash();
        this.#restartLater(node);
        return;
      case 'crash-minority':
        for (const each of prng.shuffle([...nodes]).slice(0, (nodes.length - 1) >> 1)) {
          each.crash();
          this.#restartLater(each);
        }
        return;
      case 'crash-all':
        for (const each of nodes) {
          if (prng.chance(0.8)) each.crash();
          this.#restartLater(each);
        }
        return;
      case 'shutdown':
        node.life?.shutdown();
        return;
      case 'partition': {
        const side = prng.shuffle([...nodes]).slice(0, 1 + prng.below(nodes.length - 1));
        this.#cut(
          nodes.flatMap((a) =>
            nodes.filter((b) => side.includes(a) !== side.includes(b)).map((b) => [a.id, b.id] as const),
          ),
          lastsMs,
        );
        return;
      }
      case 'one-way': {
        const others = nodes.filter((other) => other !== node);
        const inwards = prng.chance(0.5);
        this.#cut(
          others.map((other) => (inwards ? ([other.id, node.id] as const) : ([node.id, other.id] as const))),
          lastsMs,
        );
        return;
      }
      case 'single-link': {
        const other = prng.pick(nodes.filter((each) => each !== node));
        const pairs: (readonly [number, number])[] = [[node.id, other.id]];
        if (prng.chance(0.5)) pairs.push([other.id, node.id]);
        this.#cut(pairs, lastsMs);
        return;
      }
      case 'ring': {
        // Each node reaches only its two neighbours. Three nodes form a line instead, since in a ring of three all are
        // neighbours.
        const round = prng.shuffle([...nodes]);
        const apart = (a: number, b: number): boolean =>
          Math.abs(a - b) > 1 && (round.length === 3 || Math.abs(a - b) < round.length - 1);
        this.#cut(
          round.flatMap((a, i) => round.filter((_, j) => apart(i, j)).map((b) => [a.id, b.id] as const)),
          lastsMs,
        );
        return;
      }
      case 'slow-link':
      case 'lossy-link': {
        const other = prng.pick(nodes.filter((each) => each !== node));
        const trouble =
          kind === 'slow-link'
            ? { delayMs: 5 + prng.unit() * 300, lossChance: 0 }
            : { delayMs: 0, lossChance: 0.1 + prng.unit() * 0.5 };
        network.disturb(node.id, other.id, { ...trouble, untilMs: scheduler.nowMs + lastsMs });
        return;
      }
      case 'isolate-leader':
        this.#isolate(this.#leader() ?? node, lastsMs);
        return;
      case 'suspend':
        this.#suspend(prng.chance(0.7) ? (this.#leader() ?? node) : node);
        return;
      case 'hasty-restart':
        this.#restartFollowers(this.#leader() ?? node, lastsMs);
        return;
      case 'disconnect':
        network.disconnect(node.id, prng.pick(nodes.filter((each) => each !== node)).id);
        return;
      case 'pause': {
        const pauseMs = this.#sim.options.electionTicks * this.#sim.options.tickMs * (1 + 3 * prng.unit());
        node.life?.engineThread.stall(pauseMs);
        node.life?.consensusThread.stall(pauseMs);
        return;
      }
      case 'stall-engine':
        node.life?.engineThread.stall(lastsMs);
        return;
      case 'stall-consensus':
        node.life?.consensusThread.stall(lastsMs);
        return;
      case 'wall-jump':
        node.time.jumpWall((prng.unit() - 0.5) * (prng.chance(0.5) ? 2_000 : 7_200_000));
        return;
      case 'slow-disk':
        node.disk.slowUntilMs = scheduler.nowMs + lastsMs;
        return;
      case 'disk-failure':
      case 'disk-full':
        if (nodes.filter((each) => each.disk.isBroken).length * 2 + 2 > nodes.length) return;
        if (kind === 'disk-full') node.disk.isFull = true;
        else node.disk.failNext = true;
        // The operator repairs the disk, and restarts the node unless the disk was only full.
        scheduler.after(500 + prng.unit() * 3000, () => {
          if (!this.#active) return;
          if (kind === 'disk-full') {
            node.disk.isFull = false;
            return;
          }
          node.crash();
          node.disk.recover();
          this.#restartLater(node);
        });
        return;
      case 'bit-flip':
        if (!this.#mayLoseDisk(node)) return;
        node.crash();
        node.disk.flipBit(prng);
        if (node.disk.isDamaged) {
          // Found at the next start: the log is set aside, and the node rejoins.
          this.damaged++;
          node.replace();
        }
        this.#restartLater(node);
        return;
      case 'store-outage':
        this.#sim.snapshots.outageUntilMs = scheduler.nowMs + lastsMs;
        return;
      case 'transfer': {
        const leader = this.#leader();
        const target = this.#transferTo ?? (prng.chance(0.3) ? 0 : prng.pick(nodes).id);
        leader?.life?.engineThread.post(0, () => leader.life?.engine.requests.transfer(target, () => undefined));
        return;
      }
      case 'old-copy':
        this.#oldCopy(node, lastsMs);
        return;
      case 'replace':
        if (!this.#mayLoseDisk(node)) return;
        node.replace();
        this.#restartLater(node);
        this.#returnLater(node, new Prng(this.#sim.seed, 20_000 + this.struck));
        return;
    }
  }

  #isolate(node: SimNode, lastsMs: number): void {
    const others = this.#sim.nodes.filter((each) => each !== node);
    this.#cut(
      others.flatMap((each) => [[each.id, node.id] as const, [node.id, each.id] as const]),
      lastsMs,
    );
  }

  /** Suspends a machine. Its clients reach it as soon as it wakes, and its peers a little later. */
  #suspend({ id, life, time }: SimNode): void {
    if (life === undefined) return;
    const { clocks, network, scheduler } = this.#sim;
    const prng = this.#prng;
    const lastsMs = clocks.electionMsMax * (0.3 + 2.2 * prng.unit());
    life.engineThread.stall(lastsMs);
    life.consensusThread.stall(lastsMs);
    network.hold(id, scheduler.nowMs + lastsMs + prng.unit() * RESENT_MS_MAX);
    if (!clocks.stop) return;
    this.counts['stopped clocks'] = (this.counts['stopped clocks'] ?? 0) + 1;
    time.stop(lastsMs);
    // Some machines lose the time on their wall clock too, until NTP corrects it.
    if (prng.chance(0.5)) return;
    scheduler.after(lastsMs - 1e-3, () => time.jumpWall(-lastsMs));
    scheduler.after(lastsMs + prng.unit() * NTP_MS_MAX, () => time.jumpWall(lastsMs));
  }

  /** Cuts the leader off, and restarts followers at once, while its lease still rests on their promises. */
  #restartFollowers(leader: SimNode, lastsMs: number): void {
    this.#isolate(leader, lastsMs);
    for (const node of this.#up) {
      if (node === leader || this.#prng.chance(0.25)) continue;
      node.crash();
      this.#sim.scheduler.after(this.#prng.unit() * 20, () => node.start());
    }
  }

  /** Lets lost directories of this node come back: before their replacement is logged, meanwhile, or long after. */
  #returnLater(node: SimNode, prng: Prng): void {
    if (prng.chance(0.4)) return;
    this.#sim.scheduler.after(prng.unit() * prng.pick([300, 2000, 8000]), () => {
      if (!this.#active || !this.#mayLoseDisk(node, node)) return;
      node.returnDirectory(prng);
      node.start();
      this.#returnLater(node, prng);
    });
  }

  /**
   * Returns true if the cluster can recover from the loss of this node's disk without a restore. Every node but
   * `exempt` must have a directory that counts.
   */
  #mayLoseDisk(node: SimNode, exempt?: SimNode): boolean {
    const { nodes, fatal } = this.#sim;
    const isWhole = (each: SimNode): boolean => each === exempt || !(each.rejoining || each.hasOldDirectory);
    return nodes.every(isWhole) && !fatal.isNeeded(node.id);
  }

  #oldCopies = 0;

  /**
   * Restores an old copy of a node's disk: one node at a time, and only if all others are up and nearly current.
   */
  #oldCopy(node: SimNode, afterMs: number): void {
    const { nodes, scheduler } = this.#sim;
    const putBack = node.disk.copy();
    scheduler.after(afterMs, () => {
      const commit = this.#leader()?.life?.consensus.raft.commit ?? Infinity;
      const allHaveAll = nodes.every(
        (each) => !each.rejoining && each.life !== undefined && each.life.consensus.raft.commit >= commit - 20,
      );
      if (!this.#active || !allHaveAll || this.#oldCopies > 0 || node === this.#leader()) return;
      node.forget(putBack);
      this.#oldCopies++;
      scheduler.after(this.#prng.unit() * 300, () => node.start());
      scheduler.after(NOTICED_MS, () => this.#oldCopies--);
    });
  }

  #cut(pairs: readonly (readonly [number, number])[], lastsMs: number): void {
    const { network, scheduler } = this.#sim;
    for (const [from, to] of pairs) network.block(from, to);
    // If the partition lasts long enough, the connections break too.
    scheduler.after(300 + this.#prng.unit() * 1000, () => {
      for (const [from, to] of pairs) if (network.isBlocked(from, to)) network.disconnect(from, to);
    });
    scheduler.after(lastsMs, () => {
      for (const [from, to] of pairs) network.unblock(from, to);
    });
  }
}
