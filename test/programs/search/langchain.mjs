// Uses of LangChain's two vector stores, for failover.mjs.
import { FluentRedisVectorStore, Geo, Num, RedisVectorStore, Tag, Text } from '@langchain/redis';
import { createClient } from 'redis';
import { assert } from '../lib.mjs';
import {
  ALL,
  assertClose,
  cosineOf,
  deletedIn,
  embeddings,
  KEPT,
  nearest,
  numberOf,
  ROUNDS,
  textOf,
} from './notes.mjs';

const TARGET = 8.2;
const isEven = (n) => n % 2 === 0;

/** Returns what both stores share. `notes` are those that must be left at the end. */
function searches(store, redisClient, notes, metadataOf) {
  return {
    async assertFound(n) {
      const [{ pageContent }] = await store.similaritySearch(textOf(n), 1);
      assert.equal(pageContent, textOf(n));
    },
    async assertFiltered(filter, passes) {
      const found = await store.similaritySearchWithScore(textOf(TARGET), 2 * ROUNDS, filter);
      assert.deepEqual(
        found.map(([{ pageContent, metadata }]) => [pageContent, metadata]),
        nearest(notes.filter(passes), TARGET).map((n) => [textOf(n), metadataOf(n)]),
      );
      for (const [{ pageContent }, distance] of found)
        assertClose(distance, 1 - cosineOf(numberOf(pageContent), TARGET));
    },
    async drop() {
      await store.delete({ deleteAll: true });
      assert.deepEqual(await redisClient.keys(`${store.keyPrefix}*`), []);
      await assert.rejects(store.similaritySearch(textOf(0), 1), /no such index/);
    },
  };
}

async function plain(url, indexName) {
  const redisClient = await createClient({ url }).connect();
  const store = new RedisVectorStore(embeddings, { redisClient, indexName });
  const metadataOf = (n) => ({ n, about: `some ${isEven(n) ? 'dogs' : 'cats'} here` });
  const { assertFiltered, assertFound, drop } = searches(store, redisClient, ALL, metadataOf);
  return {
    async write(n) {
      // The store makes the key from num_docs: a count that lags would overwrite a note.
      await store.addDocuments([{ pageContent: textOf(n), metadata: metadataOf(n) }]);
      await assertFound(n);
    },
    async check() {
      await assertFiltered(undefined, () => true);
      await assertFiltered(['dogs', 'birds'], isEven);
      assert.equal(await redisClient.exists(ALL.map((n) => store.keyPrefix + n)), ROUNDS);
    },
    drop,
  };
}

async function fluent(url, indexName) {
  const redisClient = await createClient({ url }).connect();
  const customSchema = [
    { name: 'kinds', type: 'tag' },
    { name: 'n', type: 'numeric', options: { sortable: true } },
    { name: 'title', type: 'text' },
    { name: 'place', type: 'geo' },
  ];
  const store = new FluentRedisVectorStore(embeddings, { redisClient, indexName, customSchema });
  // Neighbouring notes lie 111 km apart.
  const metadataOf = (n) => ({ kinds: ['pet', isEven(n) ? 'big-dog' : 'cat'], n, title: textOf(n), place: [7, n] });
  const { assertFiltered, assertFound, drop } = searches(store, redisClient, KEPT, metadataOf);
  return {
    async write(n) {
      const metadata = { ...metadataOf(n), place: `7,${n}` };
      await store.addDocuments([{ pageContent: textOf(n), metadata }], { keys: [store.keyPrefix + n] });
      if (deletedIn(n) !== undefined) await store.delete({ ids: [String(deletedIn(n))] });
      await assertFound(n);
    },
    async check() {
      await assertFiltered(undefined, () => true);
      await assertFiltered(Tag('kinds').eq(['big-dog', 'bird']).and(Num('n').gt(2)), (n) => isEven(n) && n > 2);
      await assertFiltered(Tag('kinds').ne('cat').or(Num('n').between(5, 7)), (n) => isEven(n) || n === 5 || n === 7);
      await assertFiltered(Text('title').eq('running dogs'), isEven);
      await assertFiltered(Text('title').wildcard('slee*'), (n) => !isEven(n));
      await assertFiltered(Text('title').fuzzy('runing'), isEven);
      await assertFiltered(Geo('place').within(7, 11, 150, 'km'), (n) => Math.abs(n - 11) <= 1);
    },
    drop,
  };
}

export const langchain = { plainVectors: plain, fluentVectors: fluent };
