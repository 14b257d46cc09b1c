// Popped elements that the machine keeps until their reply is confirmed (`reliable-pops`): machine state. Records of
// the kind `pops` confirm or return them (src/engine/machine/pop-records.ts), and src/server/pops writes those.
//
// What must hold:
// - A client's pop that the setting covers (coverage.ts) is kept in the record that applies it, unless it runs in a
//   script, a transaction or with an id. So is a script that amounts to a pop (script-pop.ts). It then ends exactly
//   once: confirmed, returned, or dropped together with its database.
// - A covered move is kept like a pop, although its element is in the destination meanwhile. It returns only from there.
// - Any other blocking pop is kept if it has waited, and a record of another process serves it: a wake. Its client's
//   node may have been silent for a while. A wake returns only if its client cannot get it (src/server/pops/grants.ts).
// - Keys leave this cluster only after `drains` has found none of their pops kept. No other cluster knows of them.
import { compareBytes } from '../../base/bytes.ts';
import { crc32 } from '../../base/crc32.ts';
import { ITEM_BYTES } from '../../base/held-bytes.ts';
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import { SlotSet } from '../../base/slot-set.ts';
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import type { KeyChanges } from '../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { ByteSpan, Handle } from '../../store/keyspace/types.ts';
import { keySlot } from '../cluster/slots.ts';
import type { MachinePart, PartSource, SavedParts } from '../machine-part.ts';
import type { CommandDeclaration } from '../declaration.ts';
import { Coverage } from './coverage.ts';
import { ElementPacker, type PutBackCommand } from './elements.ts';
import { elementsOf, type Hold, type KeptPop, type PopId, idTextOf, isWake, loadPops, savePops } from './saved.ts';

/** Log time for which a hold lasts unless it is renewed, so that it ends when its move or switchover has died. */
export const HOLD_MS = 3000;
/** Memory of a kept pop besides its buffers, with what its client's node notes about it. */
const POP_BYTES = 400;

const bytesOf = ({ key, blocks }: KeptPop): number =>
  blocks.reduce((sum, block) => sum + block.length + ITEM_BYTES, POP_BYTES + key.length + ITEM_BYTES);

const slotOf = ({ key }: KeptPop): number => keySlot(key, 0, key.length);

/** Way in which a kept pop ends. It is dropped with its database, or when its cluster takes no more writes. */
export type PopEnd = 'confirmed' | 'returned' | 'dropped';

export interface KeysAndPops {
  readonly keyspace: Keyspace;
  readonly keptPops: KeptPops | undefined;
}

/** Returns whether a database has a key, or a kept pop that may bring one back. */
export function hasKeysIn({ keptPops, keyspace }: KeysAndPops, db: number): boolean {
  if (keyspace.database(db).size > 0) return true;
  for (const pop of keptPops ?? []) if (pop.db === db) return true;
  return false;
}

/** Machine state that decides which pops are kept. */
interface PopSettings {
  readonly settings: Pick<ReplicatedSettings, 'reliable-pops'>;
  readonly old: Old;
}

export class KeptPops implements Iterable<KeptPop>, KeyChanges, MachinePart {
  readonly #machine: PopSettings;
  /** Pops by `idTextOf`, in the order of their apply. */
  readonly #all = new Map<string, KeptPop>();
  #coverage: Coverage | undefined;
  #keyspace: Keyspace | undefined;
  readonly #packer = new ElementPacker();
  #lastKey: Uint8Array = new Uint8Array(0);
  #nextRank = 0;
  /** Set while the covered pops of these slots' keys wait, so that the kept ones run out. */
  hold: Hold | undefined;
  /** Called inside a record when held keys may serve their waiting clients again. */
  readonly #released: () => void;
  /** Command that is being applied, if its pop may be kept. Set by the machine. */
  popper: PopId | undefined;
  /** Term of the entry, if the waiter that is being served would make a wake; otherwise 0. */
  wakeTerm = 0;
  bytes = 0;
  /** Elements that this process has seen return, and fail to. Apply does not depend on them. */
  returnedElements = 0;
  lostElements = 0;
  /** Elements that the last record of the kind `pops` has tried to return. An earlier one may have taken its pops. */
  lastReturnElements = 0;
  /** Called inside apply with the number of elements that `lose` drops. It must not influence the state. */
  onLoss: ((elements: number) => void) | undefined;
  /** Called with each wake that is no longer kept. It must not influence the state. */
  onWakeEnd: ((pop: KeptPop, end: PopEnd) => void) | undefined;

