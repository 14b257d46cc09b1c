// Rules that relate several directives to each other.
import { NO_SECRET } from '../../base/cluster-secrets.ts';
import { LOG_DISK_BYTES_MIN, MiB } from '../../base/limits.ts';
import { featureRules } from '../../features/all-directives.ts';
import { peerPortOf, type ConfigMistake, type ConfigValues, type DirectiveName } from './directives.ts';
import { LOG_DISK_BYTES_DEFAULT } from './snapshot-directives.ts';

const LOOPBACK = /^-?(127(\.\d+){3}|::1|localhost)$/i;
/** Less is a size without its unit. It would stop the cluster's writes, and leave clients no memory. */
const MEMORY_LIMIT_BYTES_MIN = 16 * MiB;

/** Changes the defaults that follow from other directives. */
export function implyDefaults(values: ConfigValues, isGiven: (name: DirectiveName) => boolean): void {
  for (const rules of featureRules) rules.implyDefaults?.(values, isGiven);
}

/** Returns a text for each broken relation between directives, naming both. */
export function relationMistakes(values: Readonly<ConfigValues>, hasOwnStore = false): ConfigMistake[] {
  const mistakes: ConfigMistake[] = [];
  const require = (holds: boolean, name: DirectiveName, problem: string): void => {
    if (!holds) mistakes.push({ directive: name, problem });
  };
  const election = values['election-timeout-ms'];
  const heartbeat = values['heartbeat-interval-ms'];
  const drift = values['lease-drift-ms'];
  require(election >=
    5 *
      heartbeat, 'election-timeout-ms', `${election} is less than 5 × heartbeat-interval-ms (${heartbeat}); expected at least ${5 * heartbeat}`);
  require(drift + heartbeat <
    election, 'lease-drift-ms', `${drift} leaves no lease: expected less than election-timeout-ms − heartbeat-interval-ms (${election - heartbeat})`);
  const uncertain = values['uncertain-after-ms'];
  require(uncertain >=
    election, 'uncertain-after-ms', `${uncertain} is less than election-timeout-ms (${election}); an ordinary election would make writes uncertain`);
  const retention = values['snapshot-retention'];
  const interval = values['snapshot-interval'];
  require(retention === 0 ||
    retention >=
      interval, 'snapshot-retention', `${retention} is less than snapshot-interval (${interval}); the only snapshot would be deleted before the next`);
  const disk = values['log-disk-bytes-max'];
  const needed = logDiskBytesNeeded(values);
  require(disk === 0 ||
    disk >=
      needed, 'log-disk-bytes-max', `${disk} is less than the log needs in normal operation: expected 0, or at least 64 MiB and, with an ` +
    `object-store, twice snapshot-log-bytes and log-keep-bytes-max (${needed})`);
  require(!values['disk-encryption'] ||
    values['object-store-key-file'] !== '', 'disk-encryption', 'yes needs a key: set object-store-key-file');
  const memory = values['memory-limit'];
  require(memory === 0 ||
    memory >= MEMORY_LIMIT_BYTES_MIN, 'memory-limit', `${memory} bytes hold no node: expected 0, or at least 16mb`);
  const named = Math.max(1, values.peers.length);
  require(values['cluster-size'] <=
    named, 'cluster-size', `${values['cluster-size']} is more than peers names (${named})`);
  const tlsPort = values['tls-port'];
  require(tlsPort === 0 ||
    ![values.port, values['sentinel-port'], peerPortOf(values)].includes(
      tlsPort,
    ), 'tls-port', `${tlsPort} is also port, sentinel-port or peer-port`);
  const httpPort = values['http-port'];
  require(httpPort === 0 ||
    ![values.port, tlsPort, values['sentinel-port'], peerPortOf(values)].includes(
      httpPort,
    ), 'http-port', `${httpPort} is also port, tls-port, sentinel-port or peer-port`);
  for (const mistake of sentinelMistakes(values)) mistakes.push(mistake);
  for (const mistake of peerMistakes(values)) mistakes.push(mistake);
  const hasObjectStore = values['object-store'] !== '' || hasOwnStore;
  for (const rules of featureRules)
    for (const mistake of rules.mistakes(values, { hasObjectStore })) mistakes.push(mistake);
  return mistakes;
}

