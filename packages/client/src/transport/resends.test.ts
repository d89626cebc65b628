import { afterEach, expect, it, vi } from 'vitest';
import { MeridianClient } from '../client.ts';
import { NETWORK } from './network.ts';
import { defaultNetwork as portableNetwork } from './portable-network.ts';
import { resendGuardFor } from './resends.ts';

afterEach(() => void vi.unstubAllGlobals());

it.each([
  ["Deno's own fetch gets a body that it cannot resend", false, expect.any(Blob)],
  ["an application's fetch in Deno gets the text, and may have resent it", true, '{"value":1}'],
])('%s', async (_what, isOwn, body) => {
  const fetch = vi.fn<typeof globalThis.fetch>().mockRejectedValue(new TypeError('client error (Connect): refused'));
  vi.stubGlobal('Deno', {});
  if (!isOwn) vi.stubGlobal('fetch', fetch);
  const inDeno = { [NETWORK]: portableNetwork(undefined) };
  const client = new MeridianClient({ endpoint: 'http://a', ...(isOwn ? { fetch } : inDeno) });
  await expect(client.put('k', 1)).rejects.toMatchObject({ wasSent: isOwn });
  expect(fetch.mock.lastCall?.[1]?.body).toEqual(body);
});

it.each([
  ['1.3.9', 'GET', false],
  ['1.3.9', 'POST', true],
  ['1.4.0', 'POST', false],
  ['1.4.0', 'PUT', true],
  ['1.4.0', 'DELETE', true],
  [undefined, 'PUT', false],
] as const)('with Bun %s, a %s needs a new connection: %s', (bun, method, isNew) => {
  vi.stubGlobal('process', { versions: { bun } });
  const guard = resendGuardFor({ method, target: '/kv/k', body: undefined }, true);
  vi.unstubAllGlobals();
  expect(guard).toEqual(isNew ? { options: { keepalive: false } } : {});
});

it.each([
  ['GET', '/kv/k', {}],
  ['POST', '/kv/k?method=DELETE', { options: { body: expect.any(Blob) } }],
  ['DELETE', '/kv/k', { mayResend: true }],
] as const)('in Deno, only a delete that is sent as a POST gets a filler body: %s %s', (method, target, guard) => {
  vi.stubGlobal('Deno', {});
  expect(resendGuardFor({ method, target, body: undefined }, true)).toEqual(guard);
});
