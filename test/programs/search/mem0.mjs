// Uses of mem0 with its Redis store and its Valkey store, for failover.mjs.
import { Memory } from 'mem0ai/oss';
import { assert } from '../lib.mjs';
import { assertClose, cosineOf, deletedIn, DIMENSIONS, embeddings, KEPT, nearest, numberOf, ROUNDS } from './notes.mjs';

const TARGET = 8.2;
const OWNER = 'ann-1@example.org';

/**
 * Returns a text in which mem0 finds no phrase. It would store phrases in a second collection, whose keys match the
 * prefix of the Valkey store's first index too, and would then return them as notes.
 */
const textOf = (n) => `note ${n}`;

const on = (provider, urlOption) => async (url, collectionName) => {
  const memory = new Memory({
    vectorStore: {
      provider,
      config: { [urlOption]: url, collectionName, embeddingModelDims: DIMENSIONS, dimension: DIMENSIONS },
    },
    embedder: { provider: 'langchain', config: { model: embeddings } },
    llm: { provider: 'langchain', config: { model: { invoke: () => assert.fail('no note needs a language model') } } },
    disableHistory: true,
  });
  const ids = [];
  const add = async (text, userId, metadata) =>
    (await memory.add(text, { userId, metadata, infer: false })).results[0].id;
  const search = async (n, topK) => (await memory.search(textOf(n), { filters: { user_id: OWNER }, topK })).results;
  const allOf = async (userId) => (await memory.getAll({ filters: { user_id: userId }, topK: 2 * ROUNDS })).results;
  return {
    async write(n) {
      // The draft lies elsewhere, so the update must move its vector.
      ids[n] = await add(textOf(-1 - n), OWNER, { n });
      await memory.update(ids[n], textOf(n));
      if (n === 0) await add(textOf(TARGET), 'bob');
      if (deletedIn(n) !== undefined) await memory.delete(ids[deletedIn(n)]);
      assert.equal((await search(n, 1))[0].id, ids[n]);
    },
    async check() {
      const found = await search(TARGET, 2 * ROUNDS);
      assert.deepEqual(
        found.map(({ memory: text, metadata }) => [text, metadata.n]),
        nearest(KEPT, TARGET).map((n) => [textOf(n), n]),
      );
      for (const { memory: text, score } of found) assertClose(score, cosineOf(numberOf(text), TARGET));
      const idsOf = (results) => results.map(({ id }) => id).sort();
      assert.deepEqual(idsOf(await allOf(OWNER)), idsOf(found));
      assert.equal((await memory.get(found[0].id)).memory, found[0].memory);
    },
    async drop() {
      await memory.deleteAll({ userId: OWNER });
      assert.deepEqual(await allOf(OWNER), []);
      assert.equal((await allOf('bob')).length, 1);
    },
  };
};

export const mem0 = {
  mem0Redis: on('redis', 'redisUrl'),
  mem0Valkey: on('valkey', 'valkeyUrl'),
};
