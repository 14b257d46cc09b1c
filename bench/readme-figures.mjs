// `node bench/readme-figures.mjs`: writes the newest run of each bench in bench/results.ndjson into bench/figures.md,
// the headline ratios into docs/performance.md, and the table of sick nodes into docs/consistency.md, between their
// figures markers. A bench that was never run has no table.
import fs from 'node:fs';
import path from 'node:path';
import { root } from '../scripts/prepare.mjs';
import { MEMORY_CASES } from './lib/datasets.mjs';
import { LEADERBOARD_FLOORS } from './lib/floors.mjs';
import { markdownTable, share, when } from './lib/markdown.mjs';
import { CHOOSABLE_PEERS, titleOf } from './lib/peers.mjs';
import { newest, parseResults } from './lib/points.mjs';
import { sickFigures } from './sick/figures.mjs';
import { workloadDetails, workloadHeadlines } from './workloads/figures.mjs';

const MiB = 2 ** 20;

const thousands = (rps) => `${(rps / 1000).toFixed(rps < 10_000 ? 1 : 0)} k`;
const withRatio = (row) => `${thousands(row.rps)} (${share(row.ofReplicated)})`;
const withP99 = (row) => `${thousands(row.rps)}, ${row.p99.toFixed(1)} ms`;
const peersIn = (rows) => CHOOSABLE_PEERS.filter((name) => rows[name] !== undefined);

function writes(run) {
  const names = Object.keys(run.loads);
  const peers = Object.keys(run.loads[names[0]]).filter((peer) => !peer.endsWith('-base'));
  const table = (loads, cell) =>
    markdownTable(
      ['', ...loads],
      peers.map((peer) => [titleOf(peer), ...loads.map((name) => cell(run.loads[name][peer]))]),
    );
  const crowds = names.filter((name) => name !== '1 client');
  return [
    `**Durable writes**, in SETs of 64 bytes a second; P is the pipeline depth. The brackets hold the ratio to redis-server whose clients end each pipeline with \`WAITAOF 1 1 0\`, so that two disks have it. The floor does the least that three Node.js processes must do for a durable SET. The load shares ${run.cpus} cores with all nodes. Rates and ratios are each the median of ${run.rounds} alternating runs, so they need not agree (${when(run)}).`,
    table(crowds, (row) => `${thousands(row.rps)} (${share(row.ofWaited)})`),
    'The same in µs of processor time a SET, of all processes, with the ratio to the floor.',
    table(crowds, (row) => `${row.all.toFixed(1)} (${share(row.timeOfFloor)})`),
  ];
}

function throughput(run) {
  const table = (head, loads, cell) =>
    markdownTable(
      ['', ...head],
      peersIn(run.loads[loads[0]]).map((peer) => [titleOf(peer), ...loads.map((name) => cell(run.loads[name][peer]))]),
    );
  const pipelines = ['SET P1', 'GET P1', 'SET P16', 'GET P16'];
  return [
    `**Beside servers that do not wait**, in requests a second. The brackets hold the ratio to redis-server with two replicas, which promises less: it answers before a replica has the write. The load is \`redis-benchmark -c 50 -d 64 -r 100000\`, and shares ${run.cpus} cores with all nodes. Figures are medians of ${run.rounds} alternating runs (${when(run)}).`,
    table(pipelines, pipelines, withRatio),
    '**Writes by number of clients**, without pipelining: SETs a second, and the 99th percentile of their latency.',
    table(['1 client', '50 clients', '1,000 clients'], ['SET, 1 client', 'SET P1', 'SET, 1,000 clients'], withP99),
  ];
}

function cost(run) {
  const names = Object.keys(run.loads);
  const cell = ({ main, all }) => `${main.toFixed(1)} (${all.toFixed(1)})`;
  const peers = peersIn(run.loads[names[0]]);
  return [
    `**Processor time** for each command under the same load, in µs. The first figure is that of the thread that runs the commands, which bounds a node with more cores. The brackets include log and snapshotter (${when(run)}).`,
    markdownTable(
      ['', ...names],
      peers.map((peer) => [titleOf(peer), ...names.map((name) => cell(run.loads[name][peer]))]),
    ),
  ];
}

