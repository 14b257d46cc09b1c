// Keeps the records of this node's clients that apply has held back (src/engine/machine/held-records.ts), and logs
// them again under their old numbers. Their clients only wait.
//
// What must hold:
// - A record is logged again only after this node has seen it held, and only while its client still waits for it. So it
//   runs at most once, and never after its client has got an error or has gone.
// - A connection's records keep their order. A process's records reach the log in the order in which it sends them, so
//   all held ones are here once its SYNC is applied. Until then it logs no further record of a client.
// - A record that lacked room is logged again once the leader has measured the room anew, or is refused after
//   ROOM_PATIENCE_MS. The records behind it follow in portions, since the next one may lack room too.
import { copyBytes } from '../../base/bytes.ts';
import { BATCH_TARGET_BYTES } from '../../base/limits.ts';
import { Errors, isUncertainError } from '../../commands/errors.ts';
import type { PauseOrder } from '../../commands/pause/command.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { Engine } from '../../engine/engine.ts';
import { isPaused } from '../../engine/machine/held-records.ts';
import { wholeError } from '../../engine/machine/read-only.ts';
import { RecordKind, RecordView } from '../../engine/machine/record-codec.ts';
import { Args } from '../../resp/args.ts';
import { commandFrame } from '../../resp/frame.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import type { ServerHost } from '../host.ts';

type Host = Pick<ServerHost, 'engine' | 'fail' | 'monotonicMs' | 'sessions'>;

/** Longest wait of a write for room, which other writes may keep taking. */
export const ROOM_PATIENCE_MS = 10_000;
/** Records of the first portion after a lack of room. Each further one has twice as many, within the limit of bytes. */
const [FIRST_PORTION_RECORDS, PORTION_BYTES_MAX] = [128, BATCH_TARGET_BYTES];

/** Records of one session. */
interface Held {
  /** Records that wait to be logged again, in the session's order. */
  readonly records: RecordView[];
  /** Number of those that apply has held since the last portion. They stand before the ones that were not in it. */
  returned: number;
  /** Most records of the next portion. */
  portionRecords: number;
  /** Sequence numbers of the first and the last record of the last portion. */
  portion?: { readonly first: number; readonly last: number };
  /** Newest record that lacked room: its entry, and the time at which the session last got on. */
  shortage?: { readonly sequence: number; readonly index: number; readonly sinceMs: number };
}

/** Calls `done` once the order is applied here, or with an error. */
export function logPause(engine: Engine, order: PauseOrder, done: (error: string | undefined) => void): void {
  const bytes = commandFrame(['HOLDFAST', 'PAUSE', ...order]);
  engine.submitInternal(RecordKind.command, 0, (builder) => builder.put(bytes, 0, bytes.length), done);
}

/** Returns how many of these records the next portion takes. */
function portionLength({ portionRecords, records }: Held): number {
  const most = Math.min(records.length, portionRecords);
  let length = 1;
  for (let bytes = records[0]!.end; length < most && bytes + records[length]!.end <= PORTION_BYTES_MAX; length++)
    bytes += records[length]!.end;
  return length;
}

export class HeldWrites {
  readonly #server: Host;
  readonly #bySession = new Map<number, Held>();
  /** State of the SYNC that must follow a held record. */
  #sync: 'done' | 'due' | 'sent' = 'done';
  /** Error of the last SYNC, until the next `retry`. */
  #syncError: string | undefined;

  constructor(server: Host) {
    this.#server = server;
  }

  /** False while more held records may come. */
  get isComplete(): boolean {
    return this.#sync === 'done';
  }

  get isIdle(): boolean {
    return this.#sync === 'done' && this.#bySession.size === 0;
  }

  get sessions(): Iterable<number> {
    return this.#bySession.keys();
  }

