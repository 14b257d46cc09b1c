// Finds free ports on this machine. Another process may take one before it is used, so the caller must look again if
// that fails.
import net from 'node:net';
import { OperationalError } from '../../base/errors.ts';

/** Distance from a client port to the peer port. */
export const PEER_PORT_OFFSET = 10_000;
/** Distance from a client port to the HTTP port that `holdfast local` chooses. */
export const HTTP_PORT_OFFSET = 2000;
/**
 * Range of client ports. Peer ports then stay below the system's range for outgoing connections, which could take the
 * port of a restarting node.
 */
const PORT_FIRST = 12_000;
const PORT_LAST = 22_000;
const TRIES_MAX = 200;

export function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = net.createServer();
    server.once('error', () => resolve(false));
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => server.close(() => resolve(true)));
  });
}

export async function takenOf(ports: readonly number[]): Promise<number[]> {
  const free = await Promise.all(ports.map(isFree));
  return ports.filter((_, i) => !free[i]);
}

const row = (first: number, nodes: number): number[] => Array.from({ length: nodes }, (_, i) => first + i);

/** Returns the taken ports among those that the nodes need. */
export function busyPorts(first: number, nodes: number): Promise<number[]> {
  return takenOf([...row(first, nodes), ...(nodes > 1 ? row(first + PEER_PORT_OFFSET, nodes) : [])]);
}

/** Returns the first of several free ports in a row whose peer and HTTP ports are free too. */
export async function freePorts(nodes: number): Promise<number> {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const first = PORT_FIRST + Math.floor(Math.random() * (PORT_LAST - PORT_FIRST - nodes));
    if (
      (await busyPorts(first, nodes)).length === 0 &&
      (await takenOf(row(first + HTTP_PORT_OFFSET, nodes))).length === 0
    )
      return first;
  }
  throw new OperationalError(
    'LISTEN',
    `no ${nodes} consecutive free ports were found from ${PORT_FIRST} to ${PORT_LAST}`,
  );
}
