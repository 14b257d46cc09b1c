// Entry point of the thread that lists the snapshots in the object store for the console. No client waits while it
// loads the S3 library, and a store that hangs costs only this thread.
import fs from 'node:fs';
import { parentPort, workerData } from 'node:worker_threads';
import { must } from '../base/assert.ts';
import { routeLookups } from '../platform/names/lookups.ts';
import type { ListedSnapshot } from '../server/console/snapshot-list.ts';
import { readSnapshots, storedBytesOf } from '../snapshots/archive/catalog.ts';
import { type NodeStore, openNodeStore } from './store-options.ts';

export interface ListOrder {
  readonly store: NodeStore;
  readonly clusterId: string;
}

async function list({ store, clusterId }: ListOrder): Promise<ListedSnapshot[]> {
  if (store.isOwn && !fs.existsSync(store.url)) return [];
  const snapshots = await readSnapshots(await openNodeStore(store), clusterId);
  return snapshots.toReversed().map((snapshot) => {
    const { fault = 'it has no manifest', index, manifest, objects } = snapshot;
    const facts = manifest === undefined ? { fault } : { timeMs: manifest.timeMs, digest: manifest.digest };
    return { index, storedBytes: storedBytesOf(objects), ...facts };
  });
}

routeLookups();
must(parentPort, 'this thread must run as a worker').postMessage(await list(workerData as ListOrder));
