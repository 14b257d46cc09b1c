// Serves stock redis-servers that are replicas of this node, and tools that fetch its data as an RDB file. Owns their
// dumps and the commands that wait behind them.
//
// Invariants:
// - A dump never blocks the event loop for long, and runs only a little ahead of its reader.
// - After a dump without announced length, nothing is sent until the replica acknowledges it: the replica looks for the
//   delimiter at the end of what it reads.
// - Replicas with all data receive the same bytes. Each counts them from the offset in its FULLRESYNC, so all arrive at
//   `master_repl_offset`.
import { LocalFault } from '../../base/assert.ts';
import { PackedBytes } from '../../base/held-bytes.ts';
import { randomHex } from '../../base/interfaces/entropy.ts';
import { KiB, MiB } from '../../base/limits.ts';
import { BASE_REDIS_VERSION } from '../../commands/server/redis-version.ts';
import type { ReplicaApi, ReplicaTraits, StockReplica } from '../../commands/server/replica-api.ts';
import { commandFrame } from '../../resp/frame.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { ServerHost } from '../host.ts';
import { push } from '../pubsub/client-feeds.ts';
import { SessionMode } from '../sessions/session-modes.ts';
import type { SessionView } from '../sessions/session-view.ts';
import { Dump } from './dump.ts';
import { type StreamReader, ReplicaStream } from './stream.ts';

type Host = Pick<
  ServerHost,
  | 'clientMemory'
  | 'effects'
  | 'engine'
  | 'failed'
  | 'flush'
  | 'group'
  | 'keyspace'
  | 'log'
  | 'markDirty'
  | 'monotonicMs'
  | 'options'
>;

const SLICE_MS = 2;
/** A longer slice had a pause of the machine in it, and earns no longer rest. */
const COUNTED_SLICE_MS_MAX = 50;
/** Keys between two looks at the clock. */
const KEYS_AT_ONCE = 64;
/** Unread bytes above which a dump waits. */
const AHEAD_BYTES_MAX = 4 * MiB;
const WAIT_MS = 10;
const NEWLINE = Buffer.from('\n');
const PING = commandFrame(['PING']);
/** Smallest number from which on `pings` can give any number of bytes. */
const FILLER_BYTES_MIN = 64;
const FILLER_BYTES_MAX = 1 * MiB;

interface Replica extends StreamReader {
  readonly session: SessionView;
  readonly traits: ReplicaTraits;
  dump: Dump | undefined;
  /** End of a dump without announced length. */
  readonly eofDelimiter: Uint8Array | undefined;
  /** Parts of a dump whose length must be sent before it. */
  file: Uint8Array[];
  /** Commands held back until the dump is acknowledged; undefined: they are sent at once. */
  waiting: PackedBytes | undefined;
  /** True once the replica has taken its file, and gets the commands that complete it. */
  isCompleting: boolean;
  /** Bytes in `file` and `waiting`. */
  heldBytes: number;
  /** Stream offset after the last command, sent or held back. */
  propagatedOffset: number;
  /** Dump of this replica, also once that has ended. */
  readonly source: Pick<Dump, 'close' | 'datedHashes' | 'moduleValues' | 'nextCommands'>;
  /** Offset that the replica has acknowledged. */
  acknowledgedOffset: number;
  /** Time of the last acknowledgement; 0: none. */
  lastAckMs: number;
}

const hasUnreadBytes = ({ session }: Replica): boolean =>
  session.unsentBytes + session.socket.bufferedBytes > AHEAD_BYTES_MAX;

/** Returns whether a dump must wait for its reader: more chunks could exceed the connection's output limit. */
const isAhead = (replica: Replica): boolean => replica.eofDelimiter !== undefined && hasUnreadBytes(replica);

export class Replicas implements ReplicaApi<SessionView> {
  readonly #server: Host;
  readonly #traits = new WeakMap<SessionView, ReplicaTraits>();
  readonly #all = new Map<SessionView, Replica>();
  readonly stream: ReplicaStream;
  /** Stream offset of the replicas that have all data, while there are any. */
  #offset = 0;
  /** Difference between `offsetAt` and the log index while there are no replicas. */
  #beyondIndex = 0;
  #installs = 0;
  #pingedMs = 0;

  constructor(server: Host) {
    this.#server = server;
    this.stream = new ReplicaStream(server.effects, this.failed);
  }

