// Finds, on the leader, the processes of other members that no longer look after their kept pops.
//
// A process shows life when its oldest pop ends, or when it answers that it is still delivering that pop. A member that
// has restarted, or is too far behind to have applied the pop, answers no.
//
// What must hold: silence is counted only while this node leads, so neither an election nor a time without a majority
// returns anything.
import type { KeptPop } from '../../commands/pops/saved.ts';
import type { ServerHost } from '../host.ts';
import type { Outcome } from '../peer-questions.ts';
import { COUNT, TEXT, type Topic } from '../peer-topics.ts';

type Host = Pick<ServerHost, 'engine' | 'questions'>;

const DELIVERS_TOPIC: Topic<string, number> = { name: 'delivers-pop', question: TEXT, answer: COUNT };
export const SILENCE_MS = 10_000;
/** Wait before a process is asked. It may be well meanwhile, so only the time after that counts against it. */
const ASK_AFTER_MS = 500;
const ANSWER_MS = 1000;

interface Watched {
  readonly oldest: KeptPop;
  silentMs: number;
  isAsked: boolean;
}

export const processOf = ({ node, boot }: KeptPop): number => node * 2 ** 32 + boot;

export class SilentNodes {
  readonly #server: Host;
  #watched = new Map<number, Watched>();

  /** `delivers` returns whether this process looks after the pop with this id. */
  constructor(server: Host, delivers: (idText: string) => boolean) {
    this.#server = server;
    server.questions.answerWith(DELIVERS_TOPIC, (idText) => Number(delivers(idText)));
  }

  /** Counts this much more time. Returns those of the other members' pops that should return. */
  overdue(pops: readonly KeptPop[], passedMs: number): KeptPop[] {
    const before = this.#watched;
    this.#watched = new Map();
    for (const oldest of pops) {
      if (this.#watched.has(processOf(oldest))) continue;
      const known = before.get(processOf(oldest));
      const watched = known?.oldest.idText === oldest.idText ? known : { oldest, silentMs: -passedMs, isAsked: false };
      this.#watched.set(processOf(oldest), watched);
      watched.silentMs += passedMs;
      if (watched.silentMs >= ASK_AFTER_MS && !watched.isAsked) this.#ask(watched);
    }
    return pops.filter((pop) => this.#watched.get(processOf(pop))!.silentMs >= ASK_AFTER_MS + SILENCE_MS);
  }

  #ask(watched: Watched): void {
    const { idText, node } = watched.oldest;
    watched.isAsked = true;
    const done = ({ answers }: Outcome<number>): void => {
      watched.isAsked = false;
      if (answers.get(node) === 1) watched.silentMs = 0;
    };
    this.#server.questions.ask(DELIVERS_TOPIC, idText, done, { to: [node], waitMs: ANSWER_MS });
  }
}
