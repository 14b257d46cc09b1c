// Slot state of a shard as JSON: in the digest, in a snapshot's sidecar, and in the reply of HOLDFAST SLOTS. Sets of
// slots are texts of ranges ("0-8191 9000"). Fields without a value are left out.
import { SlotSet } from '../../../base/slot-set.ts';
import { type Line, NOBODY } from './lines.ts';

export const SHARD_NAME = /^[A-Za-z0-9_-]{1,32}$/;
export const CLUSTER_ID = /^[A-Za-z0-9_-]{1,80}$/;

/** Operator's order to give slots away. */
export interface Move<Slots> {
  readonly to: string;
  /** Slots that have not left yet. */
  readonly slots: Slots;
}

/** Attempt to give one batch of slots away. */
export interface Giving<Slots> extends Move<Slots> {
  readonly attempt: number;
  /** Process that began the attempt. Only that process knows which keys were sent. */
  readonly driver: string;
  readonly isClosed: boolean;
}

/** Attempt of another shard that this one takes part in. */
export interface Taking<Slots> {
  readonly from: string;
  readonly slots: Slots;
  readonly attempt: number;
  /** Number of the last step that was applied. */
  readonly steps: number;
}

/** Own slots that stay closed until the other shards have said that they do not have them. */
export interface UnconfirmedSlots<Slots> {
  readonly slots: Slots;
  /** Log time of their data. Of two shards that have the same unconfirmed slot, the later one keeps it. */
  readonly sinceMs: number;
}

/** Foreign slots whose keys are still to be deleted. */
export interface Strays<Slots> {
  readonly slots: Slots;
  /** Positions in the order of keys, from its start, that are still to be examined. */
  readonly left: number;
}

/** Outcome of the newest attempt of one source that has ended here. */
export interface Verdict {
  readonly attempt: number;
  readonly isOpened: boolean;
  /**
   * Newest attempt of that source that was opened, from machine version 16. A source that is restored may ask for its
   * verdict after later attempts have been refused.
   */
  readonly lastOpened?: number | undefined;
}

export const wasOpened = (verdict: Verdict | undefined, attempt: number): boolean =>
  verdict?.lastOpened === attempt || (verdict?.attempt === attempt && verdict.isOpened);

/**
 * Why a cluster does not serve as its shard. copy: it was restored, and has no place yet. replaced: another cluster has
 * its name. removed: none has.
 */
export type Standing = 'copy' | 'replaced' | 'removed';

export interface Copy {
  /** All shards of the backup, if it named them. */
  readonly names?: readonly string[] | undefined;
  /** Id of the cluster that the backup is of. */
  readonly of?: string | undefined;
}

/** Operator's order to take the place of the cluster `id`. */
export interface Replacing {
  readonly id: string;
  readonly isForced: boolean;
}

/** See roster.ts. */
export interface RosterRecord {
  readonly id?: string | undefined;
  readonly lines?: readonly Line[] | undefined;
  readonly absent?: readonly string[] | undefined;
  readonly isNew?: boolean | undefined;
  readonly copy?: Copy | undefined;
  readonly replacing?: Replacing | undefined;
}

export interface OwnershipRecord extends RosterRecord {
  readonly name: string;
  /** For a cluster that was replaced or removed: the slots that it had. */
  readonly owned: string;
  /** Owned slots that are served. Follows from the other fields. */
  readonly open: string;
  readonly changes: number;
  readonly lastAttempt: number;
  readonly move?: Move<string> | undefined;
  /** Reason why the last attempt failed. Without `move`, the move was given up for it. */
  readonly fault?: string | undefined;
  readonly giving?: Giving<string> | undefined;
  readonly taking?: Taking<string> | undefined;
  readonly doubt?: UnconfirmedSlots<string> | undefined;
  readonly strays?: Strays<string> | undefined;
  /** Slots that left, by the shard that got them. */
  readonly given: ReadonlyArray<Move<string>>;
  readonly verdicts: ReadonlyArray<Verdict & { readonly from: string }>;
  /** Orders that follow `move`. */
  readonly queued?: ReadonlyArray<Move<string>> | undefined;
  /** Unconfirmed slots that HOLDFAST TAKESLOTS has claimed. */
  readonly claimed?: string | undefined;
  /** Log time at which the cluster became a shard. */
  readonly sinceMs?: number | undefined;
  /** Time of the last entry. Only the reply of HOLDFAST SLOTS has it and the next field. */
  readonly timeMs?: number | undefined;
  /** See pairing.ts. */
  readonly isPaired?: boolean | undefined;
}

