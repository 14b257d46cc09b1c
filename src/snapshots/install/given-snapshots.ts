// Gives peers chunks of the snapshots that this node has loaded, or found complete since the log named them.
//
// What must hold: a request gets only bytes of a noted manifest or its parts, or the newest reference. Offsets are
// checked before anything is read.
import { createHash } from 'node:crypto';
import { copyBytes } from '../../base/bytes.ts';
import { OperationalError } from '../../base/errors.ts';
import type { SnapshotReference } from '../../base/interfaces/link.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { NEWEST_SNAPSHOT, type ChunkAnswer, type ChunkRequest } from '../../base/interfaces/snapshot-chunks.ts';
import { decodeReference, encodeNewest, encodeReference } from '../../engine/snapshot-reference.ts';
import type { DataFiles } from '../../log/disk/data-files.ts';
import { manifestKeyOf } from '../archive/catalog.ts';
import { partOf } from '../archive/stored-snapshot.ts';
import { decodeManifest, type SnapshotManifest } from '../format/manifest.ts';

/** Snapshots kept. Nobody fetches older ones, since the newest is offered. */
const KEPT = 4;

/** Object store, or two files on this disk. */
export type GivenPlace =
  { readonly store: ObjectStore } | { readonly state: string; readonly data: string; readonly files: DataFiles };

interface Given {
  readonly key: string;
  readonly snapshot: SnapshotReference;
  readonly manifest: SnapshotManifest;
  readonly manifestBytes: Uint8Array;
  readonly place: GivenPlace;
}

export class GivenSnapshots {
  /** Snapshots by their manifest's SHA-256, the newest last. */
  readonly #known = new Map<string, Given>();

  get isEmpty(): boolean {
    return this.#known.size === 0;
  }

  note(snapshot: SnapshotReference, manifest: SnapshotManifest, manifestBytes: Uint8Array, place: GivenPlace): void {
    const named = decodeReference(snapshot.reference);
    if (named === undefined) return;
    this.#known.delete(named.sha256);
    this.#known.set(named.sha256, { key: named.key, snapshot, manifest, manifestBytes, place });
    for (const sha256 of this.#known.keys()) {
      if (this.#known.size <= KEPT) break;
      this.#known.delete(sha256);
    }
  }

  /** Notes a snapshot that this node found by itself, and returns its reference. */
  noteFound(manifestBytes: Uint8Array, place: GivenPlace): SnapshotReference {
    const manifest = decodeManifest(manifestBytes, 'the manifest of the loaded snapshot');
    const manifestSha256 = createHash('sha256').update(manifestBytes).digest('hex');
    const reference = encodeReference({
      manifestKey: manifestKeyOf(manifest),
      manifestSha256,
      digest: manifest.digest,
    });
    const snapshot = { index: manifest.index, term: manifest.term, reference };
    this.note(snapshot, manifest, manifestBytes, place);
    return snapshot;
  }

  isInStore({ reference }: SnapshotReference): boolean {
    const given = this.#known.get(decodeReference(reference)?.sha256 ?? '');
    return given !== undefined && 'store' in given.place;
  }

  /** Rejects if the place lacks bytes that it should have. */
  async chunk({ manifestKey, manifestSha256, part, from, bytesMax }: ChunkRequest): Promise<ChunkAnswer> {
    if (manifestKey === NEWEST_SNAPSHOT.manifestKey) return this.#newest();
    const given = this.#known.get(manifestSha256);
    if (given?.key !== manifestKey) return { absent: 'it has not found this snapshot' };
    const { manifest, manifestBytes, place } = given;
    const totalBytes = part === 'manifest' ? manifestBytes.length : partOf(manifest, part).bytes;
    const to = Math.min(totalBytes, from + bytesMax);
    if (from > to || (from === to && totalBytes > 0))
      return { absent: `its ${part} has ${totalBytes} bytes, and ${from} are before what was asked for` };
    // Copy: the answer's buffer is transferred to another thread.
    if (part === 'manifest') return { bytes: copyBytes(manifestBytes, from, to), totalBytes };
    const bytes = await wholeOf(
      'store' in place
        ? ofStore(place.store, partOf(manifest, part).key, from, to)
        : place.files.read(place[part], from, to),
    );
    if (bytes.length !== to - from)
      throw new OperationalError(
        'OBJECT_DAMAGED',
        `${partOf(manifest, part).key} gives ${bytes.length} bytes of [${from}, ${to}), and has ${totalBytes} by its manifest`,
      );
    return { bytes, totalBytes };
  }

  #newest(): ChunkAnswer {
    let newest: SnapshotReference | undefined;
    for (const { snapshot } of this.#known.values()) if (snapshot.index >= (newest?.index ?? 0)) newest = snapshot;
    if (newest === undefined) return { absent: 'it has found no snapshot yet' };
    const bytes = encodeNewest(newest);
    return { bytes, totalBytes: bytes.length };
  }
}

async function* ofStore(store: ObjectStore, key: string, from: number, to: number): AsyncGenerator<Uint8Array> {
  if (from < to) yield* await store.get(key, { range: { from, to } });
}

/** Returns a buffer of its own, since it is transferred to another thread. */
async function wholeOf(source: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of source) chunks.push(chunk);
  const bytes = new Uint8Array(chunks.reduce((sum, chunk) => sum + chunk.length, 0));
  let at = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}
