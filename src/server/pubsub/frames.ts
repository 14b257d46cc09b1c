// Messages that the server sends unasked: a push in RESP3, an array in RESP2. Encoded once for all clients.
import { frameOf } from '../../resp/frame.ts';

/** Each form is encoded when the first client needs it. */
export interface Frames {
  of(protocol: 2 | 3): Uint8Array;
}

export function messageFrames(args: readonly (string | Uint8Array)[]): Frames {
  const made: (Uint8Array | undefined)[] = [];
  return { of: (protocol) => (made[protocol] ??= frameOf(protocol === 3 ? '>' : '*', args)) };
}
