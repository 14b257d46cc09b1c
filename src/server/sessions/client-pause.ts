// Decides which commands CLIENT PAUSE stalls. A pause of writes stalls everything that may change data or is sent to
// replicas, as in Redis: also PFCOUNT, PUBLISH, and scripts not declared read-only.
import type { CommandSpec } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost } from '../host.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'after' | 'blocked' | 'engine' | 'monotonicMs' | 'resumeSoon' | 'sessions'>;

/** Interval between checks for writes under way. */
const POLL_MS = 5;

export class ClientPause {
  readonly #server: Host;
  #untilMs = 0;
  #isOfWrites = false;
  /** Clients whose next command waits. Some may be gone. */
  readonly #waiting = new Set<number>();

  constructor(server: Host) {
    this.#server = server;
  }

  /** Begins a pause, or makes the present one longer or stricter. */
  begin(untilMs: number, isOfWrites: boolean, done: () => void): void {
    const isInForce = this.#isInForce;
    this.#isOfWrites = isOfWrites && (!isInForce || this.#isOfWrites);
    this.#untilMs = isInForce ? Math.max(this.#untilMs, untilMs) : untilMs;
    this.#whenAnswered(untilMs, done);
  }

  get #isInForce(): boolean {
    return this.#untilMs !== 0 && this.#server.monotonicMs() < this.#untilMs;
  }

  /** Calls `done` when this node's clients have the answers to their writes under way, at the latest at `untilMs`. */
  #whenAnswered(untilMs: number, done: () => void): void {
    const { blocked, sessions } = this.#server;
    for (const session of sessions.values()) {
      if (session.order.pendingWrites === 0 || blocked.has(session.id)) continue;
      if (this.#server.monotonicMs() >= untilMs) break;
      this.#server.after(POLL_MS, () => this.#whenAnswered(untilMs, done));
      return;
    }
    done();
  }

  end(): void {
    this.#untilMs = 0;
    this.#waiting.clear();
    for (const session of this.#server.sessions.values()) this.#server.resumeSoon(session);
  }

  cron(nowMs: number): void {
    if (this.#untilMs !== 0 && nowMs >= this.#untilMs) this.end();
  }

  stalls(session: SessionView, spec: CommandSpec, args: Args): boolean {
    if (!this.#isInForce || !this.#concerns(session, spec, args)) return false;
    this.#waiting.add(session.id);
    session.outdateTickets();
    return true;
  }

  has(session: number): boolean {
    return this.#waiting.has(session);
  }

  get size(): number {
    for (const id of this.#waiting) if (!this.#server.sessions.has(id)) this.#waiting.delete(id);
    return this.#waiting.size;
  }

  #concerns({ transaction }: SessionView, spec: CommandSpec, args: Args): boolean {
    if (!this.#isOfWrites) return spec.name !== 'unpause' && spec.name !== 'pause';
    if (spec.name === 'exec') return transaction.some((queued, queuedArgs) => this.#mayWrite(queued, queuedArgs));
    return !transaction.active && this.#mayWrite(spec, args);
  }

  #mayWrite({ flags, writesWhen }: CommandSpec, args: Args): boolean {
    if (writesWhen !== undefined) return writesWhen(args, this.#server.engine.machine.scripting);
    return flags.includes('write') || flags.includes('may_replicate');
  }
}
