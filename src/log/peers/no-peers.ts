// Transport of a cluster with one node: opens no port and sends nothing.
import type { Transport } from '../../base/interfaces/transport.ts';

export const noPeers: Transport = {
  start: () => undefined,
  setPeers: () => undefined,
  send: () => undefined,
  queuedBytes: () => 0,
  close: () => undefined,
};
