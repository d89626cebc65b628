import type { MeridianClient } from '@meridian/client';
import { expect } from 'vitest';
import type { NullFieldTokens } from '../0.7.0/going-on.ts';
import { goOnFromWriteIds } from '../0.9.0/going-on.ts';

const EVENTUAL = { namespace: 'refilled' };
const STRONG = { namespace: 'refilled-strong' };
const TRANSFER = [
  { op: 'increment', key: '{pair}from', increment: -5 },
  { op: 'increment', key: '{pair}to', increment: 5 },
] as const;

/**
 * Changes keys that a store wrote under its ids before and after a refill, before and after the upgrade is finished. Each
 * client talks to another region, and the third to the refilled store.
 */
export async function goOnFromRefill(clients: readonly MeridianClient[], tokens: NullFieldTokens): Promise<void> {
  const [first, , refilled] = clients as [MeridianClient, MeridianClient, MeridianClient];
  const writeAt = async (writer: MeridianClient, round: number): Promise<void> => {
    for (const options of [EVENTUAL, STRONG]) {
      await writer.increment('count', 1, options);
      for (const client of clients)
        await expect.poll(async () => (await client.get('count', options))?.value).toBe(7 + round);
    }
    const { results } = await writer.transact(TRANSFER, STRONG);
    expect(results).toMatchObject([{ value: 70 - 5 * round }, { value: 130 + 5 * round }]);
  };
  await writeAt(refilled, 1);
  // The stores also have the keys of earlier releases. This finishes the upgrade, if there is one to finish.
  await goOnFromWriteIds(clients, tokens);
  await writeAt(first, 2);
  // Only the store's former id is recorded as incomplete.
  await expect.poll(async () => (await refilled.health()).state).toBe('serving');
}
