// Snapshots that come from peers: fetched, gone on with, checked, kept and given on; and what a node makes of them that
// has no store with the snapshot in it.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { OperationalError } from '../../../src/base/errors.ts';
import type { SnapshotReference } from '../../../src/base/interfaces/link.ts';
import type { ObjectStore } from '../../../src/base/interfaces/object-store.ts';
import {
  NEWEST_SNAPSHOT,
  SNAPSHOT_CHUNK_BYTES_MAX,
  type Chunk,
  type ChunkAnswer,
  type ChunkReader,
  type ChunkRequest,
} from '../../../src/base/interfaces/snapshot-chunks.ts';
import { Prng } from '../../../src/base/prng.ts';
import { digestText, type Machine } from '../../../src/engine/machine/machine.ts';
import { decodeNewest, encodeReference } from '../../../src/engine/snapshot-reference.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { DataFiles } from '../../../src/log/disk/data-files.ts';
import { LogKeys } from '../../../src/log/disk/log-keys.ts';
import { manifestKey } from '../../../src/snapshots/archive/catalog.ts';
import { contentOf, type SnapshotHead, partOf, writeSnapshot } from '../../../src/snapshots/archive/stored-snapshot.ts';
import { SnapshotWriter } from '../../../src/snapshots/format/machine-snapshot.ts';
import { encodeManifest, type SnapshotManifest } from '../../../src/snapshots/format/manifest.ts';
import { encodeRestoreMeta, RestoreFile } from '../../../src/snapshots/format/restore-files.ts';
import { FetchedSnapshots } from '../../../src/snapshots/install/fetched-snapshots.ts';
import { GivenSnapshots } from '../../../src/snapshots/install/given-snapshots.ts';
import { StoredSnapshots } from '../../../src/snapshots/install/snapshot-installer.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { tempDir } from '../../lib/temp-dir.ts';
import { logKeys } from '../../log/disk/log-forms.ts';
import { FastClock } from '../fast-clock.ts';
import { LogModel, silentReport } from '../log-model.ts';
import { MemoryStore } from '../memory-store.ts';

const ATTEMPT = 'abcdef0123456789';

interface Taken extends SnapshotReference {
  readonly key: string;
  readonly sha256: string;
  readonly digest: string;
  readonly manifest: SnapshotManifest;
}

/**
 * The peers of a node, as its reader sees them: one that gives what it has noted, and whatever a test puts in its way.
 */
class Peers implements ChunkReader {
  hasPeers = true;
  readonly given = new GivenSnapshots();
  readonly reads: ChunkRequest[] = [];
  distrusts = 0;
  closes = 0;
  /** Small chunks make many of them. */
  chunkBytes = 1000;
  /** Before the read with this number (from 1): throws, or alters the answer. */
  before: (number: number) => void = () => undefined;
  after: (answer: Chunk, request: ChunkRequest) => Chunk = (answer) => answer;

  async read(request: ChunkRequest): Promise<Chunk> {
    this.reads.push(request);
    this.before(this.reads.length);
    const answer: ChunkAnswer = await this.given.chunk({
      ...request,
      bytesMax: Math.min(request.bytesMax, this.chunkBytes),
    });
    if ('absent' in answer) throw new OperationalError('OBJECT_NOT_FOUND', `no peer gives it: ${answer.absent}`);
    return this.after(answer, request);
  }
  distrust(): void {
    this.distrusts++;
  }
  close(): void {
    this.closes++;
  }
}

class World {
  readonly seed = freshSeed();
  readonly log = new LogModel(new Prng(this.seed));
  /** The peer's. */
  readonly store = new MemoryStore();
  readonly peers = new Peers();
  readonly dir = tempDir();
  readonly lines: string[] = [];
  /** Indexes of the snapshots that the node has asked to replace. */
  readonly replaced = new Set<number>();
  readonly clock = new FastClock();
  files = new DataFiles(LogKeys.none);
  readonly logger = (() => {
    const note = (fields: object, message: string): void =>
      void this.lines.push(`${message} ${JSON.stringify(fields)}`);
    return { debug: note, info: note, warn: note, error: note };
  })();

  /** As after a restart of the process. */
  fetched(clusterId = 'c'): FetchedSnapshots {
    return new FetchedSnapshots({
      dir: this.dir,
      clusterId,
      files: this.files,
      chunks: this.peers,
      clock: this.clock,
      logger: this.logger,
    });
  }

