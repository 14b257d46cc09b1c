// Finds what a cluster has decided for its backup after the moment that is restored. The data go back in time, but a
// longer retention and the encryption must not.
//
// What must hold:
// - The result never protects less than the cluster did at its end, or a cluster that has replaced it did at its own.
// - No record is applied, so a value counts even if it was refused, or was replaced since the newest snapshot.
// - Neither damage nor a missing right ends a restore, since either may be the very reason for going back.
import { type BackupProtection, FULL_PROTECTION, protectionBeyond } from '../../base/backup-policy.ts';
import { ENTRY_HEADER_BYTES, entryIndex, EntryKind, entryKind } from '../../base/entry.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { isBackupSetting, type SettingList, type SettingValue } from '../../base/replicated-settings.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import { PayloadReader, readSettings, RecordKind, RecordView } from '../../engine/machine/record-codec.ts';
import { readCatalog } from '../archive/catalog.ts';
import { descendantsOf } from '../archive/cluster-records.ts';
import { isSnapshotError, soundSnapshots, sourceOf } from '../archive/stored-snapshot.ts';
import { decodeSidecar } from '../format/sidecar.ts';
import { finished } from './promised-jobs.ts';
import { segmentReader } from './sources.ts';
import type { SurvivingLog } from './survivor.ts';

/** Beginning of the command by which a shard takes a setting from another. */
const SHARD_TAKE = Buffer.from('*7\r\n$8\r\nHOLDFAST\r\n$9\r\nSHARDTAKE\r\n$7\r\nsetting\r\n', 'latin1');
/** Unreadable segments after which a backup is given up. With other keys or rights, each of a week's segments fails. */
const UNREADABLE_SEGMENTS_MAX = 16;

export interface History {
  readonly clusterId: string;
  readonly store: ObjectStore | undefined;
  /** Opens the store without its keys, to find the cluster's successors. A node's own folder has none. */
  readonly openPlain: (() => Promise<ObjectStore>) | undefined;
  /** Log of a surviving node. A store that fails is then passed over, as in the restore itself. */
  readonly log?: SurvivingLog;
}

/** Returns the later settings that protect the backup more than the restored machine's do. */
export async function laterProtection(machine: Machine, history: History, logger: Logger): Promise<BackupProtection> {
  const { clusterId, store, openPlain, log } = history;
  const later = new LaterSettings();
  if (log !== undefined)
    for (let index = Math.max(machine.appliedIndex, log.base.index) + 1; index <= log.lastIndex; index++)
      later.takeEntry(log.entry(index));
  try {
    if (store !== undefined) await later.takeStore(store, clusterId, machine.appliedIndex, openPlain);
  } catch (thrown) {
    if (!(thrown instanceof OperationalError) || log === undefined) throw thrown;
    later.unreadable = thrown;
  }
  if (later.unreadable !== undefined)
    logger.warn(
      { reason: later.unreadable.message },
      'a later part of the backup cannot be read: check the snapshot-retention and backup-encryption of the new cluster',
    );
  const protection = protectionBeyond(machine.settings, later.found);
  if (Object.keys(protection).length > 0)
    logger.warn(protection, 'the restored cluster keeps these settings from after the restored moment');
  return protection;
}

async function successorsOf(clusterId: string, openPlain: History['openPlain']): Promise<readonly string[]> {
  if (openPlain === undefined) return [];
  const plain = await openPlain();
  try {
    return await descendantsOf(plain, clusterId);
  } finally {
    plain.close();
  }
}

const isUnreadable = (thrown: unknown): thrown is OperationalError =>
  (thrown instanceof OperationalError && thrown.code === 'OBJECT_STORE_REFUSED') || isSnapshotError(thrown);

/** Values of the backup's settings, from snapshots and from the log. */
class LaterSettings {
  readonly found: Array<readonly [string, SettingValue]> = [];
  /** Error of the last object that was passed over. */
  unreadable: OperationalError | undefined;
  readonly #record = new RecordView();

  #take(settings: SettingList): void {
    for (const setting of settings) if (isBackupSetting(setting[0])) this.found.push(setting);
  }

  /** Leaves out the encryption that a standby takes from its primary, since it takes that again. */
  takeEntry(entry: Uint8Array): void {
    if (entryKind(entry) !== EntryKind.commands) return;
    const record = this.#record;
    for (let at = ENTRY_HEADER_BYTES; at < entry.length; at = record.end) {
      record.read(entry, at, entry.length);
      const { kind, payload, end } = record;
      if (kind === RecordKind.setting) this.#take(readSettings(new PayloadReader(entry, payload, end)));
      else if (kind === RecordKind.command && SHARD_TAKE.equals(entry.subarray(payload, payload + SHARD_TAKE.length))) {
        const lines = Buffer.from(entry.subarray(payload + SHARD_TAKE.length, end))
          .toString('latin1')
          .split('\r\n');
        this.#take([[lines[1]!, Number(lines.at(-2))]]);
      }
    }
  }

  /** Reads the cluster's backup behind this entry, and the backups of its successors. */
  async takeStore(
    store: ObjectStore,
    clusterId: string,
    afterIndex: number,
    openPlain: History['openPlain'],
  ): Promise<void> {
    await this.#unlessUnreadable(() => this.#takeBackup(store, clusterId, afterIndex));
    await this.#unlessUnreadable(async () => {
      for (const id of await successorsOf(clusterId, openPlain))
        await this.#unlessUnreadable(() => this.#takeBackup(store, id, 0));
    });
  }

  /** Reads the newest snapshot behind this entry, and the segments behind both, newest first and also past a gap. */
  async #takeBackup(store: ObjectStore, clusterId: string, afterIndex: number): Promise<void> {
    const catalog = await readCatalog(store, clusterId);
    let readIndex = afterIndex;
    for (const { manifest } of soundSnapshots(catalog)) {
      if (manifest.index <= readIndex) break;
      await this.#unlessUnreadable(async () => {
        this.#take(decodeSidecar(await sourceOf(store, manifest).sidecar()).state.settings);
        readIndex = manifest.index;
      });
    }
    const read = segmentReader(store, clusterId);
    const take = (entry: Uint8Array): boolean => {
      if (entryIndex(entry) > readIndex) this.takeEntry(entry);
      return true;
    };
    let failures = 0;
    for (const segment of catalog.segments.filter(({ lastIndex }) => lastIndex > readIndex).reverse()) {
      const isRead = await this.#unlessUnreadable(() => finished(read(segment, take)));
      if (!isRead && ++failures === UNREADABLE_SEGMENTS_MAX) return;
    }
  }

  /** Returns false if the objects were passed over. */
  async #unlessUnreadable(read: () => Promise<void>): Promise<boolean> {
    try {
      await read();
      return true;
    } catch (thrown) {
      if (!isUnreadable(thrown)) throw thrown;
      this.unreadable = thrown;
      // An object whose key is missing shows that the encryption is on, and hides all that was decided since.
      if (thrown.code === 'ENCRYPTION_KEY') this.#take(Object.entries(FULL_PROTECTION));
      return false;
    }
  }
}
