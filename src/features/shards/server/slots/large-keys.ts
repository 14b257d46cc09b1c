// Sends the large keys of slots that move: each once in parts, and then the effects of its writes. The receiver applies
// both to a staged database, and installs the keys when the slots are closed.
//
// What must hold:
// - After all commands so far, also those that are yet to be cut, the receiver's staged database has exactly the keys
//   in `#staged`, as they are here.
// - A value is cut at most twice while its slot is open, so a key that is replaced all the time cannot hold up a move.
import { ITEM_BYTES } from '../../../../base/held-bytes.ts';
import type { OpenSpill } from '../../../../base/interfaces/spill-file.ts';
import { MiB } from '../../../../base/limits.ts';
import type { ChangedKey } from '../../../../commands/effects/changed-keys.ts';
import { Audience, type Effects } from '../../../../commands/effects/effects.ts';
import { PAUSE } from '../../../../commands/parts/part.ts';
import { commandFrame } from '../../../../resp/frame.ts';
import type { EffectListener } from '../../../../server/effects/effect-stream.ts';
import { KeyInParts } from '../../../../server/replicas/key-in-parts.ts';
import { cutMs, goesInParts, wholeKeyCommands } from '../../../../server/replicas/whole-keys.ts';
import type { Keyspace } from '../../../../store/keyspace/keyspace.ts';

/** Most memory of effects that wait for the receiver. A key whose effect has no room is cut again. */
const EFFECT_BYTES_MAX = 256 * MiB;
const OPEN_CUTS_MAX = 2;

interface Waiting {
  readonly frame: Uint8Array;
  readonly isEffect: boolean;
}

export interface LargeKeysOwner {
  /** Takes a key that the receiver no longer has. */
  dropped(name: string): void;
  failed(thrown: unknown): void;
  readonly openSpill: OpenSpill | undefined;
}

export class LargeKeys implements EffectListener {
  readonly audience = Audience.holdfast;
  readonly commandBytesMax = EFFECT_BYTES_MAX;
  readonly #keyspace: Keyspace;
  readonly #stepBytes: number;
  readonly #owner: LargeKeysOwner;
  /** Names are latin1. */
  readonly #staged = new Set<string>();
  readonly #cuts = new Map<string, number>();
  /** Keys that the next `take` cuts, and their memory. */
  readonly #chosen = new Set<string>();
  #chosenBytes = 0;
  /** Commands for the receiver, from `#next` on. */
  #waiting: Array<Waiting | KeyInParts | undefined> = [];
  #next = 0;
  #effectBytes = 0;
  #partBytes = 0;
  /** Keys in `#waiting` that are yet to be cut. */
  readonly #pinned = new Set<KeyInParts>();
  /** Fewest bytes that have waited since the last cut. */
  #leastBytes = Infinity;
  /** True while parts are to be sent, or if the last `take` has left fewer effects waiting than ever since. */
  isGaining = false;

  constructor(keyspace: Keyspace, stepBytes: number, owner: LargeKeysOwner) {
    this.#keyspace = keyspace;
    this.#stepBytes = stepBytes;
    this.#owner = owner;
  }

  /** Returns whether the key's changes reach the receiver from here. */
  has(name: string): boolean {
    return this.#staged.has(name) || this.#chosen.has(name);
  }

  get hasStaged(): boolean {
    return this.#staged.size > 0;
  }

  get isIdle(): boolean {
    return this.#next === this.#waiting.length && this.#chosen.size === 0;
  }

  /** False while enough is cut or chosen: effects wait until their key is sent. */
  get hasRoom(): boolean {
    return this.#pinned.size === 0 && this.#partBytes + this.#chosenBytes <= this.#stepBytes;
  }

