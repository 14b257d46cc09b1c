// Asks whether the node in a data directory may serve (src/log/founding/own-directory.ts).
import { setTimeout as sleep } from 'node:timers/promises';
import { clusterSecretsOf } from '../../base/cluster-secrets.ts';
import type { Inquiry, NodeAddress, InquiryAnswer } from '../../base/inquiry.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { begun, type Job } from '../../base/job.ts';
import { otherOwner } from '../../log/disk/data-dir.ts';
import { type DataDirIdentity, readIdentity } from '../../log/disk/identity-file.ts';
import { type Fate, fateAtStart, fateByPeers, type OwnDirectory } from '../../log/founding/own-directory.ts';
import { inquire } from '../../log/peers/inquiries.ts';
import type { LoadedConfig } from '../../server/config/config-file.ts';
import { finished } from '../../snapshots/restore/promised-jobs.ts';
import { membersOf } from '../cluster-layout.ts';
import type { NodeTls } from '../node-tls.ts';
import { recoveryOrderOf } from '../recovery-order.ts';
import { StoreBackups } from './store-backups.ts';
import { WaitingPorts } from './waiting-ports.ts';

/** Longest delay of a start with data by the question to the other nodes. */
const ANSWER_MS_MAX = 1000;
const ASK_AGAIN_MS = 3000;

export interface Surroundings extends LoadedConfig {
  readonly dir: string;
  readonly tls: NodeTls | undefined;
  readonly logger: Logger;
  readonly clock: Clock;
}

export function ask(
  { values, tls }: Surroundings,
  to: NodeAddress,
  inquiry: Inquiry,
  timeoutMs: number,
): Promise<InquiryAnswer | string> {
  return inquire(to, inquiry, { secrets: clusterSecretsOf(values), tls: tls?.forPeers(), timeoutMs });
}

/** Returns the members that the directory or the configuration names; none for a node that has always been alone. */
function nodesAround({ values }: Surroundings, { members }: DataDirIdentity): NodeAddress[] {
  const stored = members.map(({ name, host = '', port = 0, clientPort = 0 }) => ({
    name,
    host,
    peerPort: port,
    clientPort,
  }));
  const all = [...stored, ...(values.peers.length === 0 ? [] : membersOf(values))];
  const nodes = [...new Map(all.map((node) => [node.name, node])).values()];
  return nodes.length > 1 ? nodes : [];
}

function ownDirectory(around: Surroundings, identity: DataDirIdentity, asksSelf: boolean): OwnDirectory {
  const { clusterId, nodeId, nodeName, incarnation } = identity;
  const nodes = nodesAround(around, identity);
  const from = nodes.find(({ name }) => name === nodeName);
  const asked = nodes.filter((node) => asksSelf || node !== from);
  const answers = (): Promise<Array<InquiryAnswer | string>> =>
    from === undefined
      ? Promise.resolve([])
      : Promise.all(asked.map((to) => ask(around, to, { from, incarnation, wish: 'look' }, ANSWER_MS_MAX)));
  return { clusterId, nodeId, askAll: () => begun((done) => void answers().then(done, done)) };
}

const backupsOf = ({ values, logger }: Surroundings): StoreBackups | undefined =>
  values['object-store'] === '' ? undefined : new StoreBackups(values, logger);

/** A member that hears of its removal only later stops, and the next start asks again. */
export async function fateOfNode(around: Surroundings, replacedBy: (successor: string) => void): Promise<Fate> {
  const { values, dir, tls, logger, clock } = around;
  const identity = readIdentity(dir);
  // `serve` refuses the directory of another node, and says why.
  if (otherOwner(dir, identity, { nodeName: values['node-id'] }) !== undefined) return 'current';
  const order = recoveryOrderOf(values);
  if (order !== undefined && ![identity.clusterId, identity.bootstrap['replaces']].includes(order.clusterId))
    logger.warn(
      { named: order.clusterId, cluster: identity.clusterId },
      'restore-to-moment or restore-from-survivor names another cluster, and does nothing',
    );
  // Probes and clients learn why the node waits. Most starts never wait, and open no port here.
  let ports: WaitingPorts | undefined;
  const wait = async (reason: string): Promise<void> => {
    if (ports === undefined) {
      ports = new WaitingPorts(values, tls, logger, clock);
      ports.hasOldData = true;
      await ports.open();
    }
    ports.waits(reason);
    await sleep(ASK_AGAIN_MS);
  };
  const pause = (reason: string): Job => begun((done) => void wait(reason).then(done, done));
  const directory = { ...ownDirectory(around, identity, false), replacedBy };
  const fate = await finished(fateAtStart(directory, order, backupsOf(around), pause));
  await ports?.close();
  return fate;
}

/** Goes on asking until the node's cluster has a leader. Stops the node if it finds a successor: the next start enters that. */
export async function watchForSuccessor(around: Surroundings): Promise<void> {
  const identity = readIdentity(around.dir);
  if (nodesAround(around, identity).length === 0) return;
  const backups = backupsOf(around);
  let fate: Fate = 'unknown';
  while (fate === 'unknown') {
    await sleep(ASK_AGAIN_MS, undefined, { ref: false });
    fate = await finished(fateByPeers(ownDirectory(around, identity, true), backups));
  }
  if (fate !== 'replaced') return;
  around.logger.warn(
    { cluster: identity.clusterId },
    'this cluster has been replaced: the node stops, to enter the new one',
  );
  process.kill(process.pid, 'SIGTERM');
}
