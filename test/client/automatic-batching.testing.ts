import { MeridianClient } from '@meridian/client';
import type { ClientOptions } from '@meridian/client/api/options';
import type { ServedNode } from '@meridian/server/cli/served-node.testing';

export const isAutomatic = (body: unknown): boolean => String(body).startsWith('{"automatic":true');

/** A client that has learned that it may batch. The node's list of requests is empty afterwards. */
export async function batchingClient(node: ServedNode, options: Partial<ClientOptions> = {}): Promise<MeridianClient> {
  const client = new MeridianClient({ endpoint: node.endpoint, ...options });
  await client.get('any');
  node.requests.length = 0;
  return client;
}

/** The number of calls in each request, where a single request counts as 1. */
export function sizesOf(node: ServedNode): readonly number[] {
  return node.requests.map(({ body }) => (isAutomatic(body) ? JSON.parse(body).operations.length : 1));
}
