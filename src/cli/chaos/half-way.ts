// Sends scripts and transactions that may fail after a write. A server that undoes them must leave no half.
import type { Caller, Outcome } from './client.ts';
import { ask, insist, type Notes } from './workload.ts';

type Command = readonly string[];

const PROBE_ERROR = 'only a probe';
const PROBE = `
redis.call('SET', KEYS[1], 1)
error('${PROBE_ERROR}')`;

export class HalfWay {
  readonly #notes: Notes;
  readonly #workload: string;
  readonly #expected: string;
  /** True once the server has said that it undoes a failed script. Redis does not, nor does Holdfast 0.17. */
  isUndone = false;

  /** `expected`: part of the error by which the workload's own commands fail. */
  constructor(notes: Notes, workload: string, expected: string) {
    this.#notes = notes;
    this.#workload = workload;
    this.#expected = expected;
  }

  /** Goes by what the server says, not by what it does: an undo that is broken must not turn the checks off. */
  async probe(client: Caller): Promise<void> {
    const key = `{${this.#workload}}:probe`;
    const { reply } = await insist(
      this.#notes,
      this.#workload,
      expecting(client, PROBE_ERROR),
      'EVAL',
      PROBE,
      '1',
      key,
    );
    this.isUndone = String(reply).includes('undone');
  }

  /** Returns whether the outcome is the expected error. */
  hasFailed(outcome: Outcome | undefined): boolean {
    return typeof outcome?.reply === 'string' && outcome.reply.includes(this.#expected);
  }

  script(client: Caller, command: Command): Promise<Outcome | undefined> {
    return ask(this.#notes, this.#workload, expecting(client, this.#expected), ...command); // at most 10: a workload's own
  }

  /** Runs the commands by HOLDFAST ATOMIC EXEC. Undefined: that was not sent. */
  transaction(client: Caller, commands: readonly Command[]): Promise<Outcome | undefined> {
    return client.onOneConnection(async (one) => {
      for (const command of [['MULTI'], ...commands]) {
        const queued = await ask(this.#notes, this.#workload, one, ...command); // at most 10: a workload's own
        if (queued?.kind !== 'answered') return undefined;
      }
      return ask(this.#notes, this.#workload, expecting(one, this.#expected), 'HOLDFAST', 'ATOMIC', 'EXEC');
    });
  }
}

/** Returns a client for which an error with this text is an answer. */
function expecting(client: Pick<Caller, 'id' | 'call'>, text: string): Pick<Caller, 'id' | 'call'> {
  return {
    id: client.id,
    async call(...args) {
      const outcome = await client.call(...args); // at most 10: a workload's own
      if (outcome?.error?.includes(text) !== true) return outcome;
      return { ...outcome, kind: 'answered', reply: outcome.error, error: undefined };
    },
  };
}
