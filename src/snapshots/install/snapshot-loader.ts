// Builds a machine from the files of a snapshot. Works in slices, so that the node's present machine goes on serving.
//
// What must hold: a snapshot counts only if its length, SHA-256, CRCs and digest are those of the manifest. The
// SHA-256 of its RDB file may have been compared before a restart (verified-snapshot.ts).
import { OperationalError } from '../../base/errors.ts';
import type { ByteSums } from '../../base/interfaces/byte-sums.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { KiB, MiB } from '../../base/limits.ts';
import type { MachineDefinition } from '../../engine/machine/definition.ts';
import { digestText, type Machine, type MachineReport } from '../../engine/machine/machine.ts';
import { RdbStrings } from '../../store/rdb/strings.ts';
import { readAhead } from '../archive/read-ahead.ts';
import type { SnapshotFacts, SnapshotSource } from '../archive/stored-snapshot.ts';
import { SnapshotRestore } from '../format/machine-snapshot.ts';
import { LocalSums } from './byte-sums.ts';

/** Time for loading in one turn of the event loop. */
const SLICE_MS = 4;
const CHUNK_BYTES = 32 * KiB;
const REPORT_MS = 5000;

export interface LoaderOptions {
  readonly definition: MachineDefinition;
  readonly accessClockMs: () => number;
  readonly discard?: (bytes: Uint8Array) => void;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called with the size of each RDB file that was loaded, and the time that this took. */
  readonly onLoaded?: (bytes: number, ms: number) => void;
  /** Computes the checksums of an RDB file; undefined: this thread does. */
  readonly sums?: (wantsHash: boolean) => ByteSums;
}

export interface Loadable {
  readonly facts: SnapshotFacts;
  /** Place of the files, for messages. */
  readonly from: string;
  readonly source: SnapshotSource;
}

/** Receives the progress through the RDB file. May throw to end the load. */
export type OnBytes = (bytes: number, totalBytes: number) => void;

/** Returns a function that lets the event loop have its turn, once a slice of time has passed since the last. */
export function breather(clock: Clock): () => Promise<void> {
  let sliceMs = clock.monotonicMs();
  return async () => {
    if (clock.monotonicMs() - sliceMs < SLICE_MS) return;
    await new Promise<void>((resolve) => clock.endOfTurn(resolve));
    sliceMs = clock.monotonicMs();
  };
}

export class SnapshotLoader {
  readonly #options: LoaderOptions;

  constructor(options: LoaderOptions) {
    this.#options = options;
  }

  async load(candidate: Loadable, report: MachineReport, onBytes: OnBytes = () => {}): Promise<Machine> {
    const wantsHash = candidate.source.sha256 !== undefined;
    const sums = this.#options.sums?.(wantsHash) ?? new LocalSums(new RdbStrings(), wantsHash);
    try {
      return await this.#loadSumming(candidate, sums, report, onBytes);
    } finally {
      sums.close();
    }
  }

  async #loadSumming(candidate: Loadable, sums: ByteSums, report: MachineReport, onBytes: OnBytes): Promise<Machine> {
    const { definition, accessClockMs, discard } = this.#options;
    const restore = new SnapshotRestore(definition, report, accessClockMs, await candidate.source.sidecar(), {
      isSummedElsewhere: true,
      discard,
    });
    try {
      return await this.#fill(restore, candidate, sums, onBytes);
    } catch (thrown) {
      // The next attempt may need this memory before the garbage collector frees it.
      restore.abandon();
      throw thrown;
    }
  }

  async #fill(
    restore: SnapshotRestore,
    { facts, from, source }: Loadable,
    sums: ByteSums,
    onBytes: OnBytes,
  ): Promise<Machine> {
    const { clock, logger } = this.#options;
    const startedMs = clock.monotonicMs();
    const breathe = breather(clock);
    logger.info({ from, index: facts.index, megabytes: Math.round(restore.bytes / MiB) }, 'loading a snapshot');
    let bytes = 0;
    let reportedMs = startedMs;
    for await (const chunk of readAhead(await source.rdb())) {
      await sums.add(chunk);
      for (let at = 0; at < chunk.length; at += CHUNK_BYTES) {
        restore.feed(chunk.subarray(at, at + CHUNK_BYTES));
        await breathe();
      }
      bytes += chunk.length;
      onBytes(bytes, restore.bytes);
      if (clock.monotonicMs() - reportedMs < REPORT_MS) continue;
      reportedMs = clock.monotonicMs();
      logger.info(
        { percent: Math.floor((100 * bytes) / Math.max(1, restore.bytes)), megabytes: Math.round(bytes / MiB) },
        'loading a snapshot',
      );
    }
    const { sha256, ...fileSums } = await sums.finish();
    if (source.sha256 !== undefined && source.sha256 !== sha256)
      throw new OperationalError(
        'OBJECT_DAMAGED',
        `the RDB file of ${from} does not match the SHA-256 in its manifest`,
      );
    const slices = restore.endInSlices(fileSums);
    let next = slices.next();
    for (; next.done !== true; next = slices.next()) await breathe();
    const machine = next.value;
    const own: SnapshotFacts = {
      index: machine.appliedIndex,
      term: machine.appliedTerm,
      digest: digestText(machine.digest()),
    };
    for (const name of ['index', 'term', 'digest'] as const) {
      if (own[name] !== facts[name])
        throw new OperationalError('SNAPSHOT', `${from} has ${name} ${own[name]} once loaded, not ${facts[name]}`);
    }
    const seconds = (clock.monotonicMs() - startedMs) / 1000;
    this.#options.onLoaded?.(bytes, 1000 * seconds);
    logger.info(
      {
        index: own.index,
        megabytes: Math.round(bytes / MiB),
        seconds: Number(seconds.toFixed(1)),
        megabytesPerSecond: Math.round(bytes / MiB / seconds),
      },
      'the snapshot is loaded',
    );
    return machine;
  }
}
