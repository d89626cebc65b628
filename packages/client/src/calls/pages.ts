// Pagination for the client's key listings. A `Listing` describes what remains to be listed: a key range, the cursor
// of the next page, and how many more keys are wanted (`maxItems`).

import { MeridianRequestError } from '../api/errors.ts';
import type { ListPage } from '../api/types.ts';
import type { Listing } from './listing.ts';

/**
 * Yields the pages of a listing, up to its `maxItems`. If the cluster rejects a cursor that it issued,
 * as after a change of its secret, the listing resumes from the last key.
 */
export async function* pagesOf<Value>(
  initialListing: Listing,
  read: (listing: Listing) => Promise<ListPage<Value>>,
): AsyncGenerator<ListPage<Value>, void, void> {
  let lastKey: string | undefined;
  for (let listing = initialListing; listing.maxItems > 0;) {
    let page: ListPage<Value>;
    try {
      page = await read(listing);
    } catch (error) {
      const isCursorFromEarlierPage = listing.cursor !== undefined && listing.cursor !== initialListing.cursor;
      if (!isCursorFromEarlierPage || !(error instanceof MeridianRequestError) || error.code !== 'INVALID_CURSOR')
        throw error;
      listing = lastKey === undefined ? initialListing : resumedFrom(lastKey, listing);
      const resumedPage = await read(listing);
      // A range includes its start, so the last key is filtered out.
      page = { ...resumedPage, items: resumedPage.items.filter(({ key }) => key !== lastKey) };
    }
    lastKey = page.items.at(-1)?.key ?? lastKey;
    yield page;
    if (page.cursor === undefined) return;
    listing = { ...listing, cursor: page.cursor, maxItems: listing.maxItems - page.items.length };
  }
}

function resumedFrom(key: string, listing: Listing): Listing {
  const { range } = listing;
  return { ...listing, cursor: undefined, range: { ...range, ...(range.reverse ? { end: key } : { start: key }) } };
}
