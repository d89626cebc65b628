// A rate limiter: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/rate-limiter.mts

import { MeridianClient } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });

async function isAllowed(client: string, perMinute: number): Promise<boolean> {
  const minute = Math.floor(Date.now() / 60_000);
  const used = Number(await nearby.increment(`rate:${client}:${minute}`, 1, { ttlSeconds: 120 }));
  const left = perMinute - used;
  return left >= 0;
}

console.log(await isAllowed('10.0.0.7', 100)); // true
