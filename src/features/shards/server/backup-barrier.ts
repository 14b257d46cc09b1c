// Marks one moment in the logs of all shards, for a backup (HOLDFAST SHARDMARK). The operator's tool has every leader
// log a barrier and stall what follows. Once all have done so, it releases them. The manual calls a barrier a "mark".
//
// What must hold: a release succeeds only if no write was committed behind the barrier until then. If all succeed,
// there was a moment at which every log ended at its barrier, so the barriers together are a state that the cluster
// really had.
import type { Timer } from '../../../base/interfaces/clock.ts';
import { putSettings, RecordKind } from '../../../engine/machine/record-codec.ts';
import type { ServerHost } from '../../../server/host.ts';
import { LINEARIZABLE } from '../../../server/sessions/waiting-reads.ts';
import type { TextOrError } from '../machine/api.ts';

/** Longest time for which writes wait, if the tool does not come back. */
const HOLD_MS_MAX = 1000;

interface Hold {
  readonly session: number;
  readonly term: number;
  readonly timer: Timer;
}

export class BackupBarrier {
  readonly #server: Pick<ServerHost, 'engine' | 'options'>;
  #hold: Hold | undefined;

  constructor(server: Pick<ServerHost, 'engine' | 'options'>) {
    this.#server = server;
  }

  /** Calls back with the barrier's log index. */
  hold(session: number, done: (answer: TextOrError) => void): void {
    const { engine, options } = this.#server;
    if (!engine.isLeader || this.#hold !== undefined || !engine.flushNow())
      return done({ error: 'TRYAGAIN this node is not the leader, or another mark is being set' });
    // The barrier is a record that changes nothing.
    engine.submitInternal(
      RecordKind.setting,
      0,
      (builder) => putSettings(builder, []),
      (error) => done(error === undefined ? String(engine.machine.seenIndex) : { error }),
    );
    if (!engine.flushNow()) return;
    engine.outbox.hold();
    this.#hold = { session, term: engine.term, timer: options.clock.after(HOLD_MS_MAX, () => this.#end()) };
  }

  release(session: number, done: (answer: TextOrError) => void): void {
    const { engine } = this.#server;
    const hold = this.#hold;
    const passed = { error: 'TRYAGAIN writes have gone on since the mark' };
    if (hold?.session !== session) return done(passed);
    // A read that is admitted in the same term shows that no other leader has committed anything.
    const confirmed = (error: string | undefined): void => {
      const isUnbroken = error === undefined && this.#hold === hold && engine.isLeader && engine.term === hold.term;
      if (this.#hold === hold) this.#end();
      done(isUnbroken ? 'OK' : passed);
    };
    if (engine.reads.admit(LINEARIZABLE)) confirmed(undefined);
    else engine.reads.take(LINEARIZABLE, confirmed);
  }

  #end(): void {
    this.#hold?.timer.cancel();
    this.#hold = undefined;
    this.#server.engine.outbox.release();
  }
}
