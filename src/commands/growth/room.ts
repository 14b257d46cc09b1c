// Counts what writes make against the memory that the leader has found free: machine state. Nodes measure their memory
// differently, so apply knows only the leader's last *grant* (src/server/room-grants.ts), and the declared bounds of the
// writes since the leader looked. Bounds are too high, and deletions give nothing back, so a write that does not fit is
// first only *held* (src/engine/machine/held-records.ts). Its node logs it again after the next grant, as a *retry*.
//
// What must hold:
// - A write is refused only as a retry, and only if it does not fit into the room that the leader saw.
// - A write that is held or refused has changed nothing. The writes of a script or transaction are judged by their *sum*,
//   and undone if that does not fit (src/commands/undo.ts).
// - Writes that may drain a queue pass the ceiling. They share an *overdraft*, and so cannot go on without end.
// - Without a grant nothing is counted, and the part is empty.
import { isCount, isRecord } from '../../base/checks.ts';
import { KiB, MiB } from '../../base/limits.ts';
import type { Args } from '../../resp/args.ts';
import type { CommandDeclaration } from '../declaration.ts';
import { type MachinePart, type PartSource, type SavedParts, sidecarError } from '../machine-part.ts';
import { isRefusedForMemory } from '../memory-shortage.ts';
import { Gauge, type Growth, type Scene } from './gauge.ts';
import { KeySums } from './key-sums.ts';
import { carriedBytes, elementsBytes, KEY_BYTES } from './sizes.ts';
import { copyBytes } from './values.ts';

/**
 * Scopes of an account besides the number of a cache's database. The overdraft's slack is kept for small scripts that
 * have removed something, so that a queue can be drained when others have used up its room.
 */
export const [OVERDRAFT, CEILING, MAXMEMORY] = [-3, -2, -1];

/** Growth from which a write may not use an account's slack. */
export const LARGE_GROWTH_BYTES = MiB;
/** Working memory of a write that the memory formula's reserve for load covers. */
const WORKING_BYTES_FREE = 64 * MiB;
/**
 * Part of a bound that `madeBytes` leaves out, unless it is sure. Bounds include a new block or a split node, which few
 * writes cause. A full cache would hold its ordinary writes for them, and a long transaction would be refused.
 */
const RARE_GROWTH_BYTES = 8 * KiB;
/** Sum below which a script may use the overdraft's slack. */
export const DRAINING_BYTES_MAX = 256 * KiB;
/** Sum up to which the bounds are only added up, which saves an ordinary script all further lookups. */
const ROUGH_SUM_BYTES_MAX = 64 * KiB;
/** Factor by which a held sum asks for more, since its later writes are not known yet. */
const WANTED_FACTOR = 1.5;
/** Share of a grant that may be spent, or be too low, before the leader renews it. */
export const RENEWED_SHARE = 1 / 4;
/** Memory that writes make or borrow between two calls of `MachineDefinition.onMuchMade`. */
const MUCH_BYTES = 4 * MiB;
/** Limit of a count, far above any room. Bounds may be so high that their sum would not be exact. */
const SPENT_BYTES_MAX = 2 ** 50;

const SMALLER_BATCHES = ' (all its writes count together, with the old values that an undo needs: try smaller batches)';

/** Room under one limit. */
export interface Account {
  readonly scope: number;
  /** Free memory when the leader looked; negative above the limit. */
  readonly roomBytes: number;
  /** Excess that small writes may cause. Their bounds are far too high, and a full cache must not hold them. */
  readonly slackBytes: number;
  /** Growth since the leader looked. In a grant: the former account's figure when the leader looked. */
  spentBytes: number;
}

export interface Grant {
  /** Number of grants that the leader had applied when it looked. */
  readonly basis: number;
  /** Last entry that the leader had applied; 0 if evictions or freeing were still making room for a held write. */
  readonly answeredIndex: number;
  readonly accounts: readonly Account[];
}

/** Memory that a write, or a transaction, asks for. */
export interface Demand {
  /** Memory that must be free under the ceiling. */
  neededBytes: number;
  /**
   * Growth beyond what the record carries, which the gate has judged already. As in Redis, `maxmemory` and the caches'
   * limits admit it whole while any room is left.
   */
  madeBytes: number;
}

