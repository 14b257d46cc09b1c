// Keeps each shard channel (SSUBSCRIBE, SPUBLISH) in the shard that has its slot, as Redis Cluster does.
import { CROSS_SLOT, keySlot } from '../../../commands/cluster/slots.ts';
import type { SlotRules } from '../../../commands/rules.ts';
import type { CommandSpec } from '../../../commands/spec.ts';
import type { Args } from '../../../resp/args.ts';
import type { ServerHost } from '../../../server/host.ts';
import { push } from '../../../server/pubsub/client-feeds.ts';
import type { SessionView } from '../../../server/sessions/session-view.ts';
import { ownershipOf } from '../machine/part.ts';

type Host = Pick<ServerHost, 'clientMemory' | 'engine' | 'failed' | 'markDirty' | 'pubsub' | 'sessions'>;

/** Returns the error for a command whose shard channels are not all of one slot of this shard. */
export function channelRefusal(
  slots: SlotRules,
  session: SessionView,
  { name }: CommandSpec,
  args: Args,
): string | undefined {
  if (name !== 'spublish' && name !== 'ssubscribe') return undefined;
  const slotAt = (i: number): number => keySlot(args.bytes, args.start(i), args.end(i));
  const slot = slotAt(1);
  if (name === 'ssubscribe') for (let i = 2; i < args.count; i++) if (slotAt(i) !== slot) return CROSS_SLOT;
  return slots.isOwned(slot) ? undefined : slots.redirect(slot, session.id);
}

/** Ends the subscriptions to channels whose slots have left. Libraries then subscribe again at the new shard. */
export function endForeignSubscriptions(server: Host): void {
  const { engine, pubsub, sessions } = server;
  if (pubsub.local.size('shard') === 0) return;
  for (const session of sessions.values()) {
    for (const name of pubsub.subscriptions(session, 'shard')) {
      if (ownershipOf(engine.machine).owned.has(keySlot(Buffer.from(name, 'latin1'), 0, name.length))) continue;
      const left = pubsub.unsubscribe(session, 'shard', name);
      const frame = `${session.protocol === 3 ? '>' : '*'}3\r\n$12\r\nsunsubscribe\r\n$${name.length}\r\n${name}\r\n:${left}\r\n`;
      push(server, session, Buffer.from(frame, 'latin1'));
    }
  }
}
