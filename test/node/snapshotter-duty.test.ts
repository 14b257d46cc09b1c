// Three nodes with stores of their own, and who of them runs the snapshotter when leaders change, nodes are lost and
// the network is parted.
import { expect, test } from 'vitest';
import { SnapshotterDuty } from '../../src/node/snapshotter-duty.ts';
import { StepClock } from '../engine/step-clock.ts';
import { silentLogger } from '../snapshots/log-model.ts';

/** After which reports count for nothing, as src/server/snapshots.ts has it. */
const SILENT_MS = 30_000;

class World {
  readonly clock = new StepClock();
  leader: string | undefined = 'n1';
  /** Nodes that hear each other. */
  parts: string[][] = [['n1', 'n2', 'n3']];
  /** Nodes on which a client waits for a snapshot. */
  asked: string[] = [];
  /** Nodes whose snapshotter hangs. */
  hung: string[] = [];
  readonly running = new Set<string>();
  readonly #lastContactMs = new Map<string, number>();
  readonly #duties = new Map<string, SnapshotterDuty>();

  start(node: string): void {
    const isInContact = (other: string): boolean =>
      this.clock.monotonicMs() - (this.#lastContactMs.get(`${node} ${other}`) ?? -Infinity) <= SILENT_MS;
    const startedMs = this.clock.monotonicMs();
    const isUntended = (): boolean =>
      this.clock.monotonicMs() - startedMs > SILENT_MS && !['n1', 'n2', 'n3'].some(isInContact);
    const isAsked = (): boolean => this.asked.includes(node) && !['n1', 'n2', 'n3'].some(isInContact);
    const duty = new SnapshotterDuty({
      name: node,
      clock: this.clock,
      logger: silentLogger,
      leaderName: () => this.leader,
      begin: () => {
        this.running.add(node);
        return { stop: () => void this.running.delete(node) };
      },
      snapshots: {
        get isUntended() {
          return isUntended();
        },
        get isAskedInVain() {
          return isAsked();
        },
        get reporting() {
          return ['n1', 'n2', 'n3'].filter(isInContact);
        },
      },
    });
    this.#duties.set(node, duty);
    duty.start(true);
  }

  kill(node: string): void {
    this.#duties.get(node)!.stop();
  }

  pass(seconds: number): string[] {
    for (let second = 0; second < seconds; second++) {
      this.clock.pass(1000);
      for (const part of this.parts)
        for (const from of part)
          if (this.running.has(from) && !this.hung.includes(from))
            for (const to of part) this.#lastContactMs.set(`${to} ${from}`, this.clock.monotonicMs());
    }
    return [...this.running].sort();
  }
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
  const world = new World();
  for (const node of ['n1', 'n2', 'n3']) world.start(node);
  expect(world.pass(35)).toEqual(['n1']);
  world.hung = ['n1'];
  expect([world.pass(55), world.pass(10), world.pass(100)]).toEqual([['n1'], ['n1', 'n2'], ['n1', 'n2']]);
  world.hung = [];
  expect(world.pass(3)).toEqual(['n1']);
});

test('a node that knows no leader starts none', () => {
  const world = new World();
  world.leader = undefined;
  world.start('n2');
  expect(world.pass(200)).toEqual([]);
});

test.each([['n3'], ['n2', 'n3']])('a SAVE on followers leaves one snapshotter, on %s', (...asked) => {
  const world = new World();
  for (const node of ['n1', 'n2', 'n3']) world.start(node);
  world.asked = asked;
  expect([world.pass(3), world.pass(100)]).toEqual([[asked[0]], [asked[0]]]);
});

test('with an object-store that is configured it runs at once, and stays', () => {
  const running: string[] = [];
  const duty = new SnapshotterDuty({
    name: 'n1',
    clock: new StepClock(),
    logger: silentLogger,
    leaderName: () => 'a',
    snapshots: { isUntended: false, isAskedInVain: false, reporting: ['a'] },
    begin: () => {
      running.push('n1');
      return { stop: () => void running.pop() };
    },
  });
  duty.start(false);
  expect(running).toEqual(['n1']);
  duty.stop();
  expect(running).toEqual([]);
});
