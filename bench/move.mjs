// Measures what a move of slots costs clients: half of the keys of one shard go to another, while ioredis in cluster
// mode reads and writes all of them. Reports the longest wait for a reply, redirects included.
import { execFile } from 'node:child_process';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Cluster } from 'ioredis';
import { root } from '../scripts/prepare.mjs';
import { load, nowMs, Random, twelveDigits } from './lib/load.mjs';
import { SHARDS_PEER } from './lib/peers.mjs';
import { Client, encode } from './lib/resp.mjs';
import { fixed, printTable, record } from './lib/results.mjs';

const KEYS = 1_000_000;
const VALUE = 'v'.repeat(100);
const HALF = '8192-16383';
const CONNECTIONS = 10;
const CALLS_A_CONNECTION = 5;
const BEFORE_MS = 5000;

const keyOf = (number) => `key:${twelveDigits(number)}`;

/** Runs `work` while clients read and write. A lost key or an error reply throws. */
async function underLoad(clients, keys, work) {
  const figures = { calls: 0, longestMs: 0 };
  let isOver = false;
  const loop = async (client, random) => {
    while (!isOver) {
      const key = keyOf(random.below(keys));
      const startMs = nowMs();
      const reply = await (random.below(2) === 0 ? client.get(key) : client.set(key, VALUE));
      if (reply === null) throw new Error(`${key} is missing`);
      figures.longestMs = Math.max(figures.longestMs, nowMs() - startMs);
      figures.calls++;
    }
  };
  const loops = clients.flatMap((client, i) =>
    Array.from({ length: CALLS_A_CONNECTION }, (_, j) => loop(client, new Random(1 + i * CALLS_A_CONNECTION + j))),
  );
  const startMs = nowMs();
  try {
    await Promise.all([work().finally(() => (isOver = true)), ...loops]);
  } finally {
    isOver = true;
  }
  const seconds = (nowMs() - startMs) / 1000;
  return { seconds, rps: figures.calls / seconds, longestMs: figures.longestMs };
}

export async function benchMove(options, peers) {
  const keys = Math.ceil(KEYS * options.scale);
  const peer = await peers.start(SHARDS_PEER);
  const main = path.join(options.dist ?? path.join(root, 'dist'), 'cli/main.js');
  const words = [main, 'shards', 'move', '--to', `127.0.0.1:${peer.port}`, '--slots', HALF, '--into'];
  const move = (into) => promisify(execFile)(process.execPath, [...words, into]);
  const clients = [];
  try {
    while (!(await peer.control.call('CLUSTER', 'INFO')).includes('cluster_slots_ok:16384')) await pause(100);
    await move('s1');
    const [[, , [, port]]] = await peer.control.call('CLUSTER', 'SLOTS');
    await load({ port, count: keys, command: (i) => encode(['SET', keyOf(i), VALUE]) });
    for (let i = 0; i < CONNECTIONS; i++) clients.push(new Cluster([{ host: '127.0.0.1', port }]));
    await Promise.all(clients.map((client) => client.get(keyOf(0))));
    const before = await underLoad(clients, keys, () => pause(BEFORE_MS));
    const during = await underLoad(clients, keys, () => move('s2'));
    const sizes = [];
    for (const [, , [, leader]] of await peer.control.call('CLUSTER', 'SLOTS')) {
      const client = await Client.open(leader);
      sizes.push(await client.call('DBSIZE'));
      client.close();
    }
    if (sizes.length !== 2 || sizes[0] + sizes[1] !== keys)
      throw new Error(`the shards have ${sizes.join(' and ')} keys`);
    console.log(`${sizes[1]} of ${keys} keys moved between two shards of three nodes\n`);
    printTable(
      ['', 'seconds', 'calls a second', 'longest wait in ms'],
      Object.entries({ before, during }).map(([name, { seconds, rps, longestMs }]) => [
        `${name} the move`,
        fixed(seconds, 1),
        fixed(rps, 0),
        fixed(longestMs, 0),
      ]),
    );
    record(options, 'move', { keys, moved: sizes[1], before, during });
  } finally {
    for (const client of clients) client.disconnect();
    await peers.stop(peer);
  }
}