export const ownedByAny = (records: readonly OwnershipRecord[]): SlotSet =>
  records.reduce((all, { owned }) => all.with(SlotSet.ofText(owned)), SlotSet.NONE);

/** Returns the shards that got slots from this one which are not all in `known`. */
export const receiversBeyond = ({ given }: OwnershipRecord, known: SlotSet): string[] =>
  given.flatMap(({ to, slots }) => (SlotSet.ofText(slots).without(known).isEmpty ? [] : to));

type Shape = Readonly<Record<string, (value: unknown) => boolean>>;

const isName = (value: unknown): boolean => typeof value === 'string' && SHARD_NAME.test(value);
const isSlots = (value: unknown): boolean => typeof value === 'string' && SlotSet.parse(value) !== undefined;
const isText = (value: unknown): boolean => typeof value === 'string';
const isFlag = (value: unknown): boolean => typeof value === 'boolean';
const isCount = Number.isSafeInteger;

const fits = (value: unknown, shape: Shape): boolean =>
  typeof value === 'object' &&
  value !== null &&
  Object.entries(shape).every(([field, isValid]) => isValid((value as Record<string, unknown>)[field]));
const maybe = (isValid: (value: unknown) => boolean) => (value: unknown) => value === undefined || isValid(value);
const optional = (shape: Shape) => maybe((value) => fits(value, shape));
const listOf = (shape: Shape) => (value: unknown) => Array.isArray(value) && value.every((one) => fits(one, shape));

const areNames = (value: unknown): boolean => Array.isArray(value) && value.every(isName);
const isHolder = (value: unknown): boolean => value === NOBODY || (typeof value === 'string' && CLUSTER_ID.test(value));

export const areLines = (value: unknown): value is Line[] =>
  listOf({ name: isName, ids: (ids) => Array.isArray(ids) && ids.length > 0 && ids.every(isHolder) })(value);

const MOVE: Shape = { to: isName, slots: isSlots };
const RECORD: Shape = {
  name: isName,
  owned: isSlots,
  open: isSlots,
  changes: isCount,
  lastAttempt: isCount,
  move: optional(MOVE),
  fault: maybe(isText),
  giving: optional({ ...MOVE, attempt: isCount, driver: isText, isClosed: isFlag }),
  taking: optional({ from: isName, slots: isSlots, attempt: isCount, steps: isCount }),
  doubt: optional({ slots: isSlots, sinceMs: isCount }),
  strays: optional({ slots: isSlots, left: isCount }),
  given: listOf(MOVE),
  verdicts: listOf({ from: isName, attempt: isCount, isOpened: isFlag, lastOpened: maybe(isCount) }),
  timeMs: maybe(isCount),
  isPaired: maybe(isFlag),
  queued: maybe(listOf(MOVE)),
  claimed: maybe(isSlots),
  sinceMs: maybe(isCount),
  id: maybe(isText),
  lines: maybe(areLines),
  absent: maybe(areNames),
  isNew: maybe(isFlag),
  copy: optional({ names: maybe(areNames), of: maybe(isText) }),
  replacing: optional({ id: isHolder, isForced: isFlag }),
};

export const isOwnershipRecord = (value: unknown): value is OwnershipRecord => fits(value, RECORD);

function parse<Value>(text: string, isValid: (value: unknown) => value is Value): Value | undefined {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return undefined;
  }
  return isValid(value) ? value : undefined;
}

/** Reads the reply of HOLDFAST SLOTS. Returns undefined for any other text. */
export const parseOwnership = (text: string): OwnershipRecord | undefined => parse(text, isOwnershipRecord);

export const parseLines = (text: string): Line[] | undefined =>
  parse(text, areLines)?.map(({ name, ids }) => ({ name, ids }));
