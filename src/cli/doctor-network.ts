// Asks others for `holdfast doctor`, for a moment only: this node if it runs, the members, the object store. Also finds
// out which ports are free.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import type { Alert } from '../base/alert.ts';
import { clusterSecretsOf } from '../base/cluster-secrets.ts';
import type { MemberAddress } from '../base/configuration.ts';
import { errorText } from '../base/errors.ts';
import type { ObjectStore } from '../base/interfaces/object-store.ts';
import { CommandRefused, RespClient, textOf, type RespAddress } from '../client/resp-client.ts';
import { type ShardFacts, shardFactsOf } from '../features/shards/cli/doctor.ts';
import { ObserverConnection, type ConnectionFailure, type FeedMember } from '../log/peers/observer-connection.ts';
import type { PeerTls } from '../log/peers/peer-dial.ts';
import { isKnownStore } from '../node/known-store.ts';
import { ownClientAddress, SnapshotterMembers } from '../node/snapshotter/members.ts';
import type { NodeStore } from '../node/store-options.ts';
import { demandMeantStore } from '../node/store-spelling.ts';
import { peerTlsFrom } from '../node/tls-identity.ts';
import { bindAddress, isMissingAddress } from '../platform/bind-address.ts';
import { readEncryptionKeys } from '../platform/encryption-keys.ts';
import { peerPortOf, type ConfigValues, type DirectiveName } from '../server/config/directives.ts';
import { infoAlerts } from '../server/info/alert-rules.ts';
import { readNewestSnapshots } from '../snapshots/archive/catalog-ends.ts';
import { soundSnapshots } from '../snapshots/archive/stored-snapshot.ts';
import { DirectoryStore } from '../snapshots/stores/directory-store.ts';
import { EncryptedStore } from '../snapshots/stores/encrypted-store.ts';
import { openObjectStore, parseObjectStoreUrl } from '../snapshots/stores/object-store-url.ts';
import { isWritable } from './doctor-machine.ts';
import { type TierAnswer, tierAnswerOf } from './doctor-tier.ts';
import { infoOf } from './live-server.ts';
import { fieldsOf, membersAt } from './members-command.ts';
import { alertsAt, waysTo } from './status.ts';

const ANSWER_MS = 2000;
const STORE_MS = 6000;

export interface NodeAnswer {
  readonly name: string;
  readonly clusterId: string;
  /** False for a witness. */
  readonly hasData: boolean;
  readonly release: string;
  readonly nodeVersion: string;
  readonly pid: number;
  readonly clientsMax: number;
  /** Memory that counts towards the ceiling. */
  readonly usedBytes: number;
  /** Undefined without a tier. */
  readonly tier?: TierAnswer | undefined;
  readonly maxMemoryBytes: number;
  /** Lowest memory ceiling of the members, without their fragmentation; 0: none. */
  readonly ceilingBytes: number;
  /** Vector fields that search-approximate would speed up. */
  readonly slowVectorFields: number;
  /** Alerts of the whole cluster; a witness has no list. */
  readonly alerts: readonly Alert[] | undefined;
  /** Lead of the node's clock over ours, and its largest error. */
  readonly aheadMs: number;
  readonly aheadErrorMs: number;
  readonly members: readonly MemberAddress[];
  readonly shards: ShardFacts;
}

export interface MemberFacts {
  readonly name: string;
  /** Addresses for other nodes and for clients, host:port. */
  readonly peerAddress: string;
  readonly clientAddress: string;
  /** Undefined: the member answered, and has our secret and cluster. */
  readonly failure: ConnectionFailure | undefined;
  /** Answer to clients, or why there is none. */
  readonly answer: NodeAnswer | string;
}

export interface PortFacts {
  readonly directive: DirectiveName;
  /** In the form host:port. */
  readonly address: string;
  /** System's code, such as EADDRINUSE; undefined: free. */
  readonly error: string | undefined;
}

export interface StoreFacts {
  readonly location: string;
  readonly isOwn: boolean;
  /** Directory that is made when it is first used. */
  readonly isMissing: boolean;
  readonly error: string | undefined;
  readonly newestSnapshotBytes: number | undefined;
}

/** Returns the reason if the node doesn't answer. */
export async function askOwnNode(values: Readonly<ConfigValues>): Promise<NodeAnswer | string> {
  const failures: string[] = [];
  for (const address of waysTo(ownClientAddress(values), values.unixsocket)) {
    const answer = await askNode(address);
    if (typeof answer !== 'string') return answer;
    failures.push(answer);
  }
  return failures[0]!;
}

