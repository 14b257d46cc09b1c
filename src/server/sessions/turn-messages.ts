// Messages by which the leader hands out turns at a watched key (watch-turns.ts):
//   u8 TURN    u8 kind    u16 database (little-endian)    key
// Any of them may be lost.
import { copyBytes } from '../../base/bytes.ts';
import { KiB } from '../../base/limits.ts';

/**
 * want: one more client of this follower waits. pass: the follower gives its turn back. grant: the follower's next
 * client has the turn. end: the leader has no turns for the follower's clients.
 */
const KINDS = ['want', 'pass', 'grant', 'end'] as const;
const TURN = 'T'.charCodeAt(0);
const KEY_AT = 4;

/** Longest key whose turns the leader hands out. Each turn sends its name twice. */
export const TURN_KEY_BYTES_MAX = KiB;

export type TurnKind = (typeof KINDS)[number];

export interface TurnKey {
  readonly db: number;
  readonly key: Uint8Array;
}

export const isTurnMessage = (bytes: Uint8Array): boolean => bytes[0] === TURN;

export function encodeTurn(kind: TurnKind, { db, key }: TurnKey): Uint8Array {
  const bytes = new Uint8Array(KEY_AT + key.length);
  bytes.set([TURN, KINDS.indexOf(kind), db & 0xff, db >>> 8]);
  bytes.set(key, KEY_AT);
  return bytes;
}

/** Returns undefined for a malformed message, and for a kind that a later release has added. */
export function decodeTurn(bytes: Uint8Array): (TurnKey & { readonly kind: TurnKind }) | undefined {
  const kind = bytes.length < KEY_AT || bytes.length > KEY_AT + TURN_KEY_BYTES_MAX ? undefined : KINDS[bytes[1]!];
  return kind && { kind, db: bytes[2]! | (bytes[3]! << 8), key: copyBytes(bytes, KEY_AT, bytes.length) };
}
