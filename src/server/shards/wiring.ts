// Connects the parts that deal with other shards to this server.
import type { ServerHost } from '../host.ts';
import { addressOf } from './connection.ts';
import { OtherShards } from './other-shards.ts';
import { ownReport, ownSlots } from './own-report.ts';

/** Returns undefined unless this cluster is a shard. */
export function makeOtherShards(server: ServerHost): OtherShards | undefined {
  if (server.options.config.values.shard === '') return undefined;
  const others = new OtherShards(server.options, {
    state: () => (server.engine.loading ? 'loading' : server.engine.isLeader ? 'leader' : 'follower'),
    report: () => new Promise((resolve) => server.group.members((members) => resolve(ownReport(server, members)))),
    slots: () => ownSlots(server),
    askMembers: async () => (await server.questions.ask('shards', '')).values(),
    hostOf: (session) => addressOf(server.sessions.get(session)?.socket.remoteAddr ?? '').host,
    flush: () => server.flush(),
  });
  server.questions.answerWith('shards', () => others.tell());
  return others;
}
