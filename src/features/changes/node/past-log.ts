// Answers requests for older changes: loads the newest snapshot before their start, and applies the archived log and
// then the members' live log to it. The live log closes the gap between the archive and a node's buffer.
//
// What must hold:
// - There is one machine at a time, and it is loaded only if there is memory for it.
// - Consumers far apart take turns of TURN_MS, since each change between them loads a snapshot.
import { must } from '../../../base/assert.ts';
import { entryIndex, entryTimeMs } from '../../../base/entry.ts';
import { errorText, OperationalError } from '../../../base/errors.ts';
import type { Clock } from '../../../base/interfaces/clock.ts';
import type { LogFeed } from '../../../base/interfaces/log-feed.ts';
import type { Logger } from '../../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../../base/interfaces/object-store.ts';
import { MiB } from '../../../base/limits.ts';
import type { MachineDefinition } from '../../../engine/machine/definition.ts';
import { sizeText } from '../../../platform/terminal.ts';
import { segmentsBehind } from '../../../snapshots/archive/catalog-ends.ts';
import {
  listSegments,
  readSnapshots,
  segmentChain,
  type StoredSegment,
  type StoredSnapshot,
} from '../../../snapshots/archive/catalog.ts';
import { openSegment } from '../../../snapshots/archive/stored-segment.ts';
import { type Seed, soundSnapshots } from '../../../snapshots/archive/stored-snapshot.ts';
import { decodeSidecar } from '../../../snapshots/format/sidecar.ts';
import { finished } from '../../../snapshots/restore/promised-jobs.ts';
import { Replayer } from '../../../snapshots/restore/replayer.ts';
import { emptyStart, seedStart, type Start, storedStart } from '../../../snapshots/restore/sources.ts';
import type { OlderAnswer, OlderRequest } from '../server/older-changes.ts';
import { ChangeReplay, precedes } from '../server/replay.ts';

const TURN_MS = 30_000;
/** Silence after which a consumer loses its turn. */
const PATIENCE_MS = 1000;
const POLL_MS = 20;
/** Longest wait for the next entry from the members. */
const SILENCE_MS = 20_000;
/** Memory for the buffer of changes, and for entries on their way. */
const WORKING_BYTES = 128 * MiB;

export interface PastLogOptions {
  readonly clusterId: string;
  readonly store: ObjectStore | undefined;
  /** Returns the snapshots in the node's data directory. */
  readonly seeds: () => readonly Seed[];
  readonly openFeed: () => LogFeed;
  readonly availableBytes: () => number;
  readonly definition: MachineDefinition;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** State from which a replay can begin. */
interface Base extends Start {
  readonly index: number;
  readonly timeMs: number;
  /** Size of its file, if known. */
  readonly bytes: number;
}

interface Running {
  readonly replay: ChangeReplay;
  readonly replayer: Replayer;
  readonly feed: LogFeed;
  readonly entries: AsyncIterator<Uint8Array>;
}

interface Asked {
  readonly request: OlderRequest;
  readonly done: (answer: OlderAnswer) => void;
}

export class PastLog {
  readonly #options: PastLogOptions;
  readonly #queue: Asked[] = [];
  /** Snapshots at the last listing, whose manifests need not be fetched again. */
  #snapshots: readonly StoredSnapshot[] = [];
  #running: Running | undefined;
  #isWorking = false;
  #turnBeganMs = 0;
  #answeredMs = 0;
  /** Memory that was available before the first machine; a later one replaces it. */
  #roomBytes: number | undefined;

  constructor(options: PastLogOptions) {
    this.#options = options;
  }

  ask(request: OlderRequest, done: (answer: OlderAnswer) => void): void {
    this.#queue.push({ request, done });
    if (!this.#isWorking) void this.#work();
  }

  async #work(): Promise<void> {
    const { clock } = this.#options;
    this.#isWorking = true;
    while (this.#queue.length > 0) {
      const nowMs = clock.monotonicMs();
      const isTurnOver =
        this.#running === undefined || nowMs - this.#turnBeganMs > TURN_MS || nowMs - this.#answeredMs > PATIENCE_MS;
      const at = isTurnOver ? 0 : this.#queue.findIndex(({ request }) => this.#running?.replay.isNear(request.start));
      if (at < 0) {
        await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
        continue;
      }
      const { request, done } = this.#queue.splice(at, 1)[0]!;
      const answer = await this.#answer(request).catch((thrown: unknown) => this.#failure(thrown));
      this.#answeredMs = clock.monotonicMs();
      if (isTurnOver) this.#turnBeganMs = this.#answeredMs;
      done(answer);
    }
    this.#isWorking = false;
  }

  #failure(thrown: unknown): OlderAnswer {
    this.#drop();
    const reason = errorText(thrown);
    this.#options.logger.warn({ reason }, 'older changes cannot be replayed');
    return { kind: 'failed', reason };
  }

