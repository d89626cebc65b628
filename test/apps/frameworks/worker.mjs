import { MeridianClient } from 'meridian/client';

// One client serves all requests, though workerd abandons the promises of a request that has ended.
let client;

export default {
  async fetch(_request, { ENDPOINT }) {
    client ??= new MeridianClient({ endpoint: ENDPOINT });
    await client.update('workerd', (visits = 0) => visits + 1, { whole: true });
    return Response.json((await client.get('workerd', { consistency: 'strong' })).value);
  },
};
