import type { NamespaceId, NodeName, StoreId } from '@meridian/core/base/ids';
import { expect, it, vi } from 'vitest';
import { LEASE_GRANTOR_MS } from '../../../runtime/limits.ts';
import { manualClock, SILENT_LOG, stub } from '../../../store/context.testing.ts';
import { LEASE_DENIAL_MS } from './grantor.ts';
import { SharedGrants } from './shared-grants.ts';

const [SHOP, BANK] = ['shop.1', 'bank.1'] as [NamespaceId, NamespaceId];
const [EU, AP] = ['eu.a', 'ap.a'] as [StoreId, StoreId];

/** A shared store whose leases for eu and ap, in both namespaces, have just taken effect. */
async function granting() {
  const [clock, mayGrant] = [manualClock(), vi.fn(() => true)];
  let [entry, ids]: [string | undefined, number] = [undefined, 0];
  const metadataEntry = () => entry;
  const update = vi.fn().mockImplementation(async (_keys, change) => {
    const { metadataEntries, result } = change({ metadataEntry });
    [entry] = metadataEntries.values();
    return result;
  });
  const grants = new SharedGrants(
    stub({
      clock: { monotonicMs: () => clock.nowMs, timer: vi.fn().mockImplementation((_ms, run) => queueMicrotask(run)) },
      log: SILENT_LOG,
      store: { metadataEntry, update },
    }),
    stub({ mayGrant }),
    stub({ id: () => `${++ids}` }),
  );
  const ask = async (reader: StoreId, namespaces = [SHOP, BANK]) =>
    (
      await grants.onLease('node' as NodeName, { kind: 'lease', reader, run: 'run', view: 'view', namespaces }, 'all')
    ).map(Boolean);
  for (clock.nowMs of [0, LEASE_GRANTOR_MS]) for (const reader of [EU, AP]) await ask(reader);
  const tickAfter = async (ms: number) => {
    clock.nowMs += ms;
    grants.onTick();
    await new Promise(setImmediate);
  };
  const readers = (namespace: NamespaceId) => grants.leaseHoldersIn(namespace).map(({ id }) => id);
  return { grants, clock, mayGrant, update, ask, tickAfter, readers };
}

it('ends only the lease of the named reader in the named namespace', async () => {
  const { grants, ask } = await granting();
  await grants.onEndLease({ kind: 'endLease', reader: EU, namespace: SHOP });
  expect([await ask(EU), await ask(AP)]).toEqual([
    [false, true],
    [true, true],
  ]);
});

it('lets the leases expire that a reader does not renew', async () => {
  const { clock, ask, tickAfter, readers } = await granting();
  clock.nowMs += 1;
  await ask(EU, [SHOP]);
  await tickAfter(LEASE_GRANTOR_MS - 1);
  expect([readers(SHOP), readers(BANK)]).toEqual([[EU], []]);
});

it.each([
  ['pauses a reader that tried to renew an ended lease', EU, []],
  ['does not pause a reader because another one has renewed', AP, [EU]],
])('%s', async (_title, renewing, expected) => {
  const { grants, ask, tickAfter, readers } = await granting();
  await grants.onEndLease({ kind: 'endLease', reader: EU, namespace: SHOP });
  await ask(renewing);
  await tickAfter(LEASE_DENIAL_MS - 1);
  await ask(EU);
  expect(readers(SHOP)).toEqual(expected);
  await tickAfter(1);
  await ask(EU);
  expect(readers(SHOP)).toEqual([EU]);
});

it('does not extend a lease for a request with another scope', async () => {
  const { grants, clock, tickAfter, readers } = await granting();
  clock.nowMs += 1;
  expect(
    await grants.onLease(
      'node' as NodeName,
      { kind: 'lease', reader: EU, run: 'run', view: 'view', namespaces: [SHOP] },
      [],
    ),
  ).toEqual([null]);
  await tickAfter(LEASE_GRANTOR_MS - 1);
  expect(readers(SHOP)).toEqual([]);
});

it('records no lease for a reader with another view, and denies one if the view changes meanwhile', async () => {
  const { mayGrant, ask, readers } = await granting();
  mayGrant.mockReturnValue(false);
  expect(await ask('sa.a' as StoreId)).toEqual([]);
  expect(readers(SHOP)).toEqual([EU, AP]);
  mayGrant.mockReturnValueOnce(true);
  expect(await ask(EU)).toEqual([]);
});

it('writes to the database only once to remove leases, and only when they have expired', async () => {
  const { grants, clock, update, tickAfter } = await granting();
  update.mockClear().mockReturnValue(new Promise(() => {}));
  await tickAfter(LEASE_GRANTOR_MS - 1);
  expect(update).not.toHaveBeenCalled();
  clock.nowMs += 1;
  grants.onTick();
  grants.onTick();
  expect(update).toHaveBeenCalledOnce();
});
