// Stalls new pops while a move of slots or a switchover waits for the kept ones to end (KeptPops.drains). Safety does
// not rest on it: a pop that gets past it is kept too, and only makes the wait longer.
import { pushKeyPositions } from '../../commands/key-positions.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost } from '../host.ts';
import type { CommandCheck } from '../service.ts';
import type { SessionView } from '../sessions/session-view.ts';
import type { Deliveries } from './deliveries.ts';

type Host = Pick<ServerHost, 'checks' | 'engine' | 'gates' | 'resumeSoon'>;

export class HoldGate implements CommandCheck {
  readonly gateName = 'pops';
  readonly #server: Host;
  readonly #deliveries: Deliveries;
  #isListed = false;

  constructor(server: Host, deliveries: Deliveries) {
    this.#server = server;
    this.#deliveries = deliveries;
  }

  get isIdle(): boolean {
    return !this.#isListed;
  }

  stalls(session: SessionView, spec: CommandSpec, args: Args): boolean {
    if (spec.popsElements !== true || session.transaction.active || this.#mustFinish(session)) return false;
    const { keptPops } = this.#server.engine.machine;
    let isHeld = false;
    pushKeyPositions(spec, args, (i) => {
      if (isHeld || i >= args.count || !keptPops.holds(args.bytes, args.start(i), args.end(i))) return;
      const { coverage } = keptPops;
      if (spec.group === 'scripting') isHeld = coverage.mayBeOfScript(args, i);
      else isHeld = coverage.ofPop(spec, args, args.bytes, args.start(i), args.end(i));
    });
    return isHeld;
  }

  /** Once a client's input has ended, only the close behind its last reply decides its pops, and the hold waits for that. */
  #mustFinish(session: SessionView): boolean {
    return session.inputHasEnded && this.#deliveries.has(session);
  }

  /** Lists the gate while there is a hold. */
  review(): void {
    if (this.#isListed)
      for (const session of this.#server.gates.heldBy(this.gateName))
        if (this.#mustFinish(session)) this.#server.resumeSoon(session);
    const { checks, engine } = this.#server;
    const isHeld = engine.machine.keptPops.hold !== undefined;
    if (isHeld === this.#isListed) return;
    this.#isListed = isHeld;
    if (isHeld) return checks.add(this);
    checks.remove(this);
    this.retry();
  }

  /** Has the stalled commands judged again: their slot may have left, or the cluster may refuse them by now. */
  retry(): void {
    this.#server.gates.wake(this.gateName);
  }
}
