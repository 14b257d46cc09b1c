// Opens the data directory of a node whose cluster is lost or stopped, with its object store, for the commands with
// --from-node. No node can start in it meanwhile, and nothing in it changes.
import fs from 'node:fs';
import path from 'node:path';
import { entryTimeMs } from '../base/entry.ts';
import { OperationalError } from '../base/errors.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { ObjectStore } from '../base/interfaces/object-store.ts';
import { DAMAGED } from '../log/disk/data-dir.ts';
import { DataFiles } from '../log/disk/data-files.ts';
import { lockDirectory } from '../log/disk/directory-lock.ts';
import { type DataDirIdentity, readIdentity } from '../log/disk/identity-file.ts';
import { isKeyError, LogKeys } from '../log/disk/log-keys.ts';
import { SurvivingLogFile } from '../log/disk/surviving-log.ts';
import { timeText } from '../platform/terminal.ts';
import type { Seed } from '../snapshots/archive/stored-snapshot.ts';
import { seedsIn } from '../snapshots/install/snapshot-files.ts';
import { storeBeside, type StoreChoice } from './store-options.ts';

export interface SurvivingNode {
  readonly identity: DataDirIdentity;
  readonly log: SurvivingLogFile;
  /** Named store, or the node's own. */
  readonly store: ObjectStore | undefined;
  /** Opens a named store without its keys. */
  readonly openPlain: (() => Promise<ObjectStore>) | undefined;
  /** Configuration that has named the store, if any. */
  readonly values: StoreChoice['values'];
  readonly seeds: readonly Seed[];
  /** Lines for the operator: the log's state, and what may be missing. */
  readonly account: readonly string[];
  close(): void;
}

/** `args`: may name an object store, and the keys of store and log. */
export async function openSurvivingNode(dir: string, args: readonly string[], logger: Logger): Promise<SurvivingNode> {
  if (!fs.existsSync(dir))
    throw new OperationalError('DATA_DIR', `${dir} does not exist; give the data directory of a surviving node`);
  const identity = readIdentity(dir);
  const unlock = lockDirectory(dir);
  let store: ObjectStore | undefined;
  try {
    const beside = await storeBeside(dir, identity.clusterId, args);
    store = beside.store;
    const keys = LogKeys.of(beside.keyFile);
    const { log, account } = chooseLog(dir, identity, keys);
    return {
      identity,
      log,
      store,
      openPlain: beside.openPlain,
      values: beside.values,
      seeds: seedsIn(dir, identity.clusterId, new DataFiles(keys), logger),
      account: [...account, ...reachOf(log)],
      close: () => {
        store?.close();
        log.close();
        unlock();
      },
    };
  } catch (thrown) {
    store?.close();
    unlock();
    throw thrown;
  }
}

/**
 * Chooses the log that reaches furthest. One that was set aside may reach further than its replacement, if the node had
 * not caught up.
 */
export function chooseLog(
  dir: string,
  { rejoining }: DataDirIdentity,
  keys: LogKeys,
): { log: SurvivingLogFile; account: string[] } {
  const aside = fs
    .readdirSync(dir)
    .filter((name) => name.startsWith(DAMAGED))
    .sort();
  const account: string[] = [];
  const found: SurvivingLogFile[] = [];
  for (const place of ['log', ...aside.map((name) => path.join(name, 'log'))]) {
    if (!fs.existsSync(path.join(dir, place))) continue;
    try {
      found.push(new SurvivingLogFile(path.join(dir, place), keys));
    } catch (thrown) {
      if (!(thrown instanceof OperationalError) || isKeyError(thrown)) throw thrown;
      account.push(`${place} cannot be read: ${thrown.message}`);
    }
  }
  const [log, ...others] = found.sort((a, b) => b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex);
  if (log === undefined)
    throw new OperationalError(
      'LOG_DAMAGED',
      `${dir} has no log that can be read: ${account.join('; ') || 'it contains none'}`,
    );
  for (const other of others) {
    other.close();
    account.push(`${other.place} is not used: it ends earlier, at entry ${other.lastIndex}`);
  }
  if (log.place !== path.join(dir, 'log'))
    account.push(
      `${log.place} was set aside as damaged, but has later entries than the log that replaced it: it is used ` +
        'as far as it can be read',
    );
  else if (rejoining !== null)
    account.push(
      `this node was not a full member: it had asked to rejoin (${rejoining.reason}), and may not have caught up`,
    );
  return { log, account };
}

export function reachOf(log: SurvivingLogFile): string[] {
  const { base, lastIndex, commit } = log;
  const at = (index: number): string =>
    `entry ${index} of ${timeText(index === base.index ? base.timeMs : entryTimeMs(log.entry(index)))}`;
  const lines = [`${log.place} ends at ${at(lastIndex)}, term ${log.lastTerm}`];
  if (log.tornTail !== undefined)
    lines.push('it ends in a torn write, as after a crash: that write was never acknowledged, and is left out');
  // Cut off the advice, which is for nodes.
  // Not protocol: this only shortens a text of this process.
  const damage = log.damage?.replace(/\. Nothing was changed;.*$/s, '');
  if (damage !== undefined) lines.push(`MISSING: the later entries on this disk, because ${damage}`);
  if (commit < lastIndex) {
    lines.push(
      `this node knew of commits up to ${at(Math.max(commit, base.index))}: the ${lastIndex - commit} entries ` +
        `after it may or may not have been acknowledged, and are included (--at ${commit} leaves them out)`,
    );
  }
  lines.push(
    'MAY BE MISSING: later writes that the other nodes acknowledged without this one; this directory has no ' +
      'record of them',
  );
  return lines;
}
