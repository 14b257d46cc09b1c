// Chunks of snapshots, fetched from peers by a node that finds no snapshot of the cluster in its own object store.
// Real: src/log/peers/peer-chunks.ts asks, src/log/consensus/chunk-server.ts answers.
//
// What must hold:
// - A request names a part of a snapshot by the reference of its manifest, never by a path; or it asks which snapshot
//   is the newest; or it pulls a snapshot that the node writes for it (src/snapshots/live/messages.ts).
// - A chunk has the bytes that the peer sent. The reader must check them against the SHA-256 in the reference and in
//   the manifest.
import { KiB, MiB } from '../limits.ts';

export const SNAPSHOT_CHUNK_BYTES_MAX = 512 * KiB;
/** Default of snapshot-bytes-per-second. */
export const SNAPSHOT_BYTES_PER_SECOND = 128 * MiB;

/** Parts of a snapshot; a part's index in this list is its number in messages. */
export const CHUNK_PARTS = ['manifest', 'state', 'data'] as const;
export type ChunkPart = (typeof CHUNK_PARTS)[number];

export interface ChunkRequest {
  readonly manifestKey: string;
  /** SHA-256 of the manifest, 64 hex digits. */
  readonly manifestSha256: string;
  readonly part: ChunkPart;
  readonly from: number;
  /** Most bytes wanted, from 1 to SNAPSHOT_CHUNK_BYTES_MAX. */
  readonly bytesMax: number;
}

/**
 * Request for the newest snapshot that a peer offers; answered by a reference (src/engine/snapshot-reference.ts). No
 * manifest has this name, so releases that do not know the request answer that they have not found it.
 */
export const NEWEST_SNAPSHOT: ChunkRequest = {
  manifestKey: 'newest',
  manifestSha256: '0'.repeat(64),
  part: 'manifest',
  from: 0,
  bytesMax: SNAPSHOT_CHUNK_BYTES_MAX,
};

export interface Chunk {
  /** Bytes of the chunk; at least one, unless the part is empty. */
  readonly bytes: Uint8Array;
  /** Size of the whole part. */
  readonly totalBytes: number;
}

/** Chunk, or the reason why the peer does not have it. */
export type ChunkAnswer = Chunk | { readonly absent: string };

export interface ChunkReader {
  readonly hasPeers: boolean;
  /**
   * Reads a chunk. Throws OperationalError OBJECT_NOT_FOUND if every peer has answered that it does not have it, PEER
   * if not all could be asked. Its cause is the peers' reasons, as a text.
   *
   * `isUnchecked`: no checksum from the log names these bytes. Then only peers that consensus has admitted are asked,
   * since any other could hold the data of an earlier cluster with the same id.
   */
  read(request: ChunkRequest, isUnchecked?: boolean): Promise<Chunk>;
  /** Excludes the peer that was last read from until `close`, since its bytes failed their check. */
  distrust(): void;
  /** Closes the connection, until the next read. */
  close(): void;
}
