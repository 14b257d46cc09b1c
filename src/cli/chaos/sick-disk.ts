// Failpoints beneath a node's file calls, which make its disks slow or hang without root. `holdfast chaos` preloads this
// module into every thread of a node and of its snapshotter, and switches it while they run (fault-controls.ts). A node
// that is started in any other way does not load it, and pays nothing.
//
// A call waits where it would wait for a real disk: a synchronous one on its own thread, and any other on a thread of
// libuv's pool. The exception is a call on the pool that is merely slow: it waits for a timer, and leaves the pool free.
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import path from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { SICK_DISK_VARIABLE, type SickDiskSetup, type Stall } from './stall.ts';

const ENGINE_POLL_MS = 20;
const SYNCS = ['fsync', 'fdatasync', 'sync', 'datasync'];
const WRITES = ['write', 'writev', 'writeFile', 'appendFile'];
/** Calls that wait on a frozen file system. */
const CHANGES = [...SYNCS, ...WRITES, 'ftruncate', 'truncate', 'rename', 'link', 'unlink', 'rm', 'mkdir', 'rmdir'];
const CALLS = [...CHANGES, 'open', 'read', 'readFile', 'readdir', 'stat', 'lstat', 'statfs', 'access', 'exists'];

type Call = (...args: unknown[]) => unknown;

const setup = JSON.parse(process.env[SICK_DISK_VARIABLE]!) as SickDiskSetup;
const { read, readSync, readFileSync, readlinkSync } = fs;
const control = fs.openSync(setup.control, 'r');
const gate = openGate();
const scratch = Buffer.alloc(64);

/** Opens the pipe for blocking reads. Without a writer of its own for that moment, the open would wait for one. */
function openGate(): number {
  const writer = fs.openSync(setup.gate, 'r+');
  const reader = fs.openSync(setup.gate, 'r');
  fs.closeSync(writer);
  return reader;
}

function currentStall(): Stall | undefined {
  const length = readSync(control, scratch, 0, scratch.length, 0);
  return length === 0 ? undefined : (JSON.parse(scratch.toString('latin1', 0, length)) as Stall);
}

/** Returns '' for a descriptor that is not open: the call itself reports that. */
function pathOf(file: unknown): string {
  if (typeof file !== 'number') return path.resolve(String(file));
  try {
    return readlinkSync(`/proc/self/fd/${file}`);
  } catch {
    return '';
  }
}

function isSync(name: string, file: unknown): boolean {
  if (!WRITES.includes(name) || typeof file !== 'number') return SYNCS.includes(name);
  const flags = /^flags:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${file}`, 'latin1'))![1]!;
  return (parseInt(flags, 8) & fs.constants.O_DSYNC) !== 0;
}

/** Returns undefined if the call need not wait. */
function delayOf(name: string, file: unknown): Stall['ms'] | undefined {
  const stall = currentStall();
  if (stall === undefined || stall.part === 'engine') return undefined;
  const { part, ms } = stall;
  const dir = setup.dirs[part === 'syncs' ? 'volume' : part];
  if (dir === undefined || !`${pathOf(file)}/`.startsWith(`${dir}/`)) return undefined;
  const waits = part === 'syncs' ? isSync(name, file) : part !== 'volume' || CHANGES.includes(name);
  return waits ? ms : undefined;
}

function waitHere(ms: Stall['ms']): void {
  if (ms === 'hangs') readSync(gate, scratch, 0, 1, null);
  else Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

const waitAside = (ms: Stall['ms']): Promise<unknown> =>
  new Promise((resolve) => (ms === 'hangs' ? read(gate, scratch, 0, 1, null, resolve) : setTimeout(resolve, ms)));

/** A Proxy keeps the properties by which `promisify` knows the results of a call. */
function intercept(owner: object, name: string, suffix: '' | 'Sync'): void {
  const calls = owner as Record<string, Call | undefined>;
  const real = calls[name + suffix];
  if (real === undefined) return;
  calls[name + suffix] = new Proxy(real, {
    apply(_, self: { readonly fd?: number } | undefined, args: unknown[]) {
      const ms = delayOf(name, self?.fd ?? args[0]);
      if (ms !== undefined && suffix === '') return waitAside(ms).then(() => real.apply(self, args));
      if (ms !== undefined) waitHere(ms);
      return real.apply(self, args);
    },
  });
}

const handle = await fs.promises.open(setup.control, 'r');
await handle.close();
for (const name of CALLS) {
  intercept(fs, name, 'Sync');
  for (const owner of [fs, fs.promises, Object.getPrototypeOf(handle) as object]) intercept(owner, name, '');
}
syncBuiltinESMExports();

if (isMainThread && process.argv[2] === 'serve')
  setInterval(() => currentStall()?.part === 'engine' && waitHere('hangs'), ENGINE_POLL_MS).unref();
