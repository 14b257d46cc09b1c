// Runs `holdfast snapshot list | verify | export | create` for the snapshots in the object store. An exported one is an
// RDB file for stock redis-server.
import fs from 'node:fs';
import path from 'node:path';
import { errorText, OperationalError } from '../base/errors.ts';
import type { ObjectStore } from '../base/interfaces/object-store.ts';
import { errorOf, RespClient } from '../client/resp-client.ts';
import type { Machine } from '../engine/machine/machine.ts';
import { DEFINITION } from '../features/all.ts';
import { chooseStore } from '../node/store-options.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { bar, print, ProgressLine, rateText, sizeText, tableText, timeText } from '../platform/terminal.ts';
import {
  type Catalog,
  hasManifest,
  manifestKeyOf,
  readCatalog,
  segmentChain,
  type StoredSnapshot,
} from '../snapshots/archive/catalog.ts';
import { isSnapshotError, partOf, soundSnapshots, type SoundSnapshot } from '../snapshots/archive/stored-snapshot.ts';
import { finished } from '../snapshots/restore/promised-jobs.ts';
import { Replayer } from '../snapshots/restore/replayer.ts';
import { emptyStart, type ReadSegment, segmentReader, storedStart } from '../snapshots/restore/sources.ts';
import { takeTarget } from './target.ts';

const POLL_MS = 200;

export async function snapshotCommand(args: readonly string[]): Promise<void> {
  const [verb, ...words] = args;
  switch (verb) {
    case 'list':
      return list(words);
    case 'verify':
      return verify(words);
    case 'export':
      return exportRdb(words);
    case 'create':
      return create(words);
    default:
      throw new OperationalError(
        'CONFIG',
        `command line: snapshot ${verb ?? ''} is not a command; use list, verify, export or create`,
      );
  }
}

async function list(words: string[]): Promise<void> {
  const { store, clusterId } = await chooseStore(words);
  const catalog = await readCatalog(store, clusterId);
  print(`cluster ${clusterId} in ${store.location}`);
  const rows = catalog.snapshots.map((snapshot) => {
    const bytes = snapshot.objects.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
    const { manifest } = snapshot;
    const state = manifest === undefined ? (snapshot.fault ?? 'no manifest') : 'verified when it was made';
    return [
      String(snapshot.index),
      manifest === undefined ? '' : timeText(manifest.timeMs),
      sizeText(bytes),
      manifest?.digest ?? '',
      manifest?.encryptionKeyId ?? '',
      state,
    ];
  });
  print(
    rows.length === 0 ? 'no snapshots' : tableText([['index', 'log time', 'size', 'digest', 'key', 'state'], ...rows]),
  );
  print(archiveText(catalog));
}

function archiveText({ segments, snapshots }: Catalog): string {
  const oldest = soundSnapshots({ segments, snapshots }).at(-1);
  const chain = segmentChain(segments, oldest?.index ?? 0);
  const bytes = segments.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
  const gap = chain.hasGap ? ', then a gap: entries after it can be restored only from a later snapshot' : '';
  return (
    `archive: ${segments.length} segments, ${sizeText(bytes)}; every entry from ${oldest?.index ?? 0} to ` +
    `${chain.lastIndex} can be restored${gap}`
  );
}

