// The tier's file against a model: every piece is read back as it was written, whatever compaction and the disk do.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { Extents, NO_PLACE, type Piece } from '../../../src/store/tier/extents.ts';
import { Tier } from '../../../src/store/tier/tier.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { MemoryDisk } from './memory-disk.ts';

const EXTENT_BYTES = 4096;

class Model {
  readonly disk = new MemoryDisk(EXTENT_BYTES);
  readonly tier = new Tier(this.disk, 0);
  readonly pieces = new Map<number, { place: number; readonly bytes: Uint8Array }>();
  readonly extents = new Extents(this.tier, {
    placeOf: (owner) => this.pieces.get(owner)?.place ?? NO_PLACE,
    moved: (owner, place) => void (this.pieces.get(owner)!.place = place),
  });
  readonly random: Prng;

  constructor(seed = 1) {
    this.random = new Prng(seed);
  }

  /** Replaces an owner's piece. Returns false if there is no room for the new one. */
  put(owner: number, length = 200): boolean {
    this.remove(owner);
    const bytes = Uint8Array.from({ length }, () => this.random.below(256));
    const place = this.extents.append(owner, bytes, 0, length);
    if (place !== NO_PLACE) this.pieces.set(owner, { place, bytes });
    return place !== NO_PLACE;
  }

  fill(count: number): void {
    for (let owner = 1; owner <= count; owner++) expect(this.put(owner)).toBe(true);
    this.disk.settle();
  }

  remove(owner: number): void {
    const piece = this.pieces.get(owner);
    if (piece !== undefined) this.extents.free(piece.place, piece.bytes.length);
    this.pieces.delete(owner);
  }

  pieceOf(owner: number): Piece {
    const { place, bytes } = this.pieces.get(owner)!;
    return { owner, place, length: bytes.length };
  }

  expectAll(): void {
    for (const [owner, { bytes }] of this.pieces)
      expect(Buffer.compare(this.extents.readNow(this.pieceOf(owner)), bytes), `piece ${owner}`).toBe(0);
  }
}

test('reads, with and without blocking, give what was written, on a disk that fills up and fails to write', () => {
  const seed = freshSeed();
  const model = new Model(seed);
  const { disk, extents, pieces, random } = model;
  let [asked, answered] = [0, 0];
  for (let step = 0; step < 20_000; step++) {
    const owner = random.between(1, 500);
    if (random.chance(step % 5000 < 4000 ? 0.8 : 0.05)) model.put(owner, random.between(1, extents.payloadBytesMax));
    else model.remove(owner);
    if (random.chance(0.2)) disk.pending.splice(random.below(disk.pending.length + 1), 1)[0]?.();
    if (random.chance(0.02)) extents.tend();
    if (random.chance(0.002)) disk.bytesMax = random.pick([disk.usedBytes, Infinity, Infinity]);
    if (random.chance(0.002)) disk.fault = random.pick([undefined, undefined, 'write error']);
    if (random.chance(0.002)) model.expectAll();
    if (!random.chance(0.02)) continue;
    const wanted = [...pieces].filter(() => random.chance(0.1));
    asked += wanted.length;
    extents.read(
      wanted.map(([each, { bytes }]) => ({ ...model.pieceOf(each), bytes })),
      ({ bytes }, payload) => (answered += Number(Buffer.compare(payload!, bytes) === 0)),
    );
  }
  disk.settle();
  expect(answered, `seed ${seed}`).toBe(asked);
  expect(model.tier.counts.movedBytes).toBeGreaterThan(0);
});

test.each([
  ['keeps up', 1],
  ['never gets a turn', Infinity],
])('the file stays below twice its live bytes, if compaction in the background %s', (_, settleEvery) => {
  const model = new Model();
  model.fill(4000);
  for (let step = 1; step <= 20_000; step++) {
    model.put(model.random.between(1, 4000));
    if (step % settleEvery === 0) model.disk.settle();
  }
  expect(model.extents.fileBytes).toBeLessThan(2 * model.extents.liveBytes);
  model.expectAll();
});

test('a disk whose live pieces take 80 % of it goes on taking overwrites', () => {
  const model = new Model();
  model.fill(4000);
  model.tier.diskBytesMax = model.extents.liveBytes / 0.8;
  for (let step = 0; step < 20_000; step++) expect(model.put(model.random.between(1, 4000))).toBe(true);
  expect(model.extents.fileBytes).toBeLessThanOrEqual(model.tier.diskBytesMax);
});

test('the file shrinks after deletions, also if its last pieces stay', () => {
  const model = new Model();
  model.fill(4000);
  const fullBytes = model.disk.usedBytes;
  for (let owner = 1; owner <= 3600; owner++) model.remove(owner);
  for (let tick = 0; tick < 200; tick++) {
    model.extents.tend();
    model.disk.settle();
  }
  expect(model.disk.usedBytes).toBeLessThan(fullBytes / 5);
  model.expectAll();
});

test('an extent that cannot be written stays in memory, and is written later', () => {
  const model = new Model();
  model.disk.fault = 'write error';
  let owner = 1;
  for (; model.put(owner); owner++) model.disk.settle();
  expect([model.extents.isFull, model.tier.writeFailure]).toEqual([true, 'EIO: i/o error, write']);
  model.expectAll();
  model.disk.fault = undefined;
  for (let tick = 0; tick < 2; tick++) {
    model.extents.tend();
    model.disk.settle();
  }
  expect([model.put(owner), model.tier.writeFailure]).toEqual([true, undefined]);
  model.expectAll();
});

test('a reader that goes through the file in order needs few reads', () => {
  const model = new Model();
  model.fill(4000);
  const calls = [model.disk.pending.length];
  model.extents.read(
    [...model.pieces.keys()].map((owner) => model.pieceOf(owner)),
    () => undefined,
  );
  expect(model.disk.pending.length - calls[0]!).toBeLessThan(4000 / 3);
});

test.each(['forwards', 'backwards'])('a blocking reader that goes %s reads each byte about once', (way) => {
  const model = new Model();
  for (let owner = 1; owner <= 4000; owner++) model.put(owner, 20);
  model.disk.settle();
  const owners = [...model.pieces.keys()];
  for (const owner of way === 'forwards' ? owners : owners.reverse()) model.extents.readNow(model.pieceOf(owner));
  expect(model.tier.counts.readBytes).toBeLessThan(1.5 * model.extents.liveBytes);
});

test.each([
  ['damage', /the value at byte 0 is damaged/],
  ['read error', /byte 0 cannot be read: EIO/],
] as const)('%s ends the node, whoever reads', (fault, text) => {
  const model = new Model();
  model.fill(100);
  const reasons: string[] = [];
  Object.assign(model.disk, { fault, exit: (reason: string) => reasons.push(reason) });
  expect(() => model.extents.readNow(model.pieceOf(1))).toThrow(text);
  model.extents.read([model.pieceOf(1)], () => expect.unreachable());
  expect(() => model.disk.settle()).toThrow(text);
  expect(reasons).toHaveLength(2);
});

test("a lost write is noticed, although the extent's old piece has the same owner, place and length", () => {
  const model = new Model();
  model.fill(100);
  const before = model.pieceOf(1).place;
  for (let owner = 1; owner <= 100; owner++) model.remove(owner);
  model.disk.fault = 'lost writes';
  do model.put(1);
  while (model.pieceOf(1).place !== before);
  for (let owner = 2; owner <= 100; owner++) model.put(owner);
  model.disk.settle();
  expect(() => model.extents.readNow(model.pieceOf(1))).toThrow(/is damaged/);
});
