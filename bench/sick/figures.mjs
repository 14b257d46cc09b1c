// Formats the newest run of the bench sick for docs/consistency.md.
import { markdownTable, when } from '../lib/markdown.mjs';

/**
 * @typedef {{ gapMs: number, medianMs?: number }} Service
 * @typedef {{ usualMs: number, faultMs: number, healthy: Service, sick: Service }} Sample
 * @typedef {{ trouble: string, holdfast: Sample, etcd?: Sample }} Row
 */

const time = (/** @type {number} */ ms) =>
  ms >= 1000 ? `${(ms / 1000).toFixed(1)} s` : `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;

/** @param {Service} service */
const cell = ({ gapMs, medianMs }) => (medianMs === undefined ? 'not served' : `${time(gapMs)}, ${time(medianMs)}`);

/** @param {Sample | undefined} sample */
const cells = (sample) =>
  sample === undefined ? ['–', '–'] : [`${cell(sample.healthy)} (${time(sample.usualMs)})`, cell(sample.sick)];

/** @param {readonly Row[]} rows */
export const sickTable = (rows) =>
  markdownTable(
    ['Trouble', 'Holdfast, healthy nodes', 'Holdfast, sick node', 'etcd, healthy members', 'etcd, sick member'],
    rows.map(({ trouble, holdfast, etcd }) => [trouble, ...cells(holdfast), ...cells(etcd)]),
  );

/** @param {import('../lib/markdown.mjs').Run & { rows: Row[], etcd: string, cpus: number }} run */
export const sickFigures = (run) => [
  `Each cell has the longest gap between two acknowledged writes, and the median write from the sixth second on. The brackets hold the median before the trouble. The peer is etcd ${run.etcd}, and all share ${run.cpus} cores (${when(run)}).`,
  sickTable(run.rows),
];