async function askNode(address: RespAddress): Promise<NodeAnswer | string> {
  if (address.port === 0 && address.path === undefined) return 'it has no client port';
  try {
    return await RespClient.during(address, ANSWER_MS, answerOf);
  } catch (thrown) {
    return errorText(thrown);
  }
}

async function answerOf(client: RespClient): Promise<NodeAnswer> {
  const beforeMs = Date.now();
  const timeUs = Number((await infoOf(client, 'server')).get('server_time_usec'));
  const afterMs = Date.now();
  const info = await infoOf(client, 'all');
  const hasData = info.get('member_data') !== 'no';
  const number = (name: string): number => Number(info.get(name) ?? 0);
  return {
    ...(hasData ? await placeOf(client) : witnessPlaceOf(info)),
    hasData,
    release: info.get('holdfast_version') ?? '',
    nodeVersion: info.get('node_version') ?? '',
    pid: number('process_id'),
    clientsMax: number('maxclients'),
    usedBytes: number('used_memory') + number('once_bytes'),
    tier: tierAnswerOf(info),
    maxMemoryBytes: number('maxmemory'),
    ceilingBytes: number('memory_ceiling_lowest_usual'),
    slowVectorFields: number('search_approximate_suggested'),
    alerts: hasData ? await alertsOf(client, info) : undefined,
    aheadMs: timeUs / 1000 - (beforeMs + afterMs) / 2,
    aheadErrorMs: (afterMs - beforeMs) / 2 + 1,
    shards: shardFactsOf(info),
  };
}

/** A user without the right to HOLDFAST ALERTS still gets what this node's INFO shows. */
async function alertsOf(client: RespClient, info: ReadonlyMap<string, string>): Promise<readonly Alert[]> {
  try {
    return await alertsAt(client);
  } catch (thrown) {
    if (!(thrown instanceof CommandRefused)) throw thrown;
    return infoAlerts(info);
  }
}

type Place = Pick<NodeAnswer, 'clusterId' | 'members' | 'name'>;

async function placeOf(client: RespClient): Promise<Place> {
  const status = fieldsOf(await client.ask('HOLDFAST', 'STATUS'));
  return {
    name: textOf(status.get('node')!),
    clusterId: textOf(status.get('cluster')!),
    members: await membersAt(client),
  };
}

/** Reads the same from INFO, which is all that a witness answers. */
function witnessPlaceOf(info: ReadonlyMap<string, string>): Place {
  const members = [...info]
    .filter(([field]) => /^raft_member\d+$/.test(field))
    .map(([, text]): MemberAddress => {
      const fields = new URLSearchParams(text.replaceAll(',', '&'));
      const number = (field: string): number => Number(fields.get(field));
      const [name, host] = [fields.get('name') ?? '', fields.get('host') ?? ''];
      return { id: number('id'), name, host, peerPort: number('peer_port'), clientPort: number('port') };
    });
  return { name: info.get('raft_node_id') ?? '', clusterId: info.get('raft_cluster_id') ?? '', members };
}

/** Asks the members except this node: those in `known`, or else in the configuration. `clusterId`: '' if unknown. */
export async function askMembers(
  values: Readonly<ConfigValues>,
  known: readonly MemberAddress[],
  clusterId: string,
): Promise<MemberFacts[]> {
  const members = new SnapshotterMembers(values);
  if (known.length > 0) members.learn(known);
  const { feed, clients } = members;
  const asked = feed.map(async (member, i): Promise<MemberFacts> => {
    const client = clients[i]!;
    const [failure, answer] = await Promise.all([greet(member, values, clusterId), askNode(client)]);
    return {
      name: member.name,
      peerAddress: `${member.host}:${member.port}`,
      clientAddress: `${client.host}:${client.port}`,
      failure,
      answer,
    };
  });
  return Promise.all(asked.filter((_, i) => feed[i]!.name !== values['node-id']));
}

/** Proves the cluster-secret as a snapshotter does, then disconnects. */
async function greet(
  member: FeedMember,
  values: Readonly<ConfigValues>,
  clusterId: string,
): Promise<ConnectionFailure | undefined> {
  let tls: PeerTls | undefined;
  try {
    tls = peerTlsFrom(values);
  } catch (thrown) {
    return { kind: 'refused', text: errorText(thrown) };
  }
  const connection = new ObserverConnection(member, {
    tls,
    name: `holdfast doctor on ${values['node-id']}`,
    secrets: clusterSecretsOf(values),
    clusterId,
    timings: { handshakeTimeoutMs: ANSWER_MS, idleTimeoutMs: ANSWER_MS },
  });
  const failure = await connection.opened;
  connection.end({ kind: 'lost', text: 'the check is finished' });
  return failure;
}

