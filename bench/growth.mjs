// Runs loads that could grow without bound, at N and at ten times N, against Holdfast and redis-server. Measures the
// duration, the longest wait of another client, and the server's memory at its peak and shortly after. Each load gets a
// fresh server, so that none pays for another.
import net from 'node:net';
import { loadBoard } from './lib/datasets.mjs';
import { nowMs, twelveDigits } from './lib/load.mjs';
import { residentBytes } from './lib/processes.mjs';
import { Client, Connection, encode } from './lib/resp.mjs';
import { fixed, printTable, record } from './lib/results.mjs';

const PEERS = ['redis', 'holdfast-1'];
const TIMES = [1, 10];
const MiB = 2 ** 20;
/** Pauses between the other client's commands, and between memory samples. */
const ASK_EVERY_MS = 2;
const POLL_EVERY_MS = 50;
/** Time for a server to finish freeing memory in the background. */
const AFTER_MS = 3000;
/** A load that takes longer than this is taken to hang. */
const LOAD_MS_MAX = 60_000;
const CHUNK_BYTES = 256 * 1024;
const VALUE = 'x'.repeat(100);

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const inMiB = (bytes) => (bytes === undefined ? undefined : fixed(bytes / MiB, 0));
const keyOf = (i) => `key:${twelveDigits(i)}`;

/** Yields commands 0 to count − 1 as RESP, in chunks of a few hundred KiB. */
function* chunksOf(count, command) {
  let text = '';
  for (let i = 0; i < count; i++) {
    text += command(i);
    if (text.length < CHUNK_BYTES) continue;
    yield text;
    text = '';
  }
  yield text;
}

/** Sends all chunks at once, and reads replies meanwhile. */
async function pipeline(port, chunks, replies) {
  const connection = await Connection.open(port);
  try {
    await new Promise((resolve, reject) => {
      let left = replies;
      connection.onFailure = reject;
      connection.onReply = () => {
        if (--left === 0) resolve();
      };
      for (const chunk of chunks) connection.send(chunk);
    });
  } finally {
    connection.close();
  }
}

/** Reads no reply until the kernel has taken all chunks, like a client that builds its whole pipeline first. */
async function sendThenRead(port, chunks, replyBytes) {
  const socket = net.connect({ port, host: '127.0.0.1' });
  try {
    await new Promise((resolve, reject) => {
      let left = replyBytes;
      socket.once('error', reject);
      socket.once('close', () => reject(new Error(`port ${port} closed the connection`)));
      socket.on('data', (chunk) => {
        left -= chunk.length;
        if (left <= 0) resolve();
      });
      socket.pause();
      for (const chunk of chunks) socket.write(chunk);
      socket.write('', () => socket.resume());
    });
  } finally {
    socket.removeAllListeners('close');
    socket.destroy();
  }
}

/** Writes `perSecond` keys per second for six seconds, each with a TTL of two seconds. */
async function shortLivedKeys({ port, control }, perSecond) {
  const turnMs = 50;
  const each = Math.round((perSecond * turnMs) / 1000);
  const startMs = nowMs();
  for (let turn = 0; turn < 120; turn++) {
    await pipeline(
      port,
      chunksOf(each, (i) => encode(['SET', keyOf(turn * each + i), VALUE, 'PX', '2000'])),
      each,
    );
    await pause(startMs + (turn + 1) * turnMs - nowMs());
  }
  return { keysAtEnd: await control.call('DBSIZE') };
}

async function copyReplace({ control }) {
  for (let i = 0; i < 20; i++) await control.call('COPY', 'board', 'copy', 'REPLACE');
}

async function largeString({ port, control }, bytes) {
  const chunk = Buffer.alloc(MiB, 'x');
  const whole = Array.from({ length: Math.floor(bytes / MiB) }, () => chunk);
  await pipeline(
    port,
    [`*3\r\n$3\r\nSET\r\n$5\r\nlarge\r\n$${bytes}\r\n`, ...whole, chunk.subarray(0, bytes % MiB), '\r\n'],
    1,
  );
  await control.call('DEL', 'large');
}

