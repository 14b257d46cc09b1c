// Finds the flushes and the mass deletions in a replay of the log, for `holdfast log deletions`.
//
// A mass deletion is a run of deletions by one sender, in one database and by one command. Applications delete keys all
// day, and a run that took those in would begin too early to be undone. So a run needs a rate: each deleted key keeps it
// open for OPEN_MS_PER_KEY, and no pause may be longer than OPEN_MS_MAX.
//
// The sender is the connection, if that has written before. Connections that begin with a deletion count as one for each
// user, since `xargs redis-cli del` opens a new one for every few keys.
import { timeText } from '../platform/terminal.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import type { ChangeTaker, SeenChange } from './change-reporter.ts';
import { byText, type ChangeRow, placeText, whatText, argText } from './change-rows.ts';

export const KEYS_MIN_DEFAULT = 1000;
const OPEN_MS_PER_KEY = 100;
const OPEN_MS_MAX = 10_000;
/** Time for which a new run stays open besides, since a scan may find only a few keys at first. */
const GRACE_MS = 1000;
/** Connections that are remembered. Beyond that the half that came first is forgotten. */
const CONNECTIONS_MAX = 100_000;
/** Longest common prefix of keys that is kept. */
const PREFIX_BYTES_MAX = 100;
/** Causes of deletions that lose nothing: the key was due, or lives on in another shard. */
const HARMLESS: readonly string[] = ['EXPIRED', 'DEPARTED'];

interface Finding {
  /** First change, and the log entry that has it. */
  readonly row: ChangeRow;
  readonly index: number;
  readonly text: string;
}

interface Run {
  readonly row: ChangeRow;
  readonly index: number;
  /** Size of the database before the first deletion. */
  readonly keysBefore: number;
  keys: number;
  /** Latin1 text with which all deleted keys begin. */
  prefix: string;
  lastIndex: number;
  lastMs: number;
  /** Log time after which the next deletion begins another run. */
  openUntilMs: number;
}

export class MassDeletions implements ChangeTaker {
  readonly #keysMin: number;
  readonly #findings: Finding[] = [];
  /** Runs by sender, database and command. */
  readonly #runs = new Map<string, Run>();
  readonly #senderByConnection = new Map<string, string>();
  /** Sizes of the databases before the present record. */
  readonly #sizes: number[] = [];
  #sweptMs = 0;

  constructor(keysMin: number) {
    this.#keysMin = keysMin;
  }

  beforeRecord(keyspace: Keyspace): void {
    for (let db = 0; db < keyspace.databases; db++) this.#sizes[db] = keyspace.database(db).size;
  }

  take(seen: SeenChange): void {
    const { after, cause, db, name, args } = seen.change;
    if (name === undefined) return this.#flushed(seen);
    if (HARMLESS.includes(cause)) return;
    // A list that is emptied by a pop is gone too, but is not deleted.
    const isDeletion = after === 0 && ['DEL', 'UNLINK'].includes(argText(args[0] ?? '').toUpperCase());
    const sender = this.#senderOf(seen, isDeletion);
    if (isDeletion) this.#deleted(`${db} ${cause} ${sender}`, name, seen);
  }

  /** Ends all runs, and returns a line for each finding, in the order of the log. */
  finish(): string[] {
    for (const [id, run] of this.#runs) this.#end(id, run);
    return this.#findings
      .toSorted((a, b) => a.index - b.index)
      .map(
        ({ row, index, text }) => `${placeText(row)}  ${text}${byText(row)}\n  the state before it: --at ${index - 1}`,
      );
  }

  #senderOf({ connection, user }: SeenChange, isDeletion: boolean): string {
    const senders = this.#senderByConnection;
    const known = senders.get(connection);
    if (known !== undefined) return known;
    if (senders.size >= CONNECTIONS_MAX)
      for (const old of [...senders.keys()].slice(0, CONNECTIONS_MAX / 2)) senders.delete(old);
    const sender = isDeletion ? `user ${user ?? ''}` : connection;
    senders.set(connection, sender);
    return sender;
  }

  #flushed({ change: { db, args }, index, row: rowOf }: SeenChange): void {
    const row = rowOf();
    const held = this.#sizes.flatMap((size, number) =>
      size > 0 && (db ?? number) === number ? [`${size} in db ${number}`] : [],
    );
    const isSwap = argText(args[0] ?? '').toUpperCase() === 'SWAPDB';
    const effect = isSwap ? 'databases swapped' : `keys gone: ${held.join(', ') || 'none'}`;
    this.#findings.push({ row, index, text: `${whatText(row)}  -> ${effect}` });
  }

  #deleted(id: string, name: string, { change, index, row, timeMs }: SeenChange): void {
    this.#sweep(timeMs);
    let run = this.#runs.get(id);
    if (run === undefined || timeMs > run.openUntilMs) {
      if (run !== undefined) this.#end(id, run);
      const [keysBefore, prefix] = [this.#sizes[change.db!] ?? 0, name.slice(0, PREFIX_BYTES_MAX)];
      run = {
        row: row(),
        index,
        keysBefore,
        keys: 0,
        prefix,
        lastIndex: index,
        lastMs: timeMs,
        openUntilMs: timeMs + GRACE_MS,
      };
      this.#runs.set(id, run);
    }
    run.keys++;
    while (!name.startsWith(run.prefix)) run.prefix = run.prefix.slice(0, -1);
    run.lastIndex = index;
    run.lastMs = timeMs;
    run.openUntilMs = Math.min(run.openUntilMs + OPEN_MS_PER_KEY, timeMs + OPEN_MS_MAX);
  }

  /** Ends the runs that are over, so that those of closed connections do not pile up. */
  #sweep(timeMs: number): void {
    if (timeMs - this.#sweptMs < OPEN_MS_MAX) return;
    this.#sweptMs = timeMs;
    for (const [id, run] of this.#runs) if (timeMs > run.openUntilMs) this.#end(id, run);
  }

  #end(id: string, { index, keys, keysBefore, lastIndex, lastMs, prefix, row }: Run): void {
    this.#runs.delete(id);
    if (keys < this.#keysMin) return;
    const until = lastIndex === index ? '' : `, until entry ${lastIndex} of ${timeText(lastMs)}`;
    const text = `${argText(String(row.cause))} ${argText(`${prefix}*`)}  -> keys gone: ${keys} of ${keysBefore}${until}`;
    this.#findings.push({ row, index, text });
  }
}