/** Demand of one write. */
interface WriteDemand extends Demand {
  /** Part of `neededBytes` that few such writes take. */
  rareBytes: number;
}

interface Write {
  readonly grows: Growth | undefined;
  readonly group: string;
}

export type Verdict = 'run' | 'hold' | 'above-ceiling' | 'above-maxmemory';

/**
 * Claim of a write in a script or transaction.
 * data: must fit below every limit.
 * ceiling: must fit below the ceiling only, since its script has the flag `allow-oom`.
 * overdraft: may pass all limits, since its script began by removing data, or it is small and has that flag.
 */
export type Claim = 'data' | 'ceiling' | 'overdraft';

/** Fields of CommandContext by which a sum is judged. */
interface Summed extends Scene {
  readonly args: Args;
  readonly entryIndex: number;
  readonly hasRecordWritten: boolean;
  readonly undo: { readonly hasFinalWrites: boolean } | undefined;
}

/** Returns whether a lack of room can stop the write. Small writes that Redis allows above `maxmemory` always run. */
export const isJudged = (spec: CommandDeclaration, { neededBytes }: Demand): boolean =>
  isRefusedForMemory(spec, false) || (neededBytes >= LARGE_GROWTH_BYTES && spec.onlyMoves !== true);

/** Returns the share of a write's first key in `carriedBytes`, if that key exists already. */
function existingKeyBytes({ args, db }: Summed, { keys }: CommandDeclaration): number {
  const exists = keys.first === 1 && db.findAhead(args.bytes, args.start(1), args.end(1)) !== 0;
  return exists ? KEY_BYTES + elementsBytes(1, args.end(1) - args.start(0)) : 0;
}

const covers = ({ scope }: Account, db: number): boolean => scope < 0 || scope === db;

function lacks({ scope, slackBytes }: Account, leftBytes: number, { neededBytes, madeBytes }: Demand): boolean {
  if (scope === CEILING) return neededBytes > leftBytes + (neededBytes < LARGE_GROWTH_BYTES ? slackBytes : 0);
  return madeBytes > 0 && scope !== OVERDRAFT && leftBytes + (madeBytes < LARGE_GROWTH_BYTES ? slackBytes : 0) <= 0;
}

/** Returns what is left of an account's room; with `isSum`, what was left when the script or transaction began. */
const leftIn = ({ roomBytes, spentBytes, spentBeforeBytes }: OpenAccount, isSum: boolean): number =>
  roomBytes - (isSum ? spentBeforeBytes : spentBytes);

/** Returns the share of an account that is spent. */
export const wearOf = ({ roomBytes, slackBytes, spentBytes }: Account): number =>
  spentBytes / Math.max(roomBytes + slackBytes, LARGE_GROWTH_BYTES);

/** Account as the machine holds it. */
interface OpenAccount extends Account {
  /** No state: `spentBytes` when the running script or transaction began. */
  spentBeforeBytes: number;
}

const savedAccount = ({ scope, roomBytes, slackBytes, spentBytes }: Account): Account => ({
  scope,
  roomBytes,
  slackBytes,
  spentBytes,
});
const opened = (account: Account): OpenAccount => ({ ...savedAccount(account), spentBeforeBytes: 0 });

/** Machine state of the room. Its fields are saved and digested in this order. */
class State {
  /** Number of grants that were applied. */
  grants = 0;
  accounts: readonly OpenAccount[] = [];
  /** Writes that were held up to this entry have their grant, and may be logged again. */
  answeredIndex = 0;
  /** False if the leader was still making room at the last grant, which then refuses nothing. */
  isSettled = false;
  /** Last entry with a write that lacked room. */
  wantedIndex = 0;
  /** Largest `neededBytes` of the writes that wait for that grant. */
  wantedBytes = 0;
  /** Last large `wantedBytes` for which the leader has made what room it could. */
  answeredBytes = 0;
}

type Saved = Omit<State, 'accounts'> & { readonly accounts: readonly Account[] };

const EMPTY: Saved = new State();
const FIELDS = Object.keys(EMPTY) as ReadonlyArray<keyof State>;

/** Returns only the fields of the state. */
const savedOf = (state: Saved): Saved => ({
  ...(Object.fromEntries(FIELDS.map((name) => [name, state[name]])) as Saved),
  accounts: state.accounts.map(savedAccount),
});

