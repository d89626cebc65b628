// Writes, reads and watches over TLS, and prints which build of the client the runtime has chosen.

import process from 'node:process';
import { MeridianClient } from 'meridian/client';

const client = new MeridianClient(JSON.parse(process.env.OPTIONS));
const key = crypto.randomUUID();
await client.put(key, 'thé');
const mirror = await client.mirror(key);
const values = [(await client.get(key)).value, mirror.get(key)];
await client.close();
console.log(JSON.stringify({ values, isPortable: import.meta.resolve('meridian/client').includes('/portable/') }));
