// Up to which snapshot a witness may cut its log. n1 and n2 have the data.
import { expect, test } from 'vitest';
import { SnapshotHolders } from '../../../src/log/consensus/snapshot-holders.ts';

class LogMember {
  voters = [1, 2];
  readonly #meta = new Map<string, Uint8Array>();
  holders = this.#start();

  #start(): SnapshotHolders {
    return new SnapshotHolders({
      store: { meta: (name) => this.#meta.get(name) },
      holders: () => this.voters,
      persist: (meta) => meta.forEach((value, name) => this.#meta.set(name, value)),
    });
  }

  restart(): void {
    this.holders = this.#start();
  }

  /** Returns the index of the chosen snapshot afterwards. */
  receives(from: number, index: number, isInStore: boolean, indexMax = Infinity): number | undefined {
    this.holders.receive(from, { index, term: 1, reference: Buffer.from(`s${index}`), isInStore }, indexMax);
    return this.holders.chosen?.index;
  }
}

test('[all-hold-snapshot] snapshots on their own disks count once every member with data has them', () => {
  const member = new LogMember();
  expect([member.receives(1, 10, false), member.holders.laggard]).toEqual([undefined, 2]);
  expect([member.receives(2, 10, false), member.holders.laggard]).toEqual([10, 0]);
  expect([member.receives(1, 30, false), member.holders.laggard]).toEqual([10, 2]);
  expect(member.receives(2, 20, false)).toBe(20);
});

test('[chosen-stored] a member that is away holds the log after a restart too, until it is removed', () => {
  const member = new LogMember();
  for (const from of [1, 2]) member.receives(from, 10, false);
  member.restart();
  expect(member.holders.chosen).toEqual({ index: 10, term: 1, reference: Buffer.from('s10') });
  expect(member.receives(1, 20, false)).toBe(10);
  member.voters = [1];
  expect(member.receives(1, 20, false)).toBe(20);
});

test('[store-proved-shared] a single report suffices once all have found the same snapshot in their store', () => {
  const member = new LogMember();
  for (const from of [1, 2]) member.receives(from, 10, true);
  member.restart();
  expect([member.receives(1, 20, true), member.holders.laggard]).toEqual([20, 0]);
  // This one came from a peer while the store was down.
  expect(member.receives(1, 30, false)).toBe(20);
  member.voters = [1, 2, 4];
  expect(member.receives(1, 40, true)).toBe(20);
});

test('[store-proved-shared] stores that each hold only their own snapshots are not shared', () => {
  const member = new LogMember();
  member.receives(1, 10, true);
  member.receives(2, 10, false);
  member.receives(2, 20, true);
  expect(member.receives(2, 30, true)).toBe(10);
});

test('a snapshot beyond the committed log waits', () => {
  const member = new LogMember();
  member.receives(1, 10, false, 9);
  expect(member.receives(2, 10, false, 9)).toBeUndefined();
  expect(member.receives(2, 10, false, 10)).toBe(10);
});

test('members of two releases, whose references to one snapshot differ, still show that they share a store', () => {
  const member = new LogMember();
  member.holders.receive(
    1,
    { index: 10, term: 1, reference: Buffer.from('s10 and digest'), isInStore: true },
    Infinity,
  );
  member.receives(2, 10, true);
  expect(member.receives(1, 20, true)).toBe(20);
});

test('[store-proved-shared] stores in which the members have found different snapshots are not shared', () => {
  const member = new LogMember();
  member.receives(1, 10, true);
  member.receives(2, 20, true);
  expect(member.receives(2, 30, true)).toBe(10);
});

test('[chosen-stored] an older snapshot does not replace the chosen one, up to which the log may be cut', () => {
  const member = new LogMember();
  for (const from of [1, 2]) member.receives(from, 20, false);
  expect(member.receives(2, 10, false)).toBe(20);
});
