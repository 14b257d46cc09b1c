// Measures the cost of HOLDFAST ONCE: INCRs at pipeline 1, with and without an id, in turns on the same cluster.
import { randomUUID } from 'node:crypto';
import { closedLoop, twelveDigits } from './lib/load.mjs';
import { titleOf } from './lib/peers.mjs';
import { encode } from './lib/resp.mjs';
import { alternate, fixed, median, printTable, record } from './lib/results.mjs';

const NAMES = ['holdfast-1', 'holdfast-3'];
const CLIENTS = 50;
const REQUESTS = 100_000;
const KEYS = 100_000;

/** Returns the loads. Both fill a template, so that the generator does nearly the same work for each. */
function loadsOf() {
  const key = (random) => `counter:${twelveDigits(random.below(KEYS))}`;
  const [idMark, keyMark] = ['i'.repeat(50), 'k'.repeat(20)];
  const [plainHead] = encode(['INCR', keyMark]).split(keyMark);
  const [head, middle] = encode(['HOLDFAST', 'ONCE', idMark, 'INCR', keyMark]).split(/i{50}|k{20}/);
  // An id has the length of a time and a UUID.
  const unique = randomUUID().slice(0, 24);
  let ids = 0;
  return [
    { name: 'plain', first: (random) => `${plainHead}${key(random)}\r\n` },
    {
      name: 'once',
      first: (random) => `${head}${Date.now()}-${unique}${twelveDigits(ids++)}${middle}${key(random)}\r\n`,
    },
  ];
}

export async function benchOnce(options, peers) {
  const running = [];
  try {
    for (const name of NAMES) running.push(await peers.start(name));
    const loads = loadsOf();
    const requests = Math.ceil(REQUESTS * options.scale);
    const measure = async ({ port }, { first }) => (await closedLoop({ port, clients: CLIENTS, requests, first })).rps;
    for (const peer of running) for (const load of loads) await measure(peer, load);
    const samplesOf = await alternate({ rounds: options.rounds, loads, peers: running, measure });
    const rows = NAMES.map((name) => {
      const [plain, once] = loads.map((load) => samplesOf(load.name, name));
      const costPercent = 100 * (1 - median(once.map((rps, round) => rps / plain[round])));
      return { name, plain: median(plain), once: median(once), costPercent };
    });
    console.log(`INCRs a second from ${CLIENTS} clients at pipeline 1, medians of ${options.rounds} rounds\n`);
    printTable(
      ['server', 'plain', 'with ONCE', 'cost in %'],
      rows.map(({ name, plain, once, costPercent }) => [
        titleOf(name),
        fixed(plain, 0),
        fixed(once, 0),
        fixed(costPercent, 1),
      ]),
    );
    record(options, 'once', { rounds: options.rounds, rows });
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
}
