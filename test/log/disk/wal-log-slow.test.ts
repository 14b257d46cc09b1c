// Appends that wait together share a sync, and the syncs of a slow disk leave the log's thread.
import * as fs from 'node:fs';
import { join } from 'node:path';
import { MessageChannel } from 'node:worker_threads';
import { describe, expect, onTestFinished, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { SyncMeter } from '../../../src/log/disk/sync-meter.ts';
import { serveWrites, writeOnPool, writeOnThread } from '../../../src/log/disk/synced-writes.ts';
import { createWalLog, openWalLog, type WalLog, type WalLogOptions } from '../../../src/log/disk/wal-log.ts';
import { appended, copyLog, sealed, segmentsOf, tempDir } from '../../lib/temp-dir.ts';

const identity = { clusterId: 'c1', incarnation: 'ab'.repeat(16) };

function open(path: string, options: Partial<WalLogOptions> = {}): WalLog {
  const log = openWalLog({ path, identity, ...options });
  onTestFinished(() => log.close());
  return log;
}

function fresh(options: Partial<WalLogOptions> = {}): { path: string; log: WalLog; reopened: () => WalLog } {
  const path = join(tempDir(), 'log');
  createWalLog(path, identity);
  return { path, log: open(path, options), reopened: () => open(copyLog(path, tempDir())) };
}

const all = (log: WalLog): Uint8Array[] => log.read(log.firstIndex, log.lastIndex, Infinity);

describe('group commit', () => {
  test('appends of one tick share a sync, with their values and the last hard state', async () => {
    const { log, reopened } = fresh();
    const entries = [1, 2, 3].map((index) => sealed(index, 1, 100));
    const meta = (name: string, value: number) => new Map([[name, Uint8Array.of(value)]]);
    await Promise.all([
      appended(log, { entries: [], hardState: { term: 1, vote: 2, commit: 0 }, meta: meta('a', 1) }),
      appended(log, { entries: entries.slice(0, 2), meta: meta('b', 2) }),
      appended(log, { entries: entries.slice(2), hardState: { term: 1, vote: 2, commit: 2 }, meta: meta('a', 3) }),
    ]);
    expect(log.syncs!.ended).toBe(1);
    const again = reopened();
    expect([all(again), again.hardState.commit, again.meta('a')![0], again.meta('b')![0]]).toEqual([entries, 2, 3, 2]);
  });

  test('an append that replaces entries, and a cut, get frames of their own', async () => {
    const { log, reopened } = fresh();
    const hardState = { term: 2, vote: 0, commit: 1 };
    const kept = [sealed(2, 2, 20), sealed(3, 2, 30)];
    const writes = [
      appended(log, { entries: [1, 2, 3].map((index) => sealed(index, 1, 10)), hardState }),
      appended(log, { entries: kept.slice(0, 1) }),
    ];
    log.cut(1);
    writes.push(appended(log, { entries: kept.slice(1) }));
    expect(all(log)).toEqual(kept);
    await Promise.all(writes);
    expect([log.syncs!.ended, all(log), all(reopened())]).toEqual([4, kept, kept]);
  });
});

describe('a slow disk', () => {
  test('holds the thread once; later appends are readable while they wait, and share the next sync', async () => {
    const gates: (() => void)[] = [];
    const { log, reopened } = fresh({
      failpoints: { syncDelayMs: 20 },
      aside: (...request) => new Promise<void>((resolve) => gates.push(resolve)).then(() => writeOnPool(...request)),
    });
    const entries = [1, 2, 3, 4].map((index) => sealed(index, 1, 100));
    await appended(log, { entries: entries.slice(0, 1) });
    expect(gates).toHaveLength(0);
    const writes = [appended(log, { entries: entries.slice(1, 2) })];
    await expect.poll(() => gates).toHaveLength(1);
    for (const entry of entries.slice(2)) {
      writes.push(appended(log, { entries: [entry] }));
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect([log.syncs!.isPending, all(log), reopened().lastIndex]).toEqual([true, entries, 1]);
    gates[0]!();
    await expect.poll(() => gates).toHaveLength(2);
    gates[1]!();
    await Promise.all(writes);
    expect([log.syncs!.ended, all(reopened())]).toEqual([3, entries]);
  });

  test('a thread of its own writes frames and slices, and passes on the code of an error', async () => {
    const { port1, port2 } = new MessageChannel();
    onTestFinished(() => port1.close());
    serveWrites(port2);
    const aside = writeOnThread(port1 as never);
    const { path, log, reopened } = fresh({ failpoints: { syncDelayMs: 30 }, aside, segmentBytes: 256 * KiB });
    const entries = [10, 700 * KiB, 700 * KiB, 9 * MiB, 10].map((bytes, i) => sealed(i + 1, 1, bytes, i + 1));
    for (const entry of entries) await appended(log, { entries: [entry] });
    expect(segmentsOf(path).length).toBeGreaterThan(2);
    expect(Buffer.concat(all(reopened())).equals(Buffer.concat(entries))).toBe(true);
    const readOnly = fs.openSync(segmentsOf(path)[0]!, 'r');
    onTestFinished(() => fs.closeSync(readOnly));
    await expect(aside(readOnly, new Uint8Array(1), 0)).rejects.toMatchObject({ code: 'EBADF', syscall: 'write' });
  });

  test('leaves a log that opens, if the process ends before any of the writes on the other thread', async () => {
    let crashes = 0;
    const { path, log, reopened } = fresh({
      failpoints: { syncDelayMs: 20 },
      segmentBytes: 64 * KiB,
      aside: async (...request) => {
        // The pool may prepare segments meanwhile.
        await expect.poll(() => fs.readdirSync(path).filter((name) => name.endsWith('.new'))).toEqual([]);
        expect(reopened().lastIndex).toBeGreaterThanOrEqual(log.lastIndex - 1);
        crashes++;
        await writeOnPool(...request);
      },
    });
    await appended(log, { entries: [sealed(1, 1, 1000 * KiB)] });
    await appended(log, { entries: [sealed(2, 1, 10)] });
    for (let index = 3; index <= 14; index++) await appended(log, { entries: [sealed(index, 1, 40 * KiB)] });
    expect(crashes).toBeGreaterThanOrEqual(10);
    expect(segmentsOf(path).length).toBeGreaterThan(2);
  });

  test('counts as fast again after a fast sync, once ten times the delay has passed', () => {
    const meter = new SyncMeter();
    const isSlowAfter = (fromMs: number, toMs: number, bytes = 0): boolean => {
      meter.begin(fromMs);
      meter.end(toMs, bytes);
      return meter.isSlow;
    };
    expect(isSlowAfter(0, 50, 4 * MiB)).toBe(false);
    expect([isSlowAfter(100, 200), isSlowAfter(1100, 1101), isSlowAfter(1200, 1201)]).toEqual([true, true, false]);
    expect([isSlowAfter(2000, 2100), isSlowAfter(90_000, 90_100)]).toEqual([true, true]);
  });
});
