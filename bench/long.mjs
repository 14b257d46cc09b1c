// Measures commands that read all or much of a large value. The figure is the CPU time of the thread that answers
// clients, which is how long other clients wait. On a busy machine it is steadier than the time to the reply.
import { MEMORY_CASES } from './lib/datasets.mjs';
import { threadSeconds } from './lib/processes.mjs';
import { callUnread } from './lib/resp.mjs';
import { fixed, printTable, record } from './lib/results.mjs';

const ELEMENTS = 1_000_000;
const VICTIM = 'victim';
const SETTLE_MS = 500;

/**
 * The cases. `on` is the loaded key. `reads` leave it unchanged, and each of `writes` works on a copy. `half` stands
 * for half the number of elements.
 */
const VALUES = [
  {
    type: 'list',
    from: 'list of 5 M',
    on: 'value',
    reads: [['LRANGE', 0, -1], ['LINDEX', 'half'], ['LPOS', 'none'], ['SORT', 'ALPHA', 'LIMIT', 0, 10], ['DUMP']],
    writes: [
      ['LINSERT', 'BEFORE', 'none', 'x'],
      ['LREM', 0, 'none'],
      ['LTRIM', 'half', -1],
      ['LPOP', 'half'],
    ],
  },
  { type: 'hash', from: 'hash of 5 M', on: 'hash', reads: [['HGETALL'], ['HKEYS'], ['DUMP']], writes: [] },
  {
    type: 'set',
    from: 'set of 5 M',
    on: 'value',
    reads: [['SMEMBERS'], ['DUMP']],
    writes: [
      ['SPOP', 'half'],
      ['SUNIONSTORE', 'value'],
      ['SDIFFSTORE', 'value', 'none'],
      ['SINTERSTORE', 'value'],
    ],
  },
  {
    type: 'sorted set',
    from: 'sorted set of 5 M',
    on: 'board',
    reads: [['ZRANGE', 0, -1], ['DUMP']],
    writes: [
      ['ZREMRANGEBYRANK', 0, 'half'],
      ['ZPOPMIN', 'half'],
      ['ZUNIONSTORE', 1, 'board'],
      ['ZRANGESTORE', 'board', 0, -1],
    ],
  },
  {
    type: 'stream',
    from: 'stream of 2 M',
    on: 'stream',
    reads: [['XRANGE', '-', '+'], ['DUMP']],
    writes: [['XTRIM', 'MAXLEN', 'half']],
  },
  { type: 'keys', from: '5 M strings', on: undefined, reads: [['KEYS', '*x']], writes: [] },
];

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Returns the main thread's CPU time for the command, in ms. Without other clients its other work is negligible. */
async function costOf(peer, words) {
  await pause(SETTLE_MS);
  const before = threadSeconds(peer.pid, peer.pid);
  await callUnread(peer.port, words.map(String));
  return (threadSeconds(peer.pid, peer.pid) - before) * 1000;
}

async function measure(peer, { from, on, reads, writes }, count) {
  await MEMORY_CASES.find(({ name }) => name === from).load(peer, count);
  const costs = {};
  const filled = ([name, ...rest], key) => [
    name,
    ...(key === undefined ? [] : [key]),
    ...rest.map((word) => (word === 'half' ? Math.floor(count / 2) : word)),
  ];
  for (const command of reads) costs[command.join(' ')] = await costOf(peer, filled(command, on));
  if (on !== undefined) costs['COPY'] = await costOf(peer, ['COPY', on, VICTIM]);
  for (const command of writes) {
    await peer.control.call('COPY', on, VICTIM, 'REPLACE');
    costs[command.join(' ')] = await costOf(peer, filled(command, VICTIM));
  }
  return costs;
}

export async function benchLong(options, peers) {
  const count = Math.max(1000, Math.round(ELEMENTS * options.scale));
  const cases = {};
  for (const value of VALUES.filter(({ type }) => type.includes(options.case))) {
    for (const name of options.peers.filter((each) => each === 'redis' || each === 'holdfast-1')) {
      const peer = await peers.start(name);
      try {
        const costs = await measure(peer, value, count);
        for (const [command, ms] of Object.entries(costs)) ((cases[value.type] ??= {})[command] ??= {})[name] = ms;
        process.stderr.write(`${name} ${value.type}: ${JSON.stringify(costs)}\n`);
      } finally {
        await peers.stop(peer);
      }
    }
  }
  console.log(`one command on a value of ${count} elements: ms of processor time of the thread that answers clients\n`);
  printTable(
    ['value', 'command', 'redis', 'holdfast-1'],
    Object.entries(cases).flatMap(([type, commands]) =>
      Object.entries(commands).map(([command, ms]) => [type, command, fixed(ms.redis, 0), fixed(ms['holdfast-1'], 0)]),
    ),
  );
  record(options, 'long', { count, cases });
}
