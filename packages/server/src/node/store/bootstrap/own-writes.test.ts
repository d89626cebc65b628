import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { START_POSITION } from '@meridian/core/replication/change-stream';
import { expect, it } from 'vitest';
import { stub } from '../context.testing.ts';
import { onStore } from '../store.testing.ts';
import { loadOwnWrites, recordOwnWrites } from './own-writes.ts';

it('remembers a proven rollback and the writes of its former ids, until the bootstrap ends', () =>
  onStore(async ({ store }) => {
    const positions = new Map(
      ['us-1.old', 'eu-1.a'].map((id) => [id as StoreId, { ...START_POSITION, applied: 7 as Sequence }]),
    );
    await recordOwnWrites(store, loadOwnWrites(stub({ id: store.id, positions }), 'proven', false));
    expect(loadOwnWrites(store, 'suspected', true)).toEqual({ rollback: 'proven', held: [['us-1.old', 7]] });
    await recordOwnWrites(store, loadOwnWrites(store, undefined, false));
    expect(loadOwnWrites(store, undefined, true)).toEqual({ held: [] });
  }));
