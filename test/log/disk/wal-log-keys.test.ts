// A log whose keys change: encryption turned on and off, a newer key, a missing and a wrong one; and that no nonce
// comes twice.
import * as fs from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { KiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { readUint32 } from '../../../src/base/uint.ts';
import { LogKeys } from '../../../src/log/disk/log-keys.ts';
import { SurvivingLogFile } from '../../../src/log/disk/surviving-log.ts';
import { FRAME_HEADER_BYTES } from '../../../src/log/disk/wal-frame.ts';
import { createWalLog, openWalLog, type WalLog } from '../../../src/log/disk/wal-log.ts';
import { EncryptionKeys } from '../../../src/platform/encryption-keys.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { allBytes, appended, copyLog, framesIn, sealed, segmentsOf, tempDir, wipe } from '../../lib/temp-dir.ts';
import { logKeys } from './log-forms.ts';

const identity = { clusterId: 'c1', incarnation: '0123456789abcdef0123456789abcdef' };
const FORMAT_AT = 12;
const KEY_AT = 3968;

const open = (path: string, keys: LogKeys): WalLog => openWalLog({ path, identity, keys, segmentBytes: 128 * KiB });

function fresh(): string {
  const path = join(tempDir(), 'log');
  createWalLog(path, identity);
  return path;
}

async function fill(log: WalLog, count: number, bytes = 3000): Promise<void> {
  for (let i = 0; i < count; i++) {
    await appended(log, { entries: [sealed(log.lastIndex + 1, 1, bytes)] });
    await new Promise((resolve) => setImmediate(resolve));
  }
}

const trimmed = (log: WalLog): Promise<void> => expect.poll(() => log.isTrimmed).toBe(true);
const allOf = (log: WalLog): Uint8Array[] => log.read(log.firstIndex, log.lastIndex, Infinity);

/** The key that a segment's header names, read here anew; undefined where it is not encrypted. */
function keyOf(segment: string): string | undefined {
  const header = fs.readFileSync(segment).subarray(0, 4096);
  return readUint32(header, FORMAT_AT) === 4
    ? undefined
    : header.toString('latin1', KEY_AT + 1, KEY_AT + 1 + header[KEY_AT]!);
}

/** Of each encrypted entry in a segment: the salt of the key and the nonce, and where it stands. */
function noncesIn(segment: string): { nonce: string; at: number }[] {
  const bytes = fs.readFileSync(segment);
  const salt = bytes.toString('hex', KEY_AT + 64, KEY_AT + 96);
  return framesIn(segment).flatMap((frame) => {
    let at = frame + readUint32(bytes, frame + 24);
    return Array.from({ length: readUint32(bytes, frame + 28) }, (_, i) => {
      const found = { nonce: `${salt} ${bytes.toString('hex', at, at + 12)}`, at };
      at += readUint32(bytes, frame + FRAME_HEADER_BYTES + 8 * i);
      return found;
    });
  });
}

test('encryption on, off, and with newer keys, at random and with torn ends: all that was written is read, and nothing is rewritten', async () => {
  const seed = freshSeed();
  const prng = new Prng(seed);
  let path = fresh();
  const ids = ['k1'];
  const entries: Uint8Array[] = [];
  const seen = new Set<string | undefined>();
  for (let round = 0; round < 40; round++) {
    if (prng.chance(0.3)) ids.push(`k${ids.length + 1}`);
    const encrypts = prng.chance(0.7);
    const keys = logKeys(encrypts ? 'encrypted' : 'plain', ...ids);
    const before = new Map(
      segmentsOf(path)
        .slice(0, -2)
        .map((one) => [one, fs.readFileSync(one)]),
    );
    const log = open(path, keys);
    const note = `seed ${seed}, round ${round}`;
    expect(
      Buffer.compare(Buffer.concat(entries), log.lastIndex === 0 ? Buffer.alloc(0) : Buffer.concat(allOf(log))),
      note,
    ).toBe(0);
    for (let count = prng.below(12); count > 0; count--) {
      entries.push(sealed(log.lastIndex + 1, 1, prng.below(9000)));
      await appended(log, { entries: [entries.at(-1)!] });
      const active = segmentsOf(path).findLast((one) => framesIn(one).length > 0)!;
      expect(keyOf(active), note).toBe(encrypts ? ids.at(-1) : undefined);
      seen.add(keyOf(active));
      if (prng.chance(0.3)) await new Promise((resolve) => setImmediate(resolve));
    }
    await appended(log, { entries: [sealed(log.lastIndex + 1, 1, 5000)] });
    // One with nothing but a torn append may be gone; that no entry is, the next round finds.
    for (const [segment, bytes] of before)
      if (fs.existsSync(segment)) expect(fs.readFileSync(segment).equals(bytes), `${note}: ${segment}`).toBe(true);
    path = copyLog(path, tempDir());
    log.close();
    // The last append is torn, and with it now and then all that its segment has.
    const segment = segmentsOf(path).findLast((one) => framesIn(one).length > 0)!;
    const last = framesIn(segment).at(-1)!;
    wipe(segment, last + (prng.chance(0.5) ? 0 : 512), last + 4000);
  }
  expect(seen.size, `seed ${seed}`).toBeGreaterThan(3);
});

/** As the first release with encryption wrote it: one segment of format 5, with `keptEntries` in it. */
const KEPT = new URL('fixtures/encrypted-segment.gz', import.meta.url);
const keptEntries = [sealed(1, 1, 0), sealed(2, 1, 100), sealed(3, 2, 5000)];

test('an encrypted log of format 5 is read in every later release (MAKE_SEGMENT=1 writes it anew)', async () => {
  if (process.env['MAKE_SEGMENT'] !== undefined) {
    const path = fresh();
    const log = open(path, logKeys('encrypted', 'old'));
    await appended(log, { hardState: { term: 2, vote: 1, commit: 2 }, entries: keptEntries });
    await trimmed(log);
    log.close();
    fs.mkdirSync(new URL('.', KEPT), { recursive: true });
    fs.writeFileSync(KEPT, gzipSync(fs.readFileSync(join(path, '0000000002.log')), { level: 9 }));
  }
  const path = join(tempDir(), 'log');
  fs.mkdirSync(path);
  fs.writeFileSync(join(path, '0000000002.log'), gunzipSync(fs.readFileSync(KEPT)));
  const log = open(path, logKeys('encrypted', 'old', 'new'));
  expect(allOf(log)).toEqual(keptEntries);
  expect(log.hardState).toEqual({ term: 2, vote: 1, commit: 2 });
  log.close();
});

test('a segment whose only frame was torn is no place for entries of another key', async () => {
  const path = fresh();
  const plain = open(path, LogKeys.none);
  await fill(plain, 5);
  plain.close();
  const log = open(path, logKeys('encrypted', 'k1'));
  await fill(log, 1);
  const torn = copyLog(path, tempDir());
  log.close();
  const [, second = ''] = segmentsOf(torn);
  wipe(second, framesIn(second)[0]!, framesIn(second)[0]! + 512);
  const keys = logKeys('encrypted', 'k1', 'k2');
  const again = open(torn, keys);
  expect(again.lastIndex).toBe(5);
  await fill(again, 2);
  again.close();
  expect(segmentsOf(torn).slice(0, 3).map(keyOf)).toEqual([undefined, 'k1', 'k2']);
  expect(open(torn, keys).lastIndex).toBe(7);
});

test("without the right key a log is refused by that key's name, and stays as it is", async () => {
  const written = fresh();
  const plain = open(written, LogKeys.none);
  await fill(plain, 5);
  plain.close();
  const log = open(written, logKeys('encrypted', '2026-01'));
  await fill(log, 60);
  log.close();
  // Where no thread of that log still has something to do.
  const path = copyLog(written, tempDir());
  const before = allBytes(path);
  const wrong = new EncryptionKeys(`2026-01 ${'7'.repeat(64)}`, '/etc/keys');
  const refusals: [LogKeys, RegExp][] = [
    [LogKeys.none, /0000000002\.log is encrypted with key "2026-01", but no key file is set/],
    [
      logKeys('encrypted', '2026-02'),
      /is encrypted with key "2026-01", which is not in keys\.txt \(it has "2026-02"\); add the line/,
    ],
    [
      new LogKeys(() => wrong, true),
      /is encrypted with key "2026-01", but \/etc\/keys has a different key under that id/,
    ],
  ];
  for (const [keys, message] of refusals) {
    const refusal = expect.objectContaining({
      code: 'ENCRYPTION_KEY',
      message: expect.stringMatching(message) as string,
    }) as Error;
    expect(() => open(path, keys)).toThrow(refusal);
    // Nor is the part before it taken for all that there is.
    expect(() => new SurvivingLogFile(path, keys)).toThrow(refusal);
    expect(allBytes(path).equals(before)).toBe(true);
  }
  const surviving = new SurvivingLogFile(path, logKeys('plain', '2026-01'));
  expect([surviving.lastIndex, surviving.damage]).toEqual([65, undefined]);
  surviving.close();
  expect(open(path, logKeys('plain', '2026-01', '2026-02')).lastIndex).toBe(65);
});

test('no nonce comes twice with a key: in a tail that is written again, in copies of one log, in recycled segments', async () => {
  const keys = logKeys('encrypted');
  const path = fresh();
  const first = open(path, keys);
  await fill(first, 10);
  const nonces = new Map<string, Buffer>();
  let sameAt = 0;
  const note = (dir: string): void => {
    for (const segment of segmentsOf(dir).filter((one) => keyOf(one) !== undefined)) {
      const bytes = fs.readFileSync(segment);
      for (const { nonce, at } of noncesIn(segment)) {
        const stored = bytes.subarray(at, at + 100);
        const other = nonces.get(nonce);
        if (other !== undefined) expect(other.equals(stored), `nonce ${nonce}`).toBe(true);
        else nonces.set(nonce, Buffer.from(stored));
      }
    }
  };
  // As a disk that was copied, or put back to an earlier state: the same place, other entries.
  for (let copy = 0; copy < 20; copy++) {
    const again = copyLog(path, tempDir());
    const log = open(again, keys);
    await appended(log, { entries: [sealed(11, 2, 3000, copy + 1)] });
    log.close();
    const before = nonces.size;
    note(again);
    sameAt += nonces.size - before;
  }
  expect(sameAt).toBe(10 + 20);
  for (let round = 0; round < 6; round++) {
    await fill(first, 60);
    note(path);
    first.cut(first.lastIndex);
    await trimmed(first);
  }
  expect(fs.readdirSync(path).filter((name) => name.endsWith('.blank')).length).toBeGreaterThan(0);
  first.close();
  expect(nonces.size).toBeGreaterThan(300);
});

test('entries written in the clear are gone with the cut, and come back in no segment or spare', async () => {
  const path = fresh();
  const plain = open(path, LogKeys.none);
  await fill(plain, 200);
  plain.cut(150);
  await trimmed(plain);
  plain.close();
  const text = Buffer.alloc(200, 180);
  expect(allBytes(path).includes(text)).toBe(true);
  const log = open(path, logKeys('encrypted'));
  await fill(log, 20);
  log.cut(log.lastIndex);
  await fill(log, 100);
  await trimmed(log);
  log.close();
  for (let index = 1; index <= log.lastIndex; index++)
    expect(allBytes(path).includes(Buffer.alloc(50, index & 0xff || 1)), `entry ${index}`).toBe(false);
});