/** Listens on each port for a moment. */
export async function portFacts(values: Readonly<ConfigValues>): Promise<PortFacts[]> {
  const { bind } = values;
  const hasPeerPort = values['peer-port'] !== 0 || values.peers.length > 0;
  const wanted: ReadonlyArray<readonly [DirectiveName, number, readonly string[]]> = [
    ['port', values.port, bind],
    ['tls-port', values['tls-port'], bind],
    ['sentinel-port', values['sentinel-port'], bind],
    ['memcached-port', values['memcached-port'], bind],
    ['peer-port', hasPeerPort ? peerPortOf(values) : 0, values['peer-bind']],
    ['http-port', values['http-port'], values['http-bind']],
  ];
  const found: PortFacts[] = [];
  for (const [directive, port, addresses] of wanted.filter(([, number]) => number !== 0)) {
    for (const entry of addresses) {
      const { host, shown, isOptional } = bindAddress(entry);
      const error = await listenError(host, port);
      found.push({
        directive,
        address: `${shown}:${port}`,
        error: isOptional && error !== undefined && isMissingAddress(error) ? undefined : error?.code,
      });
    }
  }
  return found;
}

function listenError(host: string, port: number): Promise<NodeJS.ErrnoException | undefined> {
  return new Promise((resolve) => {
    const server = net.createServer();
    server.once('error', resolve);
    server.listen({ host, port, ipv6Only: true, exclusive: true }, () => server.close(() => resolve(undefined)));
  });
}

/** Writes a small object and removes it. Doesn't make a missing directory. */
export async function storeFacts(
  { url, keyFile, isOwn, dir }: NodeStore,
  clusterId: string | undefined,
): Promise<StoreFacts> {
  let location = url;
  let store: ObjectStore | undefined;
  try {
    const parsed = parseObjectStoreUrl(url);
    if (parsed.kind === 'directory') {
      location = parsed.path;
      demandMeantStore(url, 'object-store', dir);
      if (!fs.existsSync(location)) {
        if (dir !== undefined && isKnownStore(dir, location))
          throw new Error(`${location} is gone; mount its volume, or create the folder if that is lost for good`);
        let above = path.dirname(location);
        while (!fs.existsSync(above)) above = path.dirname(above);
        const error = isWritable(above)
          ? undefined
          : `${location} does not exist, and this user cannot create it in ${above}`;
        return { location, isOwn, isMissing: true, error, newestSnapshotBytes: undefined };
      }
    }
    // Opening a directory would make it and tidy up in it.
    const plain =
      parsed.kind === 'directory'
        ? new DirectoryStore(location)
        : await openObjectStore(parsed, { s3: { attempts: 1, stallMs: ANSWER_MS } });
    store = plain;
    const keys = keyFile === '' ? undefined : readEncryptionKeys(keyFile);
    const opened = keys === undefined ? plain : new EncryptedStore(plain, keys, isOwn ? 'readable' : keys.plain);
    location = opened.location;
    const newestSnapshotBytes = await within(STORE_MS, () => tryStore(opened, isOwn ? clusterId : undefined));
    return { location, isOwn, isMissing: false, error: undefined, newestSnapshotBytes };
  } catch (thrown) {
    return { location, isOwn, isMissing: false, error: errorText(thrown), newestSnapshotBytes: undefined };
  } finally {
    store?.close();
  }
}

/** Returns the size of the newest snapshot, if the cluster is known. */
async function tryStore(store: ObjectStore, clusterId: string | undefined): Promise<number | undefined> {
  const key = `doctor-${randomBytes(8).toString('hex')}`;
  await store.put(key, [Buffer.from('holdfast doctor')]);
  await store.delete(key);
  if (clusterId === undefined) return undefined;
  return soundSnapshots({ snapshots: await readNewestSnapshots(store, clusterId) })[0]?.objects.reduce(
    (sum, { storedBytes }) => sum + storedBytes,
    0,
  );
}

async function within<T>(ms: number, work: () => Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`no answer within ${ms / 1000} s`)), ms);
  });
  try {
    return await Promise.race([work(), late]);
  } finally {
    clearTimeout(timer);
  }
}
