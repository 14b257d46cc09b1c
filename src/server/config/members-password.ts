// Tells a new or replaced member that has no requirepass whether the others have one. Until the cluster has set the user
// default, the log does not say so, and the member would serve all data to everybody.
//
// What must hold:
// - Only the password's slow hash travels.
// - Silence is no answer, and neither is that of a member which is asking too.
import { isRecord } from '../../base/checks.ts';
import { slowHashHex } from '../../base/sha.ts';
import { hashOfRequirepass } from '../../commands/acl/user.ts';
import type { Outcome, PeerQuestions } from '../peer-questions.ts';
import { jsonCodec, NOTHING, type Topic } from '../peer-topics.ts';

const ANSWER_MS_MAX = 1000;

interface Answer {
  /** Slow hash of the requirepass that guards the member. */
  readonly password?: string | undefined;
  readonly isAsking?: boolean;
}

const isAnswer = (value: unknown): value is Answer => isRecord(value) && typeof (value['password'] ?? '') === 'string';
const TOPIC: Topic<null, Answer> = { name: 'requirepass', question: NOTHING, answer: jsonCodec(isAnswer) };

/** Makes a witness answer. A replaced member may get the whole log from it. */
export function tellPasswordAsWitness(questions: PeerQuestions, requirepass: string): void {
  questions.answerWith(TOPIC, () =>
    requirepass === '' ? {} : { password: slowHashHex(hashOfRequirepass(requirepass)) },
  );
}

export interface MembersPasswordOptions {
  readonly questions: PeerQuestions;
  readonly mustAsk: boolean;
  readonly ownPassword: () => string | undefined;
  /** Takes the members' answer, once. */
  readonly learn: (password: string | undefined) => void;
}

export class MembersPassword {
  readonly #options: MembersPasswordOptions;
  #state: 'unknown' | 'asked' | 'known';

  constructor(options: MembersPasswordOptions) {
    this.#options = options;
    this.#state = options.mustAsk ? 'unknown' : 'known';
    options.questions.answerWith(TOPIC, () => ({ password: options.ownPassword(), isAsking: !this.isKnown }));
  }

  get isKnown(): boolean {
    return this.#state === 'known';
  }

  /** Asks the members, unless that is done or under way. A node that `leads` may have outlived all that knew. */
  ask(leads: boolean): void {
    if (this.#state !== 'unknown') return;
    this.#state = 'asked';
    const answered = ({ answers, silent, skipped }: Outcome<Answer>): void => {
      const known = [...answers.values()].filter(({ isAsking }) => isAsking !== true);
      // Members of 0.17.1 are skipped: they cannot tell.
      const isOver = known.length > 0 || skipped.length > 0 || (leads && silent.length === 0);
      this.#state = isOver ? 'known' : 'unknown';
      if (isOver) this.#options.learn(known.find(({ password }) => password !== undefined)?.password);
    };
    this.#options.questions.ask(TOPIC, null, answered, { waitMs: ANSWER_MS_MAX, withWitnesses: true });
  }
}
