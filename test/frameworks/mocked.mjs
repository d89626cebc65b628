// Starts msw after the client has made its first calls, and prints what the client reads before, during and after the mocks.

import { MeridianClient } from 'meridian/client';
import { HttpResponse, http } from 'msw';
import { setupServer } from 'msw/node';

const { ENDPOINT } = process.env;
const KEYS = ['tea', 'jam', 'rum'];
const client = new MeridianClient({ endpoint: ENDPOINT });
// Concurrent calls, because a handler for single keys would not match a batch.
const readAll = () => Promise.all(KEYS.map(async (key) => (await client.get(key)).value));

for (const key of KEYS) await client.put(key, 'real');
const real = await fetch(`${ENDPOINT}/kv/tea`);
const envelope = await real.json();
// Without them, the client would reject the response as one of another server.
const headers = [...real.headers].filter(([name]) => name.startsWith('meridian-'));
const before = await readAll();

const respond = ({ params: { key } }) => HttpResponse.json({ ...envelope, key, value: `mock ${key}` }, { headers });
const mocks = setupServer(http.get(`${ENDPOINT}/kv/:key`, respond));
mocks.listen({ onUnhandledFrame: 'error' });
const during = await readAll();
mocks.close();

console.log(JSON.stringify({ before, during, after: await readAll() }));
