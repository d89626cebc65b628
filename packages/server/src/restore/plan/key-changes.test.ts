import { expect, it, vi } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import { countKeyChanges } from './key-changes.ts';
import type { RestorePlan } from './restore-plan.ts';

const TEXT = { contentType: 'text/plain', expiresAtMs: null };

async function* backedUp() {
  const expiries = { changed: null, expired: 10, expiring: 11, missing: null, same: null };
  for (const [key, expiresAtMs] of Object.entries(expiries))
    yield { key, values: [{ ...TEXT, body: Buffer.from('old'), expiresAtMs }] };
}

async function* live() {
  for (const [key, value] of Object.entries({ changed: 'new', later: 'new', same: 'old' }))
    yield { key, values: [{ ...TEXT, value }] };
}

async function changes(wanted: object, isIntoEmpty = false, list = live, signal = new AbortController().signal) {
  const plan = stub<RestorePlan>({
    wanted,
    namespaces: [{ into: 'shop', keys: 5, expired: 1, isIntoEmpty }],
    rows: { keys: vi.fn().mockImplementation(backedUp) },
  });
  const cluster = { list: vi.fn().mockImplementation(list) };
  return (await countKeyChanges(plan, { cluster, nowMs: 10, signal })).get('shop');
}

it.each([
  ['a namespace', { kind: 'namespace' }, false, { added: 2, overwritten: 1, removed: 1, kept: 1 }],
  ['missing keys', { kind: 'keys', replace: false }, false, { added: 2, overwritten: 0, removed: 0, kept: 3 }],
  ['keys that replace', { kind: 'keys', replace: true }, false, { added: 2, overwritten: 1, removed: 0, kept: 2 }],
  ['a new namespace', { kind: 'copy' }, true, { added: 4, overwritten: 0, removed: 0, kept: 0 }],
])('counts the changes of a restore of %s', async (_what, wanted, isIntoEmpty, expected) => {
  expect(await changes(wanted, isIntoEmpty)).toEqual(expected);
});

it('says why it has not counted a namespace', async () => {
  const failing = () => {
    throw new Error('unavailable');
  };
  expect(await changes({}, false, failing)).toEqual({ notCounted: 'unreadable' });
  expect(await changes({}, false, live, AbortSignal.abort())).toEqual({ notCounted: 'slow' });
});
