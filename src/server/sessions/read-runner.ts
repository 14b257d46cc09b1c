// Runs the reads of one connection that stand outside a transaction: at once if their level and the order of replies
// allow it, and otherwise through WaitingReads.
import { assert } from '../../base/assert.ts';
import { pooledCopy } from '../../base/bytes.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import { Args } from '../../resp/args.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import type { ServerHost } from '../host.ts';
import { SessionMode } from './session-modes.ts';
import type { SessionView } from './session-view.ts';
import type { TransactionRunner } from './transaction-runner.ts';
import { NOT_ADMITTED, type Ticket, type WaitingReads } from './waiting-reads.ts';

type Host = Pick<ServerHost, 'forecasts' | 'local' | 'tracking'>;

/** Arguments of waiting reads that a connection keeps room for. */
const ARGUMENTS_KEPT = 128;
const NO_BYTES = new Uint8Array(0);

export class ReadRunner {
  readonly #session: SessionView;
  readonly #server: Host;
  readonly #reads: WaitingReads;
  readonly #transactions: TransactionRunner;
  /** Arguments of the waiting read that runs. New ones would cost each read two buffers outside the heap. */
  #args: Args | undefined;

  constructor(session: SessionView, server: Host, reads: WaitingReads, transactions: TransactionRunner) {
    this.#session = session;
    this.#server = server;
    this.#reads = reads;
    this.#transactions = transactions;
  }

  /** The command is args.bytes[start, end). */
  run(spec: CommandSpec, args: Args, start: number, end: number, silent: boolean): void {
    const session = this.#session;
    const reads = this.#reads;
    const caches = (session.modes & SessionMode.tracking) !== 0 && this.#server.tracking.of(session)!.caches;
    const mayBlock = spec.waitsWhen?.(args) === true;
    if (caches || mayBlock) this.#transactions.waitForAll();
    const timeMs = session.order.idle ? reads.admit(session.readConsistency) : NOT_ADMITTED;
    if (timeMs === NOT_ADMITTED)
      this.#runLater(spec, pooledCopy(args.bytes, start, end), silent, reads.take(session.readConsistency));
    else if (this.#server.local.runRead(session, spec, args, session.writerFor(silent), timeMs, session.db))
      this.#runLater(spec, pooledCopy(args.bytes, start, end), silent, timeMs);
    else reads.ranAtOnce();
    if (mayBlock) session.outdateTickets();
  }

  /**
   * Queues a read until its ticket is good or, if `waiting` is the time by which it was judged, until the expired keys
   * that it met are deleted.
   */
  #runLater(spec: CommandSpec, bytes: Uint8Array, silent: boolean, waiting: Ticket | number): void {
    const session = this.#session;
    const { db } = session;
    const { forecasts, local } = this.#server;
    this.#reads.run(waiting, silent, {
      commandBytes: bytes.length,
      attempt: (reply, timeMs) => {
        const args = this.#parse(bytes);
        const metExpired = local.runRead(session, spec, args, reply, timeMs, db);
        args.reset(NO_BYTES);
        return metExpired;
      },
      size: () => {
        const args = this.#parse(bytes);
        const size = forecasts.sizeOf(spec, args, db);
        args.reset(NO_BYTES);
        return size;
      },
    });
  }

  #parse(bytes: Uint8Array): Args {
    const args = this.#args ?? new Args();
    assert(parseRequestInto(args, bytes, 0, bytes.length), 'a waiting read must parse again');
    this.#args = args.count <= ARGUMENTS_KEPT ? args : undefined;
    return args;
  }
}
