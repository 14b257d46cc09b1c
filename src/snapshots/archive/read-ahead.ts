import type { ByteSource } from '../../base/interfaces/object-store.ts';

/** Requests the next `count` chunks while the caller uses the current one. Chunks must therefore stay valid. */
export async function* readAhead(chunks: ByteSource, count = 1): AsyncGenerator<Uint8Array> {
  // A generator takes several requests at once, and answers them in turn.
  const source = (async function* () {
    yield* chunks;
  })();
  const ask = (): Promise<IteratorResult<Uint8Array>> => {
    const asked = source.next();
    // The error is thrown at the later `await`; until then nothing handles it.
    asked.catch(() => {});
    return asked;
  };
  const next = Array.from({ length: count }, ask);
  try {
    for (;;) {
      const result = await next.shift()!;
      if (result.done === true) return;
      next.push(ask());
      yield result.value;
    }
  } finally {
    // Don't await: a pending request may take as long as the store is away. Errors of closing don't matter.
    source.return().catch(() => {});
  }
}
