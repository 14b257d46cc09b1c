// Shortens an impossible history to the commands that show the fault, by leaving others out while the rest is still
// impossible.
//
// What must hold: leaving commands out never makes a possible history impossible. So only reads may go, and writes of a
// value that no client has read.
import { isRead, type KeyCall } from './models.ts';

/** Attempts, each of which may take long. */
const TRIES_MAX = 400;

export function shorten<Call extends KeyCall>(
  calls: readonly Call[],
  cannotBe: (calls: readonly Call[]) => boolean,
): readonly Call[] {
  let left = calls;
  let tries = 0;
  for (let size = Math.ceil(calls.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let at = 0; at < left.length && tries < TRIES_MAX;) {
      const shorter = left.filter((call, i) => i < at || i >= at + size || !isSpare(call, left));
      if (shorter.length < left.length && ++tries > 0 && cannotBe(shorter)) left = shorter;
      else at += size;
    }
  }
  return left;
}

function isSpare(call: KeyCall, calls: readonly KeyCall[]): boolean {
  const [name, , value] = call.args;
  // Other commands may depend on the value without showing it in their replies.
  return (
    isRead(call) ||
    (name === 'SET' && calls.every(({ args, reply }) => args[0] === 'SET' || (args[0] === 'GET' && reply !== value)))
  );
}
