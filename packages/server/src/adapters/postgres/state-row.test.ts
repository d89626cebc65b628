import type { StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { encodeMetadataEntries, StateRowParser } from './state-row.ts';

it('remembers the latest metadata entries, so that the database need not send them again', () => {
  const row = new StateRowParser();
  const seen = { id: 'us.a' as StoreId, version: 1, transaction: 'first' };
  const read = (tag: string, text: string | null) => {
    const cells = [seen.id, 0, seen.version, seen.transaction, null, '[]', tag, text];
    return row.parse({ command: 'SELECT', rows: [cells] }, row.cachedMetadata, seen).state.notes;
  };
  for (const tag of ['old', 'new']) {
    const notes = new Map([['layout', tag]]);
    expect(read(tag, encodeMetadataEntries(notes))).toEqual(notes);
    expect(row.cachedMetadata.tag).toBe(tag);
    expect(read(tag, null)).toEqual(notes);
  }
});
