// FROZEN: other shards decide by these sentences, which are sent without a code. Reword none of them.
// test/base/refusals/link.test.ts holds their bytes.
//
// A new refusal needs no place here: give it a code in link.ts, and any sentence.
import { type LinkCode, linkError, writtenLinkCode } from './link.ts';

// Applications get the first two errors as well.
export const LOG_FULL =
  "MISCONF the leader's log has reached log-disk-bytes-max: writes are refused until the log is compacted or the limit is raised; INFO persistence on the leader shows what compaction waits for";
export const DISKS_FULL =
  'MISCONF the disks have too little space for this write: it is refused until a snapshot has freed the log, or there is more space; the log of the leader names the members';
/** Error for OPEN while the receiver's log time is behind the source's. The next entry's time is not. */
export const TIME_BEHIND = "TRYAGAIN the log's time is being raised";
export const UNKNOWN_TOPIC = 'ERR unknown topic';

export const isUnknownTopic = (error: string): boolean => error.startsWith(UNKNOWN_TOPIC);

export const UNKNOWN_EFFECT = 'ERR the kind of an effect is one of';
const SYNTAX = 'ERR syntax error';

export const takingError = (receiver: string, source: string): string =>
  linkError('TRYAGAIN', 'taking', `shard ${receiver} is taking slots from shard ${source}`);

export const staleSnapshotError = (index: number): string =>
  linkError('ERR', 'stale', `a newer snapshot is published, of index ${index}`);

/** Returns the reply to a step of a move that has failed with this error. */
export const stepError = (error: string): string =>
  isUnsupported(error) ? linkError('ERR', 'unsupported', `the receiver cannot read this step: ${error}`) : error;

const isUnsupported = (error: string): boolean => error.endsWith(SYNTAX) || error.includes(UNKNOWN_EFFECT);

/** Returns the fault that a source logs for its receiver's error. Operators' commands read it with `linkCodeOfFault`. */
export const receiverFault = (receiver: string, error: string): string => `shard ${receiver}: ${error}`;

export const linkCodeOfFault = (fault: string): LinkCode | 'unknown' => linkCodeOf(fault.replace(/^shard \S+: /, ''));

/** Returns the code of an error reply. The sentence counts only if the reply has no code. */
export function linkCodeOf(error: string): LinkCode | 'unknown' {
  const written = writtenLinkCode(error);
  if (written !== undefined) return written;
  if (error === LOG_FULL || error === DISKS_FULL) return 'no-room';
  return error === TIME_BEHIND ? 'time-behind' : 'unknown';
}
