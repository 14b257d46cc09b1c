import { createClient } from 'redis';
import { createClient as createClientV5 } from 'redis-v5';
import { program, url, id, assert } from './lib.mjs';

/** Compares without prototypes: node-redis makes some of its objects without one. */
const same = (actual, expected) => assert.deepEqual(structuredClone(actual), expected);

async function documents({ json }, key) {
  assert.equal(await json.set(key, '$', { name: 'Zoë', age: 30, pets: ['cat'], home: { city: 'Bern' } }), 'OK');
  assert.equal(await json.set(key, '$', {}, { condition: 'NX' }), null);
  same(await json.numIncrBy(key, '$.age', 1.5), [31.5]);
  same(await json.arrAppend(key, '$.pets', 'dog', 'fish'), [3]);
  same(await json.arrPop(key, { path: '$.pets' }), ['fish']);
  same(await json.objKeys(key, { path: '$.home' }), [['city']]);
  assert.equal(await json.merge(key, '$', { home: { city: null, zip: 3000 } }), 'OK');
  same(await json.get(key, { path: '$..zip' }), [3000]);
  same(await json.mGet([key, `${key}:none`], '$.name'), [['Zoë'], null]);
  same(await json.type(key, { path: '$.pets' }), ['array']);
  assert.equal(await json.del(key, { path: '$.home' }), 1);
  same(await json.get(key), { name: 'Zoë', age: 31.5, pets: ['cat', 'dog'] });
}

async function searches(client, index) {
  const { ft, json } = client;
  const schema = {
    '$.text': { type: 'TEXT', AS: 'text' },
    '$.kind': { type: 'TAG', AS: 'kind' },
    '$.n': { type: 'NUMERIC', AS: 'n', SORTABLE: true },
    '$.v': { type: 'VECTOR', AS: 'v', ALGORITHM: 'HNSW', TYPE: 'FLOAT32', DIM: 2, DISTANCE_METRIC: 'L2' },
  };
  assert.equal(await ft.create(index, schema, { ON: 'JSON', PREFIX: `${index}:` }), 'OK');
  const notes = ['running dogs', 'sleeping cats', 'a dog runs'].map((text, n) => ({
    id: `${index}:${n}`,
    value: { text, kind: n === 1 ? 'cat' : 'dog', n, v: [n, 0] },
  }));
  for (const note of notes) await json.set(note.id, '$', note.value);

  const found = await ft.search(index, '@text:run @kind:{dog}', { SORTBY: { BY: 'n', DIRECTION: 'DESC' } });
  assert.equal(found.total, 2);
  same(
    found.documents.map((note) => [note.id, note.value.text]),
    [notes[2], notes[0]].map((note) => [note.id, note.value.text]),
  );
  same((await ft.searchNoContent(index, '@n:[1 1]')).documents, [notes[1].id]);
  const PARAMS = { v: Buffer.from(Float32Array.of(1.5, 0).buffer) };
  const nearest = await ft.search(index, '@kind:{dog}=>[KNN 1 @v $v AS distance]', { PARAMS, RETURN: ['distance'] });
  same(nearest.documents, [{ id: notes[2].id, value: { distance: '0.25' } }]);
  const STEPS = [
    { type: 'GROUPBY', properties: '@kind', REDUCE: { type: 'COUNT', AS: 'count' } },
    { type: 'SORTBY', BY: '@kind' },
  ];
  same((await ft.aggregate(index, '*', { STEPS })).results, [
    { kind: 'cat', count: '1' },
    { kind: 'dog', count: '2' },
  ]);
  assert.equal((await ft.info(index)).num_docs, 3);
  assert.ok([...(await ft._list())].includes(index));
  assert.equal(await ft.dropIndex(index, { DD: true }), 'OK');
  assert.equal(await client.exists(notes.map((note) => note.id)), 0);
}

await program('node-redis v5 and v6, json and ft (RESP2 and RESP3)', async () => {
  for (const [version, create] of Object.entries({ v5: createClientV5, v6: createClient }))
    for (const RESP of [2, 3]) {
      const client = await create({ url, RESP }).connect();
      const name = `${id}:${version}:${RESP}`;
      await documents(client, `${name}:person`);
      // node-redis 5 parses no search's reply in RESP3.
      if (version !== 'v5' || RESP === 2) await searches(client, `${name}:notes`);
      client.destroy();
    }
});
