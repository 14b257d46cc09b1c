// Uses of LangGraph's two savers and its store, for failover.mjs.
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { ShallowRedisSaver } from '@langchain/langgraph-checkpoint-redis/shallow';
import { RedisStore } from '@langchain/langgraph-checkpoint-redis/store';
import { assert } from '../lib.mjs';
import {
  ALL,
  ascending,
  assertClose,
  cosineOf,
  deletedIn,
  DIMENSIONS,
  embeddings,
  KEPT,
  nearest,
  ROUNDS,
  textOf,
} from './notes.mjs';

const LAST = ROUNDS - 1;
/** In minutes. Each write also sets a TTL, which never passes. */
const TTL = { defaultTTL: 600 };

const idOf = (n) => `1f000000-0000-6000-8000-${String(n).padStart(12, '0')}`;
const checkpointOf = (n) => ({
  v: 4,
  id: idOf(n),
  ts: new Date(1000 * n).toISOString(),
  // Only `messages` changes, so the full saver must find `profile` in the blob of the first round.
  channel_values: { messages: [textOf(n), 'a "quote", a \\ and 🐕\n'], profile: { height: 1.8, pets: [], car: null } },
  channel_versions: { messages: n + 1, profile: 1 },
  versions_seen: {},
});
const writesOf = (n) => [
  ['messages', { text: textOf(n) }],
  ['count', n],
];
const pendingOf = (n) => writesOf(n).map((write) => ['task-1', ...write]);

async function listOf(saver, config, options) {
  const tuples = [];
  for await (const tuple of saver.list(config, { limit: 2 * ROUNDS, ...options })) tuples.push(tuple);
  return tuples;
}

/** Returns what both savers share. `list` without a thread searches the index in both. */
function checkpoints(saver, name) {
  const configOf = (n) => ({
    configurable: { thread_id: `thread-${name}`, checkpoint_ns: '', ...(n >= 0 && { checkpoint_id: idOf(n) }) },
  });
  const thread = configOf(-1);
  const steps = async (filter) =>
    ascending((await listOf(saver, {}, { filter: { source: name, ...filter } })).map(({ metadata }) => metadata.step));
  return {
    thread,
    steps,
    async write(n) {
      const changed = n === 0 ? checkpointOf(n).channel_versions : { messages: n + 1 };
      const config = await saver.put(configOf(n - 1), checkpointOf(n), { source: name, step: n, parents: {} }, changed);
      await saver.putWrites(config, writesOf(n), 'task-1');
      assert.deepEqual(await steps({ step: n }), [n]);
    },
    assertTuple({ checkpoint, parentConfig, pendingWrites }, n) {
      assert.deepEqual(checkpoint, checkpointOf(n));
      assert.deepEqual(parentConfig, n === 0 ? undefined : configOf(n - 1));
      assert.deepEqual(pendingWrites, pendingOf(n));
    },
    async drop() {
      await saver.deleteThread(thread.configurable.thread_id);
      assert.equal(await saver.getTuple(thread), undefined);
      assert.deepEqual(await steps(), []);
    },
  };
}

async function full(url, name) {
  const saver = await RedisSaver.fromUrl(url, TTL);
  const { assertTuple, drop, thread, write } = checkpoints(saver, name);
  async function check() {
    assertTuple(await saver.getTuple(thread), LAST);
    // The saver sorts by its clock's milliseconds, which two checkpoints may share.
    const history = (await listOf(saver, thread)).sort((a, b) => a.metadata.step - b.metadata.step);
    assert.equal(history.length, ROUNDS);
    for (const n of ALL) assertTuple(history[n], n);
    const earlier = await listOf(saver, thread, { before: history[3].config });
    assert.deepEqual(ascending(earlier.map(({ metadata }) => metadata.step)), [0, 1, 2]);
  }
  return { write, check, drop };
}

async function shallow(url, name) {
  const saver = await ShallowRedisSaver.fromUrl(url, TTL);
  const { assertTuple, drop, steps, thread, write } = checkpoints(saver, name);
  async function check() {
    assertTuple(await saver.getTuple(thread), LAST);
    assert.deepEqual(await steps(), [LAST]);
  }
  return { write, check, drop };
}

async function store(url, name) {
  const items = await RedisStore.fromConnString(url, { index: { dims: DIMENSIONS, embed: embeddings }, ttl: TTL });
  const namespace = [name, 'notes'];
  const keyOf = (n) => `note-${n}`;
  const valueOf = (n) => ({ text: textOf(n), n });
  const found = async (options) =>
    (await items.search([name], { limit: 2 * ROUNDS, ...options })).map(({ value }) => value.n);
  return {
    async write(n) {
      // The second put must find the first by a search, or both stay.
      await items.put(namespace, keyOf(n), { text: textOf(n), n: -1 });
      await items.put(namespace, keyOf(n), valueOf(n));
      if (deletedIn(n) !== undefined) await items.delete(namespace, keyOf(deletedIn(n)));
      assert.deepEqual(await found({ query: textOf(n), limit: 1 }), [n]);
    },
    async check() {
      for (const n of ALL)
        assert.deepEqual((await items.get(namespace, keyOf(n)))?.value, KEPT.includes(n) ? valueOf(n) : undefined);
      assert.deepEqual(ascending(await found()), KEPT);
      assert.deepEqual(ascending(await found({ filter: { n: { $lt: 5 } } })), [0, 1, 2, 4]);
      assert.deepEqual(ascending(await found({ query: textOf(0) })), KEPT);
      const similar = await items.search([name], { query: textOf(8.2), limit: 3 });
      // The store asks for no SORTBY, so the order is open.
      assert.deepEqual(ascending(similar.map(({ value }) => value.n)), ascending(nearest(KEPT, 8.2).slice(0, 3)));
      for (const { score, value } of similar) assertClose(score, (1 + cosineOf(value.n, 8.2)) / 2);
      assert.deepEqual(await items.listNamespaces({ prefix: [name] }), [namespace]);
      assert.equal((await items.getStatistics()).indexInfo.indexName, 'store');
    },
    async drop() {
      await items.batch(KEPT.map((n) => ({ namespace, key: keyOf(n), value: null })));
      assert.deepEqual(await found(), []);
    },
  };
}

export const langgraph = { fullSaver: full, shallowSaver: shallow, graphStore: store };
