// The client sends its session token at every level, and a token implies the level `session` for other HTTP clients.

import { MeridianClient } from '@meridian/client/client';
import { expect, it, onTestFinished } from 'vitest';
import { ServedNode } from '../../packages/server/src/cli/served-node.testing.ts';

const node = ServedNode.forEachTest();

const CALLS: Readonly<Record<string, (client: MeridianClient) => Promise<unknown>>> = {
  get: (client) => client.get('key'),
  getRaw: (client) => client.getRaw('key'),
  put: (client) => client.put('key', 2),
  create: (client) => client.create('new', 2),
  increment: (client) => client.increment('key', 1),
  delete: (client) => client.delete('key'),
  update: (client) => client.update('key', () => 2, { whole: true }),
  list: (client) => Array.fromAsync(client.list({ prefix: 'k' })),
  deletePrefix: (client) => client.deletePrefix('k'),
  batch: (client) => client.batch([{ op: 'put', key: 'key', value: 2 }]),
  'concurrent calls': (client) => Promise.all(['a', 'b', 'c', 'd'].map((key) => client.put(key, 2))),
};

it.each(Object.entries(CALLS))('%s names no level, and runs at `eventual`', async (_name, call) => {
  const client = new MeridianClient({ endpoint: node.endpoint });
  onTestFinished(() => client.close());
  await client.put('key', 1);
  node.simulated.calls.length = 0;
  await call(client);
  const levels = node.simulated.calls.map(({ options }) => [
    options.level,
    options.isDefaultLevel,
    Boolean(options.session),
  ]);
  expect(new Set(levels.map(String))).toEqual(new Set(['eventual,true,true']));
});
