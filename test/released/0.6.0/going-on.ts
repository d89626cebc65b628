import type { MeridianClient } from '@meridian/client';
import { expect } from 'vitest';
import { expectEverywhere } from '../0.4.0/going-on.ts';
import { goOnFromNotes, type NotedTokens } from '../0.5.0/going-on.ts';

export interface OverruledTokens extends NotedTokens {
  /** Of the key `ticket`, whose delete has lost to a put. */
  readonly ticketContext: string;
}

/** Changes what was new in this release's stores, before and after the upgrade is finished. Each client talks to another region. */
export async function goOnFromOverruled(clients: readonly MeridianClient[], tokens: OverruledTokens): Promise<void> {
  const [first, second] = clients as [MeridianClient, MeridianClient];
  // This key has taken more idempotency keys than its register holds.
  const sell = (client: MeridianClient) => client.increment('sold', 1, { namespace: 'busy', idempotencyKey: 'later' });
  expect(await sell(first)).toBe(1_021);
  await second.merge('rights', { admin: null });
  // The stores also have the keys of the releases before. This finishes the upgrade.
  await goOnFromNotes(clients, tokens);
  expect(await sell(second)).toBe(1_021);
  await first.put('ticket', { state: 'closed' }, { context: tokens.ticketContext });
  await expectEverywhere(clients, 'rights', { name: 'Ada' });
  await expectEverywhere(clients, 'ticket', { state: 'closed' });
  for (const key of ['rights', 'ticket']) expect((await first.get(key))?.overruled).toBeUndefined();
}
