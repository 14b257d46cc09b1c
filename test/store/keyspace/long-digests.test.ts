// Strings with a buffer of their own are digested by and by: the digest is the same however far that has got.
import { expect, test } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { Keyspace } from '../../../src/store/keyspace/keyspace.ts';
import type { Handle } from '../../../src/store/keyspace/types.ts';
import { BIG_BYTES } from '../../../src/store/memory/allocator.ts';

const text = (value: string): Buffer => Buffer.from(value);
const long = Buffer.alloc(BIG_BYTES + 3 * MiB + 5, 'abcdefghijk');

function make(): Keyspace {
  return new Keyspace({ databases: 2, types: DEFINITION.types, hashKey: new Uint8Array(16) });
}

function set(keyspace: Keyspace, key: string, length = long.length): Handle {
  return keyspace.database(0).setString(text(key), 0, key.length, long, 0, length, -1);
}

test.each([0, 3000])('whatever changes once %s entries of work are done', (work) => {
  const keyspace = make();
  const db = keyspace.database(0);
  const steps: (readonly [string, () => void])[] = [
    ['set', () => void set(keyspace, 'a')],
    ['a part in the middle', () => void db.setRange(db.find(text('a'), 0, 1), 7 * MiB - 3, text('other'), 0, 5)],
    ['its end', () => void db.append(db.find(text('a'), 0, 1), long, 0, 9000)],
    ['a deadline', () => void db.setExpiry(db.find(text('a'), 0, 1), 5000)],
    ['another key', () => void db.rename(db.find(text('a'), 0, 1), text('bc'), 0, 2)],
    ['another database', () => void db.moveTo(db.find(text('bc'), 0, 2), keyspace.database(1))],
    ['a short string that becomes a long one', () => void db.append(set(keyspace, 'a', BIG_BYTES - 1), long, 0, 100)],
    ['a short one in its place', () => void set(keyspace, 'a', 100)],
  ];
  for (const [what, change] of steps) {
    change();
    for (let left = work; left > 0 && keyspace.rehashStep(Math.min(left, 100)); left -= 100);
    expect({ ...keyspace.digest() }, what).toEqual({ ...keyspace.digestSlow() });
    expect(keyspace.owesDigest).toBe(false);
  }
  keyspace.flushAll();
  expect({ ...keyspace.digest() }).toEqual({ low: 0, high: 0 });
});

test('the same changes one after another, with the digest asked for at the end only', () => {
  const keyspace = make();
  const db = keyspace.database(0);
  let h = set(keyspace, 'a');
  keyspace.rehashStep(20_000);
  h = db.setRange(h, 9 * MiB, long, 0, 20_000);
  h = db.setRange(h, 11 * MiB, long, 1, 20_000);
  h = db.append(h, long, 3, 5000);
  keyspace.rehashStep(4000);
  h = db.setRange(h, 1, long, 4, 6000);
  db.copyTo(h, db, text('copy'), 0, 4);
  h = db.setExpiry(h, 77);
  expect(keyspace.owesDigest).toBe(true);
  expect({ ...keyspace.digest() }).toEqual({ ...keyspace.digestSlow() });
});