const CASES = [
  { name: 'short-lived keys a second', count: 2000, run: shortLivedKeys },
  { name: '20 × COPY REPLACE, members', count: 100_000, prepare: loadBoard, run: copyReplace },
  { name: 'SET and DEL of a string, bytes', count: 51 * MiB, run: largeString },
  {
    name: 'SETs in one pipeline',
    count: 100_000,
    run: ({ port }, count) =>
      pipeline(
        port,
        chunksOf(count, (i) => encode(['SET', keyOf(i), VALUE])),
        count,
      ),
  },
  {
    name: 'GETs of 1 KB, sent before a reply is read',
    count: 50_000,
    prepare: ({ control }) => control.call('SET', 'kilobyte', 'x'.repeat(1000)),
    run: ({ port }, count) =>
      sendThenRead(
        port,
        chunksOf(count, () => encode(['GET', 'kilobyte'])),
        count * '$1000\r\n\r\n'.length + count * 1000,
      ),
  },
];

/**
 * Reads continuously as a second client, and samples the server's memory. Once stopped, resolves to the longest wait
 * and the peak memory.
 */
async function watch(peer, stop) {
  const client = await Client.open(peer.port);
  let waitMsMax = 0;
  let rssBytesMax = 0;
  let checkedMs = 0;
  try {
    while (!stop.asked) {
      const startMs = nowMs();
      await client.call('GET', 'other');
      const endMs = nowMs();
      waitMsMax = Math.max(waitMsMax, endMs - startMs);
      if (endMs - checkedMs >= POLL_EVERY_MS) {
        rssBytesMax = Math.max(rssBytesMax, residentBytes(peer.pid));
        checkedMs = endMs;
      }
      await pause(ASK_EVERY_MS);
    }
  } finally {
    client.close();
  }
  return { waitMsMax, rssBytesMax };
}

/** Returns the server's resident memory, or no field if the server has exited. */
function after({ pid }) {
  try {
    return { rssBytesAfter: residentBytes(pid) };
  } catch {
    return {};
  }
}

async function measure(peers, name, { prepare, run }, count) {
  const peer = await peers.start(name);
  try {
    await prepare?.(peer, count);
    const stop = { asked: false };
    // If the server dies under the load, this client fails too. The load's own failure reports that.
    const watching = watch(peer, stop).catch(() => ({}));
    const startMs = nowMs();
    let timer;
    const late = new Promise((resolve) => (timer = setTimeout(() => resolve('late'), LOAD_MS_MAX)));
    const result = await Promise.race([run(peer, count).catch((error) => ({ failure: error.message })), late]);
    clearTimeout(timer);
    const seconds = (nowMs() - startMs) / 1000;
    // Keep watching: freeing memory and late replies also delay other clients.
    if (result !== 'late') await pause(AFTER_MS);
    stop.asked = true;
    const most = result === 'late' ? await Promise.race([watching, pause(AFTER_MS).then(() => ({}))]) : await watching;
    return {
      seconds,
      ...most,
      ...after(peer),
      ...(result === 'late' ? { failure: `no end after ${LOAD_MS_MAX / 1000} s` } : result),
    };
  } finally {
    await peers.stop(peer);
  }
}

export async function benchGrowth(options, peers) {
  const rows = [];
  for (const load of CASES) {
    for (const times of TIMES) {
      const count = Math.max(1, Math.round(load.count * options.scale * times));
      for (const peer of PEERS.filter((name) => options.peers.includes(name))) {
        rows.push({ load: load.name, peer, count, ...(await measure(peers, peer, load, count)) });
      }
    }
    process.stderr.write(`${load.name}: done\n`);
  }
  console.log(
    'wait: the longest of another client that reads every 2 ms, until 3 s after; memory: VmRSS, the most meanwhile and 3 s after\n',
  );
  printTable(
    ['load', 'peer', 'N', 'seconds', 'wait ms', 'most MiB', 'after MiB', 'keys left', ''],
    rows.map((row) => [
      row.load,
      row.peer,
      row.count,
      fixed(row.seconds),
      fixed(row.waitMsMax, 1),
      inMiB(row.rssBytesMax),
      inMiB(row.rssBytesAfter),
      row.keysAtEnd ?? '',
      row.failure ?? '',
    ]),
  );
  record(options, 'growth', { rows });
}
