// Folder `restore/` of a data directory: the snapshot that a new node starts from, written by `holdfast restore`. A
// snapshotter reads it too if the object store has no snapshot of the cluster.
//
//   restore/snapshot.rdb   the RDB file
//   restore/sidecar        the rest of the machine's state (src/snapshots/format/sidecar.ts)
//   restore/restore.json   written last: without it, the folder is ignored
//
// restore.json, format 1: one JSON object, {"format": 1, "clusterId": …, "index": …, "term": …, "timeMs": …, "digest":
// …, "members": […], "predecessor": …, "protection": {SETTING: …}, "guardsDefault": true}. Valid: the format is known
// and every field has its type. Index, term and digest must equal those in the other two files, which loading checks.
import { type BackupProtection, isBackupProtection } from '../../base/backup-policy.ts';
import { isCount, isRecord } from '../../base/checks.ts';
import { OperationalError, errorText } from '../../base/errors.ts';

export const RESTORE_FORMAT_VERSION = 1;

/** Names in the data directory. */
export const RestoreFile = {
  folder: 'restore',
  rdb: 'restore/snapshot.rdb',
  sidecar: 'restore/sidecar',
  meta: 'restore/restore.json',
} as const;

/** Member of the new cluster. Missing fields come from `peers`. */
export interface RestoredMember {
  readonly name?: string;
  readonly host?: string | undefined;
  readonly peerPort?: number | undefined;
  readonly clientPort?: number | undefined;
}

export interface RestoreMeta {
  /** Id of the new cluster, never that of the snapshot's: their logs differ from here on. */
  readonly clusterId: string;
  /** Index of the last entry in the snapshot; the node's log begins behind it. */
  readonly index: number;
  readonly term: number;
  /** Log time at that entry. */
  readonly timeMs: number;
  /** Digest of the machine, 16 hex digits. */
  readonly digest: string;
  /**
   * Nodes that may begin the new cluster. `holdfast init` refuses others, or two nodes could each begin a cluster.
   * Missing in snapshots fetched from a peer, and in those restored by older releases.
   */
  readonly members?: readonly RestoredMember[];
  /** Id of the cluster that was restored. Missing as `members` is. */
  readonly predecessor?: string;
  readonly protection?: BackupProtection | undefined;
  /** See BackupPoint. */
  readonly guardsDefault?: boolean | undefined;
}

export function encodeRestoreMeta(meta: RestoreMeta): string {
  const { clusterId, index, term, timeMs, digest, members, predecessor, protection, guardsDefault } = meta;
  return `${JSON.stringify({ format: RESTORE_FORMAT_VERSION, clusterId, index, term, timeMs, digest, members, predecessor, protection, guardsDefault })}\n`;
}

/** Decodes restore.json. Throws DATA_DIR with a text that begins with `where`. */
export function decodeRestoreMeta(text: string, where: string): RestoreMeta {
  const damaged = (what: string): OperationalError =>
    new OperationalError(
      'DATA_DIR',
      `${where} is damaged (${what}); check this disk, and if the node has no other snapshot to start from, ` +
        'run holdfast restore again into a new directory',
    );
  let file: unknown;
  try {
    file = JSON.parse(text);
  } catch (thrown) {
    throw damaged(errorText(thrown));
  }
  if (typeof file !== 'object' || file === null) throw damaged('it is not a JSON object');
  const { format, clusterId, index, term, timeMs, digest, members, predecessor, protection } = file as Record<
    string,
    unknown
  >;
  if (format !== RESTORE_FORMAT_VERSION) {
    throw new OperationalError(
      'DATA_DIR',
      `${where} has format ${JSON.stringify(format)}, this release reads format ${RESTORE_FORMAT_VERSION}; use the release that wrote it`,
    );
  }
  if (typeof clusterId !== 'string' || clusterId === '') throw damaged('clusterId');
  if (!isCount(index) || index === 0) throw damaged('index');
  if (!isCount(term) || !isCount(timeMs)) throw damaged('term or timeMs');
  if (typeof digest !== 'string' || !/^[0-9a-f]{16}$/.test(digest)) throw damaged('digest');
  if (predecessor !== undefined && typeof predecessor !== 'string') throw damaged('predecessor');
  if (protection !== undefined && !isBackupProtection(protection)) throw damaged('protection');
  const meta = {
    clusterId,
    index,
    term,
    timeMs,
    digest,
    ...(protection && { protection }),
    ...('guardsDefault' in file && file.guardsDefault === true && { guardsDefault: true }),
    ...(predecessor === undefined ? {} : { predecessor }),
  };
  if (members === undefined) return meta;
  if (!Array.isArray(members) || members.length === 0 || !members.every(isRestoredMember)) throw damaged('members');
  return { ...meta, members };
}

function isRestoredMember(value: unknown): value is RestoredMember {
  if (!isRecord(value)) return false;
  const { name, host, peerPort, clientPort } = value;
  return (
    [name, host].every((text) => ['string', 'undefined'].includes(typeof text)) &&
    [peerPort, clientPort].every((port) => port === undefined || isCount(port))
  );
}
