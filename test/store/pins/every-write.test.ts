// Runs every write of the command table while all keys are pinned. A write that forgets `keep` fails here.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { namesOf, Twins } from '../../snapshots/twins.ts';
import { Witness } from './witness.ts';

/** Settings under which few elements need several blocks. */
const SMALL_BLOCKS = {
  'list-max-listpack-size': 2,
  'stream-node-max-entries': 2,
  'set-max-intset-entries': 1,
  'set-max-listpack-entries': 1,
  'hash-max-listpack-entries': 1,
  'zset-max-listpack-entries': 1,
};

const pinAll = ({ keyspace }: Machine, what: string): Witness[] =>
  keyspace.allDatabases.flatMap((db) =>
    Array.from({ length: db.size }, (_, position) => new Witness(keyspace, db.at(position), what)),
  );

test('no write reaches a pinned value, and no pin changes a reply', () => {
  const called = new Set<string>();
  const changed = new Set<string>();
  for (let round = 0; round < 2 || called.size < namesOf('write').length; round++) {
    const seed = freshSeed();
    const random = new Prng(seed, 1);
    let witnesses: Witness[] = [];
    const twins = new Twins({
      seed,
      steps: 400,
      settings: round % 4 === 3 ? {} : SMALL_BLOCKS,
      sought: namesOf('write').filter((name) => !(round % 2 === 0 ? changed : called).has(name)),
      // The other machines have no pins, so their replies are the reference.
      afterStep: ([first]) => {
        // A block that one write has kept would hide that the next one forgets it.
        for (const witness of witnesses) witness.finish();
        first!.keyspace.pins.bytesMin = random.pick([0, 1000]);
        witnesses = pinAll(first!, `seed ${seed}:`);
      },
    });
    expect(twins.run()).toBeUndefined();
    for (const name of twins.called.keys()) called.add(name);
    for (const name of twins.changed.keys()) changed.add(name);
  }
  expect(changed.size).toBeGreaterThan(50);
});
