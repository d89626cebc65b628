// A stock that cannot fall below zero: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/stock.mts

import { MeridianClient, MeridianRequestError } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });
await nearby.putNamespace('exact', { mode: 'strong' });
const exact = nearby.withNamespace('exact');

/** Whether there was enough. Call it again with the same order if it fails: the order is counted once. */
async function take(item: string, count: number, order: string): Promise<boolean> {
  try {
    await exact.increment(`stock:${item}`, -count, { min: 0, idempotencyKey: order });
    return true;
  } catch (error) {
    if (error instanceof MeridianRequestError && error.code === 'CONDITION_FAILED') return false;
    throw error;
  }
}

await exact.put('stock:lamp', 3);
console.log(await take('lamp', 2, 'order-1')); // true
console.log(await take('lamp', 2, 'order-2')); // false: one is left
console.log(await take('lamp', 2, 'order-1')); // true: the same order again, and still one left
