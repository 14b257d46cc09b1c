// Pulls snapshots from serving nodes, as a snapshotter does, while faults and clients go on. Each must have the same
// bytes as the snapshot of a machine that has replayed the log up to that entry: the digest ignores the keys' order.
import { sealEntry } from '../../src/base/entry.ts';
import type { Clock } from '../../src/base/interfaces/clock.ts';
import type { Chunk, ChunkPart } from '../../src/base/interfaces/snapshot-chunks.ts';
import type { Prng } from '../../src/base/prng.ts';
import type { LiveSnapshotHost } from '../../src/engine/live-snapshot.ts';
import { NO_CLIENTS } from '../../src/engine/machine/apply-sink.ts';
import { digestText, type Machine } from '../../src/engine/machine/machine.ts';
import type { SnapshotHead } from '../../src/snapshots/archive/stored-snapshot.ts';
import { SnapshotWriter } from '../../src/snapshots/format/machine-snapshot.ts';
import { decodeLiveStatus, encodeLiveKey, type LiveKey } from '../../src/snapshots/live/messages.ts';
import { LiveWriter } from '../../src/snapshots/live/writer.ts';
import { MemorySpill } from '../snapshots/live/memory-spill.ts';
import type { Life } from './node.ts';
import { Violation } from './trace.ts';

/** Polls for the node's checkpoint after which the attempt is left. */
const POLLS_MAX = 40;
const QUIET = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

interface Entry {
  readonly entry: Uint8Array;
  readonly term: number;
  readonly timeMs: number;
}

export interface Pulled {
  readonly head: SnapshotHead;
  readonly rdb: Uint8Array;
  readonly sidecar: Uint8Array;
  /** Digest text of the snapshot that the log had published by then. */
  readonly published: string;
  /** Set if the node's data had come to differ: whether the snapshot's digest shows that. */
  readonly odd?: { readonly hasWrongDigest: boolean };
}

export class LiveSnapshots {
  readonly #prng: Prng;
  readonly #writers = new WeakMap<Life, LiveWriter>();
  /** Index of the entry before the first of `#entries`. */
  readonly #baseIndex: number;
  readonly #entries: Entry[] = [];
  #replay: Machine | undefined;
  #attempts = 0;
  readonly counts = { 'live snapshots': 0, 'with spilled keys': 0, 'abandoned snapshots': 0 };

  constructor(prng: Prng, baseIndex: number) {
    this.#baseIndex = baseIndex;
    this.#prng = prng;
  }

  /** Takes each entry when the first node has applied it. */
  applied(index: number, term: number, entry: Uint8Array, timeMs: number): void {
    if (index === this.lastIndex + 1) this.#entries.push({ entry, term, timeMs });
  }

  /** Index of the last entry that a node has applied. */
  get lastIndex(): number {
    return this.#baseIndex + this.#entries.length;
  }

  /** Returns the entry as the archive has it. Its proposer may have applied an unsealed copy. */
  entryAt(index: number): Uint8Array {
    const { entry, term, timeMs } = this.#entries[index - this.#baseIndex - 1]!;
    const sealed = Uint8Array.from(entry);
    sealEntry(sealed, term, index, timeMs);
    return sealed;
  }

  /** The simulation has few keys, so chunks are tiny and slices far apart. */
  writer(life: Life, host: LiveSnapshotHost): LiveWriter {
    const prng = this.#prng;
    const { clock } = life.engineThread;
    const restMs = prng.pick([0, 5, 40]);
    let spentMs = 0;
    const slow: Clock = {
      wallMs: () => 0,
      monotonicMs: () => clock.monotonicMs() + (spentMs += 0.4),
      after: (ms, callback) => clock.after(ms + prng.unit() * restMs, callback),
      endOfTurn: (callback) => void clock.after(prng.unit() * restMs, callback),
    };
    const [chunkBytes, pinnedBytes] = [prng.pick([16, 64, 256]), prng.pick([0, 100, 10_000])];
    const writer = new LiveWriter({
      machine: life.machine,
      host,
      clock: slow,
      logger: {
        ...QUIET,
        info: ({ spilledBytes }: { spilledBytes?: number }) =>
          void (this.counts['with spilled keys'] += Number((spilledBytes ?? 0) > 0)),
        warn: () => void this.counts['abandoned snapshots']++,
      },
      openSpill: () => {
        life.machine.keyspace.pins.bytesMin = pinnedBytes;
        return Object.assign(new MemorySpill(), { lengthMax: prng.chance(0.1) ? 0 : Infinity });
      },
      isShortOfMemory: () => prng.chance(0.1),
      chunkBytes,
    });
    this.#writers.set(life, writer);
    return writer;
  }

