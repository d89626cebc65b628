// A transfer: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/transfer.mts

import { MeridianClient, MeridianRequestError } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });
await nearby.putNamespace('exact', { mode: 'strong' });
const exact = nearby.withNamespace('exact');

/** Whether there was enough. Call it again with the same id if it fails: the amount moves once. */
async function transfer(from: string, to: string, amount: number, id: string): Promise<boolean> {
  if (!(amount > 0)) throw new RangeError('The amount must be positive.');
  try {
    await exact.transact(
      [
        { op: 'increment', key: `balance:${from}`, increment: -amount, min: 0 },
        { op: 'increment', key: `balance:${to}`, increment: amount },
      ],
      { idempotencyKey: id },
    );
    return true;
  } catch (error) {
    if (error instanceof MeridianRequestError && error.failed?.reason === 'out-of-bounds') return false;
    throw error;
  }
}

await exact.put('balance:ada', 100);
console.log(await transfer('ada', 'bob', 70, 'transfer-1')); // true
console.log(await transfer('ada', 'bob', 70, 'transfer-2')); // false: 30 are left
console.log(await exact.transaction((tx) => tx.getMany(['balance:ada', 'balance:bob']), { readOnly: true })); // [ 30, 70 ]
