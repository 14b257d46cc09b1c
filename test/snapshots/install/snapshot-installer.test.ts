// What a node starts from, and what it does where a store fails in the middle, lies, or lacks something.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { OperationalError } from '../../../src/base/errors.ts';
import type { ByteSums } from '../../../src/base/interfaces/byte-sums.ts';
import type { SnapshotReference } from '../../../src/base/interfaces/link.ts';
import {
  readObject,
  type GetOptions,
  type ObjectBody,
  type ObjectStore,
} from '../../../src/base/interfaces/object-store.ts';
import type { LogBase } from '../../../src/base/log-base.ts';
import { Prng } from '../../../src/base/prng.ts';
import { digestText, type Machine } from '../../../src/engine/machine/machine.ts';
import { encodeReference, namedManifest } from '../../../src/engine/snapshot-reference.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { DataFiles } from '../../../src/log/disk/data-files.ts';
import { LogKeys } from '../../../src/log/disk/log-keys.ts';
import { NodeClock } from '../../../src/platform/node-clock.ts';
import { manifestKey, readCatalog, segmentKey } from '../../../src/snapshots/archive/catalog.ts';
import { contentOf, writeSnapshot } from '../../../src/snapshots/archive/stored-snapshot.ts';
import { encodeSegment } from '../../../src/snapshots/format/archive-segments.ts';
import { SnapshotWriter } from '../../../src/snapshots/format/machine-snapshot.ts';
import { encodeManifest } from '../../../src/snapshots/format/manifest.ts';
import { encodeRestoreMeta, RestoreFile } from '../../../src/snapshots/format/restore-files.ts';
import { LocalSums } from '../../../src/snapshots/install/byte-sums.ts';
import { StoredSnapshots, type InstallerOptions } from '../../../src/snapshots/install/snapshot-installer.ts';
import { applyEntry } from '../../../src/snapshots/restore/replay.ts';
import { RdbStrings } from '../../../src/store/rdb/strings.ts';
import { watchMachines } from '../../lib/machine-copies.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { tempDir } from '../../lib/temp-dir.ts';
import { archived } from '../archived.ts';
import { LogModel, silentReport } from '../log-model.ts';
import { MemoryStore } from '../memory-store.ts';

const ATTEMPT = 'abcdef0123456789';
const at = (index: number): LogBase => ({ index, term: 1, timeMs: 0 });

/** Every get breaks off after so many chunks, until it has failed so often. */
class BrokenStore extends MemoryStore {
  failures = 0;
  chunksEach = 3;
  readonly ranges: (number | undefined)[] = [];

  override async get(key: string, options: GetOptions = {}): Promise<ObjectBody> {
    const { range, ...rest } = options;
    const whole = await super.get(key, rest);
    if (range === undefined) return whole;
    this.ranges.push(range.from);
    const broken = (): boolean => this.failures-- > 0;
    const limit = this.chunksEach;
    async function* part(): AsyncGenerator<Uint8Array> {
      let passed = 0;
      let sent = 0;
      for await (const chunk of whole) {
        const from = Math.max(0, range!.from - passed);
        passed += chunk.length;
        if (from >= chunk.length) continue;
        if (sent++ === limit && broken())
          throw new OperationalError('OBJECT_STORE_UNREACHABLE', 'the connection broke');
        yield chunk.subarray(from);
      }
    }
    const body = part();
    return { info: whole.info, [Symbol.asyncIterator]: () => body };
  }
}

class World {
  readonly seed = freshSeed();
  readonly log = new LogModel(new Prng(this.seed));
  readonly store = new BrokenStore();
  readonly dir = tempDir();
  readonly lines: string[] = [];
  readonly installer = this.make(() => Promise.resolve(this.store));