  installer(openStore?: () => Promise<ObjectStore>): StoredSnapshots {
    const { dir, clock, logger, peers } = this;
    return new StoredSnapshots({
      dir,
      clusterId: 'c',
      files: this.files,
      openStore,
      chunks: peers,
      replace: (index) => void this.replaced.add(index),
      definition: DEFINITION,
      report: silentReport,
      accessClockMs: () => 0,
      clock,
      logger,
    });
  }

  /** One of the log as it is, which the peer has. */
  async snapshot(writes = 200, head: Partial<SnapshotHead> = {}): Promise<Taken> {
    this.log.write(writes);
    const content = contentOf(this.log.machine, 0);
    const { manifest } = await writeSnapshot(
      this.store,
      { ...content, head: { ...content.head, ...head } },
      {
        clusterId: 'c',
        attempt: ATTEMPT,
        release: 'test',
        encryptionKeyId: null,
        createdMs: 0,
      },
    );
    const bytes = encodeManifest(manifest);
    const key = manifestKey('c', manifest.index, ATTEMPT);
    await this.store.put(key, [bytes]);
    const { index, term, digest } = manifest;
    const sha256 = createHash('sha256').update(bytes).digest('hex');
    const reference = encodeReference({ manifestKey: key, manifestSha256: sha256, digest });
    const taken = { index, term, digest, key, sha256, reference, manifest };
    this.peers.given.note(taken, manifest, bytes, { store: this.store });
    return taken;
  }

  folders(): string[] {
    const root = path.join(this.dir, 'fetched');
    return fs.existsSync(root) ? fs.readdirSync(root) : [];
  }

  from(part: string): number[] {
    return this.peers.reads.filter((read) => read.part === part).map(({ from }) => from);
  }
}

const restored = (installer: StoredSnapshots, snapshot: SnapshotReference): Promise<Machine | string> =>
  new Promise((resolve) => installer.restore(snapshot, resolve, (done) => done(false)));
const expectMachine = (machine: Machine | string, { index, digest }: Taken): void => {
  if (typeof machine === 'string') throw new Error(machine);
  expect([machine.appliedIndex, digestText(machine.digest())]).toEqual([index, digest]);
};

