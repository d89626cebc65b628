import { describe, expect, it } from 'vitest';
import { codeOf, optionsOf } from '../../cluster.testing.ts';
import { add, inBank, msOf, numbersIn, put, transact } from './transactions.testing.ts';

const once = (idempotencyKey: string) => ({ conditions: { idempotencyKey } });

describe('a transaction', () => {
  it('writes nothing if one operation is rejected, and names it', () =>
    inBank(async (cluster) => {
      await transact(cluster, 'us-1', [put('a', 5)]);
      await expect(transact(cluster, 'eu-1', [add('b', 9), add('a', -9, 0)])).rejects.toMatchObject({
        code: 'CONDITION_FAILED',
        failed: { index: 1, key: 'a', reason: 'out-of-bounds' },
      });
      expect(await numbersIn(cluster, 'ap-1', ['a', 'b'])).toEqual([5, null]);
    }));

  it('is applied once under its idempotency key, whose idempotency record nobody sees', () =>
    inBank(async (cluster) => {
      const transfer = [add('a', -1), add('b', 1)];
      await transact(cluster, 'us-1', transfer, once('t'));
      await cluster.time.sleep(120_000);
      expect(await transact(cluster, 'ap-1', transfer, once('t'))).toMatchObject({
        isRepeat: true,
        results: [{ counter: '-1' }, { counter: '1' }],
      });
      expect(await codeOf(transact(cluster, 'eu-1', [add('c', 1)], once('t')))).toBe('IDEMPOTENCY_KEY_REUSED');
      const { listing, changeFeed } = cluster.node('us-1').service;
      for (const level of ['eventual', 'strong'] as const)
        for (const isReverse of [false, true]) {
          const { items } = await listing.list('bank', { prefix: '', limit: 9, isReverse }, optionsOf({ level }));
          expect(items.map(({ key }) => key).sort()).toEqual(['a', 'b']);
        }
      const { changes } = await changeFeed.after(0, 99, 'bank');
      expect(changes.map(({ record }) => record.key).sort()).toEqual(['a', 'b']);
    }));

  it('is rejected past its limits, past the quota, and in an eventual namespace', () =>
    inBank(
      async (cluster) => {
        const many = (count: number, name = 'k') =>
          Array.from({ length: count }, (_none, at) => put(`${name}${at}`, 1));
        const codes = [
          many(101),
          many(17, 'k'.repeat(1_000)),
          [put('k0', 'x'.repeat(5_000_000))],
          ['k0', 'k1'].map((key) => put(key, 'x'.repeat(6_000))),
        ];
        expect(await Promise.all(codes.map((operations) => codeOf(transact(cluster, 'us-1', operations))))).toEqual([
          'INVALID_BODY',
          'INVALID_BODY',
          'VALUE_TOO_LARGE',
          'QUOTA_EXCEEDED',
        ]);
        expect(await numbersIn(cluster, 'us-1', ['k0', 'k1'])).toEqual([null, null]);
        expect(await codeOf(transact(cluster, 'us-1', many(100)))).toBe('no error');
        const eventual = cluster.node('us-1').service.transactions.run('default', { operations: many(2) }, optionsOf());
        expect(await codeOf(eventual)).toBe('CONDITION_NEEDS_STRONG_NAMESPACE');
      },
      { quotaBytes: 10_000 },
    ));

  it('says which values are too large', () =>
    inBank(async (cluster) => {
      const large = (key: string) => put(key, 'x'.repeat(900_000));
      const rejectionOf = (operations: Parameters<typeof transact>[2]) =>
        expect(transact(cluster, 'us-1', operations)).rejects;
      await rejectionOf(['a', 'b', 'c', 'd', 'e'].map(large)).toThrow(
        /^The values that the transaction writes have more than 4194304/,
      );
      await transact(cluster, 'us-1', [large('a')]);
      await rejectionOf(['a', 'b', 'c', 'd'].map(large)).toThrow(/^The current values/);
      await rejectionOf(Array(5).fill({ key: 'a', action: 'get' })).toThrow(/^The values that the transaction reads/);
    }));

  it('counts each value once for the quota, and may use the room of what it deletes', () =>
    inBank(
      async (cluster) => {
        const large = (key: string) => put(key, 'x'.repeat(3_000));
        for (const key of ['a', 'b', 'c']) await transact(cluster, 'us-1', [large(key), add('count', 1)]);
        await cluster.settle();
        expect(await codeOf(transact(cluster, 'us-1', [large('d'), add('count', 1)]))).toBe('QUOTA_EXCEEDED');
        await transact(cluster, 'us-1', [large('d'), { key: 'a', action: { kind: 'delete' } }]);
      },
      { quotaBytes: 10_000 },
    ));

  it('takes one round trip to the farthest holder of a lease, and a snapshot none under leases', () =>
    inBank(
      async (cluster) => {
        const transfer = () => transact(cluster, 'us-1', [add('a', -1), add('b', 1)]);
        const [firstMs, nextMs] = [await msOf(cluster, transfer), await msOf(cluster, transfer)];
        expect(Math.max(firstMs, nextMs)).toBeLessThan(110);
        await cluster.settle();
        const snapshot = () => numbersIn(cluster, 'eu-1', ['a', 'b', 'never']);
        await snapshot();
        await cluster.time.sleep(500);
        expect(await msOf(cluster, snapshot)).toBeLessThan(nextMs / 5);
      },
      { localReads: 'all' },
    ));

  it('repeats a large value that it has only read while its key has it, and keeps no copy', () =>
    inBank(async (cluster) => {
      await transact(cluster, 'us-1', [put('page', 'p'.repeat(700)), put('draft', 'd'.repeat(700))]);
      const operations = [{ key: 'page', action: 'get' }, { key: 'draft', action: 'get' }, put('draft', 1)] as const;
      const valuesRead = async () =>
        (await transact(cluster, 'eu-1', operations, { conditions: { idempotencyKey: 'once' } })).results.map(
          ({ values }) => values.length,
        );
      expect([await valuesRead(), await valuesRead()]).toEqual([
        [1, 1, 0],
        [1, 1, 0],
      ]);
      await transact(cluster, 'us-1', [put('page', 2)]);
      expect(await valuesRead()).toEqual([0, 1, 0]);
    }));

  it('fills the quota with its idempotency records', { tags: 'ci' }, () =>
    inBank(
      async (cluster) => {
        const codes: string[] = [];
        for (let at = 0; at < 20; at++) {
          codes.push(
            await codeOf(transact(cluster, 'us-1', [add('views', 1)], { conditions: { idempotencyKey: `${at}` } })),
          );
          await cluster.settle();
        }
        expect([codes[1], codes.at(-1)]).toEqual(['no error', 'QUOTA_EXCEEDED']);
      },
      { quotaBytes: 1_500 },
    ),
  );

  it('is finished by the others if its coordinator dies', () =>
    inBank(async (cluster) => {
      await transact(cluster, 'us-1', [put('a', 1), put('b', 2)]);
      cluster.crash('us-1');
      await cluster.time.sleep(15_000);
      expect(await cluster.get('ap-1', 'b', { in: 'bank' })).toEqual(['2']);
      expect(cluster.node('eu-1').metrics().rowsWithMarkers).toBe(0);
    }));
});
