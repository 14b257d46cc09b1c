// Newest published snapshot: machine state that only HOLDFAST PUBLISH sets. It stops a snapshotter that is behind,
// tells nodes how far they may cut their log, and is where a node without that log begins.
//
// What must hold: the index only rises, and is never beyond what the machine had applied when it was set.
import { staleSnapshotError } from '../../base/refusals/frozen-link.ts';
import type { Args } from '../../resp/args.ts';
import { type MachinePart, type PartSource, type SavedParts, sidecarError } from '../machine-part.ts';

export interface PublishedRecord {
  /** Last log entry in the snapshot. */
  readonly index: number;
  readonly term: number;
  /** Name in the object store, and SHA-256 in hex. */
  readonly manifestKey: string;
  readonly manifestSha256: string;
  /** Digest of the machine with the snapshot loaded, 16 hex digits. */
  readonly digest: string;
  /** Log time of the publication. */
  readonly timeMs: number;
}

export class Publishing implements MachinePart {
  #newest: PublishedRecord | undefined;

  get newest(): PublishedRecord | undefined {
    return this.#newest;
  }

  get index(): number {
    return this.#newest?.index ?? 0;
  }

  get digestText(): string {
    if (this.#newest === undefined) return '';
    const { index, term, manifestKey, manifestSha256, digest, timeMs } = this.#newest;
    return `published=${index},${term},${manifestKey},${manifestSha256},${digest},${timeMs};`;
  }

  save(): SavedParts {
    return { fields: { published: this.#newest } };
  }

  load({ fields: { published } }: PartSource): void {
    this.#newest = publishedFrom(published);
    if (published !== undefined && this.#newest === undefined)
      throw sidecarError('its record of the previous snapshot is damaged');
  }

  /** The record names an object of the old cluster, which the new one must neither hand to members nor keep. */
  beginCluster(): void {
    this.#newest = undefined;
  }

  /** Returns why the record is refused, if it is. `appliedIndex` is of the entry before the record's. */
  publish(record: PublishedRecord, appliedIndex: number): string | undefined {
    if (record.index > appliedIndex) {
      return `ERR the snapshot is of index ${record.index}, and the log is applied up to ${appliedIndex}: it belongs to another cluster, or to a log that this one has lost`;
    }
    if (record.index <= this.index) return staleSnapshotError(this.index);
    this.#newest = record;
    return undefined;
  }
}

const KEY = /^[\x21-\x7e]{1,1024}$/;
const SHA256 = /^[0-9a-f]{64}$/;
const DIGEST = /^[0-9a-f]{16}$/;

/** Returns an error text for a fault. */
export function publishArguments(args: Args, timeMs: number): PublishedRecord | string {
  const index = args.integer(2);
  const term = args.integer(3);
  if (!(index > 0) || !(term > 0)) return 'ERR index and term are whole numbers from 1';
  const [manifestKey, manifestSha256, digest] = [args.latin1(4), args.latin1(5), args.latin1(6)];
  if (!KEY.test(manifestKey)) return "ERR the manifest's name has 1 to 1024 printable characters";
  if (!SHA256.test(manifestSha256)) return "ERR the manifest's SHA-256 has 64 hex digits in lower case";
  if (!DIGEST.test(digest)) return 'ERR the digest has 16 hex digits in lower case';
  return { index, term, manifestKey, manifestSha256, digest, timeMs };
}

/** Reads a snapshot's sidecar; undefined if there is no valid record. */
export function publishedFrom(value: unknown): PublishedRecord | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const { index, term, manifestKey, manifestSha256, digest, timeMs } = value as Partial<
    Record<keyof PublishedRecord, unknown>
  >;
  const count = (n: unknown): n is number => typeof n === 'number' && Number.isSafeInteger(n) && n > 0;
  if (!count(index) || !count(term) || !count(timeMs)) return undefined;
  if (typeof manifestKey !== 'string' || typeof manifestSha256 !== 'string' || typeof digest !== 'string')
    return undefined;
  return { index, term, manifestKey, manifestSha256, digest, timeMs };
}
