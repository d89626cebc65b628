import { Readable } from 'node:stream';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it, vi } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { HistoryBreak, MergedRows } from '../merge/merged-rows.ts';
import { RestoreRisks } from '../merge/restore-risks.ts';
import { chooseStateAfterLoss } from './before-loss.ts';

const BANK = namespaceIdFor('bank', 1);

function rowsOf(hasTransactions: boolean, found?: HistoryBreak): MergedRows {
  const rows: MergedRows = stub<MergedRows>({
    historyBreaks: { get: () => found },
    copies: [],
    risks: new RestoreRisks(),
    table: { pages: vi.fn().mockImplementation(() => Readable.from([])) },
    hasTransactions: () => hasTransactions,
    rowsForNamespace: () => rows,
    switchNamespaceTo: () => {},
    close: async () => {},
    storePoints: [],
    atMs: 0,
  });
  return rows;
}

it.each([
  ['are whole if they have no transactions', false],
  ['give way to what the loss has left if they have some', true],
])('without a cut, the last copies before a loss %s', async (_name, hasTransactions) => {
  const states = {
    readLatestCut: async () => undefined,
    readAtTime: async () => rowsOf(hasTransactions),
    readWithoutLostDisks: vi.fn(async () => rowsOf(true)),
  };
  const rows = rowsOf(true, { disks: [], isWrittenSinceLoss: false, hasSurvivingTransactions: true });
  const isWhatWasLeft = await chooseStateAfterLoss(rows, stub({ id: BANK }), states, false);
  expect([isWhatWasLeft, states.readWithoutLostDisks.mock.calls.length]).toEqual(
    hasTransactions ? [true, 1] : [false, 0],
  );
});
