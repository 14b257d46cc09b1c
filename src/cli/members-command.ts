// Runs `holdfast addnode | movenode | removenode | members`, and asks who the members are for `holdfast init --join`.
import type { MemberAddress } from '../base/configuration.ts';
import { OperationalError } from '../base/errors.ts';
import { parseAddress, RespClient, textOf, type RespAddress } from '../client/resp-client.ts';
import { takeFlag } from '../platform/options.ts';
import { print, tableText } from '../platform/terminal.ts';
import type { RespValue } from '../resp/reply-parser.ts';
import { tlsPortOf } from '../server/config/directives.ts';
import { takeTarget } from './target.ts';

export interface KnownMember extends MemberAddress {
  readonly role: string;
  /** Incarnation of the data directory; empty if the member never connected. */
  readonly incarnation: string;
  readonly matchIndex: number;
  readonly connected: boolean;
  readonly isOut: boolean;
  /** False for a witness. */
  readonly hasData: boolean;
}

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);

/** Reads a map in RESP2: names and values in turn. */
export function fieldsOf(reply: RespValue): Map<string, RespValue> {
  const fields = new Map<string, RespValue>();
  if (reply.kind !== 'array') return fields;
  for (let i = 0; i + 1 < reply.items.length; i += 2) fields.set(textOf(reply.items[i]!), reply.items[i + 1]!);
  return fields;
}

function memberFrom(reply: RespValue): KnownMember {
  const fields = fieldsOf(reply);
  const text = (name: string): string => {
    const value = fields.get(name);
    return value === undefined ? '' : textOf(value);
  };
  return {
    id: Number(text('id')),
    name: text('name'),
    host: text('host'),
    peerPort: Number(text('peer-port')),
    clientPort: Number(text('client-port')),
    role: text('role'),
    incarnation: text('directory'),
    matchIndex: Number(text('match-index')),
    connected: text('connected') === '1',
    isOut: text('dropped-out') === '1',
    hasData: text('data') !== '0',
  };
}

export async function membersAt(client: RespClient): Promise<KnownMember[]> {
  const reply = await client.ask('HOLDFAST', 'MEMBERS');
  return reply.kind === 'array' ? reply.items.map(memberFrom) : [];
}

export async function askCluster(
  connecting: Promise<RespClient>,
): Promise<{ readonly clusterId: string; readonly members: readonly KnownMember[] }> {
  using client = await connecting;
  const cluster = fieldsOf(await client.ask('HOLDFAST', 'STATUS')).get('cluster');
  return { clusterId: cluster === undefined ? '' : textOf(cluster), members: await membersAt(client) };
}

async function tlsPortAt(client: RespClient, clientPort: number): Promise<number> {
  const values = fieldsOf(await client.ask('CONFIG', 'GET', 'port', 'tls-port'));
  const own = (name: 'port' | 'tls-port'): number => Number(textOf(values.get(name)!));
  return tlsPortOf({ port: own('port'), 'tls-port': own('tls-port') }, clientPort);
}

/** Returns the client addresses of all members with data, first the named one, to which `client` is connected. */
export async function clientAddresses(named: RespAddress, client: RespClient): Promise<readonly RespAddress[]> {
  const all: RespAddress[] = [];
  for (const member of await membersAt(client)) if (member.hasData) all.push(await addressOf(member, named, client));
  return [named, ...all.filter(({ host, port }) => port !== named.port || host !== named.host)];
}

/** Returns the member's client address, with the TLS settings and login given on the command line. */
export async function addressOf(
  { host, clientPort }: Pick<KnownMember, 'host' | 'clientPort'>,
  named: RespAddress,
  client: RespClient,
): Promise<RespAddress> {
  // A Unix socket is the named member's alone.
  const { path: _path, ...rest } = named;
  return { ...rest, host, port: named.tls === undefined ? clientPort : await tlsPortAt(client, clientPort) };
}