const isAccount = (value: unknown): value is Account =>
  isRecord(value) && ['scope', 'roomBytes', 'slackBytes', 'spentBytes'].every((name) => Number.isInteger(value[name]));

function isLike(value: unknown, model: Saved[keyof Saved]): boolean {
  if (Array.isArray(model)) return Array.isArray(value) && value.every(isAccount);
  return typeof model === 'number' ? isCount(value) : typeof value === typeof model;
}

const isSaved = (value: unknown): value is Saved =>
  isRecord(value) && FIELDS.every((name) => isLike(value[name], EMPTY[name]));

export class Room extends State implements MachinePart {
  // These fields are no state: they last for one record at most.
  /** True while a client's command runs outside a transaction, and so may be held. */
  mayHold = false;
  isRetry = false;
  /** Set once the record is held or refused as a whole. */
  stop: Exclude<Verdict, 'run'> | undefined;
  /** Ending for the error of that refusal, if the record's earlier writes need more than the one that was stopped. */
  stopAdvice = '';
  /** Memory that the running script or transaction has needed so far. */
  #sumBytes = 0;
  /** Set once that sum has been so high that its writes are followed key by key. */
  #keySums: KeySums | undefined;
  /** Demand of the write that was measured last. */
  readonly #demand: WriteDemand = { neededBytes: 0, madeBytes: 0, rareBytes: 0 };
  #growthBytes = 0;
  #sentBytes = 0;
  readonly #gauge = new Gauge();
  readonly #onMuchMade: () => void;
  /** Growth and working memory of the writes since its last call. */
  #passedBytes = 0;

  constructor(onMuchMade: () => void) {
    super();
    this.#onMuchMade = onMuchMade;
  }

  get isLimited(): boolean {
    return this.accounts.length > 0;
  }

  get isGrantOwed(): boolean {
    return this.wantedIndex > this.answeredIndex;
  }

  accountOf(scope: number): OpenAccount | undefined {
    const { accounts } = this;
    for (let i = 0; i < accounts.length; i++) if (accounts[i]!.scope === scope) return accounts[i];
    return undefined;
  }

  /** Returns whether the last grant found less room under the ceiling than under any other limit of this database. */
  isCeilingTightest(db: number): boolean {
    const ceiling = this.accountOf(CEILING);
    if (ceiling === undefined) return false;
    return this.accounts.every(
      (each) => each.scope < MAXMEMORY || !covers(each, db) || each.roomBytes > ceiling.roomBytes,
    );
  }

  /** Takes the leader's grant, unless another one has overtaken it. */
  grant({ basis, answeredIndex, accounts }: Grant): void {
    if (basis !== this.grants) return;
    this.grants++;
    this.accounts = accounts.map((account) => {
      const formerBytes = this.accountOf(account.scope)?.spentBytes ?? account.spentBytes;
      return opened({ ...account, spentBytes: formerBytes - account.spentBytes });
    });
    this.isSettled = answeredIndex !== 0;
    this.answeredIndex = Math.max(this.answeredIndex, answeredIndex);
    if (this.isGrantOwed) return;
    if (this.wantedBytes >= LARGE_GROWTH_BYTES) this.answeredBytes = this.wantedBytes;
    this.wantedBytes = 0;
  }

  beginRecord(isRetry: boolean): void {
    this.isRetry = isRetry;
    this.mayHold = false;
    this.stop = this.#keySums = undefined;
  }

