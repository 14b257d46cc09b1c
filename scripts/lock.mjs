// A lock between the processes that install or build in one checkout. It uses no library, since it guards the
// installation of all libraries. The lock is a symbolic link whose target is the holder's process id, so it appears
// together with its content.
import fs from 'node:fs';

const POLL_MS = 100;
const STOP_SIGNALS = /** @type {const} */ (['SIGINT', 'SIGTERM', 'SIGHUP']);

/** @type {(thrown: unknown) => string | undefined} */
const codeOf = (thrown) => /** @type {NodeJS.ErrnoException} */ (thrown).code;

/**
 * Returns the process id in a lock, or undefined if there is no lock.
 * @param {string} file
 */
function holderOf(file) {
  try {
    return Number(fs.readlinkSync(file));
  } catch (thrown) {
    if (codeOf(thrown) === 'ENOENT') return undefined;
    throw thrown;
  }
}

/** @param {number} pid */
function isAlive(pid) {
  // A restarted container gives its processes the ids of their predecessors.
  if (pid === process.pid) return false;
  try {
    return process.kill(pid, 0);
  } catch (thrown) {
    return codeOf(thrown) === 'EPERM';
  }
}

/**
 * Takes the lock if it is free, or if its holder has died. Returns which of these it found.
 * @param {string} file
 * @returns {'free' | 'abandoned' | 'held'}
 */
function tryLock(file) {
  try {
    fs.symlinkSync(String(process.pid), file);
    return 'free';
  } catch (thrown) {
    if (codeOf(thrown) !== 'EEXIST') throw thrown;
  }
  const holder = holderOf(file);
  // The takeover has a lock of its own. Otherwise a slow process could replace the lock that a faster one has just taken.
  const takeover = `${file}-${holder}`;
  if (holder === undefined || isAlive(holder) || tryLock(takeover) === 'held') return 'held';
  if (holderOf(file) === holder) {
    fs.renameSync(takeover, file);
    return 'abandoned';
  }
  fs.unlinkSync(takeover);
  return 'held';
}

/**
 * Lets a signal end this process only after its present, synchronous work. An interrupted npm takes long to undo its
 * changes, and the lock must be held until it has.
 */
function deferSignals() {
  /** @param {NodeJS.Signals} signal */
  const end = (signal) => {
    restore();
    process.kill(process.pid, signal);
  };
  const restore = () => STOP_SIGNALS.forEach((signal) => process.off(signal, end));
  for (const signal of STOP_SIGNALS) process.on(signal, end);
  // The event loop delivers signals before the second of these callbacks, wherever it is now.
  setImmediate(() => setImmediate(restore));
}

/**
 * Runs `work` under the lock if `isNeeded`, which is asked again after a wait. Half-done work can look complete, so it
 * waits for a holder in any case, and repeats the work of one that was killed. With nothing to do it writes nothing, so
 * the checkout may be read-only.
 * @param {string} file
 * @param {() => boolean} isNeeded
 * @param {() => void} work
 */
export function exclusively(file, isNeeded, work) {
  // A holder that fails may take its work back and leave just after `isNeeded` has seen that work, so look before too.
  if (holderOf(file) === undefined && !isNeeded() && holderOf(file) === undefined) return;
  let found;
  for (let tries = 0; (found = tryLock(file)) === 'held'; tries++) {
    if (tries === 1) console.error(`holdfast: waiting for another command in this checkout, which holds ${file}`);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, POLL_MS);
  }
  deferSignals();
  // Work that fails may end the process.
  const release = () => fs.unlinkSync(file);
  process.once('exit', release);
  try {
    if (found === 'abandoned' || isNeeded()) work();
  } finally {
    process.off('exit', release);
    release();
  }
}
