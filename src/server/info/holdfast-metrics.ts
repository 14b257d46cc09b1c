// Writes the metrics that only Holdfast has: Raft, the log, snapshots, the archive, and where time is spent. Names and
// units follow Prometheus's conventions.
import { GiB } from '../../base/limits.ts';
import type { InfoClients } from './client-figures.ts';
import { writeBuildInfo, writeConsensusMetrics, writeDroppedLogLines } from './consensus-metrics.ts';
import type { InfoSource } from './info-source.ts';
import type { CommandLatency, MetricsSource } from './metrics-source.ts';
import { histogramSamples, type MetricsText, type Sample } from './metrics-text.ts';
import { REQUEST_BUCKETS_US, type RequestLatency } from './request-latency.ts';
import { LATENCY_BUCKETS_US } from './stats.ts';

/** Data that a node can hold, unless maxmemory is lower: docs/limits.md. */
const MEMORY_BYTES_MAX = 24 * GiB;
const flag = (value: boolean): number => (value ? 1 : 0);

function writeBudget(text: MetricsText, budget: InfoClients['budget']): void {
  const { limitBytes, usedBytes, waiting } = budget;
  text.one('holdfast_clients_budget_bytes', 'gauge', 'Memory for the input and unsent replies of clients', limitBytes);
  text.one('holdfast_clients_budget_used_bytes', 'gauge', 'Part of that memory that is held or reserved', usedBytes);
  text.one('holdfast_clients_budget_waiting', 'gauge', 'Connections that wait for that memory', waiting);
}

export function writeHoldfastMetrics(text: MetricsText, source: MetricsSource): void {
  const { info, busySeconds, notReady } = source;
  const { server, memory, stats } = info;
  const { raft, persistence } = info;
  writeBuildInfo(
    text,
    { version: server.holdfastVersion, node_version: server.nodeVersion, node: raft.nodeId },
    server.tls,
  );
  text.one('holdfast_ready', 'gauge', '1 if this node serves reads and writes', flag(notReady === undefined));
  text.one(
    'holdfast_can_serve',
    'gauge',
    '0 while a linearizable read would wait for two seconds',
    flag(raft.canServe),
  );
  text.one(
    'holdfast_engine_busy_seconds_total',
    'counter',
    'Busy time of the thread that runs commands; a rate of 1 means saturated',
    busySeconds,
  );
  text.one(
    'holdfast_memory_limit_bytes',
    'gauge',
    "Lowest of maxmemory, the members' memory ceilings and the node's capacity",
    Math.min(memory.maxMemoryBytes || Infinity, memory.lowestCeiling.bytes || Infinity, MEMORY_BYTES_MAX),
  );
  text.one(
    'holdfast_memory_ceiling_bytes',
    'gauge',
    "Data that fit into this node's memory limit; 0: no limit",
    memory.ceilingBytes,
  );
  writeBudget(text, info.clients.budget);
  text.one(
    'holdfast_cut_records_total',
    'counter',
    'Commands, scripts and transactions that were stopped after a write that stays',
    stats.events.cutRecords,
  );
  text.one(
    'holdfast_undone_scripts_total',
    'counter',
    'Scripts and transactions whose writes were undone',
    stats.events.undoneScripts,
  );
  text.one(
    'holdfast_unlogged_writes_total',
    'counter',
    'Writes that changed nothing, and were answered without the log',
    stats.events.unloggedWrites,
  );
  text.family('holdfast_stall_seconds_max', 'gauge', 'Longest stall of a thread since the start or CONFIG RESETSTAT', [
    { labels: { thread: 'engine' }, value: stats.engineStallMsMax / 1000 },
    { labels: { thread: 'consensus' }, value: stats.consensusStallMsMax / 1000 },
  ]);
  text.family(
    'holdfast_held_clients',
    'gauge',
    'Connections whose next command waits, by the gate that holds it',
    source.heldClients.map(([gate, value]) => ({ labels: { gate }, value })),
  );
  writeDroppedLogLines(text, server.droppedLogLines);
  writeConsensusMetrics(text, {
    ...raft,
    knowsLeader: raft.leaderId !== '',
    rejoining: raft.rejoining.length,
    hasData: true,
    isLogWritable: persistence.logWritable,
    log: persistence.log,
  });
  writeRaft(text, info);
  writePubSub(text, info);
  writeSnapshots(text, info);
  writeBackup(text, info);
  text.family(
    'holdfast_write_duration_seconds',
    'summary',
    'Time of a log entry on the leader, by step, as in INFO writelatency',
    writeSteps(info),
  );
  text.family(
    'holdfast_family_duration_seconds',
    'histogram',
    'Time for which a command runs, without any wait, by command family',
    families(source.latencies),
  );
  text.family(
    'holdfast_request_duration_seconds',
    'histogram',
    'Time from a request to its reply, with the wait for the commit or the read index',
    requests(source.requests),
  );
}

