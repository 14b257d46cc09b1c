// A log, a store and snapshotters over them, with what must hold of the store.
import { createHash } from 'node:crypto';
import { expect } from 'vitest';
import type { ObjectStore } from '../../src/base/interfaces/object-store.ts';
import type { Publisher } from '../../src/base/interfaces/publisher.ts';
import { Prng } from '../../src/base/prng.ts';
import { digestText } from '../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { readCatalog, segmentChain } from '../../src/snapshots/archive/catalog.ts';
import { loadSnapshot, soundSnapshots } from '../../src/snapshots/archive/stored-snapshot.ts';
import { readSegment } from '../../src/snapshots/format/archive-segments.ts';
import { encodeManifest } from '../../src/snapshots/format/manifest.ts';
import type { SnapshotterOptions, SnapshotterRules } from '../../src/snapshots/snapshotter/snapshotter-options.ts';
import { Snapshotter } from '../../src/snapshots/snapshotter/snapshotter.ts';
import { FastClock } from './fast-clock.ts';
import { ModelNode, nodesOf } from './live/model-nodes.ts';
import { LogModel, silentLogger, silentReport } from './log-model.ts';
import { Crash, MemoryStore } from './memory-store.ts';

export const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');
export const HOUR = 3_600_000;
const RULES: SnapshotterRules = {
  logBytes: 1e9,
  intervalMs: HOUR,
  archiveIntervalMs: 2000,
  bytesPerSecond: 1e8,
  retention: { windowMs: Infinity, snapshotsMin: 2, unpublishedMs: HOUR },
};

export interface Started {
  readonly snapshotter: Snapshotter;
  readonly ended: Promise<unknown>;
}

export class World {
  readonly clock = new FastClock();
  readonly store = new MemoryStore(() => this.clock.wallMs());
  readonly random: Prng;
  readonly log: LogModel;
  readonly rules: SnapshotterRules;
  /** Nodes that write the snapshots; none if the snapshotter replays. */
  readonly nodes: Record<string, ModelNode> = {};

  constructor(seed: number, rules: Partial<SnapshotterRules> = {}, names: readonly string[] = []) {
    this.random = new Prng(seed);
    this.log = new LogModel(this.random);
    this.rules = { ...RULES, ...rules };
    for (const name of names) this.nodes[name] = new ModelNode(this.log, this.clock);
  }

  start(
    store: ObjectStore = this.store,
    publisher: Publisher = this.log.publisher,
    more: Partial<SnapshotterOptions> = {},
  ): Started {
    const snapshotter = new Snapshotter({
      clusterId: 'c',
      store,
      publisher,
      clock: this.clock,
      logger: silentLogger,
      definition: DEFINITION,
      release: 'test',
      encryptionKeyId: null,
      sha256,
      openFeed: () => this.log.feed(),
      entropy: { uint32: () => this.random.below(0x1_0000_0000) },
      rules: this.rules,
      nodes: Object.keys(this.nodes).length > 0 ? nodesOf(this.nodes) : undefined,
      ...more,
    });
    // What it ended with, or undefined.
    return {
      snapshotter,
      ended: snapshotter.run().then(
        () => undefined,
        (thrown: unknown) => thrown,
      ),
    };
  }

  /** Until `condition`, or the snapshotter has ended; that is an error unless it crashed. Says whether it came. */
  async until(what: string, started: Started, condition: () => boolean): Promise<boolean> {
    let end: { thrown: unknown } | undefined;
    void started.ended.then((thrown) => {
      end = { thrown };
    });
    for (let turns = 0; turns < 100_000; turns++) {
      if (condition()) return true;
      if (end !== undefined) {
        if (end.thrown instanceof Crash) return false;
        throw new Error(`${what}: the snapshotter ended`, { cause: end.thrown });
      }
      await new Promise((resolve) => setImmediate(resolve));
    }
    throw new Error(`${what}: waited too long; ${JSON.stringify(this.log.progress)}`);
  }

  async stop(started: Started): Promise<void> {
    started.snapshotter.stop();
    expect(await started.ended).toBeUndefined();
  }

  get publishedIndex(): number {
    return this.log.published.at(-1)?.index ?? 0;
  }

  order(): void {
    this.log.orders = { snapshotIndexMin: this.log.lastIndex };
  }

  /** Has a snapshot of `entries` entries in the store, and behind it some more of the log. */
  async fill(entries: number): Promise<void> {
    this.log.write(entries);
    this.order();
    const started = this.start();
    await this.until('published', started, () => this.publishedIndex > 0);
    this.log.write(20);
    await this.until('archived', started, () => this.log.progress?.archivedIndex === this.log.lastIndex);
    await this.stop(started);
  }

  /** Everything that must hold of the store at any moment. */
  async check(): Promise<void> {
    const catalog = await readCatalog(this.store, 'c');
    const sound = soundSnapshots(catalog).reverse();
    for (const { manifest } of sound) {
      const machine = await loadSnapshot(this.store, manifest, { definition: DEFINITION, report: silentReport });
      expect(digestText(machine.digest())).toBe(this.log.digests[manifest.index]);
    }
    const newest = this.log.published.at(-1);
    if (newest !== undefined) {
      const found = sound.find(({ index }) => index === newest.index);
      expect(found, 'the newest published snapshot is in the store').toBeDefined();
      expect(sha256(encodeManifest(found!.manifest))).toBe(newest.manifestSha256);
      expect(newest.digest).toBe(this.log.digests[newest.index]);
    }
    const chain = segmentChain(catalog.segments, sound[0]?.index ?? 0);
    expect(chain.hasGap).toBe(false);
    expect(chain.lastIndex).toBeGreaterThanOrEqual(newest?.index ?? 0);
    for (const { key } of chain.segments) {
      const { header, entries } = await readSegment(await this.store.get(key), key);
      let index = header.firstIndex;
      for await (const entry of entries) expect(Buffer.from(entry).equals(this.log.entries[index++ - 1]!)).toBe(true);
    }
  }
}

export function withPut(store: ObjectStore, put: ObjectStore['put']): ObjectStore {
  const { location } = store;
  return {
    location,
    put,
    get: (key, options) => store.get(key, options),
    head: (key) => store.head(key),
    list: (prefix, options) => store.list(prefix, options),
    delete: (key) => store.delete(key),
    removeLeftovers: (olderThanMs) => store.removeLeftovers(olderThanMs),
    close: () => {},
  };
}
