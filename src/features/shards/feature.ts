// Shards: several clusters that share the slots of Redis Cluster, and move them between each other.
import type { Feature, ServerHost } from '../../server/host.ts';
import type { Service } from '../../server/service.ts';
import { SHARDS_API } from './machine/api.ts';
import { OWNERSHIP_HELP, ownershipSubcommands } from './machine/commands.ts';
import { SHARDS_HELP, shardSubcommands } from './machine/link-commands.ts';
import { installSlots } from './machine/part.ts';
import { shardsFields, shardsOf, writeShardMetrics } from './server/info.ts';
import { Shards } from './server/shards.ts';
import type { ShardOptions } from './server/slots/shard-options.ts';

/** `given` makes the node a shard's without the directives for that, as in the simulation. */
export function startShards(server: ServerHost, given?: ShardOptions): Service {
  const node = new Shards(server, given);
  const { keeper, links } = node;
  server.apis.add(SHARDS_API, node);
  return {
    applied: () => node.applied(),
    stateChanged: () => links?.others.stateChanged(),
    published: (channel, message) => links?.publications.add(channel, message),
    tick: (nowMs) => node.tick(nowMs),
    stop: () => keeper?.stop(),
    info: [
      {
        section: 'shards',
        own: { title: 'Shards', after: 'cluster', byDefault: false },
        fields: () => shardsFields(shardsOf(server, node)),
      },
    ],
    labels: links && { shard: links.others.name },
    writeMetrics: (text) => writeShardMetrics(text, shardsOf(server, node)),
    describe: () => ({ shard: server.topology.name }),
  };
}

export const shards: Feature = {
  subcommands: [...shardSubcommands, ...ownershipSubcommands],
  help: [...SHARDS_HELP, ...OWNERSHIP_HELP],
  install: installSlots,
  start: startShards,
};
