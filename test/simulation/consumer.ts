// A consumer of HOLDFAST CHANGES that changes nodes at random. Whichever node answers, from its buffer or by a replay,
// it must see each change of the log once and in order. The reference is a machine that applies the whole log.
import type { ClientSocket } from '../../src/base/interfaces/client-listener.ts';
import { isBefore, type LogPlace } from '../../src/base/log-place.ts';
import type { Prng } from '../../src/base/prng.ts';
import { NO_CLIENTS } from '../../src/engine/machine/apply-sink.ts';
import type { ChangesQuery, ChangesStart } from '../../src/features/changes/machine/command.ts';
import type { Page } from '../../src/features/changes/server/change-buffer.ts';
import { ChangeWriter } from '../../src/features/changes/server/change-writer.ts';
import type { OlderSource } from '../../src/features/changes/server/older-changes.ts';
import { PickedChanges } from '../../src/features/changes/server/page-reply.ts';
import { ChangeReplay } from '../../src/features/changes/server/replay.ts';
import { commandFrame } from '../../src/resp/frame.ts';
import { parseReplies, plain, ReplyParser } from '../../src/resp/reply-parser.ts';
import { ReplyWriter } from '../../src/resp/reply-writer.ts';
import type { Life } from './node.ts';
import type { Simulator } from './simulator.ts';
import { Violation } from './trace.ts';

/** Silence after which the consumer tries another node. */
const PATIENCE_MS = 600;
const SOCKET_IDS_FROM = 1_000_000_000;
const EVERYTHING: ChangesQuery = {
  start: undefined,
  cluster: undefined,
  count: Infinity,
  blockMs: undefined,
  pattern: undefined,
  db: undefined,
  hasValues: true,
};

type Answer = readonly [next: string, changes: readonly unknown[], more: unknown];

interface Entry {
  readonly entry: Uint8Array;
  readonly term: number;
  readonly timeMs: number;
}

export class Consumer {
  readonly enabled: boolean;
  readonly counts = { 'changes seen': 0, 'changes replayed': 0 };
  readonly #sim: Simulator;
  readonly #prng: Prng;
  readonly #entries: Entry[] = [];
  #replay: ChangeReplay | undefined;
  readonly #seen: string[] = [];
  readonly #beginning: LogPlace;
  #position: string;
  #place: LogPlace;
  #calls = 0;
  /** Last entry to read once the faults have stopped. */
  #lastIndex = Infinity;

  constructor(sim: Simulator, prng: Prng, enabled: boolean) {
    this.#sim = sim;
    this.#prng = prng;
    this.enabled = enabled;
    this.#place = this.#beginning = { index: sim.origin.base.index + 1, record: 0 };
    this.#position = `${this.#beginning.index}-0`;
  }

