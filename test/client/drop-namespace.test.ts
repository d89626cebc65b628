import { MeridianClient } from '@meridian/client';
import { ServedNode } from '@meridian/server/cli/served-node.testing';
import { expect, it } from 'vitest';

const node = ServedNode.forEachTest();
const drop = () => new MeridianClient({ endpoint: node.endpoint }).dropNamespace('shop', { purge: true });
const queries = () => node.requests.map(({ path }) => Object.fromEntries(new URL(path, node.endpoint).searchParams));

it('confirms the name of the namespace', async () => {
  await node.putNamespace('shop');
  await drop();
  expect(queries()).toEqual([{ confirm: 'shop', purge: 'true' }]);
});
