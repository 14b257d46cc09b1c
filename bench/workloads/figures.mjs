// Makes the pages' tables of the bench workloads, from the newest whole run on each release of Node.js.
import { markdownTable, nodeOf, share, when } from '../lib/markdown.mjs';

/**
 * @typedef {{ ofRedis?: number, engineOfRedis?: number, timeOfRedis?: number }} Ratios
 * @typedef {Ratios & { title: string, changesNothing?: boolean, rps?: number, entries?: number }} Row
 * @typedef {import('../lib/markdown.mjs').Run & { case: string, syncUs: number, rounds: number, rows: Row[], means: Ratios }} Run
 */

/** @param {readonly Run[]} runs */
function newestOf(runs) {
  const whole = runs.filter((run) => run.bench.startsWith('workloads') && run.case === '' && run.scale === 1);
  const newest = new Map(whole.map((run) => [titleOf(run), run]));
  return [...newest.values()].sort((a, b) => a.syncUs - b.syncUs || nodeOf(a) - nodeOf(b));
}

const titleOf = (/** @type {Run} */ run) =>
  `Node.js ${nodeOf(run)}${run.syncUs === 0 ? '' : `, syncs of ${run.syncUs / 1000} ms`}`;

/** @type {(run: Run) => Row[]} */
const rowsOf = ({ rows, means }) => [
  ...rows.filter((row) => !row.changesNothing),
  { title: '**Geometric mean**', ...means },
  ...rows.filter((row) => row.changesNothing),
];

/**
 * Returns a table with a column for each run.
 * @param {readonly Run[]} runs
 * @param {(row: Row) => string} cell
 */
function tableOf(runs, cell) {
  if (runs[0] === undefined) throw new Error('the results have no whole run of the bench workloads');
  const cells = (/** @type {string} */ title) =>
    runs.map((run) => cell(rowsOf(run).find((row) => row.title === title) ?? { title }));
  const rows = rowsOf(runs[0]).map(({ title }) => [title, ...cells(title)]);
  return [markdownTable(['', ...runs.map(titleOf)], rows)];
}

/** @param {readonly Run[]} all */
export const workloadHeadlines = (all) => tableOf(newestOf(all), (row) => share(row.ofRedis));

/** @param {readonly Run[]} all */
export function workloadDetails(all) {
  const runs = newestOf(all).filter((run) => run.syncUs === 0);
  return [
    `**Workloads**, in processor time an operation as a multiple of Redis's: of the leader's engine thread, and in brackets of all processes. [Performance](../docs/performance.md#figures) has their rates (${runs.map(when).join('; ')}).`,
    ...tableOf(runs, (row) => `${share(row.engineOfRedis)} (${share(row.timeOfRedis)})`),
  ];
}
