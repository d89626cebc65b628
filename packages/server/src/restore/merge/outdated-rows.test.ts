import { namespaceIdOf } from '@meridian/core/base/ids';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { ballot, proposal, state } from '@meridian/core/consensus/paxos/register.testing';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling, vector } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it, vi } from 'vitest';
import { storedKey, stub } from '../../node/store/context.testing.ts';
import type { MergedRows } from './merged-rows.ts';
import { dropDeletedData } from './outdated-rows.ts';
import type { StoreCopy } from './store-copy.ts';

const KEY = storedKey('key');
const ID = namespaceIdOf(KEY);
const ONE_VALUE = encodeRecord(record([sibling(dot('us.a', 1))]));
const TWO_VALUES = encodeRecord(record([sibling(dot('us.a', 1)), sibling(dot('ap.a', 1))]));

/** The summary of a store that has removed tombstones up to this write of us, and up to this round. */
const removed = (upTo: number, coversDeletes = true) => ({
  removed: { [ID]: { seen: [['us.a', upTo]], round: upTo, coversDeletes } },
});
const copyAt = (atMs: number) => ({ point: { atMs }, beganAtMs: atMs, isComplete: true, isBootstrapped: true });
/** An older copy that has the key, and has merged the writes of us up to `claim`. */
const holder = (claim: number, more = {}) => ({
  ...copyAt(10_000),
  holding: { atMs: 1_000 },
  summary: { removed: {}, claims: { 'us.a': claim } },
  ...more,
});
/** A later copy that lacks the key. */
const witness = (more = {}) => ({ ...copyAt(20_000), summary: removed(2), ...more });

/** What becomes of a row that has one replica for each copy. */
async function verdict(row: Uint8Array, given: readonly object[], isLive = true): Promise<string> {
  const copies = given.map((copy) => ({ ...copy }) as StoreCopy & { holding?: { atMs: number } });
  const [outcome, flagRisk] = [{ text: 'kept' }, vi.fn()];
  await dropDeletedData(
    stub<MergedRows>({
      copies,
      flagRisk,
      hasValue: () => isLive,
      namespaces: async () => [{ id: ID }],
      replicaMap: async () => ({ replicasOf: () => new Map(copies.map((copy) => [copy, copies.length])) }),
      table: {
        pages: vi.fn().mockReturnValue([[[KEY, row]]]),
        holdings: async (number) => [copies[number]?.holding],
        replace: async (changed) => {
          if (changed.has(KEY)) outcome.text = changed.get(KEY) ? 'reduced' : 'deleted';
        },
      },
    }),
  );
  const [isInDoubt, isBlamed] = [flagRisk.mock.calls.length > 0, copies.some(({ lacksValues }) => lacksValues)];
  return `${outcome.text}${isInDoubt ? ', in doubt' : ''}${isBlamed ? ', store blamed' : ''}`;
}

describe('an eventual key that a later copy lacks', () => {
  const [lossy, corrupt] = [{ mayLackRows: true }, { isComplete: false, corruptUpTo: 1 }];
  const early = witness(copyAt(5_000));
  const inferred = (sinceMs: number) => ({
    summary: undefined,
    inferredSummary: { reached: vector({ 'us.a': 2 }), sinceMs },
  });

  it.each<[string, object[], string]>([
    ['its holder had not merged the deletes', [holder(1), witness()], 'deleted'],
    ['its holder had merged the deletes', [holder(2), witness()], 'kept, store blamed'],
    ['the deletes are unknown', [holder(2), witness({ summary: removed(2, false) })], 'deleted'],
    ['two copies lack it', [holder(2), witness(), witness()], 'deleted'],
    ['its holder has lost rows', [holder(2, lossy), witness()], 'deleted'],
    ['its holder is corrupt', [holder(2, corrupt), witness()], 'deleted'],
    [
      'only a copy without it had merged the deletes',
      [holder(1), holder(2, { holding: undefined }), witness()],
      'deleted',
    ],
    ['the write never reached that store', [holder(2), witness({ summary: removed(0) })], 'kept'],
    ['that copy is older than its holder', [holder(1), early], 'kept'],
    ['its holder may have lost the tombstone', [holder(1, lossy), early], 'deleted'],
    ['the tombstone may be in a corrupt object', [holder(1, corrupt), early], 'deleted'],
    ['that store has lost rows', [holder(1), witness(lossy)], 'kept, in doubt'],
    ['that store has lost rows, and no delete is possible', [holder(2), witness(lossy)], 'kept'],
    ['that store has lost rows, and its copy began first', [holder(1), witness({ ...lossy, beganAtMs: 0 })], 'kept'],
    [
      'that store has lost rows, and never had the write',
      [holder(0), witness({ ...lossy, summary: { removed: { [ID]: { seen: [['eu.a', 1]] } } } })],
      'kept',
    ],
    ['one such store has lost rows, and another has not', [holder(1), witness(lossy), witness()], 'deleted'],
    ['that copy has no summary, and an old disk', [holder(1), witness(inferred(0))], 'deleted'],
    ['that copy has no summary, and a new disk', [holder(1), witness(inferred(15_000))], 'kept, in doubt'],
    [
      'one store never had the write, and another has a new disk',
      [holder(2), witness({ summary: removed(0) }), witness(inferred(15_000))],
      'kept, in doubt',
    ],
  ])('if %s', async (_when, copies, expected) => {
    expect(await verdict(ONE_VALUE, copies)).toBe(expected);
  });

  it('blames no store if the value has expired', async () => {
    expect(await verdict(ONE_VALUE, [holder(2), witness()], false)).toBe('deleted');
  });

  it('keeps a sibling that the store never had, and blames no store for it', async () => {
    expect(await verdict(TWO_VALUES, [holder(1), witness()])).toBe('reduced');
    expect(await verdict(TWO_VALUES, [holder(2), witness()])).toBe('kept');
  });
});

describe('a strong key that a later copy lacks', () => {
  const row = encodeRegister(state(ballot(1), proposal(1), proposal(1)));
  /** All its removals came after its first summary, so it should have the key's tombstone. */
  const refuted = (more = {}) => witness({ firstSummary: { atMs: 15_000, removed: {} }, ...more });

  it.each<[string, object[], string]>([
    ['that copy should have the tombstone', [refuted()], 'kept'],
    ['that copy has no first summary', [witness()], 'deleted'],
    [
      'the tombstone may have gone before that copy',
      [refuted({ firstSummary: { atMs: 15_000, ...removed(2) } })],
      'deleted',
    ],
    [
      'tombstones went only while the key was held',
      [refuted({ firstSummary: { atMs: 5_000, ...removed(2) } })],
      'kept',
    ],
    ['that copy spans a layout change', [refuted({ spansLayoutChange: true })], 'deleted'],
    ['that copy is one of three replicas', [holder(1), witness()], 'kept, in doubt'],
    ['two of three replicas lack it', [refuted(), refuted()], 'deleted'],
  ])('if %s', async (_when, copies, expected) => {
    expect(await verdict(row, [holder(1), ...copies])).toBe(expected);
  });

  it('is deleted if its value has expired', async () => {
    expect(await verdict(row, [holder(1), refuted()], false)).toBe('deleted');
  });
});
