import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { networkFor } from './network.ts';

afterEach(() => void vi.unstubAllGlobals());

it.each([
  ['by default', {}, 'http://network.test', true],
  ['if it is an option', { fetch }, 'http://network.test', false],
  ['for a URL with credentials', {}, 'http://user:secret@network.test', false],
])('whether `fetch` is bypassed %s', (_when, options, endpoint, isDirect) => {
  const network = networkFor(options);
  onTestFinished(() => network.close());
  network.transportTo(endpoint);
  expect(network.bypassesFetch).toBe(isDirect);
});

it('uses `fetch` in Node before 20.16', () => {
  vi.stubGlobal('process', { versions: process.versions });
  const network = networkFor({});
  vi.unstubAllGlobals();
  expect(network.bypassesFetch).toBe(false);
});

it('rejects a client certificate beside a `fetch`', () => {
  const options = { fetch, clientCertificate: { cert: '', key: '' } as never };
  expect(() => networkFor(options)).toThrow('Pass either `clientCertificate` or `fetch`');
});
