// Refusal of a connection on the peer port: a code for the other side's program, and a sentence for its operator.
// src/log/peers/peer-handshake.ts sends both, the code with its fields as JSON:
//
//   {"code":"removed"}
//   {"code":"replaced","incarnation":"<32 hex digits>","index":7}
//
// A code never changes its meaning.
import { isCount, isRecord, parsedJson } from '../checks.ts';
import { isIncarnation } from '../inquiry.ts';

/** Codes without fields. docs/protocols.md says what the refused side does about each. */
export const PLAIN_HANDSHAKE_CODES = [
  'removed',
  'other-directory',
  'no-directory',
  'no-data',
  'other-cluster',
  'wrong-node',
  'old-release',
  'too-few-with-data',
  'no-observers',
  'stopping',
] as const;

export type HandshakeCode =
  /** unknown: the refusal came with a later release's code, or without one. */
  | { readonly code: (typeof PLAIN_HANDSHAKE_CODES)[number] | 'unknown' }
  /** The committed entry at `index` names the directory `incarnation` for the refused member. */
  | { readonly code: 'replaced'; readonly incarnation: string; readonly index: number };

/** `text` is only logged and shown. */
export type HandshakeRefusal = HandshakeCode & { readonly text: string };

export const STOPPING: HandshakeRefusal = { code: 'stopping', text: 'this node is stopping' };
/** Refusal that an empty node gives to members. It is normal while a cluster begins, and so is logged as no fault. */
export const NO_DIRECTORY: HandshakeRefusal = { code: 'no-directory', text: 'it has no data directory yet' };
/** Refusal that a witness gives to a snapshotter, which asks every member in turn. */
export const NO_DATA: HandshakeRefusal = { code: 'no-data', text: 'this member has the log only' };

/** Returns the refusal at which a removed member stops. */
export function removedRefusal(name: string, index: number): HandshakeRefusal {
  return {
    code: 'removed',
    text: `removed from the cluster: node ${name} is no member any more, by entry ${index} of the log`,
  };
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
  return { code: 'other-cluster', text: `cluster ids differ: ${details}` };
}

export function encodeHandshakeCode({ text: _text, ...code }: HandshakeRefusal): string {
  return JSON.stringify(code);
}

/** Never throws: a refusal whose code can't be read is still a refusal. */
export function decodeHandshakeCode(json: string): HandshakeCode {
  const parsed = parsedJson(json);
  if (!isRecord(parsed)) return { code: 'unknown' };
  const { code, incarnation, index } = parsed;
  if (code !== 'replaced') return { code: PLAIN_HANDSHAKE_CODES.find((known) => known === code) ?? 'unknown' };
  const isValid = isIncarnation(incarnation) && isCount(index) && index > 0;
  return isValid ? { code, incarnation, index } : { code: 'unknown' };
}
