// Three nodes with stores of their own, and who of them runs the snapshotter when leaders change, nodes are lost and
// the network is parted.
import { expect, test } from 'vitest';
import type { SnapshotterProgress } from '../../src/base/interfaces/publisher.ts';
import type { Machine } from '../../src/engine/machine/machine.ts';
import { SnapshotterDuty } from '../../src/node/snapshotter/duty.ts';
import { Snapshots } from '../../src/server/snapshots.ts';
import { StepClock } from '../engine/step-clock.ts';
import { silentLogger } from '../snapshots/log-model.ts';

const MACHINE = { seenIndex: 1, publishing: { index: 0 } } as Machine;

class World {
  readonly clock = new StepClock();
  leader: string | undefined = 'n1';
  /** Nodes that hear each other. */
  parts: string[][] = [['n1', 'n2', 'n3']];
  /** Nodes whose snapshotter sends no reports. */
  hung: string[] = [];
  /** What the snapshotters report, if not that they follow the log without a fault. */
  reports: Record<string, Partial<SnapshotterProgress>> = {};
  readonly running = new Set<string>();
  readonly #nodes = new Map<string, { duty: SnapshotterDuty; snapshots: Snapshots }>();

  start(node: string, isOwnStore = true): void {
    const snapshots = new Snapshots({
      machine: () => MACHINE,
      hasObjectStore: true,
      startedAtMs: 0,
      monotonicMs: () => this.clock.monotonicMs(),
      hasLeader: () => this.leader !== undefined,
      electionTimeoutMs: () => 500,
      logBytesMax: () => 0,
    });
    const duty = new SnapshotterDuty({
      name: node,
      clock: this.clock,
      logger: silentLogger,
      leaderName: () => this.leader,
      begin: () => {
        this.running.add(node);
        return { stop: () => void this.running.delete(node) };
      },
      snapshots,
    });
    this.#nodes.set(node, { duty, snapshots });
    duty.start(isOwnStore);
  }

  kill(node: string): void {
    this.#nodes.get(node)!.duty.stop();
  }

  save(node: string): void {
    expect(this.#nodes.get(node)!.snapshots.request()).toBeUndefined();
  }

  pass(seconds: number): string[] {
    for (let second = 0; second < seconds; second++) {
      this.clock.pass(1000);
      for (const part of this.parts)
        for (const name of part.filter((node) => this.running.has(node) && !this.hung.includes(node))) {
          const report = JSON.stringify({ name, state: 'following', fault: '', ...this.reports[name] });
          for (const to of part) this.#nodes.get(to)?.snapshots.report(report);
        }
    }
    return [...this.running].sort();
  }
}

/** Returns a cluster in which n2 stands in for the snapshotter of the leader n1. */
function withStandIn(): World {
  const world = new World();
  for (const node of ['n1', 'n2', 'n3']) world.start(node);
  expect(world.pass(35)).toEqual(['n1']);
  world.hung = ['n1'];
  expect([world.pass(55), world.pass(10), world.pass(100)]).toEqual([['n1'], ['n1', 'n2'], ['n1', 'n2']]);
  return world;
}

test('a single snapshotter tails the log, whoever leads and whoever is lost, and of two that were apart one ends', () => {
  const world = new World();
  for (const node of ['n1', 'n2', 'n3']) world.start(node);
  expect(world.pass(25)).toEqual([]);
  expect(world.pass(10)).toEqual(['n1']);
  world.leader = 'n2';
  expect(world.pass(100)).toEqual(['n1']);
  world.kill('n1');
  expect(world.pass(25)).toEqual([]);
  expect(world.pass(10)).toEqual(['n2']);
  world.start('n1');
  expect(world.pass(100)).toEqual(['n2']);
  // Apart from the others, which have a leader of their own.
  world.parts = [['n1', 'n3'], ['n2']];
  world.leader = 'n3';
  expect(world.pass(40)).toEqual(['n2', 'n3']);
  world.parts = [['n1', 'n2', 'n3']];
  expect(world.pass(3)).toEqual(['n3']);
});

test("a follower stands in while the leader's snapshotter hangs", () => {
  const world = withStandIn();
  world.hung = [];
  expect(world.pass(3)).toEqual(['n1']);
});

test.each([{ state: 'starting' }, { fault: 'the disk is full' }] as const)(
  'a stand-in stays if the other snapshotter reports %o',
  (report) => {
    const world = withStandIn();
    world.hung = [];
    world.reports = { n1: report };
    expect(world.pass(20)).toEqual(['n1', 'n2']);
  },
);

test.each(['writing', 'verifying'] as const)('a stand-in that is %s finishes its snapshot', (state) => {
  const world = withStandIn();
  world.reports = { n2: { state } };
  world.hung = [];
  expect(world.pass(100)).toEqual(['n1', 'n2']);
  world.reports = {};
  expect(world.pass(3)).toEqual(['n1']);
});

test('a stand-in does not yield to a snapshotter that ended while it wrote', () => {
  const world = withStandIn();
  world.reports = { n2: { state: 'writing' } };
  world.hung = [];
  world.pass(2);
  world.hung = ['n1'];
  world.pass(10);
  world.reports = {};
  expect(world.pass(10)).toEqual(['n1', 'n2']);
});

test('followers that no report reaches, as with closed client ports, start none', () => {
  const world = new World();
  world.parts = [['n1'], ['n2'], ['n3']];
  for (const node of ['n1', 'n2', 'n3']) world.start(node);
  expect(world.pass(200)).toEqual(['n1']);
});

test('a node that knows no leader starts none', () => {
  const world = new World();
  for (const node of ['n1', 'n2', 'n3']) world.start(node);
  expect(world.pass(40)).toEqual(['n1']);
  world.kill('n1');
  world.leader = undefined;
  expect(world.pass(200)).toEqual([]);
});

test.each([['n3'], ['n2', 'n3']])('a SAVE on followers leaves one snapshotter, on %s', (...asked) => {
  const world = new World();
  for (const node of ['n1', 'n2', 'n3']) world.start(node);
  for (const node of asked) world.save(node);
  expect([world.pass(3), world.pass(100)]).toEqual([[asked[0]], [asked[0]]]);
});

test('with an object-store that is configured it runs at once, and stays', () => {
  const world = new World();
  for (const node of ['n1', 'n2']) world.start(node, false);
  expect([world.pass(0), world.pass(100)]).toEqual([
    ['n1', 'n2'],
    ['n1', 'n2'],
  ]);
  world.kill('n2');
  expect(world.pass(0)).toEqual(['n1']);
});

test("the leader's snapshotter takes over from a follower's whose disk stays full", () => {
  const world = new World();
  for (const node of ['n1', 'n2', 'n3']) world.start(node);
  expect(world.pass(35)).toEqual(['n1']);
  world.leader = 'n2';
  world.reports = { n1: { fault: 'the disk is full' } };
  expect([world.pass(25), world.pass(10)]).toEqual([['n1'], ['n2']]);
});
