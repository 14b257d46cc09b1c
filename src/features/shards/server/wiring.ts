// Connects the parts that deal with other shards to this server.
import { addressOf } from '../../../base/endpoint.ts';
import type { ServerHost } from '../../../server/host.ts';
import { CommonItems } from './common-items.ts';
import { BackupMark } from './mark.ts';
import { OtherShards } from './other-shards.ts';
import { ownReport, ownRosterId, ownSlots } from './own-report.ts';
import { ShardPublications } from './publications.ts';

/** Returns undefined unless this cluster is a shard. */
export function makeOtherShards(server: ServerHost): OtherShards | undefined {
  if (server.options.config.values.shard === '') return undefined;
  const others = new OtherShards(server.options, {
    state: () => (server.engine.loading ? 'loading' : server.engine.isLeader ? 'leader' : 'follower'),
    report: () => new Promise((resolve) => server.group.members((members) => resolve(ownReport(server, members)))),
    slots: () => ownSlots(server),
    id: () => ownRosterId(server),
    roster: () => server.engine.machine.ownership.roster,
    askMembers: async () => (await server.questions.ask('shards', '')).values(),
    hostOf: (session) => addressOf(server.sessions.get(session)?.socket.remoteAddr ?? '').host,
    flush: () => server.flush(),
  });
  server.questions.answerWith('shards', () => others.tell());
  return others;
}

export class Sharing {
  readonly items: CommonItems;
  readonly publications: ShardPublications;
  readonly mark: BackupMark;

  constructor(server: ServerHost, others: OtherShards) {
    this.items = new CommonItems(server, others);
    this.publications = new ShardPublications(server, others);
    this.mark = new BackupMark(server);
  }
}
