// Asks the gates of gate-list.ts about commands, keeps the sessions that each gate holds, and wakes them.
//
// What must hold:
// - A session is in the queue of exactly the gate that holds it. It keeps its place there until a command of it has run.
// - A wake only has the gates asked again, so a needless one is harmless. Sessions are retried outside apply.
// - A forgotten wake only delays a session: `review` finds it behind its open gate, reports that, and wakes it.
import type { CommandSpec } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost } from '../host.ts';
import { type GatedSession, type GateHost, gateList, type Stage, STAGES } from './gate-list.ts';

export interface Gate {
  readonly name: string;
  readonly stalls: (session: GatedSession, spec: CommandSpec | undefined, args: Args) => boolean;
  readonly wakesLate: boolean;
  /** Held sessions in order of arrival. Gates of one name share the queue. */
  readonly queue: Set<GatedSession>;
}

/** Gates that concern a command, by stage. */
export type Route = Readonly<Record<Stage, readonly Gate[]>>;

type Host = GateHost & Pick<ServerHost, 'guard' | 'log' | 'resumeSoon'>;

/** Time between two reviews, and the most sessions of one queue at which a review looks. */
export const REVIEW_MS = 1000;
const REVIEWED_MAX = 256;

/** Returns the first of the gates that stalls the command. */
export function firstClosed(
  gates: readonly Gate[],
  session: GatedSession,
  spec: CommandSpec | undefined,
  args: Args,
): Gate | undefined {
  for (let i = 0; i < gates.length; i++) if (gates[i]!.stalls(session, spec, args)) return gates[i];
  return undefined;
}

export class Gates {
  readonly #server: Host;
  readonly #queues = new Map<string, Set<GatedSession>>();
  /** Gates for an unknown command, and for input that is not decoded yet. */
  readonly general: Route;
  readonly #routes = new Map<CommandSpec, Route>();
  /** Features' checks that #routes includes. */
  #checks: unknown;
  /** Last answer of `routeOf`: a pipeline often repeats its command. */
  #lastSpec: CommandSpec | undefined;
  #lastRoute: Route;
  /** Place in each queue at which the next review goes on. */
  readonly #cursors = new Map<string, Iterator<GatedSession, undefined>>();
  /** Sessions whose gates were open at the last review, with their number of runs over the input then. */
  #suspects = new Map<GatedSession, number>();
  #reviewedMs = -Infinity;
  /** Number of sessions that only a review has woken. Each is a bug. */
  forgottenWakes = 0;

  constructor(server: Host) {
    this.#server = server;
    this.general = this.#lastRoute = this.#makeRoute(undefined);
  }

  routeOf(spec: CommandSpec): Route {
    const { all } = this.#server.checks;
    if (spec === this.#lastSpec && all === this.#checks) return this.#lastRoute;
    if (all !== this.#checks) this.#routes.clear();
    this.#checks = all;
    this.#lastSpec = spec;
    return (this.#lastRoute = this.#routes.getOrInsertComputed(spec, this.#makeRoute));
  }

  readonly #makeRoute = (spec: CommandSpec | undefined): Route => {
    const declared = gateList(this.#server).filter(
      (gate) => spec === undefined || !('concerns' in gate) || gate.concerns(spec),
    );
    const gatesAt = (stage: Stage): Gate[] =>
      declared
        .filter((gate) => gate.stage === stage)
        .map(({ name, stalls, wakesLate = false }) => ({
          name,
          stalls: stalls as Gate['stalls'],
          wakesLate,
          queue: this.#queueOf(name),
        }));
    return Object.fromEntries(STAGES.map((stage) => [stage, gatesAt(stage)])) as Record<Stage, Gate[]>;
  };

  #queueOf(name: string): Set<GatedSession> {
    return this.#queues.getOrInsertComputed(name, () => new Set());
  }

  /** Returns the sessions that a gate holds, in order of arrival. */
  heldBy(name: string): ReadonlySet<GatedSession> {
    return this.#queueOf(name);
  }

  /** Retries the sessions that a gate holds, in order of arrival. */
  wake(name: string): void {
    for (const session of this.#queueOf(name)) this.#server.resumeSoon(session);
  }

  /** Retries all held sessions. */
  wakeAll(): void {
    for (const name of this.#queues.keys()) this.wake(name);
  }

  /** Number of held sessions for each gate. */
  get counts(): Array<readonly [name: string, sessions: number]> {
    return Array.from(this.#queues, ([name, queue]) => [name, queue.size] as const);
  }

  /** Wakes the sessions whose gates were open at the last review, and that have not run since. Call it after a flush. */
  review(nowMs: number): void {
    if (nowMs - this.#reviewedMs < REVIEW_MS) return;
    this.#reviewedMs = nowMs;
    const suspects = this.#suspects;
    this.#suspects = new Map();
    for (const name of this.#queues.keys())
      for (const session of this.#nextToReview(name))
        this.#server.guard(session, () => {
          if (session.input.isGateOpen()) this.#suspects.set(session, session.input.runs);
        });
    for (const [session, runs] of suspects) {
      if (session.closing || session.input.runs !== runs) continue;
      this.forgottenWakes++;
      this.#server.log.warn(
        { gate: session.heldBy, id: session.clientId },
        'a client was not woken when its gate opened: please report this',
      );
      this.#server.resumeSoon(session);
    }
  }

  #nextToReview(name: string): GatedSession[] {
    const cursor = this.#cursors.getOrInsertComputed(name, () => this.#queueOf(name).values());
    const sessions: GatedSession[] = [];
    while (sessions.length < REVIEWED_MAX) {
      const { value } = cursor.next();
      if (value === undefined) break;
      sessions.push(value);
    }
    if (sessions.length < REVIEWED_MAX) this.#cursors.delete(name);
    return sessions;
  }
}
