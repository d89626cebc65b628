import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { START_POSITION } from '@meridian/core/replication/change-stream';
import { expect, it } from 'vitest';
import { stub } from '../context.testing.ts';
import { onStore } from '../store.testing.ts';
import { ownWritesOf, recordOwnWrites } from './own-writes.ts';

it('remembers a proven rollback and the writes of its former ids, until the bootstrap ends', () =>
  onStore(async ({ store }) => {
    const positions = new Map(
      ['us-1.old', 'eu-1.a'].map((id) => [id as StoreId, { ...START_POSITION, applied: 7 as Sequence }]),
    );
    await recordOwnWrites(store, ownWritesOf(stub({ id: store.id, positions }), 'proven', false));
    expect(ownWritesOf(store, 'suspected', true)).toEqual({ rollback: 'proven', held: [['us-1.old', 7]] });
    await recordOwnWrites(store, ownWritesOf(store, undefined, false));
    expect(ownWritesOf(store, undefined, true)).toEqual({ held: [] });
  }));
