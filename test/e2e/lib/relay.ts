// A TCP relay on this machine that delays every byte by the same time, as a long line does. Chunks overlap on their
// way, whereas the proxy of `holdfast chaos` delays one after the other.
import net from 'node:net';
import { onTestFinished } from 'vitest';

/** Opens a relay to `port` for the running test, and returns its port. */
export async function delayingRelay(port: number, oneWayMs: number): Promise<number> {
  const sockets = new Set<net.Socket>();
  const carry = (from: net.Socket, to: net.Socket): void => {
    sockets.add(from);
    from.on('data', (chunk) => setTimeout(() => to.write(chunk), oneWayMs));
    from.on('error', () => from.destroy());
    from.on('close', () => {
      sockets.delete(from);
      setTimeout(() => to.destroy(), oneWayMs);
    });
  };
  const server = net.createServer({ noDelay: true }, (dialer) => {
    const node = net.connect({ host: '127.0.0.1', port, noDelay: true });
    carry(dialer, node);
    carry(node, dialer);
  });
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return (server.address() as net.AddressInfo).port;
}

export interface Tap {
  readonly address: string;
  /** All bytes in both directions, as latin1. */
  seen: string;
  /** Refuses STARTTLS in the node's place, as release 0.17 does. */
  strips: boolean;
  /** Ends the open connections. */
  cut(): void;
}

/** Opens a relay to `port` for the running test, which records what it carries. */
export async function tapBefore(port: number): Promise<Tap> {
  const sockets = new Set<net.Socket>();
  const cut = (): void => sockets.forEach((socket) => socket.destroy());
  const carry = (from: net.Socket, to: net.Socket): void => {
    sockets.add(from);
    from.on('data', (chunk: Buffer) => {
      const text = chunk.toString('latin1');
      tap.seen += text;
      if (tap.strips && text.includes('STARTTLS')) from.write("-ERR unknown command 'STARTTLS'\r\n");
      else to.write(chunk);
    });
    from.on('error', () => from.destroy());
    from.on('close', () => to.end());
  };
  const server = net.createServer({ noDelay: true }, (dialer) => {
    const node = net.connect({ host: '127.0.0.1', port, noDelay: true });
    carry(dialer, node);
    carry(node, dialer);
  });
  onTestFinished(() => {
    server.close();
    cut();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const tap = { address: `127.0.0.1:${(server.address() as net.AddressInfo).port}`, seen: '', strips: false, cut };
  return tap;
}
