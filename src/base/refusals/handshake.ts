// Refusal of a connection on the peer port: a code for the other side's program, and a sentence for its operator.
// src/log/peers/peer-handshake.ts sends both, the code with its fields as JSON:
//
//   {"code":"removed"}
//   {"code":"replaced","incarnation":"<32 hex digits>","index":7}
//
// A code never changes its meaning. Builds up to 0.13.0 send no code, and read none (frozen-handshake.ts).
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
  /** unknown: the refusal came with a later release's code, or with a sentence that decides nothing. */
  | { readonly code: (typeof PLAIN_HANDSHAKE_CODES)[number] | 'unknown' }
  /** The committed entry at `index` names the directory `incarnation` for the refused member. */
  | { readonly code: 'replaced'; readonly incarnation: string; readonly index: number };

/** `text` is only logged and shown. */
export type HandshakeRefusal = HandshakeCode & { readonly text: string };

export const STOPPING: HandshakeRefusal = { code: 'stopping', text: 'this node is stopping' };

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
