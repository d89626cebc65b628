import { MeridianClient } from 'meridian/client';

const client = new MeridianClient({ endpoint: process.env.ENDPOINT });

export const dynamic = 'force-dynamic';
// The strongest wish for caching that a route can state.
export const fetchCache = 'default-cache';

export async function GET() {
  await client.update('next', (visits = 0) => visits + 1, { whole: true });
  return Response.json((await client.get('next', { consistency: 'strong' })).value);
}