describe('a fetch', () => {
  test('has all of it, and asks for nothing twice, nor again', async () => {
    const world = new World();
    const snapshot = await world.snapshot();
    const { folder, meta } = await world.fetched().fetch(snapshot);
    expect(meta).toMatchObject({ index: snapshot.index, term: snapshot.term, digest: snapshot.digest, clusterId: 'c' });
    for (const part of ['state', 'data'] as const) {
      const { bytes, sha256 } = partOf(snapshot.manifest, part);
      const file = fs.readFileSync(path.join(folder, part));
      expect([file.length, createHash('sha256').update(file).digest('hex')]).toEqual([bytes, sha256]);
    }
    const { bytes } = partOf(snapshot.manifest, 'data');
    expect(world.from('data')).toEqual(Array.from({ length: Math.ceil(bytes / 1000) }, (_, i) => i * 1000));
    expect(world.peers.closes).toBe(1);
    const reads = world.peers.reads.length;
    expect((await world.fetched().fetch(snapshot)).folder).toBe(folder);
    expect(world.peers.reads).toHaveLength(reads);
    expect(world.fetched().list()).toEqual([{ folder, meta }]);
  });

  test('goes on where it broke off: with other peers, and after a restart', async () => {
    const world = new World();
    const snapshot = await world.snapshot();
    // Passing trouble, less often in a row than ends it.
    world.peers.before = (number) => {
      if (number % 4 !== 0) return;
      throw new OperationalError('PEER', 'the connection broke');
    };
    const before = world.peers.reads;
    // Then for good, in the middle of the data.
    const stop = { after: 12 };
    const passing = world.peers.before;
    world.peers.before = (number) => {
      if (number > stop.after) throw new OperationalError('PEER', 'nobody answers');
      passing(number);
    };
    await expect(world.fetched().fetch(snapshot)).rejects.toMatchObject({ code: 'PEER' });
    expect(world.fetched().list()).toEqual([]);
    const file = path.join(world.dir, 'fetched', world.folders()[0]!, 'data');
    const have = fs.statSync(file).size;
    expect(have).toBeGreaterThan(0);
    const reads = before.length;
    world.peers.before = () => undefined;
    await world.fetched().fetch(snapshot);
    const later = world.peers.reads.slice(reads);
    expect(later.map(({ part }) => part)).not.toContain('manifest');
    expect(later.map(({ part }) => part)).not.toContain('state');
    expect(later[0]!.from).toBe(have);
    expect(world.lines.join()).toMatch(/resuming the fetch/);
  });

  test('is encrypted with the disk, and what is in the clear or of a key that is gone is fetched anew', async () => {
    const world = new World();
    const snapshot = await world.snapshot();
    const { folder } = await world.fetched().fetch(snapshot);
    const sizes = (): number[] => ['state', 'data'].map((part) => fs.statSync(path.join(folder, part)).size);
    const plain = sizes();
    for (const id of ['k1', 'k2']) {
      fs.rmSync(path.join(folder, 'restore.json'));
      world.files = new DataFiles(logKeys('encrypted', id));
      await world.fetched().fetch(snapshot);
      expect(fs.readFileSync(path.join(folder, 'data')).includes('REDIS')).toBe(false);
      expect(sizes()).toEqual(plain.map((bytes) => bytes + 120 + 32));
    }
    expectMachine(await restored(world.installer(), snapshot), snapshot);
  });

  test('begins anew, with another peer, if bytes are damaged on the way or on this disk', async () => {
    const world = new World();
    const snapshot = await world.snapshot();
    let flips = 2;
    world.peers.after = (chunk, { part, from }) => {
      if (part !== 'data' || from !== 2000 || flips-- <= 0) return chunk;
      const bytes = chunk.bytes.slice();
      bytes[7]! ^= 1;
      return { ...chunk, bytes };
    };
    const { folder } = await world.fetched().fetch(snapshot);
    expect(world.peers.distrusts).toBe(2);
    expect(
      world.lines.filter((line) => line.startsWith('snapshot data from a peer has the wrong SHA-256')),
    ).toHaveLength(2);
    // A crash of the machine left zeros where nothing was written yet.
    fs.rmSync(path.join(folder, 'restore.json'));
    const file = path.join(folder, 'data');
    fs.truncateSync(file, 5000);
    fs.writeFileSync(file, Buffer.concat([fs.readFileSync(file).subarray(0, 4000), Buffer.alloc(1000)]));
    await world.fetched().fetch(snapshot);
    expect(createHash('sha256').update(fs.readFileSync(file)).digest('hex')).toBe(
      partOf(snapshot.manifest, 'data').sha256,
    );
    // A file that is too long, too.
    fs.rmSync(path.join(folder, 'restore.json'));
    fs.appendFileSync(file, 'more');
    await world.fetched().fetch(snapshot);
    expect(world.fetched().list()).toHaveLength(1);
  });

  test('goes on with another peer where one says another length than the manifest, or gives what is no manifest', async () => {
    for (const which of ['manifest', 'state', 'data'] as const) {
      const world = new World();
      const snapshot = await world.snapshot();
      let lies = 2;
      world.peers.after = (chunk, { part }) =>
        part === which && lies-- > 0 ? { ...chunk, totalBytes: 2 ** 40 } : chunk;
      await world.fetched().fetch(snapshot);
      expect(world.peers.distrusts).toBe(2);
    }
  });

  test('is given up where nobody has it whole, and nothing of it counts', async () => {
    const world = new World();
    const snapshot = await world.snapshot();
    for (const [after, message] of [
      [(chunk: Chunk) => ({ ...chunk, bytes: chunk.bytes.map((byte) => byte ^ 1) }), /has the wrong SHA-256/],
      [
        (chunk: Chunk, { part }: ChunkRequest) =>
          part === 'data' ? { ...chunk, totalBytes: chunk.totalBytes + 1 } : chunk,
        /where the manifest says/,
      ],
      [
        (chunk: Chunk, { part }: ChunkRequest) =>
          part === 'manifest' ? { bytes: new Uint8Array(1000), totalBytes: 2 ** 40 } : chunk,
        /is not a manifest/,
      ],
    ] as const) {
      const [root] = world.folders();
      if (root !== undefined) fs.rmSync(path.join(world.dir, 'fetched', root), { recursive: true });
      world.peers.after = after;
      await expect(world.fetched().fetch(snapshot)).rejects.toThrow(message);
      expect(world.fetched().list()).toEqual([]);
    }
  });

  test('fails for a snapshot that is gone; succeeds for the newer one that took its place, and what was begun is removed', async () => {
    const world = new World();
    const old = await world.snapshot();
    world.peers.before = (number) => {
      if (number === 6) for (const { key } of old.manifest.parts) world.store.objects.delete(key);
    };
    await expect(world.fetched().fetch(old)).rejects.toMatchObject({ code: 'OBJECT_NOT_FOUND' });
    expect(world.folders()).toHaveLength(1);
    const newer = await world.snapshot();
    const { folder } = await world.fetched().fetch(newer);
    expect(world.folders()).toEqual([path.basename(folder)]);
  });

  test('leaves the complete one in its place until it is complete itself', async () => {
    const world = new World();
    const old = await world.snapshot();
    const { folder } = await world.fetched().fetch(old);
    const newer = await world.snapshot();
    const reads = world.peers.reads.length;
    world.peers.before = (number) => {
      if (number === reads + 6) throw new OperationalError('OBJECT_NOT_FOUND', 'gone');
    };
    await expect(world.fetched().fetch(newer)).rejects.toThrow('gone');
    expect(
      world
        .fetched()
        .list()
        .map((one) => one.folder),
    ).toEqual([folder]);
    await world.fetched().fetch(newer);
    expect(
      world
        .fetched()
        .list()
        .map(({ meta }) => meta.index),
    ).toEqual([newer.index]);
  });

  test('for an older snapshot takes nothing of a later one away', async () => {
    const world = new World();
    const old = await world.snapshot();
    const newer = await world.snapshot();
    const { folder } = await world.fetched().fetch(newer);
    await world.fetched().fetch(old);
    expect(
      world
        .fetched()
        .list()
        .map((one) => one.folder),
    ).toContain(folder);
    const newest = await world.snapshot();
    await world.fetched().fetch(newest);
    expect(
      world
        .fetched()
        .list()
        .map(({ meta }) => meta.index),
    ).toEqual([newest.index]);
  });

  test('refuses a snapshot that was named as another entry, or is another cluster’s', async () => {
    const world = new World();
    const snapshot = await world.snapshot();
    await expect(world.fetched().fetch({ ...snapshot, index: snapshot.index + 1 })).rejects.toThrow(/was expected/);
    await expect(world.fetched('other').fetch(snapshot)).rejects.toThrow(/of cluster c/);
    await expect(world.fetched().fetch({ ...snapshot, reference: Buffer.from('{}') })).rejects.toThrow(
      /cannot read the snapshot reference/,
    );
  });
});