  /** Index of the entry that is noted next. */
  get #nextIndex(): number {
    return this.#beginning.index + this.#entries.length;
  }

  /** Notes an entry that a client may have seen. Only the first call for an index counts. */
  applied(index: number, term: number, entry: Uint8Array, timeMs: number): void {
    if (this.enabled && index === this.#nextIndex) this.#entries.push({ entry, term, timeMs });
  }

  /** Stands for the process that replays older changes beside a node. */
  olderChangesOf(life: Life): OlderSource {
    return ({ start, untilIndex }, done) =>
      life.engineThread.post(this.#prng.unit() * 100, () => {
        this.counts['changes replayed']++;
        const page = this.#page(start, untilIndex);
        done(page === undefined ? { kind: 'failed', reason: 'the log is not there yet' } : { kind: 'page', page });
      });
  }

  start(): void {
    if (this.enabled) this.#sim.scheduler.after(this.#prng.unit() * 2000, () => this.#call());
  }

  /** Returns true once the consumer has read all that was applied at the first call. */
  hasCaughtUp(): boolean {
    this.#lastIndex = Math.min(this.#lastIndex, this.#nextIndex - 1);
    return !this.enabled || this.#place.index > this.#lastIndex;
  }

  check(): void {
    if (!this.enabled) return;
    const cluster = this.#position.split('@')[1]!;
    const expected: string[] = [];
    for (let place = this.#beginning; isBefore(place, this.#place);) {
      const picked = new PickedChanges(EVERYTHING, undefined);
      place = picked.take(this.#page(place, this.#nextIndex - 1)!);
      const writer = new ReplyWriter();
      picked.write(writer, '', false, new ChangeWriter(cluster));
      for (const change of (plain(parseReplies(Buffer.concat(writer.take()))[0]!) as Answer)[1]) {
        const [index = 0, record = 0] = (change as [string])[0].split(/[-@]/).map(Number);
        if (!isBefore(this.#place, { index, record })) expected.push(JSON.stringify(change));
      }
    }
    for (let i = 0; i < Math.max(expected.length, this.#seen.length); i++)
      if (expected[i] !== this.#seen[i])
        throw new Violation('changes', `change ${i} of the log is ${expected[i]}, the consumer saw ${this.#seen[i]}`);
  }

  #page(start: ChangesStart, untilIndex: number): Page | undefined {
    const replay = (this.#replay ??= new ChangeReplay(this.#sim.origin.machine()));
    for (;;) {
      const page = replay.page({ start, untilIndex });
      const index = replay.machine.appliedIndex + 1;
      const next = this.#entries[index - this.#beginning.index];
      if (page !== undefined || next === undefined) return page;
      replay.before(index, next.timeMs, this.#beginning);
      replay.machine.apply(next.entry, index, next.term, next.timeMs, NO_CLIENTS);
    }
  }

  /** Makes one call on a new connection, at a read level that lets the node be behind the consumer. */
  #call(): void {
    const { scheduler, nodes } = this.#sim;
    const prng = this.#prng;
    const number = ++this.#calls;
    const again = (delayMs: number): void =>
      void scheduler.after(delayMs, () => number === this.#calls && this.#call());
    again(PATIENCE_MS);
    const { life } = prng.pick(nodes);
    if (life?.node.hasData !== true) return again(20);
    const parser = new ReplyParser();
    const socket = socketOf(SOCKET_IDS_FROM + number, life, (bytes) => {
      parser.feed(bytes);
      for (let value = parser.next(); value !== undefined && number === this.#calls; value = parser.next()) {
        if (value.kind === 'simple') continue;
        if (value.kind === 'array') this.#take(plain(value) as Answer);
        else if (value.kind === 'error' && value.text.startsWith('GONE')) throw new Violation('changes', value.text);
        again(prng.unit() * 60);
      }
    });
    const args = ['HOLDFAST', 'CHANGES', 'FROM', this.#position, 'VALUES', 'COUNT', prng.pick([1, 10, 1000, 1000])];
    const frames = [
      commandFrame(['HOLDFAST', 'READ', prng.pick(['linearizable', 'eventual'])]),
      commandFrame([...args, ...(prng.chance(0.5) ? ['BLOCK', 100] : [])]),
    ];
    life.engineThread.post(0.1, () => {
      life.server.connected(socket);
      life.server.data(socket, Buffer.concat(frames));
      life.server.flush();
    });
    life.engineThread.post(PATIENCE_MS, () => socket.destroy());
  }

  #take([next, changes]: Answer): void {
    const [index = 0, record = 0] = next.split(/[-@]/).map(Number);
    if (isBefore({ index, record }, this.#place))
      throw new Violation('changes', `the position goes back from ${this.#position} to ${next}`);
    this.#position = next;
    this.#place = { index, record };
    for (const change of changes) this.#seen.push(JSON.stringify(change));
    this.counts['changes seen'] = this.#seen.length;
  }
}

function socketOf(id: number, life: Life, received: (bytes: Uint8Array) => void): ClientSocket {
  let isClosed = false;
  const close = (): void => {
    if (!isClosed) life.engineThread.post(0.1, () => life.server.closed(socket));
    isClosed = true;
  };
  const deliver = (bytes: Uint8Array): void => void life.node.sim.scheduler.after(0.1, () => received(bytes));
  const socket: ClientSocket = {
    id,
    remoteAddr: '127.0.0.1:50001',
    localAddr: '127.0.0.1:6379',
    fd: 3,
    isUnix: false,
    isLoopback: true,
    isTls: false,
    bufferedBytes: 0,
    sendingBytes: 0,
    get closing() {
      return isClosed;
    },
    writeShort: (bytes, end) => deliver(Buffer.from(bytes.subarray(0, end))),
    write: (buffers, done) => {
      deliver(Buffer.concat(buffers));
      life.engineThread.post(0.05, done);
    },
    pause: () => undefined,
    resume: () => undefined,
    end: close,
    destroy: close,
  };
  return socket;
}