  /** Disconnects all replicas after a change that could not be sent: they must start again. */
  readonly failed = (thrown: unknown): void => {
    if (thrown instanceof LocalFault) throw thrown;
    for (const { session } of [...this.#all.values()]) {
      this.left(session);
      this.#server.failed(session, thrown);
    }
    this.stream.clear();
  };

  has(session: SessionView): boolean {
    return (session.modes & SessionMode.replica) !== 0;
  }

  /** Returns the bytes waiting outside the connection's output buffer. */
  heldBytes(session: SessionView): number {
    return this.#all.size === 0 ? 0 : (this.#all.get(session)?.heldBytes ?? 0);
  }

  /**
   * Returns `master_repl_offset`, which never goes back. It counts bytes while replicas are connected, otherwise log
   * entries.
   */
  offsetAt(lastIndex: number): number {
    return this.#all.size > 0 ? this.#offset : lastIndex + this.#beyondIndex;
  }

  say(session: SessionView, traits: ReplicaTraits): void {
    this.#traits.set(session, { ...this.#traits.get(session), ...traits });
  }

  acknowledged(session: SessionView, offset: number): void {
    const replica = this.#all.get(session);
    if (replica === undefined || Number.isNaN(offset)) return;
    replica.lastAckMs = this.#server.monotonicMs();
    replica.acknowledgedOffset = offset;
    if (replica.dump === undefined && !replica.isCompleting) this.#complete(replica);
  }

  begin(session: SessionView, offset: number): void {
    if (this.#all.has(session)) return;
    const server = this.#server;
    const { keyspace } = server;
    const { entropy, clock } = server.options;
    const traits = this.#traits.get(session) ?? {};
    const eofDelimiter = traits.hasCapaEof === true ? Buffer.from(randomHex(entropy, 40)) : undefined;
    const aux = [
      ['redis-ver', BASE_REDIS_VERSION],
      ['redis-bits', '64'],
      ['ctime', String(Math.floor(clock.wallMs() / 1000))],
      ['used-mem', String(keyspace.usedBytes)],
    ] as const;
    const functions = server.engine.machine.scripting.libraries.records.map(({ source }) => source);
    const mayLackLongBacklens = traits.mayLackLongBacklens === true && traits.isFileOnly !== true;
    const dump = new Dump(keyspace, {
      aux,
      functions,
      hasKeys: traits.isFunctionsOnly !== true,
      isForValkey: traits.isValkey === true,
      isComplete: traits.isFileOnly === true,
      mayLackLongBacklens,
      openSpill: server.options.openSpill,
    });
    this.#offset = offset;
    const replica: Replica = {
      session,
      traits,
      eofDelimiter,
      dump,
      file: [],
      mayLackLongBacklens,
      isCompleting: false,
      waiting: new PackedBytes(),
      heldBytes: 0,
      propagatedOffset: offset,
      acknowledgedOffset: offset,
      source: dump,
      lastAckMs: 0,
      onFrame: (frame) => this.#onFrame(replica, frame),
      takes: (bytes) => !server.clientMemory.closesForOutput(session, bytes),
    };
    this.#all.set(session, replica);
    session.modes |= SessionMode.replica;
    this.stream.add(replica, keyspace);
    server.log.info({ client: session.socket.remoteAddr, id: session.clientId }, 'starting a full sync to a replica');
    if (eofDelimiter !== undefined)
      push(server, session, Buffer.concat([Buffer.from('$EOF:'), eofDelimiter, Buffer.from('\r\n')]));
    this.#goOn(replica, dump);
  }

  left(session: SessionView): void {
    const replica = this.#all.get(session);
    if (replica === undefined) return;
    this.#all.delete(session);
    session.modes &= ~SessionMode.replica;
    if (this.#all.size === 0) this.#beyondIndex = this.#offset - this.#server.group.status().lastIndex;
    replica.source.close();
    this.stream.remove(replica);
    if (replica.lastAckMs !== 0 || replica.traits.isFileOnly === true) return;
    const { datedHashes: hashes, moduleValues } = replica.source;
    for (const [{ countField, neededServer, plural }, count] of moduleValues)
      this.#server.log.warn(
        { client: session.socket.remoteAddr, id: session.clientId, [countField]: count },
        `a replica disconnected during a full sync that has ${plural}: these need ${neededServer}`,
      );
    if (hashes > 0)
      this.#server.log.warn(
        { client: session.socket.remoteAddr, id: session.clientId, hashes },
        'a replica disconnected during a full sync that has hashes with expiring fields: these need Redis 7.4 or ' +
          'Valkey 9',
      );
  }

  get connected(): readonly StockReplica[] {
    return Array.from(
      this.#all.values(),
      ({ acknowledgedOffset, lastAckMs, session, propagatedOffset, traits, waiting }) => ({
        address: session.socket.remoteAddr,
        port: traits.port ?? 0,
        isOnline: lastAckMs !== 0 && waiting === undefined,
        behindBytes: Math.max(0, propagatedOffset - acknowledgedOffset),
      }),
    );
  }

  /**
   * Runs before each entry. Disconnects the replicas if a snapshot or a standby's new copy has replaced the data: they
   * never received those.
   */
  watch(keyspace: Keyspace): void {
    const { installs } = keyspace.hidden;
    if (this.stream.isAbout(keyspace) && installs === this.#installs) return;
    this.#installs = installs;
    for (const { session } of [...this.#all.values()]) {
      this.left(session);
      session.close();
    }
    this.stream.clear();
  }

  cron(nowMs: number): void {
    const { 'repl-ping-replica-period': pingSeconds, 'repl-timeout': silentSeconds } =
      this.#server.options.config.values;
    const isPinging = nowMs - this.#pingedMs >= pingSeconds * 1000;
    if (isPinging) this.#pingedMs = nowMs;
    for (const replica of [...this.#all.values()]) {
      const { dump, lastAckMs, eofDelimiter, session, waiting } = replica;
      if (isPinging && waiting === undefined) this.#onFrame(replica, PING);
      // Newlines keep the replica from timing out until the length of the RDB file is known, as in Redis.
      if (isPinging && dump !== undefined && eofDelimiter === undefined) push(this.#server, session, NEWLINE);
      if (lastAckMs === 0 || nowMs - lastAckMs <= silentSeconds * 1000) continue;
      this.#server.log.warn(
        { client: session.socket.remoteAddr, id: session.clientId },
        'closing a replica that was silent for repl-timeout',
      );
      session.close();
    }
  }

  // --- the dump

  /** Continues the dump until the slice ends or the reader falls behind. */
  #goOn(replica: Replica, dump: Dump): void {
    const server = this.#server;
    const { session } = replica;
    const startedMs = server.monotonicMs();
    const untilMs = startedMs + SLICE_MS;
    let isFull = false;
    while (!session.closing && server.monotonicMs() < untilMs) {
      isFull = isAhead(replica);
      if (isFull) break;
      const chunk = dump.take();
      if (chunk !== undefined) this.#put(replica, chunk);
      else if (dump.isEnded) return this.#end(replica);
      else if (!this.#succeeds(replica, () => dump.writeSome(KEYS_AT_ONCE))) return;
    }
    if (session.closing) return this.left(session);
    this.#later(replica, isFull ? WAIT_MS : this.#restMs(server.monotonicMs() - startedMs), () =>
      this.#goOn(replica, dump),
    );
  }

  /** Runs the next slice after a rest, unless the replica has left. */
  #later({ session }: Replica, restMs: number, slice: () => void): void {
    const server = this.#server;
    server.options.clock.after(restMs, () => {
      this.watch(server.keyspace);
      if (!this.#all.has(session)) return;
      slice();
      server.flush();
    });
  }

  /**
   * Returns the rest after a slice, by which all dumps together take at most half of the event loop's time. A slice is
   * longer than planned on a busy machine, which is when apply needs its share most.
   */
  #restMs(sliceMs: number): number {
    const dumps = [...this.#all.values()].filter((one) =>
      one.isCompleting ? one.waiting !== undefined : one.dump !== undefined && !isAhead(one),
    ).length;
    return Math.min(Math.max(SLICE_MS, sliceMs), COUNTED_SLICE_MS_MAX) * Math.max(1, 2 * dumps - 1);
  }

  /** Returns false if the dump has failed, and its replica is disconnected. */
  #succeeds({ session }: Replica, writeDump: () => void): boolean {
    try {
      writeDump();
      return true;
    } catch (thrown) {
      if (thrown instanceof LocalFault) throw thrown;
      this.left(session);
      this.#server.failed(session, thrown);
      return false;
    }
  }

  #put(replica: Replica, chunk: Uint8Array): void {
    if (replica.eofDelimiter !== undefined) return push(this.#server, replica.session, chunk);
    replica.file.push(chunk);
    this.#held(replica, chunk.length);
  }

  #end(replica: Replica): void {
    const { file, eofDelimiter, session, traits } = replica;
    this.stream.dumped(replica);
    if (eofDelimiter === undefined) {
      replica.file = [];
      const bytes = file.reduce((sum, { length }) => sum + length, 0);
      // From here on the file counts as the connection's output.
      replica.heldBytes -= bytes;
      push(this.#server, session, Buffer.from(`$${bytes}\r\n`));
      for (const chunk of file) push(this.#server, session, chunk);
    } else push(this.#server, session, eofDelimiter);
    if (traits.isFileOnly === true) {
      this.left(session);
      session.closeAfterReply();
    } else if (eofDelimiter === undefined) this.#complete(replica);
  }

  // --- commands behind the dump

  #onFrame(replica: Replica, frame: Uint8Array): void {
    replica.propagatedOffset += frame.length;
    if (replica.waiting === undefined) {
      this.#offset = Math.max(this.#offset, replica.propagatedOffset);
      return push(this.#server, replica.session, frame);
    }
    replica.waiting.keep(frame);
    this.#held(replica, frame.length);
  }

  /** Sends the commands that complete the file, in slices, and then those held back. */
  #complete(replica: Replica): void {
    const server = this.#server;
    const { session, source } = replica;
    const startedMs = server.monotonicMs();
    let frames: readonly Uint8Array[] | undefined;
    replica.isCompleting = true;
    do {
      if (!this.#succeeds(replica, () => (frames = source.nextCommands()))) return;
      if (frames === undefined) return this.#release(replica);
      const bytes = Buffer.concat(frames);
      replica.propagatedOffset += bytes.length;
      push(server, session, bytes);
    } while (!session.closing && !hasUnreadBytes(replica) && server.monotonicMs() < startedMs + SLICE_MS);
    this.#completeLater(replica, this.#restMs(server.monotonicMs() - startedMs));
  }

  #completeLater(replica: Replica, restMs: number): void {
    this.#later(replica, restMs, () =>
      hasUnreadBytes(replica) ? this.#completeLater(replica, WAIT_MS) : this.#complete(replica),
    );
  }

  /** Sends the commands held back. Later ones are sent at once. */
  #release(replica: Replica): void {
    const { waiting } = replica;
    if (waiting === undefined) return;
    replica.waiting = undefined;
    replica.heldBytes = 0;
    for (const block of waiting.take()) push(this.#server, replica.session, block);
    this.stream.selectAgain();
    this.#level();
  }

  /**
   * Brings all replicas with all data to one offset: during its dump, a replica was sent other commands than the rest.
   */
  #level(): void {
    const replicas = [...this.#all.values()].filter(({ waiting }) => waiting === undefined);
    const furthest = replicas.reduce((most, { propagatedOffset }) => Math.max(most, propagatedOffset), this.#offset);
    this.#offset = furthest;
    if (replicas.every(({ propagatedOffset }) => propagatedOffset === furthest)) return;
    for (const replica of replicas) {
      for (const frame of pings(furthest + FILLER_BYTES_MIN - replica.propagatedOffset)) this.#onFrame(replica, frame);
    }
  }

  #held(replica: Replica, bytes: number): void {
    replica.heldBytes += bytes;
    if (replica.heldBytes > 64 * KiB) this.#server.clientMemory.closesForOutput(replica.session);
  }
}

/** Yields PINGs of this many bytes together. */
function* pings(bytes: number): Generator<Uint8Array> {
  let left = bytes;
  if (left >= 2 * FILLER_BYTES_MAX) {
    const filler = ping(FILLER_BYTES_MAX)!;
    for (; left >= 2 * FILLER_BYTES_MAX; left -= FILLER_BYTES_MAX) yield filler;
  }
  const last = ping(left);
  if (last === undefined) yield PING;
  yield last ?? ping(left - PING.length)!;
}

/**
 * Returns a PING of this many bytes; undefined if one more digit for the text's length would make it a byte too long.
 */
function ping(bytes: number): Uint8Array | undefined {
  const overhead = commandFrame(['PING', '']).length - 1;
  for (let digits = 1; digits <= String(bytes).length; digits++) {
    const textBytes = bytes - overhead - digits;
    if (String(textBytes).length === digits) return commandFrame(['PING', ' '.repeat(textBytes)]);
  }
  return undefined;
}