  constructor(machine: PopSettings, released: () => void) {
    this.#machine = machine;
    this.#released = released;
  }

  get size(): number {
    return this.#all.size;
  }

  [Symbol.iterator](): Iterator<KeptPop> {
    return this.#all.values();
  }

  find(idText: string): KeptPop | undefined {
    return this.#all.get(idText);
  }

  /** Sets the keyspace whose flushes drop pops. It reports changes only while one is kept. */
  watch(keyspace: Keyspace | undefined): void {
    if (keyspace === this.#keyspace) return;
    this.#keyspace?.listen(this, false);
    this.#keyspace = keyspace;
    if (this.#all.size > 0) keyspace?.listen(this, true);
  }

  get coverage(): Coverage {
    const { old, settings } = this.#machine;
    const setting = settings['reliable-pops'];
    if (this.#coverage?.setting !== setting || this.#coverage.old !== old) this.#coverage = new Coverage(setting, old);
    return this.#coverage;
  }

  // --- Pops

  /** Notes the waiter that is served next. A record of its own process shows that this was not silent before. */
  serves(waiter: PopId, record: PopId, term: number): void {
    this.popper = waiter;
    this.wakeTerm = waiter.node === record.node && waiter.boot === record.boot ? 0 : term;
  }

  /** Returns whether the running command's pop of this key will be kept. */
  wants(args: Args, key: Handle, command: CommandDeclaration | undefined): boolean {
    if (this.popper === undefined) return false;
    const { bytes, start, end } = this.#keyspace!.keySpan(key);
    return this.coverage.ofPop(command, args, bytes, start, end);
  }

  /** Returns whether the running script may be kept as a pop. Its keys are the arguments [first, end). */
  mayWantScript(args: Args, first: number, end: number): boolean {
    if (this.popper === undefined) return false;
    const { coverage } = this;
    for (let i = first; i < end; i++) if (coverage.mayBeOfScript(args, i)) return true;
    return false;
  }

  /** Returns the receiver of a wanted pop's elements. `popOf` must follow before the key changes. */
  pack(): ElementPacker {
    return this.#packer.clear();
  }

  /** Returns the pop of what the receiver has got. It is kept only by `add`. */
  popOf(db: number, handle: Handle, by: PutBackCommand, elements: number, wakeTerm = 0): KeptPop {
    const { node, boot, session, sequence } = this.popper!;
    const { bytes, start, end } = this.#keyspace!.keySpan(handle);
    // Most pops come from the same key as the one before.
    if (compareBytes(this.#lastKey, 0, this.#lastKey.length, bytes, start, end) !== 0)
      this.#lastKey = this.#packer.copy(bytes, start, end);
    return {
      node,
      boot,
      session,
      sequence,
      idText: idTextOf(this.popper!),
      rank: 0,
      db,
      key: this.#lastKey,
      deadlineMs: this.#keyspace!.expiryMs(handle),
      by,
      elements,
      blocks: this.#packer.take(),
      wakeTerm,
      isMove: false,
    };
  }

  add(pop: KeptPop): void {
    // A connection's numbers repeat after 2^32 writes, long after the first reply has arrived.
    this.remove(this.#all.get(pop.idText));
    pop.rank = this.#nextRank++;
    this.#all.set(pop.idText, pop);
    this.bytes += bytesOf(pop);
    if (this.#all.size === 1) this.#keyspace?.listen(this, true);
  }

  remove(pop: KeptPop | undefined, end: PopEnd = 'dropped'): void {
    if (pop === undefined || !this.#all.delete(pop.idText)) return;
    this.bytes -= bytesOf(pop);
    if (this.#all.size === 0) this.#keyspace?.listen(this, false);
    if (isWake(pop)) this.onWakeEnd?.(pop, end);
  }

  #clear(): void {
    for (const pop of this) this.remove(pop);
    this.hold = undefined;
  }

  /** Drops all pops of a cluster that takes no more writes. The clients of wakes then get their elements. */
  lose(): void {
    const lost = elementsOf([...this].filter((pop) => !isWake(pop)));
    this.lostElements += lost;
    if (lost > 0) this.onLoss?.(lost);
    this.#clear();
  }

  // --- Holds

  hasIn(slots: SlotSet): boolean {
    for (const pop of this) if (slots.has(slotOf(pop))) return true;
    return false;
  }

  /** Returns true if no pop of these slots is kept. Otherwise holds back new ones, and the caller must ask again. */
  drains(logTimeMs: number, slots = SlotSet.ALL): boolean {
    if (!this.hasIn(slots)) return true;
    if (this.hold !== undefined && this.hold.slots.text !== slots.text) this.#released();
    this.hold = { slots, untilMs: logTimeMs + HOLD_MS };
    return false;
  }

  /** Returns whether covered pops of this key should wait. One that runs all the same is kept like any other. */
  holds(bytes: Uint8Array, start: number, end: number): boolean {
    return this.hold?.slots.has(keySlot(bytes, start, end)) === true;
  }

  /** Returns whether the commands that wait for this key should go on waiting, since their pops might be kept. */
  holdsWaiters({ bytes, start, end }: ByteSpan): boolean {
    if (!this.holds(bytes, start, end)) return false;
    return !this.#machine.old.wakesAreNotKept || this.coverage.hasPatternFor(bytes, start, end);
  }

  /** Ends a hold that has run out. Must run inside a record, which then serves the waiting clients. */
  endOldHold(logTimeMs: number): void {
    if (this.hold === undefined || logTimeMs < this.hold.untilMs) return;
    this.hold = undefined;
    this.#released();
  }

  // --- KeyChanges

  added(): void {}

  changed(): void {}

  removed(): void {}

  cleared(db: number): void {
    for (const pop of this) if (pop.db === db) this.remove(pop);
  }

  swapped(a: number, b: number): void {
    for (const pop of this) pop.db = pop.db === a ? b : pop.db === b ? a : pop.db;
  }

  // --- MachinePart

  get digestText(): string {
    const holdText = this.hold === undefined ? '' : `pop-hold=${this.hold.slots.text},${this.hold.untilMs};`;
    if (this.#all.size === 0) return holdText;
    let sum = 0;
    for (const { idText, db, key, deadlineMs, by, blocks, wakeTerm, isMove } of this) {
      const head = `${idText},${db},${deadlineMs},${by},${key.length}${wakeTerm === 0 ? '' : `,${wakeTerm}`}${isMove ? ',move' : ''}`;
      for (const bytes of [Buffer.from(head), key, ...blocks]) sum = crc32(bytes, 0, bytes.length, sum);
    }
    return `${holdText}kept-pops=${this.#all.size},${sum};`;
  }

  save(): SavedParts {
    return savePops([...this], this.hold);
  }

  load(source: PartSource): void {
    const { pops, hold } = loadPops(source);
    this.#clear();
    for (const pop of pops) this.add(pop);
    this.hold = hold;
  }

  /** Drops the wakes, since their clients may have got the elements after the backup's moment. */
  beginCluster(): void {
    for (const pop of this) if (isWake(pop)) this.remove(pop);
  }
}