/** Takes --index, or else the newest complete snapshot. */
function takeSnapshot(catalog: Catalog, words: string[]): SoundSnapshot {
  const text = takeOption(words, 'index');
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

/** Fails if a snapshot is damaged. */
async function verify(words: string[]): Promise<void> {
  const all = takeFlag(words, 'all');
  const index = words.includes('--index') ? ['--index', takeOption(words, 'index') ?? ''] : [];
  const { store, clusterId } = await chooseStore(words);
  const line = new ProgressLine();
  try {
    const catalog = await readCatalog(store, clusterId);
    const snapshots = all ? soundSnapshots(catalog).reverse() : [takeSnapshot(catalog, index)];
    const verification = new Verification(store, clusterId, catalog, line);
    // A restore to a time before the first snapshot begins with the first entry of the log.
    const hasBeginning = all && (catalog.segments[0]?.firstIndex === 1 || snapshots.length === 0);
    const starts = hasBeginning ? [undefined, ...snapshots] : snapshots;
    for (const [i, start] of starts.entries()) await verification.stretch(start, starts[i + 1]?.index);
    verification.end();
    for (const one of catalog.snapshots) {
      // A folder without a manifest is unfinished, perhaps for ever, which is no fault.
      if (one.fault !== undefined) (hasManifest(one) ? verification.fault : print)(`${one.folder}: ${one.fault}`);
    }
    const { faults } = verification;
    if (faults > 0)
      throw new OperationalError(
        'SNAPSHOT',
        `${faults} of the above ${faults === 1 ? 'does' : 'do'} not verify: ${await verification.advice()}`,
      );
  } finally {
    line.clear();
    store.close();
  }
}

interface Replay {
  readonly machine: Machine;
  readonly replayer: Replayer;
}

/** Restores from each snapshot with the code of `holdfast restore`, but continues after faults. */
class Verification {
  readonly #store: ObjectStore;
  readonly #readSegment: ReadSegment;
  readonly #catalog: Catalog;
  readonly #line: ProgressLine;
  /** Keys of segments already read. */
  readonly #read = new Set<string>();
  readonly #broken = new Set<string>();
  /** Starts of the stretches so far; undefined is the first entry of the log. */
  readonly #starts: (SoundSnapshot | undefined)[] = [];
  #firstIndex: number | undefined;
  #lastIndex = 0;
  /** Replay at the end of the last stretch; undefined if that has failed. */
  #replay: Replay | undefined;
  faults = 0;

  constructor(store: ObjectStore, clusterId: string, catalog: Catalog, line: ProgressLine) {
    this.#store = store;
    this.#readSegment = segmentReader(store, clusterId);
    this.#catalog = catalog;
    this.#line = line;
  }

  readonly fault = (text: string): void => {
    this.faults++;
    this.#line.clear();
    print(text);
  };

  /** Loads a snapshot, or begins with the first entry, and applies the archive up to the next snapshot or its end. */
  async stretch(start: SoundSnapshot | undefined, nextIndex: number | undefined): Promise<void> {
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
      const onBytes = (bytes: number): void =>
        this.#line.show(() =>
          bar(Math.min(done + bytes, total), total, `segment ${segment.firstIndex} to ${segment.lastIndex}`),
        );
      try {
        const replaying = { target: { kind: 'index', index: to } as const, read: this.#readSegment, onBytes };
        if (this.#replay === undefined) await finished(this.#readSegment(segment, () => true));
        else await finished(this.#replay.replayer.replay(this.#replay.machine, [segment], replaying));
      } catch (thrown) {
        if (!isSnapshotError(thrown)) throw thrown;
        // Later entries can't be applied: only read the rest.
        this.#endReplay();
        if (!this.#broken.has(segment.key)) this.fault(`${segment.key}: verification failed: ${thrown.message}`);
        this.#broken.add(segment.key);
      }
      this.#read.add(segment.key);
      done += segment.storedBytes;
    }
    this.#line.clear();
    this.#lastIndex = chain.lastIndex;
    if (nextIndex === undefined ? chain.hasGap : chain.lastIndex < nextIndex)
      this.fault(`archive: entries are missing after ${chain.lastIndex}`);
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
    return key !== undefined && (await this.#store.head(key)) !== undefined;
  }

  /** Returns what the operator should do about the faults. */
  async advice(): Promise<string> {
    if (this.#catalog.snapshots.some(({ lacksKey }) => lacksKey === true))
      return 'give a --key-file that has their keys';
    for (const start of this.#starts) {
      if (start !== undefined && !(await this.#isStored(start)))
        return 'snapshots were deleted meanwhile, perhaps by retention; run this again';
    }
    return `check ${this.#store.location}, and create a new snapshot (holdfast snapshot create)`;
  }

  /** Returns undefined if the snapshot is damaged. */
  async #begin(snapshot: SoundSnapshot | undefined): Promise<Replay | undefined> {
    // Faults are printed, not logged.
    const replayer = new Replayer({ debug: () => {}, info: () => {}, warn: () => {}, error: () => {} });
    const startedMs = performance.now();
    const rateOf = (bytes: number): string => rateText(bytes, performance.now() - startedMs);
    const start =
      snapshot === undefined
        ? emptyStart(DEFINITION)
        : storedStart(this.#store, snapshot, DEFINITION, (done, total) =>
            this.#line.show(() => bar(done, total, `snapshot ${snapshot.index}`, rateOf(done))),
          );
    const machine = await finished(replayer.load([start]));
    for (const [folder, reason] of replayer.damage) this.fault(`${folder}: verification failed: ${reason}`);
    if (machine !== undefined && snapshot !== undefined) {
      const { manifest, folder } = snapshot;
      const { bytes } = partOf(manifest, 'data');
      this.#line.clear();
      print(`${folder}: loaded, ${sizeText(bytes)}, digest ${manifest.digest} as written (${rateOf(bytes)})`);
    }
    return machine && { machine, replayer };
  }

  /** Reports how much was checked, unless there were faults. */
  end(): void {
    if (this.#broken.size === 0)
      print(
        `archive: ${this.#read.size} segments applied, entries ${this.#firstIndex ?? 1} to ${this.#lastIndex} ` +
          'are intact',
      );
  }
}

async function exportRdb(words: string[]): Promise<void> {
  const out = takeOption(words, 'out');
  if (out === undefined) throw new OperationalError('CONFIG', 'command line: snapshot export needs --out FILE.rdb');
  const index = words.includes('--index') ? ['--index', takeOption(words, 'index') ?? ''] : [];
  const { store, clusterId } = await chooseStore(words);
  const { manifest } = takeSnapshot(await readCatalog(store, clusterId), index);
  const file = path.resolve(out);
  const part = partOf(manifest, 'data');
  const line = new ProgressLine();
  const temporary = `${file}.${process.pid}.tmp`;
  const handle = await fs.promises.open(temporary, 'wx', 0o600).catch((thrown: unknown) => {
    throw new OperationalError('CONFIG', `command line: --out: ${file} cannot be written: ${errorText(thrown)}`, {
      cause: thrown,
    });
  });
  try {
    let done = 0;
    // Length and SHA-256 are checked after the last chunk; only then the file gets its name.
    for await (const chunk of await store.get(part.key, { bytes: part.bytes, sha256: part.sha256 })) {
      await handle.writeFile(chunk);
      done += chunk.length;
      line.show(() => bar(done, part.bytes, sizeText(done)));
    }
    await handle.sync();
    await handle.close();
    await fs.promises.rename(temporary, file);
  } catch (thrown) {
    await handle.close().catch(() => {});
    await fs.promises.rm(temporary, { force: true });
    if (thrown instanceof OperationalError || (thrown as NodeJS.ErrnoException).code === undefined) throw thrown;
    throw new OperationalError('CONFIG', `command line: --out: ${file} cannot be written: ${errorText(thrown)}`, {
      cause: thrown,
    });
  } finally {
    line.clear();
    store.close();
  }
  print(`${file}: snapshot at index ${manifest.index} of ${timeText(manifest.timeMs)}, ${sizeText(part.bytes)}`);
}

/** Waits until a snapshot with everything written so far is published. */
async function create(words: string[]): Promise<void> {
  const target = await takeTarget(words);
  if (target === undefined)
    throw new OperationalError('CONFIG', 'command line: snapshot create needs --to host:port, a node of the cluster');
  if (words.length > 0)
    throw new OperationalError('CONFIG', `command line: snapshot create does not take '${words[0]}'`);
  const client = await RespClient.connect(target);
  const line = new ProgressLine();
  const startedMs = performance.now();
  try {
    for (;;) {
      const reply = client.sendNow(['SAVE']);
      line.show(() => 'waiting for the snapshot to be written and published');
      const error = errorOf(await reply);
      if (error === undefined) break;
      // A snapshot begun earlier may lack the latest writes.
      if (!/already in progress/.test(error))
        throw new OperationalError('SNAPSHOT', `${client.address} answered: ${error.replace(/^ERR /, '')}`);
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
    const at = timeText(Number(await client.askText('LASTSAVE')) * 1000);
    line.clear();
    print(
      `a snapshot with everything written so far is published, at ${at} (${Math.round(performance.now() - startedMs)} ms)`,
    );
  } finally {
    line.clear();
    client.close();
  }
}
