// Chooses the commands by which an import creates a key. A large value goes in parts, which stay hidden until the last
// command, unless the target is too old for that or the user may not send them.
import { randomBytes } from 'node:crypto';
import { PARTS_MISSING } from '../../commands/parts/commands.ts';
import { copyOf } from '../../commands/parts/part.ts';
import { errorOf, type Word } from '../../node/resp-client.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import { commandsInParts, commandsOfKey, isLarge } from '../../server/replicas/whole-keys.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';

export class KeyCommands {
  readonly #keyspace: Keyspace;
  readonly #ask: (words: readonly Word[]) => Promise<RespValue>;
  readonly #id = randomBytes(16).toString('hex');
  /** Last key that was sent in parts. */
  #key: Uint8Array | undefined;

  /** `ask` sends a command to the target, behind all earlier ones. */
  constructor(keyspace: Keyspace, ask: (words: readonly Word[]) => Promise<RespValue>) {
    this.#keyspace = keyspace;
    this.#ask = ask;
  }

  async of(h: Handle): Promise<Iterable<readonly Word[]>> {
    const keyspace = this.#keyspace;
    if (!isLarge(keyspace, h)) return commandsOfKey(keyspace, h);
    const key = copyOf(keyspace.keySpan(h));
    // Another id, since parts of the last key may still wait in the caller's batch.
    if (errorOf(await this.#installNothing(key, `${this.#id}-probe`)) !== PARTS_MISSING)
      return commandsOfKey(keyspace, h);
    this.#key = key;
    return commandsInParts(keyspace, h, this.#id);
  }

  /** Frees the parts of a value that the target has refused half-way, so that another try has room. */
  async abandon(): Promise<void> {
    if (this.#key !== undefined) await this.#installNothing(this.#key, this.#id);
  }

  #installNothing(key: Uint8Array, id: string): Promise<RespValue> {
    return this.#ask(['HOLDFAST', 'INSTALL', key, id, -1, -1]);
  }
}
