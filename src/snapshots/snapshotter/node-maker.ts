// Makes snapshots by pulling them from a serving node, so that the snapshotter needs no copy of the data.
//
// What must hold: a snapshot is confirmed only by an archived checkpoint record with its digest, and verified only by
// loading its bytes, in batches that are dropped again. They are loaded on their way into the store, and the stored file
// must then have their CRC-64. If the digest depends on the sidecar, which comes last, the stored file is loaded.
import { must } from '../../base/assert.ts';
import type { ConfigurationAt } from '../../base/configuration.ts';
import { OperationalError } from '../../base/errors.ts';
import type { ByteSource } from '../../base/interfaces/object-store.ts';
import { MiB } from '../../base/limits.ts';
import { readAhead } from '../archive/read-ahead.ts';
import {
  assertSameFile,
  checkStreamed,
  loadMachine,
  type SnapshotContent,
  type SnapshotFacts,
  type SnapshotSource,
} from '../archive/stored-snapshot.ts';
import { keysOf } from '../format/machine-facts.ts';
import type { RestoreMemory } from '../format/machine-snapshot.ts';
import { decodeSidecar } from '../format/sidecar.ts';
import { canBeStreamed, StreamCheck, type StreamedFile } from '../format/stream-check.ts';
import { type LogPlace, ReplayReport } from '../restore/replay.ts';
import type { ChangeSignal } from './change-signal.ts';
import { LogTracker } from './log-tracker.ts';
import { Puller, type SnapshotNodes } from './puller.ts';
import { notCovered, type OnBytes, type SnapshotMaker, type Verdict } from './snapshot-maker.ts';
import type { SnapshotterOptions } from './snapshotter-options.ts';

export const CHECK_BATCH_BYTES = 8 * MiB;
/**
 * Memory that the check of a large value leaves to the machine. It is little, since no log is compacted without the
 * check, and a node at its memory ceiling leaves room for the value and no more.
 */
const LAST_BYTES = 2 * CHECK_BATCH_BYTES;
/** Largest value that is loaded without a look at the free memory. */
const UNCHECKED_BYTES_MAX = 16 * MiB;
/** Chunks that are pulled and checked while the store syncs. */
const CHUNKS_AHEAD = 8;

export class NodeMaker implements SnapshotMaker {
  readonly #options: SnapshotterOptions;
  readonly #nodes: SnapshotNodes;
  readonly #signal: ChangeSignal;
  readonly #failures: Map<string, number>;
  readonly #log = new LogTracker();
  #puller: Puller | undefined;
  /** Index of the snapshot that `data` compares with. */
  #snapshotIndex = 0;
  /** False if the last snapshot could not be checked as it passed: the next one is not likely to differ. */
  #mayStream = true;
  /** Result of the check of the last file that has passed whole. */
  #streamed: StreamedFile | undefined;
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
    return this.#log.shape !== undefined;
  }

  data(): string {
    return String(Math.max(this.#log.changedIndex, this.#snapshotIndex));
  }

  async start(source: SnapshotSource): Promise<void> {
    const sidecar = decodeSidecar(await source.sidecar());
    const { index, term, timeMs, configuration, databases, hashKey } = sidecar.state;
    Object.assign(this.#log, { place: { index, term, timeMs }, configuration, shape: { databases, hashKey } });
    this.#mayStream = canBeStreamed(sidecar);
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

  async open(): Promise<SnapshotContent> {
    const content = await must(this.#puller).open();
    this.#streamed = undefined;
    const rdb = this.#mayStream ? this.#checked(content.rdb()) : content.rdb();
    const sidecar: Uint8Array[] = [];
    async function* pulled(): AsyncGenerator<Uint8Array> {
      yield* rdb;
      // The node would give up while a slow store takes the chunks that are ahead.
      for await (const chunk of content.sidecar()) sidecar.push(chunk);
    }
    return { head: content.head, rdb: () => readAhead(pulled(), CHUNKS_AHEAD), sidecar: () => sidecar.splice(0) };
  }

  async *#checked(chunks: ByteSource): AsyncGenerator<Uint8Array> {
    const puller = must(this.#puller);
    const check = new StreamCheck(this.#options.definition, must(this.#log.shape), CHECK_BATCH_BYTES);
    const checkRoom = this.#roomCheck();
    try {
      for await (const chunk of chunks) {
        check.feed(chunk);
        checkRoom(check);
        yield chunk;
      }
      const streamed = check.end();
      // The last chunks of an attempt that has failed may come after the next one has begun.
      if (puller === this.#puller) this.#streamed = streamed;
    } catch (thrown) {
      throw blamed(puller, thrown);
    } finally {
      check.close();
    }
  }

  async verify(source: SnapshotSource, facts: SnapshotFacts, onBytes: OnBytes): Promise<number> {
    const puller = must(this.#puller);
    puller.close();
    try {
      const keys = await this.#verify(source, facts, (bytes, total) => {
        this.#signal.check();
        onBytes(bytes, total);
      });
      puller.succeeded();
      this.#snapshotIndex = facts.index;
      return keys;
    } catch (thrown) {
      throw blamed(puller, thrown);
    }
  }

  async #verify(source: SnapshotSource, facts: SnapshotFacts, onBytes: OnBytes): Promise<number> {
    const { definition, logger } = this.#options;
    const making = { definition, report: new ReplayReport(logger), batchBytes: CHECK_BATCH_BYTES };
    const sidecarBytes = await source.sidecar();
    const sidecar = decodeSidecar(sidecarBytes);
    this.#mayStream = canBeStreamed(sidecar);
    if (this.#mayStream && this.#streamed !== undefined) {
      const keys = checkStreamed(sidecarBytes, this.#streamed, facts, making);
      await assertSameFile(source, sidecar, onBytes);
      return keys;
    }
    const checkRoom = this.#roomCheck();
    const stored = { ...source, sidecar: () => Promise.resolve(sidecarBytes) };
    const machine = await loadMachine(stored, facts, making, (bytes, total, memory) => {
      onBytes(bytes, total);
      checkRoom(memory);
    });
    const keys = keysOf(machine);
    machine.abandon();
    return keys;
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
      `log has ${checkpoint.digest}; it is not published`;
    return { kind: 'unconfirmed', reason };
  }

  close(): void {
    this.#puller?.close();
  }
}

/** Counts a snapshot that cannot be loaded against the node that wrote it. Returns the error. */
function blamed(puller: Puller, thrown: unknown): unknown {
  if (thrown instanceof OperationalError && thrown.code === 'SNAPSHOT') puller.failed();
  return thrown;
}
