// Uses of redis-om on hashes and on JSON, for failover.mjs.
import { createClient } from 'redis';
import { Repository, Schema } from 'redis-om';
import { assert } from '../lib.mjs';
import { ascending, deletedIn, KEPT, ROUNDS, textOf } from './notes.mjs';

const FIELDS = {
  kind: { type: 'string' },
  text: { type: 'text', sortable: true },
  n: { type: 'number', sortable: true },
  isEven: { type: 'boolean' },
  day: { type: 'date' },
  place: { type: 'point' },
  labels: { type: 'string[]' },
};

const isEven = (n) => n % 2 === 0;
const dayOf = (n) => new Date(Date.UTC(2025, 0, 1 + n));
const noteOf = (n) => ({
  kind: isEven(n) ? 'big-dog' : 'cat',
  text: textOf(n),
  n,
  isEven: isEven(n),
  day: dayOf(n),
  // Neighbouring notes lie 111 km apart.
  place: { longitude: 7, latitude: n },
  labels: ['pet', `rest${n % 3}`],
});
/** Leaves out the symbols under which an entity has its id and key. */
const fieldsOf = (entity) => Object.fromEntries(Object.entries(entity));

const on = (dataStructure) => async (url, name) => {
  const notes = new Repository(new Schema(name, FIELDS, { dataStructure }), await createClient({ url }).connect());
  await notes.createIndex();
  const where = (field) => notes.search().where(field);
  const assertFinds = async (search, passes) =>
    assert.deepEqual(ascending((await search.return.all()).map(({ n }) => n)), KEPT.filter(passes), search.query);
  return {
    async write(n) {
      await notes.save(String(n), { ...noteOf(n), kind: 'draft' });
      await notes.save(String(n), noteOf(n));
      if (deletedIn(n) !== undefined) await notes.remove(String(deletedIn(n)));
      assert.deepEqual((await where('n').equals(n).return.all()).map(fieldsOf), [noteOf(n)]);
    },
    async check() {
      const sorted = await notes.search().sortDescending('n').return.all();
      assert.deepEqual(sorted.map(fieldsOf), KEPT.toReversed().map(noteOf));
      assert.deepEqual(fieldsOf(await notes.fetch('12')), noteOf(12));
      assert.equal(await notes.search().return.count(), KEPT.length);
      assert.equal(await notes.search().return.maxId('n'), String(ROUNDS - 1));
      await assertFinds(where('kind').equals('draft'), () => false);
      await assertFinds(where('kind').equals('big-dog').and('n').greaterThan(2), (n) => isEven(n) && n > 2);
      await assertFinds(
        where('isEven').false().or('labels').containsOneOf('rest0', 'none'),
        (n) => !isEven(n) || n % 3 === 0,
      );
      await assertFinds(where('day').not.before(dayOf(15)), (n) => n >= 15);
      await assertFinds(where('text').matches('run'), isEven);
      await assertFinds(where('text').matchesExactly('sleeping cats'), (n) => !isEven(n));
      await assertFinds(where('text').matches('dogz', { fuzzyMatching: true }), isEven);
      const near = where('place').inRadius((circle) => circle.origin(7, 11).radius(150).kilometers);
      await assertFinds(near, (n) => Math.abs(n - 11) <= 1);
    },
    async drop() {
      await notes.remove(KEPT.map(String));
      assert.equal(await notes.search().return.count(), 0);
      await notes.dropIndex();
    },
  };
};

export const redisOm = { omHash: on('HASH'), omJson: on('JSON') };
