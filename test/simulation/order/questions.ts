// Lets nodes put questions that act to all members, over a network that loses, doubles and delays them.
//
// Rules:
// - A process acts at most once on a question, and its answer is that of the act.
// - A question concludes at most once.
import { COUNT, type Topic } from '../../../src/server/peer-topics.ts';
import type { Life } from '../node.ts';
import { Violation } from '../trace.ts';
import { type Clients, pickLife } from './caller.ts';

const TOPIC: Topic<number, number> = { name: 'simulated-act', question: COUNT, answer: COUNT, acts: true };
const PAUSE_MS_MAX = 200;

export class Questions {
  readonly #clients: Clients;
  /** Questions on which each process has acted. */
  readonly #acts = new WeakMap<Life, Set<number>>();
  #asked = 0;

  constructor(clients: Clients) {
    this.#clients = clients;
  }

  start(): void {
    const { sim, prng } = this.#clients;
    if (sim.workload.stopped) return;
    sim.scheduler.after(prng.unit() * PAUSE_MS_MAX, () => this.start());
    for (const { life } of sim.nodes) if (life?.serves === true && !this.#acts.has(life)) this.#answerOn(life);
    const asker = pickLife(this.#clients, 'follower');
    asker?.engineThread.post(0, () => this.#ask(asker, ++this.#asked));
  }

  #answerOn(life: Life): void {
    const acts = new Set<number>();
    this.#acts.set(life, acts);
    life.server.questions.answerWith(TOPIC, (number) => {
      if (acts.has(number)) this.#fail(`node ${life.node.id} acts twice on question ${number}`);
      acts.add(number);
      this.#clients.count('acts on questions');
      return number;
    });
  }

  #ask({ server }: Life, number: number): void {
    let isConcluded = false;
    server.questions.ask(TOPIC, number, ({ answers }) => {
      if (isConcluded) this.#fail(`question ${number} concludes twice`);
      isConcluded = true;
      for (const [from, answer] of answers)
        if (answer !== number) this.#fail(`question ${number} gets the answer of node ${from} to question ${answer}`);
    });
  }

  /** Throws in an event of its own, since the server only logs what the handler of a peer's message throws. */
  #fail(text: string): void {
    this.#clients.sim.scheduler.after(0, () => {
      throw new Violation('questions', text);
    });
  }
}