function writeRaft(text: MetricsText, { raft }: InfoSource): void {
  text.one(
    'holdfast_raft_applied_index',
    'gauge',
    'Index of the last log entry applied on this node',
    raft.appliedIndex,
  );
  text.one(
    'holdfast_raft_apply_lag_entries',
    'gauge',
    'Log entries that are committed but not yet applied on this node',
    Math.max(0, raft.commitIndex - raft.appliedIndex),
  );
  text.one(
    'holdfast_clock_ahead_seconds',
    'gauge',
    "How far this node's clock is ahead of those of a majority",
    raft.clockAheadMs / 1000,
  );
  text.one(
    'holdfast_record_held',
    'gauge',
    '1 while this node has stopped before a poison record',
    raft.poison.isStopped ? 1 : 0,
  );
  text.one(
    'holdfast_refused_records',
    'gauge',
    'Log records that the members refused because no node could apply them',
    raft.poison.refused,
  );
  text.one(
    'holdfast_dropped_out',
    'gauge',
    "1 while this node serves nothing because its data may differ from the other members'",
    Number(raft.isOut),
  );
  text.one(
    'holdfast_diverged',
    'gauge',
    "1 if this node's data have differed from the other members', until an operator clears that",
    Number(raft.divergedAt > 0),
  );
  text.one('holdfast_machine_version', 'gauge', 'Machine version of the log', raft.machineVersion);
  text.one(
    'holdfast_machine_version_held',
    'gauge',
    '1 while machine-version-hold keeps an upgrade from being finished',
    Number(raft.heldBy.length > 0),
  );
}

function writePubSub(text: MetricsText, { stats: { events } }: InfoSource): void {
  text.one(
    'holdfast_pubsub_gap_disconnections_total',
    'counter',
    'Subscribers and tracking clients that were closed because they may have missed messages',
    events.gapCloses,
  );
  text.one(
    'holdfast_missed_catch_ups_total',
    'counter',
    'Times that a command outside the log ran before this node had caught up',
    events.missedCatchUps,
  );
  text.one(
    'holdfast_pubsub_publish_timeouts_total',
    'counter',
    'Times that PUBLISH stopped waiting for a member that had not delivered within a second',
    events.publishTimeouts,
  );
}

function writeSnapshots(text: MetricsText, { persistence: { snapshots }, server }: InfoSource): void {
  text.one(
    'holdfast_snapshot_index',
    'gauge',
    'Index of the last log entry in the published snapshot; 0: there is none',
    snapshots.index,
  );
  text.one(
    'holdfast_snapshot_age_seconds',
    'gauge',
    'Age of the published snapshot; absent while there is none',
    snapshots.index === 0 ? undefined : Math.max(0, server.wallMs - snapshots.timeMs) / 1000,
  );
  text.one(
    'holdfast_snapshotter_up',
    'gauge',
    '1 if a snapshotter reports to this node; absent if none is expected',
    snapshots.snapshotterState === 'off' ? undefined : flag(!['none', 'silent'].includes(snapshots.snapshotterState)),
  );
  text.one(
    'holdfast_archive_lag_seconds',
    'gauge',
    'Lag of the archived log; absent until a snapshotter has reported',
    snapshots.archiveLagSeconds < 0 ? undefined : snapshots.archiveLagSeconds,
  );
  text.one(
    'holdfast_restart_expected_seconds',
    'gauge',
    'Expected time for this node to start, load the published snapshot and replay the log behind it',
    snapshots.restartSeconds,
  );
  text.one(
    'holdfast_restart_expected_replay_seconds',
    'gauge',
    'Processor time that this node would need to replay the log behind the published snapshot',
    snapshots.replaySeconds,
  );
}

