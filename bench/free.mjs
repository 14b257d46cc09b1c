// Removes large values of every type in every possible way while other clients read and write. Measures the longest
// wait of a client from the command until all memory is freed. Each value is a copy of one that is loaded once; the
// copying is not measured.
import { MEMORY_CASES } from './lib/datasets.mjs';
import { closedLoop, longestWait, nowMs, readsAndWrites } from './lib/load.mjs';
import { callUnread } from './lib/resp.mjs';
import { fixed, printTable, record } from './lib/results.mjs';

const CLIENTS = 4;
const KEYS = 10_000;
const VICTIM = 'victim';
const REST_MS = 1000;
/** Time to keep measuring after the reply: freeing in the background can still delay clients. */
const AFTER_MS = 3000;

const VALUES = [
  { type: 'hash', from: 'hash of 5 M', key: 'hash' },
  { type: 'list', from: 'list of 5 M', key: 'value', trim: ['LTRIM', VICTIM, '0', '0'] },
  { type: 'set', from: 'set of 5 M', key: 'value', trim: ['SPOP', VICTIM, '4000000'] },
  { type: 'sorted set', from: 'sorted set of 5 M', key: 'board', trim: ['ZREMRANGEBYRANK', VICTIM, '1', '-1'] },
  { type: 'stream', from: 'stream of 2 M', key: 'stream', trim: ['XTRIM', VICTIM, 'MAXLEN', '1'] },
];
const WAYS = [
  { name: 'DEL', command: ['DEL', VICTIM] },
  { name: 'UNLINK', command: ['UNLINK', VICTIM] },
  { name: 'SET over it', command: ['SET', VICTIM, 'x'] },
  { name: 'RENAME over it', command: ['RENAME', 'other', VICTIM] },
  { name: 'expiry', command: ['PEXPIRE', VICTIM, '1'] },
];
/** FLUSHALL runs last, because it also removes the value that the other cases copy. */
const FLUSH = { name: 'FLUSHALL', command: ['FLUSHALL'] };

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

async function measure(peer, key, command) {
  const { control } = peer;
  await control.call('DEL', VICTIM);
  await control.call('COPY', key, VICTIM);
  await control.call('SET', 'other', 'x');
  const trips = [];
  const stop = { asked: false };
  const running = closedLoop({
    port: peer.port,
    clients: CLIENTS,
    stop,
    first: readsAndWrites(KEYS, 'x'),
    onDone: (startMs, endMs) => trips.push({ startMs, endMs }),
  });
  try {
    await Promise.race([pause(2 * REST_MS), running]);
    await peer.resetStalls();
    const askedMs = nowMs();
    await callUnread(peer.port, command);
    const replyMs = nowMs() - askedMs;
    await pause(AFTER_MS);
    const stalls = await peer.stalls();
    return {
      replyMs,
      waitMsMax: longestWait(trips, askedMs, askedMs + AFTER_MS),
      quietWaitMsMax: longestWait(trips, askedMs - REST_MS, askedMs - 1),
      ...(stalls === undefined
        ? {}
        : { engineStallMsMax: stalls.engineMs, engineOwnMsMax: stalls.ownMs, machineMsMax: stalls.machineMs }),
    };
  } finally {
    stop.asked = true;
    await running;
  }
}

export async function benchFree(options, peers) {
  const cases = [];
  for (const name of options.peers) {
    for (const { type, from, key, trim } of VALUES.filter((value) => value.type.includes(options.case))) {
      const peer = await peers.start(name, { watchStalls: true, attributeStalls: true });
      try {
        const dataset = MEMORY_CASES.find((each) => each.name === from);
        const count = Math.max(1000, Math.round(dataset.count * options.scale));
        await dataset.load(peer, count);
        const ways = [...WAYS, ...(trim === undefined ? [] : [{ name: trim[0], command: trim }]), FLUSH];
        for (const { name: way, command } of ways) {
          const waits = await peer.checked(() => measure(peer, key, command));
          cases.push({ peer: name, type, way, count, ...waits });
          process.stderr.write(`${name} ${type} ${way}: ${JSON.stringify(waits)}\n`);
        }
      } finally {
        await peers.stop(peer);
      }
    }
  }
  console.log(
    `large values go while ${CLIENTS} clients GET and SET; longest wait of any of them to ${AFTER_MS / 1000} s after, ms\n`,
  );
  printTable(
    ['value', 'peer', 'goes by', 'its reply', 'a second before', 'from then on', 'engine stall', 'own', 'machine'],
    cases.map((row) => [
      `${row.type} of ${row.count}`,
      row.peer,
      row.way,
      fixed(row.replyMs, 1),
      fixed(row.quietWaitMsMax, 1),
      fixed(row.waitMsMax, 1),
      fixed(row.engineStallMsMax, 1),
      fixed(row.engineOwnMsMax, 1),
      fixed(row.machineMsMax, 1),
    ]),
  );
  record(options, 'free', { cases });
}
