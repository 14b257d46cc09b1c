// Serving nodes as a snapshotter sees them: machines that apply the model's log, each with a real writer.
import { entryIndex, entryTerm, entryTimeMs } from '../../../src/base/entry.ts';
import { OperationalError } from '../../../src/base/errors.ts';
import type { Clock } from '../../../src/base/interfaces/clock.ts';
import type { ChunkAnswer, ChunkReader, ChunkRequest } from '../../../src/base/interfaces/snapshot-chunks.ts';
import { NO_CLIENTS } from '../../../src/engine/machine/apply-sink.ts';
import { Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { LiveWriter } from '../../../src/snapshots/live/writer.ts';
import type { SnapshotNodes } from '../../../src/snapshots/snapshotter/puller.ts';
import { type LogModel, silentLogger, silentReport } from '../log-model.ts';
import { MemorySpill } from './memory-spill.ts';

export class ModelNode {
  readonly machine = new Machine(DEFINITION, { ...silentReport, diverged: () => undefined }, () => 0);
  readonly writer: LiveWriter;
  readonly spills: MemorySpill[] = [];
  isElected = false;
  isBehind = false;
  isOut = false;
  isDown = false;
  isShortOfMemory = false;
  spillBytesMax = Infinity;
  /** Called before each request is answered. */
  onRequest: (request: ChunkRequest) => void = () => undefined;

  constructor(log: LogModel, clock: Clock) {
    this.writer = new LiveWriter({
      machine: this.machine,
      host: this,
      clock,
      logger: silentLogger,
      openSpill: () => {
        this.spills.push(Object.assign(new MemorySpill(), { lengthMax: this.spillBytesMax }));
        return this.spills.at(-1)!;
      },
      isShortOfMemory: () => this.isShortOfMemory,
    });
    for (const entry of log.entries) this.#apply(entry);
    log.listeners.push((entry) => this.#apply(entry));
  }

  #apply(entry: Uint8Array): void {
    this.machine.apply(entry, entryIndex(entry), entryTerm(entry), entryTimeMs(entry), NO_CLIENTS);
    this.writer.endEntry();
  }

  ask(request: ChunkRequest): Promise<ChunkAnswer> {
    this.onRequest(request);
    return new Promise((resolve) => this.writer.answers(request, resolve));
  }

  reader(name: string): ChunkReader {
    const failure = (reason: string): Error => new OperationalError('PEER', 'no peer', { cause: `${name}: ${reason}` });
    return {
      hasPeers: true,
      read: async (request) => {
        const answer = this.isDown ? { absent: 'it is down' } : await this.ask(request);
        if ('absent' in answer) throw failure(answer.absent);
        return answer;
      },
      distrust: () => undefined,
      close: () => undefined,
    };
  }
}

export const nodesOf = (nodes: Readonly<Record<string, ModelNode>>, token = 'a'): SnapshotNodes => ({
  names: () => Object.keys(nodes),
  open: (name) => nodes[name]!.reader(name),
  token: token.repeat(64),
});
