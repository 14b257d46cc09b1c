// Connects the slots in this shard's log to what is known of the other shards: redirects, and the way for moves.
import { addressOf } from '../../../base/endpoint.ts';
import { SlotSet } from '../../../base/slot-set.ts';
import { NOT_SERVED } from '../../../commands/cluster/slots.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';
import { endpointOf, shownAddress } from '../../../server/announced.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { Arg } from '../../../server/links/connection.ts';
import { runJob } from '../../../server/links/jobs.ts';
import type { SessionView } from '../../../server/sessions/session-view.ts';
import type { ShardId } from '../machine/lines.ts';
import { ownershipOf } from '../machine/part.ts';
import type { OtherShards } from './other-shards.ts';
import { ownRosterId } from './own-report.ts';
import type { ShardOptions } from './slots/shard-options.ts';
import { StepSender } from './step-sender.ts';

export function shardOptionsOf(server: ServerHost, others: OtherShards): ShardOptions {
  const { options } = server;
  const steps = new StepSender(server, others);
  const ask = (shard: string | ShardId, args: readonly Arg[], done: (reply: string) => void): void =>
    runJob(server, steps.send(shard, args), (reply) =>
      done(reply instanceof Error ? `-IOERR ${reply.message}` : textOf(reply)),
    );
  return {
    name: others.name,
    firstSlots: SlotSet.of(options.config.values['shard-slots']),
    hasSeeds: options.config.values['shard-seeds'].length > 0,
    ownId: () => ownRosterId(server),
    network: {
      names: () => others.names(),
      ask,
      clusters: () => others.clusters(),
      askCluster: ask,
      hasAllSeeds: () => others.hasAllSeeds,
    },
  };
}

function textOf(reply: RespValue): string {
  if (reply.kind === 'bulk') return Buffer.from(reply.bytes).toString('utf8');
  if (reply.kind === 'simple') return reply.text;
  return reply.kind === 'error' ? `-${reply.text}` : '-TRYAGAIN the cluster is no shard yet';
}

/**
 * Returns the error for a slot that is not open. If the slot is only closed, the client is sent to this shard's leader
 * and waits at its gate: not every client library repeats a command after TRYAGAIN.
 */
export function redirectOf(
  { engine, group, options, profiles }: ServerHost,
  others: OtherShards,
  slot: number,
  session: SessionView | undefined,
): string {
  const ownership = ownershipOf(engine.machine);
  if (!ownership.owned.has(slot)) return others.redirect(slot, session?.socket, ownership.givenTo(slot));
  if (session === undefined) return NOT_SERVED;
  const { isTls, localAddr } = session.socket;
  const leader = engine.isLeader ? undefined : group.member(engine.leader);
  const reached = addressOf(localAddr);
  const { announced } = profiles.of(options.nodeId) ?? {};
  const own = { host: reached.host, plainPort: reached.port, tlsPort: reached.port, announced };
  const { host, port } =
    leader === undefined
      ? endpointOf(shownAddress(own, 'cluster', options.config.values), isTls)
      : profiles.endpoint(leader, 'cluster', isTls);
  return port === 0 ? NOT_SERVED : `MOVED ${slot} ${host}:${port}`;
}
