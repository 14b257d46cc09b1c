// Sends an operator's commands, each through any node, and at random times.
import type { Prng } from '../../../src/base/prng.ts';
import type { Plain } from '../checkers/model.ts';
import { Line } from '../line.ts';
import type { Simulator } from '../simulator.ts';
import { encodeCommand } from '../workload.ts';

/** Longest wait for a reply, after which the operator goes on. */
const PATIENCE_MS = 1500;

export class Orders {
  readonly #sim: Simulator;
  readonly #prng: Prng;

  constructor(sim: Simulator, prng: Prng) {
    this.#sim = sim;
    this.#prng = prng;
  }

  /** Calls back within this time, unless the faults have ended by then. */
  soon(delayMsMax: number, then: () => void): void {
    this.#sim.scheduler.after(this.#prng.unit() * delayMsMax, () => {
      if (!this.#sim.workload.stopped) then();
    });
  }

  /** Sends a command to any node. `done` gets undefined if no reply comes. */
  ask(command: readonly string[], done: (reply: Plain | undefined) => void): void {
    const sim = this.#sim;
    const lives = sim.nodes.flatMap(({ life }) => (life?.serves === true ? life : []));
    let isOver = false;
    const end = (reply: Plain | undefined): void => {
      if (isOver) return;
      isOver = true;
      line?.close();
      sim.note(`${command.join(' ')} at n${line?.life.node.id ?? 0}: ${JSON.stringify(reply)}`);
      done(reply);
    };
    const line = lives.length === 0 ? undefined : new Line(this.#prng.pick(lives), end);
    line?.open(() => encodeCommand(command));
    sim.scheduler.after(line === undefined ? 50 : PATIENCE_MS, () => end(undefined));
  }
}
