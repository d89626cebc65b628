// Orders, the newest first: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/orders.mts

import { MeridianClient } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });

async function order(customer: string, items: string[]): Promise<void> {
  const key = `orders/${customer}/${new Date().toISOString()}/${crypto.randomUUID()}`;
  await nearby.put(key, { items });
}

await order('ada', ['lamp']);
await order('ada', ['bulb']);
const { items: latest } = await nearby.listPage<{ items: string[] }>({
  prefix: 'orders/ada/',
  reverse: true,
  limit: 10,
});
console.log(latest.map(({ value }) => value?.items)); // [ [ 'bulb' ], [ 'lamp' ] ]
