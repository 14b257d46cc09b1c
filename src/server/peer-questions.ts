// Sends questions to the other nodes, such as the console's for its charts, as JSON. The first byte tells it from the
// msgpack of src/server/pubsub/messages.ts:
//   ["ask", id, topic, question]     topic and question are texts
//   ["answer", id, answer]           a text; empty: this node has no answer
// The peer is authenticated but may run another release: it ignores what it doesn't know, and nobody waits for it
// longer than ANSWER_MS_MAX.
import type { Clock } from '../base/interfaces/clock.ts';

export const ANSWER_MS_MAX = 1000;

const JSON_LIST = '['.charCodeAt(0);
const encoded = (...message: readonly (string | number)[]): Uint8Array => Buffer.from(JSON.stringify(message));

interface Question {
  readonly missing: Set<number>;
  readonly answered: (from: number, answer: string) => void;
  readonly done: () => void;
}

export class PeerQuestions {
  readonly #clock: Clock;
  readonly #send: (to: number, bytes: Uint8Array) => void;
  readonly #topics = new Map<string, (question: string) => string>();
  readonly #open = new Map<number, Question>();
  #connected: readonly number[] = [];
  #next = 1;

  constructor(clock: Clock, send: (to: number, bytes: Uint8Array) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Registers the function that answers questions of this topic. */
  answerWith(topic: string, answer: (question: string) => string): void {
    this.#topics.set(topic, answer);
  }

  /** Resolves with the answers of the connected nodes that have one. */
  ask(topic: string, question: string): Promise<ReadonlyMap<number, string>> {
    const answers = new Map<number, string>();
    const answered = (from: number, answer: string): void => void (answer !== '' && answers.set(from, answer));
    return new Promise((resolve) => this.askEach(topic, question, answered, () => resolve(answers)));
  }

  /** Passes on each answer as it arrives, an empty one too. */
  askEach(topic: string, question: string, answered: Question['answered'], done = (): void => undefined): void {
    const id = this.#next++;
    this.#open.set(id, { missing: new Set(this.#connected), answered, done });
    for (const node of this.#connected) this.#send(node, encoded('ask', id, topic, question));
    this.#clock.after(ANSWER_MS_MAX, () => this.#conclude(id));
    this.#concludeWhole(id);
  }

  connected(nodes: readonly number[]): void {
    this.#connected = nodes;
    for (const [id, { missing }] of this.#open) {
      for (const node of missing) if (!nodes.includes(node)) missing.delete(node);
      this.#concludeWhole(id);
    }
  }

  /** Returns false if the message is of another kind. */
  receive(from: number, bytes: Uint8Array): boolean {
    if (bytes[0] !== JSON_LIST) return false;
    const [kind, id, text, question] = decoded(bytes);
    if (typeof id !== 'number' || typeof text !== 'string') return true;
    if (kind === 'answer') {
      const asked = this.#open.get(id);
      if (asked?.missing.delete(from) === true) asked.answered(from, text);
      this.#concludeWhole(id);
    } else if (kind === 'ask' && typeof question === 'string') {
      this.#send(from, encoded('answer', id, this.#topics.get(text)?.(question) ?? ''));
    }
    return true;
  }

  #concludeWhole(id: number): void {
    if (this.#open.get(id)?.missing.size === 0) this.#conclude(id);
  }

  #conclude(id: number): void {
    const question = this.#open.get(id);
    this.#open.delete(id);
    question?.done();
  }
}

function decoded(bytes: Uint8Array): readonly unknown[] {
  try {
    const value: unknown = JSON.parse(Buffer.from(bytes).toString('utf8'));
    return Array.isArray(value) ? value : [];
  } catch {
    return [];
  }
}
