// Undoes changes of keys and tables, and compares with a model of maps: values, deadlines, both orders and versions.
import { expect, test, vi } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { KeyWalk } from '../../../src/server/replicas/key-walk.ts';
import { Keyspace } from '../../../src/store/keyspace/keyspace.ts';
import { ValueType } from '../../../src/store/keyspace/types.ts';
import { VERSION_BUCKETS } from '../../../src/store/keyspace/versions.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { Driver, HASH_KEY, type ModelDatabase } from '../keyspace/model.ts';

/** Returns what the keyspace keeps beside its keys. */
const totalsOf = (keyspace: Keyspace): string =>
  JSON.stringify([
    keyspace.allDatabases.map(({ keyBytes, sizes }) => [keyBytes, sizes.binsOf(ValueType.string)]),
    Array.from({ length: VERSION_BUCKETS }, (_, bucket) => keyspace.absentVersion(bucket)),
    keyspace.largestLoadBytes,
  ]);

test.each([5, 200, 3000])('nested levels over %i keys restore what the model had', (keyCount) => {
  const seed = freshSeed();
  const driver = new Driver(seed, seed, keyCount);
  const { keyspace, local } = driver;
  const { journal } = keyspace;
  const now = (): { dbs: ModelDatabase[]; totals: string } => ({
    dbs: driver.dbs.map((db) => db.copy()),
    totals: totalsOf(keyspace),
  });
  let levels: ReturnType<typeof now>[] = [];
  const makeFinal = vi.spyOn(journal, 'makeFinal');
  for (let i = 0; i < 3 * keyCount; i++) driver.step();
  for (let round = 0; round < 150 || journal.isOpen; round++) {
    if (round < 150 && (!journal.isOpen || local.chance(0.35))) {
      levels.push(now());
      journal.begin();
    } else if (local.chance(0.5)) {
      levels.pop();
      journal.commit();
    } else {
      const { dbs, totals } = levels.pop()!;
      journal.undo();
      driver.dbs = dbs;
      driver.checkAll();
      expect(totalsOf(keyspace), `seed ${seed}`).toBe(totals);
    }
    for (let steps = local.pick([0, 1, 10, 200]); steps > 0; steps--) {
      makeFinal.mockClear();
      driver.step();
      if (makeFinal.mock.calls.length > 0) levels = levels.map(now);
    }
  }
  driver.checkAll();
  for (const db of keyspace.allDatabases) while (db.size > 0) db.remove(db.at(0));
  while (keyspace.rehashStep(10_000));
  expect(keyspace.usedBytes, `seed ${seed}`).toBe(0);
});

class Strings {
  readonly keyspace = new Keyspace({ databases: 2, types: DEFINITION.types, hashKey: HASH_KEY });
  readonly journal = this.keyspace.journal;
  readonly db = this.keyspace.database(0);

  set(key: string, length = 1): void {
    this.db.setString(Buffer.from(key), 0, key.length, Buffer.alloc(length, key), 0, length, -1);
  }

  find(key: string): number {
    return this.db.find(Buffer.from(key), 0, key.length);
  }

  get names(): string[] {
    return Array.from({ length: this.db.size }, (_, position) => this.keyspace.keyText(this.db.at(position)));
  }
}

test('a flush makes the earlier writes of all levels final, and later ones can still be undone', () => {
  const strings = new Strings();
  const { journal, keyspace } = strings;
  journal.begin();
  strings.set('outer');
  journal.begin();
  strings.set('inner');
  keyspace.database(1).clear();
  strings.set('later');
  journal.undo();
  journal.undo();
  expect(strings.names).toEqual(['outer', 'inner']);
});

test('actions wait for the outermost commit, and an undo runs its own, newest first', () => {
  const { journal } = new Strings();
  const ran: string[] = [];
  const begin = (name: string): void => {
    journal.begin();
    journal.onCommit(() => ran.push(`${name} is final`));
    journal.onUndo(() => ran.push(`${name} is undone`));
  };
  begin('a');
  begin('b');
  begin('c');
  journal.commit();
  journal.undo();
  begin('d');
  journal.commit();
  expect(ran.splice(0)).toEqual(['c is undone', 'b is undone']);
  journal.commit();
  expect(ran).toEqual(['a is final', 'd is final']);
});

test('a key costs at most its size, and creating or deleting one costs nothing', () => {
  const strings = new Strings();
  const { db, journal } = strings;
  strings.set('changed', 100 * KiB);
  strings.set('deleted', 20 * MiB);
  journal.begin();
  strings.set('new', MiB);
  db.remove(strings.find('deleted'));
  expect(journal.priceBytes).toBe(0);
  db.setRange(strings.find('changed'), 0, Buffer.from('x'), 0, 1);
  expect(journal.priceBytes).toBeGreaterThan(0);
  expect(journal.priceBytes).toBeLessThan(5 * KiB);
  for (let i = 0; i < 1000; i++) db.setRange(strings.find('changed'), 100 * i, Buffer.from('x'), 0, 1);
  expect(Math.floor(journal.priceBytes / KiB)).toBe(100);
  journal.undo();
  journal.begin();
  expect(journal.priceBytes).toBe(0);
});

test('values that the open levels have made and replaced are not held', () => {
  const strings = new Strings();
  const { journal, keyspace } = strings;
  journal.begin();
  for (let i = 0; i < 50; i++) {
    journal.begin();
    strings.set('k', MiB);
    strings.set('k', MiB);
    journal.commit();
  }
  expect(keyspace.usedBytes).toBeLessThan(2 * MiB);
});

test('a walk of all keys visits each once, although removals have moved them and were undone', () => {
  const strings = new Strings();
  const { db, journal, keyspace } = strings;
  for (let i = 0; i < 30; i++) strings.set(`k${i}`);
  const { names } = strings;
  const walk = new KeyWalk(keyspace);
  keyspace.listen(walk, true);
  const visited: string[] = [];
  for (let h = walk.nextKey(0); h !== 0; h = walk.nextKey(0)) {
    visited.push(keyspace.keyText(h));
    journal.begin();
    for (let i = 0; i < 12; i++) db.remove(db.at((i * visited.length) % db.size));
    journal.undo();
  }
  expect(visited).toEqual(names.toReversed());
});
