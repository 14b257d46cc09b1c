// Reads the resident memory of a server with its child processes.
import fs from 'node:fs';
import { childrenOf } from './processes.mjs';

/**
 * Returns a process's anonymous resident bytes, and those of mapped files; zeros if it has ended.
 * @param {number} pid
 */
function residentOf(pid) {
  let status = '';
  try {
    status = fs.readFileSync(`/proc/${pid}/status`, 'latin1');
  } catch (error) {
    if (!['ENOENT', 'ESRCH'].includes(/** @type {NodeJS.ErrnoException} */ (error).code ?? '')) throw error;
  }
  const bytes = (/** @type {string} */ field) =>
    1024 * Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(status)?.[1] ?? 0);
  return { own: bytes('RssAnon'), files: bytes('RssFile') };
}

/**
 * Returns what a machine needs for a server and its children. They share the pages of their program. A fork of
 * redis-server also shares the data, so only the pages that it no longer shares count.
 * @param {number} pid
 * @param {boolean} forks
 */
export function machineBytes(pid, forks) {
  const { own, files } = residentOf(pid);
  return childrenOf(pid).reduce(
    (/** @type {number} */ sum, /** @type {number} */ child) =>
      sum + (forks ? rollupBytes(child, 'Private_Dirty') : residentOf(child).own),
    own + files,
  );
}

/**
 * @param {number} pid
 * @param {string} field
 */
function rollupBytes(pid, field) {
  try {
    const rollup = fs.readFileSync(`/proc/${pid}/smaps_rollup`, 'latin1');
    return 1024 * Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(rollup)?.[1] ?? 0);
  } catch (error) {
    if (!['ENOENT', 'ESRCH'].includes(/** @type {NodeJS.ErrnoException} */ (error).code ?? '')) throw error;
    return 0;
  }
}

/**
 * Returns a process's proportional set size (PSS), in which processes divide the pages that they share; 0 if it has
 * ended.
 * @param {number} pid
 */
export const proportionalBytes = (pid) => rollupBytes(pid, 'Pss');
