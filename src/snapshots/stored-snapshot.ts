// Writes a machine as the objects of a snapshot, and loads it again, with the same code for verifying and starting.
//
// What must hold:
// - The machine applies nothing while it is written.
// - Objects are used only if their length, SHA-256, CRCs and digest are those of the manifest.
import { OperationalError } from '../base/errors.ts';
import { type ByteSource, type ObjectStore, readObject } from '../base/interfaces/object-store.ts';
import type { MachineDefinition } from '../engine/machine/definition.ts';
import { digestText, type Machine, MACHINE_VERSION, type MachineReport } from '../engine/machine/machine.ts';
import { type Catalog, snapshotFolder, type StoredSnapshot } from './catalog.ts';
import { SnapshotRestore, SnapshotWriter } from './machine-snapshot.ts';
import type { SnapshotManifest, SnapshotPart } from './manifest.ts';

export const PartName = { data: 'data', state: 'state' } as const;
const OBJECT_OF = { data: 'data.rdb', state: 'state' } as const;

export interface MachineMaking {
  readonly definition: MachineDefinition;
  readonly report: MachineReport;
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
  readonly keys: number;
}

/**
 * Stores the two parts. The caller stores the manifest once it has loaded them again. `pace` may slow the chunks down,
 * but not change them.
 */
export async function writeSnapshot(
  store: ObjectStore,
  machine: Machine,
  origin: SnapshotOrigin,
  onBytes: (bytes: number) => void = () => {},
  pace: (chunks: Iterable<Uint8Array>) => ByteSource = (chunks) => chunks,
): Promise<WrittenSnapshot> {
  const { clusterId, release, encryptionKeyId, createdMs } = origin;
  const { appliedIndex: index, appliedTerm: term, timeMs, version: machineVersion } = machine;
  const digest = digestText(machine.digest());
  const folder = snapshotFolder(clusterId, index, origin.attempt);
  const writer = new SnapshotWriter(machine, createdMs);
  function* chunks(): Generator<Uint8Array> {
    for (let chunk = writer.next(); chunk !== undefined; chunk = writer.next()) {
      onBytes(writer.bytes);
      yield chunk;
    }
  }
  const put = async (name: keyof typeof OBJECT_OF, source: ByteSource): Promise<SnapshotPart> => {
    const key = folder + OBJECT_OF[name];
    const { bytes, sha256 } = await store.put(key, source);
    return { name: PartName[name], key, bytes, sha256 };
  };
  const data = await put('data', pace(chunks()));
  const state = await put('state', [writer.sidecar()]);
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
  return { folder, manifest, keys: writer.keys };
}

/** Returns the objects that a failed write may have left. */
export function partKeys(folder: string): string[] {
  return Object.values(OBJECT_OF).map((name) => folder + name);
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
  if (manifest.machineVersion > MACHINE_VERSION) {
    throw new OperationalError(
      'SNAPSHOT',
      `${key} needs machine version ${manifest.machineVersion}, and this release runs ${MACHINE_VERSION}: upgrade this node`,
    );
  }
}

export interface SnapshotSource {
  sidecar(): Promise<Uint8Array>;
  rdb(): AsyncIterable<Uint8Array> | Promise<AsyncIterable<Uint8Array>>;
  /** SHA-256 of the RDB file in hex, if known and not checked by `rdb`. */
  readonly sha256?: string;
}

/** Longest valid sidecar: it has a few bytes per recently changed key. */
const SIDECAR_BYTES_MAX = 1024 ** 3;

export function sourceOf(store: ObjectStore, manifest: SnapshotManifest): SnapshotSource {
  const [data, state] = [partOf(manifest, 'data'), partOf(manifest, 'state')];
  if (state.bytes > SIDECAR_BYTES_MAX)
    throw new OperationalError(
      'OBJECT_DAMAGED',
      `${state.key} has ${state.bytes} bytes, which is not a valid size for a state file`,
    );
  return {
    sidecar: () => readObject(store, state.key, { bytes: state.bytes, sha256: state.sha256 }),
    rdb: () => store.get(data.key, { bytes: data.bytes, sha256: data.sha256 }),
  };
}

/** Facts that the loaded machine must match. */
export interface SnapshotFacts {
  readonly index: number;
  readonly term: number;
  readonly digest: string;
}

export async function loadMachine(
  source: SnapshotSource,
  facts: SnapshotFacts,
  making: MachineMaking,
  onBytes: (bytes: number, total: number) => void = () => {},
): Promise<Machine> {
  const restore = new SnapshotRestore(making.definition, making.report, () => 0, await source.sidecar());
  let bytes = 0;
  for await (const chunk of await source.rdb()) {
    restore.feed(chunk);
    bytes += chunk.length;
    onBytes(bytes, restore.bytes);
  }
  const machine = restore.end();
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
export function soundSnapshots(catalog: Catalog): SoundSnapshot[] {
  return catalog.snapshots.filter((one): one is SoundSnapshot => one.manifest !== undefined).reverse();
}
