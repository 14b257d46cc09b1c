// Compares what the clients of the two servers have received.
//
// Replies must be equal. Messages must be equal and in the same order, and each must keep its place among the replies:
// it comes before the first reply that Redis sent after it, and after the reply before the one that caused it. The same
// holds for the place of an invalidation. allowed.ts has the exceptions.
import { isKeymiss, isLogged, neverWaits, PUSHES, REPLIES } from './allowed.ts';
import type { Answer, Push, Transcript } from './connection.ts';
import { nameOf, subscribes } from './episode.ts';

export interface Difference {
  /** Says what differs, without anything that is particular to the episode. */
  readonly kind: string;
  readonly detail: string;
}

interface Received {
  readonly transcripts: readonly Transcript[];
  readonly fault?: Difference;
}

/** Is told the name of each rule that has excused a difference. */
export type Excused = (rule: string) => void;

function replyDifference(got: Answer, wanted: Answer, isInExec: boolean, excused: Excused): Difference | undefined {
  if (got.text === wanted.text) {
    const parts = got.parts?.map((part, i) => replyDifference(part, wanted.parts?.[i] as Answer, true, excused));
    return parts?.find((difference) => difference !== undefined);
  }
  const rule = Object.entries(REPLIES).find(([, allows]) => allows(got, wanted, isInExec))?.[0];
  if (rule !== undefined) return void excused(rule);
  return {
    kind: `the reply to ${nameOf(wanted.command)}${isInExec ? ' in a transaction' : ''}`,
    detail: `${wanted.command.join(' ')} in step ${wanted.step}\n  Holdfast: ${got.text}\n  Redis:    ${wanted.text}`,
  };
}

/** Returns, for each answer, whether the pushes of all earlier writes must have come before it. */
function fencesOf(answers: readonly Answer[]): boolean[] {
  let isTracking = false;
  const subscriptions = { channels: false, shards: false };
  return answers.map((answer) => {
    const isFence = !neverWaits(answer, isTracking || subscriptions.channels || subscriptions.shards);
    const name = nameOf(answer.command);
    const count = /:(\d+)\]?$/.exec(answer.text)?.[1];
    if (name.endsWith('SUBSCRIBE') && count !== undefined)
      subscriptions[/^S(?:UN|S)/.test(name) ? 'shards' : 'channels'] = count !== '0';
    if (name === 'CLIENT TRACKING' && answer.text === '+OK') isTracking = answer.command[2] === 'ON';
    if (answer.text === '+RESET' || name === '(closed)')
      isTracking = subscriptions.channels = subscriptions.shards = false;
    return isFence;
  });
}

const isInvalidation = (push: Push): boolean => push.text.startsWith('invalidate ');

class PushCheck {
  readonly #answers: readonly Answer[];
  readonly #fences: readonly boolean[];
  readonly #excused: Excused;

  constructor(answers: readonly Answer[], excused: Excused) {
    this.#answers = answers;
    this.#fences = fencesOf(answers);
    this.#excused = excused;
  }

