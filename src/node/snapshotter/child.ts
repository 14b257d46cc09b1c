// Runs the snapshotter beside a node in its own process, and restarts it, with growing pauses if it ends soon. Its
// standard input is a pipe that closes when this process ends for any reason, which ends the snapshotter too. Lines of
// JSON on it carry logins and TLS directives changed by CONFIG SET.
// During a clean stop, Node's IPC channel carries each ArchiveOrder to it, and its TailState back.
import type { ChildProcess } from 'node:child_process';
import type { BackupPolicy } from '../../base/backup-policy.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { unblockStdio } from '../../platform/log-output.ts';
import { MiB } from '../../base/limits.ts';
import type { ConfigValues } from '../../server/config/directives.ts';
import type { TailState } from '../../snapshots/snapshotter/tail-archiver.ts';
import { spawnHoldfast } from '../secret-args.ts';
import { isOfLogin } from './members.ts';

/** Marks a snapshotter started by a node: its standard input ends with the node. */
export const CHILD_VARIABLE = 'HOLDFAST_SNAPSHOTTER_CHILD';
/** Carries the password that holds only at that node's process, if there is no cluster-secret to log in by. */
export const PASSWORD_VARIABLE = 'HOLDFAST_SNAPSHOTTER_PASSWORD';

export const snapshotterName = (nodeName: string): string => `snapshotter of ${nodeName}`;

/** Order of a stopping node to end all other work, and to archive the log up to this entry. */
export interface ArchiveOrder {
  readonly index: number;
  /** The node takes no connections during its stop, so the snapshotter cannot ask for this. */
  readonly policy: BackupPolicy;
}

/** Pause before a restart while the node's stop waits for the archive. */
const STOPPING_PAUSE_MS = 100;
const PAUSE_MS_MIN = 1000;
const PAUSE_MS_MAX = 300_000;
/** Running time after which a restart is quick again. */
const HEALTHY_MS = 300_000;
/** A snapshotter has nothing to clean up, and one that hangs would never run a handler. */
const END_SIGNAL = 'SIGKILL';
/**
 * Makes glibc give large buffers back to the system. By default it raises this threshold to the largest that was freed,
 * and then keeps some tens of MiB that the memory ceiling has no room for.
 */
const MALLOC = { MALLOC_MMAP_THRESHOLD_: String(MiB) };

export class SnapshotterChild {
  readonly #args: readonly string[];
  readonly #logger: Logger;
  readonly #values: Readonly<ConfigValues>;
  readonly #login: NodeJS.ProcessEnv;
  readonly #policy: () => BackupPolicy;
  #child: ChildProcess | undefined;
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;
  #failures = 0;
  #order: ArchiveOrder | undefined;
  /** Last answer to the orders. */
  tail: TailState | undefined;

  /** `args`: configuration file and directives; `values`: those in force. */
  constructor(
    args: readonly string[],
    values: Readonly<ConfigValues>,
    logger: Logger,
    processPassword: string,
    policy: () => BackupPolicy,
  ) {
    this.#policy = policy;
    this.#login = values['cluster-secret'] === '' ? { [PASSWORD_VARIABLE]: processPassword } : {};
    this.#args = args;
    this.#values = values;
    this.#logger = logger;
  }

  start(): void {
    if (this.#stopped) return;
    // On its own, a snapshotter takes `auto` for replay.
    const source = this.#values['snapshot-source'] === 'replay' ? 'replay' : 'node';
    const startedMs = performance.now();
    const child = spawnHoldfast(['snapshotter', ...this.#args, '--snapshot-source', source], {
      stdio: ['pipe', 'inherit', 'inherit', 'ipc'],
      env: { ...MALLOC, ...process.env, ...this.#login, [CHILD_VARIABLE]: String(process.pid) },
    });
    unblockStdio();
    this.#child = child;
    child.stdin?.on('error', () => {});
    child.on('message', (state: TailState) => (this.tail = state));
    this.send();
    this.#sendOrder();
    let ended = false;
    const onEnd = (reason: string): void => {
      if (ended) return;
      ended = true;
      this.#child = undefined;
      if (this.#stopped) return;
      if (this.#order !== undefined) {
        const fault = `the snapshotter has exited (${reason})`;
        this.tail = { restorableIndex: 0, isAwaited: false, fault, hasFailed: false };
        this.#timer = setTimeout(() => this.start(), STOPPING_PAUSE_MS);
        return;
      }
      this.#failures = performance.now() - startedMs > HEALTHY_MS ? 1 : this.#failures + 1;
      const pauseMs = Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN * 2 ** Math.min(this.#failures - 1, 20));
      this.#logger.warn(
        { reason, seconds: pauseMs / 1000 },
        'the snapshotter has exited; this node keeps serving, and restarts it',
      );
      this.#timer = setTimeout(() => this.start(), pauseMs);
    };
    child.on('error', (error) => onEnd(error.message));
    child.on('exit', (code, signal) => onEnd(signal ?? `code ${code}`));
  }

  /** Sends the present logins and TLS directives. */
  send(): void {
    const values = Object.fromEntries(Object.entries(this.#values).filter(([name]) => isOfLogin(name)));
    this.#child?.stdin?.write(`${JSON.stringify(values)}\n`);
  }

  /** Gives an ArchiveOrder. Starts the process for it if it does not run. */
  archive(index: number): void {
    this.#order = { index, policy: this.#policy() };
    if (this.#child !== undefined) return this.#sendOrder();
    clearTimeout(this.#timer);
    this.start();
  }

  #sendOrder(): void {
    // An order fails only if the process has ended, and then the next one gets it.
    if (this.#order !== undefined && this.#child?.connected === true) this.#child.send(this.#order, () => {});
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
    this.#child?.kill(END_SIGNAL);
  }
}
