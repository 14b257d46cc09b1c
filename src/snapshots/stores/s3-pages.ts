// Follows the pages of an S3 listing: of objects, versions, uploads or parts.
//
// What must hold:
// - Only the server says where a listing ends. A page may be short or empty and still have a successor, as on AWS when
//   it meets many deleted objects in a row.
// - A listing that cannot be followed to its end throws. It never passes for complete, and never runs for ever.
import { OperationalError } from '../../base/errors.ts';

/** Most pages of one listing: enough for a hundred million entries. */
export const LISTING_PAGES_MAX = 100_000;

/** Parameters of a request that say where a listing goes on, such as ContinuationToken or KeyMarker. */
type Marker = Readonly<Record<string, string | undefined>>;

export const brokenListing = (what: string, reason: string): OperationalError =>
  new OperationalError('OBJECT_STORE_UNREACHABLE', `${what}: ${reason}; retry, and check the server`);

/** Returns the parameters that have a value. Some servers send empty elements for the others. */
const givenIn = (marker: Marker): Readonly<Record<string, string>> =>
  Object.fromEntries(Object.entries(marker).filter((entry): entry is [string, string] => (entry[1] ?? '') !== ''));

/**
 * Yields each page. `ask` adds the marker to its request, and `markerOf` reads the next one from a page. `what`: such
 * as "listing s3://…".
 */
export async function* pagesOf<Page extends { readonly IsTruncated?: boolean | undefined }>(
  what: string,
  ask: (marker: Readonly<Record<string, string>>) => Promise<Page>,
  markerOf: (page: Page) => Marker,
): AsyncGenerator<Page> {
  const followed = new Set<string>();
  let marker: Readonly<Record<string, string>> = {};
  while (followed.size < LISTING_PAGES_MAX) {
    const page = await ask(marker);
    yield page;
    marker = givenIn(markerOf(page));
    const hasMarker = Object.keys(marker).length > 0;
    if (!(page.IsTruncated ?? hasMarker)) return;
    if (!hasMarker) throw brokenListing(what, 'the server truncates the listing, but does not say where it goes on');
    const text = JSON.stringify(marker);
    if (followed.has(text)) throw brokenListing(what, 'the server repeats a continuation token or marker');
    followed.add(text);
  }
  throw brokenListing(what, `the listing has not ended after ${LISTING_PAGES_MAX} pages`);
}
