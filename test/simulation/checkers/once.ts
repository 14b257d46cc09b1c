// Makes and checks the commands with HOLDFAST ONCE. Each adds its own amount to one counter, and is sent again by other
// sessions, so that copies meet crashes, snapshots and the end of their retention.
//
// Rules:
// - Only the first copy in the log changes the counter. Reads of the counter are checked against that, as of any key.
// - A later copy gets the first one's reply. It is refused only if its id is older than the retention.
import type { Prng } from '../../../src/base/prng.ts';
import { Violation } from '../trace.ts';
import type { Model, Plain } from './model.ts';

export const ONCE_KEY = 'once';
const RECENT_MAX = 30;

interface Sent {
  readonly args: string[];
  /** Sessions that have sent it. Within a session each record must be unique. */
  readonly sessions: Set<string>;
}

export class OnceChecker {
  readonly #model: Model;
  readonly #sent: Sent[] = [];
  readonly #replies = new Map<string, Plain | undefined>();
  readonly counts = { 'once applied': 0, 'once repeated': 0, 'once expired': 0 };

  constructor(model: Model) {
    this.#model = model;
  }

  /** Returns a recent command that this session has not sent, or a new one. */
  next(session: string, prng: Prng): string[] {
    const others = this.#sent.slice(-RECENT_MAX).filter(({ sessions }) => !sessions.has(session));
    const sent = others.length > 0 && prng.chance(0.6) ? prng.pick(others) : this.#another();
    sent.sessions.add(session);
    return sent.args;
  }

  #another(): Sent {
    const amount = String(this.#sent.length + 1);
    const id = `${this.#model.timeMs(this.#model.position)}-${amount}`;
    const sent = { args: ['HOLDFAST', 'ONCE', id, 'INCRBY', ONCE_KEY, amount], sessions: new Set<string>() };
    this.#sent.push(sent);
    return sent;
  }

  /** Checks the reply to a committed record with this id and inner command. */
  applied(id: string, args: readonly string[], reply: Plain, retentionMs: number): void {
    const model = this.#model;
    let expected: Plain | undefined;
    if (parseInt(id) < model.timeMs(model.position) - retentionMs) {
      this.counts['once expired']++;
      if (typeof reply === 'string' && reply.startsWith('-IDEXPIRED')) return;
      expected = '-IDEXPIRED';
    } else {
      const isRepeated = this.#replies.has(id);
      this.counts[isRepeated ? 'once repeated' : 'once applied']++;
      if (!isRepeated) this.#replies.set(id, model.run(args));
      expected = this.#replies.get(id);
    }
    if (reply !== expected)
      throw new Violation('once', `id ${id} answered ${JSON.stringify(reply)}, not ${JSON.stringify(expected)}`);
  }
}
