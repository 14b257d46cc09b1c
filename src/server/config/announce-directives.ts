// Directives for the addresses that clients are told, where those of `peers` are of no use to them.
import { int, oneOf, text } from './config-kinds.ts';

/** Address or host name, or nothing. It goes into replies as it is, so it must not hold their separators. */
export const ANNOUNCED_HOST = /^[\w.:%-]{0,255}$/;

const host = (docs: string, ...aliases: string[]) =>
  text('', {
    group: 'network',
    scope: 'node',
    runtime: true,
    form: ANNOUNCED_HOST,
    expected: 'an address or a host name',
    aliases,
    docs,
  });
const port = (docs: string, ...aliases: string[]) =>
  int(0, 0, 65_535, { group: 'network', scope: 'node', runtime: true, aliases, docs });

export const announceDirectives = {
  'cluster-announce-ip': host(
    'Address of this node that all nodes announce to clients, in MOVED and CLUSTER. Nodes still reach each other by peers. ' +
      'Empty: replica-announce-ip, or else the host in peers.',
  ),
  'cluster-announce-port': port(
    'Port that goes with cluster-announce-ip. It means the TLS port if cluster-announce-tls-port is 0, and port is 0 ' +
      'or tls-cluster is yes. 0: replica-announce-port, or else the real port.',
  ),
  'cluster-announce-tls-port': port('TLS port that goes with cluster-announce-ip. 0: the real one.'),
  'cluster-announce-hostname': host(
    'Host name of this node in the replies of CLUSTER. If cluster-preferred-endpoint-type is hostname, clients ' +
      'are sent to it.',
  ),
  'cluster-preferred-endpoint-type': oneOf('ip', ['ip', 'hostname', 'unknown-endpoint'], {
    group: 'network',
    scope: 'node',
    runtime: true,
    docs:
      'How this node names members to clients. hostname: by their cluster-announce-hostname, if they have one. ' +
      'unknown-endpoint: MOVED and CLUSTER give only a port, and clients keep the host that they have dialled.',
  }),
  'replica-announce-ip': host(
    'Address or host name of this node that all nodes announce to clients, in SENTINEL, ROLE, INFO replication and MOVING. ' +
      'Empty: the same as in MOVED.',
    'slave-announce-ip',
  ),
  'replica-announce-port': port(
    'Port that goes with replica-announce-ip; the TLS port if port is 0. 0: the same as in MOVED.',
    'slave-announce-port',
  ),
};
