import type { MeridianClient } from '@meridian/client';
import { expect } from 'vitest';
import type { NullFieldTokens } from '../0.7.0/going-on.ts';
import { goOnFromMending } from '../0.11.0/going-on.ts';

const RESIDENT = [{ namespace: 'resident' }, { namespace: 'resident-strong' }];
const COMMITS = { namespace: 'commits' };

/**
 * Changes the keys of namespaces with a residency, and keys that transactions with write ids wrote. It does so before
 * and after the upgrade is finished. Each client talks to another region, and the third to one outside both residencies.
 */
export async function goOnFromResidency(clients: readonly MeridianClient[], tokens: NullFieldTokens): Promise<void> {
  const [first, , outside] = clients as [MeridianClient, MeridianClient, MeridianClient];
  const writeAt = async (writer: MeridianClient, round: number): Promise<void> => {
    for (const options of RESIDENT) {
      await writer.increment('count', 1, options);
      for (const client of clients) expect((await client.get('count', options))?.value).toBe(6 + round);
      const spread = writer.putNamespace(options.namespace, { placement: 'all' });
      await expect(spread).rejects.toMatchObject({ code: 'OUTSIDE_RESIDENCY' });
    }
    const balances = await writer.transaction(async (tx) => {
      const [from = 0, to = 0] = await tx.getMany<number>(['from', 'to']);
      tx.put('from', from - 5);
      tx.put('to', to + 5);
      return [from - 5, to + 5];
    }, COMMITS);
    expect(balances).toEqual([70 - 5 * round, 130 + 5 * round]);
  };
  await writeAt(outside, 1);
  // The stores also have the keys of earlier releases. This finishes the upgrade.
  await goOnFromMending(clients, tokens);
  await writeAt(first, 2);
}
