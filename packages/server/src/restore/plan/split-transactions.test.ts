import { expect, it, vi } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import { warnOfPartialTransactions } from './split-transactions.ts';

const USUAL = { kind: 'keys', prefix: '', mode: 'strong', hasTransactions: true, hasKeys: true };
const WARNING = { kind: 'may-split', namespace: 'shop' };

it.each<[Partial<typeof USUAL>, object | undefined]>([
  [{}, WARNING],
  [{ hasKeys: false }, undefined],
  [{ kind: 'copy' }, undefined],
  [{ kind: 'copy', prefix: 'cart/' }, WARNING],
  [{ hasTransactions: false }, { ...WARNING, isOnlyLater: true }],
  [{ hasTransactions: false, kind: 'copy' }, undefined],
  [{ hasTransactions: false, mode: 'eventual' }, undefined],
  [{ hasTransactions: false, hasKeys: false }, undefined],
])('warns only if a restore may split a transaction: %j', async (situation, warning) => {
  const { mode, hasTransactions, hasKeys, ...wanted } = { ...USUAL, ...situation };
  const warn = vi.fn();
  await warnOfPartialTransactions(
    stub(wanted),
    stub({ name: 'shop', definition: { mode } }),
    stub({ hasTransactions: () => hasTransactions }),
    stub({ cluster: { hasKeys: async () => hasKeys }, observer: { warn } }),
  );
  expect(warn.mock.calls[0]?.[0]).toEqual(warning);
});
