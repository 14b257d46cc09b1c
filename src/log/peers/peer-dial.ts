// Connection to another node's peer port, ready for the handshake: over TCP, or over TLS with both certificates
// accepted.
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { usesLastAddress } from '../../platform/names/lookups.ts';
import { credentialsOf, distrustOf } from '../../platform/tls-dial.ts';
import type { TlsIdentity } from '../../platform/tls-acceptor.ts';

/** TLS settings between nodes (tls-cluster). */
export interface PeerTls {
  /** Returns the current certificates; called for each connection. */
  readonly identity: () => TlsIdentity;
  /** True if this node speaks without TLS to nodes that have none. */
  readonly isOptional: boolean;
}

export type DialOutcome =
  | { readonly socket: Socket; readonly isTls: boolean }
  /** Failed dial. `isDistrusted`: a server answered, but its certificate is not one of the cluster's. */
  | { readonly fault: string; readonly isDistrusted: boolean };

export interface DialOptions {
  readonly host: string;
  readonly port: number;
  readonly keepAliveMs: number;
  readonly tls: PeerTls | undefined;
}

/** Reason for a connection over TLS that ended before the peer sent a byte. */
export const CLOSED_SILENTLY =
  "the peer closed the connection after the TLS handshake: it may have rejected this node's certificate; " +
  'check its log';

export const unresolved = (host: string): string => `the name ${host} does not resolve`;

function errorOf(error: NodeJS.ErrnoException, { host, port }: DialOptions): string {
  if (error.syscall === 'getaddrinfo') return unresolved(host);
  // The error for a name with several addresses has a code, but no message.
  const reason =
    error.code === 'ECONNREFUSED'
      ? `connection refused at ${host}:${port}`
      : error.message || (error.code ?? String(error));
  return usesLastAddress(host) ? `${unresolved(host)}, and its last address fails: ${reason}` : reason;
}

/** Dials; calls `done` once, unless the returned function is called before. */
export function dialPeer(options: DialOptions, done: (outcome: DialOutcome) => void): () => void {
  const { host, port, keepAliveMs, tls } = options;
  const socket = connect({ host, port, noDelay: true, keepAlive: true, keepAliveInitialDelay: keepAliveMs });
  let isOver = false;
  let stop = (): void => void socket.destroy();
  const end = (outcome: DialOutcome): void => {
    if (isOver) return;
    isOver = true;
    if ('fault' in outcome) stop();
    done(outcome);
  };
  const lost = (reason: string): void => end({ fault: reason, isDistrusted: false });
  const onClose = (): void => lost('the peer closed the connection');
  socket.on('error', (error) => lost(errorOf(error, options)));
  socket.once('close', onClose);
  socket.once('connect', () => {
    if (tls === undefined) {
      end({ socket, isTls: false });
      return;
    }
    socket.off('close', onClose);
    stop = secure(socket, tls.identity(), (outcome) => {
      if (isOver) return;
      if ('socket' in outcome || outcome.isDistrusted || !tls.isOptional) end(outcome);
      else stop = dialPeer({ ...options, tls: undefined }, end);
    });
  });
  return () => {
    if (isOver) return;
    isOver = true;
    stop();
  };
}

/** Starts TLS on an open connection; the rest is as in dialPeer. */
function secure(socket: Socket, identity: TlsIdentity, done: (outcome: DialOutcome) => void): () => void {
  const secured = connectTls({ socket, ...credentialsOf(identity) });
  let isOver = false;
  const end = (outcome: DialOutcome): void => {
    if (isOver) return;
    isOver = true;
    if ('fault' in outcome) secured.destroy();
    done(outcome);
  };
  const lost = (reason: string): void => end({ fault: `TLS with this peer failed: ${reason}`, isDistrusted: false });
  secured.on('error', (error: Error) => lost(error.message || String(error)));
  secured.once('close', () => lost('it closed the connection'));
  secured.once('secureConnect', () => {
    const distrust = distrustOf(secured, identity);
    end(distrust === undefined ? { socket: secured, isTls: true } : { fault: distrust, isDistrusted: true });
  });
  return () => void secured.destroy();
}
