// Two members with data and a witness, in the simulation: scripted failures, and random faults.
import { expect, test } from 'vitest';
import { loadSimulation } from '../../scripts/simulation.mjs';
import type { SimNode } from './node.ts';
import type { RunOptions, Simulator } from './simulator.ts';

const { describeFailure, runSeed } = await loadSimulation();

/** The witness has the lowest id, so nothing depends on its being the last. */
const LOG_ID = 1;
const STEP_MS = 2500;
const QUIET: Omit<RunOptions, 'seed'> = {
  nodes: 3,
  faults: [],
  membership: false,
  fatalRecords: false,
  consumer: false,
  snapshots: true,
  snapshotProfile: { gapMs: 150, slowMs: 30, keepBytes: 0, keepBytesMax: 0, tidy: false },
  settings: { replicas: 0, replicated: [] },
  network: { lossChance: 0, slowChance: 0 },
  workload: { clients: 3, thinkMs: 40 },
};

function mustHold(options: RunOptions): Readonly<Record<string, number>> {
  const result = runSeed(options);
  if (result.failure !== undefined) throw new Error(describeFailure(result, options, 'this one'));
  return result.counts;
}

interface Cast {
  readonly sim: Simulator;
  readonly log: SimNode;
  /** The first leader, and the other member with data. */
  readonly first: SimNode;
  readonly second: SimNode;
}

const leads = ({ life }: SimNode): boolean => life?.cell.current.selfIsLeader === true;

/** Runs one step every STEP_MS, and requires writes to be acknowledged after each. */
function play(sharesStore: boolean, steps: readonly ((cast: Cast) => void)[]): Readonly<Record<string, number>> {
  const script = (sim: Simulator): void => {
    let cast: Cast | undefined;
    let acknowledged = 0;
    const step = (number: number): void => {
      const [log, ...data] = sim.nodes;
      const [second, first] = data.sort((a, b) => Number(leads(a)) - Number(leads(b)));
      cast ??= { sim, log: log!, first: first!, second: second! };
      expect(sim.history.counts.acknowledged, `writes before step ${number}`).toBeGreaterThan(acknowledged + 10);
      acknowledged = sim.history.counts.acknowledged;
      steps[number]?.(cast);
    };
    for (let number = 0; number <= steps.length; number++)
      sim.scheduler.after((number + 1) * STEP_MS, () => step(number));
  };
  const chaosMs = (steps.length + 1) * STEP_MS + 1;
  return mustHold({ ...QUIET, seed: 1, chaosMs, logOnly: { ids: [LOG_ID], sharesStore }, script });
}

test.each([false, true])('only the witness has the newest entries; shared store: %s', (sharesStore) => {
  const counts = play(sharesStore, [
    ({ second }) => second.keepDown(),
    function fail(cast): void {
      const { sim, log, first, second } = cast;
      // The second member may find a snapshot of all that the first has applied, so the witness must have more.
      if (log.disk.durable.lastIndex <= first.life!.machine.appliedIndex)
        return void sim.scheduler.after(0.5, () => fail(cast));
      expect(log.disk.durable.lastIndex).toBeGreaterThan(second.disk.durable.lastIndex);
      // With a shared store the second member needs a snapshot, which the witness must know after a restart.
      expect(log.disk.durable.base.index > second.disk.durable.lastIndex).toBe(sharesStore);
      first.keepDown();
      log.crash();
      log.start();
      second.bringBack();
    },
    ({ second }) => expect(leads(second)).toBe(true),
  ]);
  expect(counts['log-only leaders']).toBe(1);
});

test('the witness does not lead while a member with data has as much', () => {
  const counts = play(false, [
    ({ log }) => log.keepDown(),
    ({ log, first }) => {
      first.keepDown();
      log.bringBack();
    },
    ({ first, second }) => {
      first.bringBack();
      second.life!.engine.requests.transfer(LOG_ID, (error) => expect(error).toMatch(/has the log only/));
    },
    ({ second }) => second.life!.shutdown(),
  ]);
  expect(counts['log-only leaders']).toBe(0);
});

test('a witness behind the compaction begins anew, and so does one with a new disk', () => {
  let lastIndex = 0;
  play(false, [
    ({ log }) => log.keepDown(),
    ({ log, first }) => {
      lastIndex = log.disk.durable.lastIndex;
      expect(first.disk.durable.base.index).toBeGreaterThan(lastIndex);
      log.bringBack();
    },
    ({ log }) => {
      expect(log.disk.durable.base.index).toBeGreaterThan(lastIndex);
      log.replace();
      log.start();
    },
    // Writes now need the witness's acknowledgement.
    ({ second }) => second.keepDown(),
  ]);
});

test('any one member crashes, is cut off or is replaced', () => {
  const faults = ['crash', 'isolate-leader', 'shutdown', 'replace'] as const;
  const runs = [1, 2, 3].map((seed) =>
    mustHold({
      seed,
      nodes: 3,
      faults,
      chaosMs: 6000,
      snapshots: true,
      logOnly: { ids: [seed], sharesStore: seed === 2 },
    }),
  );
  for (const name of ['log-only leaders', 'log-only cuts', 'replace'])
    expect(
      runs.some((counts) => (counts[name] ?? 0) > 0),
      name,
    ).toBe(true);
});
