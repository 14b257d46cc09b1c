// A node gets its data although the snapshot that it needs is damaged or lost, and no entry can be committed.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { entryIndex, entryTerm, entryTimeMs } from '../../../src/base/entry.ts';
import { OperationalError } from '../../../src/base/errors.ts';
import type { SnapshotReference } from '../../../src/base/interfaces/link.ts';
import type { Chunk, ChunkRequest } from '../../../src/base/interfaces/snapshot-chunks.ts';
import { Prng } from '../../../src/base/prng.ts';
import { NO_CLIENTS } from '../../../src/engine/machine/apply-sink.ts';
import { digestText, type Machine } from '../../../src/engine/machine/machine.ts';
import { encodeReference, unstoredReference } from '../../../src/engine/snapshot-reference.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { DataFiles } from '../../../src/log/disk/data-files.ts';
import { LogKeys } from '../../../src/log/disk/log-keys.ts';
import { manifestKeyOf, segmentKey } from '../../../src/snapshots/archive/catalog.ts';
import { contentOf, writeSnapshot } from '../../../src/snapshots/archive/stored-snapshot.ts';
import { encodeSegment } from '../../../src/snapshots/format/archive-segments.ts';
import { encodeManifest } from '../../../src/snapshots/format/manifest.ts';
import { AppliedSnapshots } from '../../../src/snapshots/install/applied-snapshots.ts';
import { type InstallerOptions, StoredSnapshots } from '../../../src/snapshots/install/snapshot-installer.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { tempDir } from '../../lib/temp-dir.ts';
import { logKeys } from '../../log/disk/log-forms.ts';
import { FastClock } from '../fast-clock.ts';
import { ModelNode } from '../live/model-nodes.ts';
import { LogModel, silentLogger, silentReport } from '../log-model.ts';
import { MemoryStore } from '../memory-store.ts';

type Offer = SnapshotReference & { readonly folder: string };

class World {
  readonly seed = freshSeed();
  readonly log = new LogModel(new Prng(this.seed));
  readonly store = new MemoryStore();
  readonly clock = new FastClock();
  /** Serves no stored snapshot. Its own clock stands still, so that it never takes its puller for silent. */
  readonly peer = new ModelNode(this.log, {
    wallMs: () => 0,
    monotonicMs: () => 0,
    after: (ms, callback) => (ms < 100 ? this.clock.after(ms, callback) : { cancel: () => undefined }),
    endOfTurn: (callback) => this.clock.endOfTurn(callback),
  });
  readonly replaced: number[] = [];
  drops = 0;
  alter = (chunk: Chunk, _request: ChunkRequest): Chunk => chunk;
  #archivedIndex = 0;

  constructor() {
    onTestFinished(() => this.clock.close());
  }

