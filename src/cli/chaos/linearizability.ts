// Decides whether an order of the operations on one key agrees with real time and all answers. The algorithm is Wing
// and Gong's with Lowe's cache of tried states, as in Porcupine: a depth-first search over the calls that may come
// next, which goes back at the return of a call without a place. An operation without a certain answer may take effect
// at any time after its call, or never.
//
// Three rules shorten the search without hiding an order:
// - A read that agrees with the state is placed at once: it changes nothing, and no later place is better for others.
// - Of unanswered calls that do the same, the earlier one goes first.
// - A state reached with the same answered calls is tried again only if it needed fewer of the unanswered ones.

export interface Operation {
  readonly args: readonly string[];
  /** Undefined: any reply fits. */
  readonly reply: unknown;
  readonly calledMs: number;
  /** Infinity: never answered. */
  readonly returnedMs: number;
}

export interface Model<Call, State> {
  readonly initial: State;
  /** Returns the new state, or undefined if the call can't have got this answer. */
  step(state: State, call: Call): { readonly state: State } | undefined;
  /** Returns whether the call leaves every state unchanged. */
  isRead(call: Call): boolean;
  /** Returns a text that only equal states share. */
  text(state: State): string;
}

/** Call or return in a doubly linked list, in order of time. */
interface Link<Call> {
  readonly call: Call;
  readonly bit: bigint;
  /** Undefined for a return. */
  readonly end: Link<Call> | undefined;
  /** Bit of the last earlier unanswered call that does the same. */
  readonly twin: bigint;
  previous: Link<Call> | undefined;
  next: Link<Call> | undefined;
}

/** Placed call, and reads that agreed after it. */
interface Choice<Call, State> {
  readonly link: Link<Call>;
  readonly reads: readonly Link<Call>[];
  readonly stateBefore: State;
}

export type Verdict = 'linearizable' | 'not linearizable' | 'undecided';

export function judge<Call extends Operation, State>(
  model: Model<Call, State>,
  calls: readonly Call[],
  triesMax: number,
): Verdict {
  const head = linked(calls);
  const unanswered = calls.reduce(
    (bits, call, i) => (call.returnedMs === Infinity ? bits | (1n << BigInt(i)) : bits),
    0n,
  );
  const seen = new Seen(unanswered);
  const choices: Choice<Call, State>[] = [];
  let state = model.initial;
  let done = bitsOf(placeReads(model, head, state));
  let at = head.next;
  for (let tries = 0; (done | unanswered) !== (1n << BigInt(calls.length)) - 1n; tries++) {
    if (tries > triesMax) return 'undecided';
    if (at?.end !== undefined) {
      const after = (at.twin & ~done) === 0n ? model.step(state, at.call) : undefined;
      if (after === undefined || !seen.add(done | at.bit, model.text(after.state))) {
        at = at.next;
        continue;
      }
      lift(at);
      const reads = placeReads(model, head, after.state);
      choices.push({ link: at, reads, stateBefore: state });
      state = after.state;
      done |= at.bit | bitsOf(reads);
      at = head.next;
      continue;
    }
    // The returning call has no place yet, so the last choice was wrong.
    const last = choices.pop();
    if (last === undefined) return 'not linearizable';
    state = last.stateBefore;
    done &= ~(last.link.bit | bitsOf(last.reads));
    for (const read of last.reads.toReversed()) unlift(read);
    unlift(last.link);
    at = last.link.next;
  }
  return 'linearizable';
}

/** Tried states, each with its answered calls, and the unanswered calls that they needed. */
class Seen {
  readonly #unanswered: bigint;
  readonly #tried = new Map<string, bigint[]>();

  constructor(unanswered: bigint) {
    this.#unanswered = unanswered;
  }

  /** Returns false if this was tried, perhaps with fewer unanswered calls. */
  add(done: bigint, state: string): boolean {
    const key = `${(done & ~this.#unanswered).toString(32)} ${state}`;
    const needed = done & this.#unanswered;
    const sets = this.#tried.get(key);
    if (sets === undefined) this.#tried.set(key, [needed]);
    else if (sets.some((set) => (set & ~needed) === 0n)) return false;
    else sets.push(needed);
    return true;
  }
}

const bitsOf = <Call>(links: readonly Link<Call>[]): bigint => links.reduce((bits, { bit }) => bits | bit, 0n);

/** Removes answered reads that may come next and agree with the state. */
function placeReads<Call extends Operation, State>(
  model: Model<Call, State>,
  head: Link<Call>,
  state: State,
): Link<Call>[] {
  const reads: Link<Call>[] = [];
  for (let at = head.next; at?.end !== undefined; at = at.next) {
    if (at.call.returnedMs === Infinity || !model.isRead(at.call) || model.step(state, at.call) === undefined) continue;
    lift(at);
    reads.push(at);
  }
  return reads;
}

function linked<Call extends Operation>(calls: readonly Call[]): Link<Call> {
  const head: Link<Call> = { call: calls[0]!, bit: 0n, end: undefined, twin: 0n, previous: undefined, next: undefined };
  const events: { readonly atMs: number; readonly isReturn: boolean; readonly link: Link<Call> }[] = [];
  const twins = new Map<string, bigint>();
  const inOrder = calls
    .map((call, i) => ({ call, bit: 1n << BigInt(i) }))
    .sort((a, b) => a.call.calledMs - b.call.calledMs);
  for (const { call, bit } of inOrder) {
    const end: Link<Call> = { call, bit, end: undefined, twin: 0n, previous: undefined, next: undefined };
    let twin = 0n;
    if (call.returnedMs === Infinity) {
      const what = JSON.stringify([call.args, call.reply]);
      twin = twins.get(what) ?? 0n;
      twins.set(what, bit);
    }
    events.push(
      { atMs: call.calledMs, isReturn: false, link: { call, bit, end, twin, previous: undefined, next: undefined } },
      { atMs: call.returnedMs, isReturn: true, link: end },
    );
  }
  // At the same moment, calls come first: they may have overlapped.
  events.sort((a, b) => (a.atMs === b.atMs ? Number(a.isReturn) - Number(b.isReturn) : a.atMs - b.atMs));
  let previous = head;
  for (const { link } of events) {
    previous.next = link;
    link.previous = previous;
    previous = link;
  }
  return head;
}

function lift<Call>(link: Link<Call>): void {
  for (const each of [link, link.end!]) {
    each.previous!.next = each.next;
    if (each.next !== undefined) each.next.previous = each.previous;
  }
}

function unlift<Call>(link: Link<Call>): void {
  for (const each of [link.end!, link]) {
    each.previous!.next = each;
    if (each.next !== undefined) each.next.previous = each;
  }
}
