import { expect, it } from 'vitest';
import { codeOf } from '../cluster.testing.ts';
import { add, inBank, transact } from '../strong/transactions/transactions.testing.ts';

it('says that a transaction has written nothing only if no duplicate ran beside it', () =>
  inBank(async (cluster) => {
    const send = (idempotencyKey: string) =>
      codeOf(transact(cluster, 'us-1', [add('from', -1), add('to', 1)], { conditions: { idempotencyKey } }));
    cluster.crash('eu-1');
    cluster.crash('ap-1');
    await cluster.time.sleep(10_000);
    expect(await Promise.all(['twice', 'twice', 'once'].map(send))).toEqual([
      'OUTCOME_UNKNOWN',
      'OUTCOME_UNKNOWN',
      'QUORUM_UNAVAILABLE',
    ]);
    expect(await send('twice')).toBe('QUORUM_UNAVAILABLE');
  }));
