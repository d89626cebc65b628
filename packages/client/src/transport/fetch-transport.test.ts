import { expect, it } from 'vitest';
import { FetchTransport } from './fetch-transport.ts';

it.each([
  [true, 200, 'text', true],
  [true, 404, 'text', false],
  [true, 200, null, false],
  [false, 200, 'text', false],
])('if a stream is wanted (%s), a %i with the body %s is streamed: %s', async (isStream, status, body, isStreamed) => {
  const transport = new FetchTransport('http://a', async () => new Response(body, { status }));
  const request = { method: 'GET', target: '/', headers: {}, body: undefined, isStream, onHead: () => {} } as const;
  expect('stream' in (await transport.send(request).response)).toBe(isStreamed);
});
