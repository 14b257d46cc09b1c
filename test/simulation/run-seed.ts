// Runs one seed, of one cluster or of several shards.
import { ShardSimulator } from './shards/shard-simulator.ts';
import { type RunOptions, type RunResult, Simulator } from './simulator.ts';

export const runSeed = (options: RunOptions): RunResult =>
  (options.shards === true ? new ShardSimulator(options) : new Simulator(options)).run();
