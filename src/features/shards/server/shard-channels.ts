// Keeps each shard channel (SSUBSCRIBE, SPUBLISH) in the shard that has its slot, as Redis Cluster does.
import { keySlot } from '../../../commands/cluster/slots.ts';
import type { CommandSpec } from '../../../commands/spec.ts';
import type { Args } from '../../../resp/args.ts';
import type { ServerHost, SessionView } from '../../../server/host.ts';
import { push } from '../../../server/pubsub/client-feeds.ts';
import { CROSS_SLOT } from '../machine/key-slots.ts';

type Host = Pick<ServerHost, 'clientMemory' | 'engine' | 'failed' | 'markDirty' | 'pubsub' | 'sessions' | 'slots'>;

/** Returns the error for a command whose shard channels are not all of one slot of this shard. */
export function channelRefusal(
  server: Pick<Host, 'engine' | 'slots'>,
  session: SessionView,
  { name }: CommandSpec,
  args: Args,
): string | undefined {
  if (name !== 'spublish' && name !== 'ssubscribe') return undefined;
  const slotAt = (i: number): number => keySlot(args.bytes, args.start(i), args.end(i));
  const slot = slotAt(1);
  if (name === 'ssubscribe') for (let i = 2; i < args.count; i++) if (slotAt(i) !== slot) return CROSS_SLOT;
  const { isSharded, owned } = server.engine.machine.ownership;
  return isSharded && !owned.has(slot) ? server.slots.redirect(slot, session) : undefined;
}

/** Ends the subscriptions to channels whose slots have left. Libraries then subscribe again at the new shard. */
export function endForeignSubscriptions(server: Host): void {
  const { engine, pubsub, sessions } = server;
  if (pubsub.local.size('shard') === 0) return;
  for (const session of sessions.values()) {
    for (const name of pubsub.subscriptions(session, 'shard')) {
      if (engine.machine.ownership.owned.has(keySlot(Buffer.from(name, 'latin1'), 0, name.length))) continue;
      const left = pubsub.unsubscribe(session, 'shard', name);
      const frame = `${session.protocol === 3 ? '>' : '*'}3\r\n$12\r\nsunsubscribe\r\n$${name.length}\r\n${name}\r\n:${left}\r\n`;
      push(server, session, Buffer.from(frame, 'latin1'));
    }
  }
}
