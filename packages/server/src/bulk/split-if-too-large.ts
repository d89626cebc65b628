import { MeridianRequestError } from '@meridian/client/errors';

/**
 * Sends the items in one request. If that is refused as too large, as by a proxy, it sends each half in the same way. Returns the
 * results of all requests, in order.
 * @throws what `send` throws, also if a single item is too large. The parts before it have been sent then.
 */
export async function sendSplittingIfTooLarge<Item, Result>(
  items: readonly Item[],
  send: (part: readonly Item[]) => Promise<readonly Result[]>,
): Promise<readonly Result[]> {
  try {
    return await send(items);
  } catch (error) {
    if (!(error instanceof MeridianRequestError && error.status === 413) || items.length < 2) throw error;
  }
  const half = Math.ceil(items.length / 2);
  return [
    ...(await sendSplittingIfTooLarge(items.slice(0, half), send)),
    ...(await sendSplittingIfTooLarge(items.slice(half), send)),
  ];
}
