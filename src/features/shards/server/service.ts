// Connects a shard's work to the node's hooks, INFO and metrics.
import type { ServerHost } from '../../../server/host.ts';
import type { Service } from '../../../server/service.ts';
import { SHARDS_API } from '../machine/api.ts';
import { gatherShardAlerts } from './alerts.ts';
import { shardsFields, shardsOf, writeShardMetrics } from './info.ts';
import { Shards } from './shards.ts';
import type { ShardOptions } from './slots/shard-options.ts';

/** `given` makes the node a shard's without the directives for that, as in unit tests. */
export function start(server: ServerHost, given?: ShardOptions): Service {
  const node = new Shards(server, given);
  const { keeper, links } = node;
  server.apis.add(SHARDS_API, node);
  return {
    applied: () => node.applied(),
    stateChanged: () => links?.others.stateChanged(),
    published: (channel, message) => links?.publications.add(channel, message),
    tick: (nowMs) => node.tick(nowMs),
    stop: () => keeper?.stop(),
    lacksSharedItems: () => links?.items.isLevel === false,
    previousSecretUsers: () => {
      const sessions = links?.others.logins.byPreviousSecret(server.sessions.values()) ?? [];
      return sessions.map(({ socket }) => `shard@${socket.remoteAddr.slice(0, socket.remoteAddr.lastIndexOf(':'))}`);
    },
    info: [
      {
        section: 'shards',
        own: { title: 'Shards', after: 'cluster', byDefault: false },
        fields: () => shardsFields(shardsOf(server, node)),
      },
    ],
    labels: links && { shard: links.others.name },
    gatherAlerts: links && ((done) => gatherShardAlerts(links.others, done)),
    writeMetrics: (text) => writeShardMetrics(text, shardsOf(server, node)),
    describe: () => ({ shard: server.topology.name }),
  };
}
