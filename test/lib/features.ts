// Reaches into the features of a server in this process.
import { FEATURES } from '../../src/features/all.ts';
import { CHANGES_API } from '../../src/features/changes/machine/command.ts';
import type { ChangeStream } from '../../src/features/changes/server/change-stream.ts';
import { loadServices } from '../../src/features/feature.ts';
import { SHARDS_API } from '../../src/features/shards/machine/api.ts';
import { start as startShards } from '../../src/features/shards/server/service.ts';
import type { Shards } from '../../src/features/shards/server/shards.ts';
import type { ShardOptions } from '../../src/features/shards/server/slots/shard-options.ts';
import type { SlotKeeper } from '../../src/features/shards/server/slots/slot-keeper.ts';
import { STANDBY_API } from '../../src/features/standby/machine/api.ts';
import type { StandbyServer } from '../../src/features/standby/server/standby-server.ts';
import type { ServerHost, StartService } from '../../src/server/host.ts';

export const SERVICES: readonly StartService[] = await loadServices(FEATURES);

/** Returns all services. With `shard`, the node is a shard's without the directives for that. */
export const servicesWith = (shard: ShardOptions | undefined): readonly StartService[] =>
  SERVICES.map((start) => (start === startShards ? (server) => startShards(server, shard) : start));

export const feedOf = ({ apis }: ServerHost): ChangeStream => apis.get(CHANGES_API) as ChangeStream;
export const standbyOf = ({ apis }: ServerHost): StandbyServer => apis.get(STANDBY_API) as StandbyServer;
export const keeperOf = ({ apis }: ServerHost): SlotKeeper => (apis.get(SHARDS_API) as Shards).keeper!;
