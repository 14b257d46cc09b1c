// Tells a new node that has no requirepass whether the other members have one. Until the cluster has set the user default,
// the log does not say so, and the node would serve all data to everybody.
//
// What must hold:
// - Only the password's slow hash travels.
// - The node asks until it has a password, or until every member has answered, however long one is away.
// - The node's clients wait only if it joins a cluster, since that has data. Members that are down delay them by
//   ABSENT_MS_MAX at most.
import { isRecord } from '../../base/checks.ts';
import { slowHashHex } from '../../base/sha.ts';
import { hashOfRequirepass } from '../../commands/acl/user.ts';
import { hasLineEdits } from '../../old/settings.ts';
import type { ServerHost } from '../host.ts';
import type { Outcome, PeerQuestions } from '../peer-questions.ts';
import { jsonCodec, NOTHING, type Topic } from '../peer-topics.ts';
import type { Inquiry } from './line-note.ts';

const ANSWER_MS_MAX = 1000;
/** Longest wait for the other members, once the leader has proved unable to tell. */
export const ABSENT_MS_MAX = 2000;

interface Answer {
  /** Slow hash of the requirepass that guards the member. */
  readonly password?: string | undefined;
  /** True if the member's lack of a password says nothing about the others. */
  readonly isUnsure?: boolean;
}

const isAnswer = (value: unknown): value is Answer => isRecord(value) && typeof (value['password'] ?? '') === 'string';
const TOPIC: Topic<null, Answer> = { name: 'requirepass', question: NOTHING, answer: jsonCodec(isAnswer) };

/** Makes a witness answer. A replaced member may get the whole log from it. */
export function tellPasswordAsWitness(questions: PeerQuestions, requirepass: string): void {
  questions.answerWith(TOPIC, () =>
    requirepass === '' ? { isUnsure: true } : { password: slowHashHex(hashOfRequirepass(requirepass)) },
  );
}

export interface MembersPasswordOptions {
  readonly server: Pick<ServerHost, 'engine' | 'monotonicMs' | 'questions'>;
  readonly inquiry: Inquiry | undefined;
  readonly ownPassword: () => string | undefined;
  /** Takes each later state of the inquiry, and the password with which it ends. */
  readonly advanced: (inquiry: Inquiry | undefined, password: string | undefined) => void;
}

export class MembersPassword {
  readonly #options: MembersPasswordOptions;
  #inquiry: Inquiry | undefined;
  /** Members that were asked, by Raft id. An answer has no password, or the inquiry would be over. */
  readonly #asked = new Map<number, Answer | 'awaited'>();
  #waitsUntilMs = Infinity;

  constructor(options: MembersPasswordOptions) {
    this.#options = options;
    this.#inquiry = options.inquiry;
    options.server.questions.answerWith(TOPIC, () => ({
      password: options.ownPassword(),
      isUnsure: this.holdsClients,
    }));
  }

  get holdsClients(): boolean {
    return this.#inquiry === 'holds-clients';
  }

  /** Asks the connected members that have not answered yet. */
  ask(): void {
    if (this.#inquiry === undefined) return;
    const { questions } = this.#options.server;
    for (const { id, machineVersion } of questions.others) {
      if (!hasLineEdits(machineVersion) || this.#asked.has(id)) continue;
      this.#asked.set(id, 'awaited');
      const options = { to: [id], waitMs: ANSWER_MS_MAX, withWitnesses: true };
      questions.ask(TOPIC, null, (outcome) => this.#take(id, outcome), options);
    }
    this.#judge();
  }

  #take(id: number, { answers }: Outcome<Answer>): void {
    const answer = answers.get(id);
    if (answer === undefined) return void this.#asked.delete(id);
    this.#asked.set(id, answer);
    if (answer.password === undefined) this.#judge();
    else this.#advance(undefined, answer.password);
  }

  #judge(): void {
    const { engine, questions } = this.#options.server;
    const { others } = questions;
    // The list is also empty until consensus has named the members.
    if (others.length === 0 && !engine.isLeader) return;
    const unheard = others.filter(({ id }) => typeof this.#asked.get(id) !== 'object');
    if (unheard.length === 0) return this.#advance(undefined);
    if (!this.holdsClients) return;
    // A member of 0.17.1 can tell only after its upgrade.
    const awaited = unheard.filter(({ machineVersion }) => machineVersion === 0 || hasLineEdits(machineVersion));
    const nowMs = this.#options.server.monotonicMs();
    if (engine.leader === 0 || awaited.some(({ id }) => id === engine.leader)) this.#waitsUntilMs = Infinity;
    else this.#waitsUntilMs = Math.min(this.#waitsUntilMs, nowMs + ABSENT_MS_MAX);
    const isDenied = this.#asked.values().some((answer) => answer !== 'awaited' && answer.isUnsure !== true);
    if (isDenied || awaited.length === 0 || nowMs >= this.#waitsUntilMs) this.#advance('serves');
  }

  #advance(inquiry: Inquiry | undefined, password?: string): void {
    if (this.#inquiry === undefined) return;
    this.#inquiry = inquiry;
    this.#options.advanced(inquiry, password);
  }
}
