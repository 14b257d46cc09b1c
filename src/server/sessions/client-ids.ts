// Gives connections their two numbers. The session number is a connection's name inside the node and in records. The
// client id is the name that clients and operators see, and may come back through a load balancer to any node:
//
//   bits 37 to 52   raft id of the node
//   bits 32 to 36   low 5 bits of the boot
//   bits  0 to 31   session number, which counts on from the other 27 bits of the boot
//
// What must hold: an id is exact in a double. Two members never give the same id. An id of an earlier boot names a
// given present connection with a chance of 2^-32.
import type { Origin } from '../../engine/machine/record-codec.ts';

const BOOT_BITS = 5;
const SESSIONS = 2 ** 32;

export const clientIdOf = ({ node, boot }: Origin, session: number): number =>
  (node * 2 ** BOOT_BITS + (boot % 2 ** BOOT_BITS)) * SESSIONS + session;

/** Returns the Raft id of the node that gave a client id. */
export const nodeOf = (clientId: number): number => Math.floor(clientId / SESSIONS / 2 ** BOOT_BITS);

/** Returns the session number in a client id, which may be that of another node. */
export const sessionOf = (clientId: number): number => clientId % SESSIONS;

/** Returns the first free number after `last`, which is undefined at first. 0 is the node's own. */
export function nextSession({ boot }: Origin, last: number | undefined, open: ReadonlyMap<number, unknown>): number {
  let session = last ?? boot >>> BOOT_BITS;
  do session = (session % (SESSIONS - 1)) + 1;
  while (open.has(session));
  return session;
}
