// Makes snapshots by pulling them from a serving node, so that the snapshotter needs no copy of the data.
//
// What must hold: a snapshot is confirmed only by an archived checkpoint record with its digest, and verified only by
// loading the stored bytes, in batches that are dropped again.
import { must } from '../../base/assert.ts';
import type { ConfigurationAt } from '../../base/configuration.ts';
import { OperationalError } from '../../base/errors.ts';
import { MiB } from '../../base/limits.ts';
import type { ChangeSignal } from '../change-signal.ts';
import { keysOf } from '../machine-facts.ts';
import type { RestoreMemory } from '../machine-snapshot.ts';
import { ReplayReport } from '../replay.ts';
import type { LogPlace } from '../same-log.ts';
import { decodeSidecar } from '../sidecar.ts';
import { notCovered, type OnBytes, type SnapshotMaker, type Verdict } from '../snapshot-maker.ts';
import type { SnapshotterOptions } from '../snapshotter-options.ts';
import { loadMachine, type SnapshotContent, type SnapshotFacts, type SnapshotSource } from '../stored-snapshot.ts';
import { LogTracker } from './log-tracker.ts';
import { Puller, type SnapshotNodes } from './puller.ts';

export const CHECK_BATCH_BYTES = 8 * MiB;
/**
 * Memory that the check of a large value leaves to the machine. It is little, since no log is compacted without the
 * check, and a node at its memory ceiling leaves room for the value and no more.
 */
const LAST_BYTES = 2 * CHECK_BATCH_BYTES;
/** Largest value that is loaded without a look at the free memory. */
const UNCHECKED_BYTES_MAX = 16 * MiB;

export class NodeMaker implements SnapshotMaker {
  readonly #options: SnapshotterOptions;
  readonly #nodes: SnapshotNodes;
  readonly #signal: ChangeSignal;
  readonly #failures: Map<string, number>;
  readonly #log = new LogTracker();
  #puller: Puller | undefined;
  /** Index of the snapshot that `data` compares with. */
  #snapshotIndex = 0;
  readonly publishedIndex = 0;
  readonly isReady = true;
  readonly startsWithData = false;

  /** `failures`: by member; it outlives the run. */
  constructor(options: SnapshotterOptions, nodes: SnapshotNodes, signal: ChangeSignal, failures: Map<string, number>) {
    this.#options = options;
    this.#nodes = nodes;
    this.#signal = signal;
    this.#failures = failures;
  }

  get place(): LogPlace {
    return this.#log.place;
  }

  get configuration(): ConfigurationAt | undefined {
    return this.#log.configuration;
  }

  get isBootstrapped(): boolean {
    return this.#log.isBootstrapped;
  }

  data(): string {
    return String(Math.max(this.#log.changedIndex, this.#snapshotIndex));
  }

  async start(source: SnapshotSource): Promise<void> {
    const { index, term, timeMs, configuration } = decodeSidecar(await source.sidecar()).state;
    Object.assign(this.#log, { place: { index, term, timeMs }, configuration, isBootstrapped: true });
    this.#snapshotIndex = index;
  }

  take(entry: Uint8Array): void {
    this.#log.take(entry, this.#options.store.location);
  }

  upkeep(): boolean {
    return false;
  }

  prepare(attempt: string, afterIndex: number): Promise<number> {
    this.close();
    this.#puller = new Puller(this.#nodes, this.#signal, this.#failures, attempt);
    return this.#puller.begin(afterIndex);
  }

  open(): Promise<SnapshotContent> {
    return must(this.#puller).open();
  }

  async verify(source: SnapshotSource, facts: SnapshotFacts, onBytes: OnBytes): Promise<number> {
    const { definition, logger } = this.#options;
    const puller = must(this.#puller);
    puller.close();
    const making = { definition, report: new ReplayReport(logger), batchBytes: CHECK_BATCH_BYTES };
    const checkRoom = this.#roomCheck();
    try {
      const machine = await loadMachine(source, facts, making, (bytes, total, memory) => {
        this.#signal.check();
        onBytes(bytes, total);
        checkRoom(memory);
      });
      const keys = keysOf(machine);
      machine.abandon();
      puller.succeeded();
      this.#snapshotIndex = facts.index;
      return keys;
    } catch (thrown) {
      if (thrown instanceof OperationalError && thrown.code === 'SNAPSHOT') puller.failed();
      throw thrown;
    }
  }

  /** Returns a function for each chunk, which throws before a large value takes the machine's last memory. */
  #roomCheck(): (memory: RestoreMemory) => void {
    let checkedBytes = 0;
    return ({ usedBytes, waitingBytes }) => {
      // The batch may have other keys before the value.
      const valueBytes = Math.max(usedBytes - CHECK_BATCH_BYTES, waitingBytes);
      if (valueBytes <= UNCHECKED_BYTES_MAX) return void (checkedBytes = 0);
      if (Math.abs(valueBytes - checkedBytes) < CHECK_BATCH_BYTES) return;
      checkedBytes = valueBytes;
      if ((this.#options.spareBytes?.() ?? Infinity) >= LAST_BYTES + waitingBytes) return;
      throw new OperationalError(
        'LIMIT',
        `the snapshot has a value of more than ${Math.floor(valueBytes / MiB)} MiB, and the snapshotter's machine has ` +
          'no memory left to check it: add memory, split the value, or run the snapshotter elsewhere',
      );
    };
  }

  verdict({ index, digest }: SnapshotFacts): Verdict | undefined {
    const { checkpoint } = this.#log;
    if (checkpoint === undefined || checkpoint.index <= index) return undefined;
    if (checkpoint.previous !== index) return notCovered(checkpoint.index, index);
    if (checkpoint.digest === digest) return { kind: 'confirmed', checkpointIndex: checkpoint.index };
    const reason =
      `node ${must(this.#puller).name} has written a snapshot with digest ${digest} at entry ${index}, where the ` +
      `leader has ${checkpoint.digest}; it is not published`;
    return { kind: 'unconfirmed', reason };
  }

  close(): void {
    this.#puller?.close();
  }
}
