// Reads snapshots on this disk, in `restore/` or `fetched/`: folders with two files and restore.json, which is written
// last (format: src/snapshots/format/restore-files.ts).
import fs from 'node:fs';
import path from 'node:path';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { DataFiles } from '../../log/disk/data-files.ts';
import type { Seed, SnapshotSource } from '../archive/stored-snapshot.ts';
import { decodeRestoreMeta, RestoreFile, type RestoreMeta } from '../format/restore-files.ts';

const META = 'restore.json';

export const metaFile = (folder: string): string => path.join(folder, META);

/** Returns undefined if there is no restore.json. Throws OperationalError DATA_DIR if it is unreadable. */
export function readMeta(folder: string): RestoreMeta | undefined {
  const file = metaFile(folder);
  let text: string;
  try {
    text = fs.readFileSync(file, 'utf8');
  } catch (thrown) {
    if (['ENOENT', 'ENOTDIR'].includes((thrown as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw new OperationalError('DATA_DIR', `${file} cannot be read: ${errorText(thrown)}`, { cause: thrown });
  }
  return decodeRestoreMeta(text, file);
}

/** Returns undefined for another cluster's snapshot. Logs and skips an unreadable one: there may be others. */
export function usableMeta(folder: string, clusterId: string, logger: Logger): RestoreMeta | undefined {
  try {
    const meta = readMeta(folder);
    return meta?.clusterId === clusterId ? meta : undefined;
  } catch (thrown) {
    if (!(thrown instanceof OperationalError)) throw thrown;
    logger.error({ folder, reason: thrown.message }, 'a snapshot on this disk cannot be read: it is ignored');
    return undefined;
  }
}

export function filesOf(sidecar: string, rdb: string, files: DataFiles): SnapshotSource {
  return { sidecar: () => files.readAll(sidecar), rdb: () => files.read(rdb) };
}

/** Returns the snapshots that a snapshotter beside the node may start from, newest first. */
export function seedsIn(dir: string, clusterId: string, files: DataFiles, logger: Logger): Seed[] {
  const fetched = path.join(dir, 'fetched');
  const names = fs.existsSync(fetched) ? fs.readdirSync(fetched) : [];
  const places = [
    {
      folder: path.join(dir, RestoreFile.folder),
      source: filesOf(path.join(dir, RestoreFile.sidecar), path.join(dir, RestoreFile.rdb), files),
    },
    ...names
      .map((name) => path.join(fetched, name))
      .map((folder) => ({ folder, source: filesOf(path.join(folder, 'state'), path.join(folder, 'data'), files) })),
  ];
  const seeds: Seed[] = [];
  for (const { folder, source } of places) {
    const meta = usableMeta(folder, clusterId, logger);
    if (meta !== undefined) seeds.push({ index: meta.index, term: meta.term, digest: meta.digest, source });
  }
  return seeds.sort((a, b) => b.index - a.index);
}

/** Removes restore.json first: without it, the folder counts as no snapshot. */
export function removeSnapshotFolder(folder: string): void {
  for (const each of [metaFile(folder), folder]) fs.rmSync(each, { recursive: true, force: true });
}
