// Runs one seed, of one cluster, of several shards, of a primary with its standby, or of foundings.
import { FoundingSimulator } from './founding/founding-simulator.ts';
import { ShardSimulator } from './shards/shard-simulator.ts';
import { type RunOptions, type RunResult, Simulator } from './simulator.ts';
import { StandbySimulator } from './standby/standby-simulator.ts';

export function runSeed(options: RunOptions): RunResult {
  if (options.founding === true) return new FoundingSimulator(options).run();
  if (options.shards === true) return new ShardSimulator(options).run();
  return (options.standby === true ? new StandbySimulator(options) : new Simulator(options)).run();
}
