// Runs `holdfast snapshot verify`: restores from the backup in memory, names every fault that it meets, and records
// the result in the store.
import { OperationalError } from '../base/errors.ts';
import { type ObjectStore, severalAtOnce } from '../base/interfaces/object-store.ts';
import { chooseStore, type StoreChoice } from '../node/store-options.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { bar, print, ProgressLine, rateText, sizeText } from '../platform/terminal.ts';
import { readNewestSnapshots } from '../snapshots/archive/catalog-ends.ts';
import {
  type Catalog,
  hasManifest,
  isCopy,
  listFolders,
  manifestKeyOf,
  readCatalog,
  readSnapshot,
  readSnapshots,
  segmentChain,
  type StoredSnapshot,
} from '../snapshots/archive/catalog.ts';
import { isSnapshotError, partOf, soundSnapshots, type SoundSnapshot } from '../snapshots/archive/stored-snapshot.ts';
import { readVerification, verificationKey, writeVerification } from '../snapshots/archive/verification-record.ts';
import { finished } from '../snapshots/restore/promised-jobs.ts';
import { type ReadSegment, segmentReader } from '../snapshots/restore/sources.ts';
import { isEncryptedObject } from '../snapshots/stores/encrypted-store.ts';
import { takeMemoryAndTier } from './memory-guard.ts';
import { type CopyOrder, SecondCopy, type IncrementalCopy } from './second-copy.ts';

/** Head of a fault that a run without --all may be unable to see. Other releases read it from the store: it is frozen. */
const BY_ALL = 'with --all: ';

/** Returns the snapshot that --index names, or else the newest complete one. */
function chooseSnapshot(catalog: Pick<Catalog, 'snapshots'>, text: string | undefined): SoundSnapshot {
  const sound = soundSnapshots(catalog);
  const found = text === undefined ? sound[0] : sound.find(({ index }) => index === Number(text));
  if (found !== undefined) return found;
  const there = sound.map(({ index }) => index).join(', ') || 'none';
  const isMeant = (one: StoredSnapshot): boolean =>
    text === undefined ? hasManifest(one) : one.index === Number(text);
  const broken = catalog.snapshots.findLast(isMeant)?.fault;
  throw new OperationalError(
    'SNAPSHOT',
    `there is no complete snapshot${text === undefined ? '' : ` at index ${text}`}${broken === undefined ? '' : ` (${broken})`}; ` +
      `available: ${there}`,
  );
}

/** Does what `chooseSnapshot` does, but reads the other snapshots only for the text of an error. */
export async function findSnapshot(
  { store, clusterId }: StoreChoice,
  text: string | undefined,
): Promise<SoundSnapshot> {
  const index = Number(text);
  let snapshots: StoredSnapshot[] = [];
  if (text === undefined) snapshots = await readNewestSnapshots(store, clusterId);
  else if (Number.isSafeInteger(index) && index > 0) {
    const folders = (await listFolders(store, clusterId, { fromIndex: index })).filter((one) => one.index === index);
    snapshots = await severalAtOnce(folders, (folder) => readSnapshot(store, clusterId, folder));
  }
  return soundSnapshots({ snapshots })[0] ?? chooseSnapshot({ snapshots: await readSnapshots(store, clusterId) }, text);
}

/** Fails if the backup is damaged. A result that cannot be recorded changes nothing about that. */
export async function verify(args: string[]): Promise<void> {
  const isAll = takeFlag(args, 'all');
  const index = takeOption(args, 'index');
  const memory = takeMemoryAndTier(args);
  const choice = await chooseStore(args);
  try {
    const catalog = await readCatalog(choice.store, choice.clusterId);
    const verifier = new Verifier(choice, catalog, memory);
    const failure = await verifier.run(isAll, index).catch((thrown: unknown) => {
      if (!(thrown instanceof OperationalError)) throw thrown;
      return thrown;
    });
    const unrecorded =
      index !== undefined && !isAll
        ? 'with --index it does not stand for the whole backup'
        : await record(choice, catalog, isAll, failure === undefined ? '' : (verifier.firstFault ?? failure.message));
    print(
      unrecorded === undefined
        ? `the result is recorded in ${verificationKey(choice.clusterId)}`
        : `warning: the result is not recorded, so the nodes do not show it: ${unrecorded}`,
    );
    if (failure !== undefined) throw failure;
  } finally {
    choice.store.close();
  }
}

