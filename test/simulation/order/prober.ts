// Runs probes, one after another. A probe is a generator that yields the conditions for which it waits. It goes on in
// the same event as the reply that fulfils one, so its next command leaves before any node has learned more.
//
// Faults are no failure of a probe: it is abandoned when it gets an error, loses a connection or waits too long.
import type { Operation } from '../checkers/history.ts';
import type { Life } from '../node.ts';
import { Caller, type Clients, isError, pickLife, type Request } from './caller.ts';

export type Probe<Result = void> = Generator<() => boolean, Result, void>;

const PATIENCE_MS = 1500;
const POLL_MS = 5;
const PAUSE_MS_MAX = 60;

const never = (): boolean => false;

export class Prober {
  readonly #clients: Clients;
  #probe: Probe | undefined;
  #condition = never;
  #callers: Caller[] = [];
  #isRefused = false;
  #onEnd = (): void => undefined;

  constructor(clients: Clients) {
    this.#clients = clients;
  }

  repeat(make: () => Probe): void {
    const { sim, prng } = this.#clients;
    this.#onEnd = () => this.repeat(make);
    sim.scheduler.after(prng.unit() * PAUSE_MS_MAX, () => {
      if (sim.workload.stopped) return;
      this.#probe = make();
      this.#condition = () => true;
      this.#isRefused = false;
      this.#poll(this.#probe, sim.scheduler.nowMs + PATIENCE_MS);
    });
  }

  /** Opens a connection, mostly to a node in this role. The probe's end closes it. */
  *connect(role: 'leader' | 'follower'): Probe<Caller> {
    let life: Life | undefined;
    while ((life = pickLife(this.#clients, role)) === undefined) yield never;
    const caller = new Caller(life, (operation) => {
      this.#isRefused ||= isError(operation?.reply);
      this.advance();
    });
    this.#callers.push(caller);
    yield () => caller.isReady;
    return caller;
  }

  /** Sends the commands in one chunk, and returns the last one once it is answered. */
  *ask(caller: Caller, ...requests: readonly Request[]): Probe<Operation> {
    const last = caller.send(...requests).at(-1)!;
    yield () => last.reply !== undefined;
    return last;
  }

  /** Lets the probe go on if its condition holds. */
  advance(): void {
    while (this.#probe !== undefined) {
      if (this.#isRefused) return this.#end('probes abandoned');
      if (!this.#condition()) return;
      const next = this.#probe.next();
      if (next.done === true) return this.#end('probes');
      this.#condition = next.value;
    }
  }

  #poll(probe: Probe, untilMs: number): void {
    const { scheduler, workload } = this.#clients.sim;
    if (this.#probe === probe) this.advance();
    if (this.#probe !== probe) return;
    const isLost = this.#callers.some(({ line }) => !line.isOpen);
    if (isLost || workload.stopped || scheduler.nowMs > untilMs) this.#end('probes abandoned');
    else scheduler.after(POLL_MS, () => this.#poll(probe, untilMs));
  }

  #end(outcome: string): void {
    this.#clients.count(outcome);
    this.#probe = undefined;
    for (const caller of this.#callers.splice(0)) caller.close();
    this.#onEnd();
  }
}
