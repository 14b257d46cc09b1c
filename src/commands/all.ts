// Lists the core's value types and commands, but for HOLDFAST, to which features add subcommands.
import type { ValueTypeDefinition } from '../store/keyspace/value-type.ts';
import { aclCommand } from './acl/commands.ts';
import { clusterCommands } from './cluster/commands.ts';
import { sentinelCommands } from './cluster/sentinel.ts';
import { clientCommands } from './connection/client.ts';
import { connectionCommands } from './connection/commands.ts';
import { monitorCommand } from './connection/monitor.ts';
import { pubsubCommands } from './connection/pubsub.ts';
import { transactionCommands } from './connection/transactions.ts';
import { dumpCommands } from './dump/commands.ts';
import { geoCommands } from './geo/commands.ts';
import { combinedFieldCommands } from './hash/combined-commands.ts';
import { hashWriteCommands } from './hash/commands.ts';
import { fieldExpiryCommands } from './hash/expiry.ts';
import { hashReadCommands } from './hash/reads.ts';
import { hashType } from './hash/type.ts';
import { hashWalkCommands } from './hash/walk.ts';
import { saveCommands } from './holdfast/snapshots.ts';
import { keyCommands } from './keys/commands.ts';
import { databaseCommands } from './keys/databases.ts';
import { expiryCommands } from './keys/expiry.ts';
import { migrateCommand } from './keys/migrate.ts';
import { objectCommands } from './keys/object.ts';
import { scanCommands } from './keys/scan.ts';
import { blockingListCommands } from './list/blocking.ts';
import { listCommands } from './list/commands.ts';
import { listElementCommands } from './list/elements.ts';
import { listType } from './list/type.ts';
import { functionCommands } from './scripting/function-commands.ts';
import { scriptCommands } from './scripting/script-commands.ts';
import { serverAdminCommands } from './server/admin.ts';
import { commandInfoCommands } from './server/command-info.ts';
import { commandLogCommand, slowLogCommand } from './server/command-log.ts';
import { configCommands } from './server/config.ts';
import { debugCommands } from './server/debug.ts';
import { hotKeysCommand } from './server/hot-keys.ts';
import { latencyCommand } from './server/latency.ts';
import { memoryCommands } from './server/memory.ts';
import { moduleCommands } from './server/modules.ts';
import { replicationCommands } from './server/replication.ts';
import { setAlgebraCommands } from './set/algebra.ts';
import { setCommands } from './set/commands.ts';
import { randomSetCommands } from './set/random.ts';
import { setType } from './set/type.ts';
import { sortCommands } from './sort/commands.ts';
import type { CommandSpec } from './spec.ts';
import { streamCommands } from './stream/commands.ts';
import { streamType } from './stream/type.ts';
import { bitfieldCommands } from './string/bitfield.ts';
import { bitCommands } from './string/bits.ts';
import { boundedCounterCommands } from './string/bounded-counters.ts';
import { stringCommands } from './string/commands.ts';
import { comparisonCommands } from './string/comparisons.ts';
import { counterCommands } from './string/counters.ts';
import { hyperLogLogCommands } from './string/hyperloglog-commands.ts';
import { lcs } from './string/lcs.ts';
import { stringPartCommands } from './string/parts.ts';
import { stringType } from './string/type.ts';
import { zsetAlgebraCommands } from './zset/algebra.ts';
import { blockingZsetCommands } from './zset/blocking.ts';
import { zsetMemberCommands } from './zset/commands.ts';
import { zsetRangeCommands } from './zset/ranges.ts';
import { zsetType } from './zset/type.ts';
import { zsetWalkCommands } from './zset/walk.ts';

export const coreTypes: readonly ValueTypeDefinition[] = [
  stringType,
  hashType,
  listType,
  setType,
  streamType,
  zsetType,
];

export const coreCommands: readonly CommandSpec[] = [
  ...stringCommands,
  ...stringPartCommands,
  ...counterCommands,
  ...boundedCounterCommands,
  ...comparisonCommands,
  lcs,
  ...keyCommands,
  ...expiryCommands,
  ...scanCommands,
  ...objectCommands,
  ...memoryCommands,
  ...databaseCommands,
  ...connectionCommands,
  aclCommand,
  ...clientCommands,
  ...transactionCommands,
  ...pubsubCommands,
  ...commandInfoCommands,
  ...configCommands,
  ...serverAdminCommands,
  ...moduleCommands,
  ...saveCommands,
  ...clusterCommands,
  migrateCommand,
  slowLogCommand,
  commandLogCommand,
  hotKeysCommand,
  latencyCommand,
  monitorCommand,
  ...replicationCommands,
  ...sentinelCommands,
  ...debugCommands,
  ...bitCommands,
  ...bitfieldCommands,
  ...hyperLogLogCommands,
  ...geoCommands,
  ...hashReadCommands,
  ...hashWriteCommands,
  ...hashWalkCommands,
  ...fieldExpiryCommands,
  ...combinedFieldCommands,
  ...zsetMemberCommands,
  ...blockingZsetCommands,
  ...zsetRangeCommands,
  ...zsetWalkCommands,
  ...listCommands,
  ...listElementCommands,
  ...blockingListCommands,
  ...setCommands,
  ...randomSetCommands,
  ...setAlgebraCommands,
  ...streamCommands,
  ...zsetAlgebraCommands,
  ...sortCommands,
  ...dumpCommands,
  ...scriptCommands,
  ...functionCommands,
];