  #drop(): void {
    this.#running?.feed.close();
    this.#running?.replay.machine.abandon();
    this.#running = undefined;
  }

  async #answer(request: OlderRequest): Promise<OlderAnswer> {
    const { start } = request;
    try {
      if (this.#running?.replay.isNear(start) !== true) {
        const bases = (await this.#bases()).filter(({ index, timeMs }) => precedes(index, timeMs, start));
        const replay = this.#running?.replay;
        if (replay?.reaches(start) !== true || replay.machine.appliedIndex < bases[0]!.index)
          await this.#begin(bases, request);
      }
      return await this.#replay(this.#running!, request);
    } catch (thrown) {
      if (!(thrown instanceof OperationalError) || thrown.code !== 'LOG_CUT') throw thrown;
      this.#drop();
      return this.#gone(request);
    }
  }

  /** Names the oldest base behind the start from which the archive leads to the node's log. */
  async #gone({ firstIndex, start }: OlderRequest): Promise<OlderAnswer> {
    const segments = await this.#segments();
    const oldest = (await this.#bases()).findLast(
      ({ index, timeMs }) =>
        !precedes(index, timeMs, start) && segmentChain(segments, index).lastIndex + 1 >= firstIndex,
    );
    return { kind: 'gone', oldest: oldest && { index: oldest.index + 1, record: 0 } };
  }

  /** Returns them newest first; the last is the empty state. */
  async #bases(): Promise<Base[]> {
    const { clusterId, definition, seeds, store } = this.#options;
    const bases: Base[] = [{ index: 0, timeMs: 0, bytes: 0, ...emptyStart(definition) }];
    if (store !== undefined) this.#snapshots = await readSnapshots(store, clusterId, { known: this.#snapshots });
    for (const snapshot of soundSnapshots({ snapshots: this.#snapshots })) {
      const { index, timeMs, parts } = snapshot.manifest;
      const bytes = parts.reduce((sum, part) => sum + part.bytes, 0);
      bases.push({ index, timeMs, bytes, ...storedStart(store!, snapshot, definition) });
    }
    for (const seed of seeds()) {
      const start = seedStart(seed, definition);
      try {
        const { timeMs } = decodeSidecar(await seed.source.sidecar()).state;
        bases.push({ index: seed.index, timeMs, bytes: 0, ...start });
      } catch (thrown) {
        this.#replayer().passOver(start, thrown);
      }
    }
    return bases.sort((a, b) => b.index - a.index);
  }

  /** Lists the segments behind an entry; all of them without one. */
  async #segments(afterIndex?: number): Promise<readonly StoredSegment[]> {
    const { clusterId, store } = this.#options;
    if (store === undefined) return [];
    return afterIndex === undefined ? listSegments(store, clusterId) : segmentsBehind(store, clusterId, afterIndex);
  }

  /** A consumer that is told GONE skips changes, so a passing error of the disk must make it try again. */
  #replayer(): Replayer {
    return new Replayer(this.#options.logger, { waitsForDisk: true });
  }

  /** Loads the first of the bases that is sound. */
  async #begin(bases: readonly Base[], { dataBytes }: OlderRequest): Promise<void> {
    const { openFeed } = this.#options;
    this.#drop();
    const replayer = this.#replayer();
    const machine = must(await finished(replayer.load(this.#fitting(bases, dataBytes))), 'the empty state loads');
    const feed = openFeed();
    const entries = this.#entries(machine.appliedIndex, feed);
    this.#running = { replay: new ChangeReplay(machine), replayer, feed, entries };
  }

  /** Yields the bases, and throws at the first one for which there is no memory. */
  *#fitting(bases: readonly Base[], dataBytes: number): Generator<Base> {
    const { availableBytes } = this.#options;
    const roomBytes = Math.max((this.#roomBytes ??= availableBytes()), availableBytes());
    for (const base of bases) {
      const neededBytes = Math.max(dataBytes, base.bytes) + WORKING_BYTES;
      if (neededBytes > roomBytes)
        throw new OperationalError(
          'SNAPSHOT',
          `a replay needs ${sizeText(neededBytes)} of memory, and this machine has ${sizeText(roomBytes)} available; ` +
            'ask another node',
        );
      yield base;
    }
  }

  async #replay({ entries, replay, replayer }: Running, request: OlderRequest): Promise<OlderAnswer> {
    for (;;) {
      const page = replay.page(request);
      if (page !== undefined) return { kind: 'page', page };
      const next = await entries.next();
      if (next.done === true) throw new OperationalError('PEER', 'no member sends its log');
      replay.before(entryIndex(next.value), entryTimeMs(next.value), request.start);
      replayer.apply(replay.machine, next.value, 'the log');
    }
  }

  /** Yields the entries behind this one. Throws LOG_CUT if neither the archive nor a member has the next. */
  async *#entries(afterIndex: number, feed: LogFeed): AsyncGenerator<Uint8Array> {
    const { clusterId, store } = this.#options;
    let last = afterIndex;
    let cut: { readonly atIndex: number; readonly error: OperationalError } | undefined;
    for (;;) {
      // Only a full listing shows for certain that the next entry is lost.
      const segments = await this.#segments(cut === undefined ? last : undefined);
      for (const segment of segmentChain(segments, last).segments) {
        const entries = await openSegment(store!, clusterId, segment);
        for (let next = await entries.next(); next.done !== true; next = await entries.next()) {
          if (entryIndex(next.value) <= last) continue;
          last++;
          yield next.value;
        }
      }
      if (cut?.atIndex === last) throw cut.error;
      try {
        for await (const entry of this.#live(feed, last + 1)) {
          last++;
          yield entry;
        }
        return;
      } catch (thrown) {
        if (!(thrown instanceof OperationalError) || thrown.code !== 'LOG_CUT') throw thrown;
        // The members cut only what is archived, so the archive may have grown meanwhile.
        cut = { atIndex: last, error: thrown };
      }
    }
  }

  /** Yields the members' entries. Ends if they are silent, for which the feed itself would wait forever. */
  async *#live(feed: LogFeed, from: number): AsyncGenerator<Uint8Array> {
    const batches = feed.entries(from)[Symbol.asyncIterator]();
    for (;;) {
      const timer = this.#options.clock.after(SILENCE_MS, () => feed.close());
      const next = await batches.next().finally(() => timer.cancel());
      if (next.done === true) return;
      yield* next.value.entries;
    }
  }
}
