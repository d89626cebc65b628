import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { networkFor } from './network.ts';
import type { Network, OutgoingRequest } from './transport.ts';
import { fakeAgents } from './undici.testing.ts';

let agents: ReturnType<typeof fakeAgents>;
beforeEach(() => {
  agents = fakeAgents();
});
afterEach(() => void vi.unstubAllGlobals());

const request = (): OutgoingRequest => ({
  method: 'GET',
  target: '/',
  headers: {},
  body: undefined,
  isStream: false,
  onHead: () => {},
});

function transportOf(network: Network, endpoint = 'http://network.test') {
  onTestFinished(() => network.close());
  return network.transportTo(endpoint);
}

it.each([
  ['no `fetch`', false, false, true],
  ['the global `fetch`', true, true, true],
  ['a `fetch` of its own', true, false, false],
])('whether a client with %s lends it its connections', async (_what, isOption, isGlobal, hasPool) => {
  const given = vi.fn<typeof fetch>(async () => new Response());
  if (isGlobal || !isOption) vi.stubGlobal('fetch', given);
  await transportOf(networkFor(isOption ? { fetch: given } : {})).send(request()).response;
  const init = given.mock.lastCall?.[1] as RequestInit;
  expect('dispatcher' in init).toBe(hasPool);
  // It may be a polyfill that cannot decode zstd.
  expect(init.headers).not.toHaveProperty('accept-encoding');
});

it.each([
  ['by default', {}, 'http://network.test', true],
  ['if it is an option', { fetch }, 'http://network.test', false],
  ['for a URL with credentials', {}, 'http://user:secret@network.test', false],
])('whether `fetch` is bypassed %s', (_when, options, endpoint, isDirect) => {
  const network = networkFor(options);
  transportOf(network, endpoint);
  expect(network.bypassesFetch).toBe(isDirect);
});

it('keeps the connections to a node open until its last client is closed', async () => {
  const [one, other] = [networkFor({}), networkFor({})];
  for (const network of [one, other]) transportOf(network, 'http://shared.test');
  expect([one.bypassesFetch, other.bypassesFetch]).toEqual([true, true]);
  await one.close();
  expect(agents).toMatchObject([{ isClosed: false }]);
  await other.close();
  expect(agents).toMatchObject([{ isClosed: true }]);
});

it.each([
  ['keeps the connections if it was quick', 999, [false]],
  ['replaces the connections if it was slow', 1_000, [true, false]],
])('an aborted request %s', async (_what, afterMs, closed) => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const exchange = transportOf(networkFor({}), 'http://aborted.test').send(request());
  vi.advanceTimersByTime(afterMs);
  exchange.abort();
  await expect(exchange.response).rejects.toMatchObject({ failure: { wasSent: false } });
  expect(agents.map(({ isClosed }) => isClosed)).toEqual(closed);
});

it('rejects a client certificate beside a `fetch`', () => {
  const options = { fetch, clientCertificate: { cert: '', key: '' } as never };
  expect(() => networkFor(options)).toThrow('Pass either `clientCertificate` or `fetch`');
});
