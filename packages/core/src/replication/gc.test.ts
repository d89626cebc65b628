import { expect, it } from 'vitest';
import type { StoreId } from '../base/ids.ts';
import { dot, record, sibling, vector } from '../record/entries/record.testing.ts';
import { addReport, type ClaimReport, NO_REPORTS, withoutCollectedByPeer } from './gc.ts';

const report = (sequence: number, id = 'eu.a'): ClaimReport => ({
  id: id as StoreId,
  claims: vector({ [id]: sequence }),
  pastMs: 0,
});

it('a store that always lags still comes to rely on earlier reports', () => {
  let reports = NO_REPORTS;
  for (const sequence of [3, 4, 5, 6]) reports = addReport(reports, report(sequence), vector({ 'eu.a': sequence - 2 }));
  expect(reports.usable).toEqual(report(3));
});

it('no report of a former disk counts for a new one', () => {
  expect(addReport({ usable: report(1), pending: report(2) }, report(1, 'eu.b'), vector({ 'eu.a': 2 }))).toEqual({
    usable: undefined,
    pending: report(1, 'eu.b'),
  });
});

it('drops the values and ledger entries that a peer without the key once had, and no others', () => {
  const hidden = (store: string) => ({ sibling: sibling(dot(store, 1)), hiddenAtMs: 1, keepUntilMs: 9 });
  const unseen = sibling(dot('us.a', 2));
  const held = record([sibling(dot('eu.a', 2)), unseen], [hidden('eu.a'), hidden('us.a')]);
  expect(withoutCollectedByPeer(held, vector({ 'eu.a': 2 }))).toEqual(record([unseen], [hidden('us.a')], held.vector));
  expect(withoutCollectedByPeer(held, held.vector)).toBeUndefined();
});
