import { expect, it, vi } from 'vitest';
import { MeridianClient } from './client.ts';

it.each<[string, (client: MeridianClient) => Promise<unknown>]>([
  ['cannot be the name of a namespace', (client) => client.delete('k', { namespace: '..' })],
  ['cannot be the name of a namespace', (client) => client.deletePrefix('k', { namespace: '.' })],
  ['cannot be the name of a namespace', (client) => client.dropNamespace('')],
  ['cannot be the name of a namespace', (client) => client.dropNamespace(undefined as never)],
  ['cannot be the name of a namespace', (client) => client.dropNamespace('\ud800')],
  ['must be a string, not null', (client) => client.delete(null as never)],
  ['`prefix` must be a string', (client) => client.deletePrefix(null as never)],
  ['printable ASCII characters only', (client) => client.delete('k', { ifMatch: 'é' })],
  ['`batch` takes an array', (client) => client.batch({} as never)],
  ['takes the work as a function', (client) => client.lock('k', {}, undefined as never)],
  ['`getMany` takes an array', (client) => client.transaction((tx) => tx.getMany('key' as never))],
  ['the amount before its options', (client) => client.transaction((tx) => tx.increment('k', { ttlSeconds: 60 }))],
])('sends nothing for an argument that a request would change into something else: %s (%#)', async (advice, call) => {
  const fetch = vi.fn();
  await expect(call(new MeridianClient({ endpoint: 'http://a', fetch }))).rejects.toThrow(advice);
  expect(fetch).not.toHaveBeenCalled();
});