  /** Measures a write that is about to run. With `isCarried`, its arguments stand in the record. Reuses its result. */
  measure(spec: Write, scene: Scene, args: Args, isCarried: boolean): WriteDemand {
    const demand = this.#demand;
    const gauge = this.#gauge;
    const growthBytes = (this.#growthBytes = gauge.measure(spec, scene, args));
    const hasCarried = isCarried && growthBytes > 0;
    const sentBytes = (this.#sentBytes = hasCarried ? args.ends[args.count - 1]! - args.starts[0]! : 0);
    // The bound rounds a value up by an eighth, but the gate admits a command whose length fits.
    demand.neededBytes = growthBytes - (sentBytes >>> 3);
    demand.madeBytes = hasCarried ? 0 : growthBytes;
    demand.rareBytes = 0;
    if (typeof spec.grows !== 'function') return demand;
    // A value that comes in parts from another cluster has fitted there, and its parts cannot be sent another way.
    if (gauge.workingBytes > WORKING_BYTES_FREE && spec.group !== 'holdfast')
      demand.neededBytes += gauge.workingBytes - WORKING_BYTES_FREE;
    const ownBytes = carriedBytes(args);
    demand.rareBytes = Math.max(0, Math.min(growthBytes - ownBytes - gauge.sureBytes, RARE_GROWTH_BYTES));
    demand.madeBytes = growthBytes - demand.rareBytes - (isCarried ? ownBytes : 0);
    return demand;
  }

  /** Returns the most memory that the value of the key at argument `i` takes. Goes through all its elements. */
  valueBytes(scene: Scene, args: Args, i: number): number {
    const grows = (gauge: Gauge): number => (gauge.find(i) === 0 ? 0 : copyBytes(gauge, gauge.find(i)));
    return this.#gauge.measure({ grows }, scene, args) - carriedBytes(args);
  }

  /** Counts the write that was measured last. */
  spend(db: number): void {
    if ((this.#passedBytes += this.#growthBytes + this.#gauge.workingBytes) >= MUCH_BYTES) {
      this.#passedBytes = 0;
      this.#onMuchMade();
    }
    const { accounts } = this;
    for (let i = 0; i < accounts.length; i++) {
      const account = accounts[i]!;
      if (!covers(account, db)) continue;
      const bytes = account.scope < MAXMEMORY ? this.#growthBytes : this.#demand.madeBytes + this.#sentBytes;
      account.spentBytes = Math.min(account.spentBytes + bytes, SPENT_BYTES_MAX);
    }
  }

  /** Judges a demand of the present record. `isSum`: it includes what the record has spent. */
  judge(demand: Demand, db: number, isSum = false): Verdict {
    const { accounts } = this;
    let verdict: Verdict = 'run';
    for (let i = 0; i < accounts.length; i++) {
      const account = accounts[i]!;
      if (!covers(account, db) || !lacks(account, leftIn(account, isSum), demand)) continue;
      if (this.#mayRefuse && lacks(account, account.roomBytes, demand))
        return account.scope === CEILING ? 'above-ceiling' : 'above-maxmemory';
      verdict = 'hold';
    }
    return verdict;
  }

  /** Judges a demand that may pass the ceiling. */
  judgeOverdraft(neededBytes: number, usesSlack: boolean, isSum = false): Verdict {
    const account = this.accountOf(OVERDRAFT);
    if (account === undefined) return 'run';
    const { roomBytes, slackBytes } = account;
    const bytes = neededBytes - (usesSlack ? slackBytes : 0);
    if (bytes <= leftIn(account, isSum)) return 'run';
    return this.#mayRefuse && bytes > roomBytes ? 'above-ceiling' : 'hold';
  }

  get #mayRefuse(): boolean {
    return this.isRetry && this.isSettled;
  }

  // --- Scripts and transactions

  beginSum(): void {
    const { accounts } = this;
    this.#sumBytes = 0;
    this.#keySums = undefined;
    for (let i = 0; i < accounts.length; i++) accounts[i]!.spentBeforeBytes = accounts[i]!.spentBytes;
  }

  /** Takes back what was spent since `beginSum`. */
  refundSum(): void {
    for (const account of this.accounts) account.spentBytes = account.spentBeforeBytes;
  }

  /** Adds a write to the sum, unless that stops the record. The caller then spends its growth. */
  addToSum(context: Summed, spec: CommandDeclaration, demand: WriteDemand, claim: Claim): Verdict {
    const isCounted = isJudged(spec, demand);
    let bytes = isCounted ? demand.neededBytes - demand.rareBytes : 0;
    if (this.#sumBytes + bytes >= ROUGH_SUM_BYTES_MAX) this.#keySums ??= new KeySums();
    if (this.#keySums !== undefined) {
      this.#sumBytes -= this.#keySums.recount(context);
      // Every bound includes a new key.
      if (isCounted) bytes = Math.max(0, bytes - existingKeyBytes(context, spec));
    }
    // The journal's copies are working memory.
    const priceBytes = context.keyspace.journal.priceBytes + (spec.copies?.(context, context.args) ?? 0);
    const copiedBytes = Math.max(0, priceBytes - WORKING_BYTES_FREE);
    if (isCounted || copiedBytes > 0) {
      const next = { neededBytes: bytes, madeBytes: claim === 'ceiling' ? 0 : demand.madeBytes };
      const verdict = this.judgeRest(context, next, isRefusedForMemory(spec, false) ? claim : 'overdraft', copiedBytes);
      if (verdict !== 'run') return verdict;
    }
    this.#sumBytes += bytes;
    this.#keySums?.add(context, spec, context.args, bytes);
    return 'run';
  }

  /** Judges the sum so far with a further demand and the journal's copies, and stops the record if they do not fit. */
  judgeRest(context: Summed, next: Demand, claim: Claim, copiedBytes = 0): Verdict {
    const neededBytes = this.#sumBytes + next.neededBytes + copiedBytes;
    let verdict = this.#judgeSum(context, { neededBytes, madeBytes: next.madeBytes }, claim);
    if (verdict === 'run') return verdict;
    const mayGrow = this.#sumBytes > 0 && context.undo?.hasFinalWrites !== true;
    // The leader has evicted only for the writes up to the last stop, and may be able to make more room.
    if (mayGrow && verdict === 'above-ceiling' && neededBytes >= LARGE_GROWTH_BYTES && neededBytes > this.answeredBytes)
      verdict = 'hold';
    this.stopAdvice = neededBytes > 2 * next.neededBytes ? SMALLER_BATCHES : '';
    this.stopRecord(verdict, context.entryIndex, mayGrow ? Math.ceil(WANTED_FACTOR * neededBytes) : neededBytes);
    return verdict;
  }

  #judgeSum({ db, hasRecordWritten, undo }: Summed, sum: Demand, claim: Claim): Verdict {
    const isFinal = undo?.hasFinalWrites === true;
    if (claim !== 'overdraft' && !isFinal) return this.judge(sum, db.number, true);
    const usesSlack = hasRecordWritten && sum.neededBytes < DRAINING_BYTES_MAX;
    const verdict = this.judgeOverdraft(sum.neededBytes, usesSlack, true);
    if (!isFinal || verdict !== 'hold') return verdict;
    // The record cannot be held any more. A retry runs if it fits into the room that the leader saw.
    return this.isRetry && sum.neededBytes <= this.accountOf(OVERDRAFT)!.roomBytes ? 'run' : 'above-ceiling';
  }

  /** Holds a record that is about to make its writes final, unless the room is well known. Returns false if it does. */
  admitsFinal({ entryIndex }: Summed): boolean {
    const account = this.accountOf(OVERDRAFT);
    if (account === undefined || this.isRetry) return true;
    if (wearOf({ ...account, spentBytes: account.spentBeforeBytes }) <= RENEWED_SHARE) return true;
    this.stopRecord('hold', entryIndex, 0);
    return false;
  }

  // --- Stops

  /** Returns whether the writes of a step, which cannot be held, would pass the ceiling and its slack. */
  isTooLarge(neededBytes: number): boolean {
    const account = this.accountOf(CEILING);
    if (account === undefined || neededBytes < LARGE_GROWTH_BYTES) return false;
    return neededBytes > account.roomBytes - account.spentBytes + account.slackBytes;
  }

  /** Asks the leader to look again, and to make room for a write of this entry if it can. */
  want(index: number, neededBytes: number): void {
    this.wantedIndex = index;
    this.wantedBytes = Math.min(Math.max(this.wantedBytes, neededBytes), SPENT_BYTES_MAX);
  }

  /** Stops the present record with this verdict. */
  stopRecord(verdict: Exclude<Verdict, 'run'>, index: number, neededBytes: number): void {
    this.stop = verdict;
    if (verdict === 'hold') this.want(index, neededBytes);
  }

  // --- MachinePart

  get digestText(): string {
    return this.grants === 0 ? '' : `room=${JSON.stringify(savedOf(this))};`;
  }

  save(): SavedParts {
    return { fields: this.grants === 0 ? {} : { room: savedOf(this) } };
  }

  load({ fields: { room = EMPTY } }: PartSource): void {
    if (!isSaved(room)) throw sidecarError('its count of free memory is damaged');
    this.#take(room);
  }

  /** The members of a new cluster have other limits. */
  beginCluster(): void {
    this.#take(EMPTY);
  }

  #take(saved: Saved): void {
    Object.assign(this, savedOf(saved), { accounts: saved.accounts.map(opened) });
  }
}
