// Runs the process that replays the log for a node's consumers of older changes (src/node/replay-process.ts).
import { clusterSecretsOf } from '../../../base/cluster-secrets.ts';
import { DataFiles } from '../../../log/disk/data-files.ts';
import { LogKeys } from '../../../log/disk/log-keys.ts';
import { PeerLogFeed } from '../../../log/peers/peer-log-feed.ts';
import { nodeConfigFiles } from '../../../node/config-files.ts';
import { loggerOptionsOf } from '../../../node/consensus-start.ts';
import { loadConfig } from '../../../node/load-config.ts';
import { answerNode } from '../../../node/replay-process.ts';
import { SnapshotterMembers } from '../../../node/snapshotter/members.ts';
import { lowerPriority } from '../../../platform/priority.ts';
import { nodeStoreOf, openNodeStore } from '../../../node/store-options.ts';
import { peerTlsFrom } from '../../../node/tls-identity.ts';
import { PinoLogger } from '../../../platform/logger.ts';
import { NodeClock } from '../../../platform/node-clock.ts';
import { NodeEntropy } from '../../../platform/node-entropy.ts';
import { dieFirstWithoutMemory, spareBytes } from '../../../platform/spare-memory.ts';
import { seedsIn } from '../../../snapshots/install/snapshot-files.ts';
import { DEFINITION } from '../../all.ts';
import type { OlderAnswer, OlderRequest } from '../server/older-changes.ts';
import { PastLog } from './past-log.ts';

export function changesProcess(file: string | undefined, directives: readonly string[]): Promise<void> {
  return answerNode<OlderRequest, OlderAnswer>('only a node starts changes-replay; use holdfast changes', async () => {
    const log = await openPastLog(file, directives);
    return (request, done) => log.ask(request, done);
  });
}

async function openPastLog(file: string | undefined, directives: readonly string[]): Promise<PastLog> {
  const loaded = loadConfig(nodeConfigFiles, file, directives);
  const { values } = loaded;
  const logger = new PinoLogger({ ...loggerOptionsOf(values), thread: 'changes' });
  lowerPriority();
  dieFirstWithoutMemory();
  const clusterId = values['cluster-id'];
  const store = nodeStoreOf(loaded);
  const members = new SnapshotterMembers(values);
  const files = new DataFiles(LogKeys.of(values['object-store-key-file']));
  return new PastLog({
    clusterId,
    store: store && (await openNodeStore(store, logger)),
    seeds: () => seedsIn(values.dir, clusterId, files, logger),
    openFeed: () =>
      new PeerLogFeed({
        members: () => members.feed,
        secrets: () => clusterSecretsOf(values),
        clusterId,
        name: `changes of ${values['node-id']}`,
        tls: peerTlsFrom(values),
        entropy: new NodeEntropy(),
        logger,
      }),
    availableBytes: spareBytes,
    definition: DEFINITION,
    clock: new NodeClock(),
    logger,
  });
}
