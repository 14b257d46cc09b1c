// What is deleted, replaced or flushed is given back in pace with what is written, and counted apart until it is.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import type { Keyspace } from '../../../src/store/keyspace/keyspace.ts';
import { Harness } from '../../commands/harness.ts';
import { freshSeed } from '../../lib/seeds.ts';

const seed = freshSeed();

function fillZset(harness: Harness, key: string, members: number): void {
  for (let from = 0; from < members; from += 1000) {
    const args: (string | number)[] = ['zadd', key];
    for (let i = from; i < Math.min(members, from + 1000); i++) args.push((i * 7919) % 1000, `member:${i}`);
    harness.run(...args);
  }
}

function bytesOfKeys(keyspace: Keyspace, number: number): number {
  const db = keyspace.database(number);
  let bytes = 0;
  for (let position = 0; position < db.size; position++) bytes += keyspace.memoryUsage(db.at(position));
  return bytes;
}

describe('freeing', () => {
  test('memory does not grow while large values are replaced, without any idle time', () => {
    const harness = new Harness();
    const { keyspace } = harness;
    fillZset(harness, 'z', 5000);
    const one = keyspace.usedBytes;
    for (let i = 0; i < 30; i++) {
      expect(harness.run('copy', 'z', 'copied', 'replace')).toBe(1);
      expect(keyspace.usedBytes).toBeLessThan(3.1 * one);
      expect(keyspace.usedBytes - keyspace.pendingFreeBytes).toBeLessThan(2.1 * one);
    }
  });

  test('a large string does not wait for as many bytes of elements', () => {
    const harness = new Harness();
    fillZset(harness, 'z', 5000);
    harness.run('del', 'z');
    const waiting = harness.keyspace.pendingFreeBytes;
    harness.run('set', 'large', Buffer.alloc(17 * 1024 * 1024));
    expect(harness.keyspace.pendingFreeBytes).toBeGreaterThan(0.9 * waiting);
  });

  test('memory that waits to be freed is reported in bytes until it is', () => {
    const harness = new Harness();
    const { keyspace } = harness;
    harness.run('set', 'other', 'x');
    const before = keyspace.usedBytes;
    fillZset(harness, 'z', 20_000);
    const one = keyspace.usedBytes - before;
    harness.run('del', 'z');
    expect(keyspace.usedBytes).toBeGreaterThan(before + one / 2);
    expect(Math.abs(keyspace.usedBytes - keyspace.pendingFreeBytes - before)).toBeLessThan(1000);
    let waiting = keyspace.pendingFreeBytes;
    while (keyspace.rehashStep(5000)) {
      expect(keyspace.pendingFreeBytes).toBeLessThan(waiting);
      waiting = keyspace.pendingFreeBytes;
      expect(Math.abs(keyspace.usedBytes - waiting - before)).toBeLessThan(1000);
    }
    expect(keyspace.pendingFreeBytes).toBe(0);
    expect(Math.abs(keyspace.usedBytes - before)).toBeLessThan(100);
  });

  test.each([
    ['the best are left', 0, 2400, 2440],
    ['the worst are left', 30, -1, 3000],
    ['both ends are left', 40, -41, 2000],
    ['one is left', 1, -1, 3000],
    ['none is left', 0, -1, 1000],
  ])('most of a sorted set is taken out at once, and freed by and by: %s', (_, first, to, count) => {
    const harness = new Harness();
    const { keyspace } = harness;
    fillZset(harness, 'z', count);
    harness.run('pexpire', 'z', 1e9);
    const before = keyspace.usedBytes;
    const all = harness.run('zrange', 'z', 0, -1, 'withscores') as string[];
    const last = to < 0 ? count + to : to;
    const left = [...all.slice(0, 2 * first), ...all.slice(2 * last + 2)];
    expect(harness.run('zremrangebyrank', 'z', first, to)).toBe(last - first + 1);
    expect(keyspace.pendingFreeBytes).toBeGreaterThan(0.8 * before);
    expect(keyspace.digest()).toEqual(keyspace.digestSlow());
    expect(keyspace.database(0).keyBytes).toBe(bytesOfKeys(keyspace, 0));
    expect(harness.run('zrange', 'z', 0, -1, 'withscores')).toEqual(left);
    expect(harness.run('pttl', 'z')).toBe(left.length === 0 ? -2 : 1e9);
    for (let i = 0; i < left.length; i += 2) expect(harness.run('zrank', 'z', left[i]!)).toBe(i / 2);
    while (keyspace.rehashStep(1000));
    expect(keyspace.pendingFreeBytes).toBe(0);
    expect(keyspace.usedBytes - keyspace.database(0).keyBytes).toBeLessThan(1000);
    harness.run('zadd', 'z', 5, 'another');
    expect(harness.run('zcard', 'z')).toBe(left.length / 2 + 1);
    expect(keyspace.digest()).toEqual(keyspace.digestSlow());
  });

  test('so are the keys of a flushed database while another has some', () => {
    const harness = new Harness();
    const { keyspace } = harness;
    harness.run('set', 'other', 'x');
    const before = keyspace.usedBytes;
    harness.db = 1;
    for (let i = 0; i < 5000; i++) harness.run('set', `key:${i}`, 'x'.repeat(i % 300));
    fillZset(harness, 'z', 20_000);
    const used = keyspace.usedBytes;
    harness.run('flushdb');
    expect(keyspace.usedBytes).toBe(used);
    const live = keyspace.usedBytes - keyspace.pendingFreeBytes;
    expect(Math.abs(live - before)).toBeLessThan(0.02 * used);
    while (keyspace.rehashStep(1000));
    expect(keyspace.pendingFreeBytes).toBe(0);
    harness.db = 0;
    harness.run('flushall');
    expect(keyspace.pendingFreeBytes).toBe(0);
    expect(keyspace.usedBytes).toBe(0);
  });

  test('each database knows what its keys take, whatever is done to them', () => {
    const random = new Prng(seed);
    const harness = new Harness({ databases: 3 });
    const key = (): string => `k${random.below(40)}`;
    const text = (): string => 'v'.repeat(random.below(random.chance(0.1) ? 6000 : 90));
    const commands: (() => (string | number)[])[] = [
      () => ['set', key(), text()],
      () => ['set', key(), text(), 'px', 1e9],
      () => ['append', key(), text()],
      () => ['setrange', key(), random.below(500), text()],
      () => ['incr', key()],
      () => ['hset', key(), `f${random.below(300)}`, text()],
      () => ['hdel', key(), `f${random.below(300)}`],
      () => ['zadd', key(), random.below(100), `m${random.below(300)}`],
      () => ['zremrangebyrank', key(), 0, random.below(3)],
      () => ['expire', key(), 1e6],
      () => ['persist', key()],
      () => ['rename', key(), key()],
      () => ['copy', key(), key(), 'replace'],
      () => ['copy', key(), key(), 'db', random.below(3), 'replace'],
      () => ['move', key(), random.below(3)],
      () => ['del', key()],
      () => (random.chance(0.05) ? ['flushdb'] : ['swapdb', random.below(3), random.below(3)]),
    ];
    for (let step = 0; step < 20_000; step++) {
      harness.db = random.below(3);
      harness.run(...random.pick(commands)());
      if (random.chance(0.02)) harness.keyspace.defragStep(10_000);
      if (step % 200 !== 0) continue;
      for (let number = 0; number < 3; number++) {
        expect(harness.keyspace.database(number).keyBytes, `seed ${seed}, step ${step}, database ${number}`).toBe(
          bytesOfKeys(harness.keyspace, number),
        );
      }
    }
  });
});
