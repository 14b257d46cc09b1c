// Runs `holdfast disown`: declares in the object store that a successor, such as a trial of a recovery, replaces nothing.
// src/log/founding/succession.ts says what the nodes make of it.
import { parentOf } from '../base/cluster-record.ts';
import { OperationalError } from '../base/errors.ts';
import type { ObjectStore } from '../base/interfaces/object-store.ts';
import { CLUSTER_ID } from '../node/recovery-order.ts';
import { chooseStore } from '../node/store-options.ts';
import { hasOption } from '../platform/options.ts';
import { print } from '../platform/terminal.ts';
import { hasArchived, listClusters } from '../snapshots/archive/catalog.ts';
import { disownedKey, intactRecord, isDisowned, readRecord } from '../snapshots/archive/cluster-records.ts';

export async function disown([id, ...rest]: readonly string[]): Promise<void> {
  if (id === undefined || id.startsWith('-') || !CLUSTER_ID.test(id))
    throw new OperationalError('CONFIG', "command line: disown needs the successor's id first, and then the store");
  if (hasOption(rest, 'cluster') || hasOption(rest, 'key-file'))
    throw new OperationalError('CONFIG', 'command line: disown takes neither --cluster nor --key-file');
  // The clusters' records are not encrypted, whatever keys the configuration names.
  const { store } = await chooseStore([...rest, '--cluster', id, '--key-file', '']);
  try {
    const { parent, isCopy } = await originOf(store, id);
    process.stderr.write(
      `warning: all nodes of cluster ${id} must be stopped first, and never started again. This command does not stop ` +
        `them: if they run, both they and cluster ${parent} take writes\n`,
    );
    await store.put(disownedKey(id), []);
    print(
      isCopy
        ? `cluster ${id} is disowned: it was a copy of cluster ${parent}, and never replaced it. Its backup is no ` +
            'longer chosen by name, and nodes that wait for that choice go on by themselves'
        : `cluster ${id} is disowned, and no longer replaces cluster ${parent}, whose waiting nodes go on by themselves`,
    );
    print(`nothing was deleted; to take this back, delete ${disownedKey(id)} in ${store.location}`);
  } finally {
    store.close();
  }
}

/** Returns the id of the cluster that this one has replaced, or is a copy of. Throws if this one cannot be disowned. */
async function originOf(store: ObjectStore, id: string): Promise<{ parent: string; isCopy: boolean }> {
  const ids = await listClusters(store);
  if (!ids.includes(id)) throw new OperationalError('CONFIG', `${store.location} has no cluster ${id}`);
  // The likeliest mistake is the id of the waiting cluster, which may have come from a recovery itself.
  for (const other of ids)
    if (
      (await intactRecord(store, other))?.predecessor === id &&
      !(await isDisowned(store, other)) &&
      (await hasArchived(store, other))
    )
      throw new OperationalError(
        'CONFIG',
        `cluster ${id} is not disowned, since it has a successor itself: cluster ${other}. If that was a trial, disown it first`,
      );
  const { record } = await readRecord(store, id);
  const parent = parentOf(record);
  if (parent !== undefined) return { parent, isCopy: record?.predecessor === undefined };
  throw new OperationalError('CONFIG', `cluster ${id} has replaced no other cluster: give the id of the successor`);
}
