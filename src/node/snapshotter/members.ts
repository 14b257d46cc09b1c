// Tells the snapshotter the members' addresses: those of its configuration until the log names them. Its own node comes
// first, as the nearest.
//
// What must hold: as on a node, `peers` wins for members that it named at the first start, so that one can be moved.
// The own node's address comes from its configuration, since both run on one machine.
import type { MemberAddress } from '../../base/configuration.ts';
import type { RespAddress } from '../../client/resp-client.ts';
import type { FeedMember } from '../../log/peers/observer-connection.ts';
import { reachable } from '../../platform/bind-address.ts';
import { clientPortOf, type ConfigValues } from '../../server/config/directives.ts';
import { membersOf, type Member } from '../cluster-layout.ts';
import { tlsIdentityOf } from '../tls-identity.ts';

/** Returns whether the directive affects the snapshotter's connections to the nodes. */
export const isOfLogin = (name: string): boolean => /^(requirepass|masteruser|masterauth|tls-.*)$/.test(name);

export class SnapshotterMembers {
  readonly #values: Readonly<ConfigValues>;
  readonly #configured: readonly Member[];
  readonly #processPassword: string | undefined;
  #now: readonly MemberAddress[];

  /** `processPassword`: that of the node beside this snapshotter. */
  constructor(values: Readonly<ConfigValues>, processPassword?: string) {
    this.#processPassword = processPassword;
    this.#values = values;
    const members = membersOf(values);
    // The configuration of a node that was added later names no peers.
    const peerHost = values.peers.length === 0 ? reachable(values['peer-bind']) : undefined;
    this.#configured = members.map((member) =>
      this.#isOwn(member) ? { ...member, host: peerHost ?? member.host } : member,
    );
    this.#now = this.#ownFirst(this.#configured);
  }

  learn(members: readonly MemberAddress[]): void {
    const local = members.map((member) => {
      const configured = this.#configured.find(({ name }) => name === member.name);
      return configured !== undefined && (this.#isOwn(member) || configured.id === member.id)
        ? { ...configured, id: member.id }
        : member;
    });
    this.#now = this.#ownFirst(local);
  }

  get names(): string {
    return this.#now.map(({ name }) => name).join(' ');
  }

  get feed(): FeedMember[] {
    return this.#now.map(({ name, host, peerPort }) => ({ name, host, port: peerPort }));
  }

  get clients(): RespAddress[] {
    const own = ownClientAddress(this.#values, this.#processPassword);
    const [login, tls] = [nodeLogin(this.#values), own.tls];
    return this.#now.map((member) =>
      this.#isOwn(member) ? own : { host: member.host, port: member.clientPort, ...login, tls },
    );
  }

  #isOwn({ name }: { readonly name: string }): boolean {
    return name === this.#values['node-id'];
  }

  #ownFirst(members: readonly MemberAddress[]): MemberAddress[] {
    return [...members].sort((a, b) => Number(this.#isOwn(b)) - Number(this.#isOwn(a)));
  }
}

/** Uses TLS if the nodes have no other port. */
export function tlsOf(values: Readonly<ConfigValues>): RespAddress['tls'] {
  return values.port === 0 && values['tls-port'] !== 0 ? () => tlsIdentityOf(values) : undefined;
}

/** Login for the node's own processes. */
export function nodeLogin({
  masterauth,
  masteruser,
  requirepass,
}: Readonly<ConfigValues>): Pick<RespAddress, 'user' | 'password'> {
  return masteruser === '' ? { password: requirepass } : { user: masteruser, password: masterauth };
}

/** Address for the node's own processes, as clients. `processPassword` stands in for requirepass. */
export function ownClientAddress(values: Readonly<ConfigValues>, processPassword?: string): RespAddress {
  const { port, unixsocket, bind } = values;
  return {
    host: reachable(bind),
    port: clientPortOf(values),
    ...(port === 0 && unixsocket !== '' ? { path: unixsocket } : {}),
    tls: tlsOf(values),
    ...nodeLogin(values),
    ...(processPassword !== undefined && values.masteruser === '' && { user: 'default', password: processPassword }),
  };
}
