// Chooses the seeds of this folder's tests: fixed ones, the one in UNDO_SEED, or fresh ones for UNDO_SECONDS.
import { freshSeed } from '../../../lib/seeds.ts';

const SECONDS = Number(process.env['UNDO_SECONDS'] ?? 0);
const ONLY_SEED = process.env['UNDO_SEED'];

export const IS_FIXED = SECONDS === 0 && ONLY_SEED === undefined;
export const TIMEOUT_MS = (SECONDS + 900) * 1000;

export function* seedsOr(fixed: readonly number[]): Generator<number> {
  if (IS_FIXED) yield* fixed;
  else if (ONLY_SEED !== undefined) yield Number(ONLY_SEED);
  const endMs = Date.now() + SECONDS * 1000;
  for (let seed = freshSeed(); SECONDS > 0 && Date.now() < endMs; seed++) yield seed;
}
