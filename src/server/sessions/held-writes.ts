// Keeps the records of this node's clients that a pause has held back (src/engine/machine/held-records.ts), and logs
// them again under their old numbers. Their clients only wait.
//
// What must hold:
// - A record is logged again only after this node has seen it held, and only while its client still waits for it. So it
//   runs at most once, and never after its client has got an error or has gone.
// - A connection's records keep their order. A process's records reach the log in the order in which it sends them, so
//   all held ones are here once its SYNC is applied. Until then it logs no further record of a client.
import { copyBytes } from '../../base/bytes.ts';
import { Errors, isUncertainError } from '../../commands/errors.ts';
import type { PauseOrder } from '../../commands/pause/command.ts';
import type { Engine } from '../../engine/engine.ts';
import { isPaused } from '../../engine/machine/held-records.ts';
import { RecordKind, RecordView } from '../../engine/machine/record-codec.ts';
import { commandFrame } from '../../resp/frame.ts';
import type { ServerHost } from '../host.ts';

type Host = Pick<ServerHost, 'engine' | 'fail' | 'sessions'>;

/** Calls `done` once the order is applied here, or with an error. */
export function logPause(engine: Engine, order: PauseOrder, done: (error: string | undefined) => void): void {
  const bytes = commandFrame(['HOLDFAST', 'PAUSE', ...order]);
  engine.submitInternal(RecordKind.command, 0, (builder) => builder.put(bytes, 0, bytes.length), done);
}

export class HeldWrites {
  readonly #server: Host;
  /** Records by session, in the order of the log. */
  readonly #records = new Map<number, RecordView[]>();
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
    return this.#sync === 'done' && this.#records.size === 0;
  }

  get sessions(): Iterable<number> {
    return this.#records.keys();
  }

  has(session: number): boolean {
    return this.#records.has(session);
  }

  /** Takes a record from apply. */
  add({ bytes, start, end, session }: RecordView): void {
    const record = new RecordView();
    record.read(copyBytes(bytes, start, end), 0, end - start);
    this.#records.getOrInsert(session, []).push(record);
    if (this.#sync === 'done') this.#sync = 'due';
  }

  /** Logs what is due, outside apply. With `keepsAll`, this node's own pause holds the records too. */
  proceed(keepsAll: boolean): void {
    const { engine } = this.#server;
    const { machine } = engine;
    if (this.#sync === 'due' && this.#syncError === undefined) this.#logSync();
    if (this.#sync !== 'done' || keepsAll) return;
    for (const [session, records] of this.#records) {
      if (isPaused(machine, records[0]!)) continue;
      this.#records.delete(session);
      for (const record of records) if (this.#isAwaited(record)) this.#logAgain(record);
    }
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
    for (const [session, records] of this.#records)
      if (!records.some((record) => this.#isAwaited(record))) this.#records.delete(session);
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
    const records = [...this.#records.values()].flat();
    this.#records.clear();
    if (this.#sync === 'due') this.#sync = 'done';
    for (const { session, sequence } of records) this.#server.fail(session, sequence, error);
  }

  #isAwaited({ session, sequence }: RecordView): boolean {
    const client = this.#server.sessions.get(session);
    return client !== undefined && !client.closing && client.order.owes(sequence);
  }

  /** Makes a new envelope, since memory and members may be short now, or no longer. */
  #logAgain({ bytes, db, end, hasId, idStart, kind, payload, protocol, sequence, session, user }: RecordView): void {
    const { engine } = this.#server;
    const builder = engine.beginRecord(kind, protocol, db, session, sequence, user, true);
    if (hasId) builder.putId(bytes, idStart, payload);
    builder.put(bytes, payload, end);
    engine.endRecord();
  }
}
