// Derives from the configuration where a node listens for clients.
import type { ClientListenerOptions } from '../base/interfaces/client-listener.ts';
import type { ConfigValues } from '../server/config/directives.ts';
import type { ListenerWays } from '../server/sockets/client-listener.ts';
import type { NodeTls } from './node-tls.ts';

export function listenerOptionsOf(values: Readonly<ConfigValues>): ClientListenerOptions {
  return {
    bind: values.bind,
    port: values.port === 0 ? undefined : values.port,
    ...(values.unixsocket === '' ? {} : { unixSocket: values.unixsocket }),
    ...(values.unixsocketperm === 0 ? {} : { unixSocketPermissions: values.unixsocketperm }),
    backlog: values['tcp-backlog'],
    keepAliveSeconds: values['tcp-keepalive'],
  };
}

export function tlsWayOf(values: Readonly<ConfigValues>, tls: NodeTls | undefined): Pick<ListenerWays, 'tls'> {
  const port = values['tls-port'];
  return tls === undefined || port === 0 ? {} : { tls: { port, identity: () => tls.identity } };
}