  /** Writes, archives, and stores a snapshot. */
  async snapshot(): Promise<Offer> {
    const { log, store } = this;
    log.write(15);
    const entries = log.entries.slice(this.#archivedIndex);
    await store.put(segmentKey('c', this.#archivedIndex + 1, log.lastIndex), encodeSegment('c', entries));
    this.#archivedIndex = log.lastIndex;
    const origin = { clusterId: 'c', attempt: 'abcdef01', release: 'test', encryptionKeyId: null, createdMs: 0 };
    const { manifest, folder } = await writeSnapshot(store, contentOf(log.machine, 0), origin);
    const manifestKey = manifestKeyOf(manifest);
    await store.put(manifestKey, [encodeManifest(manifest)]);
    const manifestSha256 = createHash('sha256').update(encodeManifest(manifest)).digest('hex');
    const { index, term, digest } = manifest;
    return { index, term, folder, reference: encodeReference({ manifestKey, manifestSha256, digest }) };
  }

  /** Stores two snapshots, damages the second, and writes on. */
  async damaged(): Promise<Offer> {
    await this.snapshot();
    const offer = await this.snapshot();
    this.store.damage(`${offer.folder}data.rdb`, 30);
    this.log.write(5);
    return offer;
  }

  lose(prefix: string): void {
    for (const key of this.store.objects.keys()) if (key.startsWith(prefix)) this.store.objects.delete(key);
  }

  installer(more: Partial<InstallerOptions> = {}): StoredSnapshots {
    const reader = this.peer.reader('n2');
    const read = async (request: ChunkRequest, isUnchecked = false): Promise<Chunk> => {
      if (!request.manifestKey.startsWith('live/')) throw new OperationalError('PEER', 'n1 is down, and n2 lacks it');
      expect(isUnchecked).toBe(true);
      return this.alter(await reader.read(request), request);
    };
    return new StoredSnapshots({
      dir: tempDir(),
      clusterId: 'c',
      files: new DataFiles(LogKeys.none),
      openStore: () => Promise.resolve(this.store),
      chunks: { ...reader, read },
      replace: (index) => void this.replaced.push(index),
      definition: DEFINITION,
      report: silentReport,
      accessClockMs: () => 0,
      clock: this.clock,
      logger: silentLogger,
      ...more,
    });
  }

  /** Returns the index of the restored state, after checking it against the log, or else the reason for failure. */
  async restored(offer: SnapshotReference, installer = this.installer()): Promise<number | string> {
    const makeRoom = (done: (isDropped: boolean) => void): void => done(++this.drops > 0);
    const result = await new Promise<Machine | string>((resolve) => installer.restore(offer, resolve, makeRoom));
    return typeof result === 'string' ? result : this.#checked(result);
  }

  async started(index: number, installer: StoredSnapshots): Promise<number> {
    const base = { index, term: 1, timeMs: this.log.timeAt(index) };
    return this.#checked(await new Promise<Machine>((resolve) => installer.start(base, resolve)));
  }

  #checked(machine: Machine): number {
    expect(digestText(machine.digest()), `seed ${this.seed}`).toBe(this.log.digests[machine.appliedIndex]);
    return machine.appliedIndex;
  }
}

describe('a follower rebuilds the offered state from the archive', () => {
  test.each(['damaged', 'data.rdb', 'manifest.json', ''])('and has the snapshot replaced (%s)', async (fault) => {
    const world = new World();
    const offer = await world.damaged();
    if (fault !== 'damaged') world.lose(offer.folder + fault);
    expect([await world.restored(offer), world.replaced]).toEqual([offer.index, [offer.index]]);
  });

  test('for a leader that has rebuilt its own', async () => {
    const world = new World();
    const { index, folder } = await world.damaged();
    world.lose(folder);
    world.peer.isDown = true;
    const leader = world.installer();
    await world.started(index, leader);
    expect(leader.loaded()?.index).toBe(index);
    expect(await world.restored(leader.loaded()!)).toBe(index);
  });

  test('but not from the archive of another log', async () => {
    const [world, other] = [new World(), new World()];
    const offer = await world.damaged();
    other.log.run(0, ['SET', 'other', 'log']);
    while (other.log.lastIndex < offer.index) await other.snapshot();
    other.peer.isDown = true;
    other.lose('cluster-c/snapshots/');
    expect(await other.restored(offer)).toMatch(/from the archive: .*it belongs to another log/);
  });

  test('and drops its data for that only if no peer gives a copy', async () => {
    const world = new World();
    const offer = await world.damaged();
    const small = (): StoredSnapshots => world.installer({ mustDrop: () => true });
    expect([await world.restored(offer, small()), world.drops]).toEqual([world.log.lastIndex, 1]);
    world.peer.isDown = true;
    expect([await world.restored(offer, small()), world.drops]).toEqual([offer.index, 2]);
    world.lose('cluster-c/log/');
    expect([await world.restored(offer, small()), world.drops]).toEqual([expect.stringMatching(/not lead to/), 2]);
  });
});

describe("a log that begins before the cluster's first state", () => {
  /** Returns a world whose archive is whole, and whose only snapshot is lost. */
  async function withoutSnapshot(): Promise<World> {
    const world = new World();
    world.lose((await world.snapshot()).folder);
    return world;
  }

  test('is replayed from there, although no peer has data', async () => {
    const world = await withoutSnapshot();
    const { log } = world;
    world.peer.isDown = true;
    const installer = world.installer();
    const base = { index: 1, term: 1, timeMs: log.timeAt(1) };
    const machine = installer.empty();
    machine.adopt(await new Promise<Machine>((resolve) => installer.start(base, resolve)));
    for (const entry of log.entries.slice(1))
      machine.apply(entry, entryIndex(entry), entryTerm(entry), entryTimeMs(entry), NO_CLIENTS);
    expect(digestText(machine.digest())).toBe(log.digests[log.lastIndex]);
    // As leader it has no digest to offer, so a follower that is further behind copies a peer's data.
    world.peer.isDown = false;
    expect(await world.restored(installer.loaded()!)).toBe(log.lastIndex);
  });

  test('does not pass for the log of an offered state', async () => {
    const world = await withoutSnapshot();
    world.peer.isDown = true;
    const offer = { index: 1, term: 1, reference: unstoredReference(world.log.digests.at(-1)) };
    expect(await world.restored(offer)).toMatch(/entry 1 has term 1 and no data there.*belongs to another log/);
  });
});

describe("a node copies a peer's data", () => {
  test.each(['plain', 'encrypted'] as const)('without a shared store, and restarts from that %s copy', async (form) => {
    const world = new World();
    const offer = await world.damaged();
    const files = new DataFiles(logKeys(form));
    const own = { dir: tempDir(), files, openStore: undefined };
    const index = world.log.lastIndex;
    expect([await world.restored(offer, world.installer(own)), world.replaced]).toEqual([index, [offer.index]]);
    const [folder = ''] = fs.readdirSync(path.join(own.dir, 'fetched'));
    const data = fs.readFileSync(path.join(own.dir, 'fetched', folder, 'data'), 'latin1');
    expect(data.startsWith('REDIS')).toBe(form === 'plain');
    world.peer.isDown = true;
    expect(await world.started(index, world.installer(own))).toBe(index);
  });

  test('and removes the copy once the store has a later snapshot', async () => {
    const world = new World();
    const offer = await world.damaged();
    world.lose('cluster-c/log/');
    const dir = tempDir();
    const installer = world.installer({ dir });
    await world.restored(offer, installer);
    const copies = (): number => fs.readdirSync(path.join(dir, 'fetched')).length;
    const before = copies();
    const later = await world.snapshot();
    await new Promise((resolve) => installer.confirm(() => later, resolve));
    expect([before, copies()]).toEqual([1, 0]);
  });

  test('if the archive is damaged too, ahead of a snapshotter that waits for a checkpoint', async () => {
    const world = new World();
    const offer = await world.damaged();
    world.store.damage(
      [...world.store.objects.keys()].findLast((key) => key.endsWith('.segment'))!,
      200,
    );
    const manifestKey = 'live/abcdef01/0/any';
    await world.peer.ask({ manifestKey, manifestSha256: 'a'.repeat(64), part: 'manifest', from: 0, bytesMax: 1000 });
    expect(await world.restored(offer)).toBe(world.log.lastIndex);
  });

  test('at its start, once no new snapshot has come', async () => {
    const world = new World();
    const { index } = await world.damaged();
    world.lose('cluster-c/log/');
    expect(await world.started(index, world.installer())).toBe(world.log.lastIndex);
  });

  test('and says meanwhile that it has found no snapshot', async () => {
    const world = new World();
    const { index } = await world.damaged();
    world.lose('cluster-c/log/');
    world.peer.isDown = true;
    const installer = world.installer();
    const started = world.started(index, installer);
    await vi.waitUntil(() => installer.hasFoundNone, { interval: 1, timeout: 20_000 });
    world.peer.isDown = false;
    await started;
    expect(installer.hasFoundNone).toBe(false);
  });

  test('but none from before the offered entry', async () => {
    const world = new World();
    const offer = { ...(await world.damaged()), index: world.log.lastIndex + 1 };
    expect(await world.restored(offer)).toMatch(/from a peer's memory/);
  });

  test.each(['breaks off', 'is damaged'])('and keeps nothing of a copy that %s', async (fault) => {
    const world = new World();
    const offer = await world.damaged();
    world.alter = (chunk, { part }) => {
      if (part === 'state' && fault === 'breaks off') throw new OperationalError('PEER', 'n2 is gone');
      if (part === 'data') chunk.bytes[chunk.bytes.length >> 1]! ^= 1;
      return chunk;
    };
    const dir = tempDir();
    expect(await world.restored(offer, world.installer({ dir, openStore: undefined }))).toMatch(/from a peer's memory/);
    expect(fs.readdirSync(path.join(dir, 'fetched'))).toEqual([]);
  });
});

describe('while the object store is away', () => {
  const never = (): Promise<never> => new Promise(() => {});
  const down = (): Promise<never> => Promise.reject(new OperationalError('OBJECT_STORE_UNREACHABLE', 'down'));
  const faults: Record<string, (store: MemoryStore) => void> = {
    'it refuses': (store) => void Object.assign(store, { list: down, head: down, get: down }),
    'it hangs': (store) => void Object.assign(store, { list: never, head: never, get: never }),
    'its download hangs': (store) => breakDownloads(store, never),
    'its download breaks': (store) => breakDownloads(store, down),
  };

  function breakDownloads(store: MemoryStore, fault: () => Promise<never>): void {
    const get = store.get.bind(store);
    store.get = (key, options) => (key.endsWith('data.rdb') ? fault() : get(key, options));
  }

  async function away(fault: string): Promise<{ world: World; offer: Offer }> {
    const world = new World();
    const offer = await world.snapshot();
    world.log.write(5);
    faults[fault]!(world.store);
    return { world, offer };
  }

  test.each(Object.keys(faults))("a node starts from a peer's data, and later from that copy (%s)", async (fault) => {
    const { world, offer } = await away(fault);
    const dir = tempDir();
    expect(await world.started(offer.index, world.installer({ dir }))).toBe(world.log.lastIndex);
    expect(await world.started(offer.index, world.installer({ dir, chunks: undefined }))).toBe(world.log.lastIndex);
  });

  test.each(Object.keys(faults))("a follower copies a peer's data by the leader's second offer (%s)", async (fault) => {
    const { world, offer } = await away(fault);
    const installer = world.installer();
    const first = await world.restored(offer, installer);
    expect(typeof first === 'string' ? await world.restored(offer, installer) : first).toBe(world.log.lastIndex);
  });

  test.each(['it refuses', 'it hangs'])(
    "a follower that is offered a rebuilt state copies a peer's data (%s)",
    async (fault) => {
      const { world, offer } = await away(fault);
      const reference = unstoredReference(world.log.digests[offer.index]);
      expect(await world.restored({ ...offer, reference })).toBe(world.log.lastIndex);
    },
  );

  test("a member whose data differ copies a peer's data", async () => {
    const { world, offer } = await away('it hangs');
    const base = { index: offer.index, term: offer.term, timeMs: 0 };
    const machine = await new Promise<Machine>((resolve) => world.installer().skipTo(base, () => true, resolve));
    expect(digestText(machine.digest())).toBe(world.log.digests[world.log.lastIndex]);
  });

  test.each(['it refuses', 'it hangs'])('a node whose peers have no data says that it waits (%s)', async (fault) => {
    const { world, offer } = await away(fault);
    world.peer.isDown = true;
    const installer = world.installer();
    expect(installer.waitsForStore).toBe(false);
    const started = world.started(offer.index, installer);
    await vi.waitUntil(() => installer.waitsForStore, { interval: 1, timeout: 20_000 });
    expect(installer.hasFoundNone).toBe(false);
    world.peer.isDown = false;
    await started;
    expect(installer.waitsForStore).toBe(false);
  });

  test('a slow store is enough if no peer has data', async () => {
    const world = new World();
    const { index } = await world.snapshot();
    world.peer.isDown = true;
    const openStore = (): Promise<MemoryStore> =>
      new Promise((resolve) => world.clock.after(20_000, () => resolve(world.store)));
    expect(await world.started(index, world.installer({ openStore }))).toBe(index);
  });
});

describe('a restart', () => {
  const noted = (dir: string, lastIndex = Infinity, incarnation = 'a'): AppliedSnapshots =>
    new AppliedSnapshots({ dir, incarnation, lastIndex, logger: silentLogger });

  async function loadedIndex(world: World, dir: string): Promise<number | string> {
    const installer = world.installer({ dir, applied: noted(dir) });
    const result = await new Promise<Machine | string>((resolve) => installer.loadApplied(resolve));
    return typeof result === 'string' ? result : result.appliedIndex;
  }

  test('with a whole log loads the newest snapshot that it had applied, even behind a false publication', async () => {
    const world = new World();
    const dir = tempDir();
    const installer = world.installer({ dir, applied: noted(dir) });
    expect(installer.loadApplied(() => expect.unreachable())).toBeUndefined();
    const snapshot = await world.snapshot();
    await new Promise((resolve) => installer.confirm(() => snapshot, resolve));
    const later = await world.snapshot();
    expect(await loadedIndex(world, dir)).toBe(snapshot.index);
    noted(dir).notePublished({
      ...later,
      reference: encodeReference({ manifestKey: 'x', manifestSha256: 'a'.repeat(64) }),
    });
    expect(await loadedIndex(world, dir)).toBe(snapshot.index);
    world.store.damage(`${snapshot.folder}data.rdb`, 30);
    expect(await loadedIndex(world, dir)).toMatch(/the snapshot at entry \d+: /);
  });

  test('ignores the note of another incarnation, and forgets one that is ahead of its log', async () => {
    const snapshot = await new World().snapshot();
    const dir = tempDir();
    noted(dir).notePublished(snapshot);
    expect(noted(dir).list()).toMatchObject([{ index: snapshot.index }]);
    expect(noted(dir, Infinity, 'b').list()).toEqual([]);
    expect(noted(dir, snapshot.index - 1).list()).toEqual([]);
    expect(noted(dir).list()).toEqual([]);
  });

  test('with a compacted log reads one manifest, however many snapshots and segments there are', async () => {
    const world = new World();
    const snapshots: Offer[] = [];
    for (let i = 0; i < 6; i++) snapshots.push(await world.snapshot());
    const [list, get] = [vi.spyOn(world.store, 'list'), vi.spyOn(world.store, 'get')];
    const [base, applied] = [snapshots[2]!, snapshots[4]!];
    const machine = await new Promise<Machine>((resolve) =>
      world.installer().start({ ...base, timeMs: 0 }, resolve, applied.index + 1),
    );
    expect(machine.appliedIndex).toBe(applied.index);
    expect(new Set(list.mock.calls.map(([prefix]) => prefix))).toEqual(new Set(['cluster-c/snapshots/']));
    expect(list.mock.calls[0]![1]!.after! > snapshots[1]!.folder).toBe(true);
    expect(get.mock.calls.map(([key]) => key)).toEqual(
      ['manifest.json', 'state', 'data.rdb'].map((name) => applied.folder + name),
    );
  });
});
