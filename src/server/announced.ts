// Turns a member's address into the one that clients are told, by the member's cluster-announce-* and
// replica-announce-*. Each family of directives stands in for the other where that one is not set.
//
// What must hold: only replies to clients use these addresses. No node connects to one.
import { isCount } from '../base/checks.ts';
import type { MemberAddress } from '../base/configuration.ts';
import type { Endpoint } from '../base/endpoint.ts';
import { ANNOUNCED_HOST } from './config/announce-directives.ts';
import { type ConfigValues, isKnownByTlsPort, tlsPortOf } from './config/directives.ts';

/** Addresses that a member announces; '' and 0: not set. */
export interface Announced {
  readonly ip: string;
  readonly hostname: string;
  readonly plainPort: number;
  readonly tlsPort: number;
  readonly replicaIp: string;
  readonly replicaPlainPort: number;
  readonly replicaTlsPort: number;
}

/** cluster: MOVED and CLUSTER. replication: SENTINEL, ROLE, INFO replication and MOVING. */
export type Audience = 'cluster' | 'replication';

export interface ClientAddress {
  readonly host: string;
  /** 0: none. */
  readonly plainPort: number;
  readonly tlsPort: number;
}

export interface ShownAddress extends ClientAddress {
  /** Host that the client should dial; '': the one that it has dialled. */
  readonly host: string;
  readonly ip: string;
  /** '': none is announced. */
  readonly hostname: string;
}

type Values = Readonly<ConfigValues>;

/** Returns undefined if this node announces nothing. */
export function announcedOf(values: Values): Announced | undefined {
  const { 'cluster-announce-port': port, 'cluster-announce-tls-port': tlsPort } = values;
  const replicaPort = values['replica-announce-port'];
  // As in Redis, a single port of a cluster that uses TLS is the TLS port.
  const meansTls = tlsPort === 0 && isKnownByTlsPort(values);
  const isTlsOnly = values.port === 0 && values['tls-port'] !== 0;
  const announced: Announced = {
    ip: values['cluster-announce-ip'],
    hostname: values['cluster-announce-hostname'],
    plainPort: meansTls || isTlsOnly ? 0 : port,
    tlsPort: meansTls ? port : tlsPort,
    replicaIp: values['replica-announce-ip'],
    replicaPlainPort: isTlsOnly ? 0 : replicaPort,
    replicaTlsPort: isTlsOnly ? replicaPort : 0,
  };
  return Object.values(announced).some(Boolean) ? announced : undefined;
}

/** Checks a value from another node or from a file. */
export function isAnnounced(value: unknown): value is Announced {
  const { ip, hostname, plainPort, tlsPort, replicaIp, replicaPlainPort, replicaTlsPort } = Object(value) as Record<
    string,
    unknown
  >;
  return (
    [ip, hostname, replicaIp].every((host) => typeof host === 'string' && ANNOUNCED_HOST.test(host)) &&
    [plainPort, tlsPort, replicaPlainPort, replicaTlsPort].every((port) => isCount(port) && port <= 65_535)
  );
}

/** `values`: those of the node that answers the client. */
export function shownAddress(
  real: ClientAddress & { readonly announced?: Announced | undefined },
  audience: Audience,
  values: Values,
): ShownAddress {
  const { announced = NOTHING } = real;
  const { hostname, replicaIp, replicaPlainPort, replicaTlsPort } = announced;
  const preferred = values['cluster-preferred-endpoint-type'];
  const ip = announced.ip || replicaIp || real.host;
  const host = (preferred === 'hostname' && hostname) || ip;
  const plainPort = announced.plainPort || replicaPlainPort || real.plainPort;
  const tlsPort = announced.tlsPort || replicaTlsPort || real.tlsPort;
  if (audience === 'cluster')
    return { host: preferred === 'unknown-endpoint' ? '' : host, ip, hostname, plainPort, tlsPort };
  return {
    host: replicaIp || host,
    ip,
    hostname,
    plainPort: replicaPlainPort || plainPort,
    tlsPort: replicaTlsPort || tlsPort,
  };
}

const NOTHING: Announced = {
  ip: '',
  hostname: '',
  plainPort: 0,
  tlsPort: 0,
  replicaIp: '',
  replicaPlainPort: 0,
  replicaTlsPort: 0,
};

/** Returns both client ports of a member of this node's cluster. */
export function clientAddressOf(
  { host, clientPort }: Pick<MemberAddress, 'host' | 'clientPort'>,
  values: Values,
): ClientAddress {
  const tlsPort = tlsPortOf(values, clientPort);
  return { host, plainPort: values.port === 0 && tlsPort > 0 ? 0 : clientPort, tlsPort };
}

export const endpointOf = ({ host, plainPort, tlsPort }: ClientAddress, isTls: boolean): Endpoint => ({
  host,
  port: isTls ? tlsPort : plainPort || tlsPort,
});
