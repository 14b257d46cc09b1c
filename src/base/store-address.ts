// Tells the parameters of an object store's URL that only describe new objects from those that say where the store is.

/** Parameters for server-side encryption and for the ACL. Two URLs that differ only in them name the same store. */
export const OBJECT_PARAMETERS = ['sse', 'sse-kms-key-id', 'sse-bucket-key', 'acl'] as const;

/** Returns the URL without OBJECT_PARAMETERS. The rest keeps its spelling, since other releases compare it as text. */
export function storeAddressOf(url: string): string {
  const queryAt = url.indexOf('?');
  if (queryAt < 0 || !/^s3:/i.test(url)) return url;
  const kept = url
    .slice(queryAt + 1)
    .split('&')
    .filter((pair) => !OBJECT_PARAMETERS.some((name) => pair.startsWith(`${name}=`)));
  return url.slice(0, queryAt) + (kept.length === 0 ? '' : `?${kept.join('&')}`);
}
