import { MeridianClient } from 'meridian/client';

// In module scope, so they exist before Next.js replaces `fetch`.
const endpoints = process.env.ENDPOINTS.split(',');
export const withOneEndpoint = new MeridianClient({ endpoint: endpoints[0], namespace: 'exact' });
export const withSeveralEndpoints = new MeridianClient({ endpoints, namespace: 'exact' });
