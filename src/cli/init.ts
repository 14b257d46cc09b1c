// Runs `holdfast init`: makes a node's data directory, once in its life. `serve` never makes one, so no node
// starts a new cluster by mistake because its disk was not mounted.
import path from 'node:path';
import { clusterSecretsOf } from '../base/cluster-secrets.ts';
import { LOOPBACK } from '../base/endpoint.ts';
import { OperationalError } from '../base/errors.ts';
import { openLink } from '../client/link.ts';
import { errorOf, parseAddress, type RespAddress, type RespClient, textOf } from '../client/resp-client.ts';
import { initDataDir } from '../log/disk/data-dir.ts';
import { hasNode } from '../log/disk/empty-dir.ts';
import type { DataDirIdentity } from '../log/disk/identity-file.ts';
import { storedMembers } from '../node/cluster-layout.ts';
import { nodeConfigFiles } from '../node/config-files.ts';
import { loadConfig } from '../node/load-config.ts';
import { newDirectoryOf } from '../node/new-directory.ts';
import { isSecretGiven, settleOwnSecret, writeOwnSecret } from '../node/own-secret.ts';
import { nodeLogin, tlsOf } from '../node/snapshotter/members.ts';
import { demandMeantNodeStore } from '../node/store-spelling.ts';
import type { LoadedConfig } from '../server/config/config-file.ts';
import { peerPortOf } from '../server/config/directives.ts';
import { askCluster, fieldsOf, type KnownMember } from './members-command.ts';

/** Refuses a store that `serve` would refuse, before the directory is made. */
function checkedConfig(file: string | undefined, directives: readonly string[]): LoadedConfig {
  const loaded = loadConfig(nodeConfigFiles, file, directives);
  demandMeantNodeStore(loaded);
  return loaded;
}

/** `rejoin`: the node has lost its directory, and votes only when its peers have taken it in again. */
export function init(file: string | undefined, directives: readonly string[], rejoin: boolean): DataDirIdentity {
  const loaded = checkedConfig(file, directives);
  const dir = path.resolve(loaded.values.dir);
  const rejoinReason = rejoin ? 'holdfast init --rejoin yes' : undefined;
  // A directory with a node is refused for that reason.
  const identity = initDataDir(dir, { ...newDirectoryOf(loaded, rejoin || hasNode(dir) ? [] : [dir]), rejoinReason });
  settleOwnSecret(loaded, identity.members.length, (error) => {
    throw new OperationalError('DATA_DIR', `${dir} cannot be written: ${error}`);
  });
  return identity;
}

/** Returns the secret of a member on this machine; '' if it has none, or does not show it to this user. */
async function secretAt(member: RespAddress, connect: () => Promise<RespClient>): Promise<string> {
  if (!LOOPBACK.test(member.host)) return '';
  using client = await connect();
  const reply = await client.sendNow(['CONFIG', 'GET', 'cluster-secret']);
  const secret = errorOf(reply) === undefined ? fieldsOf(reply).get('cluster-secret') : undefined;
  return secret === undefined ? '' : textOf(secret);
}

/**
 * Makes the directory of a node that was added later (HOLDFAST ADDNODE), or of any member of a cluster whose members
 * have changed. Asks the member at `through`, also for its cluster-secret if this node has none: a cluster that has
 * grown from a single node may have a secret that no configuration names.
 */
export async function join(
  file: string | undefined,
  directives: readonly string[],
  through: string,
  rejoin: boolean,
): Promise<DataDirIdentity> {
  const loaded = checkedConfig(file, directives);
  const { values } = loaded;
  const asked = { ...parseAddress(through, ''), ...nodeLogin(values), tls: tlsOf(values) };
  const connect = async (): Promise<RespClient> =>
    (await openLink(asked, { secrets: clusterSecretsOf(values), mayBeOlder: true })).client;
  const { clusterId, members } = await askCluster(connect());
  const name = values['node-id'];
  const self = members.find((member) => member.name === name);
  if (self === undefined) {
    throw new OperationalError(
      'CONFIG',
      `node-id: the cluster at ${through} has no member ${name}, only ` +
        `${members.map((member) => member.name).join(', ')}; add it first: holdfast addnode ${name} ` +
        `HOST:PEERPORT/PORT --to ${through}`,
    );
  }
  if (values['cluster-id'] !== '' && values['cluster-id'] !== clusterId) {
    throw new OperationalError(
      'CONFIG',
      `cluster-id: it is ${values['cluster-id']}, but ${through} belongs to cluster ${clusterId}`,
    );
  }
  if (self.peerPort !== peerPortOf(values)) {
    throw new OperationalError(
      'CONFIG',
      `peer-port: this node would listen on ${peerPortOf(values)}, but the cluster at ${through} expects ` +
        `${name} on ${self.host}:${self.peerPort}`,
    );
  }
  if (self.incarnation !== '' && !rejoin) {
    throw new OperationalError(
      'CONFIG',
      `${name} is known with data directory ${self.incarnation}; if that directory is lost, add --rejoin yes ` +
        'to rejoin the cluster',
    );
  }
  const secret = isSecretGiven(loaded) ? '' : await secretAt(asked, connect);
  const identity = joinWith(
    path.resolve(values.dir),
    clusterId,
    members,
    { ...self, hasData: values['member-data'] },
    rejoin ? 'holdfast init --rejoin yes' : undefined,
  );
  if (secret !== '') writeOwnSecret(values.dir, secret);
  return identity;
}

/** `rejoinReason`: this member had another directory before. */
export function joinWith(
  dir: string,
  clusterId: string,
  members: readonly KnownMember[],
  self: KnownMember,
  rejoinReason: string | undefined,
): DataDirIdentity {
  return initDataDir(dir, {
    clusterId,
    nodeName: self.name,
    nodeId: self.id,
    hasData: self.hasData,
    members: storedMembers(members),
    bootstrap: {},
    // The log tells an added member's role. For an earlier member it does so only if members have come or gone;
    // otherwise all vote, as at the first start. A rejoining member does not act on that before it has the log.
    joined: rejoinReason === undefined,
    rejoinReason,
  });
}
