// Asks the gates of gate-list.ts about commands, keeps the sessions that each gate holds, and wakes them.
//
// What must hold:
// - A session is in the queue of exactly the gate that holds it. It keeps its place there until a command of it has run.
// - A wake only has the gates asked again, so a needless one is harmless. Sessions are retried outside apply.
import type { CommandSpec } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import { type GatedSession, type GateHost, gateList, type Stage, STAGES } from './gate-list.ts';
import type { SessionView } from './session-view.ts';

export interface Gate {
  readonly name: string;
  readonly stalls: (session: GatedSession, spec: CommandSpec | undefined, args: Args) => boolean;
  /** Held sessions in order of arrival. Gates of one name share the queue. */
  readonly queue: Set<SessionView>;
}

/** Gates that concern a command, by stage. */
export type Route = Readonly<Record<Stage, readonly Gate[]>>;

type Host = GateHost & { resumeSoon(session: SessionView): void };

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
  readonly #queues = new Map<string, Set<SessionView>>();
  /** Gates for an unknown command, and for input that is not decoded yet. */
  readonly general: Route;
  readonly #routes = new Map<CommandSpec, Route>();
  /** Features' checks that #routes includes. */
  #checks: unknown;
  /** Last answer of `routeOf`: a pipeline often repeats its command. */
  #lastSpec: CommandSpec | undefined;
  #lastRoute: Route;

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
        .map(({ name, stalls }) => ({ name, stalls: stalls as Gate['stalls'], queue: this.#queueOf(name) }));
    return Object.fromEntries(STAGES.map((stage) => [stage, gatesAt(stage)])) as Record<Stage, Gate[]>;
  };

  #queueOf(name: string): Set<SessionView> {
    return this.#queues.getOrInsertComputed(name, () => new Set());
  }

  /** Returns the sessions that a gate holds, in order of arrival. */
  heldBy(name: string): ReadonlySet<SessionView> {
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
}
