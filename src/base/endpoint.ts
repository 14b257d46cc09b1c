// Host and port of a node, and their text.

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export const endpointText = ({ host, port }: Endpoint): string => `${host.includes(':') ? `[${host}]` : host}:${port}`;

/** Reads "10.0.0.1:6379" or "[::1]:6379". A Unix socket gives this machine. */
export function addressOf(text: string): Endpoint {
  const colon = text.lastIndexOf(':');
  const port = Number(text.slice(colon + 1));
  return port > 0
    ? {
        host: text
          .slice(0, colon)
          .replace(/^\[(.*)\]$/, '$1')
          .replace(/^::ffff:/, ''),
        port,
      }
    : { host: '127.0.0.1', port: 0 };
}

export const LOOPBACK = /^(127\.|::1$|localhost$)/;

/** Returns the host of a member whose group was reached at `reached`. A loopback address means that machine. */
export const hostSeenAt = (host: string, reached: string): string =>
  LOOPBACK.test(host) && !LOOPBACK.test(reached) ? reached : host;
