import { expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { createRing, FRAME_BYTES_MAX, FrameReader, FrameWriter } from '../../src/platform/frame-ring.ts';
import { freshSeed } from '../lib/seeds.ts';

test('frames of all sizes come in order and whole, and none is lost where the ring is full', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const memory = createRing(2 ** 20);
  const [writer, reader] = [new FrameWriter(memory), new FrameReader(memory)];
  const source = new Uint8Array(FRAME_BYTES_MAX).map((_, i) => (i * 7) & 0xff);
  const target = new Uint8Array(FRAME_BYTES_MAX);
  const sent: { kind: number; from: number; to: number }[] = [];
  let [received, refused] = [0, 0];
  const readOne = (): boolean => {
    if (!reader.next()) return false;
    const { kind, from, to } = sent[received]!;
    reader.copyTo(target);
    const length = reader.end - reader.start;
    expect([reader.kind, reader.connection, length], `seed ${seed}, frame ${received}`).toEqual([
      kind,
      received,
      to - from,
    ]);
    expect(
      Buffer.compare(target.subarray(0, length), source.subarray(from, to)),
      `seed ${seed}, frame ${received}`,
    ).toBe(0);
    reader.release();
    received++;
    return true;
  };
  for (let turn = 0; turn < 3000; turn++) {
    for (let i = random.below(12); i > 0; i--) {
      const [kind, from] = [random.between(1, 255), random.below(100)];
      const to = from + random.pick([0, 1, 7, 8, 60, 256, 257, 5000, FRAME_BYTES_MAX - 100]);
      if (writer.write(kind, sent.length, source, from, to)) sent.push({ kind, from, to });
      else refused++;
    }
    for (let i = random.below(12); i > 0; i--) if (!readOne()) break;
  }
  while (readOne());
  expect(received).toBe(sent.length);
  expect(refused, 'it was full now and then').toBeGreaterThan(0);
});

test('a reader that sleeps is woken once, and not where there is a frame already', () => {
  const memory = createRing(2 ** 20);
  const [writer, reader] = [new FrameWriter(memory), new FrameReader(memory)];
  const byte = Uint8Array.of(1);
  expect(writer.mustWake()).toBe(false);
  expect(reader.sleep()).toBe(true);
  writer.write(1, 1, byte, 0, 1);
  expect([writer.mustWake(), writer.mustWake()]).toEqual([true, false]);
  expect(reader.sleep()).toBe(false);
  expect(writer.mustWake()).toBe(false);
  expect(reader.givesRoom()).toBe(false);
  writer.askForRoom();
  expect([reader.givesRoom(), reader.givesRoom()]).toEqual([true, false]);
});
