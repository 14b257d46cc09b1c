// Asks the gates of gate-list.ts about commands, keeps the sessions that each gate holds, and wakes them.
//
// What must hold:
// - A session is in the queue of exactly the gate that holds it. It keeps its place there until a command of it has run.
// - A wake only has the gates asked again, so a needless one is harmless. Sessions are retried outside apply.
// - A forgotten wake only delays a session: `review` finds it behind its open gate, reports that, and wakes it.
import type { CommandSpec } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost } from '../host.ts';
import type { CommandCheck } from '../service.ts';
import { FEATURES, type GatedSession, type GateHost, gateList, type Stage, STAGES } from './gate-list.ts';

export interface Gate {
  readonly name: string;
  readonly stalls: (session: GatedSession, spec: CommandSpec | undefined, args: Args) => boolean;
  readonly awaitsEvent?: (session: GatedSession) => boolean;
  /** Held sessions in order of arrival. Gates of one name share the queue. */
  readonly queue: Set<GatedSession>;
}

/** Returns the first gate of a stage that stalls the command. */
type Walk = (session: GatedSession, spec: CommandSpec | undefined, args: Args) => Gate | undefined;

/** Walks over the gates that concern a command, by stage. */
export type Route = Readonly<Record<Stage, Walk>>;

type Host = GateHost & Pick<ServerHost, 'checks' | 'guard' | 'log' | 'resumeSoon'>;

/** Time between two reviews, and the most sessions of one queue at which a review looks. */
export const REVIEW_MS = 1000;
const REVIEWED_MAX = 256;

export class Gates {
  readonly #server: Host;
  readonly #queues = new Map<string, Set<GatedSession>>();
  readonly #list: ReturnType<typeof gateList>;
  /** Gate of each entry of #list; undefined for FEATURES. */
  readonly #gates: ReadonlyArray<Gate | undefined>;
  readonly #gatesOfChecks = new Map<CommandCheck, Gate>();
  /** Route of an unknown command, and of input that is not decoded yet. */
  readonly general: Route;
  readonly #routes = new Map<CommandSpec, Route>();
  /** Walks by their code. Most routes share theirs. */
  readonly #walks = new Map<string, Walk>();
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
    this.#list = gateList(server);
    this.#gates = this.#list.map((entry) =>
      entry === FEATURES ? undefined : ({ ...entry, queue: this.#queueOf(entry.name) } as Gate),
    );
    this.general = this.#lastRoute = this.#makeRoute(undefined);
  }

  routeOf(spec: CommandSpec): Route {
    if (spec === this.#lastSpec) return this.#lastRoute;
    this.#lastSpec = spec;
    return (this.#lastRoute = this.#routes.getOrInsertComputed(spec, this.#makeRoute));
  }

  readonly #makeRoute = (spec: CommandSpec | undefined): Route =>
    Object.fromEntries(STAGES.map((stage) => [stage, this.#walkOf(stage, spec)])) as Record<Stage, Walk>;

  /**
   * Compiles a walk, with one call in its code for each gate. A loop would call all gates from one place, where V8 can
   * inline none of them: that makes a small pipelined GET a tenth dearer.
   */
  #walkOf(stage: Stage, spec: CommandSpec | undefined): Walk {
    const statements = this.#list.flatMap((entry, i) => {
      if (entry.stage !== stage || (spec !== undefined && 'concerns' in entry && !entry.concerns(spec))) return [];
      return entry === FEATURES
        ? 'const gate = askFeatures(session, spec, args); if (gate !== undefined) return gate;'
        : `if (gates[${i}].stalls(session, spec, args)) return gates[${i}];`;
    });
    return this.#walks.getOrInsertComputed(`return (session, spec, args) => { ${statements.join(' ')} };`, (code) => {
      // The code has only the texts above.
      // eslint-disable-next-line @typescript-eslint/no-implied-eval
      const make = new Function('gates', 'askFeatures', code) as (gates: unknown, askFeatures: Walk) => Walk;
      return make(this.#gates, this.#askFeatures);
    });
  }

  readonly #askFeatures: Walk = (session, spec, args) => {
    const { all } = this.#server.checks;
    for (let i = 0; i < all.length; i++) if (all[i]!.stalls(session, spec!, args)) return this.#gateOf(all[i]!);
    return undefined;
  };

  #gateOf(check: CommandCheck): Gate {
    return this.#gatesOfChecks.getOrInsertComputed(check, () => ({
      name: check.gateName,
      stalls: (session, spec, args) => this.#server.checks.all.includes(check) && check.stalls(session, spec!, args),
      queue: this.#queueOf(check.gateName),
    }));
  }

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
