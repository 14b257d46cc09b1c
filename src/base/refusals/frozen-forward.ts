// FROZEN: builds up to 0.13.0 decide by these sentences when a leader returns their forwarded writes, and send them
// without a code. Reword none of them. test/base/refusals/forward.test.ts holds their bytes.
import { FORWARD_CODES, type ForwardCode, type ForwardFailure } from './forward.ts';

export const FORWARD_SENTENCES: Readonly<Record<ForwardCode, string>> = {
  'not-leader': 'not the leader of that term',
  'log-full': 'the log is full',
  'disks-full': 'the disks are nearly full',
};

/** Returns the code of a refusal that came without one. */
export function forwardCodeOfSentence(text: string): ForwardFailure {
  return FORWARD_CODES.find((code) => FORWARD_SENTENCES[code] === text) ?? 'unknown';
}
