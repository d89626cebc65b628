// A cart: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/cart.mts

import { MeridianClient } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });

const WEEK = 7 * 86_400;

async function addItem(cart: string, item: string, count: number): Promise<void> {
  await nearby.merge(cart, {}, { create: true, ttlSeconds: WEEK });
  await nearby.increment(cart, { items: { [item]: count } }, { ttlSeconds: WEEK });
}

/** A count of 0 removes the item. */
async function setCount(cart: string, item: string, count: number): Promise<void> {
  await nearby.merge(cart, { items: { [item]: count > 0 ? count : null } }, { create: true, ttlSeconds: WEEK });
}

await addItem('cart:ada', 'tea', 2);
await addItem('cart:ada', 'jam', 1);
await setCount('cart:ada', 'jam', 0);
console.log((await nearby.get('cart:ada'))?.value); // { items: { tea: 2 } }
await nearby.delete('cart:ada'); // checked out