  make(openStore: (() => Promise<ObjectStore>) | undefined, more: Partial<InstallerOptions> = {}): StoredSnapshots {
    const note = (fields: object, message: string): void =>
      void this.lines.push(`${message} ${JSON.stringify(fields)}`);
    const logger = { debug: note, info: note, warn: note, error: note };
    return new StoredSnapshots({
      dir: this.dir,
      clusterId: 'c',
      files: new DataFiles(LogKeys.none),
      openStore,
      definition: DEFINITION,
      report: silentReport,
      accessClockMs: () => 0,
      clock: new NodeClock(),
      logger,
      ...more,
    });
  }

  /** Takes a snapshot of the log as it is, into the store. */
  async snapshot(): Promise<SnapshotReference & { readonly digest: string }> {
    const { machine } = this.log;
    const { manifest } = await writeSnapshot(this.store, contentOf(machine, 0), {
      clusterId: 'c',
      attempt: ATTEMPT,
      release: 'test',
      encryptionKeyId: null,
      createdMs: 0,
    });
    const bytes = encodeManifest(manifest);
    const key = manifestKey('c', manifest.index, ATTEMPT);
    await this.store.put(key, [bytes]);
    const { index, term, digest } = manifest;
    const manifestSha256 = createHash('sha256').update(bytes).digest('hex');
    return {
      index,
      term,
      digest,
      reference: encodeReference({ manifestKey: key, manifestSha256, digest }),
    };
  }

  /** Into restore/ of the data directory. */
  local(clusterId = 'c'): number {
    const { machine } = this.log;
    const writer = new SnapshotWriter(machine, 0);
    const chunks: Uint8Array[] = [];
    for (let chunk = writer.next(); chunk !== undefined; chunk = writer.next()) chunks.push(chunk);
    fs.mkdirSync(path.join(this.dir, RestoreFile.folder));
    fs.writeFileSync(path.join(this.dir, RestoreFile.rdb), Buffer.concat(chunks));
    fs.writeFileSync(path.join(this.dir, RestoreFile.sidecar), writer.sidecar());
    const { appliedIndex: index, appliedTerm: term, timeMs } = machine;
    fs.writeFileSync(
      path.join(this.dir, RestoreFile.meta),
      encodeRestoreMeta({ clusterId, index, term, timeMs, digest: digestText(machine.digest()) }),
    );
    return index;
  }

  started(base: LogBase, installer = this.installer): Promise<Machine> {
    return new Promise((resolve) => installer.start(base, resolve));
  }

  restored(snapshot: SnapshotReference): Promise<Machine | string> {
    return new Promise((resolve) => this.installer.restore(snapshot, resolve, (done) => done(false)));
  }
}