/** Stores the result. Returns the reason if it does not. */
async function record(
  { store, clusterId, keyFile }: StoreChoice,
  catalog: Catalog,
  isAll: boolean,
  fault: string,
): Promise<string | undefined> {
  if (catalog.snapshots.length + catalog.segments.length === 0) return `there is no backup of cluster ${clusterId}`;
  try {
    // The nodes would refuse an unencrypted record, and lose the last result.
    if (keyFile === '' && (await isEncrypted(store, catalog))) return 'the backup is encrypted, and no key was given';
    const last = await readVerification(store, clusterId);
    if (fault !== '' && last?.timeMs === 0) return 'the last result cannot be read either; are these the right keys?';
    if (!isAll && last?.fault.startsWith(BY_ALL) === true) return `a failure stands until --all passes (${last.fault})`;
    await writeVerification(store, clusterId, { timeMs: Date.now(), fault: isAll && fault ? BY_ALL + fault : fault });
    return undefined;
  } catch (thrown) {
    if (!(thrown instanceof OperationalError)) throw thrown;
    return thrown.message;
  }
}

/** Asks a store that was opened without keys. */
async function isEncrypted(store: ObjectStore, { segments, snapshots }: Catalog): Promise<boolean> {
  const key = segments.at(-1)?.key;
  if (key === undefined) return snapshots.some(({ lacksKey }) => lacksKey === true);
  return isEncryptedObject(store, key);
}

/** Restores from each snapshot with the code of `holdfast restore`, but continues after faults. */
class Verifier {
  readonly #choice: StoreChoice;
  readonly #readSegment: ReadSegment;
  readonly #catalog: Catalog;
  readonly #line = new ProgressLine();
  readonly #copy: SecondCopy;
  /** Keys of segments already read. */
  readonly #read = new Set<string>();
  readonly #broken = new Set<string>();
  /** Starts of the stretches so far; undefined is the first entry of the log. */
  readonly #starts: (SoundSnapshot | undefined)[] = [];
  #firstIndex: number | undefined;
  #lastIndex = 0;
  /** Replay at the end of the last stretch; undefined if that has failed. */
  #replay: IncrementalCopy | undefined;
  /** Draws the progress within the snapshot or segment that is being read. */
  #barOf: (done: number, total: number) => string = () => '';
  #faults = 0;
  firstFault: string | undefined;

