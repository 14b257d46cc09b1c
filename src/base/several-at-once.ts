// Runs many requests to an object store, a few at a time.

/** Most requests that are under way together. The S3 client has 16 connections, and the archive needs some of them. */
const AT_ONCE = 8;

/**
 * Calls `request` for each item, several at a time, and returns the results in the items' order. After a failure it
 * begins no more, and throws once those under way have ended.
 */
export async function severalAtOnce<Item, Result>(
  items: readonly Item[],
  request: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results = new Array<Result>(items.length);
  let next = 0;
  let failure: { readonly thrown: unknown } | undefined;
  const work = async (): Promise<void> => {
    try {
      for (let at = next++; at < items.length && failure === undefined; at = next++)
        results[at] = await request(items[at]!);
    } catch (thrown) {
      failure ??= { thrown };
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
  if (failure !== undefined) throw failure.thrown;
  return results;
}
