import { Readable } from 'node:stream';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it, vi } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { HistoryBreak, MergedRows } from '../merge/merged-rows.ts';
import { RestoreRisks } from '../merge/restore-risks.ts';
import { judgeBreak } from './before-loss.ts';

const BANK = namespaceIdFor('bank', 1);

function rowsOf(hasTransactions: boolean, found?: HistoryBreak): MergedRows {
  const rows: MergedRows = stub<MergedRows>({
    breaks: { get: () => found },
    copies: [],
    risks: new RestoreRisks(),
    table: { pages: vi.fn().mockImplementation(() => Readable.from([])) },
    hasTransactions: () => hasTransactions,
    sourceOf: () => rows,
    takeFrom: () => {},
    close: async () => {},
    point: [],
    atMs: 0,
  });
  return rows;
}

it.each([
  ['are whole if they have no transactions', false],
  ['give way to what the loss has left if they have some', true],
])('without a cut, the last copies before a loss %s', async (_name, hasTransactions) => {
  const states = {
    atCut: async () => undefined,
    at: async () => rowsOf(hasTransactions),
    withoutLost: vi.fn(async () => rowsOf(true)),
  };
  const rows = rowsOf(true, { disks: [], isWrittenSinceLoss: false, hasTransactionsLeft: true });
  const isWhatWasLeft = await judgeBreak(rows, stub({ id: BANK }), states, false);
  expect([isWhatWasLeft, states.withoutLost.mock.calls.length]).toEqual(hasTransactions ? [true, 1] : [false, 0]);
});