const logDiskBytesNeeded = (values: Readonly<ConfigValues>): number =>
  LOG_DISK_BYTES_MIN +
  (values['object-store'] === '' ? 0 : 2 * (values['snapshot-log-bytes'] + values['log-keep-bytes-max']));

/** Returns the most log between two snapshots that keeps it well within its limit on disk. */
export function logRoomOf({ 'log-disk-bytes-max': diskMax }: Readonly<ConfigValues>): number {
  return diskMax === 0 ? Number.MAX_SAFE_INTEGER : Math.max(MiB, (diskMax - LOG_DISK_BYTES_MIN) / 4);
}

/** Returns the default of `log-disk-bytes-max`. The rest of the disk is for snapshots and other programs. */
export function logDiskBytesOn(diskBytes: number, values: Readonly<ConfigValues>): number {
  const half = Math.floor(diskBytes / 2 / MiB) * MiB;
  return Math.max(logDiskBytesNeeded(values), Math.min(LOG_DISK_BYTES_DEFAULT, half));
}

/** Libraries check by ROLE or INFO that the address which they were given is a master's, so it must be no Sentinel's. */
function* sentinelMistakes(values: Readonly<ConfigValues>): Iterable<ConfigMistake> {
  const port = values['sentinel-port'];
  if (port === 0) return;
  // An announced port is no clash: behind NAT it leads to another port of this node.
  const given = { port: values.port, peers: values.peers.find(({ id }) => id === values['node-id'])?.clientPort };
  for (const [name, other] of Object.entries(given))
    if (other === port)
      yield { directive: 'sentinel-port', problem: `${port} is also this node's client port in ${name}` };
}

function* peerMistakes(values: Readonly<ConfigValues>): Iterable<ConfigMistake> {
  const { peers } = values;
  const nodeId = values['node-id'];
  const ids = peers.map((peer) => peer.id);
  const addresses = peers.map((peer) => `${peer.host}:${peer.peerPort}`);
  const twice = (all: readonly string[]): string | undefined => all.find((one, i) => all.indexOf(one) !== i);
  const repeatedId = twice(ids);
  if (repeatedId !== undefined) yield { directive: 'peers', problem: `${repeatedId} is named twice` };
  const repeatedAddress = twice(addresses);
  if (repeatedAddress !== undefined)
    yield { directive: 'peers', problem: `two members have the address ${repeatedAddress}` };
  if (peers.length > 0 && !ids.includes(nodeId)) {
    yield { directive: 'peers', problem: `node-id ${nodeId} is not among them (${ids.join(', ')})` };
  }
  const peerPort = peerPortOf(values);
  if (peerPort > 65535)
    yield { directive: 'peer-port', problem: `port + 10000 is ${peerPort}, above 65535: set peer-port` };
  else if (peerPort === values.port)
    yield { directive: 'peer-port', problem: `${peerPort} is also the port for clients` };
  if (values['peer-bind'].length !== 1) yield { directive: 'peer-bind', problem: 'must be a single address' };
  const open = values['peer-bind'].find((address) => !LOOPBACK.test(address));
  if (open !== undefined && values['cluster-secret'] === '') {
    yield { directive: 'peer-bind', problem: `${open} lets other machines connect, which needs a cluster-secret` };
  }
  if (values['cluster-secret-previous'] === NO_SECRET && open !== undefined)
    yield {
      directive: 'cluster-secret-previous',
      problem: `${NO_SECRET} lets in peers without a secret, so it needs a peer-bind on loopback`,
    };
}
