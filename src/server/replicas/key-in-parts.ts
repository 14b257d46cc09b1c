// Cuts a large key into the commands that create it in another cluster, one part at a time, while clients change it.
//
// What must hold: the commands create the key as it was when this was made. So its later changes must follow the last.
import type { OpenSpill } from '../../base/interfaces/spill-file.ts';
import { MiB } from '../../base/limits.ts';
import type { Arg } from '../../commands/effects/effects.ts';
import { PAUSE } from '../../commands/parts/part.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { PinnedKey } from '../../store/rdb/pinned-key.ts';
import { type HoldfastReceiver, type NamedKey, partCommands, trailerCommands } from './whole-keys.ts';

/** Size of a slice of the check: a few milliseconds, since each slice may cost a round trip. */
const CHECK_BYTES = MiB;

type ArgList = readonly Arg[];

export class KeyInParts {
  readonly #pinned: PinnedKey;
  readonly #commands: Iterator<ArgList, void>;

  /** The key must be one that `goesInParts`. */
  constructor(keyspace: Keyspace, { name, handle }: NamedKey, to: HoldfastReceiver, openSpill: OpenSpill | undefined) {
    this.#pinned = new PinnedKey(keyspace, handle, openSpill);
    this.#commands = this.#cut(keyspace, { name, handle: this.#pinned.read((h) => h) }, to);
  }

  *#cut(keyspace: Keyspace, key: NamedKey, to: HoldfastReceiver): Generator<ArgList, void> {
    const install = yield* partCommands(keyspace, key, to.id, to.partBytes);
    for (const slices = this.#pinned.check(key.handle, CHECK_BYTES); slices.next().done !== true;) yield PAUSE;
    yield install;
    yield* trailerCommands(keyspace, key.handle);
  }

  /** Works for a few milliseconds. Returns the next command, or PAUSE if there is none yet; undefined at the end. */
  next(): ArgList | undefined {
    const next = this.#pinned.read(() => this.#commands.next());
    if (next.done !== true) return next.value;
    this.close();
    return undefined;
  }

  close(): void {
    this.#pinned.close();
  }
}
