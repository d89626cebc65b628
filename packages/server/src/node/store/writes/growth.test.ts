import { namespaceIdOf } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { expect, it } from 'vitest';
import type { UpdateView } from '../../../ports/store.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { storedKey, stub } from '../context.testing.ts';
import { computeGrowthOfWrites, computeRowGrowth } from './growth.ts';

it('charges a quota with the difference to the old value, unless that has expired', () => {
  const rowOf = (size: number) =>
    encodeRecord(record([sibling(dot('us.a', 1), 1, { body: new Uint8Array(size), expiresAtMs: 50 })]));
  const [key, other] = [storedKey('a'), storedKey('a', 'unlimited')];
  const catalog = stub<Catalog>({ byId: (id) => (id === namespaceIdOf(key) ? { quotaBytes: 0 } : {}) });
  const view = stub<UpdateView>({ record: (at) => rowOf(at === 1 ? 10 : 20) });
  const writes = [key, other].map((written) => ({ key: written, record: rowOf(40) }));
  expect(computeGrowthOfWrites(writes, [other, key], view, catalog, 49)).toEqual([{ key, bytes: 30 }]);
  expect(computeRowGrowth(key, rowOf(10), null, catalog, 49)?.bytes).toBeLessThan(-10);
  expect(computeRowGrowth(key, rowOf(10), null, catalog, 50)?.bytes).toBe(0);
});
