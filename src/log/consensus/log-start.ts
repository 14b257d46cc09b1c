// Start of a new log, for a witness that is too far behind. Other members find time and configuration in the snapshot;
// this one gets them in place of the snapshot's reference, as JSON:
//   {timeMs, configuration: {index, configuration} or absent while the group has its first, reference: hex}
//
// The leader no longer knows the configuration at the snapshot, and sends its newest committed one. That is safe with a
// shorter log too: each majority of a committed configuration has a member with the entries up to it, which refuses its
// vote.
import { isCount, isRecord, parsedJson } from '../../base/checks.ts';
import { configurationAtFrom, type ConfigurationAt } from '../../base/configuration.ts';
import { entryTimeMs } from '../../base/entry.ts';
import type { RaftNode } from '../raft/raft.ts';

export interface LogStart {
  /** Log time of the snapshot's last entry. */
  readonly timeMs: number;
  readonly configuration: ConfigurationAt | undefined;
  readonly reference: Uint8Array;
}

/** Encodes the start after the snapshot at `index`, which must be the leader's base or in its log. */
export function encodeLogStart(raft: RaftNode, index: number, reference: Uint8Array): Uint8Array {
  const { base, committedConfiguration: committed } = raft;
  const last = index > base.index ? raft.entries(index, index, 0)[0] : undefined;
  return Buffer.from(
    JSON.stringify({
      timeMs: last === undefined ? base.timeMs : entryTimeMs(last.bytes),
      configuration: committed.index === 0 ? undefined : { ...committed, index: Math.min(committed.index, index) },
      reference: Buffer.from(reference).toString('hex'),
    }),
  );
}

/** Returns undefined for invalid bytes. */
export function decodeLogStart(bytes: Uint8Array): LogStart | undefined {
  const parsed = parsedJson(new TextDecoder().decode(bytes));
  if (!isRecord(parsed)) return undefined;
  const { timeMs, configuration: given, reference } = parsed;
  const configuration = configurationAtFrom(given);
  if (!isCount(timeMs) || typeof reference !== 'string' || (given !== undefined && configuration === undefined))
    return undefined;
  return { timeMs, configuration, reference: Buffer.from(reference, 'hex') };
}