  /** Longest time that the next `take` may need. */
  get nextTakeMs(): number {
    return cutMs(this.#chosenBytes);
  }

  mustWaitForClose(name: string): boolean {
    return (this.#cuts.get(name) ?? 0) >= OPEN_CUTS_MAX;
  }

  choose(name: string, bytes: number): void {
    this.#chosen.add(name);
    this.#chosenBytes += bytes;
    // Clients can create small keys without end, so those must count as steps that are late.
    if (bytes > this.#stepBytes) this.isGaining = true;
  }

  /** Returns the commands for the next step, which may be none. */
  take(): Uint8Array {
    for (const name of this.#chosen) this.#cut(name);
    this.#chosen.clear();
    this.#chosenBytes = 0;
    const frames: Uint8Array[] = [];
    const hasWork = this.#next < this.#waiting.length;
    for (let bytes = 0; bytes < this.#stepBytes && this.#next < this.#waiting.length;) {
      const frame = this.#nextFrame();
      if (frame === undefined) break;
      frames.push(frame);
      bytes += frame.length;
    }
    if (2 * this.#next >= this.#waiting.length) [this.#waiting, this.#next] = [this.#waiting.slice(this.#next), 0];
    const leftBytes = this.#effectBytes + this.#partBytes;
    const hasParts = this.#partBytes > 0 || this.#pinned.size > 0;
    this.isGaining = hasWork && (hasParts || leftBytes < this.#leastBytes);
    this.#leastBytes = hasParts ? Infinity : Math.min(this.#leastBytes, leftBytes);
    return Buffer.concat(frames);
  }

  /** Returns undefined if the step has done enough work without a frame, and an empty one at the end of a key. */
  #nextFrame(): Uint8Array | undefined {
    const waiting = this.#waiting[this.#next]!;
    const args = waiting instanceof KeyInParts ? waiting.next() : undefined;
    if (args !== undefined) return args === PAUSE ? undefined : commandFrame(args);
    this.#waiting[this.#next++] = undefined;
    if (waiting instanceof KeyInParts) {
      this.#pinned.delete(waiting);
      return new Uint8Array(0);
    }
    if (waiting.isEffect) this.#effectBytes -= waiting.frame.length;
    else this.#partBytes -= waiting.frame.length;
    return waiting.frame;
  }

  /** Releases the keys that are not sent yet. */
  close(): void {
    for (const parts of this.#pinned) parts.close();
  }

  #cut(name: string): void {
    const key = Buffer.from(name, 'latin1');
    const h = this.#keyspace.database(0).find(key, 0, key.length);
    if (h === 0) return this.#owner.dropped(name);
    const partBytes = Math.ceil(this.#stepBytes / 2);
    const to = { kind: 'holdfast', id: 'move', partBytes } as const;
    if (goesInParts(this.#keyspace, h, to)) {
      const parts = new KeyInParts(this.#keyspace, { name: key, handle: h }, to, this.#owner.openSpill);
      this.#pinned.add(parts);
      this.#waiting.push(parts);
    } else
      for (const args of wholeKeyCommands(this.#keyspace, { name: key, handle: h }, to)) {
        const frame = commandFrame(args);
        this.#waiting.push({ frame, isEffect: false });
        this.#partBytes += frame.length;
      }
    this.#staged.add(name);
    this.#cuts.set(name, (this.#cuts.get(name) ?? 0) + 1);
  }

  // --- EffectListener

  save(): () => void {
    const [length, effectBytes] = [this.#waiting.length, this.#effectBytes];
    return () => {
      this.#waiting.length = length;
      this.#effectBytes = effectBytes;
    };
  }

  onEffects(effects: Effects): void {
    if (this.#staged.size === 0) return;
    const { journal } = this.#keyspace;
    const isStaged = ({ name }: ChangedKey): boolean => this.#staged.has(name);
    // A whole key is not cut here, since apply waits for this.
    const drop = ({ name }: ChangedKey): void => {
      if (!this.#staged.delete(name)) return;
      if (journal.isOpen) journal.onUndo(() => this.#staged.add(name));
      this.#addEffect(commandFrame(['DEL', name]));
      this.#owner.dropped(name);
    };
    const heldBytes = this.#effectBytes + ITEM_BYTES * (this.#waiting.length - this.#next);
    if (heldBytes > EFFECT_BYTES_MAX) effects.keys.all.forEach(drop);
    // A command that is about as large as its value, such as SET, must go in parts too.
    for (const { key, start, end } of effects.commands.slice(0, effects.count))
      if (key?.handle && end - start > Math.max(this.#stepBytes, this.#keyspace.memoryUsage(key.handle) / 2)) drop(key);
    effects.propagate(
      Audience.holdfast,
      {
        // Writes without a key change functions, which do not move, or databases, which ends the attempt.
        command: (_db, { bytes }, start, end) => {
          if (effects.keys.all.length > 0) this.#addEffect(Buffer.from(bytes.subarray(start, end)));
        },
        whole: drop,
      },
      isStaged,
    );
  }

  #addEffect(frame: Uint8Array): void {
    this.#waiting.push({ frame, isEffect: true });
    this.#effectBytes += frame.length;
  }

  failed(thrown: unknown): void {
    this.#owner.failed(thrown);
  }
}
