// A unique number: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/unique-number.mts

import { MeridianClient } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });
await nearby.putNamespace('exact', { mode: 'strong' });
const exact = nearby.withNamespace('exact');

console.log(await exact.increment('last-invoice')); // 1
console.log(await exact.increment('last-invoice')); // 2
