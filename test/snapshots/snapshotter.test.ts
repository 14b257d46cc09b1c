// The snapshotter over a log that grows and a store that fails or crashes the process at every step in turn.
import { Readable } from 'node:stream';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { MemberAddress } from '../../src/base/configuration.ts';
import { OperationalError } from '../../src/base/errors.ts';
import type { ObjectStore } from '../../src/base/interfaces/object-store.ts';
import type { Publisher } from '../../src/base/interfaces/publisher.ts';
import { Prng } from '../../src/base/prng.ts';
import type { CommandContext } from '../../src/commands/context.ts';
import { CommandTable } from '../../src/commands/table.ts';
import { digestText, Machine } from '../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { readCatalog } from '../../src/snapshots/archive/catalog.ts';
import { loadSnapshot, soundSnapshots } from '../../src/snapshots/archive/stored-snapshot.ts';
import { SnapshotWriter } from '../../src/snapshots/format/machine-snapshot.ts';
import { freshSeed } from '../lib/seeds.ts';
import { LogModel, silentReport } from './log-model.ts';
import { type Fault, FAULTS, Faults, FaultyStore } from './memory-store.ts';
import { HOUR, withPut, World } from './snapshotter-world.ts';

/** A table whose first SET of the key "flipped" stores a value with one bit turned over. */
function flippingTable(): CommandTable {
  let isDone = false;
  return new CommandTable(
    DEFINITION.table.specs.map((spec) =>
      spec.name !== 'set'
        ? spec
        : {
            ...spec,
            handler: (context: CommandContext): void => {
              const { args } = context;
              const flips = !isDone && args.latin1(1) === 'flipped';
              // What the entry says stays as it is: the archive has it.
              const flip = (): void => void (args.bytes[args.start(2)]! ^= 1);
              if (flips) flip();
              spec.handler(context);
              if (flips) flip();
              isDone ||= flips;
            },
          },
    ),
  );
}

const SOURCES = [
  ['replays', []],
  ['pulls from a node', ['n1']],
] as const;

