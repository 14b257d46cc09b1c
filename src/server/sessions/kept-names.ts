// Refuses a command that would make this node keep more names than it has memory for: keys to wait for or to watch,
// channels, or prefixes to track. A name takes some hundred bytes of the heap, so a command of 10 MB could take 500.
import { MiB, WAITING_KEYS_MIN } from '../../base/limits.ts';
import { pushKeyPositions } from '../../commands/key-positions.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import { waitingLimits } from '../../engine/machine/waiters.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost } from '../host.ts';
import { sizeOf } from '../memory-gate.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'ceiling' | 'engine' | 'pubsub'>;

/** Memory of a watched key or a subscription without its name, which is stored twice. */
const NAME_BYTES = 500;

/** Returns false for nearly all reads and writes, at almost no cost. */
export const mayKeepManyNames = (spec: CommandSpec, args: Args): boolean =>
  spec.class === 'session' || args.count > WAITING_KEYS_MIN;

export function keptNamesError(server: Host, session: SessionView, spec: CommandSpec, args: Args): string | undefined {
  if (spec.class !== 'session') return session.transaction.active ? undefined : waitError(server, spec, args);
  if (spec.name !== 'watch' && spec.outsideLog?.listens?.(args) !== true) return undefined;
  const keptBytes = session.transaction.watchedBytes + server.pubsub.local.bytesOf(session);
  const bytesMax = server.ceiling.ownReplyBytes;
  if (keptBytes + NAME_BYTES * args.count + 2 * sizeOf(args) <= bytesMax) return undefined;
  return `ERR the watched keys and subscriptions of a connection may take ${bytesMax / MiB} MiB under this node's memory limit`;
}

/** Spares all nodes a command that apply would refuse even if no other client waited. */
function waitError({ engine }: Host, spec: CommandSpec, args: Args): string | undefined {
  if (!spec.flags.includes('blocking') || spec.waitsWhen?.(args) === false) return undefined;
  let keys = 0;
  pushKeyPositions(spec, args, () => keys++);
  const keysMax = waitingLimits(engine.machine).keys;
  return keys > keysMax ? `ERR a blocking command may wait for ${keysMax} keys at most` : undefined;
}
