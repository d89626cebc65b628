import { MeridianClient } from 'meridian/client';

let client;
let started = 0;

export default {
  async fetch(request, { ENDPOINT }) {
    const { pathname } = new URL(request.url);
    if (pathname === '/') return Response.json(started);
    client ??= new MeridianClient({ endpoint: ENDPOINT, namespace: 'exact', timeoutMs: 30_000 });
    started += 1;
    return Response.json(await client.increment(pathname.slice(1)));
  },
};