function writeBackup(text: MetricsText, { persistence }: InfoSource): void {
  const { verification, verificationSeconds, restorableFromSeconds, restorableToSeconds, successor } =
    persistence.snapshots.backup;
  text.one(
    'holdfast_backup_verification_ok',
    'gauge',
    '1 if the last holdfast snapshot verify found the backup good, 0 if it failed; absent if there was none',
    verification === 'ok' || verification === 'err' ? flag(verification === 'ok') : undefined,
  );
  text.one(
    'holdfast_backup_verification_timestamp_seconds',
    'gauge',
    'Time of the last holdfast snapshot verify; 0: there was none; absent until a snapshotter has reported on a backup',
    verification === 'unknown' ? undefined : verificationSeconds,
  );
  text.one(
    'holdfast_backup_restorable_from_timestamp_seconds',
    'gauge',
    'Time from which on every moment can be restored; absent if none can',
    restorableFromSeconds || undefined,
  );
  text.one(
    'holdfast_backup_restorable_to_timestamp_seconds',
    'gauge',
    'Time of the last log entry that can be restored; absent if none can',
    restorableToSeconds || undefined,
  );
  text.one(
    'holdfast_successor_found',
    'gauge',
    '1 if the object store shows a cluster that has replaced this one; absent until a snapshotter has reported on a backup',
    verification === 'unknown' ? undefined : flag(successor !== ''),
  );
}

function* writeSteps({ writes }: InfoSource): Iterable<Sample> {
  for (const { step, entries, meanUs, p50Us, p99Us } of writes) {
    yield { labels: { step, quantile: '0.5' }, value: entries === 0 ? NaN : p50Us / 1e6 };
    yield { labels: { step, quantile: '0.99' }, value: entries === 0 ? NaN : p99Us / 1e6 };
    yield { labels: { step }, value: (meanUs * entries) / 1e6, suffix: '_sum' };
    yield { labels: { step }, value: entries, suffix: '_count' };
  }
}

function* requests(latency: RequestLatency): Iterable<Sample> {
  for (const [kind, { counts, count, sumUs }] of Object.entries(latency)) {
    let upTo = 0;
    const buckets = REQUEST_BUCKETS_US.map((us, i) => [us / 1e6, (upTo += counts[i]!)] as const);
    yield* histogramSamples({ kind }, buckets, sumUs / 1e6, count);
  }
}

function* families(latencies: readonly CommandLatency[]): Iterable<Sample> {
  const byFamily = new Map<string, { readonly took: Float64Array; usec: number; calls: number }>();
  for (const { family, buckets, usec, calls } of latencies) {
    let sum = byFamily.get(family);
    if (sum === undefined)
      byFamily.set(family, (sum = { took: new Float64Array(LATENCY_BUCKETS_US.length), usec: 0, calls: 0 }));
    sum.usec += usec;
    sum.calls += calls;
    // Buckets without calls are missing: the count of the bucket below holds for them.
    let next = 0;
    let upTo = 0;
    LATENCY_BUCKETS_US.forEach((us, i) => {
      if (buckets[next]?.[0] === us) upTo = buckets[next++]![1];
      sum.took[i]! += upTo;
    });
  }
  for (const [family, { took, usec, calls }] of byFamily) {
    yield* histogramSamples(
      { family },
      LATENCY_BUCKETS_US.map((us, i) => [us / 1e6, took[i]!] as const),
      usec / 1e6,
      calls,
    );
  }
}