describe.each(SOURCES)('a snapshotter that %s', (_, nodes) => {
  test('a store in which nothing may be deleted is no trouble of the snapshots; once it may, what is old goes', async () => {
    const world = new World(freshSeed(), { retention: { windowMs: 0, snapshotsMin: 1, unpublishedMs: 0 } }, nodes);
    const { store } = world;
    let isForbidden = true;
    let refused = 0;
    const locked: ObjectStore = {
      ...withPut(store, (key, source, options) => store.put(key, source, options)),
      delete: (key) => {
        if (!isForbidden) return store.delete(key);
        refused++;
        return Promise.reject(new OperationalError('OBJECT_STORE_REFUSED', 'no deletions here; ask'));
      },
    };
    const started = world.start(locked);
    for (let round = 0; round < 3; round++) {
      world.log.write(30);
      world.order();
      const wanted = world.log.lastIndex;
      await world.until('published', started, () => world.publishedIndex >= wanted);
    }
    await world.until('refused', started, () => refused > 2);
    expect(world.log.progress).toMatchObject({ state: 'following', fault: '' });
    isForbidden = false;
    const has = (index: number): boolean =>
      [...store.objects.keys()].some((key) => key.includes(`/snapshots/${String(index).padStart(16, '0')}-`));
    await world.until('deleted', started, () => !has(world.log.published[0]!.index));
    expect(has(world.publishedIndex)).toBe(true);
    await world.check();
    await world.stop(started);
  });

  test('archives what is committed, makes a snapshot when asked, and goes on from it', async () => {
    const seed = freshSeed();
    const world = new World(seed, {}, nodes);
    world.log.write(40);
    let started = world.start();
    await world.until('archived', started, () => world.log.progress?.archivedIndex === world.log.lastIndex);
    expect(world.log.published).toEqual([]);
    for (let round = 0; round < 3; round++) {
      world.log.write(30);
      world.order();
      const wanted = world.log.lastIndex;
      await world.until(`published, seed ${seed}`, started, () => world.publishedIndex >= wanted);
      await world.check();
      if (round === 1) {
        await world.stop(started);
        started = world.start();
      }
    }
    expect(world.log.published.length).toBe(3);
    await world.stop(started);
  });

  test('makes one when enough was logged, and when the last one is old and something has changed', async () => {
    const world = new World(freshSeed(), { logBytes: 20_000 }, nodes);
    const started = world.start();
    while (world.log.entries.reduce((sum, { length }) => sum + length, 0) < 25_000) world.log.write(1);
    await world.until('the first', started, () => world.publishedIndex > 0);
    const first = world.publishedIndex;
    await world.until('hours', started, () => world.clock.wallMs() > 1_700_000_000_000 + 3 * HOUR);
    // The log has grown by the record of the publishing, the data have not changed.
    expect(world.publishedIndex).toBe(first);
    world.log.run(0, ['SET', 'changed', 'yes']);
    await world.until('an old one', started, () => world.publishedIndex > first);
    expect(world.log.published.length).toBe(2);
    await world.check();
    await world.stop(started);
  });

  test('nothing is published before a checkpoint has confirmed it, however long none comes, which is told', async () => {
    const world = new World(freshSeed(), {}, nodes);
    const { log } = world;
    log.run(0, ['SET', 'a', '1']);
    log.givesCheckpoints = false;
    world.order();
    const started = world.start();
    const manifests = (): number =>
      [...world.store.objects.keys()].filter((key) => key.endsWith('manifest.json')).length;
    const sayIt = /a snapshot is waiting for a log checkpoint after entry \d+: check/;
    await world.until('told', started, () => sayIt.test(log.progress?.fault ?? ''));
    expect(log.progress!.checkpointBehind).toBe(log.lastIndex);
    // One with a command behind it in the same entry is none to be cut at.
    log.checkpoint({ then: ['SET', 'b', '2'] });
    const passed = log.lastIndex;
    // Without a machine, the snapshotter gives up waiting, and asks again.
    const shown = nodes.length === 0 ? 'appliedIndex' : 'checkpointBehind';
    await world.until('passed', started, () => log.progress?.[shown] === passed);
    log.checkpoint();
    const cut = log.lastIndex;
    await world.until(
      'written',
      started,
      () => log.progress?.state === 'verifying' && log.progress.checkpointBehind === cut,
    );
    await world.until('told again', started, () => sayIt.test(log.progress?.fault ?? ''));
    expect([manifests(), log.published.length, log.progress!.snapshotIndex]).toEqual([0, 0, 0]);
    log.checkpoint();
    await world.until('published', started, () => world.publishedIndex === cut);
    await world.until(
      'told',
      started,
      () => log.progress?.fault === '' && log.progress.snapshotIndex === cut && log.progress.checkpointBehind === 0,
    );
    await world.check();
    await world.stop(started);
  });

  test('a snapshot of which the next checkpoint says nothing, as of a new leader, is not published, and made again', async () => {
    const world = new World(freshSeed(), {}, nodes);
    const { log } = world;
    log.write(30);
    log.checkpoint();
    log.run(0, ['SET', 'a', '1']);
    log.givesCheckpoints = false;
    world.order();
    const started = world.start();
    await world.until('asked', started, () => (log.progress?.checkpointBehind ?? 0) > 0);
    const before = log.machine.lastCheckpointIndex;
    log.checkpoint();
    const cut = log.lastIndex;
    await world.until('written', started, () => log.progress?.state === 'verifying');
    log.checkpoint({ previous: before });
    await world.until('given up', started, () => /does not cover the one at entry/.test(log.progress?.fault ?? ''));
    expect([...world.store.objects.keys()].filter((key) => key.includes('/snapshots/'))).toEqual([]);
    log.givesCheckpoints = true;
    await world.until('published', started, () => world.publishedIndex > cut);
    expect(log.published.length).toBe(1);
    await world.check();
    await world.stop(started);
  });

  test('tells who the members are as soon as the log says it, and at its start from what is archived', async () => {
    const world = new World(freshSeed(), {}, nodes);
    const reported: string[] = [];
    const membersChanged = (members: readonly MemberAddress[]): void =>
      void reported.push(members.map(({ name }) => name).join(' '));
    let isStuck = false;
    const { store } = world;
    const sticking = withPut(store, (key, source, options) =>
      isStuck ? new Promise(() => {}) : store.put(key, source, options),
    );
    let started = world.start(sticking, world.log.publisher, { membersChanged });
    world.log.write(10);
    world.log.configure('n1', 'n2');
    world.order();
    await world.until('published', started, () => world.publishedIndex > 0);
    expect(reported).toEqual(['n1 n2']);
    await world.until('archived', started, () => world.log.progress?.archivedIndex === world.log.lastIndex);
    // Also while nothing can be archived, and so nothing is applied.
    isStuck = true;
    world.log.configure('n2', 'n3');
    await world.until('told', started, () => reported.length === 2);
    await world.stop(started);
    // From the snapshot, then from the log.
    isStuck = false;
    started = world.start(sticking, world.log.publisher, { membersChanged });
    await world.until('told', started, () => reported.length === 4);
    expect(reported).toEqual(['n1 n2', 'n2 n3', 'n1 n2', 'n2 n3']);
    await world.stop(started);
    // The members of another cluster with the same id are nobody's business.
    const anew = new LogModel(new Prng(freshSeed()));
    anew.write(5);
    const another = world.start(store, anew.publisher, { openFeed: () => anew.feed(), membersChanged });
    await world.until('told', another, () => /ends at entry/.test(anew.progress?.fault ?? ''));
    expect(reported.length).toBe(4);
    await world.stop(another);
  });

  test('a log that was cut behind the archive ends it and says what to do; one with a seed goes on from there', async () => {
    const world = new World(freshSeed(), {}, nodes);
    world.log.write(50);
    world.log.cut = 30;
    const { ended } = world.start();
    expect(await ended).toMatchObject({
      code: 'LOG_CUT',
      message: expect.stringMatching(/ends at entry 0.*copy cluster-c\/ from the old one/s) as string,
    });
  });

  test('a store that another one has taken over from: the next snapshotter here goes on from what its node has of that, though logs were cut', async () => {
    const world = new World(freshSeed(), {}, nodes);
    await world.fill(60);
    world.log.write(100);
    const { machine } = world.log;
    const writer = new SnapshotWriter(machine, 0);
    const chunks: Uint8Array[] = [];
    for (let chunk = writer.next(); chunk !== undefined; chunk = writer.next()) chunks.push(chunk);
    const sidecar = writer.sidecar();
    const { appliedIndex: index, appliedTerm: term } = machine;
    const whole = {
      index,
      term,
      digest: digestText(machine.digest()),
      source: {
        sidecar: () => Promise.resolve(sidecar),
        rdb: () => Readable.from(chunks) as AsyncIterable<Uint8Array>,
      },
    };
    const damaged = { ...whole, index: index + 1 };
    world.log.write(40);
    world.log.cut = index;
    const started = world.start(world.store, world.log.publisher, { seeds: () => Promise.resolve([damaged, whole]) });
    await world.until('published anew', started, () => world.publishedIndex > index);
    await world.stop(started);
    const newest = soundSnapshots(await readCatalog(world.store, 'c'))[0]!;
    expect(
      digestText(
        (await loadSnapshot(world.store, newest.manifest, { definition: DEFINITION, report: silentReport })).digest(),
      ),
    ).toBe(world.log.digests[newest.index]);
  });

  test('an archive of another log under the same id is left alone, whether that log is shorter or longer', async () => {
    const world = new World(freshSeed(), {}, nodes);
    await world.fill(80);
    const before = new Map(world.store.objects);
    // The cluster was made anew: its log begins at 1 once more.
    const anew = new LogModel(new Prng(freshSeed()));
    anew.write(30);
    anew.orders = { snapshotIndexMin: 10 };
    const started = world.start(world.store, anew.publisher, { openFeed: () => anew.feed() });
    await world.until('told', started, () =>
      /ends at entry \d+, but the log of n1 ends at 32/.test(anew.progress?.fault ?? ''),
    );
    anew.write(200);
    expect(await started.ended).toMatchObject({
      code: 'SNAPSHOT',
      message: expect.stringMatching(/belongs to another log: entry \d+ has term.*move the old folder away/) as string,
    });
    expect(anew.published).toEqual([]);
    expect([...world.store.objects]).toEqual([...before]);
    // Where nothing is archived behind the snapshot, its own last entry is looked for.
    for (const key of before.keys()) if (key.endsWith('.segment')) world.store.objects.delete(key);
    expect(await world.start(world.store, anew.publisher, { openFeed: () => anew.feed() }).ended).toMatchObject({
      code: 'SNAPSHOT',
    });
    expect(anew.published).toEqual([]);
  });

  test('a log that was cut right behind the archive goes on', async () => {
    const world = new World(freshSeed(), {}, nodes);
    world.log.write(60);
    world.order();
    let started = world.start();
    await world.until(
      'archived',
      started,
      () => world.publishedIndex > 0 && world.log.progress?.archivedIndex === world.log.lastIndex,
    );
    await world.stop(started);
    world.log.cut = world.log.lastIndex;
    started = world.start();
    world.log.write(10);
    world.order();
    const wanted = world.log.lastIndex;
    await world.until('published', started, () => world.publishedIndex >= wanted);
    await world.stop(started);
  });

  test('a damaged segment is archived again from the log; a damaged snapshot is passed over', async () => {
    const world = new World(freshSeed(), {}, nodes);
    await world.fill(60);
    const { segments, snapshots } = await readCatalog(world.store, 'c');
    world.store.damage(segments.at(-1)!.key, 200);
    world.store.damage(snapshots.at(-1)!.manifest!.parts[0]!.key, 100);
    world.store.damage(segments[0]!.key, 200);
    world.order();
    const wanted = world.log.lastIndex;
    const started = world.start();
    await world.until('published again', started, () => world.publishedIndex >= wanted);
    await world.stop(started);
    const { manifest } = soundSnapshots(await readCatalog(world.store, 'c'))[0]!;
    const machine = await loadSnapshot(world.store, manifest, { definition: DEFINITION, report: silentReport });
    expect(digestText(machine.digest())).toBe(world.log.digests[manifest.index]);
  });

  test('a damaged segment that was archived again is whole: it is not asked for once more from a log that is cut', async () => {
    const world = new World(freshSeed(), {}, nodes);
    world.log.write(60);
    let started = world.start();
    await world.until('archived', started, () => world.log.progress?.archivedIndex === world.log.lastIndex);
    await world.stop(started);
    const { store, log } = world;
    const last = (await readCatalog(store, 'c')).segments.at(-1)!;
    store.damage(last.key, 200);
    world.order();
    let spoilt = 0;
    let again = 0;
    // The snapshot fails, so that another run begins, after the log has been cut.
    const spoiling = withPut(store, async (key, source, options) => {
      const result = await store.put(key, source, options);
      if (key === last.key && again++ === 0) log.cut = last.lastIndex;
      if (key.endsWith('data.rdb') && spoilt++ === 0) store.damage(key, 200);
      return result;
    });
    started = world.start(spoiling);
    await world.until('published', started, () => world.publishedIndex > 0);
    expect([again, spoilt]).toEqual([1, 2]);
    await world.stop(started);
  });

  test('a snapshot that takes minutes on an idle cluster is no fault, and only one that nobody asked for may be thinned', async () => {
    const world = new World(freshSeed(), {}, nodes);
    const { clock, log, store } = world;
    const faults = new Set<string>();
    const slow = withPut(store, async (key, source, options) => {
      const result = await store.put(key, source, options);
      for (let seconds = 0; key.endsWith('/state') && seconds < 120; seconds++) {
        await new Promise<void>((resolve) => clock.after(1000, resolve));
        faults.add(log.progress!.fault);
      }
      return result;
    });
    const scheduledCount = (): number => [...store.objects.keys()].filter((key) => key.endsWith('/scheduled')).length;
    log.write(30);
    world.order();
    const started = world.start(slow);
    await world.until('published', started, () => log.published.length === 1);
    expect([[...faults], scheduledCount()]).toEqual([[''], 0]);
    log.run(0, ['SET', 'changed', 'yes']);
    await world.until('the hourly one', started, () => log.published.length === 2);
    expect(scheduledCount()).toBe(1);
    await world.stop(started);
  });

  test('a snapshot that does not hold when it is loaded again is never published', async () => {
    const world = new World(freshSeed(), {}, nodes);
    world.log.write(60);
    world.order();
    let spoilt = 0;
    const { store } = world;
    const spoiling = withPut(store, async (key, source, options) => {
      const result = await store.put(key, source, options);
      if (key.endsWith('data.rdb') && spoilt++ < 2) store.damage(key, 200);
      return result;
    });
    const started = world.start(spoiling);
    await world.until('published', started, () => world.publishedIndex > 0);
    expect(spoilt).toBe(3);
    await world.check();
    await world.stop(started);
  });

  test('while the store fails, the lag grows and is told; memory stays bounded; then everything follows', async () => {
    const world = new World(freshSeed(), {}, nodes);
    let failing = true;
    const { store } = world;
    const flaky = withPut(store, (key, source, options) =>
      failing
        ? Promise.reject(new OperationalError('OBJECT_STORE_FULL', 'no room; make some'))
        : store.put(key, source, options),
    );
    world.log.write(60);
    const started = world.start(flaky);
    await world.until('lag', started, () => (world.log.progress?.archiveLagMs ?? 0) > 60_000);
    expect(world.log.progress).toMatchObject({
      state: 'waiting for the object store',
      fault: 'no room; make some',
      archivedIndex: 0,
    });
    failing = false;
    await world.until('archived', started, () => world.log.progress?.archivedIndex === world.log.lastIndex);
    await world.until('told', started, () => world.log.progress?.fault === '' && world.log.progress.archiveLagMs === 0);
    await world.check();
    await world.stop(started);
  });
});