  /** Returns the first answer from this position on that waits for the log. */
  #fenceFrom(position: number): number {
    const fence = this.#fences.indexOf(true, position);
    return fence < 0 ? this.#answers.length : fence;
  }

  /** Returns the latest position for a push. A node sends it after all replies that it knows already. */
  #latest({ position, text }: Push): number {
    const fence = this.#fenceFrom(position);
    const { step, command } = this.#answers[fence] ?? {};
    const known = this.#answers.findLastIndex((answer, i) => answer.step === step && !this.#fences[i]);
    return Math.max(known + 1, text === 'invalidate *' && command?.[0] === 'FLUSHDB' ? fence + 1 : fence);
  }

  #noteDelay(got: Push, wanted: Push): void {
    if (got.position > this.#fenceFrom(wanted.position)) this.#excused(PUSHES.trailing);
    else if (got.position > wanted.position) this.#excused(PUSHES.late);
  }

  #misplaced(what: string, got: Push, wanted: Push): Difference {
    const isLate = got.position > wanted.position;
    const answer = this.#answers[isLate ? this.#latest(wanted) : got.position] as Answer;
    return {
      kind: `${what} comes ${isLate ? 'after' : 'before'} the reply to ${nameOf(answer.command)}`,
      detail: `${wanted.text}, and the reply in step ${answer.step}`,
    };
  }

  #fits(got: Push, wanted: Push, earliest = wanted.position - 1): boolean {
    return got.text === wanted.text && got.position >= earliest && got.position <= this.#latest(wanted);
  }

  /** True if a message came after a subscribe, and before the client's node was known to have caught up. */
  #mayBeOlder(push: Push): boolean {
    const follows = (answer: Answer, i: number): boolean =>
      subscribes(answer.command) && push.position <= this.#latest({ ...push, position: i + 1 });
    return isLogged(push) && this.#answers.slice(0, push.position).some(follows);
  }

  messages(got: readonly Push[], wanted: readonly Push[]): Difference | undefined {
    // Equal events can be matched in several ways, so this keeps every number of Redis's messages that may be matched.
    let matched = [0];
    for (const [i, push] of got.entries()) {
      const isSame = ({ text }: Push): boolean => text === push.text;
      const isRepeated = push.text.includes(' logged') && (wanted.some(isSame) || got.slice(0, i).some(isSame));
      const next = matched.filter((n) => n < wanted.length && this.#fits(push, wanted[n] as Push)).map((n) => n + 1);
      const kept = this.#mayBeOlder(push) && !isRepeated ? matched : [];
      if (next.length + kept.length === 0) return this.#unmatched(push, got.slice(i), wanted.slice(matched[0]));
      matched = [...new Set([...next, ...kept])].sort((a, b) => b - a);
    }
    const lost = wanted[matched[0] as number];
    if (lost !== undefined) return { kind: 'a message is lost', detail: lost.text };
    if (got.length > wanted.length) this.#excused(PUSHES.older);
    else for (const [i, push] of got.entries()) this.#noteDelay(push, wanted[i] as Push);
    return undefined;
  }

  #unmatched(push: Push, got: readonly Push[], wanted: readonly Push[]): Difference {
    const [due] = wanted;
    if (due?.text === push.text) return this.#misplaced('a message', push, due);
    if (due === undefined || !wanted.some(({ text }) => text === push.text))
      return { kind: 'a message is extra', detail: push.text };
    if (!got.some(({ text }) => text === due.text)) return { kind: 'a message is lost', detail: due.text };
    return { kind: 'messages are out of order', detail: `${push.text} came before ${due.text}` };
  }

  keymisses(got: readonly Push[], wanted: readonly Push[]): Difference | undefined {
    const textOf = (pushes: readonly Push[]): string =>
      pushes
        .map(({ text }) => text)
        .sort()
        .join(', ');
    const ours = textOf(got);
    const theirs = textOf(wanted);
    if (ours !== theirs)
      return { kind: 'keymiss events differ', detail: `\n  Holdfast: ${ours}\n  Redis:    ${theirs}` };
    if (got.some((push, i) => !this.#fits(push, wanted[i] as Push))) this.#excused(PUSHES.keymiss);
    return undefined;
  }

  /** True if the client has ended its tracking, and has not read the key since it began anew. */
  #wasForgotten({ text, position }: Push): boolean {
    const before = this.#answers.slice(0, position);
    const end = before.findLastIndex(({ command }) => /^(?:RESET|CLIENT TRACKING OFF)$/.test(command.join(' ')));
    const begin = before.findIndex(({ command, text }, i) => i > end && command[2] === 'ON' && text === '+OK');
    const key = text.slice('invalidate '.length);
    // The next read after CLIENT CACHING, or any read under OPTIN, may be one that is not tracked.
    const isOptIn = before.slice(begin).some(({ command }) => command.includes('OPTIN'));
    const isTracked = ({ command }: Answer, i: number): boolean =>
      i > begin &&
      /^M?GET$/.test(nameOf(command)) &&
      command.includes(key) &&
      nameOf(before[i - 1]?.command ?? []) !== 'CLIENT CACHING';
    return end >= 0 && key !== '*' && (isOptIn || !before.some(isTracked));
  }

  invalidations(got: readonly Push[], wanted: readonly Push[]): Difference | undefined {
    for (const due of wanted) {
      // Redis gathers the broadcast invalidations of a pipeline, and sends them after its last reply.
      const isBroadcast = this.#answers.slice(0, due.position).some(({ command }) => command.includes('BCAST'));
      const step = this.#answers[due.position - 1]?.step;
      const earliest = isBroadcast ? this.#answers.findIndex((answer) => answer.step === step) : due.position - 1;
      const match = got.find((push) => this.#fits(push, due, earliest));
      if (match !== undefined) {
        this.#noteDelay(match, due);
        continue;
      }
      if (this.#wasForgotten(due)) {
        this.#excused(PUSHES.forgotten);
        continue;
      }
      const late = got.find((push) => push.text === due.text && push.position > due.position);
      if (late !== undefined) return this.#misplaced('an invalidation', late, due);
      return { kind: 'an invalidation is lost or early', detail: `${due.text}, due after the reply in step ${step}` };
    }
    if (got.length > wanted.length) this.#excused(PUSHES.extra);
    return undefined;
  }
}

function pushDifference(got: Transcript, wanted: Transcript, excused: Excused): Difference | undefined {
  const check = new PushCheck(wanted.answers, excused);
  const isMessage = (push: Push): boolean => !isInvalidation(push) && !isKeymiss(push);
  return (
    check.messages(got.pushes.filter(isMessage), wanted.pushes.filter(isMessage)) ??
    check.keymisses(got.pushes.filter(isKeymiss), wanted.pushes.filter(isKeymiss)) ??
    check.invalidations(got.pushes.filter(isInvalidation), wanted.pushes.filter(isInvalidation))
  );
}

/** Returns the first difference that no rule allows. The later ones may only follow from it. */
export function firstDifference(holdfast: Received, redis: Received, excused: Excused): Difference | undefined {
  const clients = redis.transcripts.map((wanted, at) => ({ at, wanted, got: holdfast.transcripts[at] as Transcript }));
  const on = (at: number, { kind, detail }: Difference): Difference => ({ kind, detail: `c${at}: ${detail}` });
  const replies = clients.flatMap(({ at, got, wanted }) =>
    wanted.answers.slice(0, got.answers.length).map((answer, i) => ({ at, answer, got: got.answers[i] as Answer })),
  );
  for (const { at, answer, got } of replies.sort((a, b) => a.answer.step - b.answer.step)) {
    const difference = replyDifference(got, answer, false, excused);
    if (difference !== undefined) return on(at, difference);
  }
  if (holdfast.fault !== undefined) return holdfast.fault;
  for (const { at, got, wanted } of clients) {
    const difference = pushDifference(got, wanted, excused);
    if (difference !== undefined) return on(at, difference);
  }
  return undefined;
}
