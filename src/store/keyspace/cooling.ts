// Chooses the values that go cold, by the CLOCK algorithm. A hand goes through all keys in their dense order. It marks a
// key as idle, and a client's use clears that flag; a key that still has it a lap later goes cold. So neighbours in a
// snapshot are mostly neighbours on the disk.
//
// The hand moves only while the keyspace takes more than `tier-memory`, and each new byte pays for a part of its way.
// So writes slow down as much as cooling needs, and little if nothing is left that can go cold.
import { KiB, MiB } from '../../base/limits.ts';
import type { ColdValues } from '../tier/cold-values.ts';
import { mayGoCold } from './cold-kinds.ts';
import type { KeyTable } from './key-table.ts';
import type { KeyspaceContext } from './keyspace-context.ts';
import { COOL_FROM_START, COOLED_TO_END } from './value-kinds.ts';

/**
 * New bytes that pay for a look at one key. Two laps then need 8 bytes for each key, a tenth of what a cold key takes:
 * by that much the memory may exceed its target.
 */
const BYTES_PER_LOOK = 4;
/**
 * Share of `tier-memory` that must be new before a command begins another lap. If few keys can go cold, each command
 * would otherwise pay for two laps, and cool the very values that the next one warms again.
 */
const LAP_SHARE = 1 / 32;
/** Excess from which a copy that a client has used is dropped like any other. */
const PRESSED = 1 + 1 / 16;
/** Looks before each command, and room for fetched values, with `Tier.coolsAll`. */
const ALL_LOOKS = 256;
const ALL_PASSING_BYTES = 4 * KiB;
/** Most such rounds in one entry. A script of a million calls on one large value would be ended as a poison record. */
const ALL_ROUNDS_MAX = 1000;
/**
 * New memory from which a script or a transaction moves the hand, unless LAP_SHARE is less. Not every key can go cold
 * before its end (`KeyTable.cool`), so a smaller one leaves the choice among all keys to the next command.
 */
const JOURNALED_BYTES_MIN = 4 * MiB;

export class Cooling {
  readonly #internals: KeyspaceContext;
  readonly #cold: ColdValues;
  readonly #databases: readonly KeyTable[];
  /** Place of the hand; `#cursor` says how far it is inside a stream. */
  #database = 0;
  #position = 0;
  #cursor = COOL_FROM_START;
  /** Resident memory up to which the hand has been paid. */
  #paidBytes = 0;
  /** New bytes since a command last began a lap. */
  #lapBytes = Infinity;
  #lowerings: number;
  /** With `Tier.coolsAll`: an entry, and the number of rounds since it began. */
  #index = 0;
  #rounds = 0;

  constructor(internals: KeyspaceContext, cold: ColdValues, databases: readonly KeyTable[]) {
    this.#internals = internals;
    this.#cold = cold;
    this.#databases = databases;
    this.#lowerings = cold.tier.lowerings;
  }

  get isNeeded(): boolean {
    return this.#internals.isAboveTier || this.#cold.mustShed;
  }

  /** See Keyspace.relieve. */
  relieve(loading: KeyTable | undefined): void {
    const internals = this.#internals;
    const cold = this.#cold;
    const { coolsAll, lowerings, memoryBytes } = cold.tier;
    if (coolsAll) return this.#coolAll(loading);
    if (cold.mustShed) cold.shed(internals.residentBytes <= PRESSED * memoryBytes);
    const { journal } = internals.memory;
    if (journal !== undefined && journal.bornBytes < Math.min(JOURNALED_BYTES_MIN, LAP_SHARE * memoryBytes)) return;
    // No command pays for the excess over a lowered target, which may be gigabytes. Idle time does.
    if (lowerings !== this.#lowerings) this.#paidBytes = internals.residentBytes;
    this.#lowerings = lowerings;
    const newBytes = internals.residentBytes - Math.max(memoryBytes, this.#paidBytes);
    if (newBytes > 0) {
      this.#lapBytes += newBytes;
      const looks = Math.ceil(newBytes / BYTES_PER_LOOK);
      const mayBeginLap = this.#lapBytes >= LAP_SHARE * memoryBytes;
      if (this.#move(looks, mayBeginLap ? 1 : 0, loading) > 0) this.#lapBytes = 0;
    }
    this.#paidBytes = internals.residentBytes;
  }

  #coolAll(loading: KeyTable | undefined): void {
    const { index } = this.#internals.versions;
    this.#rounds = index === this.#index && loading === undefined ? this.#rounds + 1 : 0;
    this.#index = index;
    this.#cold.shed(false, ALL_PASSING_BYTES);
    if (this.#rounds < ALL_ROUNDS_MAX) this.#move(ALL_LOOKS, 2, loading);
  }

  /** Moves the hand by up to `looks` keys or blocks, in idle time. */
  advance(looks: number): void {
    this.#move(looks, 2, undefined);
  }

  /** Returns the first position in [from, to) whose key has something that could go cold, or `to`. */
  #passCold(database: KeyTable, from: number, to: number): number {
    const internals = this.#internals;
    const { records } = internals;
    for (let position = from; position < to; position++) {
      const h = database.at(position);
      if (records.isCold(h) ? !records.isIdle(h) || this.#cold.hasCopy(records.stub(h)) : mayGoCold(internals, h))
        return position;
    }
    return to;
  }

  /** Returns the number of laps that the hand has begun, at most `lapsMax`. */
  #move(looks: number, lapsMax: number, loading: KeyTable | undefined): number {
    const internals = this.#internals;
    const databases = this.#databases;
    let laps = 0;
    for (let left = looks; left > 0 && internals.isAboveTier;) {
      const database = databases[this.#database]!;
      const size = database.size - (database === loading ? 1 : 0);
      if (this.#position >= size) {
        const isLast = this.#database === databases.length - 1;
        if (isLast && laps === lapsMax) break;
        if (isLast) laps++;
        this.#database = isLast ? 0 : this.#database + 1;
        this.#position = 0;
        this.#cursor = COOL_FROM_START;
        continue;
      }
      const from = this.#position;
      if (this.#cursor === COOL_FROM_START)
        this.#position = this.#passCold(database, from, Math.min(size, from + left));
      left -= this.#position - from;
      if (this.#position === size || left === 0) continue;
      const before = this.#cursor;
      this.#cursor = database.cool(database.at(this.#position), before);
      left -= Math.max(1, this.#cursor - before);
      if (this.#cursor === COOLED_TO_END) this.#position++;
    }
    return laps;
  }
}
