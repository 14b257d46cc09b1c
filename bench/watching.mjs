// Measures the cost of monitoring: the CPU time of the command thread of an idle node with an open console and scraped
// metrics, compared with a node without an HTTP port. The work is the same under load, where clients lose that time.
import { fixed, median, printTable, record } from './lib/results.mjs';
import { UNWATCHED_PEER } from './lib/peers.mjs';
import { threadMs } from './lib/processes.mjs';

const HTTP_PORT_OFFSET = 2000;
const SPAN_MS = 15_000;
/** Polling rates of console/app.js and of Prometheus's default configuration. */
const POLL_EVERY_MS = 2000;
const POLLS_A_SCRAPE = 7;

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

async function openConsole({ port }) {
  const headers = { 'content-type': 'application/json' };
  const ask = async (path, body) => {
    const response = await fetch(`http://127.0.0.1:${port + HTTP_PORT_OFFSET}${path}`, {
      headers,
      ...(body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }),
    });
    if (!response.ok) throw new Error(`${path} answered ${response.status}: ${await response.text()}`);
    await response.arrayBuffer();
    return response;
  };
  headers.cookie = (await ask('/console/login', {})).headers.get('set-cookie').split(';')[0];
  let checks = 0;
  return async () => {
    const startedMs = Date.now();
    await ask('/console/run', {
      commands: [
        ['HOLDFAST', 'STATUS'],
        ['INFO', 'server', 'persistence', 'replication'],
      ],
    });
    await ask(`/console/samples?since=${(startedMs - POLL_EVERY_MS) / 1000}`);
    if (checks++ % POLLS_A_SCRAPE === 0) await ask('/metrics');
    await pause(Math.max(0, startedMs + POLL_EVERY_MS - Date.now()));
  };
}

export async function benchWatching(options, peers) {
  const running = [];
  try {
    for (const name of [UNWATCHED_PEER, 'holdfast-1']) running.push(await peers.start(name));
    const check = await openConsole(running[1]);
    const share = async (during) => {
      const before = running.map(({ pid }) => threadMs(pid, pid));
      const startedMs = performance.now();
      while (performance.now() - startedMs < SPAN_MS * options.scale) await during();
      const elapsedMs = performance.now() - startedMs;
      const [without, watched] = running.map(({ pid }, i) => (100 * (threadMs(pid, pid) - before[i])) / elapsedMs);
      return { without, watched, cost: watched - without };
    };
    await check();
    const rounds = [];
    for (let round = 0; round < options.rounds; round++)
      rounds.push({ open: await share(check), closed: await share(() => pause(POLL_EVERY_MS)) });
    const rows = Object.fromEntries(
      ['closed', 'open'].map((page) => [
        page,
        Object.fromEntries(
          ['without', 'watched', 'cost'].map((field) => [field, median(rounds.map((round) => round[page][field]))]),
        ),
      ]),
    );
    console.log(
      `% of a CPU that the thread of the commands takes on an idle node, medians of ${options.rounds} rounds\n`,
    );
    printTable(
      ['console and metrics', 'no http-port', 'with', 'difference'],
      Object.entries(rows).map(([page, row]) => [
        page === 'open' ? 'asked for' : 'asked by nobody',
        ...Object.values(row).map((value) => fixed(value, 2)),
      ]),
    );
    record(options, 'watching', { rounds: options.rounds, percent: rows });
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
}
