// Makes the client's preferred node hang, and then starts many reads at once.

import { MeridianClient } from 'meridian/client';

const { endpoints, control, calls } = JSON.parse(process.argv[2]);
const client = new MeridianClient({ endpoints, timeoutMs: 30_000 });
for (let left = 20; left > 0; left--) await client.get('warm');
await (await fetch(`${control}/?fault=hang&endpoint=${client.endpoint}`)).text();

const results = await Promise.allSettled(Array.from({ length: calls }, (_none, at) => client.get(`user:${at}`)));
const errors = results.flatMap(({ reason }) => reason?.message ?? []);
console.log(JSON.stringify({ served: calls - errors.length, errors: [...new Set(errors)] }));
