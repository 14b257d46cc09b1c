// Checks what becomes of the elements that BLPOP takes for clients who have left.
//
// Rules:
// - An element goes back once at most, and never if its client gets it. The node that had the connection puts it back,
//   or the machine has kept it.
// - An element that was not written to an open socket goes back, unless its node could not see to that.
import { elementsIn } from '../../../src/commands/pops/elements.ts';
import type { KeptPop } from '../../../src/commands/pops/saved.ts';
import type { Origin } from '../../../src/engine/machine/record-codec.ts';
import { PUT_BACK_SCRIPT } from '../../../src/server/sessions/unclaimed-pops.ts';
import { Violation } from '../trace.ts';
import type { Model, Plain } from './model.ts';

/** A client's BLPOP. */
interface Call {
  readonly session: { readonly origin: string };
  readonly reply: Plain | undefined;
}

export class PutBackChecker {
  readonly #model: Model;
  /** Elements that are out of their lists, with the call that took each. */
  readonly #taken = new Map<string, Call>();
  readonly #undone = new Set<Call>();
  readonly #mayLose = new Map<Call, (element: string) => boolean>();
  readonly counts = { 'put back': 0, 'put back after a crash': 0, 'wakes returned': 0 };

  constructor(model: Model) {
    this.#model = model;
  }

  /** `mayLose` tells at the end of the run whether no promise covers the element. */
  sent(call: Call, mayLose: (element: string) => boolean): void {
    this.#mayLose.set(call, mayLose);
  }

  popped(call: Call, [, element]: readonly Plain[]): void {
    this.#taken.set(String(element), call);
  }

  answered(call: Call, reply: Plain): void {
    if (Array.isArray(reply) && this.#undone.has(call))
      throw new Violation('doubled', `${call.session.origin} gets ${String(reply[1])}, which was put back`);
  }

  /** Follows a node's own command. All but the script change nothing that clients see. */
  ownCommand({ node, boot }: Origin, args: readonly string[], reply: Plain): void {
    const [, script, , key = '', , , element = ''] = args;
    if (script !== PUT_BACK_SCRIPT) return;
    // A cluster that was cut over refuses the script, and the element is lost as in Redis.
    if (typeof reply === 'string' && reply.startsWith('-READONLY '))
      return void this.#mayLose.set(this.#taken.get(element)!, () => true);
    if (reply !== null) throw new Violation('machine', `putting ${element} back answered ${JSON.stringify(reply)}`);
    const call = this.#undo(node, key, element);
    this.counts[call.session.origin.startsWith(`${node}:${boot}:`) ? 'put back' : 'put back after a crash']++;
  }

  /** Follows the wakes that one record has returned. */
  returned(wakes: readonly KeptPop[]): void {
    for (const { blocks, by, key, node } of wakes.toSorted((a, b) => b.rank - a.rank)) {
      const element = elementsIn(blocks[0]!, by)![0]![0]!;
      this.#undo(node, Buffer.from(key).toString('latin1'), Buffer.from(element).toString('latin1'));
      this.counts['wakes returned']++;
    }
  }

  #undo(node: number, key: string, element: string): Call {
    const call = this.#taken.get(element);
    if (call?.session.origin.startsWith(`${node}:`) !== true || Array.isArray(call.reply))
      throw new Violation('doubled', `${element} goes back, although node ${node} does not hold it`);
    this.#taken.delete(element);
    this.#undone.add(call);
    this.#model.putBack(key, element);
    return call;
  }

  /** True if every element was delivered, is back, or may be lost. */
  get isSettled(): boolean {
    return Array.from(this.#taken).every(([element, call]) => this.#mayLose.get(call)?.(element) !== false);
  }
}
