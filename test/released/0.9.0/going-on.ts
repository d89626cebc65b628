import type { MeridianClient } from '@meridian/client';
import { expect } from 'vitest';
import type { NullFieldTokens } from '../0.7.0/going-on.ts';
import { goOnFromHomes } from '../0.8.0/going-on.ts';
import { post } from '../requests.ts';

const RETRIED = { namespace: 'retried' };
const COLLECTED = { namespace: 'collected' };
/** The id of the last write before the nodes were killed. It has no ticket, so it stays valid until the key is written again. */
const LAST_WRITE = { Accept: 'application/json;write-id=released.0.1.7' };

/** Resends a write that this release has applied, before and after the upgrade is finished. Each client talks to another region. */
export async function goOnFromWriteIds(clients: readonly MeridianClient[], tokens: NullFieldTokens): Promise<void> {
  const [first, second] = clients as [MeridianClient, MeridianClient];
  const writeAt = async (writer: MeridianClient, round: number): Promise<void> => {
    const url = `${writer.endpoint}/namespaces/retried/kv/once?method=PATCH`;
    expect(await post(url, { increment: 5 }, LAST_WRITE)).toMatchObject({ status: 200, body: { value: 15 } });
    await writer.increment('lanes', 1, RETRIED);
    await writer.increment('deleted', 1, RETRIED);
    await writer.increment('removed', 1, COLLECTED);
    for (const client of clients) {
      const entries = await Promise.all(['once', 'lanes', 'deleted'].map((key) => client.get(key, RETRIED)));
      expect(entries.map((entry) => entry?.value)).toEqual([15, 12 + round, round]);
      await expect.poll(async () => (await client.get('removed', COLLECTED))?.value).toBe(round);
    }
  };
  await writeAt(second, 1);
  // The stores also have the keys of earlier releases. This finishes the upgrade, if there is one to finish.
  await goOnFromHomes(clients, tokens);
  await writeAt(first, 2);
}