describe('a snapshotter with its own machine', () => {
  test('gives all memory of what was replaced and deleted back when it has nothing to apply', async () => {
    const begin = vi.spyOn(Machine.prototype, 'begin');
    onTestFinished(() => begin.mockRestore());
    const world = new World(freshSeed());
    for (let i = 0; i < 30; i++)
      world.log.run(0, ['ZADD', 'z', ...Array.from({ length: 100 }, (_, k) => [k, `member:${i}:${k}`]).flat()]);
    for (let i = 0; i < 5; i++) world.log.run(0, ['COPY', 'z', 'copied', 'REPLACE']);
    world.log.run(0, ['DEL', 'z', 'copied']);
    const started = world.start();
    const replayed = (): Machine | undefined =>
      (begin.mock.contexts as Machine[]).find((machine) => machine !== world.log.machine);
    await world.until('applied', started, () => replayed()?.appliedIndex === world.log.lastIndex);
    expect(replayed()?.keyspace.pendingFreeBytes).toBeGreaterThan(0);
    await world.until('freed', started, () => replayed()?.keyspace.pendingFreeBytes === 0);
    await world.stop(started);
  });

  test('a checkpoint that does not match ends it with a clear text, and nothing is published', async () => {
    const world = new World(freshSeed());
    world.log.checkpoint();
    world.log.write(10);
    world.log.checkpoint({ wrongBy: 1 });
    world.order();
    const { ended } = world.start();
    const thrown = await ended;
    expect(thrown).toBeInstanceOf(OperationalError);
    expect((thrown as Error).message).toMatch(
      /checkpoint at index \d+ has digest [0-9a-f]{16}, but replaying the log gives [0-9a-f]{16}/,
    );
    expect(world.log.published).toEqual([]);
    expect(soundSnapshots(await readCatalog(world.store, 'c'))).toEqual([]);
  });

  test('a machine in which one bit has flipped never publishes: neither a manifest nor a record, whatever comes behind it', async () => {
    for (const recovers of [false, true]) {
      const world = new World(freshSeed());
      await world.fill(40);
      const before = [...world.store.objects.keys()].filter((key) => key.includes('/snapshots/'));
      const { log } = world;
      const published = log.published.length;
      log.run(0, ['SET', 'flipped', 'value']);
      world.order();
      // The leader writes it anew behind the checkpoint at which the snapshot is cut, before the one that is to confirm
      // that.
      const asked = new Set<number>();
      const publisher: Publisher = {
        publish: (snapshot) => log.publisher.publish(snapshot),
        report: (progress) => {
          asked.add(progress.checkpointBehind);
          if (recovers && asked.size === 3) log.run(0, ['SET', 'flipped', 'anew']);
          return log.publisher.report(progress);
        },
      };
      const { ended } = world.start(world.store, publisher, { definition: { ...DEFINITION, table: flippingTable() } });
      const thrown = await ended;
      expect(thrown).toMatchObject({
        code: 'SNAPSHOT',
        message: expect.stringMatching(
          /checkpoint at index \d+ has digest [0-9a-f]{16}, but replaying the log gives [0-9a-f]{16}: the result is not the cluster's data, so it is not published.*Try again/,
        ) as string,
      });
      // It was written, and gone again with it; whoever waits hears why.
      expect(asked.size).toBe(3);
      expect([...world.store.objects.keys()].filter((key) => key.includes('/snapshots/'))).toEqual(before);
      expect(log.published.length).toBe(published);
      expect(log.progress).toMatchObject({ fault: (thrown as Error).message, checkpointBehind: 0 });
      // With a memory that holds, another begins from the last published one.
      world.order();
      const wanted = log.lastIndex;
      const again = world.start();
      await world.until('published', again, () => world.publishedIndex >= wanted);
      await world.check();
      await world.stop(again);
    }
  });
});