describe('a node gives out', () => {
  const request = (snapshot: Taken, more: Partial<ChunkRequest> = {}): ChunkRequest => ({
    manifestKey: snapshot.key,
    manifestSha256: snapshot.sha256,
    part: 'data',
    from: 0,
    bytesMax: SNAPSHOT_CHUNK_BYTES_MAX,
    ...more,
  });

  test('parts of what it has noted, and nothing else', async () => {
    const world = new World();
    const snapshot = await world.snapshot();
    const { given } = world.peers;
    const { bytes } = partOf(snapshot.manifest, 'data');
    for (const wrong of [
      { manifestKey: 'cluster-c/other' },
      { manifestSha256: 'cd'.repeat(32) },
      { from: bytes },
      { from: bytes + 1 },
      { from: Number.MAX_SAFE_INTEGER },
    ]) {
      expect(await given.chunk(request(snapshot, wrong))).toHaveProperty('absent');
    }
    const end = (await given.chunk(request(snapshot, { from: bytes - 3 }))) as Chunk;
    expect([end.totalBytes, end.bytes.length]).toEqual([bytes, 3]);
    // It is shorter in the store than its manifest says.
    const { key } = partOf(snapshot.manifest, 'data');
    const stored = world.store.objects.get(key)!;
    world.store.objects.set(key, { ...stored, content: stored.content.subarray(0, 10) });
    await expect(given.chunk(request(snapshot))).rejects.toMatchObject({ code: 'OBJECT_DAMAGED' });
  });

  test('the newest few, and also those that it has from a peer itself', async () => {
    const world = new World();
    const snapshots: Taken[] = [];
    for (let i = 0; i < 6; i++) snapshots.push(await world.snapshot(5));
    expect(await world.peers.given.chunk(request(snapshots[0]!))).toHaveProperty('absent');
    expect(await world.peers.given.chunk(request(snapshots[5]!))).toHaveProperty('bytes');
    const installer = world.installer();
    expectMachine(await restored(installer, snapshots[5]!), snapshots[5]!);
    const asked = (part: ChunkRequest['part']): Promise<ChunkAnswer> =>
      new Promise((resolve) => installer.chunk(request(snapshots[5]!, { part }), resolve));
    for (const part of ['manifest', 'state', 'data'] as const) {
      const [own, other] = [await asked(part), await world.peers.given.chunk(request(snapshots[5]!, { part }))] as [
        Chunk,
        Chunk,
      ];
      expect([own.totalBytes, Buffer.compare(own.bytes, other.bytes)]).toEqual([other.totalBytes, 0]);
    }
    expect(await new Promise((resolve) => installer.chunk(request(snapshots[4]!), resolve))).toHaveProperty('absent');
  });

  test('a manifest as often as it is asked for, though what it gives goes to another thread and is gone here', async () => {
    const world = new World();
    const snapshot = await world.snapshot();
    await world.fetched().fetch(snapshot);
    // As after a restart: the manifest is read from this disk.
    const installer = world.installer();
    await restored(installer, snapshot);
    for (let i = 0; i < 2; i++) {
      const { bytes, totalBytes } = await new Promise<Chunk>((resolve) =>
        installer.chunk(request(snapshot, { part: 'manifest' }), (answer) => resolve(answer as Chunk)),
      );
      expect([bytes.length, totalBytes]).toEqual([encodeManifest(snapshot.manifest).length, bytes.length]);
      const { buffer } = bytes as Uint8Array<ArrayBuffer>;
      structuredClone(buffer, { transfer: [buffer] });
    }
  });
});

