import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { expect, it } from 'vitest';
import { SALVAGE_METADATA, type Store } from '../../../ports/store.ts';
import { codeOf, layoutOf } from '../../cluster.testing.ts';
import { putRow, storedKey, stub } from '../context.testing.ts';
import { onStore } from '../store.testing.ts';
import { LostKeys } from './lost-keys.ts';

const PAGE = { rowsMax: 9, bytesMax: 999 };

/** A store in `us` that has lost the keys from b up to d, and has been bootstrapped since. */
async function salvaged(store: Store, stage: string, placement: Record<string, number>): Promise<LostKeys> {
  await store.setMetadataEntry(
    SALVAGE_METADATA,
    JSON.stringify({ stage, files: [], lost: [{ from: storedKey('b'), to: storedKey('d') }] }),
  );
  return new LostKeys(
    stub({
      store,
      self: { region: 'us' },
      isBootstrapped: () => true,
      placement: { layout: layoutOf({ us: 2, eu: 1 }) },
      catalog: { all: () => [{ id: 'default.1', placement }] },
    }),
  );
}

it.each([
  ['salvaged', { us: 1, eu: 1 }, 'bc'],
  ['filling', { us: 1, eu: 1 }, ''],
  ['filling', { us: 2 }, ''],
  ['filling', { us: 1 }, 'bc'],
  ['filled', { us: 1, eu: 1 }, 'bc'],
])('at the stage %s and with the placement %j, the keys "%s" count as lost', (stage, placement, expected) =>
  onStore(async ({ store }) => {
    const lost = await salvaged(store, stage, placement);
    expect(
      'abcd'
        .split('')
        .filter((key) => lost.mayBeLost(storedKey(key)))
        .join(''),
    ).toBe(expected);
  }),
);

it('a lost key without another replica is neither read, written nor collected', () =>
  onStore(async ({ store }) => {
    const [whole, lost] = [storedKey('a'), storedKey('b')];
    const deleted = encodeRecord(record([sibling(dot('us.a', 1), 1, { body: null })]));
    for (const key of [whole, lost]) await putRow(store, key, deleted);
    const guarded = (await salvaged(store, 'filled', { us: 1 })).guardedStore();
    const calls = [
      guarded.get(lost),
      guarded.getRow(lost),
      guarded.getTogether?.([whole, lost]),
      guarded.getRecent(lost),
      putRow(guarded, lost, deleted),
      guarded.scan(whole, storedKey('z'), PAGE),
    ];
    expect(await Promise.all(calls.map((call) => codeOf(Promise.resolve(call))))).toEqual(
      Array(6).fill('REPLICA_UNAVAILABLE'),
    );
    expect((await guarded.scan(whole, lost, PAGE)).rows).toMatchObject([{ key: whole }]);
    expect((await guarded.deadRows(0, undefined, PAGE)).rows).toMatchObject([{ key: whole }]);
  }));
