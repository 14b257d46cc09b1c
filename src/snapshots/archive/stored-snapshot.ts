// Stores the objects of a snapshot, and loads them again, with the same code for verifying and starting.
//
// What must hold: objects are used only if their length, SHA-256, CRCs and digest are those of the manifest. An RDB
// file that was hashed before need not be hashed again: the sidecar, which always is, names its length and CRC-64.
import { Crc64 } from '../../base/crc64.ts';
import { OperationalError } from '../../base/errors.ts';
import { type ByteSource, type ObjectStore, readObject } from '../../base/interfaces/object-store.ts';
import { whyTooNew } from '../../base/machine-version.ts';
import type { MachineDefinition } from '../../engine/machine/definition.ts';
import { digestText, type Machine, type MachineReport } from '../../engine/machine/machine.ts';
import { CHECKSUM_BYTES } from '../../store/rdb/format.ts';
import { keysOf } from '../format/machine-facts.ts';
import { type RestoreMemory, SnapshotRestore, SnapshotWriter } from '../format/machine-snapshot.ts';
import type { SnapshotManifest, SnapshotPart } from '../format/manifest.ts';
import type { SidecarHead } from '../format/sidecar.ts';
import type { StreamedFile } from '../format/stream-check.ts';
import { type Catalog, INTERIM_FLAG, SCHEDULED_FLAG, snapshotFolder, type StoredSnapshot } from './catalog.ts';
import { readAhead } from './read-ahead.ts';

export const PartName = { data: 'data', state: 'state' } as const;
const OBJECT_OF = { data: 'data.rdb', state: 'state' } as const;

export interface MachineMaking {
  readonly definition: MachineDefinition;
  readonly report: MachineReport;
  /** See RestoreOptions. */
  readonly batchBytes?: number;
}

export interface SnapshotOrigin {
  readonly clusterId: string;
  /** Random id of this write, hexadecimal. */
  readonly attempt: string;
  readonly release: string;
  readonly encryptionKeyId: string | null;
  readonly createdMs: number;
}

export interface WrittenSnapshot {
  readonly folder: string;
  readonly manifest: SnapshotManifest;
}

export type SnapshotHead = Pick<SnapshotManifest, 'index' | 'term' | 'timeMs' | 'machineVersion' | 'digest'>;

/** Snapshot that is not stored yet. Its parts can be read once, the RDB file first. */
export interface SnapshotContent {
  readonly head: SnapshotHead;
  rdb(): ByteSource;
  sidecar(): ByteSource;
}

export function headOf({ state, digest }: SnapshotWriter): SnapshotHead {
  const { index, term, timeMs, machineVersion } = state;
  return { index, term, timeMs, machineVersion, digest: digestText(digest) };
}

/** The machine must apply nothing until the RDB file is read. */
export function contentOf(machine: Machine, createdMs: number): SnapshotContent {
  const writer = new SnapshotWriter(machine, createdMs);
  return { head: headOf(writer), rdb: () => writer.chunks(), sidecar: () => [writer.sidecar()] };
}

/** Stores the two parts. The caller stores the manifest once it has checked them. */
export async function writeSnapshot(
  store: ObjectStore,
  content: SnapshotContent,
  origin: SnapshotOrigin,
): Promise<WrittenSnapshot> {
  const { clusterId, release, encryptionKeyId, createdMs } = origin;
  const { index, term, timeMs, machineVersion, digest } = content.head;
  const folder = snapshotFolder(clusterId, index, origin.attempt);
  const put = async (name: keyof typeof OBJECT_OF, source: ByteSource): Promise<SnapshotPart> => {
    const key = folder + OBJECT_OF[name];
    const { bytes, sha256 } = await store.put(key, source);
    return { name: PartName[name], key, bytes, sha256 };
  };
  const data = await put('data', content.rdb());
  const state = await put('state', content.sidecar());
  const manifest: SnapshotManifest = {
    clusterId,
    index,
    term,
    timeMs,
    machineVersion,
    digest,
    createdMs,
    release,
    encryptionKeyId,
    parts: [data, state],
  };
  return { folder, manifest };
}

/** Returns the objects that a failed write may have left. */
export function partKeys(folder: string): string[] {
  return [...Object.values(OBJECT_OF), SCHEDULED_FLAG, INTERIM_FLAG].map((name) => folder + name);
}

export function partOf(manifest: SnapshotManifest, name: keyof typeof PartName): SnapshotPart {
  const part = manifest.parts.find((each) => each.name === PartName[name]);
  if (part === undefined)
    throw new OperationalError(
      'OBJECT_DAMAGED',
      `the snapshot at index ${manifest.index} has no part "${PartName[name]}"; use another one`,
    );
  return part;
}

/** Throws unless the manifest is the named one, and this release can load it. */
export function assertNamed(
  manifest: SnapshotManifest,
  key: string,
  { clusterId, index, term }: { readonly clusterId: string; readonly index: number; readonly term: number },
): void {
  if (manifest.clusterId !== clusterId || manifest.index !== index || manifest.term !== term) {
    throw new OperationalError(
      'SNAPSHOT',
      `${key} is for entry ${manifest.index}/${manifest.term} of cluster ${manifest.clusterId}; ` +
        `${index}/${term} of cluster ${clusterId} was expected`,
    );
  }
  const tooNew = whyTooNew(key, manifest.machineVersion);
  if (tooNew !== undefined) throw new OperationalError('SNAPSHOT', tooNew);
}

export interface SnapshotSource {
  sidecar(): Promise<Uint8Array>;
  rdb(): AsyncIterable<Uint8Array> | Promise<AsyncIterable<Uint8Array>>;
  /** SHA-256 of the RDB file in hex, if known and not checked by `rdb`. */
  readonly sha256?: string;
}

