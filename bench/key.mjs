// Measures how long `holdfast key restore` takes to bring back one deleted key, beside the running node. The cost is
// the snapshot before the deletion and the log from there to the deletion, so both ends of that range are measured.
import { expectCount, loadStrings, stringOf } from './lib/datasets.mjs';
import { load, Random } from './lib/load.mjs';
import { Workplace } from './lib/lone.mjs';
import { fixed, printTable, record } from './lib/results.mjs';

const KEYS = 1_000_000;
const WRITES = 5_000_000;
const SECONDS_MAX = 60;

export async function benchKey(options) {
  const [keys, writes] = [KEYS, WRITES].map((count) => Math.max(1000, Math.round(count * options.scale)));
  const place = new Workplace(options, (keys + writes) * 500 + 1e9);
  try {
    const node = place.holdfast('holdfast');
    await node.start({ snapshotter: true });
    process.stderr.write(`loading ${keys} keys\n`);
    await loadStrings(node, keys);
    await node.control.call('MSET', 'early', 'e'.repeat(100), 'late', 'l'.repeat(100));
    await node.untilFollowed();
    await node.takeSnapshot();
    const earlyMs = await remove(node, 'early');
    process.stderr.write(`writing ${writes} times\n`);
    const random = new Random(7);
    await load({ port: node.port, count: writes, command: () => stringOf(random.below(keys)) });
    const lateMs = await remove(node, 'late');
    await node.untilFollowed();
    const seconds = {
      'deleted after the snapshot, before the writes': await bringBack(node, 'early', earlyMs),
      'deleted after the writes, which are replayed': await bringBack(node, 'late', lateMs),
    };
    await expectCount(node, keys + 2, 'DBSIZE');
    console.log(`${keys} keys of 20 B with 100 B, a snapshot, ${writes} writes; to be at most ${SECONDS_MAX} s\n`);
    printTable(
      ['the key was', '', 'back after s'],
      Object.entries(seconds).map(([name, value]) => [name, '', fixed(value)]),
    );
    record(options, 'key', { keys, writes, seconds });
  } finally {
    await place.close();
  }
}

/** Deletes the key, and returns a time at which it existed. */
async function remove(node, key) {
  const existedMs = Date.now();
  while (Date.now() <= existedMs + 50) await expectCount(node, 100, 'STRLEN', key);
  await expectCount(node, 1, 'DEL', key);
  return existedMs;
}

/** Returns the seconds that the whole command takes. */
async function bringBack(node, key, atMs) {
  const startedMs = performance.now();
  const at = new Date(atMs).toISOString();
  node.run(['key', 'restore', key, '--at', at, '--store', node.objects, '--to', `127.0.0.1:${node.port}`]);
  const seconds = (performance.now() - startedMs) / 1000;
  await expectCount(node, 100, 'STRLEN', key);
  return seconds;
}