describe('a node that has no store with the snapshot in it', () => {
  const stores: [string, (() => Promise<ObjectStore>) | undefined][] = [
    ['none at all', undefined],
    ['one of its own', () => Promise.resolve(new MemoryStore())],
  ];

  test.each(stores)('%s: starts from a peer, and again from its own copy', async (_what, openStore) => {
    const world = new World();
    const snapshot = await world.snapshot();
    expectMachine(await restored(world.installer(openStore), snapshot), snapshot);
    // Restarted, and its peers are gone.
    world.peers.hasPeers = false;
    world.peers.before = () => expect.unreachable();
    const again = world.installer(openStore);
    again.assertCanStart({ index: snapshot.index, term: 1, timeMs: 0 }, false);
    expectMachine(
      await new Promise<Machine>((resolve) => again.start({ index: snapshot.index, term: 1, timeMs: 0 }, resolve)),
      snapshot,
    );
    expect(() => again.assertCanStart({ index: 1, term: 1, timeMs: 0 }, false)).not.toThrow();
  });

  test('keeps the snapshot that its log continues until a newer one is loaded, to rebuild dropped data', async () => {
    const world = new World();
    const installer = world.installer();
    const old = await world.snapshot();
    await restored(installer, old);
    for (let i = 0; i < 2; i++)
      expect(await restored(installer, await world.snapshot(200, { digest: '0'.repeat(16) }))).toMatch(/has digest/);
    expect(world.folders()).toHaveLength(2);
    expectMachine(await new Promise<Machine>((resolve) => installer.start({ ...old, timeMs: 0 }, resolve)), old);
    const sound = await world.snapshot();
    expectMachine(await restored(installer, sound), sound);
    expect(world.folders()).toHaveLength(1);
  });

  test('keeps no copy of before its log', async () => {
    const world = new World();
    const old = await world.snapshot();
    await restored(world.installer(), old);
    const newer = await world.snapshot();
    const machine = await new Promise<Machine>((resolve) =>
      world.installer(() => Promise.resolve(world.store)).start({ index: old.index + 1, term: 1, timeMs: 0 }, resolve),
    );
    expectMachine(machine, newer);
    expect(world.folders()).toEqual([]);
    // Nor what it had begun to fetch.
    const { length } = world.peers.reads;
    world.peers.before = (number) => {
      if (number === length + 5) throw new OperationalError('OBJECT_NOT_FOUND', 'gone');
    };
    expect(await restored(world.installer(), newer)).toMatch(/^gone;/);
    expect(world.folders()).toHaveLength(1);
    const newest = await world.snapshot();
    await new Promise<Machine>((resolve) =>
      world.installer(() => Promise.resolve(world.store)).start({ index: newest.index, term: 1, timeMs: 0 }, resolve),
    );
    expect(world.folders()).toEqual([]);
  });

  test.each(stores)(
    '%s: cuts its log behind a snapshot that is published, once it has it from a peer',
    async (_what, openStore) => {
      const world = new World();
      const snapshot = await world.snapshot();
      const found = await new Promise<SnapshotReference>((resolve) =>
        world.installer(openStore).confirm(() => snapshot, resolve),
      );
      expect(found).toBe(snapshot);
      expect(
        world
          .fetched()
          .list()
          .map(({ meta }) => meta.index),
      ).toEqual([snapshot.index]);
    },
  );

  test('fetches none that is older than what it has', async () => {
    const world = new World();
    const old = await world.snapshot();
    const newer = await world.snapshot();
    const installer = world.installer();
    await restored(installer, newer);
    const reads = world.peers.reads.length;
    expect(await new Promise((resolve) => installer.confirm(() => old, resolve))).toBe(old);
    expect(world.peers.reads).toHaveLength(reads);
  });

  test('waits for a shared store that does not answer, instead of asking its peers', async () => {
    const world = new World();
    const snapshot = await world.snapshot();
    const down = (): Promise<ObjectStore> => Promise.reject(new OperationalError('OBJECT_STORE_UNREACHABLE', 'down'));
    expect(await restored(world.installer(down), snapshot)).toBe('down');
    expect(world.peers.reads).toEqual([]);
  });

  test('finds what is published once there is a peer to have it from, if there is none yet', async () => {
    const world = new World();
    const snapshot = await world.snapshot();
    world.peers.hasPeers = false;
    const found = new Promise<SnapshotReference>((resolve) => world.installer().confirm(() => snapshot, resolve));
    while (!world.lines.join().includes('its log is not compacted'))
      await new Promise<void>((resolve) => setImmediate(resolve));
    world.peers.hasPeers = true;
    expect(await found).toBe(snapshot);
  });

  test('says so where no peer has it either, and fetches nothing where there are none', async () => {
    const world = new World();
    const snapshot = await world.snapshot();
    world.peers.before = () => {
      throw new OperationalError('OBJECT_NOT_FOUND', 'no peer can serve the snapshot');
    };
    expect(await restored(world.installer(), snapshot)).toMatch(/^no peer can serve the snapshot;/);
    world.peers.hasPeers = false;
    world.peers.before = () => expect.unreachable();
    expect(await restored(world.installer(), snapshot)).toMatch(/object-store: not set/);
  });
});

