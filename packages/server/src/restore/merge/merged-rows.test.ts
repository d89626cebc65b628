import { tmpdir } from 'node:os';
import { DEFAULT_DEFINITION, namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { incrementRecord } from '@meridian/core/record/legacy/counter.testing';
import { amountFromInteger } from '@meridian/core/record/values/amount';
import { expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { listBackup } from '../../node/backup/listing.ts';
import { findRestorePointAt } from '../points/restore-point.ts';
import { writeSegment } from '../segments.testing.ts';
import { MergedRows } from './merged-rows.ts';

const AT_MS = 1_767_225_600_000;
const DEFAULT = { id: namespaceIdFor('default', 1), definition: DEFAULT_DEFINITION };

/** The values of each key, as they are restored from a store that held these records. */
async function restored(records: Readonly<Record<string, VersionedRecord>>): Promise<Readonly<Record<string, string>>> {
  const target = new SimulatedTarget();
  await writeSegment(target, { atMs: AT_MS }, records);
  const point = findRestorePointAt((await listBackup(target)).segments, AT_MS);
  const rows = await MergedRows.open(tmpdir(), () => true);
  await rows.readCopies(target, point);
  const found: Record<string, string> = {};
  for await (const { key, values } of rows.keys(DEFAULT))
    found[key] = values.map(({ body }) => Buffer.from(body ?? []).toString()).join();
  await rows.close();
  return found;
}

it('has a counter without what had expired before', async () => {
  const writing = (store: string, wallMs: number) => ({ dot: dot(store, 1), wallMs, session: EMPTY_VECTOR });
  const expired = incrementRecord(undefined, amountFromInteger(100n), AT_MS - 1_000, writing('us.a', AT_MS - 9_000));
  const counter = incrementRecord(expired, amountFromInteger(1n), AT_MS + 60_000, writing('eu.a', AT_MS - 500));
  expect(await restored({ counter })).toEqual({ counter: '1' });
});

it('has a value that expires later, and none that had expired', async () => {
  const until = (expiresAtMs: number) =>
    record([sibling(dot('us.a', 1), 1, { body: Buffer.from('value'), expiresAtMs })]);
  expect(await restored({ later: until(AT_MS + 1), before: until(AT_MS - 1) })).toEqual({ later: 'value' });
});
