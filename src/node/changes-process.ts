// Runs the process that a node starts for consumers of older changes (changes-child.ts). It only reads, so it may be
// killed at any time. Ends with its node.
import { OperationalError } from '../base/errors.ts';
import { allCommands } from '../commands/all.ts';
import { CommandTable } from '../commands/table.ts';
import { DataFiles } from '../log/disk/data-files.ts';
import { LogKeys } from '../log/disk/log-keys.ts';
import { PeerLogFeed } from '../log/peers/peer-log-feed.ts';
import { PinoLogger } from '../platform/logger.ts';
import { NodeClock } from '../platform/node-clock.ts';
import { NodeEntropy } from '../platform/node-entropy.ts';
import { dieFirstWithoutMemory, spareBytes } from '../platform/spare-memory.ts';
import { seedsIn } from '../snapshots/install/snapshot-files.ts';
import type { FromChangesProcess, ToChangesProcess } from './changes-child.ts';
import { nodeConfigFiles } from './config-files.ts';
import { loggerOptionsOf } from './consensus-start.ts';
import { loadConfig } from './load-config.ts';
import { PastLog } from './past-log.ts';
import { SnapshotterMembers } from './snapshotter-members.ts';
import { lowerPriority } from './snapshotter-process.ts';
import { nodeStoreOf, openNodeStore } from './store-options.ts';
import { peerTlsFrom } from './tls-identity.ts';

export async function changesProcess(file: string | undefined, directives: readonly string[]): Promise<void> {
  if (process.send === undefined)
    throw new OperationalError('CONFIG', 'command line: only a node starts changes-replay; use holdfast changes');
  for (const event of ['disconnect', 'error']) process.once(event, () => process.exit(0));
  const loaded = loadConfig(nodeConfigFiles, file, directives);
  const { values } = loaded;
  const logger = new PinoLogger({ ...loggerOptionsOf(values), thread: 'changes' });
  lowerPriority();
  dieFirstWithoutMemory();
  const clusterId = values['cluster-id'];
  const store = nodeStoreOf(loaded);
  const members = new SnapshotterMembers(values);
  const files = new DataFiles(LogKeys.of(values['object-store-key-file']));
  const log = new PastLog({
    clusterId,
    store: store && (await openNodeStore(store)),
    seeds: () => seedsIn(values.dir, clusterId, files, logger),
    openFeed: () =>
      new PeerLogFeed({
        members: () => members.feed,
        clusterSecret: values['cluster-secret'],
        clusterId,
        name: `changes of ${values['node-id']}`,
        tls: peerTlsFrom(values),
        entropy: new NodeEntropy(),
        logger,
      }),
    availableBytes: spareBytes,
    table: new CommandTable(allCommands),
    clock: new NodeClock(),
    logger,
  });
  process.on('message', ({ id, request }: ToChangesProcess) =>
    log.ask(request, (answer) => process.send?.({ id, answer } satisfies FromChangesProcess)),
  );
}
