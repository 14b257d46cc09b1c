// Poison records and kills while a member with data is away, in the simulation: the rest must serve without it.
import { describe, expect, test } from 'vitest';
import { loadSimulation } from '../../scripts/simulation.mjs';
import type { Life } from './node.ts';
import type { RunOptions, Simulator } from './simulator.ts';

const { describeFailure, runSeed } = await loadSimulation();

/** FATAL_SEEDS=50 runs that many seeds of each case, from FATAL_SEED on. */
const FIRST_SEED = Number(process.env['FATAL_SEED'] ?? 1);
const SEEDS = Array.from({ length: Number(process.env['FATAL_SEEDS'] ?? 1) }, (_, i) => FIRST_SEED + i);
const AWAY = 2;
const POLL_MS = 100;
const RETRY_PAUSE_MS = 300;
/** Length of a run: enough for the pauses of two nodes, each of which restarts the other's. */
const RUN_MS = 30_000;
const WRITES_MIN = 20;
/** Time for which the operator needs the leader's port: longer than the first pauses, so that tries come first. */
const OPERATOR_MS = 2000;

const leaderOf = ({ nodes }: Simulator): Life | undefined =>
  nodes.find(({ life, hasData }) => hasData && life?.cell.current.selfIsLeader === true)?.life;

interface Case {
  readonly seed: number;
  readonly hasWitness: boolean;
  /** Attempts of each node that the record crashes. */
  readonly deaths: number;
  /** Called regularly while the cluster does not serve. */
  readonly operate?: (sim: Simulator) => void;
}

/** Takes a member away, sends the record, and requires new writes before the member returns. */
function play({ seed, hasWitness, deaths, operate }: Case): void {
  let hasRecovered = false;
  const script = (sim: Simulator): void => {
    const { scheduler, history, fatal, nodes } = sim;
    const away = nodes.find(({ id }) => id === AWAY)!;
    const others = nodes.filter((node) => node !== away).map(({ id }) => id);
    fatal.retryPauseMs = RETRY_PAUSE_MS;
    let died = 0;
    let acknowledged = Infinity;
    const check = (): void => {
      if (fatal.counts['ended processes'] > died) acknowledged = history.counts.acknowledged;
      died = fatal.counts['ended processes'];
      hasRecovered = history.counts.acknowledged > acknowledged + WRITES_MIN;
      if (hasRecovered) {
        away.bringBack();
        sim.workload.stop();
        return;
      }
      operate?.(sim);
      scheduler.after(POLL_MS, check);
    };
    scheduler.after(1000, () => away.keepDown());
    scheduler.after(3000, () => {
      fatal.planted.push({ how: 'heap', nodes: others, deaths, isLate: seed % 2 === 0 });
      check();
    });
  };
  const options: RunOptions = {
    seed,
    nodes: 3,
    chaosMs: RUN_MS,
    faults: [],
    membership: false,
    fatalRecords: false,
    consumer: false,
    snapshots: !hasWitness,
    settings: { replicas: 0, replicated: [] },
    network: { lossChance: 0, slowChance: 0 },
    workload: { clients: 3, thinkMs: 40 },
    logOnly: hasWitness && { ids: [3], sharesStore: false },
    script,
  };
  const result = runSeed(options);
  if (result.failure !== undefined) throw new Error(describeFailure(result, options, 'this one'));
  expect(hasRecovered).toBe(true);
}

describe.each([true, false])('with a witness: %s', (hasWitness) => {
  test.each(SEEDS)('a record that is harmless after four kills needs no operator: seed %i', (seed) => {
    play({ seed, hasWitness, deaths: 4 });
  });

  test.each(SEEDS)('the operator reaches the leader between two tries of a poison record: seed %i', (seed) => {
    let sinceMs: number | undefined;
    const operate = (sim: Simulator): void => {
      const leader = leaderOf(sim);
      const state = leader?.consensus.poison?.state;
      const at = state?.at;
      const isPoison = leader !== undefined && at !== undefined && state?.reason === 'n2 cannot be asked';
      const waits = isPoison && sim.fatal.isOpen(leader);
      sinceMs = waits ? (sinceMs ?? sim.scheduler.nowMs) : undefined;
      if (!waits || sim.scheduler.nowMs - sinceMs! < OPERATOR_MS) return;
      leader.consensusThread.post(0, () => void leader.consensus.poison?.refuseByOperator(at));
    };
    play({ seed, hasWitness, deaths: Infinity, operate });
  });
});
