// Runs one seed, of one cluster, of several shards, of a primary with its standby, or of foundings.
import { DocumentSimulator } from './documents/document-simulator.ts';
import { FoundingSimulator } from './founding/founding-simulator.ts';
import { withStaleReadCounted } from './member-clocks.ts';
import { ShardSimulator } from './shards/shard-simulator.ts';
import { type RunOptions, type RunResult, Simulator } from './simulator.ts';
import { ShardRegionsSimulator } from './standby/shard-regions-simulator.ts';
import { StandbySimulator } from './standby/standby-simulator.ts';

export function runSeed(options: RunOptions): RunResult {
  if (options.founding === true) return new FoundingSimulator(options).run();
  if (options.shards === true && options.standby === true) return new ShardRegionsSimulator(options).run();
  if (options.shards === true) return new ShardSimulator(options).run();
  if (options.standby === true) return new StandbySimulator(options).run();
  if (options.documents === true) return new DocumentSimulator(options).run();
  return withStaleReadCounted(options, new Simulator(options).run());
}