async function connectLeader(args: string[], verb: string): Promise<RespClient> {
  const target = await takeTarget(args);
  if (target === undefined) throw wrong(`${verb} needs --to host:port, a member of the cluster`);
  if (args.length > 0) throw wrong(`${verb} does not take '${args[0]}'`);
  return leaderAt(target);
}

/** Connects to the leader that the member at `target` knows. */
async function leaderAt(target: RespAddress): Promise<RespClient> {
  const client = await RespClient.connect(target);
  let leads = false;
  try {
    const status = fieldsOf(await client.ask('HOLDFAST', 'STATUS'));
    const leader = status.get('leader-address');
    if (leader === undefined || textOf(leader) === '')
      throw new OperationalError('PEER', `${client.address} knows of no leader; try again when the cluster has one`);
    leads = textOf(status.get('state') ?? leader) === 'leader';
    if (leads) return client;
    const { host, port } = parseAddress(textOf(leader), '');
    return await RespClient.connect(await addressOf({ host, clientPort: port }, target, client));
  } finally {
    if (!leads) client.close();
  }
}

export async function atLeader<T>(member: RespAddress, ask: (client: RespClient) => Promise<T>): Promise<T> {
  using client = await leaderAt(member);
  return await ask(client);
}

export async function members(args: readonly string[]): Promise<void> {
  const rest = [...args];
  using client = await connectLeader(rest, 'members');
  const leader = fieldsOf(await client.ask('HOLDFAST', 'STATUS')).get('leader');
  const rows = (await membersAt(client)).map((member) => [
    member.name,
    member.hasData ? member.role : `${member.role}, witness`,
    `${member.host}:${member.peerPort}/${member.clientPort}`,
    String(member.matchIndex),
    member.isOut ? 'dropped out' : member.connected ? 'connected' : 'not connected',
    member.incarnation,
    leader !== undefined && member.name === textOf(leader) ? 'yes' : '',
  ]);
  print(tableText([['name', 'role', 'address', 'match', 'state', 'directory', 'leader'], ...rows]));
}

function takeAddressed(
  args: readonly string[],
  verb: string,
  example: string,
): { readonly name: string; readonly address: string; readonly rest: string[] } {
  const [name, address, ...rest] = args;
  if (name === undefined || address === undefined || name.startsWith('--') || address.startsWith('--')) {
    throw wrong(`${verb} needs a name and an address: ${verb} ${example} --to host:port`);
  }
  return { name, address, rest };
}

export async function addNode(args: readonly string[]): Promise<void> {
  const { name, address, rest } = takeAddressed(args, 'addnode', 'n4 10.0.0.4:16379/6379');
  using client = await connectLeader(rest, 'addnode');
  await client.ask('HOLDFAST', 'ADDNODE', name, address);
  print(
    `${name} was added to the cluster as a learner. On its machine: holdfast init FILE --join ` +
      `${client.address}, then holdfast serve FILE. It becomes a voter once it has caught up; check with ` +
      'holdfast members.',
  );
}

export async function moveNode(args: readonly string[]): Promise<void> {
  const { name, address, rest } = takeAddressed(args, 'movenode', 'n2 10.0.0.9:16379/6379');
  using client = await connectLeader(rest, 'movenode');
  await client.ask('HOLDFAST', 'MOVENODE', name, address);
  print(`all members now connect to ${name} at ${address}.`);
}

export async function removeNode(args: readonly string[]): Promise<void> {
  const rest = [...args];
  const [name] = rest.splice(0, 1);
  if (name === undefined || name.startsWith('--'))
    throw wrong('removenode needs the name of a member: removenode n2 --to host:port');
  const isForced = takeFlag(rest, 'force');
  using client = await connectLeader(rest, 'removenode');
  await client.ask('HOLDFAST', 'REMOVENODE', name, ...(isForced ? ['FORCE'] : []));
  print(`${name} was removed from the cluster; its node stops by itself, and its data directory cannot be used again.`);
}
