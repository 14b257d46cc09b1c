// Ports for the servers of a test file. A node that is down must find its port free when it returns, so each file takes
// its ports from a block that no other file uses, in this run or in another one on the machine.
import net from 'node:net';
import { HTTP_PORT_OFFSET, isFree, PEER_PORT_OFFSET } from '../../../src/cli/embedded/free-ports.ts';
import { until } from './until.ts';

const BLOCK_PORTS = 40;
/**
 * First ports of the blocks. With their peer ports they stay below 12,000, where Holdfast's own choice of free ports
 * begins, and far below the kernel's ports for outgoing connections. The gap avoids ports that `fetch` and browsers
 * refuse: some near 1720, and the HTTP port 3659.
 */
const BLOCKS = Array.from({ length: 24 }, (_, i) => 1040 + i * BLOCK_PORTS).filter((at) => at < 1640 || at > 1720);

/** Listens on a port until this process ends, however it ends: a lock that is never left behind. */
function hold(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = net.createServer().unref();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => resolve(true));
  });
}

/** Returns the first port of a block, which is its lock. */
function claimBlock(): Promise<number> {
  return until('a free block of ports', async () => {
    for (const first of BLOCKS) if (await hold(first)) return first;
    return undefined;
  });
}

/** Lock of a block in that gap, for nodes whose addresses stand in a fixture. */
const FIXED_BLOCK = 1680;
let fixedBlock: Promise<boolean> | undefined;

/** Returns the same port for an offset in every run, once no other process on the machine uses such ports. */
export async function fixedPort(offset: number): Promise<number> {
  await (fixedBlock ??= until('the block of fixed ports', () => hold(FIXED_BLOCK), { timeoutMs: 240_000 }));
  return FIXED_BLOCK + 1 + offset;
}

let block: Promise<number> | undefined;
/** Offset in the block of the next port to try. Ports are given in turn, so that each is used again late. */
let next = 1;

/** Returns the first of `count` free ports in a row, whose peer and HTTP ports are free too. */
export async function freePorts(count: number): Promise<number> {
  const lock = await (block ??= claimBlock());
  for (let tries = 0; tries < BLOCK_PORTS; tries++) {
    if (next + count > BLOCK_PORTS) next = 1;
    const first = lock + next;
    next += count;
    const ports = [0, HTTP_PORT_OFFSET, PEER_PORT_OFFSET].flatMap((offset) =>
      Array.from({ length: count }, (_, i) => first + offset + i),
    );
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return first;
  }
  throw new Error(`no ${count} free ports in a row from ${lock} to ${lock + BLOCK_PORTS - 1}`);
}

export const freePort = (): Promise<number> => freePorts(1);