const started = (installer: StoredSnapshots, index: number): Promise<Machine> =>
  new Promise((resolve) => installer.start({ index, term: 1, timeMs: 0 }, resolve));

describe('a node whose log begins behind a snapshot that its disk has lost', () => {
  const flip = (file: string): void => {
    const bytes = fs.readFileSync(file);
    bytes[bytes.length >> 1]! ^= 4;
    fs.writeFileSync(file, bytes);
  };
  const damages: [string, (folder: string) => void, string[]][] = [
    ['a flipped bit in the data', (folder) => flip(path.join(folder, 'data')), ['data']],
    ['a flipped bit in the state', (folder) => flip(path.join(folder, 'state')), ['state']],
    ['data cut off', (folder) => fs.truncateSync(path.join(folder, 'data'), 5000), ['data']],
    ['no state', (folder) => fs.rmSync(path.join(folder, 'state')), ['state']],
    [
      'restore.json and manifest spoiled',
      (folder) => ['restore.json', 'manifest'].forEach((name) => fs.writeFileSync(path.join(folder, name), '{"for')),
      ['manifest'],
    ],
    ['nothing of it', (folder) => fs.rmSync(path.dirname(folder), { recursive: true }), ['data', 'manifest', 'state']],
    [
      'a file in the place of the folder',
      (folder) => (fs.rmSync(path.dirname(folder), { recursive: true }), fs.writeFileSync(path.dirname(folder), '')),
      [],
    ],
  ];

  test.each(damages)(
    '%s: fetches what is wrong from a peer, and starts from its own disk the next time',
    async (what, damage, parts) => {
      const world = new World();
      const snapshot = await world.snapshot();
      const { folder } = await world.fetched().fetch(snapshot);
      damage(folder);
      const before = world.peers.reads.length;
      if (what.startsWith('a file')) {
        // Nothing can be put there until an operator has looked; the node says so and goes on trying.
        const starting = started(world.installer(), snapshot.index);
        while (!world.lines.join().includes('from a peer: ENOTDIR'))
          await new Promise<void>((resolve) => setImmediate(resolve));
        fs.rmSync(path.dirname(folder));
        expectMachine(await starting, snapshot);
        expect([...world.replaced]).toEqual([]);
        return;
      }
      world.installer().assertCanStart({ index: snapshot.index, term: 1, timeMs: 0 }, true);
      expectMachine(await started(world.installer(), snapshot.index), snapshot);
      const read = new Set(
        world.peers.reads
          .slice(before)
          .filter(({ manifestKey: key }) => key !== NEWEST_SNAPSHOT.manifestKey)
          .map(({ part }) => part),
      );
      expect([...read].sort()).toEqual(parts);
      expect(world.lines.join()).toMatch(
        /the snapshot that this node starts from is damaged or missing: fetching it from a peer/,
      );
      world.peers.before = () => expect.unreachable();
      expectMachine(await started(world.installer(), snapshot.index), snapshot);
    },
  );

  test('takes a newer one, never an older one than its log needs, and asks for one', async () => {
    const world = new World();
    const old = await world.snapshot();
    const starting = started(world.installer(), old.index + 1);
    while (!world.lines.join().includes('no peer has a snapshot at entry'))
      await new Promise<void>((resolve) => setImmediate(resolve));
    const newer = await world.snapshot();
    expectMachine(await starting, newer);
    expect([...world.replaced]).toEqual([old.index + 1]);
  });

  test('leaves what could not be loaded where it is, as long as no peer answers: the fault may have been a passing one', async () => {
    const world = new World();
    const snapshot = await world.snapshot();
    const { folder } = await world.fetched().fetch(snapshot);
    const data = path.join(folder, 'data');
    fs.renameSync(data, `${data}.away`);
    world.peers.before = () => {
      throw new OperationalError('PEER', 'nobody answers');
    };
    const starting = started(world.installer(), snapshot.index);
    while (!world.lines.join().includes('nobody answers')) await new Promise<void>((resolve) => setImmediate(resolve));
    fs.renameSync(`${data}.away`, data);
    expectMachine(await starting, snapshot);
  });

  // The reader of peers says PEER if even one of them is down, or was distrusted for offering an older snapshot.
  test.each(['OBJECT_NOT_FOUND', 'PEER'] as const)('asks for one if its search ends with %s', async (code) => {
    const world = new World();
    const snapshot = await world.snapshot();
    world.peers.before = (number) => {
      if (number <= 3) throw new OperationalError(code, 'no peer gives it');
    };
    expectMachine(await started(world.installer(), snapshot.index), snapshot);
    expect([...world.replaced]).toEqual([snapshot.index]);
  });

  test('in a cluster that was just restored: it has the restored state from a peer that has loaded it', async () => {
    const world = new World();
    world.log.write(200);
    const { machine } = world.log;
    const { appliedIndex: index, appliedTerm: term, timeMs } = machine;
    const digest = digestText(machine.digest());
    const peer = new World();
    const restore = (dir: string): void => {
      const writer = new SnapshotWriter(machine, 0);
      const chunks: Uint8Array[] = [];
      for (let chunk = writer.next(); chunk !== undefined; chunk = writer.next()) chunks.push(chunk);
      fs.mkdirSync(path.join(dir, RestoreFile.folder));
      fs.writeFileSync(path.join(dir, RestoreFile.rdb), Buffer.concat(chunks));
      fs.writeFileSync(path.join(dir, RestoreFile.sidecar), writer.sidecar());
      fs.writeFileSync(
        path.join(dir, RestoreFile.meta),
        encodeRestoreMeta({ clusterId: 'c', index, term, timeMs, digest }),
      );
    };
    for (const { dir } of [world, peer]) restore(dir);
    flip(path.join(world.dir, RestoreFile.rdb));
    const source = peer.installer();
    const asked = (request: ChunkRequest): Promise<ChunkAnswer> =>
      new Promise((resolve) => source.chunk(request, resolve));
    // What it has not loaded may be damaged too.
    expect(await asked(NEWEST_SNAPSHOT)).toHaveProperty('absent');
    await started(source, index);
    expect(decodeNewest(((await asked(NEWEST_SNAPSHOT)) as Chunk).bytes)).toMatchObject({ index, term });
    world.peers.given.chunk = (request) => asked(request);
    const own = await started(world.installer(), index);
    expect([own.appliedIndex, digestText(own.digest())]).toEqual([index, digest]);
  });
});
