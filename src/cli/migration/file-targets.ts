// Checks the files of an import before anything is sent, and finds the clusters that get their keys.
import { OperationalError } from '../../base/errors.ts';
import { slotCount, type SlotRange, slotRangesText, SLOTS } from '../../base/slot-ranges.ts';
import { SlotSet } from '../../base/slot-set.ts';
import type { RespAddress, RespClient } from '../../client/resp-client.ts';
import { keySlot } from '../../commands/cluster/slots.ts';
import type { OwnershipRecord } from '../../features/shards/machine/record.ts';
import { infoOf } from '../live-server.ts';
import { BLESS_WARNING } from './blessed-keys.ts';
import { readLayout, type SlotOwner } from './layout.ts';
import type { LoadedFile } from './load-file.ts';

const refusal = (why: string): OperationalError => new OperationalError('CONFIG', `${why}; nothing was sent`);

/** Improbability, as the negative natural logarithm of a chance, from which a range without keys is suspect. */
const RANGE_IMPROBABILITY_MIN = 25;
/**
 * Improbability that the two longest suspect ranges of a single file need together: one lies on each side of a shard's
 * slots. Such a file may be a whole server's, and CRC-16 is linear, so a few hundred keys that differ only in a number
 * can leave half of the slots empty.
 */
const ONE_FILE_IMPROBABILITY_MIN = 250;
const RANGES_NAMED_MAX = 8;

/**
 * Returns the ranges of slots that chance would not have left without keys, given the slots that have some. It counts
 * slots, since all keys with one hash tag are a single draw.
 */
export function missingSlots(used: SlotSet, files: number): SlotRange[] {
  if (used.isEmpty) return [];
  // All used slots miss given ranges with a chance of at most (1 - their share of the slots) ^ used.size.
  const improbability = (ranges: readonly SlotRange[]): number => -used.size * Math.log1p(-slotCount(ranges) / SLOTS);
  const suspects = SlotSet.ALL.without(used).ranges.filter(
    (range) => improbability([range]) >= RANGE_IMPROBABILITY_MIN,
  );
  const longest = suspects.toSorted((a, b) => slotCount([b]) - slotCount([a])).slice(0, 2);
  return files > 1 || improbability(longest) >= ONE_FILE_IMPROBABILITY_MIN ? suspects : [];
}

/** Facts about all files, which outlast their keyspaces. */
export class FileSurvey {
  /** File that has keys of each slot. */
  readonly #fileOfSlot = new Array<string | undefined>(SLOTS).fill(undefined);
  readonly #libraries = new Map<string, { readonly file: string; readonly source: string }>();
  #files = 0;
  #hasBlessedKeys = false;
  /** First file with keys outside database 0. */
  otherDatabase: { readonly file: string; readonly db: number } | undefined;

  get slots(): SlotSet {
    return SlotSet.of(this.#fileOfSlot.flatMap((file, slot) => (file === undefined ? [] : [[slot, slot] as const])));
  }

  /** Sources as latin1. Every shard's file has the same libraries, and each is here once. */
  get libraries(): readonly string[] {
    return Array.from(this.#libraries.values(), ({ source }) => source);
  }

  /** Sentences for the operator, once all files are added. */
  get warnings(): string[] {
    const { slots } = this;
    const missing = missingSlots(slots, this.#files);
    const named =
      slotRangesText(missing.slice(0, RANGES_NAMED_MAX)) + (missing.length > RANGES_NAMED_MAX ? ' and more' : '');
    const gap =
      `no file has a key in the slots ${named}, while ${slots.size} other slots have keys. The file of a shard is ` +
      'probably missing: a backup of a cluster has one for each';
    return [...(missing.length > 0 ? [gap] : []), ...(this.#hasBlessedKeys ? [BLESS_WARNING] : [])];
  }

  /** Throws unless the file can be another shard of the same backup. */
  add(file: string, { functionLibraries, hasBlessedKeys, keyspace }: LoadedFile): void {
    this.#files++;
    this.#hasBlessedKeys ||= hasBlessedKeys;
    const slots = new Set<number>();
    for (const db of keyspace.visibleDatabases) {
      if (db.number > 0 && db.size > 0) this.otherDatabase ??= { file, db: db.number };
      for (let position = 0; position < db.size; position++) {
        const { bytes, start, end } = keyspace.keySpan(db.at(position));
        slots.add(keySlot(bytes, start, end));
      }
    }
    for (const slot of slots) {
      const other = this.#fileOfSlot[slot];
      if (other !== undefined)
        throw refusal(
          `${other} and ${file} both have keys of slot ${slot}, so they are not shards of one backup. To merge ` +
            'them, import one after the other with --force',
        );
      this.#fileOfSlot[slot] = file;
    }
    for (const source of functionLibraries) {
      const name = /\sname=(\S+)/i.exec(source.split('\n', 1)[0]!)?.[1] ?? source;
      const other = this.#libraries.get(name) ?? { file, source };
      if (other.source !== source)
        throw refusal(`${other.file} and ${file} have different code for the library ${name}`);
      this.#libraries.set(name, other);
    }
  }
}

/**
 * Returns the clusters that get keys. If the named cluster has all their slots, it is the only one, and no other shard
 * is asked. `client` is connected to it.
 */
export async function ownersFor(
  survey: FileSurvey,
  named: RespAddress,
  client: RespClient,
): Promise<readonly SlotOwner[]> {
  const alone = [{ slots: SlotSet.ALL, address: named }];
  if (!(await infoOf(client, 'shards')).has('shard_name')) return alone;
  const { otherDatabase, slots } = survey;
  if (otherDatabase !== undefined)
    throw refusal(`${otherDatabase.file} has keys in database ${otherDatabase.db}, and shards have only database 0`);
  const owned = SlotSet.ofText((JSON.parse(await client.askText('HOLDFAST', 'SLOTS')) as OwnershipRecord).owned);
  if (slots.without(owned).isEmpty) return alone;
  return (await readLayout(named)).parts.filter((part) => !part.slots.common(slots).isEmpty);
}
