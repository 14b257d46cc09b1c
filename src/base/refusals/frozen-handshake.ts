// FROZEN: builds up to 0.13.0 decide by these sentences when a peer refuses their connection, and send them without a
// code. Reword none of them. test/base/refusals/handshake.test.ts holds their bytes.
//
// A new refusal needs no place here: give it a code in handshake.ts, and any sentence.
import type { HandshakeCode, HandshakeRefusal } from './handshake.ts';

const REMOVED = 'removed from the cluster:';
const OTHER_CLUSTER = 'cluster ids differ';
const REPLACED = / is known with data directory (\w{32}) \(entry (\d{1,15})\)/;

/** Refusal that an empty node gives to members. It is normal while a cluster begins, and so is logged as no fault. */
export const NO_DIRECTORY: HandshakeRefusal = { code: 'no-directory', text: 'it has no data directory yet' };
/** Refusal that a witness gives to a snapshotter, which asks every member in turn. */
export const NO_DATA: HandshakeRefusal = { code: 'no-data', text: 'this member has the log only' };

/** Returns the refusal at which a removed member stops. */
export function removedRefusal(name: string, index: number): HandshakeRefusal {
  return { code: 'removed', text: `${REMOVED} node ${name} is no member any more, by entry ${index} of the log` };
}

/** `known.index` is the committed entry that names the member's directory, or 0 if it is known from a first contact. */
export function otherDirectoryRefusal(
  name: string,
  known: { readonly incarnation: string; readonly index: number },
  offered: string,
): HandshakeRefusal {
  const { incarnation, index } = known;
  const text =
    `node ${name} is known with data directory ${incarnation}${index > 0 ? ` (entry ${index})` : ''}, but ` +
    `this one is ${offered}: it was wiped, replaced or restored from a copy. A voter that forgot its votes could ` +
    `lose acknowledged writes, so it is not let in. Put the known directory back, or take the node in again as a ` +
    `replaced member: empty the directory and run "holdfast init --rejoin yes" with its configuration, then start ` +
    `it. Under "holdfast start", a directory whose replacement is committed rejoins by itself`;
  return index > 0 ? { code: 'replaced', incarnation, index, text } : { code: 'other-directory', text };
}

export function otherClusterRefusal(details: string): HandshakeRefusal {
  return { code: 'other-cluster', text: `${OTHER_CLUSTER}: ${details}` };
}

/** Returns the code of a refusal that came without one. */
export function handshakeCodeOfSentence(text: string): HandshakeCode {
  if (text === NO_DIRECTORY.text) return { code: 'no-directory' };
  if (text === NO_DATA.text) return { code: 'no-data' };
  if (text.startsWith(REMOVED)) return { code: 'removed' };
  if (text.startsWith(OTHER_CLUSTER)) return { code: 'other-cluster' };
  const [, incarnation, index] = REPLACED.exec(text) ?? [];
  return incarnation === undefined ? { code: 'unknown' } : { code: 'replaced', incarnation, index: Number(index) };
}
