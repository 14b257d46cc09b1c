// Decides, on the leader, whether the client of a wake may get its elements. A wake is a blocking pop that has waited,
// on a key that `reliable-pops` does not cover. The machine keeps its elements, since the client's node may have been
// silent for a while. That node claims them before it replies (withheld-replies.ts).
//
// What must hold:
// - Only the process that has led the term of a wake grants it, or returns it for another process. It never does both,
//   so no clock decides whether an element is doubled. Time only says when a return is proposed.
// - A later leader cannot know what was granted, so it releases the wakes of earlier terms: their elements stay out.
// - A granted wake is released too, by a record that rides with a batch, so every wake ends.
import { ID_TEXT_LENGTH, type KeptPop } from '../../commands/pops/saved.ts';
import type { ServerHost } from '../host.ts';
import { COUNT, TEXT, type Topic } from '../peer-topics.ts';
import { processOf, SILENCE_MS } from './silent-nodes.ts';

type Host = Pick<ServerHost, 'blocked' | 'engine' | 'questions'>;

/** The question has the ids of wakes, one after another. The answer is 1 if all are granted. */
export const CLAIM_TOPIC: Topic<string, number> = { name: 'claim-pops', question: TEXT, answer: COUNT };
/** Wait for the claim of a member that is lost. A member that is connected may only be behind, and gets SILENCE_MS. */
const LOST_MS = 500;

/** Decision on a wake, or the time for which it has waited for one. */
type Decision = 'released' | 'returned' | number;

export class Grants {
  readonly #server: Host;
  readonly #release: (pop: KeptPop) => void;
  /** Decisions by `idText`. Each stays while the machine keeps its wake. */
  #decisions = new Map<string, Decision>();

  /** `release` must log the confirmation of a pop, sooner or later. */
  constructor(server: Host, release: (pop: KeptPop) => void) {
    this.#server = server;
    this.#release = release;
    server.questions.answerWith(CLAIM_TOPIC, (ids) => {
      for (let at = 0; at < ids.length; at += ID_TEXT_LENGTH)
        if (!this.grant(ids.slice(at, at + ID_TEXT_LENGTH))) return 0;
      return 1;
    });
  }

  /** Returns whether the wakes of this term are decided here. It is safe even if another leader exists by now. */
  decides(term: number): boolean {
    const { engine } = this.#server;
    return engine.isLeader && engine.term === term;
  }

  /** Returns true if the wake will never return, unless its own process asks for that. */
  grant(idText: string): boolean {
    const pop = this.#server.engine.machine.keptPops.find(idText);
    if (pop === undefined || !this.decides(pop.wakeTerm)) return false;
    const decision = this.#decisions.get(idText);
    if (decision === 'returned') return false;
    if (decision !== 'released') this.#decideRelease(pop);
    return true;
  }

  #decideRelease(pop: KeptPop): void {
    this.#decisions.set(pop.idText, 'released');
    this.#release(pop);
  }

  /** Counts this much more time for `wakes`, which are all that the machine keeps. Returns those that must return. */
  overdue(wakes: readonly KeptPop[], passedMs: number): KeptPop[] {
    const { blocked, engine } = this.#server;
    const before = this.#decisions;
    this.#decisions = new Map(wakes.map(({ idText }) => [idText, before.get(idText) ?? -passedMs]));
    if (!engine.isLeader) return [];
    const unclaimed: KeptPop[] = [];
    const silent = new Set<number>();
    for (const pop of wakes) {
      const decision = this.#decisions.get(pop.idText);
      if (typeof decision !== 'number') continue;
      if (pop.wakeTerm < engine.term) this.#decideRelease(pop);
      else if (this.decides(pop.wakeTerm)) {
        const waitedMs = decision + passedMs;
        this.#decisions.set(pop.idText, waitedMs);
        unclaimed.push(pop);
        if (waitedMs >= (blocked.isOfLostMember(pop.node) ? LOST_MS : SILENCE_MS)) silent.add(processOf(pop));
      }
    }
    for (const pop of unclaimed) if (silent.has(processOf(pop))) this.#decisions.set(pop.idText, 'returned');
    return wakes.filter(({ idText }) => this.#decisions.get(idText) === 'returned');
  }
}
