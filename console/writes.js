// Sends the key browser's changes to the node (src/server/console/key-write.ts), and asks which the user may make.
import { ask, kindly, query, refusal, Refused, TooLarge, Unknown, Unreachable } from './api.js';
import { confirmed, toast } from './dom.js';

/** @typedef {import('./changes.js').Change} Change */

/** Longest wait for a write. It outlasts a change of leader, after which the node knows the outcome. */
const WRITE_MS_MAX = 30_000;
const REPEAT = 'Press the same button again without leaving this key: the write counts once.';
const REPEATED = 'If your earlier attempt did that, the key may have changed since.';
const BUSY = 'Other clients write to this key too often to check that it is still as shown.';

/** The precondition of a write does not hold. */
export class Changed extends Refused {
  /** @param {string} message @param {any} now the reply that its read gives instead */
  constructor(message, now) {
    super(message);
    this.now = now;
  }
}

/**
 * Returns the names of those that the user has the rights to.
 * @param {number} db @param {Record<string, Pick<Change, 'commands' | 'seen'>>} changes @returns {Promise<Set<string>>}
 */
export async function allowedOf(db, changes) {
  const { allowed } = await query('may', { db, writes: Object.values(changes) });
  return new Set(Object.keys(changes).filter((_, i) => allowed[i]));
}

export class Writer {
  #db;
  /**
   * The writes whose outcome is unknown, by their text. If the user repeats one, it gets the same id and so counts once.
   * @type {Map<string, { id: string | undefined, accumulates: boolean }>}
   */
  #doubted = new Map();

  /** @param {number} db */
  constructor(db) {
    this.#db = db;
  }

  /**
   * Makes a change, tells the user, and returns the replies. Throws unless the change was made.
   * @param {Change} change @returns {Promise<any[]>}
   */
  async write(change) {
    const { accumulates = false, commands, seen, said, whyNot } = change;
    const text = JSON.stringify([commands, seen?.reply]);
    const earlier = this.#doubted.get(text);
    const nothing = earlier === undefined ? 'Nothing was written.' : 'Your earlier attempt may have been written.';
    const id = earlier === undefined ? await newId() : earlier.id;
    // This write may undo an earlier one, which the user then wants again. An idempotent one is safe with a new id.
    for (const [other, doubt] of this.#doubted) if (!doubt.accumulates) this.#doubted.delete(other);
    this.#doubted.set(text, { id, accumulates });
    const advice = id === undefined ? undefined : REPEAT;
    const answer = await ask('write', { db: this.#db, id, commands, seen }, WRITE_MS_MAX).catch((error) => {
      if (error instanceof TooLarge) return { outcome: 'refused', error: 'This value is too large for the console.' };
      throw error instanceof Unknown ? new Unknown(error.why, advice) : error;
    });
    if (answer.outcome === 'unknown')
      throw new Unknown(
        answer.error.replace(/^(UNCERTAIN|DONE) /, ''),
        answer.error.startsWith('DONE') ? undefined : advice,
      );
    // A refused repetition says nothing about the attempt before it. After a change, the same commands mean another
    // write, such as the removal of the element that has moved to this index. An expired id can't help any more.
    const isOver = ['ran', 'changed'].includes(answer.outcome) || answer.error?.startsWith('IDEXPIRED');
    if (isOver || earlier === undefined) this.#doubted.delete(text);
    switch (answer.outcome) {
      case 'ran': {
        const failed = answer.replies.find((/** @type {any} */ reply) => reply?.error !== undefined);
        if (failed !== undefined && commands.length === 1) throw new Refused(`${reasonOf(failed.error)} ${nothing}`);
        if (failed !== undefined) throw refusal(failed.error);
        const [first] = answer.replies;
        if (whyNot !== undefined && (first === 0 || first === null)) throw new Refused(`${whyNot} ${nothing}`);
        toast(earlier?.id === undefined ? said(answer.replies) : `${said(answer.replies)} ${REPEATED}`);
        return answer.replies;
      }
      case 'changed': {
        // The earlier attempt itself may be the change.
        const what = earlier === undefined ? seen?.failure(answer.now) : 'The value has changed.';
        throw new Changed(`${what} ${nothing}`, answer.now);
      }
      case 'busy':
        if (seen?.isOptional && (await confirmed('Write without a check?', BUSY, 'Write')))
          return this.write({ ...change, seen: undefined });
        throw new Refused(`${BUSY} ${nothing}`);
      default:
        throw new Refused(`${reasonOf(answer.error)} ${nothing}`);
    }
  }
}

/**
 * Fetches the id of a write, if the user may use one. An id is valid only for `once-retention` from the time in it, so
 * it needs the node's clock of this moment. The page needs it before the write, whose reply may get lost.
 * @returns {Promise<string | undefined>}
 */
async function newId() {
  const { id } = await ask('write-id').catch((error) => {
    throw error instanceof Unreachable ? new Unreachable(`${error.message} Nothing was written.`) : error;
  });
  return id;
}

/** @param {string} error */
function reasonOf(error) {
  if (error.startsWith('CROSSSLOT')) return 'Both names must be in the same slot: give them the same {hash tag}.';
  return kindly(error).replace(/\.?$/, '.');
}
