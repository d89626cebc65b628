// Users who read their own writes: a recipe of docs/guide/recipes.md.
// Start the demo, and run: node examples/recipes/read-your-writes.mts

import { MeridianClient, MeridianRequestError } from 'meridian/client';

const endpoints = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003'];
const nearby = new MeridianClient({ endpoints });

async function inSession(request: Request, handle: (client: MeridianClient) => Promise<Response>): Promise<Response> {
  const cookie = /(?:^|; *)meridian=([\w.-]+)(?:;|$)/.exec(request.headers.get('cookie') ?? '')?.[1];
  let client = nearby.withSession(cookie?.replaceAll('.', ',')); // a cookie cannot hold commas
  const handled = await handle(client).catch((error) => {
    if (!(error instanceof MeridianRequestError) || error.code !== 'INVALID_SESSION') throw error;
    client = nearby.withSession();
    return handle(client);
  });
  const response = new Response(handled.body, handled); // the headers of a redirect are read-only
  const token = client.session?.replaceAll(',', '.') ?? '';
  response.headers.append('set-cookie', `meridian=${token}; Path=/; HttpOnly; Secure; SameSite=Lax`);
  return response;
}

const saved = await inSession(new Request('https://shop.example/profile'), async (client) => {
  await client.put('profile:ada', { name: 'Ada' });
  return new Response('saved');
});
console.log(saved.headers.get('set-cookie'));

async function orQuorum<Result>(call: (options: { timeoutMs?: number; consistency?: 'quorum' }) => Promise<Result>) {
  try {
    return await call({ timeoutMs: 1_000 });
  } catch (error) {
    if (!(error instanceof MeridianRequestError) || error.code !== 'SESSION_NOT_COVERED') throw error;
    return call({ consistency: 'quorum' });
  }
}

const cookie = saved.headers.get('set-cookie') ?? '';
const shown = await inSession(new Request('https://shop.example/profile', { headers: { cookie } }), async (client) =>
  Response.json((await orQuorum((options) => client.get('profile:ada', options)))?.value),
);
console.log(await shown.json()); // { name: 'Ada' }