/** Note of the last snapshot whose RDB file this node has hashed. Real: src/snapshots/install/verified-snapshot.ts. */
export interface VerifiedNote {
  names(manifest: SnapshotManifest): boolean;
  set(manifest: SnapshotManifest): void;
}

/** Longest valid sidecar: it has a few bytes per recently changed key. */
const SIDECAR_BYTES_MAX = 1024 ** 3;

/** `wasHashed`: this node has found the RDB file to have its SHA-256, so only its length is checked here. */
export function sourceOf(store: ObjectStore, manifest: SnapshotManifest, wasHashed = false): SnapshotSource {
  const [data, state] = [partOf(manifest, 'data'), partOf(manifest, 'state')];
  if (state.bytes > SIDECAR_BYTES_MAX)
    throw new OperationalError(
      'OBJECT_DAMAGED',
      `${state.key} has ${state.bytes} bytes, which is not a valid size for a state file`,
    );
  return {
    sidecar: () => readObject(store, state.key, { bytes: state.bytes, sha256: state.sha256 }),
    rdb: () => store.get(data.key, { bytes: data.bytes, ...(!wasHashed && { sha256: data.sha256 }) }),
  };
}

/** Reads an RDB file through, and throws unless it has the length and CRC-64 that its sidecar names. */
export async function assertSameFile(
  source: SnapshotSource,
  { state, rdbBytes, rdbChecksum }: SidecarHead,
  onBytes: (bytes: number, total: number) => void,
): Promise<void> {
  const crc = new Crc64();
  const trailer = new Uint8Array(CHECKSUM_BYTES);
  const trailerAt = rdbBytes - CHECKSUM_BYTES;
  let bytes = 0;
  for await (const chunk of readAhead(await source.rdb())) {
    const summed = Math.max(0, Math.min(chunk.length, trailerAt - bytes));
    crc.update(chunk, 0, summed);
    if (summed < chunk.length && bytes + chunk.length <= rdbBytes)
      trailer.set(chunk.subarray(summed), bytes + summed - trailerAt);
    onBytes((bytes += chunk.length), rdbBytes);
  }
  if (bytes === rdbBytes && crc.text() === rdbChecksum && crc.matches(trailer, 0)) return;
  throw new OperationalError(
    'OBJECT_DAMAGED',
    `the RDB file of the snapshot at index ${state.index} does not have the length and checksum that it was written ` +
      'with: it was changed or truncated in the store or in transit',
  );
}

/** Facts that the loaded machine must match. */
export interface SnapshotFacts {
  readonly index: number;
  readonly term: number;
  readonly digest: string;
}

/** Snapshot on the node's disk: the cluster began from it (../format/restore-files.ts), or a peer sent it. */
export interface Seed extends SnapshotFacts {
  readonly source: SnapshotSource;
}

export async function loadMachine(
  source: SnapshotSource,
  facts: SnapshotFacts,
  making: MachineMaking,
  onBytes: (bytes: number, total: number, memory: RestoreMemory) => void = () => {},
): Promise<Machine> {
  const { definition, report, batchBytes } = making;
  const options = { isSummedElsewhere: false, batchBytes };
  const restore = new SnapshotRestore(definition, report, () => 0, await source.sidecar(), options);
  try {
    let bytes = 0;
    for await (const chunk of await source.rdb()) {
      restore.feed(chunk);
      bytes += chunk.length;
      onBytes(bytes, restore.bytes, restore);
    }
    return matching(restore.end(), facts);
  } catch (thrown) {
    restore.abandon();
    throw thrown;
  }
}

/** Throws unless a file that was checked as it passed, and this sidecar, have these facts. Returns the number of keys. */
export function checkStreamed(
  sidecar: Uint8Array,
  file: StreamedFile,
  facts: SnapshotFacts,
  { definition, report }: MachineMaking,
): number {
  const restore = new SnapshotRestore(definition, report, () => 0, sidecar);
  try {
    return keysOf(matching(restore.endStreamed(file), facts));
  } finally {
    restore.abandon();
  }
}

function matching(machine: Machine, facts: SnapshotFacts): Machine {
  const own: SnapshotFacts = {
    index: machine.appliedIndex,
    term: machine.appliedTerm,
    digest: digestText(machine.digest()),
  };
  for (const name of ['index', 'term', 'digest'] as const) {
    if (own[name] !== facts[name])
      throw new OperationalError(
        'SNAPSHOT',
        `the snapshot has ${name} ${own[name]} once loaded, where its manifest says ${facts[name]}; use another one`,
      );
  }
  return machine;
}

export function loadSnapshot(
  store: ObjectStore,
  manifest: SnapshotManifest,
  making: MachineMaking,
  onBytes?: (bytes: number, total: number) => void,
): Promise<Machine> {
  return loadMachine(sourceOf(store, manifest), manifest, making, onBytes);
}

/** Returns true if this snapshot is unusable, not the store. */
export function isSnapshotError(thrown: unknown): thrown is OperationalError {
  return (
    thrown instanceof OperationalError &&
    ['OBJECT_DAMAGED', 'OBJECT_NOT_FOUND', 'SNAPSHOT', 'ENCRYPTION_KEY'].includes(thrown.code)
  );
}

export type SoundSnapshot = StoredSnapshot & { readonly manifest: SnapshotManifest };

/** Returns the snapshots with a valid manifest, newest first. */
export function soundSnapshots(catalog: Pick<Catalog, 'snapshots'>): SoundSnapshot[] {
  return catalog.snapshots.filter((one): one is SoundSnapshot => one.manifest !== undefined).reverse();
}
