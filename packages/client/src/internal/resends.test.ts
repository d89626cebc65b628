import { afterEach, expect, it, vi } from 'vitest';
import { MeridianClient } from '../client.ts';

afterEach(() => void vi.unstubAllGlobals());

it.each([
  ["Deno's own fetch gets a body that it cannot resend", false, expect.any(Blob)],
  ["an application's fetch in Deno gets the text, and may have resent it", true, '{"value":1}'],
])('%s', async (_what, isOwn, body) => {
  const fetch = vi.fn<typeof globalThis.fetch>().mockRejectedValue(new TypeError('client error (Connect): refused'));
  vi.stubGlobal('Deno', {});
  if (!isOwn) vi.stubGlobal('fetch', fetch);
  const client = new MeridianClient({ endpoint: 'http://a', ...(isOwn && { fetch }) });
  await expect(client.put('k', 1)).rejects.toMatchObject({ wasSent: isOwn });
  expect(fetch.mock.lastCall?.[1]?.body).toEqual(body);
});
