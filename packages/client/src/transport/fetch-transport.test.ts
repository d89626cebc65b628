import { afterEach, expect, it, vi } from 'vitest';
import { FetchTransport, shouldRequestZstd } from './fetch-transport.ts';

afterEach(() => void vi.unstubAllGlobals());

it.each([
  [true, 200, 'text', true],
  [true, 404, 'text', false],
  [true, 200, null, false],
  [false, 200, 'text', false],
])('if a stream is wanted (%s), a %i with the body %s is streamed: %s', async (isStream, status, body, isStreamed) => {
  const transport = new FetchTransport('http://a', async () => new Response(body, { status }), false);
  const request = { method: 'GET', target: '/', headers: {}, body: undefined, isStream, onHead: () => {} } as const;
  expect('stream' in (await transport.send(request).response)).toBe(isStreamed);
});

it.each([
  [{ undici: '8.0.0', zstd: '1' }, true],
  [{ undici: '7.11.0', zstd: '1' }, true],
  [{ undici: '7.10.0', zstd: '1' }, false],
  [{ undici: '6.21.0', zstd: '1' }, false],
  [{ undici: '8.0.0' }, false],
])('whether a runtime with %j asks for zstd is %s', (versions, expected) => {
  vi.stubGlobal('process', { versions });
  const asks = shouldRequestZstd();
  vi.unstubAllGlobals();
  expect(asks).toBe(expected);
});