  has(session: number): boolean {
    return (this.#bySession.get(session)?.records.length ?? 0) > 0;
  }

  /** Returns whether all unanswered writes of the session are kept here, so that none can commit. */
  hasAll(session: number): boolean {
    const held = this.#bySession.get(session);
    return held !== undefined && !this.#isUnderWay(session, held);
  }

  /** Takes a record from apply. */
  add({ bytes, start, end, session, sequence }: RecordView, lacksRoom: boolean): void {
    const record = new RecordView();
    record.read(copyBytes(bytes, start, end), 0, end - start);
    const held = this.#bySession.getOrInsertComputed(session, () => ({ records: [], returned: 0, portionRecords: 0 }));
    held.records.splice(held.returned++, 0, record);
    if (lacksRoom) {
      const stuckMs = held.portion?.first === sequence ? held.shortage?.sinceMs : undefined;
      const index = this.#server.engine.machine.seenIndex;
      held.portionRecords = FIRST_PORTION_RECORDS;
      held.shortage = { sequence, index, sinceMs: stuckMs ?? this.#server.monotonicMs() };
    }
    if (this.#sync === 'done') this.#sync = 'due';
  }

  /** Logs what is due, outside apply. With `keepsAll`, this node's own pause holds the records too. */
  proceed(keepsAll: boolean): void {
    if (this.#sync === 'due' && this.#syncError === undefined) this.#logSync();
    if (this.#sync !== 'done' || keepsAll) return;
    for (const [session, held] of this.#bySession) {
      if (this.#isUnderWay(session, held)) continue;
      this.#refuseIfLate(held);
      if (held.records.length === 0) this.#bySession.delete(session);
      else if (!this.#mustWait(held)) this.#logPortion(session, held);
    }
  }

  /** The last record of the last portion may be a blocking command, which stays unanswered. Nothing follows that. */
  #isUnderWay(session: number, { portion, records, returned }: Held): boolean {
    if (portion === undefined || returned > 0) return false;
    return this.#isAwaited(session, records.length === 0 ? portion.first : portion.last);
  }

  #mustWait({ records: [first], shortage }: Held): boolean {
    const { machine } = this.#server.engine;
    const awaitsGrant = shortage?.sequence === first!.sequence && shortage.index > machine.room.answeredIndex;
    return awaitsGrant || isPaused(machine, first!);
  }

  #refuseIfLate({ records, shortage }: Held): void {
    const { engine } = this.#server;
    const [first] = records;
    if (first === undefined || shortage?.sequence !== first.sequence || isPaused(engine.machine, first)) return;
    // A write that has waited through a pause, or for a leader, still gets its first retry.
    const isJudged = first.isRetry || shortage.index > engine.machine.room.answeredIndex;
    if (!isJudged || this.#server.monotonicMs() - shortage.sinceMs < ROOM_PATIENCE_MS) return;
    records.shift();
    const error = engine.leader === 0 ? Errors.clusterDown : wholeError(first, Errors.noRoomInTime);
    this.#server.fail(first.session, first.sequence, error);
  }

  /**
   * Logs the next records of a session. The one that lacked room is a retry, and so are repetitions of its command: any
   * other command might free memory, of which the grant knows nothing.
   */
  #logPortion(session: number, held: Held): void {
    const { records, shortage } = held;
    const portion = records.splice(0, shortage === undefined ? records.length : portionLength(held));
    held.portionRecords = Math.max(FIRST_PORTION_RECORDS, 2 * portion.length);
    const awaited = portion.filter(({ sequence }) => this.#isAwaited(session, sequence));
    held.returned = 0;
    held.portion = { first: portion[0]!.sequence, last: portion.at(-1)!.sequence };
    let isRetry = shortage !== undefined && shortage.sequence === awaited[0]?.sequence;
    if (records.length === 0 && !isRetry) this.#bySession.delete(session);
    const repeated = isRetry ? this.#plainCommandOf(awaited[0]!) : undefined;
    for (const [i, record] of awaited.entries()) {
      isRetry &&= i === 0 || (repeated !== undefined && this.#plainCommandOf(record) === repeated);
      this.#logAgain(record, isRetry);
    }
  }

  /** Returns undefined for a transaction or a script. */
  #plainCommandOf({ bytes, end, kind, payload }: RecordView): CommandSpec | undefined {
    const args = new Args();
    if (kind !== RecordKind.command || !parseRequestInto(args, bytes, payload, end)) return undefined;
    const spec = this.#server.engine.machine.table.lookup(args);
    return spec?.group === 'scripting' ? undefined : spec;
  }

  /**
   * Lets a failed SYNC be sent again, and forgets the clients that wait no more. Writes that only lack a majority, or
   * whose node stops, are refused like any others.
   */
  retry(isPauseInForce: boolean): void {
    const error = this.#syncError;
    this.#syncError = undefined;
    if (this.#server.engine.gracefulStop.refusesWrites) this.#refuseAll(Errors.clusterDown);
    else if (error !== undefined && !isPauseInForce)
      this.#refuseAll(isUncertainError(error) ? Errors.clusterDown : error);
    for (const [session, held] of this.#bySession) {
      const isAwaited = held.records.some(({ sequence }) => this.#isAwaited(session, sequence));
      if (!isAwaited && !this.#isUnderWay(session, held)) this.#bySession.delete(session);
    }
  }

  #logSync(): void {
    const { engine } = this.#server;
    this.#sync = 'sent';
    logPause(engine, ['SYNC', engine.origin.node], (error) => {
      this.#sync = error === undefined ? 'done' : 'due';
      this.#syncError = error;
    });
  }

  /** The machine may still hold this process's records. The next one then causes a new SYNC. */
  #refuseAll(error: string): void {
    const records = [...this.#bySession.values()].flatMap((held) => held.records);
    this.#bySession.clear();
    if (this.#sync === 'due') this.#sync = 'done';
    for (const { session, sequence } of records) this.#server.fail(session, sequence, error);
  }

  #isAwaited(session: number, sequence: number): boolean {
    const client = this.#server.sessions.get(session);
    return client !== undefined && !client.closing && client.order.owes(sequence);
  }

  /** Makes a new envelope, since memory and members may be short now, or no longer. */
  #logAgain(record: RecordView, isRetry: boolean): void {
    const { bytes, db, end, hasId, idStart, kind, payload, protocol, sequence, session, user } = record;
    const { engine } = this.#server;
    const builder = engine.beginRecord(kind, protocol, db, session, sequence, user, true);
    if (isRetry) builder.setRetry();
    if (record.isAtomic) builder.setAtomic();
    if (hasId) builder.putId(bytes, idStart, payload);
    builder.put(bytes, payload, end);
    engine.endRecord();
  }
}
