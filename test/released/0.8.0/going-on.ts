import type { MeridianClient } from '@meridian/client';
import { expect } from 'vitest';
import { goOnFromNullFields, type NullFieldTokens } from '../0.7.0/going-on.ts';

const HOMES = { namespace: 'homes' };
const TRANSFER = [
  { op: 'increment', key: 'home:from', increment: -5 },
  { op: 'increment', key: 'home:to', increment: 5 },
] as const;

/** Moves the homes of keys in this release's stores, before and after the upgrade is finished. Each client talks to another region. */
export async function goOnFromHomes(clients: readonly MeridianClient[], tokens: NullFieldTokens): Promise<void> {
  const [first, second] = clients as [MeridianClient, MeridianClient];
  const moveTo = async (writer: MeridianClient, round: number): Promise<void> => {
    await writer.increment('traveller', { visits: 1 }, HOMES);
    // The former home must not serve its old value, even once.
    for (const client of clients) expect((await client.get('traveller', HOMES))?.value).toEqual({ visits: 2 + round });
    const { results } = await writer.transact(TRANSFER, HOMES);
    expect(results).toMatchObject([{ value: 70 - 5 * round }, { value: 130 + 5 * round }]);
  };
  await moveTo(second, 1);
  // The stores also have the keys of earlier releases. This finishes the upgrade.
  await goOnFromNullFields(clients, tokens);
  await moveTo(first, 2);
}