/** Lists the distinct commands of a kind. */
const listOf = (names, kind) =>
  [...new Set(names.map((name) => name.replace(/ P\d+$/, '')))]
    .filter((name) => (kind === 'write') === /^Z(ADD|INCRBY)/.test(name))
    .join(', ');

function leaderboard(run) {
  const names = Object.keys(run.loads);
  const peers = peersIn(run.loads[names[0]]);
  const summarized = Object.keys(LEADERBOARD_FLOORS);
  return [
    `**A leaderboard** of ${(run.members / 1e6).toLocaleString('en')} M members with 50 clients, as geometric means of ratios. Reads (${listOf(names, 'read')}) are compared with redis-server with nothing on disk, and writes (${listOf(names, 'write')}) with \`appendfsync always\` (${when(run)}).`,
    markdownTable(
      ['', ...summarized],
      [
        ...peers
          .filter((peer) => peer.startsWith('holdfast'))
          .map((peer) => [titleOf(peer), ...summarized.map((name) => share(run.summary[peer][name]))]),
        ['target', ...Object.values(LEADERBOARD_FLOORS).map((floor) => share(floor.share))],
      ],
    ),
  ];
}

function memory(run) {
  const row = ({ name, title }) => {
    const { count, redis, 'holdfast-1': ours } = run.cases[name];
    const size = (bytes, ratio) =>
      `${Math.round(bytes / MiB)} MiB${ratio === undefined ? '' : ` (${ratio.toFixed(2)})`}`;
    return [
      title,
      size(redis.usedBytes),
      size(ours.usedBytes, ours.usedOfRedis),
      Math.round(ours.usedBytes / count),
      size(redis.rssBytes),
      size(ours.rssBytes, ours.rssOfRedis),
      `${ours.loadStallMsMax.toFixed(0)} / ${ours.holdStallMsMax.toFixed(0)} ms`,
    ];
  };
  return [
    `**Memory** for the same data, less that of an empty server, with the ratio in brackets. The last column is the longest stall of Holdfast's event loop while it loads the data, and while it holds them for ${run.hold} s (${when(run)}${run.scale === 1 ? '' : `, at ${run.scale} of the sizes named`}).`,
    markdownTable(
      [
        '',
        'redis-server, `used_memory`',
        'Holdfast, `used_memory`',
        'Bytes each',
        'redis-server, resident',
        'Holdfast, resident',
        'Stall',
      ],
      MEMORY_CASES.filter(({ name }) => run.cases[name] !== undefined).map(row),
    ),
  ];
}

function writeBetweenMarkers(file, parts) {
  const page = fs.readFileSync(file, 'utf8');
  const marked = /<!-- figures:start -->[\s\S]*<!-- figures:end -->/;
  if (!marked.test(page)) throw new Error(`${file} has no figures markers`);
  fs.writeFileSync(
    file,
    page.replace(marked, () => `<!-- figures:start -->\n${parts.join('\n\n')}\n<!-- figures:end -->`),
  );
}

const option = (name, fallback) => {
  const at = process.argv.indexOf(`--${name}`);
  return at < 0 ? path.join(root, fallback) : path.resolve(process.argv[at + 1]);
};
const runs = parseResults(fs.readFileSync(option('in', 'bench/results.ndjson'), 'utf8'));
const parts = Object.entries({ writes, throughput, cost, leaderboard, memory }).flatMap(([bench, write]) => {
  const run = newest(runs, bench);
  return run === undefined ? [] : write(run);
});
writeBetweenMarkers(option('to', 'bench/figures.md'), [...workloadDetails(runs), ...parts]);
writeBetweenMarkers(option('headlines-to', 'docs/performance.md'), workloadHeadlines(runs));
const sick = newest(runs, 'sick');
if (sick !== undefined) writeBetweenMarkers(option('sick-to', 'docs/consistency.md'), sickFigures(sick));
