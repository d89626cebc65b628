import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import { incompleteStoresToReport } from './loss-reports.ts';

it.each([
  ['its own', true, 'us.new', 'eu.a', undefined],
  ['its former id, while it copies its data again,', true, 'us.old', 'eu.a', 5],
  ['its former id, after that,', false, 'us.old', 'eu.a', undefined],
  ["a peer's id", true, 'eu.a', 'eu.a', undefined],
  ['the id of a peer that it has not heard from', true, 'eu.a', undefined, undefined],
  ["a peer's former id", false, 'eu.a', 'eu.b', 5],
])('a store reports %s as incomplete: %s', (_name, isReported, id, storeId, refillStartSequence) => {
  const ids = incompleteStoresToReport(
    stub({
      store: { id: 'us.new' },
      bootstrap: { refillStartSequence },
      incompleteStores: { ids: () => [id] },
      peers: { nodesOf: (name) => (name === 'eu' ? [{ storeId }] : []) },
    }),
  );
  expect(ids).toEqual(isReported ? [id] : []);
});
