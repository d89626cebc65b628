import type { MeridianClient } from '@meridian/client';
import { expect } from 'vitest';
import type { NullFieldTokens } from '../0.7.0/going-on.ts';
import { goOnFromRefill } from '../0.10.0/going-on.ts';

const EVENTUAL = { namespace: 'mended' };
const STRONG = { namespace: 'mended-strong' };
const PAYMENT = [
  { op: 'increment', key: 'pay:from', increment: -5 },
  { op: 'increment', key: 'pay:to', increment: 5 },
] as const;

/**
 * Changes keys that shared requests wrote, and keys that stores wrote before and after `drop-restored` and `keep-rows`. It
 * does so before and after the upgrade is finished. Each client talks to another region.
 */
export async function goOnFromMending(clients: readonly MeridianClient[], tokens: NullFieldTokens): Promise<void> {
  const [, second, third] = clients as [MeridianClient, MeridianClient, MeridianClient];
  const writeAt = async (writer: MeridianClient, round: number): Promise<void> => {
    for (const options of [EVENTUAL, STRONG]) {
      await writer.increment('count', 1, options);
      for (const client of clients)
        await expect.poll(async () => (await client.get('count', options))?.value).toBe(6 + round);
    }
    const { results } = await writer.transact(PAYMENT, STRONG);
    expect(results).toMatchObject([{ value: 70 - 5 * round }, { value: 130 + 5 * round }]);
  };
  await writeAt(second, 1);
  // The stores also have the keys of earlier releases. This finishes the upgrade.
  await goOnFromRefill(clients, tokens);
  await writeAt(third, 2);
  for (const client of clients) await expect.poll(async () => (await client.health()).state).toBe('serving');
}
