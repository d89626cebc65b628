import type { MeridianClient } from '@meridian/client';
import { expect } from 'vitest';
import type { Tokens } from '../tokens.ts';

/** What clients of this release hold besides. Both are of the key `order`, which has a conflict in one field. */
export interface LaterTokens extends Tokens {
  readonly orderContext: string;
  readonly watchCursor: string;
}

const BANK = { namespace: 'bank' };
/** The transactions of these names were open when the nodes were killed. */
const TRANSFERS = ['acknowledged', 'unanswered', 'refused'];

/**
 * Changes the merged fields and the keys of transactions in this release's stores, before and after the upgrade is finished. Each client
 * talks to another region.
 */
export async function goOnChanging(clients: readonly MeridianClient[], tokens: LaterTokens): Promise<void> {
  const [first] = clients as [MeridianClient];
  await changeEverywhere(clients, 1);
  await first.finishUpgrade();
  await changeEverywhere(clients, 2);

  const resolved = { items: { tea: 5 }, note: 'knock', paid: true };
  await first.put('order', resolved, { context: tokens.orderContext, overlap: 'keep' });
  await expectEverywhere(clients, 'order', { ...resolved, round: 2 });
  for await (const event of first.watch('order', { cursor: tokens.watchCursor, onReset: () => undefined })) {
    // A cursor of this age may get a reset for other reasons.
    expect(event).not.toMatchObject({ reason: 'cursor' });
    if (event.type === 'put') break;
  }
}

async function changeEverywhere(clients: readonly MeridianClient[], round: number): Promise<void> {
  const [first] = clients as [MeridianClient];
  await Promise.all(clients.map((client) => client.increment('basket', { items: { tea: 1 }, total: 0.25 })));
  await Promise.all(clients.map((client) => client.increment('score')));
  for (const key of ['order', 'report']) await first.merge(key, { round });
  const items = { tea: 6 + 3 * round, only0: 1, only1: 1, only2: 1 };
  await expectEverywhere(clients, 'basket', { items, total: 0.75 + 0.75 * round });
  await expectEverywhere(clients, 'score', 107 + 3 * round);
  await expectEverywhere(clients, 'report', { title: 'b', pages: 2, round });

  const operations = TRANSFERS.map((name) => ({ op: 'increment', key: `${name}:to`, increment: 1 }) as const);
  const { results } = await first.transact(operations, BANK);
  expect(results).toMatchObject([130, 130, 111].map((before) => ({ value: before + round })));
}

/** Every region ends with this value, and with no conflict. */
export async function expectEverywhere(clients: readonly MeridianClient[], key: string, value: unknown): Promise<void> {
  for (const client of clients) {
    const shown = () => client.get(key).then((entry) => [entry?.value, entry?.conflict]);
    await expect.poll(shown, { message: `${key} at ${client.endpoint}` }).toEqual([value, false]);
  }
}
