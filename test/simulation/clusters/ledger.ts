// Checks what the clients of several clusters were told, from their view alone. Each hash tag has:
//   {tag}r          a register: its operations must be linearizable
//   {tag}x, {tag}y  two counters that only change together: by EXEC, WATCH, a script, or ONCE. Linearizable, and equal.
//                   Scripts and atomic transactions that fail after they have changed one leave no trace
//   {tag}m          a key that nobody writes. An EXEC that watches it or {tag}x gets nil only beside a write of it
//   {tag}q          a queue: an acknowledged element is popped once or is still there; a refused one never shows
//   {tag}kN         keys that are written once, some with a deadline: they stay, or once gone stay gone
import { judge } from '../../../src/cli/chaos/linearizability.ts';
import { type Answer, type KeyCall, stringModel } from '../../../src/cli/chaos/models.ts';
import { Violation } from '../trace.ts';

const JUDGE_STEPS_MAX = 100_000;
/** Element that only scripts push which then fail. */
export const UNDONE = 'undone';

/** Fate of a write, as its client knows it. */
export type Fate = 'done' | 'refused' | 'unknown';

interface Queue {
  readonly pushed: Map<string, Fate>;
  readonly seen: Set<string>;
  /** Pops without an answer: each may have taken an element. */
  unknownPops: number;
}

interface Written {
  readonly fate: Fate;
  readonly expires: boolean;
  /** Time of the first reply that showed the key missing. */
  goneMs: number;
}

export class Ledger {
  readonly #calls = new Map<string, KeyCall[]>();
  readonly #queues = new Map<string, Queue>();
  readonly #aborts: { readonly key: string; readonly fromMs: number; readonly toMs: number }[] = [];
  readonly written = new Map<string, Written>();
  readonly counts = {
    done: 0,
    refused: 0,
    unknown: 0,
    undone: 0,
    popped: 0,
    'seen expired': 0,
    linearizable: 0,
    undecided: 0,
  };

  /** Notes an operation on the key `args[1]`. */
  call(args: readonly string[], fate: Fate, reply: Answer, calledMs: number, nowMs: number): void {
    this.counts[fate]++;
    if (fate === 'refused' || (fate === 'unknown' && args[0] === 'GET')) return;
    const calls = this.#calls.get(args[1]!) ?? [];
    const isDone = fate === 'done';
    calls.push({ args, calledMs, reply: isDone ? reply : undefined, returnedMs: isDone ? nowMs : Infinity });
    this.#calls.set(args[1]!, calls);
  }

  /** Notes a write that must fail half way. */
  failed(tag: string, fate: Fate, reply: Answer): void {
    if (fate !== 'done') return;
    if (!String(reply).startsWith('-'))
      throw new Violation('whole', `a write of ${tag} that must fail gave ${String(reply)}`);
    this.counts.undone++;
  }

  /** Notes an EXEC that got nil, with the time from its WATCH to its reply. */
  aborted(key: string, fromMs: number, toMs: number): void {
    this.#aborts.push({ key, fromMs, toMs });
  }

  /** Returns the value of both counters in a reply. */
  pair(tag: string, reply: Answer): Answer {
    const [x = null, y] = Array.isArray(reply) ? (reply as readonly Answer[]) : [];
    if (x !== y) throw new Violation('whole', `the counters of ${tag} are ${JSON.stringify(reply)}`);
    return x;
  }

  #queue(key: string): Queue {
    const queue = this.#queues.get(key) ?? { pushed: new Map(), seen: new Set(), unknownPops: 0 };
    this.#queues.set(key, queue);
    return queue;
  }

  pushed(key: string, element: string, fate: Fate): void {
    this.counts[fate]++;
    this.#queue(key).pushed.set(element, fate);
  }

  popLost(key: string): void {
    this.#queue(key).unknownPops++;
  }

  /** Notes an element that was popped, or that is in the queue at the end. */
  found(key: string, element: string): void {
    const { seen } = this.#queue(key);
    if (element === UNDONE) throw new Violation('whole', `${key} has an element of a script that failed`);
    if (seen.has(element)) throw new Violation('once', `${key} has given ${element} twice`);
    seen.add(element);
    this.counts.popped++;
  }

  /** Notes a read of a key that is written once. It began after the write had ended. */
  noteRead(key: string, isThere: boolean, calledMs: number, nowMs: number): void {
    const written = this.written.get(key)!;
    if (isThere && written.fate === 'refused') throw new Violation('once', `${key} was refused, and exists`);
    if (written.fate !== 'done') return;
    if (isThere && calledMs > written.goneMs) throw new Violation('expiry', `${key} had expired, and is back`);
    if (isThere) return;
    if (!written.expires) throw new Violation('once', `${key} was acknowledged, and is missing`);
    if (written.goneMs === Infinity) this.counts['seen expired']++;
    written.goneMs = Math.min(written.goneMs, nowMs);
  }

  /** Without `isAllRead`, elements that no client has seen may still be in their queues. */
  check(isAllRead = true): void {
    for (const [key, { pushed, seen, unknownPops }] of this.#queues) {
      const wrong = [...seen].find((element) => pushed.get(element) === 'refused');
      if (wrong !== undefined) throw new Violation('once', `${wrong} was refused, and was in ${key}`);
      const missing = [...pushed].flatMap(([element, fate]) => (fate === 'done' && !seen.has(element) ? element : []));
      if (isAllRead && missing.length > unknownPops)
        throw new Violation('once', `${key} has lost ${missing.join()}, with ${unknownPops} unanswered pops`);
    }
    for (const { key, fromMs, toMs } of this.#aborts) {
      const isBeside = ({ args, calledMs, returnedMs }: KeyCall): boolean =>
        args[0] !== 'GET' && calledMs <= toMs && returnedMs >= fromMs;
      if (this.#calls.get(key)?.some(isBeside) !== true)
        throw new Violation('WATCH', `an EXEC got nil at ${toMs}, but nobody has written ${key} since ${fromMs}`);
    }
    for (const [key, calls] of this.#calls) {
      const verdict = judge(stringModel, calls, JUDGE_STEPS_MAX);
      if (verdict === 'not linearizable')
        throw new Violation('history', `the answers about ${key} fit no order of its operations`);
      this.counts[verdict]++;
    }
  }
}
