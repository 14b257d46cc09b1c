// Judges a node's tier for `holdfast doctor`: its directory, and how near it is to its two ceilings.
import { ceilingBytesOf, snapshotterBeside, TIER_DISK_SHARE } from '../base/memory-needs.ts';
import { sizeText } from '../platform/terminal.ts';
import type { ConfigValues } from '../server/config/directives.ts';
import { tierMemoryOf } from '../server/tier-ceiling.ts';
import type { DirectoryFacts } from './doctor-machine.ts';

/** Figures of a running node's tier, from INFO. */
export interface TierAnswer {
  readonly memoryBytes: number;
  readonly residentBytes: number;
  readonly coldBytes: number;
  readonly liveBytes: number;
  readonly capacityBytes: number;
  readonly isFull: boolean;
}

export interface TierFacts {
  readonly values: Readonly<ConfigValues>;
  readonly directory: Pick<DirectoryFacts, 'place' | 'isWritable' | 'fileSystem' | 'freeBytes'>;
  /** Name of the directory's file system, if that is one in memory or on a network. */
  readonly fileSystemName: string | undefined;
  /** Memory limit of the node; 0: none. */
  readonly limitBytes: number;
  readonly running: TierAnswer | undefined;
}

/** Share of the disk from which the ceiling is near. */
const DISK_SHARE_NEAR = TIER_DISK_SHARE - 0.1;
/** Excess over `tier-memory` that cooling does not explain. */
const RESIDENT_SHARE_MAX = 1.1;

export function tierAnswerOf(info: ReadonlyMap<string, string>): TierAnswer | undefined {
  if (!info.has('tier_memory_bytes')) return undefined;
  const number = (name: string): number => Number(info.get(`tier_${name}`));
  return {
    memoryBytes: number('memory_bytes'),
    residentBytes: number('resident_bytes'),
    coldBytes: number('cold_bytes'),
    liveBytes: number('live_bytes'),
    capacityBytes: number('capacity_bytes'),
    isFull: number('full') === 1,
  };
}

/** Returns the gravest finding, as its level and text. */
export function judgeTier(facts: TierFacts): readonly [level: 'ok' | 'note' | 'problem', text: string] {
  const { directory, fileSystemName, limitBytes, running, values } = facts;
  const { place } = directory;
  if (!directory.isWritable) return ['problem', `${place} cannot be written; set tier-dir to a directory of this user`];
  if (fileSystemName === 'tmpfs' || fileSystemName === 'ramfs')
    return ['problem', `${place} is on ${fileSystemName}, which is memory too; set tier-dir to a local SSD`];
  if (running?.isFull === true)
    return [
      'problem',
      `the disk of ${place} takes no more values; free some space, or see the node's log for an error`,
    ];
  if (fileSystemName !== undefined)
    return [
      'note',
      `${place} is on ${fileSystemName}, so each cold value costs a round trip; set tier-dir to a local SSD`,
    ];
  const snapshotter = snapshotterBeside(values.snapshotter, values['snapshot-source']);
  const allowedBytes = tierMemoryOf(values['tier-memory'], ceilingBytesOf(limitBytes, snapshotter), 0);
  const memoryBytes = running?.memoryBytes ?? allowedBytes;
  if (running !== undefined && running.residentBytes > RESIDENT_SHARE_MAX * memoryBytes)
    return [
      'note',
      `keys and other data that cannot go cold take ${sizeText(running.residentBytes)}, so no value stays hot; raise ` +
        'tier-memory, and memory-limit with it',
    ];
  if (running !== undefined && running.liveBytes > DISK_SHARE_NEAR * running.capacityBytes)
    return [
      'note',
      `cold values take ${sizeText(running.liveBytes)} of ${sizeText(running.capacityBytes)}, and writes get OOM at ${100 * TIER_DISK_SHARE} %; ` +
        'give the tier more disk space',
    ];
  if (running === undefined && allowedBytes < values['tier-memory'])
    return [
      'note',
      `the memory limit leaves ${sizeText(allowedBytes)} for keys and hot values, less than tier-memory; the node uses that`,
    ];
  const cold = running === undefined ? '' : `, ${sizeText(running.coldBytes)} of the data are cold`;
  const free = directory.freeBytes === Infinity ? '' : `, and ${sizeText(directory.freeBytes)} are free in ${place}`;
  return ['ok', `${sizeText(memoryBytes)} of memory${cold}${free}`];
}
