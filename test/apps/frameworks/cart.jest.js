// Jest runs this with its defaults: as CommonJS, in a context of its own.
const { MeridianClient } = require('meridian/client');
const { startCluster } = require('meridian/testing');
const { z } = require('zod');

const Cart = z.object({ items: z.number(), coupon: z.string().default('none') });
let cluster;
beforeAll(async () => {
  cluster = await startCluster();
}, 60_000);
afterAll(() => cluster.stop());

test('values are checked by a schema of Zod', async () => {
  const client = new MeridianClient({ endpoint: cluster.endpoint });
  await client.put('cart', { items: 1 }, { schema: Cart });
  expect((await client.get('cart', { schema: Cart })).value).toEqual({ items: 1, coupon: 'none' });
  await expect(client.put('cart', { items: 'many' }, { schema: Cart })).rejects.toThrow(/Nothing was written.*items: /);
  await client.update('cart', (cart) => ({ ...cart, items: cart.items + 1 }), { schema: Cart, merge: 'fields' });
  await client.put('newer', { items: 1, note: 'kept' });
  await client.update('newer', (cart) => ({ ...cart, items: 2 }), { schema: Cart, merge: 'fields' });
  expect((await client.get('newer')).value).toEqual({ items: 2, note: 'kept' });
  await expect(client.put('cart', {}, Cart)).rejects.toThrow('{ schema }');
  await client.put('old', { count: 1 });
  await expect(client.get('old', { schema: Cart })).rejects.toMatchObject({ code: 'SCHEMA_MISMATCH' });
  expect((await cluster.client().get('cart')).value.items).toBe(2);
}, 60_000);

test('objects and bytes of the test are stored by a client of the cluster', async () => {
  await cluster.client().put('nested', { list: [{ a: 1 }] });
  await cluster.client().putRaw('bytes', new Uint8Array([1, 2]), 'application/octet-stream');
  expect([...(await cluster.client().getRaw('bytes')).bytes]).toEqual([1, 2]);
}, 60_000);
