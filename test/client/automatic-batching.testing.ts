import { MeridianClient } from '@meridian/client';
import type { ClientOptions } from '@meridian/client/api/options';
import { HedgeBudget } from '@meridian/client/sending/hedge-budget';
import { RECORD_SEPARATOR } from '@meridian/core/base/streamed-batch';
import type { Reply, ServedNode } from '@meridian/server/cli/served-node.testing';
import { vi } from 'vitest';
import { SHAPE } from '../shapes/shapes.ts';

export const keys = (count: number) => Array.from({ length: count }, (_, at) => `k${at}`);
export const values = (client: MeridianClient, count: number) =>
  Promise.all(keys(count).map(async (key) => (await client.get(key))?.value));
export const isAutomatic = (body: unknown): boolean =>
  /^\{"operations":.*,"sessions":\[[^\]]*\]\}$/s.test(String(body));

/** A client that has learned that it may batch. The node's list of requests is empty afterwards. */
export async function batchingClient(node: ServedNode, options: Partial<ClientOptions> = {}): Promise<MeridianClient> {
  const client = new MeridianClient({ endpoint: node.endpoint, ...options });
  await client.get('any');
  node.requests.length = 0;
  return client;
}

/** The number of calls in each request, where a single request counts as 1. */
export function sizesOf(node: ServedNode): readonly number[] {
  return node.requests.map(({ body }) => {
    if (!isAutomatic(body)) return 1;
    const { operations, transactions = operations } = JSON.parse(body);
    return transactions.length;
  });
}

/** A response to a batch with these results, in their order. */
export function replyWith(results: readonly { readonly status: number; readonly code?: string }[]): Reply {
  const records = results.map(({ status, code }, at) => JSON.stringify({ at, status, body: { code } }));
  return { status: 200, raw: Buffer.from(['', ...records, ''].join(RECORD_SEPARATOR)) };
}

/** A read that a busy machine delays by a second is sent again, which would count as another request. */
export function preventHedging(): void {
  vi.spyOn(HedgeBudget.prototype, 'take').mockReturnValue(false);
}

/** Advances `performance.now()`, until the mocks are restored. */
export function skipTime(ms: number): void {
  const now = vi.spyOn(performance, 'now');
  const earlier = now.getMockImplementation() ?? Object.getPrototypeOf(performance).now.bind(performance);
  now.mockImplementation(() => earlier() + ms);
}

/** Signed tokens and times differ between two runs, so only their presence is compared. */
export function comparable(end: PromiseSettledResult<unknown>): string {
  const { name, code, status, retry, detail, figures } = end.status === 'rejected' ? end.reason : ({} as never);
  const shown = end.status === 'fulfilled' ? end.value : { name, code, status, retry, detail, figures };
  return JSON.stringify(shown ?? 'none', (member, value) => {
    if (/^(context|valueContext|etag|time|expiresAt)$/.test(member)) return value && typeof value;
    if (member === 'tookMs') return typeof value;
    // With neighbours, these depend on which replica responds first, and when.
    if (SHAPE && /^(hops|replicasAnswered|stalenessMs)$/.test(member)) return typeof value;
    return typeof value === 'bigint' ? `${value}n` : value;
  });
}