describe('a node starts', () => {
  test('from the newest snapshot, or an older one where that is damaged', async () => {
    const world = new World();
    world.log.write(40);
    const first = await world.snapshot();
    world.log.write(40);
    const second = await world.snapshot();
    expect((await world.started(at(first.index))).appliedIndex).toBe(second.index);
    world.store.damage(`cluster-c/snapshots/${String(second.index).padStart(16, '0')}-${ATTEMPT}/data.rdb`, 500);
    const machine = await world.started(at(first.index));
    expect([machine.appliedIndex, digestText(machine.digest())]).toEqual([first.index, first.digest]);
  });

  test.each([
    [1, 'damaged'],
    [2, 'damaged'],
    [3, 'damaged'],
    [1, 'without data.rdb'],
    [1, 'without manifest.json'],
  ])('from the archive if the newest %i of three snapshots are %s', async (count, fault) => {
    const world = new World();
    const { log } = await archived(world.seed, world.store);
    const { snapshots } = await readCatalog(world.store, 'c');
    for (const { folder } of snapshots.slice(-count)) {
      if (fault === 'damaged') world.store.damage(`${folder}data.rdb`, 20);
      else await world.store.delete(fault.replace('without ', folder));
    }
    const { index, term, timeMs, digest } = snapshots.at(-1)!.manifest!;
    const asked: number[] = [];
    const diverged: number[] = [];
    const installer = world.make(() => Promise.resolve(world.store), {
      replace: (one) => void asked.push(one),
      report: { ...silentReport, diverged: (one) => void diverged.push(one) },
    });
    const machine = await world.started({ index, term, timeMs }, installer);
    expect([machine.appliedIndex, digestText(machine.digest())]).toEqual([index, digest]);
    expect([installer.loaded()?.index, asked]).toEqual([index, fault === 'damaged' ? [index] : []]);
    // From here on the entries are the node's own, and so is the report of a divergence.
    log.checkpoint();
    log.checkpoint({ wrongBy: 1 });
    for (const entry of log.entries.slice(index)) applyEntry(machine, entry, 'log');
    expect(diverged).toEqual([log.lastIndex - 1]);
  });

  test('from restore/ and the archive if the first snapshot is damaged, and keeps restore/', async () => {
    const world = new World();
    const { log, store } = world;
    log.write(10);
    const origin = world.local();
    log.write(10);
    const { index, term, digest } = await world.snapshot();
    await store.put(segmentKey('c', origin + 1, index), encodeSegment('c', log.entries.slice(origin)));
    store.damage(`${(await readCatalog(store, 'c')).snapshots[0]!.folder}data.rdb`, 20);
    const machine = await world.started({ index, term, timeMs: log.timeMs });
    expect(digestText(machine.digest())).toBe(digest);
    expect(fs.existsSync(path.join(world.dir, RestoreFile.meta))).toBe(true);
  });

  test('from segments that overlap a damaged one, with one copy of the data', async () => {
    const world = new World();
    const { log, store } = world;
    log.write(10);
    const { index } = await world.snapshot();
    log.write(20);
    const { lastIndex, timeMs } = log;
    for (const [after, last] of [
      [index, lastIndex],
      [index, index + 5],
      [index + 5, lastIndex],
    ] as const)
      await store.put(segmentKey('c', after + 1, last), encodeSegment('c', log.entries.slice(after, last)));
    store.damage(segmentKey('c', index + 1, lastIndex), 150);
    const holding = watchMachines();
    const machine = await world.started({ index: lastIndex, term: 1, timeMs });
    expect(digestText(machine.digest())).toBe(log.digests[lastIndex]);
    expect(holding()).toEqual([false, true]);
  });

  test.each([
    ['has a gap', /from the archive: it does not lead to entry .* ends at entry \d+, after which entries are missing/],
    ['has an entry that crashes this node', /from the archive: it does not lead to entry/],
    ['has a wrong checkpoint', /from the archive: the log's checkpoint at index \d+ has digest/],
    ['has another term', /from the archive: .*it belongs to another log/],
    ['has another time', /from the archive: .*it belongs to another log/],
  ])('not from an archive that %s', async (fault, reason) => {
    const world = new World();
    const { log, store } = world;
    log.write(10);
    const { index } = await world.snapshot();
    log.checkpoint();
    log.checkpoint({ wrongBy: Number(fault === 'has a wrong checkpoint') });
    const from = fault === 'has a gap' ? index + 1 : 0;
    await store.put(segmentKey('c', from + 1, log.lastIndex), encodeSegment('c', log.entries.slice(from)));
    const installer = world.make(() => Promise.resolve(store), {
      fatalIndex: fault.includes('crashes') ? index + 1 : index,
      // Only the first attempt matters.
      clock: Object.assign(new NodeClock(), { after: () => ({ cancel: () => {} }) }),
    });
    const timeMs = log.timeMs + Number(fault === 'has another time');
    const holding = watchMachines();
    void world.started({ index: log.lastIndex, term: fault === 'has another term' ? 2 : 1, timeMs }, installer);
    await expect.poll(() => world.lines.join()).toMatch(/was rebuilt|needs a snapshot to start/);
    expect(world.lines.join()).toMatch(reason);
    expect(holding()).not.toContain(true);
  });

  test('and says that it waits for a store that hangs', async () => {
    const world = new World();
    world.log.write(10);
    const { index } = await world.snapshot();
    let answer = (_: ObjectStore): void => {};
    const timers = new Set<() => void>();
    const after = (_: number, fire: () => void) => (timers.add(fire), { cancel: () => void timers.delete(fire) });
    const clock = Object.assign(new NodeClock(), { after });
    const started = world.started(
      at(index),
      world.make(() => new Promise((resolve) => (answer = resolve)), { clock }),
    );
    for (const fire of timers) fire();
    expect(world.lines.join()).toContain('the object store does not answer');
    answer(world.store);
    await started;
    expect(timers.size).toBe(0);
  });

  test('and gives peers the snapshot that it found, before the log has published it', async () => {
    const world = new World();
    world.log.write(40);
    const { index, term, reference } = await world.snapshot();
    await world.started(at(index));
    expect(world.installer.loaded()).toEqual({ index, term, reference });
    const { key, sha256 } = namedManifest(reference);
    const request = { manifestKey: key, manifestSha256: sha256, part: 'data', from: 0, bytesMax: 2 ** 20 } as const;
    const answer = await new Promise((resolve) => world.installer.chunk(request, resolve));
    const file = await readObject(world.store, key.replace('manifest.json', 'data.rdb'));
    expect(answer).toEqual({ bytes: Uint8Array.from(file), totalBytes: file.length });
  });

  test('from restore/ where nothing newer is in the store, or the store fails, or there is none', async () => {
    const world = new World();
    world.log.write(30);
    const index = world.local();
    const none = world.make(undefined);
    none.assertCanStart(at(index), false);
    expect((await world.started(at(index), none)).appliedIndex).toBe(index);
    expect(
      (
        await world.started(
          at(index),
          world.make(() => Promise.reject(new OperationalError('OBJECT_STORE_UNREACHABLE', 'down'))),
        )
      ).appliedIndex,
    ).toBe(index);
    world.log.write(30);
    const stored = await world.snapshot();
    expect((await world.started(at(index))).appliedIndex).toBe(stored.index);
  });

  test('never from restore/ of before its log, which is removed, or of another cluster, which is not', async () => {
    const world = new World();
    world.log.write(30);
    const index = world.local();
    expect(() => world.make(undefined).assertCanStart(at(index + 1), false)).toThrow(
      /object-store: the log in .* begins after entry/,
    );
    // Nor is its own folder a place to look into, as long as it has nothing.
    const own = world.make(() => Promise.resolve(world.store), { isOwnStore: true });
    expect(() => own.assertCanStart(at(index + 1), false)).toThrow(/object-store: the log in .* begins after entry/);
    own.assertCanStart(at(index + 1), true);
    fs.mkdirSync(path.join(world.dir, 'objects', 'cluster-c'), { recursive: true });
    own.assertCanStart(at(index + 1), false);
    world.log.write(30);
    const stored = await world.snapshot();
    expect((await world.started(at(index + 1))).appliedIndex).toBe(stored.index);
    expect(fs.existsSync(path.join(world.dir, RestoreFile.folder))).toBe(false);
    const foreign = new World();
    foreign.log.write(5);
    const foreignIndex = foreign.local('other');
    expect(() => foreign.make(undefined).assertCanStart(at(foreignIndex), false)).toThrow(OperationalError);
  });

  test('from the store where restore/ is only half there, or damaged', async () => {
    for (const damage of [
      (dir: string) => fs.writeFileSync(path.join(dir, RestoreFile.meta), '{"format": 1, "clu'),
      (dir: string) => fs.rmSync(path.join(dir, RestoreFile.sidecar)),
      (dir: string) => fs.truncateSync(path.join(dir, RestoreFile.rdb), 100),
      (dir: string) => fs.rmSync(path.join(dir, RestoreFile.meta)),
    ]) {
      const world = new World();
      world.log.write(30);
      const index = world.local();
      const stored = await world.snapshot();
      damage(world.dir);
      world.installer.assertCanStart(at(index), false);
      expect((await world.started(at(index))).appliedIndex).toBe(stored.index);
    }
  });

  test('from another one where checksums differ, though all that was loaded is right, or cannot be added up', async () => {
    const world = new World();
    world.log.write(200);
    const index = world.local();
    const stored = await world.snapshot();
    const newSums = (): LocalSums => new LocalSums(new RdbStrings());
    const whole = newSums();
    whole.addNow(fs.readFileSync(path.join(world.dir, RestoreFile.rdb)));
    const { crc64 } = whole.finishNow();
    let closed = 0;
    class WrongSums extends LocalSums {
      readonly wrong: Partial<Awaited<ReturnType<ByteSums['finish']>>>;
      constructor(wrong: Partial<Awaited<ReturnType<ByteSums['finish']>>>) {
        super(new RdbStrings());
        this.wrong = wrong;
      }
      override finish(): ReturnType<ByteSums['finish']> {
        return Promise.resolve({ ...this.finishNow(), ...this.wrong });
      }
      override close(): void {
        closed++;
      }
    }
    class FailingSums extends LocalSums {
      constructor() {
        super(new RdbStrings());
      }
      override add(): Promise<void> {
        return Promise.reject(new Error('the thread is gone'));
      }
      override close(): void {
        closed++;
      }
    }
    expect(stored.index).toBe(index);
    const cases: [() => LocalSums, RegExp][] = [
      [() => new FailingSums(), /the thread is gone/],
      [
        () => new WrongSums({ crc64: crc64.replace(/.$/, (digit) => (digit === '0' ? '1' : '0')) }),
        /the file’s checksum does not match its bytes, at byte \d+/,
      ],
      [() => new WrongSums({ strings: [] }), /the snapshot has digest [0-9a-f]+ once loaded, and was written with/],
      [
        () => new WrongSums({ strings: 'a fault' }),
        /the digest of the strings in the RDB file cannot be computed: a fault/,
      ],
      [() => new WrongSums({ sha256: '0'.repeat(64) }), /does not match the SHA-256 in its manifest/],
    ];
    for (const [wrong, reason] of cases) {
      world.lines.length = 0;
      const before = closed;
      // The file in restore/, whose SHA-256 nobody knows, then the object; what is left is read again once neither will
      // do.
      if (reason.source.includes('SHA')) fs.rmSync(path.join(world.dir, RestoreFile.folder), { recursive: true });
      fs.rmSync(path.join(world.dir, 'verified-snapshot'), { force: true });
      let made = 0;
      const installer = world.make(() => Promise.resolve(world.store), {
        sums: () => (made++ < 2 ? wrong() : newSums()),
      });
      expect((await world.started(at(index), installer)).appliedIndex).toBe(index);
      expect(closed - before).toBe(2);
      expect(world.lines.join()).toMatch(reason);
    }
  });

  test('once there is a snapshot, however long that takes', async () => {
    const world = new World();
    world.log.write(30);
    const starting = world.started(at(10));
    while (!world.lines.some((line) => line.includes('has no usable one yet')))
      await new Promise((resolve) => setImmediate(resolve));
    const { index } = await world.snapshot();
    expect((await starting).appliedIndex).toBe(index);
  });
});

describe('a restart', () => {
  /** Starts a new installer. Resolves to the index that it has loaded, and whether each of its loads was hashed. */
  async function restarted(world: World, index: number): Promise<[number, boolean[]]> {
    const hashed: boolean[] = [];
    const installer = world.make(() => Promise.resolve(world.store), {
      sums: (wantsHash) => (hashed.push(wantsHash), new LocalSums(new RdbStrings(), wantsHash)),
    });
    return [(await world.started(at(index), installer)).appliedIndex, hashed];
  }

  test('hashes only a snapshot that this node has not hashed yet', async () => {
    const world = new World();
    for (let round = 0; round < 2; round++) {
      world.log.write(40);
      const { index } = await world.snapshot();
      expect(await restarted(world, index)).toEqual([index, [true]]);
      expect(await restarted(world, index)).toEqual([index, [false]]);
    }
  });

  test('hashes again, and says so, if its note can be neither read nor written', async () => {
    const world = new World();
    fs.mkdirSync(path.join(world.dir, 'verified-snapshot'));
    const { index } = await world.snapshot();
    for (let round = 0; round < 2; round++) expect(await restarted(world, index)).toEqual([index, [true]]);
    expect(world.lines.join()).toMatch(/the note of the verified snapshot cannot be used/);
  });

  test.each([
    ['', false],
    [', and whose CRC is zeroed', true],
  ])('passes over a hashed snapshot that is damaged later%s', async (_, isZeroed) => {
    const world = new World();
    const first = await world.snapshot();
    world.log.write(40);
    const { index } = await world.snapshot();
    await restarted(world, index);
    const key = [...world.store.objects.keys()].findLast((one) => one.endsWith('data.rdb'))!;
    const file = Buffer.from(await readObject(world.store, key));
    // No digest covers this field.
    file[file.indexOf('redis-bits')]! ^= 1;
    await world.store.put(key, [isZeroed ? file.fill(0, file.length - 8) : file]);
    expect(await restarted(world, first.index)).toEqual([first.index, [false, true]]);
  });
});

describe('a snapshot that the leader names', () => {
  test('is loaded, going on where the store failed', async () => {
    const world = new World();
    world.log.write(400);
    const snapshot = await world.snapshot();
    world.store.failures = 3;
    const machine = await world.restored(snapshot);
    if (typeof machine === 'string') throw new Error(`seed ${world.seed}: ${machine}`);
    expect([machine.appliedIndex, digestText(machine.digest())]).toEqual([snapshot.index, snapshot.digest]);
    expect(world.store.ranges).toEqual([0, 30_000, 60_000, 90_000].slice(0, world.store.ranges.length));
    expect(world.store.ranges.length).toBeGreaterThan(1);
  });

  test('is refused where it is not the one that was named, or not whole', async () => {
    const world = new World();
    world.log.write(30);
    const snapshot = await world.snapshot();
    expect(await world.restored({ ...snapshot, index: snapshot.index + 1 })).toMatch(/was expected/);
    expect(await world.restored({ ...snapshot, reference: Buffer.from('{}') })).toMatch(
      /this release cannot read the snapshot reference/,
    );
    world.store.damage(`cluster-c/snapshots/${String(snapshot.index).padStart(16, '0')}-${ATTEMPT}/data.rdb`, 300);
    expect(typeof (await world.restored(snapshot))).toBe('string');
    await world.store.delete(manifestKey('c', snapshot.index, ATTEMPT));
    expect(await world.restored(snapshot)).toMatch(/is not there/);
  });
});

describe('a snapshot that the log says is published', () => {
  const checked = async (world: World, text: string): Promise<void> => {
    while (!world.lines.some((line) => line.includes(text))) await new Promise((resolve) => setImmediate(resolve));
  };

  test('is confirmed when all of it is there, however long that takes', async () => {
    const world = new World();
    world.log.write(30);
    const snapshot = await world.snapshot();
    const key = `cluster-c/snapshots/${String(snapshot.index).padStart(16, '0')}-${ATTEMPT}/data.rdb`;
    const whole = world.store.objects.get(key)!;
    world.store.objects.set(key, { ...whole, content: whole.content.subarray(1) });
    const confirmed = new Promise<SnapshotReference>((resolve) => world.installer.confirm(() => snapshot, resolve));
    await checked(world, 'its log is not compacted');
    world.store.objects.set(key, whole);
    expect(await confirmed).toBe(snapshot);
  });

  test('is missed without a warning if the node has loaded a later one', async () => {
    const world = new World();
    world.log.write(30);
    const old = await world.snapshot();
    world.store.objects.clear();
    world.log.write(30);
    await world.restored(await world.snapshot());
    let asked = 0;
    world.installer.confirm(
      () => (asked++, old),
      () => expect.unreachable(),
    );
    await expect.poll(() => asked).toBeGreaterThan(2);
    expect(world.lines.join()).not.toContain('is missing');
  });

  test('is missed without a warning while the node replays its log', async () => {
    const world = new World();
    world.log.write(30);
    const snapshot = await world.snapshot();
    world.store.objects.clear();
    const warnedBefore: boolean[] = [];
    const isReplaying = (): boolean => warnedBefore.push(world.lines.join().includes('is missing')) === 1;
    const installer = world.make(() => Promise.resolve(world.store), { isReplaying });
    installer.confirm(
      () => snapshot,
      () => expect.unreachable(),
    );
    await checked(world, 'is missing');
    expect(warnedBefore.slice(0, 2)).toEqual([false, false]);
  });

  test('is not, where the record is made up, of another entry, or too new for this release', async () => {
    const world = new World();
    world.log.write(30);
    const snapshot = await world.snapshot();
    const manifest = manifestKey('c', snapshot.index, ATTEMPT);
    const data = `cluster-c/snapshots/${String(snapshot.index).padStart(16, '0')}-${ATTEMPT}/data.rdb`;
    const madeUp = (manifestKey: string, sha = 'ab'.repeat(32)): SnapshotReference => ({
      ...snapshot,
      reference: encodeReference({
        manifestKey,
        manifestSha256: sha,
      }),
    });
    world.log.write(30);
    const whole = await world.snapshot();
    world.store.objects.set(data, { ...world.store.objects.get(data)!, content: new Uint8Array(2 ** 21) });
    const cases: [SnapshotReference, string][] = [
      [madeUp('nothing/there'), 'is not there'],
      [madeUp('../../identity.json'), ''],
      [madeUp(manifest), ''],
      [madeUp(data), 'is not a manifest: it has 2097152 bytes'],
      [{ ...snapshot, index: snapshot.index + 1 }, 'was expected'],
      [{ ...snapshot, term: snapshot.term + 1 }, 'was expected'],
    ];
    for (const [reference, reason] of cases) {
      world.lines.length = 0;
      let wanted = reference;
      const found = new Promise<SnapshotReference>((resolve) => world.installer.confirm(() => wanted, resolve));
      await checked(world, reason === '' ? 'its log is not compacted' : reason);
      // It goes on with what is published meanwhile.
      wanted = whole;
      expect(await found).toBe(whole);
    }
    world.lines.length = 0;
    world.make(undefined).confirm(
      () => snapshot,
      () => expect.unreachable(),
    );
    expect(world.lines.join()).toMatch(/no object store/);
  });
});

test('a node asks for one replacement a day of damaged snapshots, and none for lack of memory', async () => {
  const world = new World();
  const asked: number[] = [];
  let isShort = true;
  let nowMs = 0;
  const installer = world.make(() => Promise.resolve(world.store), {
    replace: (index) => void asked.push(index),
    mustDrop: () => isShort,
    clock: Object.assign(new NodeClock(), { monotonicMs: () => nowMs }),
  });
  const restore = async (isDamaged: boolean): Promise<number> => {
    world.log.write(40);
    const snapshot = await world.snapshot();
    if (isDamaged) world.store.damage(namedManifest(snapshot.reference).key.replace('manifest.json', 'data.rdb'), 50);
    await new Promise((resolve) => installer.restore(snapshot, resolve, (done) => done(false)));
    return snapshot.index;
  };
  await restore(false);
  isShort = false;
  const first = await restore(true);
  // A node that has dropped its data loads its older snapshot after each failure.
  await restore(false);
  await restore(true);
  nowMs += 24 * 3_600_000;
  const last = await restore(true);
  expect(asked).toEqual([first, first, last]);
});
