import { CALLS, type Call } from '@meridian/core/protocol/calls';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling, vector } from '@meridian/core/record/entries/record.testing';
import { assert, expect, it } from 'vitest';
import { storedKey, stub } from '../store/context.testing.ts';
import { findRemovableOverdueRows } from './overdue-rows.ts';

const expiredAt = (expiresAtMs: number, sequence = 1) =>
  encodeRecord(record([sibling(dot('us.a', sequence), 1, { expiresAtMs })]));
const key = storedKey('a');
const WELL = {
  expiryCutoffMs: 16_000,
  isLive: true,
  isBootstrapped: true,
  storeId: 'eu.a',
  expiryPromiseMs: 1_000,
  claimed: 1,
  fetch: async () => [[key, expiredAt(1_000)]],
};

it.each<[string, string, Partial<typeof WELL>]>([
  ['goes', 'has the same, and has promised not to prolong it', {}],
  ['goes', 'has removed it', { fetch: async () => [] }],
  ['stays', 'has prolonged it', { fetch: async () => [[key, expiredAt(99_000, 2)]] }],
  ['stays', 'does not respond', { fetch: () => Promise.reject(new Error('late')) }],
  ['stays', 'has not promised', { expiryPromiseMs: 999 }],
  ['stays', 'has not got it yet', { claimed: 0 }],
  ['stays', 'has another disk now', { storeId: 'eu.b' }],
  ['stays', 'is being bootstrapped', { isBootstrapped: false }],
  ['stays', 'is down', { isLive: false }],
  ['stays', 'may still agree in the usual way', { expiryCutoffMs: 15_999 }],
])('an expired row %s on a full disk if the other replica %s', async (expected, _name, given) => {
  const { expiryCutoffMs, isLive, claimed, fetch, ...peer } = { ...WELL, ...given };
  const removable = await findRemovableOverdueRows(
    stub({ peers: { bestNodeOfStore: () => peer, isLive: () => isLive }, calls: { call: fetch } }),
    stub({ latestUsableReport: () => ({ id: 'eu.a', claims: vector({ 'us.a': claimed }) }) }),
    [stub({ key, record: expiredAt(1_000), blockingStores: ['eu'] })],
    expiryCutoffMs,
  );
  expect(removable.length > 0 ? 'goes' : 'stays').toBe(expected);
});

it('checks more expired rows than fit into one call', async () => {
  const rows = Array.from({ length: 25_000 }, (_none, at) => ({
    key: storedKey(`${at}`),
    record: expiredAt(1_000),
    blockingStores: ['eu'],
  }));
  const prolonged = storedKey('20000');
  const fetch = async (_node: unknown, _requestId: unknown, _timeout: unknown, call: Call) => {
    assert(call.kind === 'fetch');
    // Like the real sender, this throws if the call breaks a limit.
    CALLS.fetch.call.encode(call);
    return call.keys.includes(prolonged) ? [[prolonged, expiredAt(99_000, 2)]] : [];
  };
  const removable = await findRemovableOverdueRows(
    stub({ peers: { bestNodeOfStore: () => WELL, isLive: () => true }, calls: { call: fetch } }),
    stub({ latestUsableReport: () => ({ id: 'eu.a', claims: vector({ 'us.a': 1 }) }) }),
    rows.map((row) => stub(row)),
    WELL.expiryCutoffMs,
  );
  expect(removable.length).toBe(rows.length - 1);
  expect(removable.some((row) => row.key === prolonged)).toBe(false);
});
