// `npm run bench [-- BENCH …|all]`: compares Holdfast (one node, three nodes) with redis-server (without persistence,
// and with appendfsync always). lib/options.mjs lists the benches. The servers take turns in one run, so that noise on
// the machine affects all equally. Prints medians and ratios, and appends one line per bench to bench/results.ndjson.
// Only the ratios are comparable between machines.
import { spawnSync } from 'node:child_process';
import os from 'node:os';
import { build, install } from '../scripts/prepare.mjs';
import { ensureTools } from '../scripts/tools.mjs';
import { benchChanges } from './changes.mjs';
import { benchCold } from './cold.mjs';
import { benchCopy } from './copy.mjs';
import { benchCost } from './cost.mjs';
import { benchDel } from './del.mjs';
import { benchEncryption } from './encryption.mjs';
import { benchFree } from './free.mjs';
import { benchGrowth } from './growth.mjs';
import { benchHandovers } from './handovers.mjs';
import { benchJoin } from './join.mjs';
import { benchKey } from './key.mjs';
import { benchLatency } from './latency.mjs';
import { benchLeaderboard } from './leaderboard.mjs';
import { benchWitness } from './witness.mjs';
import { benchLong } from './long.mjs';
import { benchMemcached } from './memcached.mjs';
import { benchMemory } from './memory.mjs';
import { Workplace } from './lib/lone.mjs';
import { parseOptions, USAGE, UsageError } from './lib/options.mjs';
import { Peers } from './lib/peers.mjs';
import { Postgres } from './lib/postgres.mjs';
import { hasPageMonitor } from './lib/processes.mjs';
import { benchMove } from './move.mjs';
import { benchOnce } from './once.mjs';
import { benchOverload } from './overload.mjs';
import { benchPostgres } from './postgres.mjs';
import { benchPublish } from './publish.mjs';
import { benchReplay } from './replay.mjs';
import { benchResident } from './resident.mjs';
import { benchRestart } from './restart.mjs';
import { benchSearch } from './search.mjs';
import { benchSick } from './sick.mjs';
import { benchSnapshot } from './snapshot.mjs';
import { benchSnapshotTime } from './snapshot-time.mjs';
import { benchSnapshotWaits } from './snapshot-waits.mjs';
import { benchSoak } from './soak.mjs';
import { benchText } from './text.mjs';
import { benchThroughput } from './throughput.mjs';
import { benchTier } from './tier.mjs';
import { benchTls } from './tls.mjs';
import { benchTypes } from './types.mjs';
import { benchVectors } from './vectors.mjs';
import { benchWatching } from './watching.mjs';
import { benchWire } from './wire.mjs';
import { benchModest, benchWorkloads } from './workloads.mjs';
import { benchWrites } from './writes.mjs';

const RUN = {
  workloads: benchWorkloads,
  modest: benchModest,
  postgres: benchPostgres,
  cold: benchCold,
  throughput: benchThroughput,
  latency: benchLatency,
  leaderboard: benchLeaderboard,
  types: benchTypes,
  cost: benchCost,
  writes: benchWrites,
  encryption: benchEncryption,
  wire: benchWire,
  tls: benchTls,
  once: benchOnce,
  publish: benchPublish,
  memcached: benchMemcached,
  witness: benchWitness,
  watching: benchWatching,
  changes: benchChanges,
  search: benchSearch,
  text: benchText,
  vectors: benchVectors,
  memory: benchMemory,
  del: benchDel,
  free: benchFree,
  long: benchLong,
  growth: benchGrowth,
  overload: benchOverload,
  snapshot: benchSnapshot,
  'snapshot-time': benchSnapshotTime,
  'snapshot-waits': benchSnapshotWaits,
  resident: benchResident,
  tier: benchTier,
  restart: benchRestart,
  replay: benchReplay,
  handovers: benchHandovers,
  key: benchKey,
  join: benchJoin,
  move: benchMove,
  copy: benchCopy,
  sick: benchSick,
  soak: benchSoak,
};

function optionsOrExit() {
  try {
    return parseOptions(process.argv.slice(2));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    console.error(`bench: ${error.message}\n${USAGE}`);
    process.exit(2);
  }
}

const options = optionsOrExit();
ensureTools();
for (const tool of ['redis-server', 'redis-benchmark']) {
  if (spawnSync(tool, ['--version'], { stdio: 'ignore' }).status === 0) continue;
  console.error(`bench: ${tool} is needed and could not be installed (Debian: redis-server redis-tools)`);
  process.exit(2);
}
if (options.dist === undefined) {
  install();
  build();
}

if (hasPageMonitor())
  console.log(
    'kdamond runs on this machine: it takes a CPU for the longer the more memory is in use, several times a second, which is in all waits (bench/README.md)\n',
  );

const peers = new Peers(options);
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  // A second signal must not end the cleanup, which thaws and unmounts disks.
  process.on(signal, () => {
    void Promise.all([peers.stopAll(), Workplace.closeAll(), Postgres.stopAll()]).finally(() => process.exit(130));
  });
}
try {
  for (const bench of options.benches) {
    console.log(
      `== ${bench}: scale ${options.scale}, ${os.cpus().length} cores for everything, load generator included\n`,
    );
    await RUN[bench](options, peers);
  }
} finally {
  await peers.stopAll();
}
