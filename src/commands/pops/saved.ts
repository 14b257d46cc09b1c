// A kept pop, and its form in a snapshot's sidecar. The head has the lengths of each pop's key and blocks, which follow
// as bytes in that order.
import { copyBytes } from '../../base/bytes.ts';
import { isCount } from '../../base/checks.ts';
import { SlotSet } from '../../base/slot-set.ts';
import { type PartSource, type SavedParts, sidecarError } from '../machine-part.ts';
import { elementsIn, PUT_BACK_COMMANDS, type PutBackCommand } from './elements.ts';

/** Identity of a pop, as in the envelope of its command's record. */
export interface PopId {
  readonly node: number;
  readonly boot: number;
  readonly session: number;
  readonly sequence: number;
}

export const ID_TEXT_LENGTH = 16;

/** Returns a character for each byte of the id. Every node makes this twice for each pop, and digits would cost more. */
export function idTextOf({ node: a, boot: b, session: c, sequence: d }: PopId): string {
  // prettier-ignore
  return String.fromCharCode(
    a & 255, (a >>> 8) & 255, (a >>> 16) & 255, a >>> 24,
    b & 255, (b >>> 8) & 255, (b >>> 16) & 255, b >>> 24,
    c & 255, (c >>> 8) & 255, (c >>> 16) & 255, c >>> 24,
    d & 255, (d >>> 8) & 255, (d >>> 16) & 255, d >>> 24,
  );
}

export interface KeptPop extends PopId {
  readonly idText: string;
  /** Number that orders the kept pops by their apply. Only the order is the same on every node. */
  rank: number;
  /** Follows the key through SWAPDB. */
  db: number;
  readonly key: Uint8Array;
  /** The key's deadline before the pop, or −1. */
  readonly deadlineMs: number;
  readonly by: PutBackCommand;
  readonly elements: number;
  /** The elements (elements.ts). */
  readonly blocks: readonly Uint8Array[];
  /** For a wake, the term of the entry that has served it (kept-pops.ts). 0 for a pop that `reliable-pops` covers. */
  readonly wakeTerm: number;
  /** True if the only element was moved to another list (coverage.ts). */
  readonly isMove: boolean;
}

export const isWake = ({ wakeTerm }: KeptPop): boolean => wakeTerm !== 0;

export const elementsOf = (pops: readonly KeptPop[]): number => pops.reduce((sum, { elements }) => sum + elements, 0);

export interface Hold {
  readonly slots: SlotSet;
  /** Log time from which a record of the kind `pops` ends the hold. */
  readonly untilMs: number;
}

type SavedPop = readonly [
  node: number,
  boot: number,
  session: number,
  sequence: number,
  db: number,
  deadlineMs: number,
  by: PutBackCommand,
  lengths: readonly number[],
  wakeTerm?: number,
  isMove?: boolean,
];

const damaged = (): Error => sidecarError('its kept pops are damaged');

export function savePops(pops: readonly KeptPop[], hold: Hold | undefined): SavedParts {
  const keptPops = pops.map(
    ({ node, boot, session, sequence, db, deadlineMs, by, key, blocks, wakeTerm, isMove }): SavedPop => {
      const lengths = [key, ...blocks].map(({ length }) => length);
      const saved = [node, boot, session, sequence, db, deadlineMs, by, lengths] as const;
      return wakeTerm === 0 && !isMove ? saved : [...saved, wakeTerm, isMove];
    },
  );
  return {
    fields: {
      ...(pops.length > 0 && { keptPops }),
      ...(hold && { popHold: { slots: hold.slots.text, untilMs: hold.untilMs } }),
    },
    bytes: pops.flatMap(({ key, blocks }) => [key, ...blocks]),
  };
}

function popFrom(saved: SavedPop, source: PartSource): KeptPop {
  const [node, boot, session, sequence, db, deadlineMs, by, lengths, wakeTerm = 0, isMove] = saved;
  const areCounts = [node, boot, session, sequence, db, deadlineMs + 1, wakeTerm, ...lengths].every(isCount);
  if (!areCounts || !PUT_BACK_COMMANDS.includes(by)) throw damaged();
  const [key, ...blocks] = lengths.map((length) => {
    const bytes = source.take(length);
    if (bytes.length < length) throw damaged();
    return copyBytes(bytes);
  });
  const counts = blocks.map((block) => elementsIn(block, by)?.length ?? 0);
  if (key === undefined || counts.length === 0 || counts.includes(0)) throw damaged();
  const id = { node, boot, session, sequence };
  const elements = counts.reduce((sum, count) => sum + count);
  return {
    ...id,
    idText: idTextOf(id),
    rank: 0,
    db,
    key,
    deadlineMs,
    by,
    elements,
    blocks,
    wakeTerm,
    isMove: isMove === true,
  };
}

function holdFrom({ slots: text, untilMs }: Readonly<Record<string, unknown>>): Hold {
  const slots = typeof text === 'string' ? SlotSet.parse(text) : undefined;
  if (slots === undefined || !isCount(untilMs)) throw damaged();
  return { slots, untilMs };
}

export function loadPops(source: PartSource): { readonly pops: KeptPop[]; readonly hold: Hold | undefined } {
  const { keptPops = [], popHold } = source.fields;
  return {
    pops: (keptPops as readonly SavedPop[]).map((saved) => popFrom(saved, source)),
    hold: popHold === undefined ? undefined : holdFrom(popHold as Record<string, unknown>),
  };
}
