// Runs the snapshotter beside a node in its own process, and restarts it, with growing pauses if it ends soon. Its
// standard input is a pipe that closes when this process ends for any reason, which ends the snapshotter too. Lines of
// JSON on it carry logins and TLS directives changed by CONFIG SET: on a command line, everyone could read a password.
import { spawn, type ChildProcess } from 'node:child_process';
import type { Logger } from '../../base/interfaces/logger.ts';
import { MiB } from '../../base/limits.ts';
import type { ConfigValues } from '../../server/config/directives.ts';
import { MAIN } from '../parent.ts';
import { isOfLogin } from './members.ts';
import type { SourceInUse } from './source.ts';

/** Marks a snapshotter started by a node: its standard input ends with the node. */
export const CHILD_VARIABLE = 'HOLDFAST_SNAPSHOTTER_CHILD';

export const snapshotterName = (nodeName: string): string => `snapshotter of ${nodeName}`;

const PAUSE_MS_MIN = 1000;
const PAUSE_MS_MAX = 300_000;
/** Running time after which a restart is quick again. */
const HEALTHY_MS = 300_000;
const SOURCE_POLL_MS = 250;
/** A snapshotter has nothing to clean up, and one that hangs would never run its handler of SIGTERM. */
const END_SIGNAL = 'SIGKILL';
/**
 * Makes glibc give large buffers back to the system. By default it raises this threshold to the largest that was freed,
 * and then keeps some tens of MiB that the memory ceiling has no room for.
 */
const MALLOC = { MALLOC_MMAP_THRESHOLD_: String(MiB) };

/** Returns where snapshots should come from now; undefined: that is not known yet. */
export type ChooseSource = (present: SourceInUse | undefined) => SourceInUse | undefined;

export class SnapshotterChild {
  readonly #args: readonly string[];
  readonly #logger: Logger;
  readonly #values: Readonly<ConfigValues>;
  readonly #chooseSource: ChooseSource;
  #source: SourceInUse | undefined;
  #child: ChildProcess | undefined;
  #poll: NodeJS.Timeout | undefined;
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;
  #failures = 0;

  /** `args`: configuration file and directives; `values`: those in force. */
  constructor(args: readonly string[], values: Readonly<ConfigValues>, logger: Logger, chooseSource: ChooseSource) {
    this.#chooseSource = chooseSource;
    this.#args = args;
    this.#values = values;
    this.#logger = logger;
  }

  start(): void {
    this.#poll = setInterval(() => this.#checkSource(), SOURCE_POLL_MS);
    this.#checkSource();
  }

  /** Restarts the snapshotter for another source: that frees all its memory at once. */
  #checkSource(): void {
    const before = this.#source;
    const source = this.#chooseSource(before);
    if (source === undefined || source === before) return;
    this.#source = source;
    if (before === undefined) return this.#spawn();
    this.#logger.info(
      { source },
      "the snapshotter restarts with another snapshot-source, for this node's members or memory",
    );
    this.#child?.kill(END_SIGNAL);
  }

  #spawn(): void {
    const source = this.#source;
    if (this.#stopped || source === undefined) return;
    const startedMs = performance.now();
    const child = spawn(process.execPath, [MAIN, 'snapshotter', ...this.#args, '--snapshot-source', source], {
      stdio: ['pipe', 'inherit', 'inherit'],
      env: { ...MALLOC, ...process.env, [CHILD_VARIABLE]: String(process.pid) },
    });
    this.#child = child;
    child.stdin.on('error', () => {});
    this.send();
    let ended = false;
    const onEnd = (reason: string): void => {
      if (ended) return;
      ended = true;
      this.#child = undefined;
      if (this.#stopped) return;
      if (source !== this.#source) return this.#spawn();
      this.#failures = performance.now() - startedMs > HEALTHY_MS ? 1 : this.#failures + 1;
      const pauseMs = Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN * 2 ** Math.min(this.#failures - 1, 20));
      this.#logger.warn(
        { reason, seconds: pauseMs / 1000 },
        'the snapshotter has exited; this node keeps serving, and restarts it',
      );
      this.#timer = setTimeout(() => this.#spawn(), pauseMs);
    };
    child.on('error', (error) => onEnd(error.message));
    child.on('exit', (code, signal) => onEnd(signal ?? `code ${code}`));
  }

  /** Sends the present logins and TLS directives. */
  send(): void {
    const values = Object.fromEntries(Object.entries(this.#values).filter(([name]) => isOfLogin(name)));
    this.#child?.stdin?.write(`${JSON.stringify(values)}\n`);
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
    clearInterval(this.#poll);
    this.#child?.kill(END_SIGNAL);
  }
}
