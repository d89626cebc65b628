import { tmpdir } from 'node:os';
import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { DEFAULT_DEFINITION, namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../test/simulation/ports/simulated-target.ts';
import { listBackup } from '../node/backup/listing.ts';
import { MergedRows } from './merged-rows.ts';
import { OutdatedRows } from './outdated-rows.ts';
import { pointAt } from './restore-point.ts';
import { writeSegment } from './segments.testing.ts';

const AT_MS = 1_767_225_600_000;
const DEFAULT = { id: namespaceIdFor('default', 1), definition: DEFAULT_DEFINITION };
const written = (store: string, sequence: number) => record([sibling(dot(store, sequence))]);

/** The copy of `ap` has lost the segment in which `deleted` was deleted. `us` was copied after it had removed the tombstone. */
async function restoredKeys(isCovered: boolean): Promise<readonly string[]> {
  const target = new SimulatedTarget();
  const ofAp = (after: number) => ({
    store: 'ap.abc' as StoreId,
    copy: AT_MS - 9_000,
    after: after as Sequence,
    upTo: (after + 1) as Sequence,
    atMs: AT_MS - 9_000 + after,
  });
  await writeSegment(target, ofAp(0), { deleted: written('us.abc', 1), 'never-sent': written('ap.abc', 1) });
  await writeSegment(target, ofAp(2), { late: written('us.abc', 2) });
  await writeSegment(target, { atMs: AT_MS }, { kept: written('us.abc', 3) });
  const point = pointAt((await listBackup(target)).segments, AT_MS);
  const first = await MergedRows.read(target, point, () => true, tmpdir());
  await first.close();
  const outdated = new OutdatedRows(point, first.brokenStores, new Set(isCovered ? [DEFAULT.id] : []));
  const rows = await MergedRows.read(target, point, () => true, tmpdir(), undefined, outdated);
  const keys: string[] = [];
  for await (const { key } of rows.keys(DEFAULT)) keys.push(key);
  await rows.close();
  return keys;
}

it('leaves out what the intact stores have deleted, and keeps what they have never got', async () => {
  expect(await restoredKeys(true)).toEqual(['kept', 'late', 'never-sent']);
});

it('leaves out nothing of a namespace that the intact stores do not hold whole', async () => {
  expect(await restoredKeys(false)).toEqual(['deleted', 'kept', 'late', 'never-sent']);
});
