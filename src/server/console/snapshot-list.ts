// Lists the snapshots in the node's object store for the console. At most one listing runs on a node.

export interface ListedSnapshot {
  /** Index of the last entry in the snapshot. */
  readonly index: number;
  readonly storedBytes: number;
  /** Log time at that entry, and the digest. Both are absent if the snapshot has a fault. */
  readonly timeMs?: number;
  readonly digest?: string;
  /** Reason why the snapshot cannot be restored. */
  readonly fault?: string;
}

/** Snapshots, newest first, or the reason why the store gave none. */
export type SnapshotList = { readonly snapshots: readonly ListedSnapshot[] } | { readonly fault: string };

/** Never rejects. */
export type ListSnapshots = () => Promise<SnapshotList>;

/**
 * Runs the listings one after another. Callers that arrive during one share the next, since the running one may lack a
 * snapshot that they know of.
 */
export function inTurns(list: ListSnapshots): ListSnapshots {
  let last: Promise<unknown> = Promise.resolve();
  let next: Promise<SnapshotList> | undefined;
  return () => {
    next ??= last.then(() => {
      next = undefined;
      return list();
    });
    last = next;
    return next;
  };
}
