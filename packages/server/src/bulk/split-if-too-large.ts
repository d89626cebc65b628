import { MeridianRequestError } from '@meridian/client/api/errors';

/**
 * Sends the items in one request. If the request is rejected as too large, for example by a proxy,
 * each half is sent recursively. Returns the results of all requests, in order.
 * @throws whatever `send` throws, including when a single item is too large. The preceding items have then already been sent.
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
