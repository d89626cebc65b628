// Prints what the client reads while msw runs, and after it is closed. The argument says when msw starts.

import { HttpResponse, http } from 'msw';
import { setupServer } from 'msw/node';

const { ENDPOINT } = process.env;
const KEYS = ['tea', 'jam', 'rum'];
const json = { 'content-type': 'application/json' };
for (const key of KEYS)
  await fetch(`${ENDPOINT}/kv/${key}`, { method: 'PUT', headers: json, body: '{"value":"real"}' });
const real = await fetch(`${ENDPOINT}/kv/tea`);
const envelope = await real.json();
// Without them, the client would reject the response as one of another server.
const headers = [...real.headers].filter(([name]) => name.startsWith('meridian-'));

const respond = ({ params: { key } }) => HttpResponse.json({ ...envelope, key, value: `mock ${key}` }, { headers });
const mocks = setupServer(http.get(`${ENDPOINT}/kv/:key`, respond));
const startIf = (moment) => moment === process.argv[2] && mocks.listen({ onUnhandledFrame: 'error' });

startIf('before the import');
const { MeridianClient } = await import('meridian/client');
startIf('before the client is created');
const client = new MeridianClient({ endpoint: ENDPOINT });
// Concurrent calls, because a handler for single keys would not match a batch.
const readAll = () => Promise.all(KEYS.map(async (key) => (await client.get(key)).value));
await readAll();
startIf('after the first calls');
const during = await readAll();
mocks.close();

console.log(JSON.stringify({ during, after: await readAll() }));
