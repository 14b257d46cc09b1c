// Asks the target of an import whether it takes a large value in parts, which stay hidden until the last command. A
// target that is too old, or a user without the right, gets the commands of the value's type instead.
import { randomBytes } from 'node:crypto';
import { isReply } from '../../base/refusals/frozen-replies.ts';
import { errorOf, type Arg } from '../../client/resp-client.ts';
import { copyOf } from '../../commands/parts/part.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import { isLarge, keyAt, wholeKeyCommands } from '../../server/replicas/whole-keys.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';

export class KeyCommands {
  readonly #keyspace: Keyspace;
  readonly #ask: (args: readonly Arg[]) => Promise<RespValue>;
  readonly #isShared: boolean;
  readonly #id = randomBytes(16).toString('hex');
  /** Last key that was sent in parts. */
  #key: Uint8Array | undefined;

  /**
   * `ask` sends a command to the target, behind all earlier ones. `readers`: the number of callers that take commands
   * from this keyspace in turns.
   */
  constructor(keyspace: Keyspace, ask: (args: readonly Arg[]) => Promise<RespValue>, readers: number) {
    this.#isShared = readers > 1;
    this.#keyspace = keyspace;
    this.#ask = ask;
  }

  /** Returns the commands that create the key. */
  async of(h: Handle): Promise<Iterable<readonly Arg[]>> {
    const keyspace = this.#keyspace;
    const isInParts = isLarge(keyspace, h) && (await this.#mayCut(copyOf(keyspace.keySpan(h))));
    const commands = wholeKeyCommands(keyspace, keyAt(keyspace, h), {
      kind: 'import',
      id: isInParts ? this.#id : undefined,
    });
    // Only parts can pause: the hashes of a keyspace share one cursor, which another caller may move meanwhile.
    return isInParts || !this.#isShared ? commands : [...commands];
  }

  async #mayCut(key: Uint8Array): Promise<boolean> {
    // Another id, since parts of the last key may still wait in the caller's batch.
    if (!isReply(errorOf(await this.#installNothing(key, `${this.#id}-probe`)), ['parts-missing'])) return false;
    this.#key = key;
    return true;
  }

  /** Frees the parts of a value that the target has refused half-way, so that another try has room. */
  async abandon(): Promise<void> {
    if (this.#key !== undefined) await this.#installNothing(this.#key, this.#id);
  }

  #installNothing(key: Uint8Array, id: string): Promise<RespValue> {
    return this.#ask(['HOLDFAST', 'INSTALL', key, id, -1, -1]);
  }
}
