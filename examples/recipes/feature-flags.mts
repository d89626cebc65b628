// Feature flags: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/feature-flags.mts

import { MeridianClient } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });

const flags = await nearby.mirror<boolean>('flag/');
const isOn = (name: string): boolean => flags.get(`flag/${name}`) ?? false;

await nearby.put('flag/new-checkout', true);
console.log(isOn('new-checkout')); // true
flags.close(); // when the process ends