/** Two snapshots with writes before each; with short retention, so that things are deleted. */
async function scenario(nodes: readonly string[], seed: number, at: number, fault: Fault): Promise<number> {
  const world = new World(seed, { retention: { windowMs: 0, snapshotsMin: 1, unpublishedMs: 0 } }, nodes);
  const faults = new Faults(at, fault);
  const publisher: Publisher = {
    publish: (snapshot) => faults.step('publish', () => world.log.publisher.publish(snapshot)),
    report: (progress) => world.log.publisher.report(progress),
  };
  let started = world.start(new FaultyStore(world.store, faults), publisher);
  const again = async (): Promise<void> => {
    await world.check();
    started = world.start();
  };
  for (let round = 0; round < 2; round++) {
    world.log.write(25);
    // A few segments each round.
    const written = world.log.lastIndex;
    while (
      !(await world.until('archived', started, () => (started.snapshotter.progress()?.archivedIndex ?? 0) >= written))
    )
      await again();
    world.log.write(5);
    world.order();
    const wanted = world.log.lastIndex;
    while (!(await world.until('published', started, () => world.publishedIndex >= wanted))) await again();
  }
  const oldest = async (): Promise<number> => soundSnapshots(await readCatalog(world.store, 'c')).at(-1)?.index ?? 0;
  for (let turns = 0; turns < 2000 && (await oldest()) !== world.publishedIndex; turns++)
    await new Promise((resolve) => setImmediate(resolve));
  await world.check();
  await world.stop(started).catch(() => {});
  world.clock.close();
  return faults.steps;
}

/** Every nth step goes wrong, each in one of the ways; the steps and the ways differ from run to run. */
const FAULT_STRIDE = Number(process.env['FAULT_STRIDE'] ?? 4);

test.each(SOURCES)(
  'whichever step fails or crashes, a snapshotter that %s goes on, and all that is published holds',
  async (_, nodes) => {
    const seed = freshSeed();
    const steps = await scenario(nodes, seed, 0, 'fails');
    expect(steps).toBeGreaterThan(40);
    const random = new Prng(seed, 1);
    for (let at = 1 + random.below(FAULT_STRIDE); at <= steps; at += FAULT_STRIDE) {
      const fault = random.pick(FAULTS);
      await scenario(nodes, seed, at, fault).catch((thrown: unknown) => {
        throw new Error(`seed ${seed}, step ${at} of ${steps} ${fault}`, { cause: thrown });
      });
    }
  },
);
