import type { StoreId } from '@meridian/core/base/ids';
import type { ClientBase } from 'pg';
import { expect, it } from 'vitest';
import { CONTENT, findTransaction, queryStoreContent } from './store-content.ts';

/** Without `rows`, the server lacks the table, and fails a query of it. */
function serverWith(rows: readonly unknown[] | undefined): ClientBase {
  const query = async (text: unknown) => {
    if (typeof text === 'string' && text.includes('information_schema')) return { rows: rows ? [[1]] : [] };
    if (!rows) throw new Error('no such table');
    return { rows };
  };
  return { query } as unknown as ClientBase;
}

it.each([
  ['no tables', undefined, CONTENT.none],
  ['no transaction', [], CONTENT.none],
  ['no write', [{ sequence: '0' }], CONTENT.empty],
  ['a write', [{ sequence: '1' }], CONTENT.data],
])('rates a server with %s', async (_what, rows, content) => {
  expect(await queryStoreContent(serverWith(rows), 'shop')).toBe(content);
});

it.each([
  ['no tables', undefined, 'absent'],
  ['only earlier ones', [], 'absent'],
  ['another one in its place', [['5', 'other']], 'absent'],
  ['only later ones', [['6', 'other']], 'unknown'],
  ['that one', [['5', 'known']], 'present'],
])('looks for a transaction on a server with %s', async (_what, rows, presence) => {
  const ref = { id: 'us.a' as StoreId, version: 5, transaction: 'known' };
  expect(await findTransaction(serverWith(rows), 'shop', ref)).toBe(presence);
});