  constructor(choice: StoreChoice, catalog: Catalog, memory: Pick<CopyOrder, 'bytesMax' | 'tierDir'>) {
    this.#choice = choice;
    this.#readSegment = segmentReader(choice.store, choice.clusterId);
    this.#catalog = catalog;
    this.#copy = new SecondCopy({
      ...memory,
      // Faults are printed, not logged.
      logger: { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} },
      progress: (_phase, done, total) => this.#line.show(() => this.#barOf(done, total)),
    });
  }

  /** Throws if there were faults. */
  async run(isAll: boolean, index: string | undefined): Promise<void> {
    const catalog = this.#catalog;
    const snapshots = isAll ? soundSnapshots(catalog).reverse() : [chooseSnapshot(catalog, index)];
    // A restore to a time before the first snapshot begins with the first entry of the log.
    const hasBeginning = isAll && (catalog.segments[0]?.firstIndex === 1 || snapshots.length === 0);
    const starts = hasBeginning ? [undefined, ...snapshots] : snapshots;
    try {
      for (const [i, start] of starts.entries()) await this.#stretch(start, starts[i + 1]?.index);
    } finally {
      this.#line.clear();
    }
    if (this.#broken.size === 0 && (this.#read.size > 0 || !snapshots.some(isCopy)))
      print(
        `archive: ${this.#read.size} segments applied, entries ${this.#firstIndex ?? 1} to ${this.#lastIndex} ` +
          'are intact',
      );
    // A folder without a manifest is unfinished, perhaps for ever, which is no fault. Nor does --index fail for another
    // snapshot that these keys cannot read: each copy in a place may have its own key, or none.
    const isNamed = index !== undefined && !isAll;
    const isFaulty = (one: StoredSnapshot): boolean =>
      hasManifest(one) && !(isNamed && (one.lacksKey === true || isCopy(one)));
    for (const one of catalog.snapshots)
      if (one.fault !== undefined) (isFaulty(one) ? this.#fault : print)(`${one.folder}: ${one.fault}`);
    const faults = this.#faults;
    if (faults > 0)
      throw new OperationalError(
        'SNAPSHOT',
        `${faults} of the above ${faults === 1 ? 'does' : 'do'} not verify: ${await this.#advice(isNamed)}`,
      );
  }

  readonly #fault = (text: string): void => {
    this.#faults++;
    this.firstFault ??= text;
    this.#line.clear();
    print(text);
  };

  /** Loads a snapshot, or begins with the first entry, and applies the archive up to the next snapshot or its end. */
  async #stretch(start: SoundSnapshot | undefined, nextIndex: number | undefined): Promise<void> {
    if (start !== undefined && (await this.#wasThinned(start)))
      print(`${start.folder}: deleted meanwhile; the replay goes on without it`);
    else {
      this.#endReplay();
      this.#replay = await this.#begin(start);
    }
    this.#starts.push(start);
    const from = start?.index ?? 0;
    const to = nextIndex ?? Infinity;
    this.#firstIndex ??= from + 1;
    const chain = segmentChain(
      this.#catalog.segments.filter(({ firstIndex }) => firstIndex <= to),
      from,
    );
    const total = chain.segments.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
    let done = 0;
    for (const segment of chain.segments) {
      this.#barOf = (bytes) =>
        bar(Math.min(done + bytes, total), total, `segment ${segment.firstIndex} to ${segment.lastIndex}`);
      try {
        await (this.#replay?.apply(segment, to) ?? finished(this.#readSegment(segment, () => true)));
      } catch (thrown) {
        if (!isSnapshotError(thrown)) throw thrown;
        // Later entries can't be applied: only read the rest.
        this.#endReplay();
        if (!this.#broken.has(segment.key)) this.#fault(`${segment.key}: verification failed: ${thrown.message}`);
        this.#broken.add(segment.key);
      }
      this.#read.add(segment.key);
      done += segment.storedBytes;
    }
    this.#line.clear();
    this.#lastIndex = chain.lastIndex;
    // Copies come without the log between them.
    const isAlone = start !== undefined && isCopy(start) && this.#catalog.segments.length === 0;
    if (!isAlone && (nextIndex === undefined ? chain.hasGap : chain.lastIndex < nextIndex))
      this.#fault(`archive: entries are missing after ${chain.lastIndex}`);
  }

  #endReplay(): void {
    this.#replay?.machine.abandon();
    this.#replay = undefined;
  }

  /** Returns true if the replay has reached a snapshot that is gone, and a restore can still begin before it. */
  async #wasThinned(snapshot: SoundSnapshot): Promise<boolean> {
    if (this.#replay?.machine.appliedIndex !== snapshot.index || (await this.#isStored(snapshot))) return false;
    for (const start of this.#starts) if (await this.#isStored(start)) return true;
    return false;
  }

  async #isStored(start: SoundSnapshot | undefined): Promise<boolean> {
    const key = start === undefined ? this.#catalog.segments[0]?.key : manifestKeyOf(start.manifest);
    return key !== undefined && (await this.#choice.store.head(key)) !== undefined;
  }

  /** Returns what the operator should do about the faults. */
  async #advice(isNamed: boolean): Promise<string> {
    if (!isNamed && this.#catalog.snapshots.some(({ lacksKey }) => lacksKey === true))
      return 'give a --key-file that has their keys';
    for (const start of this.#starts) {
      if (start !== undefined && !(await this.#isStored(start)))
        return 'snapshots were deleted meanwhile, perhaps by retention; run this again';
    }
    return `check ${this.#choice.store.location}, and create a new snapshot (holdfast snapshot create). That makes later moments safe, and repairs no earlier one`;
  }

  /** Returns undefined if the snapshot is damaged. */
  async #begin(snapshot: SoundSnapshot | undefined): Promise<IncrementalCopy | undefined> {
    const startedMs = performance.now();
    const rateOf = (bytes: number): string => rateText(bytes, performance.now() - startedMs);
    this.#barOf = (done, total) => bar(done, total, `snapshot ${snapshot?.index ?? 0}`, rateOf(done));
    const loaded = await this.#copy.fromSnapshot(this.#choice, snapshot);
    if (typeof loaded === 'string')
      return void this.#fault(`${snapshot?.folder ?? ''}: verification failed: ${loaded}`);
    if (snapshot !== undefined) {
      const { manifest, folder } = snapshot;
      const { bytes } = partOf(manifest, 'data');
      this.#line.clear();
      print(`${folder}: loaded, ${sizeText(bytes)}, digest ${manifest.digest} as written (${rateOf(bytes)})`);
    }
    return loaded;
  }
}
