// Lets other commands find the cluster that `holdfast local` runs, whose nodes have no configuration files.
//
// While it runs, `local` keeps the file local.json in its directory: {"pid": N, "nodes": [{"name", "args"}, ...]}, with
// each node's arguments of `holdfast serve`. The file counts only while that process lives, since kill -9 leaves it.
import fs from 'node:fs';
import path from 'node:path';
import { errorText, OperationalError } from '../base/errors.ts';
import { filesWithoutEnvironment } from '../node/config-files.ts';
import { loadConfig } from '../node/load-config.ts';
import { writeFile } from '../platform/create.ts';
import type { LoadedConfig } from '../server/config/config-file.ts';

export const LOCAL_DIR_DEFAULT = './data';
const RECORD_FILE = 'local.json';

interface LocalRecord {
  readonly pid: number;
  readonly nodes: ReadonlyArray<{ readonly name: string; readonly args: readonly string[] }>;
}

export interface LocalCluster {
  readonly dir: string;
  /** Process of `holdfast local`. */
  readonly pid: number;
  /** Names are n1, or s1/n1 with shards. `ownClientAddress(config.values)` gives a node's address, TLS and login. */
  readonly nodes: ReadonlyArray<{ readonly name: string; readonly config: LoadedConfig }>;
}

/** Returns the function that removes the record. */
export function recordLocalCluster(dir: string, pid: number, nodes: LocalRecord['nodes']): () => void {
  const file = path.join(dir, RECORD_FILE);
  const record: LocalRecord = { pid, nodes: nodes.map(({ name, args }) => ({ name, args })) };
  // The arguments may include passwords. Syncing keeps a crash of the machine from leaving an empty file.
  writeFile(`${file}.tmp`, `${JSON.stringify(record)}\n`, { flush: true });
  fs.renameSync(`${file}.tmp`, file);
  return () => fs.rmSync(file, { force: true });
}

/** Returns undefined unless `holdfast local` runs with this directory. */
export function findLocalCluster(given = LOCAL_DIR_DEFAULT): LocalCluster | undefined {
  const dir = path.resolve(given);
  const file = path.join(dir, RECORD_FILE);
  if (!fs.existsSync(file)) return undefined;
  const { pid, nodes } = readRecord(file);
  if (!isRunning(pid)) return undefined;
  return {
    dir,
    pid,
    nodes: nodes.map(({ name, args }) => ({ name, config: loadConfig(filesWithoutEnvironment, undefined, args) })),
  };
}

function readRecord(file: string): LocalRecord {
  try {
    const record = JSON.parse(fs.readFileSync(file, 'utf8')) as LocalRecord;
    if (record.pid > 0 && record.nodes.every(({ args }) => Array.isArray(args))) return record;
    throw new Error('holdfast local did not write it');
  } catch (thrown) {
    throw new OperationalError('DATA_DIR', `${file} cannot be read: ${errorText(thrown)}`, { cause: thrown });
  }
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code === 'EPERM';
  }
}
