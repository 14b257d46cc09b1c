// Pulls one snapshot from a serving node (../live/messages.ts), and chooses that node: a follower if one can, since
// writing takes time from the thread that runs the node's commands.
import { errorText, OperationalError } from '../../base/errors.ts';
import type { Chunk, ChunkPart, ChunkReader } from '../../base/interfaces/snapshot-chunks.ts';
import { readAhead } from '../archive/read-ahead.ts';
import type { SnapshotContent } from '../archive/stored-snapshot.ts';
import {
  decodeLiveStatus,
  encodeLiveKey,
  type LiveKey,
  type LiveStatus,
  pulledPart,
  STATUS_BYTES,
} from '../live/messages.ts';
import type { ChangeSignal } from './change-signal.ts';
import { LATE_MS, lateError } from './checkpoints.ts';

const POLL_MS = 20;
const BUSY_POLL_MS = 500;
/** Failures in a row after which a member is asked only if no other one can write, the leader included. */
export const FAILURES_MAX = 2;

/** Members that the snapshotter can ask. */
export interface SnapshotNodes {
  /** Returns their names, the nearest first. */
  names(): readonly string[];
  open(name: string): ChunkReader;
  /** Identifies this snapshotter, also after a restart: 64 hex digits. */
  readonly token: string;
}

/** Failure of a node to give a snapshot. Another attempt may work. */
export class NodeFailed extends OperationalError {
  constructor(message: string, cause?: unknown) {
    super('PEER', message, { cause });
  }
}

export class Puller {
  readonly #nodes: SnapshotNodes;
  readonly #signal: ChangeSignal;
  /** Failed attempts in a row, by member. */
  readonly #failures: Map<string, number>;
  readonly #attempt: string;
  #reader: ChunkReader | undefined;
  /** Member that was asked last. */
  name = '';

  constructor(nodes: SnapshotNodes, signal: ChangeSignal, failures: Map<string, number>, attempt: string) {
    this.#nodes = nodes;
    this.#signal = signal;
    this.#failures = failures;
    this.#attempt = attempt;
  }

  /** Finds a node that will begin at a checkpoint after this entry. Returns the entry that it must follow. */
  async begin(afterIndex: number): Promise<number> {
    for (;;) {
      const waiting = await this.#askAll(afterIndex);
      if (waiting !== undefined) return waiting;
      await this.#signal.sleep(BUSY_POLL_MS);
    }
  }

  /** Returns undefined if the best node is busy with another snapshot. */
  async #askAll(afterIndex: number): Promise<number | undefined> {
    const failures = (name: string): number => this.#failures.get(name) ?? 0;
    const names = this.#nodes.names().toSorted((a, b) => failures(a) - failures(b));
    const reasons = new Map<string, string>();
    for (const mayLead of [false, true]) {
      let isBusy = false;
      for (const name of names.filter((each) => mayLead || failures(each) < FAILURES_MAX)) {
        this.close();
        this.name = name;
        this.#reader = this.#nodes.open(name);
        try {
          const status = await this.#status({ afterIndex, mayLead });
          if (status.state === 'waiting') return status.afterIndex;
          isBusy = true;
        } catch (thrown) {
          if (!(thrown instanceof NodeFailed)) throw thrown;
          reasons.set(name, thrown.message);
        }
      }
      if (isBusy) return undefined;
    }
    this.close();
    throw new NodeFailed(`no node can write a snapshot: ${[...reasons.values()].join('; ')}`);
  }

  /** Waits until the node has reached its checkpoint. */
  async open(): Promise<SnapshotContent> {
    const { clock } = this.#signal;
    const sinceMs = clock.monotonicMs();
    for (;;) {
      const status = await this.#counted(this.#status());
      if (status.state === 'writing')
        return { head: status.head, rdb: () => readAhead(this.#pull('data')), sidecar: () => this.#pull('state') };
      if (status.state === 'waiting' && clock.monotonicMs() - sinceMs > LATE_MS) {
        this.failed();
        throw new NodeFailed(lateError(status.afterIndex));
      }
      await this.#signal.sleep(POLL_MS);
    }
  }

  close(): void {
    this.#reader?.close();
    this.#reader = undefined;
  }

  #pull(part: ChunkPart): AsyncGenerator<Uint8Array> {
    return pulledPart((from, bytesMax) => this.#counted(this.#read(part, from, bytesMax)));
  }

  /** Counts a failure against the node. */
  async #counted<T>(request: Promise<T>): Promise<T> {
    try {
      return await request;
    } catch (thrown) {
      if (thrown instanceof NodeFailed) this.failed();
      throw thrown;
    }
  }

  failed(): void {
    this.#failures.set(this.name, (this.#failures.get(this.name) ?? 0) + 1);
  }

  /** Gives the nodes that have failed one more try for the next snapshot. */
  succeeded(): void {
    this.#failures.delete(this.name);
    for (const [name, failures] of this.#failures) this.#failures.set(name, Math.min(failures, FAILURES_MAX - 1));
  }

  async #status(begin?: LiveKey['begin']): Promise<LiveStatus> {
    const { bytes } = await this.#read('manifest', 0, STATUS_BYTES, begin);
    return decodeLiveStatus(bytes) ?? Promise.reject(new NodeFailed(`${this.name}: it sent a malformed answer`));
  }

  async #read(part: ChunkPart, from: number, bytesMax: number, begin?: LiveKey['begin']): Promise<Chunk> {
    this.#signal.check();
    const manifestKey = encodeLiveKey({ attempt: this.#attempt, ...(begin && { begin }) });
    try {
      return await this.#reader!.read({ manifestKey, manifestSha256: this.#nodes.token, part, from, bytesMax });
    } catch (thrown) {
      this.#signal.check();
      if (!(thrown instanceof OperationalError)) throw thrown;
      throw new NodeFailed(errorText(thrown.cause ?? thrown), thrown);
    }
  }
}
