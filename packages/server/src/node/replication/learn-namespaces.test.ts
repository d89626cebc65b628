import type { NodeName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { CallFailed } from '../cluster/calls.ts';
import { storedKey, stub } from '../store/context.testing.ts';
import { learnNamespaces } from './learn-namespaces.ts';

const ROWS = [{ key: storedKey('a', 'new'), bytes: new Uint8Array() }];

function learn(fetch: (timeoutMs: unknown) => Promise<unknown[]>, isUp = true, isFollowed = true): Promise<void> {
  return learnNamespaces(
    stub({
      catalog: { knowsNamespaceOf: () => false },
      localStore: { merge: async () => ({}) },
      peers: { get: () => ({ isUp }) },
      calls: { call: (_node, _id, timeoutMs) => fetch(timeoutMs) },
    }),
    'eu-1' as NodeName,
    ROWS,
    () => isFollowed,
  );
}

it('does not go past rows whose definition the sender cannot give', async () => {
  await expect(learn(async () => [])).rejects.toThrow('no definition found for the namespace new.1');
});

it.each([
  [true, true, [2_000, 4_000, 8_000, 16_000]],
  [false, true, [2_000]],
  [true, false, [2_000]],
])('asks a silent sender that is up: %s, and followed: %s, for %j ms', async (isUp, isFollowed, expected) => {
  const timeouts: unknown[] = [];
  const fail = async (timeoutMs: unknown) => {
    timeouts.push(timeoutMs);
    throw new CallFailed('no answer', true);
  };
  await expect(learn(fail, isUp, isFollowed)).rejects.toBeInstanceOf(CallFailed);
  expect(timeouts).toEqual(expected);
});
