// Formats recorded runs for the pages.
import { fixed } from './results.mjs';

/** @typedef {{ bench: string, at: string, node: string, commit: string, changed?: boolean, scale: number }} Run */

/** @type {(head: readonly string[], rows: ReadonlyArray<ReadonlyArray<string | number>>) => string} */
export const markdownTable = (head, rows) =>
  [
    `| ${head.join(' | ')} |`.replace('|  |', '| |'),
    `|${head.map(() => '---').join('|')}|`,
    ...rows.map((row) => `| ${row.join(' | ')} |`),
  ].join('\n');

export const share = (/** @type {number | undefined} */ value) => fixed(value) ?? '–';

export const nodeOf = (/** @type {Run} */ run) => parseInt(run.node.slice(1));

export const when = (/** @type {Run} */ run) =>
  `${run.at.slice(0, 10)}, Node.js ${nodeOf(run)}, commit ${run.commit}${run.changed === true ? ' with changes' : ''}`;
