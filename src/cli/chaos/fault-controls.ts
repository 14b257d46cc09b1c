// Makes one running node sick: switches the failpoints of its disks (sick-disk.ts), and copies its log output from a pipe
// to its log file, or leaves it unread. Needs Linux.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { KiB } from '../../base/limits.ts';
import { createDirectory, creationMode, writeFile } from '../../platform/create.ts';
import { removeWhole } from '../../platform/remove-whole.ts';
import { SICK_DISK_VARIABLE, type SickDiskSetup, type Stall, withPreload } from './stall.ts';

/** The bundle has this module in the folder `cli` or `node`. */
const PRELOAD = new URL('../cli/sick-disk.js', import.meta.url);
const READ_EVERY_MS = 50;
const PIPE_BYTES = 64 * KiB;
/** Byte that fills the pipe, and occurs in no log line. */
const FILLER = '\0';

/** Folders that all nodes share; undefined if the nodes have none. */
export type SharedDirs = Pick<SickDiskSetup['dirs'], 'tier' | 'store'>;

/** Resolves symbolic links as /proc does, also if the folder does not exist yet. */
const realPath = (dir: string): string =>
  fs.existsSync(dir) ? fs.realpathSync(dir) : path.join(realPath(path.dirname(dir)), path.basename(dir));

/** Returns the number of bytes that the call has moved, or 0 if it would block. */
function unlessBlocked(call: () => number): number {
  try {
    return call();
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === 'EAGAIN') return 0;
    throw thrown;
  }
}

export class FaultControls {
  /** Pipe for the node's stdout and stderr. */
  readonly outputPath: string;
  readonly #folder: string;
  readonly #logFile: string;
  readonly #setup: SickDiskSetup;
  readonly #output: number;
  readonly #buffer = Buffer.alloc(PIPE_BYTES);
  readonly #timer: NodeJS.Timeout;
  /** Open while calls hang. */
  #gate: number | undefined;
  #isUnread = false;

  constructor(nodeDir: string, logFile: string, { tier, store }: SharedDirs) {
    this.#logFile = logFile;
    this.#folder = `${nodeDir}.faults`;
    this.outputPath = path.join(this.#folder, 'output');
    this.#setup = {
      control: path.join(this.#folder, 'control'),
      gate: path.join(this.#folder, 'gate'),
      dirs: { volume: realPath(nodeDir), tier: tier && realPath(tier), store: store && realPath(store) },
    };
    createDirectory(this.#folder);
    writeFile(this.#setup.control, '');
    execFileSync('mkfifo', ['-m', creationMode().toString(8), this.#setup.gate, this.outputPath]);
    this.#output = fs.openSync(this.outputPath, fs.constants.O_RDWR | fs.constants.O_NONBLOCK);
    this.#timer = setInterval(() => this.#copyOutput(), READ_EVERY_MS);
  }

  /** Returns `env` with the variables with which the node must start. */
  prepared(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
    return { ...withPreload(env, PRELOAD), [SICK_DISK_VARIABLE]: JSON.stringify(this.#setup) };
  }

  stall(stall: Stall): void {
    if (stall.ms === 'hangs') this.#gate ??= fs.openSync(this.#setup.gate, 'r+');
    writeFile(this.#setup.control, JSON.stringify(stall));
  }

  /** Stops reading the output, and fills its pipe, as hours of lines would. */
  leaveOutputUnread(): void {
    this.#isUnread = true;
    for (const filler of [FILLER.repeat(PIPE_BYTES), FILLER])
      while (unlessBlocked(() => fs.writeSync(this.#output, filler)) > 0);
  }

  heal(): void {
    fs.truncateSync(this.#setup.control);
    if (this.#gate !== undefined) fs.closeSync(this.#gate);
    this.#gate = undefined;
    this.#isUnread = false;
  }

  /** Returns all that the node has logged in this run. */
  logged(): string {
    this.#copyOutput();
    return fs.readFileSync(this.#logFile, { encoding: 'latin1', flag: 'a+' });
  }

  /** Call once, after the node has ended. */
  close(): void {
    clearInterval(this.#timer);
    this.heal();
    this.#copyOutput();
    fs.closeSync(this.#output);
    removeWhole(this.#folder);
  }

  #copyOutput(): void {
    while (!this.#isUnread) {
      const length = unlessBlocked(() => fs.readSync(this.#output, this.#buffer));
      if (length === 0) return;
      const text = this.#buffer.toString('latin1', 0, length).replaceAll(FILLER, '');
      writeFile(this.#logFile, text, { encoding: 'latin1', flag: 'a' });
    }
  }
}
