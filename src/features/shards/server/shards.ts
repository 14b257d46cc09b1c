// Puts together what a node does as a shard: its gate and jobs for slots, and its links to the other shards.
import { addressOf } from '../../../base/endpoint.ts';
import { begun } from '../../../base/job.ts';
import { ALL_SLOTS, slotCount } from '../../../base/slot-ranges.ts';
import type { OtherClusters, SlotShare } from '../../../server/cluster-report.ts';
import type { ServerHost } from '../../../server/host.ts';
import { NOTHING, TEXT, type Topic } from '../../../server/peer-topics.ts';
import type { ShardsApi } from '../machine/api.ts';
import { ownershipOf, slotsOf } from '../machine/part.ts';
import { CommonItems } from './common-items.ts';
import { BackupBarrier } from './backup-barrier.ts';
import { OtherShards } from './other-shards.ts';
import { ownReport, ownRosterId, ownSlots } from './own-report.ts';
import { ShardPublications } from './publications.ts';
import { endForeignSubscriptions } from './shard-channels.ts';
import { SharedDefinitions } from './shared-definitions.ts';
import { redirectOf, shardOptionsOf } from './slot-wiring.ts';
import type { ShardOptions } from './slots/shard-options.ts';
import { SlotGate } from './slots/slot-gate.ts';
import { SlotKeeper } from './slots/slot-keeper.ts';

/** Topic for the reports that a member has of the other shards. OtherShards validates them. */
const REPORTS_TOPIC: Topic<null, string> = { name: 'shards', question: NOTHING, answer: TEXT };
/** Longest wait for those reports, which only stand in for shards that do not answer themselves. */
const REPORTS_MS_MAX = 1000;

interface Links {
  readonly others: OtherShards;
  readonly items: CommonItems;
  readonly definitions: SharedDefinitions;
  readonly publications: ShardPublications;
  readonly backupBarrier: BackupBarrier;
}

export class Shards implements ShardsApi {
  readonly #server: ServerHost;
  readonly links: Links | undefined;
  readonly gate: SlotGate;
  /** Undefined for a cluster without shards. */
  readonly keeper: SlotKeeper | undefined;

  /** `given` makes the node a shard's without the directives for that, as in unit tests. */
  constructor(server: ServerHost, given: ShardOptions | undefined) {
    this.#server = server;
    this.links = server.options.config.values.shard === '' ? undefined : this.#link();
    const others = this.links?.others;
    const options = given ?? (others && shardOptionsOf(server, others));
    this.gate = new SlotGate(server, options);
    this.keeper = options && new SlotKeeper(server, options, this.gate);
    server.topology.ownShare = () => ownShare(server, others);
    if (others === undefined) return;
    server.topology.others = clustersOf(others);
    slotsOf(server.engine.machine).redirect = (slot, session) =>
      redirectOf(server, others, slot, server.sessions.get(session));
    this.gate.whyTooOld = (source) => others.whyTooOld(source);
    this.gate.onChange = () => {
      others.announce();
      endForeignSubscriptions(server);
    };
  }

  #link(): Links {
    const server = this.#server;
    const others = new OtherShards(server, {
      state: () => (server.engine.loading ? 'loading' : server.engine.isLeader ? 'leader' : 'follower'),
      report: () =>
        begun((done) =>
          server.group.members((members) => done(ownReport(server, members, items.digest, this.keeper?.waitingReason))),
        ),
      slots: () => ownSlots(server),
      id: () => ownRosterId(server),
      roster: () => ownershipOf(server.engine.machine).roster,
      askMembers: () =>
        begun((done) =>
          server.questions.ask(REPORTS_TOPIC, null, ({ answers }) => done([...answers.values()]), {
            waitMs: REPORTS_MS_MAX,
          }),
        ),
      hostOf: (session) => addressOf(server.sessions.get(session)?.socket.remoteAddr ?? '').host,
    });
    server.questions.answerWith(REPORTS_TOPIC, () => others.knownReports());
    const items: CommonItems = new CommonItems(server, others);
    const definitions = new SharedDefinitions(server, others, items);
    server.observers.add(definitions);
    return {
      others,
      items,
      definitions,
      publications: new ShardPublications(server, others),
      backupBarrier: new BackupBarrier(server),
    };
  }

  applied(): void {
    this.gate.applied();
    this.links?.definitions.advance();
    this.keeper?.reconcile();
  }

  tick(nowMs: number): void {
    this.gate.cron(nowMs);
    this.keeper?.reconcile();
    this.links?.others.cron(nowMs);
    this.links?.items.cron(nowMs);
    this.links?.definitions.advance();
  }
}

/** The log may have slots although the directive shard is no longer set. */
function ownShare({ engine }: ServerHost, others: OtherShards | undefined): SlotShare {
  const { unconfirmed, isSharded, owned } = ownershipOf(engine.machine);
  const closedSlots = unconfirmed?.slots.common(owned).size ?? 0;
  if (others === undefined) return { slots: isSharded ? owned.ranges : ALL_SLOTS, closedSlots };
  // A cluster that another has replaced knows that one's report under its own name.
  return { slots: others.report(others.name) === undefined ? others.slotsOf(others.name) : [], closedSlots };
}

function clustersOf(others: OtherShards): OtherClusters {
  return {
    name: others.name,
    connect: (name) => others.connect(name),
    isSeeking: () => others.isSeeking,
    refresh: () => others.refreshBriefly(),
    all: () =>
      others.reports.map((report) => ({
        report,
        slots: others.slotsOf(report.name),
        closedSlots: slotCount(report.closed ?? []),
        isLed: others.isLed(report.name),
      })),
  };
}
