// A leader: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/leader.mts

import { MeridianClient } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });
await nearby.putNamespace('exact', { mode: 'strong' });
const exact = nearby.withNamespace('exact');

async function lead(work: (fence: number, signal: AbortSignal) => Promise<void>): Promise<void> {
  for (;;) {
    try {
      return await exact.lock('leader', { ttlSeconds: 10 }, ({ fence, signal }) => work(fence, signal));
    } catch (error) {
      console.error(error); // the lock was lost, no node responded, or the work failed
      await new Promise((resolve) => setTimeout(resolve, 1_000));
    }
  }
}

await lead(async (fence, signal) => {
  signal.throwIfAborted(); // before each step of the work
  console.log(`leader ${fence}`); // leader 1
});
