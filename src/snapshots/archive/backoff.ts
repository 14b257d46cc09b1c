// Pause before an object store is asked again, after this many failures in a row.
const BACKOFF_MS_MIN = 500;
const BACKOFF_MS_MAX = 30_000;

export function backoffMs(failures: number): number {
  return Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** Math.min(failures - 1, 10));
}
