// Helpers that wait for conditions, so that no test sleeps for a fixed time.

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

const nowMs = (): number => performance.now();

/**
 * Default timeout, for things that take a second or two on an idle machine. A busy one may take thirty times as long,
 * and only a failing test waits to the end. Use a shorter limit only where the product promises a time.
 */
export const PATIENCE_MS = 60_000;
const GAP_MS_MAX = 100;

/**
 * Polls until `condition` returns something other than undefined or false. A throw counts as "not yet", and is reported
 * on timeout. A condition that is asynchronous asks another process, so it is polled less often as time passes.
 */
export async function until<T>(
  what: string | (() => string),
  condition: () => T | undefined | false | Promise<T | undefined | false>,
  { timeoutMs = PATIENCE_MS, everyMs = 10 }: { timeoutMs?: number; everyMs?: number } = {},
): Promise<T> {
  const startMs = nowMs();
  let trouble: unknown;
  for (;;) {
    let gapMs = everyMs;
    try {
      const asked = condition();
      if (asked instanceof Promise) gapMs = Math.max(everyMs, Math.min((nowMs() - startMs) / 10, GAP_MS_MAX));
      const result = await asked;
      if (result !== undefined && result !== false) return result;
      trouble = undefined;
    } catch (thrown) {
      trouble = thrown;
    }
    if (nowMs() > startMs + timeoutMs) {
      const why =
        trouble === undefined ? '' : ` (last: ${trouble instanceof Error ? trouble.message : JSON.stringify(trouble)})`;
      throw new Error(`not within ${timeoutMs} ms: ${typeof what === 'string' ? what : what()}${why}`);
    }
    await pause(gapMs);
  }
}

/** Fails after `timeoutMs` instead of hanging. `what` may be a function, to report the state at that moment. */
export async function within<T>(what: string | (() => string), timeoutMs: number, promise: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new Error(`not within ${timeoutMs} ms: ${typeof what === 'string' ? what : what()}`)),
      timeoutMs,
    );
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}

export interface Spread {
  readonly min: number;
  readonly median: number;
  readonly max: number;
}

export function spread(values: readonly number[]): Spread {
  const sorted = [...values].sort((a, b) => a - b);
  return { min: sorted[0] ?? NaN, median: sorted[Math.floor(sorted.length / 2)] ?? NaN, max: sorted.at(-1) ?? NaN };
}

export const spreadText = (values: readonly number[]): string => {
  const { min, median, max } = spread(values);
  return `min ${Math.round(min)} ms, median ${Math.round(median)} ms, max ${Math.round(max)} ms (n=${values.length})`;
};