  /** Calls `done` once if the node gives a whole snapshot, and never otherwise. With `copy`, a member pulls. */
  pull(
    life: Life,
    lives: () => readonly Life[],
    done: (pulled: Pulled) => void,
    copy?: { readonly afterIndex: number; readonly refused: () => void },
  ): void {
    const attempt = (++this.#attempts).toString(16).padStart(8, '0');
    const ask = (part: ChunkPart, from: number, begin: LiveKey['begin'], then: (chunk: Chunk) => void): void => {
      const manifestKey = encodeLiveKey({ attempt, ...(begin && { begin }) });
      const bytesMax = part === 'manifest' ? 1000 : this.#prng.pick([300, 100_000]);
      // Every tenth attempt is another snapshotter's.
      const manifestSha256 = copy ? attempt.repeat(8) : (this.#attempts % 10 === 0 ? 'b' : 'a').repeat(64);
      life.engineThread.post(this.#prng.unit() * 20, () =>
        this.#writers.get(life)?.answers({ manifestKey, manifestSha256, part, from, bytesMax }, (answer) => {
          if ('bytes' in answer) then(answer);
          else copy?.refused();
        }),
      );
    };
    const whole = (part: ChunkPart, had: Uint8Array, then: (bytes: Uint8Array) => void): void =>
      ask(part, had.length, undefined, ({ bytes, totalBytes }) => {
        const all = Buffer.concat([had, bytes]);
        if (all.length === totalBytes) then(all);
        else whole(part, all, then);
      });
    const poll = (begin: LiveKey['begin'], polls: number): void =>
      ask('manifest', 0, begin, ({ bytes }) => {
        const status = decodeLiveStatus(bytes)!;
        if (status.state === 'writing') {
          const none = new Uint8Array(0);
          whole('data', none, (rdb) =>
            whole('state', none, (sidecar) => done(this.#compared(life, status.head, rdb, sidecar))),
          );
        } else if (status.state === 'waiting' && polls < POLLS_MAX) {
          const report = JSON.stringify({
            name: 's',
            state: 'following',
            fault: '',
            checkpointBehind: status.afterIndex,
          });
          for (const one of lives()) one.engineThread.post(0, () => one.server.snapshots.report(report));
          poll(undefined, polls + 1);
        }
      });
    if (copy === undefined) poll({ afterIndex: 0, mayLead: this.#prng.chance(0.5) }, 0);
    else poll({ afterIndex: copy.afterIndex, mayLead: true, isCopy: true }, 0);
  }

  #compared(life: Life, head: SnapshotHead, rdb: Uint8Array, sidecar: Uint8Array): Pulled {
    const machine = this.#replayTo(life, head.index);
    const published = machine.publishing.digestText;
    if (life.node.sim.odd.isWrong(life))
      return { head, rdb, sidecar, published, odd: { hasWrongDigest: head.digest !== digestText(machine.digest()) } };
    // The one field of the file that differs from node to node.
    const usedBytes = Number(/used-mem.(\d+)/s.exec(Buffer.from(rdb).toString('latin1'))?.[1]);
    const writer = new SnapshotWriter(machine, 0, { usedBytes });
    if (!Buffer.concat([...writer.chunks()]).equals(rdb) || !Buffer.from(writer.sidecar()).equals(sidecar))
      throw new Violation(
        'live snapshot',
        `node ${life.node.id} has written another snapshot at ${head.index} than a replay`,
      );
    this.counts['live snapshots']++;
    return { head, rdb, sidecar, published };
  }

  #replayTo(life: Life, index: number): Machine {
    if (this.#replay === undefined || this.#replay.appliedIndex > index) this.#replay = life.emptyMachine();
    const machine = this.#replay;
    const entries = this.#entries.slice(machine.appliedIndex - this.#baseIndex, index - this.#baseIndex);
    for (const { entry, term, timeMs } of entries)
      machine.apply(entry, machine.appliedIndex + 1, term, timeMs, NO_CLIENTS);
    return machine;
  }
}
