// Directives for snapshots, the archive and the object store.
import { SNAPSHOT_BYTES_PER_SECOND } from '../../base/interfaces/snapshot-chunks.ts';
import { GiB, MiB } from '../../base/limits.ts';
import { bool, int, memory, oneOf, text } from './config-kinds.ts';

const INT_MAX = 2 ** 31 - 1;
const SAFE_MAX = Number.MAX_SAFE_INTEGER;
export const LOG_DISK_BYTES_DEFAULT = 64 * GiB;

export const snapshotDirectives = {
  'object-store': text('', {
    group: 'snapshots',
    scope: 'compared',
    docs:
      'Where snapshots and the archived log are stored: a directory, or s3://bucket/prefix?endpoint=…&region=…. ' +
      'Use the same on every node; a node with a different store fetches snapshots from its peers. Not set: the ' +
      'folder objects in dir, which lets the log be compacted but is not a backup. Empty on every node, as in ' +
      'the next line: no snapshots are made, and the log grows up to log-disk-bytes-max.',
  }),
  'object-store-key-file': text('', {
    group: 'snapshots',
    scope: 'compared',
    docs:
      'File with the keys that encrypt snapshots and the archive, and with disk-encryption also the log; empty: ' +
      'no encryption.',
  }),
  'backup-encryption': oneOf('auto', ['auto', 'yes', 'no'], {
    group: 'snapshots',
    scope: 'replicated',
    runtime: true,
    docs:
      'yes: a snapshotter without keys stores nothing. auto: becomes yes once a member has keys, or the backup has ' +
      'encrypted objects. no: a snapshotter stores objects unencrypted if it has no keys, or if its key file has the ' +
      'line plain.',
  }),
  'snapshot-log-bytes': memory(GiB, MiB, SAFE_MAX, {
    group: 'snapshots',
    scope: 'node',
    docs:
      'A snapshot is made when the log has grown by this many bytes since the last one. Not set: the size of the ' +
      'last snapshot if that is more and no member is a witness, up to a quarter of the least log-disk-bytes-max.',
  }),
  'snapshot-interval': int(3600, 1, INT_MAX, {
    group: 'snapshots',
    scope: 'compared',
    docs: 'A snapshot is made this many seconds after the last one, if anything was written.',
  }),
  'restart-replay-seconds': int(30, 0, INT_MAX, {
    group: 'snapshots',
    scope: 'node',
    runtime: true,
    docs:
      'A snapshot is made when this node would need more seconds of processor time to replay the log since the last ' +
      'one. Such snapshots take at most a tenth of the time, so large data can exceed the limit. 0: no limit.',
  }),
  'snapshot-retention': int(604_800, 0, INT_MAX, {
    group: 'snapshots',
    scope: 'replicated',
    runtime: true,
    docs:
      'Seconds of history that can be restored; older snapshots and archived log are deleted. At least ' +
      'snapshot-interval; 0: nothing is deleted. If neither this nor object-store is set, only what log ' +
      'compaction needs is kept.',
  }),
  'snapshot-bytes-per-second': memory(SNAPSHOT_BYTES_PER_SECOND, MiB, SAFE_MAX, {
    group: 'snapshots',
    scope: 'node',
    docs:
      "Most bytes of snapshots a second that this node's snapshotter stores, and that this node sends to " +
      'snapshotters and peers. Lower it if snapshots delay the log on a shared disk or network.',
  }),
  'archive-interval-seconds': int(10, 1, 3600, {
    group: 'snapshots',
    scope: 'compared',
    docs: 'Maximum seconds that the archived log may lag behind the cluster.',
  }),
  'log-keep-bytes': memory(64 * MiB, 0, SAFE_MAX, {
    group: 'snapshots',
    scope: 'node',
    docs: 'Bytes of log kept before a published snapshot, for followers that lag a little.',
  }),
  'log-keep-bytes-max': memory(GiB, 0, SAFE_MAX, {
    group: 'snapshots',
    scope: 'node',
    docs:
      'Maximum bytes of log that the leader keeps before a published snapshot for a connected follower that ' +
      'still needs them. A follower that lags more loads the snapshot.',
  }),
  'log-disk-bytes-max': memory(LOG_DISK_BYTES_DEFAULT, 0, SAFE_MAX, {
    group: 'snapshots',
    scope: 'node',
    runtime: true,
    docs:
      'Size of the log on disk at which the leader refuses writes until the log can be compacted; it warns at ' +
      '75%. Reads, CONFIG and membership changes still work. 0: no limit but the disk. Not set: half of the data ' +
      'disk, at most 64gb.',
  }),
  snapshotter: bool(true, {
    group: 'snapshots',
    scope: 'node',
    docs:
      'Run the snapshotter, the process that makes snapshots and archives the log, next to this node. If ' +
      'object-store is not set, it runs on one node of the cluster at a time.',
  }),
  'snapshot-source': oneOf('auto', ['auto', 'node', 'replay'], {
    group: 'snapshots',
    scope: 'node',
    docs:
      "Where this node's snapshotter gets its snapshots. node: a serving node writes them, a follower if there is " +
      'one. replay: it replays the log into a second copy of the data. auto: node, but replay for holdfast ' +
      'snapshotter.',
  }),
};
